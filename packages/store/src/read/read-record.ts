import { crc32 } from 'node:zlib'
import { readInt32 } from '@apogee/base'
import { RECORD_MIN_SIZE, RecordView, withoutTrailer } from '@apogee/protocol'
import { isBadPlace } from '../bad-place.ts'
import type { RecordRules } from '../commit-log/judge-record.ts'
import { RECORD_SIZE_MAX } from '../commit-log/plausible-record.ts'
import { hasRecordMagic } from '../commit-log/record-heads.ts'
import type { ConsumeQueues } from '../consume-queue/consume-queues.ts'
import { hasQueue } from '../consume-queue/layout.ts'
import { ReadFor, type ReadOwner } from '../schedule/read-owner.ts'
import type { DamageSink } from './damage-sink.ts'
import { unitAt } from './find-offset.ts'
import type { LogReader } from './log-reader.ts'
import { judgeWhole } from './record-check.ts'

/** These reads verify every record, also a recent one, because copies are made from them. */
export interface RecordSource {
  reader: Pick<LogReader, 'fetch'>
  owner?: ReadOwner
  /** Null: damage is neither reported nor repaired. */
  repairs: DamageSink | null
  checked: RecordRules
  /** Whether the record's queue has it at the offset that the record states; these fields may have no checksum. */
  isPlaced?: (record: Buffer, view: RecordView) => Promise<boolean>
}

/** Like `storedRecordAt`, but returns the record as clients receive it: without its trailer. */
export async function recordAt(
  source: RecordSource,
  physicalOffset: number,
  size: number,
): Promise<Buffer | null> {
  const record = await storedRecordAt(source, physicalOffset, size)
  return record === null ? null : withoutTrailer(record)
}

/**
 * Returns the whole record at `physicalOffset`, or `null` when the log has none there (any more) or it is damaged. `size`
 * is the size that the record's queue states, or 0 when it is unknown: then a record counts as damaged only if all but
 * its checksum and place in the queue is right. Rejects with a DiskError when it cannot be read now.
 */
export async function storedRecordAt(
  source: RecordSource,
  physicalOffset: number,
  size: number,
): Promise<Buffer | null> {
  const { reader, repairs } = source
  for (;;) {
    const wanted = size > 0 ? size : await sizeAt(source, physicalOffset)
    if (wanted < RECORD_MIN_SIZE || wanted > RECORD_SIZE_MAX) return null
    const end = physicalOffset + wanted
    let record: Buffer | null
    try {
      record = await reader.fetch(physicalOffset, wanted, source.owner)
    } catch (error) {
      // A disk often gets a bad place back into order when the place is written anew.
      const isHere = size > 0 && isBadPlace(error)
      const repairing = isHere
        ? repairs?.report(physicalOffset, end, { details: { err: error } })
        : null
      if (!repairing) throw error
      await repairing
      continue
    }
    if (record === null) return null
    const view = new RecordView()
    const verdict = judgeWhole(source.checked, physicalOffset, view, record)
    if (verdict === 'intact' && ((await source.isPlaced?.(record, view)) ?? true)) return record
    // Without a size, the offset may come from any client and need not be that of a record: that is no damage.
    if (verdict === 'no_record' && size === 0) return null
    const repairing = repairs?.report(physicalOffset, end, {
      rejected: crc32(record),
      isDoubtful: size === 0,
    })
    if (!repairing) return null
    await repairing
  }
}

async function sizeAt({ owner, reader }: RecordSource, physicalOffset: number): Promise<number> {
  const head = await reader.fetch(physicalOffset, 8, owner)
  if (head === null) return 0
  // An offset from a client can point into a record, and the bytes there must not cause a large read.
  return hasRecordMagic(head, 0) ? readInt32(head, 0) : 0
}

/**
 * Whether a record's queue has it at the queue offset that the record states. Without a trailer, this is how a change
 * of these fields on disk is noticed. Returns true for records that belong to no queue, and when the queue cannot be
 * read now.
 */
export async function isInQueue(
  queues: ConsumeQueues,
  record: Buffer,
  { physicalOffset, queueId, queueOffset, sysFlag, topicEnd, topicStart }: RecordView,
): Promise<boolean> {
  if (!hasQueue(sysFlag)) return true
  const topic = record.toString('utf8', topicStart, topicEnd)
  if (!queues.isLoaded(topic, queueId)) {
    return queues.hasOnDisk(topic, queueId, queueOffset, physicalOffset)
  }
  const queue = queues.queue(topic, queueId)
  // The record belongs to a deleted topic whose name is in use again.
  if (physicalOffset < queue.recordsFrom) return true
  try {
    const unit = await unitAt(queue, queueOffset, ReadFor.handshake)
    return unit?.physicalOffset === physicalOffset
  } catch {
    return true
  }
}
