import { ApogeeError, assert } from '@apogee/base'
import { RECORD_MIN_SIZE } from '@apogee/protocol'
import { needsRebuild } from './block-check.ts'
import type { ConsumeQueue } from './consume-queue.ts'
import { FILLER_SIZE, fileOfName } from './layout.ts'
import type { DoubtfulUnit, QueueContext } from './queue-context.ts'
import { clearTail, rangeOfSums, readRange } from './queue-files.ts'

// After a crash, the log is dispatched again from the last offset below which all units were synced. Units above that
// cannot be trusted: the crash may have kept, lost or torn unsynced writes. So the first record put into a queue again
// cuts the queue back to its own offset.

/**
 * Whether the unit has to wait for the next record of its queue, because its queue offset does not continue the queue.
 *
 * No checksum covers the queue offset, and one changed bit on disk must not cost the whole queue. If the next record
 * belongs right behind the place where this one was expected, this one belongs there, for example:
 *
 *   queue ends at 7, then records with the queue offsets 7, 1032, 9   →   1032 belongs at 8
 *
 * Readers of that record find that it is damaged.
 */
export function isDoubtful(queue: ConsumeQueue, unit: DoubtfulUnit): boolean {
  const { context } = queue
  const doubt = context.doubts.get(queue)
  if (doubt === undefined) {
    if (unit.queueOffset === queue.end || !context.putAgain.has(queue)) return false
    context.doubts.set(queue, unit)
    return true
  }
  resolveDoubt(queue, doubt, unit.queueOffset === queue.end + 1)
  return false
}

/**
 * Decides about the waiting units when no more records follow. If one would leave a gap larger than holeUnitsMax, its
 * queue offset counts as damaged.
 */
export function resolveDoubts({ doubts, options }: QueueContext<ConsumeQueue>): void {
  for (const [queue, doubt] of doubts) {
    resolveDoubt(queue, doubt, doubt.queueOffset - queue.end > options.holeUnitsMax)
  }
}

function resolveDoubt(
  queue: ConsumeQueue,
  { physicalOffset, queueOffset, size, tagsCode }: DoubtfulUnit,
  isMisplaced: boolean,
): void {
  const { context, queueId, topic } = queue
  context.doubts.delete(queue)
  if (isMisplaced) {
    const fields = { topic, queueId, queueOffset, physicalOffset, at: queue.end }
    context.log.warn(
      { event: 'consume_queue_offset_damaged', ...fields },
      'A record has a damaged queue offset; recovery puts it at the end of its consume queue',
    )
  }
  queue.place(isMisplaced ? queue.end : queueOffset, physicalOffset, size, tagsCode)
}

/** Sets a queue to the end in its checksums, or without them to the end of its files. Throws as `readRange` does. */
export function loadFiles(queue: ConsumeQueue): void {
  const { context, queueId, topic } = queue
  const sums = context.sums.get(topic, queueId)
  const range = sums === null ? readRange(context, topic, queueId) : rangeOfSums(context, sums)
  // Recovery usually writes the same units again.
  if (range.junk && context.recovering) context.truncated.set(queue, Number.POSITIVE_INFINITY)
  else if (range.junk) clearTail(context, topic, queueId, range)
  queue.adopt(range)
  queue.sums = sums
  if (sums !== null || context.recovering || range.end <= queue.lowest()) return
  queue.sums = context.sums.create(topic, queueId, queue.lowest(), range.end)
  queue.sums.firstPlace = Math.min(context.loadEnd, context.dispatchedOffset) - 1
}

/**
 * Whether a new record claims an offset at which the queue has a message. A queue that was deleted and created again starts
 * at 0, so another offset means that the master has lost the end of its queue. The queue keeps its messages.
 */
function isOffsetReused(queue: ConsumeQueue, queueOffset: number, physicalOffset: number): boolean {
  const { context, lastPosition } = queue
  const isNewer = lastPosition < physicalOffset && (lastPosition >= 0 || !context.recovering)
  if (queueOffset === 0 || queueOffset >= queue.end || !isNewer) return false
  if (queue.minOffset() === queue.end) return false
  reportReused(queue, queueOffset, physicalOffset)
  return true
}

/** Reports a record as lost, because its queue has an earlier message at its offset. */
export function reportReused(
  queue: ConsumeQueue,
  queueOffset: number,
  physicalOffset: number,
): void {
  const { context, queueId, topic } = queue
  const file = context.folderOf(topic, queueId)
  const range = { from: queueOffset, to: queueOffset + 1 }
  context.damage?.lost({ kind: 'queue', file, ...range }, [{ topic, queueId, ...range }])
  context.log.error(
    {
      event: 'consume_queue_offset_reused',
      topic,
      queueId,
      queueOffset,
      physicalOffset,
      end: queue.end,
    },
    'A record has the queue offset of an earlier message; this broker keeps the earlier one, and does not deliver the record',
  )
}

/** Prepares the queue to take `queueOffset` as its next unit. Returns false when it must not. */
export function prepare(queue: ConsumeQueue, queueOffset: number, physicalOffset: number): boolean {
  const { context, end } = queue
  if (context.recovering) return prepareInRecovery(queue, queueOffset, physicalOffset)
  if (context.options.isReplica()) return prepareAsMaster(queue, queueOffset, physicalOffset)
  if (queueOffset < end) return false
  assert(queue.minOffset() === end, 'a unit beyond the end of a queue', queueOffset, end)
  startMidway(queue, queueOffset)
  return true
}

function prepareInRecovery(
  queue: ConsumeQueue,
  queueOffset: number,
  physicalOffset: number,
): boolean {
  const context = queue.context
  const first = !context.putAgain.has(queue)
  if (first) context.putAgain.add(queue)
  // No checkpoint has covered this queue, so a killed process may have created its folders without syncing them.
  if (first && queue.sums === null) queue.namedThrough = -1
  if (!first && wasRecreatedAt(queue, queueOffset)) {
    startMidway(queue, queueOffset)
    return true
  }
  if (!first && wasRecreatedInHole(queue, queueOffset, physicalOffset)) {
    startMidway(queue, 0)
    bridge(queue, queueOffset, physicalOffset)
    return true
  }
  if (queueOffset <= queue.end) {
    if (queueOffset === queue.end && !first) return true
    if (isOffsetReused(queue, queueOffset, physicalOffset)) return false
    if (queueOffset === queue.end && queue.sums !== null) return true
    const lowest = queue.lowest()
    const fits = queueOffset <= lowest || hasUnitBefore(queue, queueOffset - 1, physicalOffset)
    if (fits && queueOffset >= lowest) {
      truncateQueue(queue, queueOffset)
      return true
    }
  }
  if (!context.recoveringWhole) {
    context.gapFound = true
    return false
  }
  const hole = queueOffset - queue.end
  const { holeUnitsMax } = context.options
  if (first && context.logMin === 0 && queueOffset <= holeUnitsMax) {
    // Nothing was deleted at the beginning of the log, so the queue had its first message at 0.
    if (queue.lowest() > 0) {
      removeAllFiles(queue)
      queue.startAt(0)
    } else truncateQueue(queue, 0)
    bridge(queue, queueOffset, physicalOffset)
  } else if (first) {
    startMidway(queue, context.savedStarts?.startOf(queue, queueOffset) ?? queueOffset)
    if (queue.end < queueOffset) bridge(queue, queueOffset, physicalOffset)
  } else if (hole < 0 || hole > holeUnitsMax) startMidway(queue, queueOffset)
  else bridge(queue, queueOffset, physicalOffset)
  return true
}

/**
 * Whether the queue started at `queueOffset` in the broker's last run, although the log has earlier records of the queue
 * with offsets below and above `queueOffset`. This happens in two cases:
 * - The earlier records belong to a deleted topic of the same name, and the first records of the new queue are lost.
 * - The earlier records are in diverged log files, which have returned in front of the log that a replica has copied since.
 */
function wasRecreatedAt(queue: ConsumeQueue, queueOffset: number): boolean {
  const { options, savedStarts } = queue.context
  if (queueOffset >= queue.end || queueOffset <= queue.lowest()) return false
  if (savedStarts?.startedAt(queue, queueOffset) !== true) return false
  return queueOffset <= savedStarts.skippedRecords || options.isReplica()
}

/**
 * Whether the queue was recreated in a part of the log that is damaged now. That is so if, in the broker's last run, the
 * queue had its offset 0 between the last record that recovery has added to it and the record at `physicalOffset`.
 */
function wasRecreatedInHole(
  queue: ConsumeQueue,
  queueOffset: number,
  physicalOffset: number,
): boolean {
  const { context, end, lastPosition } = queue
  if (queueOffset === 0 || queueOffset >= end) return false
  return context.savedStarts?.beganBetween(queue, lastPosition, physicalOffset) === true
}

/**
 * Prepares a slave's queue to take a unit at the offset that its master gave it. If that is above the end, the master's
 * queue has a gap. If it is below, the master's queue was deleted and started again, and the units here belong to records
 * that no one can read any more. Throws a DiskError, or CONSUME_QUEUE_BUSY: the dispatcher then tries again.
 */
function prepareAsMaster(
  queue: ConsumeQueue,
  queueOffset: number,
  physicalOffset: number,
): boolean {
  const context = queue.context
  // A record is dispatched again after the key index could not take it.
  const mayBeKnown = queue.lastPosition === -1 || queue.lastPosition >= physicalOffset
  if (mayBeKnown && queue.unitNow(queueOffset) && context.unit.physicalOffset === physicalOffset)
    return false
  if (endsWithLost(queue, queueOffset)) {
    if (isBeingWritten(queue))
      throw new ApogeeError('CONSUME_QUEUE_BUSY', 'a queue that is truncated is being written')
    truncateQueue(queue, queueOffset)
    context.truncated.delete(queue)
    return true
  }
  const isRecreated = mayBeRecreatedInHole(queue, queueOffset)
  if (!isRecreated && isOffsetReused(queue, queueOffset, physicalOffset)) return false
  const hole = queueOffset - queue.end
  const isEmpty = queue.minOffset() === queue.end && !beginsAtZero(queue)
  if (!isEmpty && hole > 0 && hole <= context.options.holeUnitsMax) {
    bridge(queue, queueOffset, physicalOffset)
    return true
  }
  beginAnew(queue, queueOffset)
  return true
}

/**
 * Whether the queue may have been recreated inside the last hole of the log. The hole must follow the queue's last record,
 * and be large enough to have held the new queue's records below `queueOffset`.
 */
function mayBeRecreatedInHole(queue: ConsumeQueue, queueOffset: number): boolean {
  const { from, to } = queue.context.lastHole
  if (queueOffset >= queue.end || queueOffset * RECORD_MIN_SIZE >= to - from) return false
  return queue.unitNow(queue.end - 1) && queue.context.unit.physicalOffset < from
}

/**
 * Whether the records of all units from `queueOffset` on are lost. A master that never had these records gives their queue
 * offsets to new messages.
 */
function endsWithLost(queue: ConsumeQueue, queueOffset: number): boolean {
  return queueOffset > 0 && isLost(queue, queueOffset) && isLost(queue, queue.end - 1)
}

/**
 * Whether the record that the unit points to is lost: the log is damaged there, or a repair has put a different record
 * there, copied from a diverged log.
 */
function isLost(queue: ConsumeQueue, queueOffset: number): boolean {
  const { context, queueId, topic } = queue
  if (!queue.unitNow(queueOffset)) return false
  const { physicalOffset, size } = context.unit
  if (context.repairs?.isDamaged(physicalOffset) === true) return true
  if (context.verify?.(physicalOffset, size, topic, queueId, queueOffset) === false) return true
  // A replica copies a record with a damaged body without verifying it, and notices the damage only on a read.
  return context.hasDamagedBody?.(physicalOffset, size) === true
}

/** Whether the flush under way would create the files of the queue again after a removal, or may be creating the first. */
export function isBeingWritten({ context, firstFile, unsyncedIndex }: ConsumeQueue): boolean {
  return context.flushing && (firstFile !== -1 || unsyncedIndex !== -1)
}

/** Removes all units of a queue, which then begins at `queueOffset`. Throws as `prepareAsMaster` does. */
export function beginAnew(queue: ConsumeQueue, queueOffset: number): void {
  const context = queue.context
  if (isBeingWritten(queue)) {
    throw new ApogeeError('CONSUME_QUEUE_BUSY', 'a queue that begins anew is being written')
  }
  const folder = context.folderOf(queue.topic, queue.queueId)
  if (!context.recovering && context.disk.exists(folder)) context.remove(folder)
  const hadFiles = startMidway(queue, queueOffset)
  queue.nextOffset = queueOffset
  // Sync the removal: an old file that a power cut brought back would look like a part of the new queue.
  if (hadFiles) context.disk.syncDirectory(folder)
}

/**
 * Makes the queue start at `queueOffset`, because no earlier message is available. Removes its files; fillers take the
 * place before `queueOffset` in the new first file. Returns whether there were files.
 */
function startMidway(queue: ConsumeQueue, queueOffset: number): boolean {
  const { topic, queueId } = queue
  const before = queue.end
  const hadFiles = !queue.context.isStale(topic, queueId) && removeAllFiles(queue)
  queue.startAt(queueOffset)
  queue.context.log.info(
    {
      event: 'consume_queue_started_midway',
      topic,
      queueId,
      queueOffset,
      before,
    },
    'A consume queue starts at a later offset, because the commit log has none of its earlier messages',
  )
  return hadFiles
}

/**
 * Ends the recovery after the last record was put. Loads the queues that got no unit again, without invalid ones, and
 * clears what queues that were cut back have left on disk.
 */
export function finishRecovery(
  context: QueueContext<ConsumeQueue>,
  queues: Iterable<ConsumeQueue>,
): void {
  for (const queue of queues) {
    if (queue.buffer === null && !context.putAgain.has(queue)) loadFiles(queue)
    queue.nextOffset = queue.end
    queue.openedEnd = queue.end
  }
  for (const [queue, endBefore] of context.truncated) {
    if (endBefore <= queue.end) continue
    const { topic, queueId, firstFile, lastFile, end } = queue
    clearTail(context, topic, queueId, { firstFile, lastFile, end, junk: true })
  }
  context.truncated.clear()
  context.putAgain.clear()
}

function truncateQueue(queue: ConsumeQueue, queueOffset: number): void {
  const context = queue.context
  if (queue.end > queueOffset) {
    const before = context.truncated.get(queue) ?? 0
    context.truncated.set(queue, Math.max(before, queue.end))
  }
  const file = context.fileOf(queueOffset)
  if (file < queue.lastFile) {
    removeFiles(queue, file + 1)
    queue.lastFile = file
  }
  queue.truncateTo(queueOffset)
}

/** Whether an empty queue must have its first message at 0, because nothing was deleted at the beginning of the log. */
function beginsAtZero({ context, end }: ConsumeQueue): boolean {
  return end === 0 && context.logMin === 0
}

/**
 * Adds fillers up to `queueOffset`. The queue's records before it are missing in the log, and the later ones must keep
 * their offsets.
 */
export function bridge(queue: ConsumeQueue, queueOffset: number, physicalOffset: number): void {
  const { topic, queueId, end: from } = queue
  queue.context.log.warn(
    { event: 'consume_queue_hole', topic, queueId, from, to: queueOffset },
    'Messages of a consume queue are missing from the commit log; consumers skip their offsets',
  )
  while (queue.end < queueOffset) queue.append(physicalOffset, FILLER_SIZE, 0)
}

function removeFiles(queue: ConsumeQueue, from: number): void {
  const context = queue.context
  for (let file = from; file <= queue.lastFile; file++) {
    context.disk.remove(context.pathOf(queue.topic, queue.queueId, file))
  }
}

/**
 * Removes the files that the folder of the queue has. The queue does not know all of them: a flush that has failed, or that
 * was overtaken by a change of any queue, can have created the first one. Returns whether there were files.
 */
function removeAllFiles({ context, queueId, topic }: ConsumeQueue): boolean {
  const folder = context.folderOf(topic, queueId)
  const names = context.disk.list(folder)
  const files = names.filter((name) => fileOfName(name, context.options.fileSize) !== -1)
  for (const name of files) context.disk.remove(`${folder}/${name}`)
  return files.length > 0
}

/** Whether the unit at `offset` can belong to a record that stands before `physicalOffset`. */
function hasUnitBefore(queue: ConsumeQueue, offset: number, physicalOffset: number): boolean {
  try {
    if (!queue.unitNow(offset)) return false
  } catch (error) {
    if (needsRebuild(error)) return false
    throw error
  }
  const { physicalOffset: before, size } = queue.context.unit
  return size > 0 && before >= 0 && before < physicalOffset
}
