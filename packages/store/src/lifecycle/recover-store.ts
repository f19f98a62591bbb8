import {
  type ApogeeCheckpointValues,
  hasEarlierFiles,
  type LogRange,
} from '../checkpoint/apogee-checkpoint.ts'
import { hasApacheRun } from '../checkpoint/lock-mark.ts'
import { below } from '../checkpoint/log-ranges.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import { RecordDispatcher } from '../dispatch/record-dispatcher.ts'
import { hasQueueFiles } from '../recovery/absent-log.ts'
import { checkCopy, findZeroedEnd, isSeam, lacksLastFiles } from '../recovery/incomplete-copy.ts'
import type { LogFileDamage } from '../recovery/missing-files.ts'
import { planRecovery, type RecoveryPlan } from '../recovery/plan-recovery.ts'
import { type RecoveredLog, type RecoverLogOptions, recoverLog } from '../recovery/recover-log.ts'
import { storeTimeNow } from '../recovery/verify-record.ts'
import { shortenLog } from '../shorten-log.ts'
import { keepEnds, loadSums, removeQueuesOfRecreated } from './load-sums.ts'
import { LoweredCheckpoint } from './lowered-checkpoint.ts'
import { indexFits } from './stale-files.ts'
import { hasReplicas, type StoredParts } from './store-parts.ts'

/** The report of `open` about the recovery of the store. */
export interface RecoveryReport {
  /** The last run did not stop cleanly. */
  crashed: boolean
  /**
   * The machine went down, so the log may have lost records at its end that were acknowledged, and that replicas still
   * have. Stays set over further crashes until `clearEndMissing` is called.
   */
  endMissing: boolean
  /** The log is older than its checkpoint, so new messages reuse queue offsets. */
  isOlder: boolean
  /**
   * The log has damage that replicas may repair, and no checksums say where the queues start and end. Until the repair, a
   * queue may start too late or end too early.
   */
  lacksQueueBounds: boolean
  /** The checkpoint says that consumers could read the log up to this offset; 0 without one. */
  dispatchedThrough: number
  /** Log offset at which recovery began to read, and the end of the log. */
  from: number
  end: number
  records: number
  damaged: readonly { from: number; to: number }[]
  /** See RecoveredLog. */
  endDoubtful: boolean
  /**
   * The range of the files at the start of the log that have returned: the last run lacked them, but they had not expired.
   */
  returned?: { from: number; to: number }
  tookMs: number
}

export interface Recovered extends RecoveredLog {
  /** Damaged parts whose messages are in no queue: those that were found now, and those of earlier starts. */
  missing: readonly LogRange[]
  /** Those of them that a missing, truncated or outdated file has caused at this start. */
  ofFiles: readonly LogRange[]
  crashed: boolean
  endMissing: boolean
  isOlder: boolean
  lacksQueueBounds: boolean
  dispatchedThrough: number
  from: number
  flushed: number
  /** Whether recovery erased bytes behind the end of the log. */
  wasTruncated: boolean
}

/**
 * Folder in which an Apache broker with enableConsumeQueueExt keeps the tags' hashes and the delivery times of its queues.
 * The queues have only the addresses of these, so they are built anew.
 */
const QUEUE_EXTENSION = 'consumequeue_ext'

/** Decides from the store's files where recovery starts to read. `own`: the values of apogee.checkpoint. */
export function planOf(
  { abort, checkpoint, deps, files, options }: StoredParts,
  own: ApogeeCheckpointValues | null,
  crashed: boolean,
): RecoveryPlan {
  // A member of a Raft group that has lost its tables needs all control records again. As the leader, it would otherwise
  // delete the topics, groups and offsets of the others.
  const lacksTables =
    deps.control !== undefined && deps.disk.list(`${options.root}/config`).length === 0
  // A snapshot of the tables follows soon after the start of each file. Without one, the leader provides the tables.
  const controlsFrom = Math.max(
    deps.controlsFrom?.() ?? Infinity,
    files.endOffset - 3 * files.fileSize,
  )
  // Only apogee.checkpoint says which control records the tables had saved before a crash.
  const mayLackControls =
    crashed &&
    own === null &&
    deps.control !== undefined &&
    deps.disk.exists(`${options.root}/raft`)
  const hasFiles =
    own === null || hasApacheRun(deps.disk, options.root)
      ? hasQueueFiles(deps.disk, options.root)
      : deps.disk.list(`${options.root}/consumequeue`).length > 0
  return planRecovery(files, {
    sidecar: own && { ...own, dispatchedThrough: Math.min(own.dispatchedThrough, controlsFrom) },
    physicMsgTimestamp: checkpoint.physicMsgTimestamp,
    logicsMsgTimestamp: checkpoint.logicsMsgTimestamp,
    hadCheckpoint:
      files.fileStarts().length > 1 ||
      ['apogee.checkpoint', 'apogee.queues'].some((name) =>
        deps.disk.exists(`${options.root}/${name}`),
      ),
    hasQueues:
      !lacksTables &&
      !mayLackControls &&
      // The queues of a copy may be older than its checkpoint, and its log may have holes anywhere.
      !abort.read().isCopy &&
      hasFiles &&
      !(own === null && deps.disk.exists(`${options.root}/${QUEUE_EXTENSION}`)),
    crashed,
    firstStoreTime: (start) => storeTimeNow(files, start),
  })
}

/**
 * Finds the end of the log, and brings the queues and the index up to what the log has. Throws a DiskError when the disk
 * fails.
 */
export function recoverStore(
  parts: StoredParts,
  lostFiles: readonly LogFileDamage[] = [],
): Recovered {
  const { checked, checkpoint, deps, files, index, options, queues } = parts
  const { crashed, last, own } = loadLastRun(parts)
  queues.setLogRange(files.minOffset, files.endOffset)
  const { areLoaded, ends, isStale, plan } = loadSums(parts, own, planOf(parts, own, crashed))
  const zeroed = own === null ? [] : findZeroedEnd(parts, own, plan.from)
  // With SYNC_FLUSH, recovered records must be synced before they become visible.
  const sync = options.flushDiskType === 'SYNC_FLUSH'
  queues.startFrom(plan.from)
  const lowered = new LoweredCheckpoint(parts, own)
  if (plan.whole) lowered.forQueues()
  if (isStale) removeQueuesOfRecreated(parts)
  const ofFiles = [...lostFiles, ...zeroed].map(({ from, to }): LogRange => [from, to])
  const known = isStale ? [] : (own?.missing ?? [])
  for (const [from, to] of [...known, ...ofFiles]) queues.allowGaps(to - from)
  logZeroed(parts, zeroed)
  const ending = { onlyKilled: last.onlyKilled, isSynced: sync, beforeWhole: lowered.forQueues }
  const { holes, ...recovered } = replayLog(parts, own, crashed, { ...plan, ...ending, checked })
  checked.confirm(recovered.damaged[0]?.from ?? recovered.end)
  if (last.isCopy) checkCopy(parts, own, recovered)
  deps.beforeLoss?.([...zeroed, ...recovered.damaged])
  keepEnds(parts, ends, recovered)
  if (last.failed) rewriteIntactParts(files, plan.durableThrough, recovered)
  const { hasSaved, isChanged: wasTruncated } = shortenLog(parts, {
    cause: 'recovered',
    recovered,
    crashed,
    // After a crash, the checkpoint shows that the records behind the end were not synced.
    mayHaveRest: own === null || !crashed,
    isKnownEnd: own?.logEnd === recovered.end,
    sync,
  })
  if (sync && plan.durableThrough < recovered.end) files.syncFrom(plan.durableThrough)
  queues.setLogRange(files.minOffset, recovered.end)
  // The deletions concern recovered records only. New records may use the same topic names.
  queues.setDeletedTopics([])
  const found = recovered.damaged.map(({ from, to }): LogRange => [from, to])
  const missing = [...below(known, recovered.end), ...found, ...holes]
  index.load({
    crashed,
    sidecar: own,
    indexMsgTimestamp: checkpoint.indexMsgTimestamp,
    logEnd: recovered.end,
    logStart: own?.files && files.minOffset,
    fitsLog: (oldest, newest) =>
      !isStale && indexFits(parts, oldest, newest, [...missing, ...ofFiles]),
    beforeDrop: lowered.forIndex,
  })
  // A damaged last file may also have had records behind the checkpoint.
  const isEndUnknown = crashed || own === null
  const mayBeShort = isEndUnknown && ofFiles.some(([, to]) => to >= (own?.dispatchedThrough ?? 0))
  const areEndsKnown = areLoaded && !(crashed && isBeyondCheckpoint(ofFiles, own))
  const lacksBounds = own?.lacksQueueBounds ?? (!areEndsKnown && hasReplicas(options, deps))
  const isDamaged = missing.length + ofFiles.length > 0
  return {
    ...recovered,
    damaged: [...zeroed, ...recovered.damaged],
    endDoubtful: recovered.endDoubtful || mayBeShort,
    // Without the abort file, nothing shows that the machine has stayed up.
    endMissing: last.endMissing || mayBeShort || crashed !== last.crashed,
    crashed,
    isOlder: hasSaved || recovered.lastStoreTimestamp < plan.durableTime,
    lacksQueueBounds: lacksBounds && isDamaged,
    dispatchedThrough: own?.dispatchedThrough ?? 0,
    from: plan.from,
    flushed: sync ? recovered.end : Math.min(plan.durableThrough, recovered.end),
    wasTruncated,
    missing,
    ofFiles: below(ofFiles, recovered.end),
  }
}

/** Whether the ranges may have had records that the checksums of the queues do not cover. */
function isBeyondCheckpoint(
  ranges: readonly LogRange[],
  own: ApogeeCheckpointValues | null,
): boolean {
  return ranges.some(([, to]) => to > (own?.dispatchedThrough ?? 0))
}

function loadLastRun(parts: StoredParts): {
  own: ApogeeCheckpointValues | null
  last: ReturnType<StoredParts['abort']['read']>
  crashed: boolean
} {
  const { abort, checked, checkpoint, files, sidecar } = parts
  checked.load()
  checkpoint.load()
  const own = sidecar.load(checkpoint)
  const last = abort.read()
  files.expiredBelow = Math.min(own?.files?.expiredBelow ?? 0, files.minOffset)
  if (last.crashed && own === null) warnIfMaybeInUse(parts)
  logIfIncomplete(parts, own, last.isCopy)
  return { own, last, crashed: last.crashed || own?.logEnd === null }
}

function replayLog(
  { deps, files, options, queues }: StoredParts,
  own: ApogeeCheckpointValues | null,
  crashed: boolean,
  plan: RecoverLogOptions,
): RecoveredLog & { holes: LogRange[] } {
  const holes: LogRange[] = []
  const dispatcher = new RecordDispatcher(queues, null, options.delayMs, deps.control)
  dispatcher.createsLiteQueues = own !== null || crashed || queues.topicNames().all.size === 0
  dispatcher.onHole = (from, to) => holes.push([from, to])
  const seam = own?.files?.start ?? 0
  // If it was retention that moved the start of the log to `seam`, the gap before `seam` once held records. The gap must
  // not be padded then, because the padding would differ from the replicas' copies of those records.
  const hasCopies = hasReplicas(options, deps) && seam <= (own?.files?.expiredBelow ?? 0)
  const bridge = (from: number, to: number): number => {
    if (hasCopies || to < seam || !isSeam(files, from, seam)) return -1
    files.padFrom(from)
    return seam
  }
  return { ...recoverLog(files, queues, dispatcher, { ...plan, bridge }, deps.log), holes }
}

function warnIfMaybeInUse({ deps, files, lock, options }: StoredParts): void {
  if (files.empty || lock.seesOthers !== false) return
  deps.log.warn(
    { event: 'store_maybe_in_use', root: options.root },
    'This store was last used by an Apache broker that did not close it; if that broker is still running, for example in another container, stop one of the two now',
  )
}

function logZeroed({ deps }: StoredParts, zeroed: RecoveredLog['damaged']): void {
  for (const range of zeroed) {
    deps.log.error(
      { event: 'log_damaged', ...range },
      'The commit log has a damaged range; its messages are unavailable until a replica provides a copy',
    )
  }
}

function logIfIncomplete(
  { deps, files, options }: StoredParts,
  own: ApogeeCheckpointValues | null,
  isCopy: boolean,
): void {
  if (isCopy) {
    deps.log.warn(
      { event: 'store_is_copy', root: options.root },
      'The store was copied while it was open or after a crash; recovery checks the whole commit log, and rebuilds the consume queues',
    )
  } else if (own !== null && lacksLastFiles(files, own)) {
    deps.log.error(
      { event: 'log_files_missing', end: files.endOffset, synced: own.flushedThrough },
      'The last files of the commit log are missing, although the checkpoint says that they were synced; the broker starts without their messages',
    )
  }
}

/**
 * Writes the log again from `from` on; see LogFiles.rewrite. Damaged parts are left out: the disk may not give them back.
 */
function rewriteIntactParts(files: LogFiles, from: number, { damaged, end }: RecoveredLog): void {
  let at = from
  for (const part of damaged) {
    files.rewrite(at, part.from)
    at = Math.max(at, part.to)
  }
  files.rewrite(at, end)
}

/** See RecoveryReport. */
export function returnedRange(
  own: ApogeeCheckpointValues | null,
  logStart: number,
): Pick<RecoveryReport, 'returned'> {
  if (!hasEarlierFiles(own, logStart)) return {}
  const { expiredBelow = 0, start: to } = own!.files!
  const from = Math.max(logStart, expiredBelow)
  return from < to ? { returned: { from, to } } : {}
}
