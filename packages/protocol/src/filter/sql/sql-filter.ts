import { type Decoded, isMalformed, Malformed } from '@apogee/base'
import type { BooleanExpression } from './ast.ts'
import { type Condition, evaluateCondition, FAILED, type PropertyLookup } from './evaluate.ts'
import { type ParsedSql, parseSql } from './parser.ts'

/** Limits for an expression. */
interface SqlOptions {
  /** Most characters. Default 2,048. */
  readonly maxLength?: number
  /** Most levels of brackets and prefixes, and most links in chains of comparisons. Default 64, at most 256. */
  readonly maxDepth?: number
}

const DEFAULT_MAX_LENGTH = 2048
const DEFAULT_MAX_DEPTH = 64
/** Recursion of this depth is safe with the default stack size. */
const HIGHEST_MAX_DEPTH = 256

/** A compiled SQL92 expression. It has no state, so one object serves all messages. */
export class SqlFilter {
  readonly expression: string
  /** Trailing text that has no effect, such as `b = 2` in `a = 1 b = 2`. */
  readonly ignored: string
  private readonly root: BooleanExpression

  constructor(expression: string, { ignored, root }: ParsedSql) {
    this.ignored = ignored
    this.expression = expression
    this.root = root
  }

  /**
   * Tells whether a message with these properties passes. It does not when the result is unknown or the expression fails.
   * Never throws.
   */
  matches(properties: PropertyLookup): boolean {
    return evaluateCondition(this.root, properties) === true
  }

  /** Returns true, false, `null` for unknown, or 'failed' when a property cannot be read as its comparison needs it. */
  evaluate(properties: PropertyLookup): boolean | null | 'failed' {
    const value: Condition = evaluateCondition(this.root, properties)
    return value === FAILED ? 'failed' : value
  }
}

/**
 * Compiles an expression (Java SqlFilter, SelectorParser). Errors, each with a position in the expression: SQL_TOO_LONG,
 * SQL_TOO_DEEP, SQL_LEXICAL, SQL_SYNTAX, SQL_REST, SQL_NOT_A_CONDITION, SQL_OPERAND, SQL_BETWEEN_BOUNDS,
 * SQL_NUMBER_RANGE.
 */
export function compileSql(expression: string, options: SqlOptions = {}): Decoded<SqlFilter> {
  const maxLength = options.maxLength ?? DEFAULT_MAX_LENGTH
  if (expression.length > maxLength) {
    const detail = `the expression has ${expression.length} characters; the limit is ${maxLength}`
    return new Malformed('SQL_TOO_LONG', detail)
  }
  const parsed = parseSql(expression, {
    maxDepth: Math.min(options.maxDepth ?? DEFAULT_MAX_DEPTH, HIGHEST_MAX_DEPTH),
  })
  return isMalformed(parsed) ? parsed : new SqlFilter(expression, parsed)
}
