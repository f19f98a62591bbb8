import { writeInt32, writeInt64 } from '@apogee/base'
import { RECORD_MIN_SIZE } from '@apogee/protocol'
import { writeAt } from '../file-access.ts'
import { isRebuilding } from './block-check.ts'
import type { ConsumeQueue } from './consume-queue.ts'
import { extendBack } from './extend-back.ts'
import { FILLER_SIZE, UNIT_SIZE } from './layout.ts'
import { beginAnew, bridge, reportReused } from './queue-recovery.ts'
import { sumOf } from './queue-sums.ts'

interface RepairedRecord {
  readonly physicalOffset: number
  readonly size: number
  readonly tagsCode: number
  /** The range of the log that is being repaired. */
  readonly damagedFrom: number
  readonly damagedTo: number
}

/**
 * Adds the unit of a repaired record. The record was damaged during recovery, which put a filler in its place, or
 * started the queue after it. Throws a DiskError or CONSUME_QUEUE_BUSY.
 */
export function fillHole(queue: ConsumeQueue, queueOffset: number, record: RepairedRecord): void {
  const { physicalOffset, size, tagsCode } = record
  const { context } = queue
  const isAsOpened = queue.openedEnd === queue.end
  // Ignore a record of a deleted topic: the topic was deleted and created again after the repaired range.
  if (
    queueOffset >= queue.end &&
    endsAfter(queue, Math.max(record.damagedTo, physicalOffset + size))
  )
    return
  // If the topic was deleted and created again inside the repaired range, drop the units of the deleted topic.
  if (isRecreated(queue, queueOffset, record)) beginAnew(queue, queueOffset)
  // If there is a gap between the end of the queue and this record, the records in the gap are still damaged or are lost.
  // Fillers take their offsets.
  const gap = queueOffset - queue.end
  const hasUnits = queue.minOffset() < queue.end && queue.lastPosition < physicalOffset
  if (gap > 0 && gap <= context.options.holeUnitsMax && hasUnits)
    bridge(queue, queueOffset, physicalOffset)
  // The record was the last one of its queue, so there is no filler. If it was the only one that retention has left, a
  // rebuilt queue does not know its end.
  const isLast =
    queueOffset === queue.end ||
    (queueOffset > queue.end && queue.nextOffset === 0 && context.logMin > 0)
  if (isLast) {
    queue.put(queueOffset, physicalOffset, size, tagsCode)
    // The record is not new, so saved consumer offsets may count it.
    if (isAsOpened) queue.openedEnd = queue.end
    return
  }
  const missing = queue.minOffset() - queueOffset
  if (missing > 0 && missing <= context.options.holeUnitsMax && physicalOffset >= context.logMin) {
    extendBack(queue, queueOffset, physicalOffset)
  }
  const fate = fateOf(queue, queueOffset, record)
  if (fate === 'rebuilt') widenRebuild(queue, queueOffset, physicalOffset)
  if (fate === 'reused') reportReused(queue, queueOffset, physicalOffset)
  if (fate !== 'replaced') return
  const bytes = Buffer.alloc(UNIT_SIZE)
  writeInt64(bytes, 0, context.unit.physicalOffset)
  writeInt32(bytes, 8, context.unit.size)
  writeInt64(bytes, 12, context.unit.tagsCode)
  const fillerSum = sumOf(bytes, 0, queueOffset, queueOffset + 1)
  writeInt64(bytes, 0, physicalOffset)
  writeInt32(bytes, 8, size)
  writeInt64(bytes, 12, tagsCode)
  if (queueOffset < queue.written) writeUnit(queue, queueOffset, bytes)
  if (queue.buffer !== null && queueOffset >= queue.memoryStart) {
    queue.buffer.set(bytes, (queueOffset - queue.memoryStart) * UNIT_SIZE)
  }
  // A flush or a rebuild under way may have copied the filler already. Counting this as a cut makes it start again.
  context.truncations++
  const { sums } = queue
  if (sums === null || queueOffset < sums.checkedFrom) return
  const difference = sumOf(bytes, 0, queueOffset, queueOffset + 1) - fillerSum
  sums.adjust(context.sums, queueOffset, difference | 0)
  sums.lowerPlaces(context.sums, queueOffset, physicalOffset)
}

/**
 * Whether the record belongs to a queue that was deleted and created again under the same name. The record need not have
 * queue offset 0, because the new queue's first records can be in a part of the damaged range that no replica has any more.
 */
function isRecreated(queue: ConsumeQueue, queueOffset: number, record: RepairedRecord): boolean {
  const { damagedFrom, physicalOffset } = record
  if (queueOffset === 0) return endsBefore(queue, physicalOffset)
  const hasRoom = queueOffset * RECORD_MIN_SIZE <= physicalOffset - damagedFrom
  return queueOffset < queue.end && hasRoom && endsBefore(queue, damagedFrom)
}

/** Reads the last unit into `context.unit`. Returns false if it is absent, a filler, or damaged. */
function endsWithRecord(queue: ConsumeQueue): boolean {
  try {
    if (queue.minOffset() === queue.end || !queue.unitNow(queue.end - 1)) return false
  } catch (error) {
    // The last unit is in a damaged block. Do not wait for the block's rebuild, because the rebuild waits for this repair.
    if (isRebuilding(error)) return false
    throw error
  }
  return queue.context.unit.size !== FILLER_SIZE
}

/** Whether the last unit of the queue is that of a record before `physicalOffset`. */
function endsBefore(queue: ConsumeQueue, physicalOffset: number): boolean {
  // `lastPosition` cannot be used here, because it does not decrease when a repair appends the records of a deleted topic.
  return endsWithRecord(queue) && queue.context.unit.physicalOffset < physicalOffset
}

/** Whether the last unit of the queue is that of a record at or after `position`. */
function endsAfter(queue: ConsumeQueue, position: number): boolean {
  return queue.lastPosition >= position && endsWithRecord(queue)
}

/**
 * Reads the unit at `queueOffset` into `context.unit`, and decides what the repair does with it.
 * - `replaced`: the repaired record replaces the unit. The unit is a filler, or describes a record that the repair has
 *   overwritten with the records of a diverged log, or describes a record of a deleted topic of the same name.
 * - `rebuilt`: the unit is in a damaged block, which is rebuilt instead.
 * - `reused`: the unit belongs to an earlier message, which keeps the queue offset.
 */
function fateOf(
  queue: ConsumeQueue,
  queueOffset: number,
  record: RepairedRecord,
): 'kept' | 'rebuilt' | 'replaced' | 'reused' {
  const { unit } = queue.context
  const { damagedFrom, damagedTo, physicalOffset, size } = record
  try {
    const hasPrevious =
      queueOffset > 0 && queue.unitNow(queueOffset - 1) && unit.size !== FILLER_SIZE
    const previous = hasPrevious ? unit.physicalOffset : -1
    if (!queue.unitNow(queueOffset)) return 'kept'
    // A queue's records are in log order, and only a recreated queue has a second record at offset 0. So a unit that points
    // before its predecessor, or at offset 0 before the repaired record, belongs to a deleted topic.
    if (unit.physicalOffset < (queueOffset === 0 ? physicalOffset : previous)) return 'replaced'
    const isDamaged = damagedFrom <= unit.physicalOffset && unit.physicalOffset < damagedTo
    const differs = unit.physicalOffset !== physicalOffset || unit.size !== size
    if (unit.size === FILLER_SIZE || (isDamaged && differs)) return 'replaced'
    return unit.physicalOffset < physicalOffset ? 'reused' : 'kept'
  } catch (error) {
    if (isRebuilding(error)) return 'rebuilt'
    throw error
  }
}

/**
 * Lets the rebuild of a block find the repaired record. A rebuild searches the log only between the log offsets that are
 * stored with the checksums. A filler points beyond the record that it stands for, so those offsets must be lowered.
 */
function widenRebuild(queue: ConsumeQueue, queueOffset: number, physicalOffset: number): void {
  const { context, sums } = queue
  if (sums === null || queueOffset < sums.checkedFrom || queueOffset >= sums.end) return
  sums.lowerPlaces(context.sums, queueOffset, physicalOffset)
  context.truncations++
}

function writeUnit(queue: ConsumeQueue, queueOffset: number, bytes: Buffer): void {
  const { context, queueId, topic } = queue
  const file = context.fileOf(queueOffset)
  const position = (queueOffset - file * context.unitsPerFile) * UNIT_SIZE
  writeAt(context.disk, context.pathOf(topic, queueId, file), position, bytes)
  context.forgetBlocks(queue.serial, queueOffset)
}
