import type { LogFiles } from '../commit-log/log-files.ts'

/** Like Apache's broker, recovery starts this much before the checkpoint times (StoreCheckpoint.getMinTimestamp). */
const CHECKPOINT_SLACK_MS = 3000

type LogExtent = Pick<LogFiles, 'endOffset' | 'fileStarts' | 'minOffset'>

interface RecoveryInput {
  /** Values of apogee.checkpoint; `null` when there is none, or when an Apache broker has used the store since. */
  sidecar: { dispatchedThrough: number; flushedThrough: number } | null
  /** Times of Apache's checkpoint, ms; 0 when there is none. */
  physicMsgTimestamp: number
  logicsMsgTimestamp: number
  /** The store is old enough that its first checkpoint must have been written. */
  hadCheckpoint?: boolean
  /** Whether there are consume queues that can be used. */
  hasQueues: boolean
  /** The last run did not stop cleanly. */
  crashed: boolean
  /** Store time of the record at the start of a log file, ms; −1 when there is none. */
  firstStoreTime: (start: number) => number
}

export interface RecoveryPlan {
  /** Log offset at which recovery starts to read; a record boundary. */
  from: number
  /** Recovery reads the whole log, and rebuilds the queues whatever they contain. */
  whole: boolean
  /** The log is known to be on disk below this offset. An invalid record there is damage, not a torn end. */
  durableThrough: number
  /**
   * Records with a store time up to this one are known to be on disk too, wherever they stand; ms, 0 when nothing is
   * known.
   */
  durableTime: number
  /** The checkpoint that recorded the synced offset of the log is lost. */
  lacksCheckpoint: boolean
  crashed: boolean
}

/** Decides where recovery starts, and which part of the log it may take as being on disk. */
export function planRecovery(files: LogExtent, input: RecoveryInput): RecoveryPlan {
  const first = files.minOffset
  const { crashed, sidecar } = input
  if (sidecar !== null) {
    const durableThrough = Math.min(Math.max(first, sidecar.flushedThrough), files.endOffset)
    // After a power cut the queues can be ahead of the log, which has lost its unsynced end.
    const dispatched = input.hasQueues ? Math.min(sidecar.dispatchedThrough, durableThrough) : first
    const from = Math.max(first, dispatched)
    return {
      from,
      whole: from === first,
      durableThrough,
      durableTime: 0,
      lacksCheckpoint: false,
      crashed,
    }
  }
  const from = input.hasQueues ? startByTime(files, input) : first
  // An Apache broker does not record where its log ends or how far it is synced, only up to which store time.
  const durableTime = input.physicMsgTimestamp
  return {
    from,
    whole: from === first,
    durableThrough: from,
    durableTime,
    lacksCheckpoint: durableTime === 0 && input.hadCheckpoint === true,
    crashed,
  }
}

/**
 * Returns the start of the newest file whose first record is older than both checkpoint times
 * (CommitLog.recoverAbnormally).
 */
function startByTime(files: LogExtent, input: RecoveryInput): number {
  const { physicMsgTimestamp, logicsMsgTimestamp } = input
  const limit = Math.min(physicMsgTimestamp, logicsMsgTimestamp) - CHECKPOINT_SLACK_MS
  const starts = files.fileStarts()
  for (let i = starts.length - 1; i > 0; i--) {
    const time = input.firstStoreTime(starts[i]!)
    if (time > 0 && time <= limit) return starts[i]!
  }
  return files.minOffset
}
