import { ApogeeError } from '@apogee/base'
import { asPromise, type Disk } from '@apogee/env'
import { ApogeeCheckpoint } from '../checkpoint/apogee-checkpoint.ts'
import { Checkpoint } from '../checkpoint/checkpoint.ts'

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

/**
 * Writes the checkpoint of a store whose log is synced. Recovery then derives the queues from the offset `min` onward,
 * and takes a damaged record for damage instead of the end. Rejects with a DiskError.
 */
export function markLogSynced(
  root: string,
  disk: Disk,
  { end, min }: { readonly min: number; readonly end: number },
): Promise<void> {
  const derived = { dispatchedThrough: min, indexedThrough: min, missing: [] }
  const values = { ...derived, flushedThrough: end, logEnd: end }
  const sidecar = new ApogeeCheckpoint(`${root}/apogee.checkpoint`, disk)
  return asPromise((done) => sidecar.save(values, new Checkpoint(`${root}/checkpoint`, disk), done))
}
