import { readInt32, readInt64 } from '@apogee/base'
import {
  bodySizeOffset,
  RECORD_MAGIC_BLANK,
  RECORD_MAGIC_V2,
  RECORD_MIN_SIZE,
  RECORD_QUEUE_ID,
  RECORD_QUEUE_OFFSET,
  RECORD_SYS_FLAG,
  RecordView,
  recordCrcHolds,
  storeTimestampOffset,
} from '@apogee/protocol'
import { isBadPlace } from '../bad-place.ts'
import { judgeRecord } from '../commit-log/judge-record.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import { hasRecordMagic, isHead, lastHead } from '../commit-log/record-heads.ts'
import type { ConsumeQueuesDeps } from '../consume-queue/queue-context.ts'

/** Bytes at the start of a record that hold all fields before the body, with IPv4 and IPv6 hosts. */
const HEAD_SIZE = 116
const TOPIC_SIZE_MAX = 258

/** The search for the record in front of a place reads this much at once, and gives up behind the largest record. */
const SEARCH_STEP = 64 << 10
const SEARCH_BYTES_MAX = 17 << 20

type VerifyRecord = NonNullable<ConsumeQueuesDeps['verify']>
/** See ConsumeQueues.hasUnit. */
type HasUnit = (topic: string, queueId: number, queueOffset: number, place: number) => boolean

/** The fields of a record that say where it belongs. `topic` is null when it cannot be the name of a topic. */
interface RecordPlace {
  size: number
  topic: string | null
  queueId: number
  queueOffset: number
}

/**
 * Returns a function that tells whether the log has a record with the given coordinates. It reads the record's head and
 * topic, synchronously. Recovery uses it for the last unit of a queue, which may contain anything after a crash.
 *
 * A record that is damaged, or on a place of the disk that cannot be read, counts as right. Otherwise its queue would give
 * its offset to another message, although the disk or another broker may still give it back. A unit is wrong only when
 * another record has taken its place.
 */
export function recordVerifier(files: LogFiles, hasUnit: HasUnit): VerifyRecord {
  return (physicalOffset, size, topic, queueId, queueOffset) => {
    const fileEnd = files.startOf(physicalOffset) + files.fileSize
    if (size < RECORD_MIN_SIZE || physicalOffset + size > fileEnd) return false
    try {
      if (files.readable(physicalOffset) === null) return false
      const found = placeAt(files, physicalOffset, size)
      if (found === null) return !isInsideRecord(files, physicalOffset)
      const same = [
        found.topic === topic,
        found.queueId === queueId,
        found.queueOffset === queueOffset,
      ]
      const differences = same.filter((isSame) => !isSame).length
      if (differences !== 1 || found.size !== size) return differences === 0
      // These fields may be damaged. The record is another one only if the queue that it names has it.
      if (found.topic === null || found.queueId < 0) return true
      return !hasUnit(found.topic, found.queueId, found.queueOffset, physicalOffset)
    } catch (error) {
      if (isBadPlace(error)) return true
      throw error
    }
  }
}

/** Whether the body of the record at `offset` fails its checksum. Reads the disk synchronously. */
export function hasDamagedBody(files: LogFiles, offset: number, size: number): boolean {
  const bytes = Buffer.allocUnsafe(size)
  try {
    if (!readInto(files, bytes, offset, size)) return false
  } catch (error) {
    if (isBadPlace(error)) return false
    throw error
  }
  const rules = { fileSize: files.fileSize, holds: recordCrcHolds }
  return judgeRecord(rules, offset, new RecordView(), bytes) === 'damaged_body'
}

/** Returns null when no head of a record stands at `offset`. */
function placeAt(files: LogFiles, offset: number, size: number): RecordPlace | null {
  const head = Buffer.alloc(HEAD_SIZE)
  if (!readInto(files, head, offset, Math.min(HEAD_SIZE, size)) || !isHead(head, 0, offset))
    return null
  const bodyAt = bodySizeOffset(readInt32(head, RECORD_SYS_FLAG))
  const topicAt = bodyAt + 4 + readInt32(head, bodyAt)
  const tail = Buffer.alloc(TOPIC_SIZE_MAX)
  const length = Math.min(TOPIC_SIZE_MAX, size - topicAt)
  const isRead = topicAt >= bodyAt && length >= 2 && readInto(files, tail, offset + topicAt, length)
  const start = readInt32(head, 4) === RECORD_MAGIC_V2 ? 2 : 1
  const topic = tail.toString('utf8', start, start + tail.readUIntBE(0, start))
  return {
    size: readInt32(head, 0),
    topic: isRead && /^[^\0- ./\\][^\0- /\\]{0,254}$/.test(topic) ? topic : null,
    queueId: readInt32(head, RECORD_QUEUE_ID),
    queueOffset: readInt64(head, RECORD_QUEUE_OFFSET),
  }
}

/** Whether `offset` lies inside of an earlier record, or of the blank end of its file. If not, the log is damaged. */
function isInsideRecord(files: LogFiles, offset: number): boolean {
  const { to } = recordBefore(files, offset) ?? {}
  if (to === undefined) return false
  const bytes = Buffer.alloc(8)
  return (
    to > offset || (readInto(files, bytes, to, 8) && readInt32(bytes, 4) === RECORD_MAGIC_BLANK)
  )
}

/** Returns the last record that begins before `offset` in its file, without checking it. Throws a DiskError. */
export function recordBefore(files: LogFiles, offset: number): { from: number; to: number } | null {
  const first = Math.max(files.startOf(offset), offset - SEARCH_BYTES_MAX)
  const bytes = Buffer.alloc(SEARCH_STEP + HEAD_SIZE)
  for (let end = offset; end > first; end -= SEARCH_STEP) {
    const start = Math.max(first, end - SEARCH_STEP)
    readInto(
      files,
      bytes,
      start,
      Math.min(bytes.length, files.startOf(start) + files.fileSize - start),
    )
    const at = lastHead(bytes, start, end - start - 1)
    if (at >= 0) return { from: start + at, to: start + at + readInt32(bytes, at) }
  }
  return null
}

/**
 * Returns the store time of the record at `offset`, ms; −1 when there is no record, or the disk does not give it back.
 * Reads the disk synchronously.
 */
export function storeTimeNow(files: LogFiles, offset: number): number {
  const head = Buffer.allocUnsafe(HEAD_SIZE)
  try {
    if (!readInto(files, head, offset, 76)) return -1
  } catch (error) {
    if (isBadPlace(error)) return -1
    throw error
  }
  if (!hasRecordMagic(head, 0)) return -1
  return readInt64(head, storeTimestampOffset(readInt32(head, RECORD_SYS_FLAG)))
}

function readInto(files: LogFiles, into: Buffer, offset: number, length: number): boolean {
  if (length <= 0) return false
  const file = files.readable(offset)
  return file !== null && file.readNow(into, 0, length, offset - files.startOf(offset)) === length
}
