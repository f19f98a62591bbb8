import { ApogeeError } from '@apogee/base'
import type { Disk } from '@apogee/env'

/** The folder in a store that exists until a restore or a conversion is complete. */
export const RESTORE_FOLDER = 'restoring'

/** Throws STORE_RESTORE_INCOMPLETE while a restore runs on the store, and after one that was killed. */
export function checkRestoreEnded(disk: Disk, root: string): void {
  if (!disk.exists(`${root}/${RESTORE_FOLDER}`)) return
  const { code, message } = restoreRefusal(root)
  throw new ApogeeError(code, message)
}

export function restoreRefusal(root: string): {
  code: 'STORE_RESTORE_INCOMPLETE'
  message: string
} {
  const message = `a restore or conversion into ${root} has not finished: wait for it, or run \`apogee restore\` or \`apogee store convert\` again`
  return { code: 'STORE_RESTORE_INCOMPLETE', message }
}
