import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import type { ConsumeQueues } from '../consume-queue/consume-queues.ts'
import type { RecordDispatcher } from '../dispatch/record-dispatcher.ts'
import type { StoreLogger } from '../store-logger.ts'
import { type LogEnding, LogWalker } from './log-walker.ts'
import { storeTimeNow } from './verify-record.ts'

/**
 * After a kill of the process alone, an invalid record counts as damaged if valid ones follow. They are searched for in
 * this many bytes: more than a record usually has, but less than the empty rest of a file.
 */
const SEARCH_BYTES = 64 << 20

/**
 * After a power cut, valid records are searched for in this many bytes behind the end of the log: more than one write
 * has.
 */
const DOUBT_BYTES = 8 << 20

/**
 * Options of `recoverLog`. An invalid record below `durableThrough` is damage; above it, that depends on how the last run
 * ended.
 */
export interface RecoverLogOptions extends LogEnding {
  checked: CheckedRanges
  /** Log offset to start at: a record boundary. Everything below is dispatched and synced. */
  from: number
  /** See RecoveryPlan. */
  whole: boolean
  /** See RecoveryPlan. */
  durableTime: number
  /** See RecoveryPlan. */
  lacksCheckpoint: boolean
  crashed: boolean
  /** Called before recovery starts over with the whole log, because messages are missing in the queues. */
  beforeWhole?: () => void
  /** Called for a range without records. Returns where the log continues if that is no damage, otherwise −1. */
  bridge?: (from: number, to: number) => number
}

export interface RecoveredLog {
  /** End of the log: the next record is appended here. */
  end: number
  /** Number of records read. */
  records: number
  /** Store time of the last record, ms; 0 when none was read. */
  lastStoreTimestamp: number
  /** Damaged ranges inside the log. Their bytes are left as they are. */
  damaged: { from: number; to: number }[]
  /**
   * Whether the end of the log may be wrong, because synced records could have been cut off. True when valid records
   * stand behind the end or, after a kill of the process alone, when anything at all does: a write was torn there, or the
   * disk has damaged what was synced. A torn last record after a power cut is no such sign, since it was never
   * acknowledged.
   */
  endDoubtful: boolean
}

/**
 * Finds the end of the log, and dispatches the records that the checkpoint does not cover. An invalid record can mean two
 * things:
 *
 * - The torn end of the log, if the machine went down and the record lies behind what is known to be on disk. The log
 *   ends there.
 * - Damage, if it lies before that, or if valid records follow and nothing shows that a power failure may have torn it, or
 *   the disk does not give the record back. Damage is reported, skipped and left for repair. It is never cut off, and no
 *   record behind it is lost.
 */
export function recoverLog(
  files: LogFiles,
  queues: Pick<ConsumeQueues, 'allowGaps' | 'beginRecovery' | 'endRecovery' | 'gapFound'>,
  dispatcher: Pick<RecordDispatcher, 'dispatch'>,
  options: RecoverLogOptions,
  log: StoreLogger,
): RecoveredLog {
  const walker = new LogWalker(files, options.checked, options.from, options)
  const result: RecoveredLog = {
    end: options.from,
    records: 0,
    lastStoreTimestamp: 0,
    damaged: [],
    endDoubtful: false,
  }
  queues.beginRecovery({ whole: options.whole })
  for (;;) {
    while (walker.next()) {
      dispatcher.dispatch(walker.buffer, walker.view, false)
      result.records++
      result.lastStoreTimestamp = walker.view.storeTimestamp
    }
    if (queues.gapFound) break
    const to = findDamageEnd(walker, files, options, result.lastStoreTimestamp)
    if (to < 0) {
      result.endDoubtful = isDoubtful(walker, files, options)
      break
    }
    const next = options.bridge?.(walker.at, to) ?? -1
    if (next >= 0) {
      walker.at = next
      continue
    }
    const damage = { from: walker.at, to }
    result.damaged.push(damage)
    queues.allowGaps(to - walker.at)
    log.error(
      { event: 'log_damaged', ...damage },
      'The commit log has a damaged range; recovery skips it, and its messages are unavailable until a replica provides a copy',
    )
    walker.at = damage.to
  }
  result.end = walker.at
  queues.endRecovery(result.end)
  // A checkpoint that is later than the last record was written for another state of the log.
  const isShort = result.lastStoreTimestamp < options.durableTime
  if (!(queues.gapFound || isShort) || options.whole) return result
  log.warn(
    { event: 'queues_rebuilt' },
    'The consume queues do not match the commit log; recovery rebuilds them from the whole commit log',
  )
  options.beforeWhole?.()
  return recoverLog(
    files,
    queues,
    dispatcher,
    { ...options, from: files.minOffset, whole: true },
    log,
  )
}

function isDoubtful(walker: LogWalker, files: LogFiles, { onlyKilled }: LogEnding): boolean {
  if (walker.at >= files.endOffset) return false
  if (onlyKilled) return !walker.isBlankSpace()
  const limit = Math.min(files.endOffset, walker.at + DOUBT_BYTES)
  return walker.search(walker.at + 1, limit) >= 0
}

/**
 * Returns where the log continues behind an invalid record; −1 when the log ends there. Throws a DiskError when the last
 * record cannot be read.
 */
function findDamageEnd(
  walker: LogWalker,
  files: LogFiles,
  options: RecoverLogOptions,
  lastStoreTimestamp: number,
): number {
  const { crashed, durableThrough, durableTime, lacksCheckpoint, onlyKilled } = options
  if (walker.at < durableThrough) {
    const to = walker.search(walker.at + 1, Math.min(files.endOffset, durableThrough))
    return to < 0 ? durableThrough : to
  }
  if (walker.at >= files.endOffset) return -1
  const damaged = walker.endOfDamaged()
  if (damaged >= 0) return damaged
  const readError = walker.errorHere()
  if (readError !== null || (onlyKilled && !walker.isBlankSpace())) {
    const to = walker.search(walker.at + 1, Math.min(files.endOffset, walker.at + SEARCH_BYTES))
    // The end of the log is erased from here on, and the disk may still give back what was acknowledged.
    if (to < 0 && readError !== null) throw readError
    return to
  }
  // Zeros at the end of a closed log are its end, even if files of a later state of the store follow.
  const mayBeTorn = crashed || walker.isBlankSpace()
  const next = lacksCheckpoint || !mayBeTorn ? nextRecord(walker, files) : -1
  if (next >= 0) return next
  // A cleanly closed log has no torn last record. Apache's broker leaves torn records only after the checkpoint's time.
  const last =
    !crashed && (lacksCheckpoint || lastStoreTimestamp < durableTime) ? walker.endOfLast() : -1
  if (last >= 0 || durableTime === 0) return last
  // Once the checkpoint's time is reached, only records of the same millisecond can be missing. The rest of the file, and
  // the next one that Apache's broker has preallocated, are up to 2 GiB of zeros.
  const limit = lastStoreTimestamp >= durableTime ? walker.at + SEARCH_BYTES : files.endOffset
  const to = walker.search(walker.at + 1, Math.min(files.endOffset, limit))
  return to >= 0 && walker.view.storeTimestamp <= durableTime ? to : -1
}

/** Returns where the next valid record after `walker.at` begins, nearby or in a later file; −1 if there is none. */
function nextRecord(walker: LogWalker, files: LogFiles): number {
  const later = files
    .fileStarts()
    .find((start) => start > walker.at && storeTimeNow(files, start) >= 0)
  const limit =
    later === undefined ? Math.min(files.endOffset, walker.at + SEARCH_BYTES) : files.endOffset
  return walker.search(walker.at + 1, limit)
}
