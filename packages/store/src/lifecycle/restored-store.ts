import { asPromise, type Disk } from '@apogee/env'
import { ApogeeCheckpoint } from '../checkpoint/apogee-checkpoint.ts'
import { Checkpoint } from '../checkpoint/checkpoint.ts'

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
