import { isMalformed } from '@apogee/base'
import { compileSql, type SqlFilter } from '@apogee/protocol'
import { usageError } from '../../admin-error.ts'

/** Compiles an SQL92 condition for evaluation in a tool, which does not need enablePropertyFilter. Throws ADMIN_USAGE. */
export function compileCondition(expression: string): SqlFilter {
  const filter = compileSql(expression, { maxLength: expression.length })
  if (isMalformed(filter)) throw usageError(`invalid SQL92 condition: ${filter.detail}`)
  return filter
}
