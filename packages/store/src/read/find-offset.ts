import { readInt32, readInt64 } from '@apogee/base'
import { RECORD_SYS_FLAG, storeTimestampOffset } from '@apogee/protocol'
import { isHead } from '../commit-log/record-heads.ts'
import { type ConsumeQueue, QueueUnits } from '../consume-queue/consume-queue.ts'
import { ReadFor, type ReadOwner } from '../schedule/read-owner.ts'
import type { LogReader } from './log-reader.ts'

/** Bytes at the start of a record that include its store time, with IPv4 and IPv6 hosts. */
const HEAD_SIZE = 76

/**
 * Returns the store time of the record at `physicalOffset`, ms; −1 when there is no record. Rejects when it cannot be
 * read now.
 */
export async function storeTimeAt(
  reader: LogReader,
  physicalOffset: number,
  owner: ReadOwner = ReadFor.timeQuery,
): Promise<number> {
  const head = await reader.fetch(physicalOffset, HEAD_SIZE, owner)
  if (head === null || !isHead(head, 0, physicalOffset)) return -1
  return readInt64(head, storeTimestampOffset(readInt32(head, RECORD_SYS_FLAG)))
}

/**
 * Returns the physical offset and size that a queue's unit holds; `null` when there is no unit. Rejects when it cannot be
 * read now.
 */
export function unitAt(
  queue: ConsumeQueue,
  queueOffset: number,
  owner: ReadOwner = ReadFor.timeQuery,
): Promise<{ physicalOffset: number; size: number } | null> {
  return new Promise((resolve, reject) => {
    const units = new QueueUnits(1, owner)
    queue.readStored(queueOffset, 1, units, (error) => {
      if (error !== null) reject(error)
      else if (units.count === 0) resolve(null)
      else resolve({ physicalOffset: units.physicalOffset[0]!, size: units.size[0]! })
    })
  })
}

/**
 * Finds a queue offset by store time (ConsumeQueue.getOffsetInQueueByTime). 'lower' returns the first message stored at
 * or after `timestamp`, or the queue's end when there is none. 'upper' returns the last message stored at or before it,
 * or the queue's start when there is none. Rejects when something cannot be read now.
 */
export async function offsetByTime(
  queue: ConsumeQueue,
  reader: LogReader,
  timestamp: number,
  boundary: 'lower' | 'upper',
): Promise<number> {
  const first = queue.minOffset()
  let low = first
  let high = queue.maxOffset
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    const { offset, time } = await firstWithTime(queue, reader, middle, high)
    const before = boundary === 'lower' ? time < timestamp : time <= timestamp
    if (before && offset < high) low = offset + 1
    else high = middle
  }
  return boundary === 'lower' ? low : Math.max(first, low - 1)
}

/**
 * Returns the first message from `from` on whose store time can be read. Damaged messages are skipped, so that they do
 * not misdirect the search.
 */
async function firstWithTime(
  queue: ConsumeQueue,
  reader: LogReader,
  from: number,
  to: number,
): Promise<{ offset: number; time: number }> {
  for (let offset = from; offset < to; offset++) {
    const unit = await unitAt(queue, offset)
    const time = unit === null ? -1 : await storeTimeAt(reader, unit.physicalOffset)
    if (time >= 0) return { offset, time }
  }
  return { offset: to, time: -1 }
}
