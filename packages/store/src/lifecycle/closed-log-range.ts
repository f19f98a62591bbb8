import { ApogeeError } from '@apogee/base'
import type { MessageStoreOptions } from '../options.ts'
import { recoverLog } from '../recovery/recover-log.ts'
import { planOf } from './recover-store.ts'
import { createStoredParts, lockStore, type StoreDeps } from './store-parts.ts'

/** Recovery reports these to the consume queues. The log's end does not depend on them. */
const NO_QUEUES = { gapFound: false, allowGaps() {}, beginRecovery() {}, endRecovery() {} }
const NO_DISPATCHER = { dispatch() {} }

/**
 * Returns where the log of a closed store begins and ends, as the next `open` will find it. Changes nothing in the store.
 * Throws STORE_LOCKED or STORE_NOT_FOUND, or a DiskError when the disk fails.
 */
export function closedLogRange(
  options: MessageStoreOptions,
  deps: StoreDeps,
): { min: number; end: number } {
  const { disk, log } = deps
  const folder = options.commitLogFolder ?? `${options.root}/commitlog`
  // Unlike `exists`, `stat` throws for a store that this user may not read.
  if (disk.stat(options.root) === null || disk.stat(folder) === null) {
    throw new ApogeeError(
      'STORE_NOT_FOUND',
      `${folder} does not exist: no broker has used this store`,
    )
  }
  const lock = lockStore(disk, options.root)
  try {
    const parts = createStoredParts(options, deps, lock)
    const { abort, checked, checkpoint, files, sidecar } = parts
    try {
      checked.load()
      checkpoint.load()
      const last = abort.read()
      const plan = planOf(parts, sidecar.load(checkpoint), last.crashed)
      const isSynced = options.flushDiskType === 'SYNC_FLUSH'
      const ending = { ...plan, checked, onlyKilled: last.onlyKilled, isSynced }
      const { end } = recoverLog(files, NO_QUEUES, NO_DISPATCHER, ending, log)
      return { min: files.minOffset, end }
    } finally {
      files.closeAll()
    }
  } finally {
    lock.release()
  }
}
