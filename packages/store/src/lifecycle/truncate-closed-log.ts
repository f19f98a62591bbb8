import { ApogeeError } from '@apogee/base'
import { asPromise, type Disk } from '@apogee/env'
import type { ApogeeCheckpointValues } from '../checkpoint/apogee-checkpoint.ts'
import type { Checkpoint } from '../checkpoint/checkpoint.ts'
import { below } from '../checkpoint/log-ranges.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import { SUMS_FILE } from '../consume-queue/sums-file.ts'
import { copyRange } from '../file-access.ts'
import { folderOf, removeTree } from '../folders.ts'
import type { MessageStoreOptions } from '../options.ts'
import { storeTimeNow } from '../recovery/verify-record.ts'
import { shortenLog } from '../shorten-log.ts'
import { createStoredParts, lockStore, type StoreDeps, type StoredParts } from './store-parts.ts'

/** The part of a log to cut off, and the file that keeps it. */
export interface LogTruncation {
  /** New end of the log: a record boundary. */
  at: number
  /** Old end of the log. Bytes behind it are erased too, but not kept. */
  end: number
  /** Path of the file to which [at, end) is copied. Its folder is created. */
  keep: string
}

/**
 * Cuts off the end of a closed store's log at `cut.at`, after a clean stop or a crash. A slave uses this for records that
 * its master never had.
 *
 * The removed part is synced to `cut.keep` before anything changes, and never comes back into the log. Queues, index and
 * checkpoints are adapted when Apogee's or Apache's broker opens the store next. After a crash during the cut, the store
 * opens with its old log, with the new one, or with one that ends in between.
 *
 * Throws STORE_LOCKED or LOG_CUT_OUTSIDE, or a DiskError when the disk fails.
 */
export async function truncateClosedLog(
  options: MessageStoreOptions,
  deps: StoreDeps,
  cut: LogTruncation,
): Promise<void> {
  const { disk } = deps
  const lock = lockStore(disk, options.root)
  try {
    const parts = createStoredParts(options, deps, lock)
    await truncateLog(parts, cut)
  } finally {
    lock.release()
  }
}

/**
 * Discards the log of a closed store, with its queues, index and checkpoints, so that a replica can copy another log from
 * its start. The tables in config/ stay. With `kept`, the log is first synced to the file `kept.keep`.
 *
 * After a crash in between, the store opens with the last files of its old log or with none, and builds its queues from
 * these. Throws STORE_LOCKED, or a DiskError when the disk fails.
 */
export async function discardClosedLog(
  options: MessageStoreOptions,
  deps: StoreDeps,
  kept: LogTruncation | null,
): Promise<void> {
  const { disk, log } = deps
  const { root } = options
  const lock = lockStore(disk, root)
  try {
    const parts = createStoredParts(options, deps, lock)
    const { abort, files } = parts
    if (kept !== null) await backUpTail(disk, files, kept).finally(() => files.closeAll())
    if (!abort.read().crashed) abort.write(options.processId, false)
    for (const name of ['apogee.checkpoint', 'checkpoint', SUMS_FILE])
      disk.remove(`${root}/${name}`)
    disk.syncDirectory(root)
    for (const name of ['index', 'consumequeue']) discardFolder(disk, `${root}/${name}`)
    shortenLog(parts, { cause: 'given_up', at: null })
    log.warn(
      { event: 'log_discarded', keep: kept?.keep ?? null },
      'The commit log was discarded with its consume queues and key index; the store starts empty',
    )
  } finally {
    lock.release()
  }
}

/** Renames the folder first, so that a crash leaves all of it in its place, or nothing. */
function discardFolder(disk: Disk, folder: string): void {
  const discarded = `${folder}.discarded`
  removeTree(disk, discarded)
  if (!disk.exists(folder)) return
  disk.rename(folder, discarded)
  disk.syncDirectory(folderOf(folder))
  removeTree(disk, discarded)
}

async function truncateLog(parts: StoredParts, cut: LogTruncation): Promise<void> {
  const { deps, files } = parts
  try {
    const { minOffset, endOffset } = files
    if (files.empty || cut.at < minOffset || cut.at > Math.min(cut.end, endOffset)) {
      const text = `cannot truncate at ${cut.at}: the commit log holds ${minOffset} to ${endOffset}`
      throw new ApogeeError('LOG_CUT_OUTSIDE', text)
    }
    await backUpTail(deps.disk, files, cut)
    await lowerCheckpoints(parts, cut.at)
    shortenLog(parts, { cause: 'given_up', at: cut.at })
    deps.log.warn(
      { event: 'log_truncated', ...cut },
      'The commit log was truncated, and the removed tail was saved to a file',
    )
  } finally {
    files.closeAll()
  }
}

/** Copies the part that will be cut off, without blocking the loop. The copy is synced when this resolves. */
async function backUpTail(disk: Disk, files: LogFiles, cut: LogTruncation): Promise<void> {
  const folder = folderOf(cut.keep)
  disk.makeFolder(folder)
  const kept = disk.open(cut.keep, { create: true })
  try {
    kept.truncate(0)
    const end = Math.min(cut.end, files.endOffset)
    for (let at = cut.at; at < end; at = files.startOf(at) + files.fileSize) {
      const start = files.startOf(at)
      const to = Math.min(end - start, files.fileSize)
      await copyRange(files.readable(at)!, kept, { from: at - start, to, shift: start - cut.at })
    }
    await asPromise((done) => kept.sync(done))
  } finally {
    kept.close()
  }
  disk.syncDirectory(folder)
  disk.syncDirectory(folderOf(folder))
}

/**
 * Lowers the checkpoints to `at`. This comes before the cut, because no checkpoint may claim more than the log has.
 *
 * The abort file makes an Apache broker check everything that its checkpoint does not cover, and drop the index files
 * with newer entries. Our own checkpoint then covers the log up to `at`, which is true before the cut as well.
 */
async function lowerCheckpoints(parts: StoredParts, at: number): Promise<void> {
  const { abort, checked, checkpoint, files, options, sidecar } = parts
  if (checked.load()) abort.vouchFor(checked.version)
  if (!abort.read().crashed) abort.write(options.processId, false)
  checkpoint.load()
  const own = sidecar.load(checkpoint)
  let lowered: ApogeeCheckpointValues | null = null
  let time = timeBelow(files, at)
  capTimes(checkpoint, time)
  if (own === null) {
    // An Apache broker used the store last, so our own checkpoint does not count. It would count again if its times
    // matched the new ones: lower these until they do not.
    while (time > 0 && sidecar.load(checkpoint) !== null) capTimes(checkpoint, --time)
  } else {
    const values = {
      ...own,
      dispatchedThrough: Math.min(own.dispatchedThrough, at),
      flushedThrough: Math.min(own.flushedThrough, at),
      indexedThrough: Math.min(own.indexedThrough, at),
      logEnd: null,
      missing: below(own.missing, at),
      ...(own.files && { files: own.files }),
    }
    await asPromise((done) => sidecar.save(values, checkpoint, done))
    lowered = values
  }
  await asPromise((done) => checkpoint.save(done))
  if (lowered === null || !(await lowerSums(parts, lowered.queueSums ?? 0, at))) return
  const values = { ...lowered, queueSums: parts.sumsFile.sequence }
  await asPromise((done) => sidecar.save(values, checkpoint, done))
}

/**
 * Removes the queue entries from `at` on from the saved checksums, and returns whether it did. The next start erases these
 * entries, and a crash before its first checkpoint would make that look like damage.
 */
async function lowerSums(parts: StoredParts, sequence: number, at: number): Promise<boolean> {
  const { files, queues, sumsFile } = parts
  queues.setLogRange(files.minOffset, files.endOffset)
  if (sumsFile.load(sequence) !== 'loaded' || queues.rewindSums(at) !== null) return false
  sumsFile.continuesSeries = false
  await sumsFile.capture(() => at)
  await sumsFile.save()
  return true
}

/** Returns a store time, ms, that is not above that of any record from `at` on; 0 when none is known. */
function timeBelow(files: LogFiles, at: number): number {
  const start = files.startOf(at)
  const first = start < at ? start : start - files.fileSize
  return first < files.minOffset ? 0 : Math.max(0, storeTimeNow(files, first))
}

function capTimes(checkpoint: Checkpoint, time: number): void {
  checkpoint.physicMsgTimestamp = Math.min(checkpoint.physicMsgTimestamp, time)
  checkpoint.logicsMsgTimestamp = Math.min(checkpoint.logicsMsgTimestamp, time)
  checkpoint.indexMsgTimestamp = Math.min(checkpoint.indexMsgTimestamp, time)
}
