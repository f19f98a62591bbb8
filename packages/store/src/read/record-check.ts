import { getInt64, readInt16, readInt32, WordCache } from '@apogee/base'
import {
  bodySizeOffset,
  inspectRecord,
  RECORD_BORN_TIMESTAMP,
  RECORD_MAGIC,
  RECORD_MAGIC_V1,
  RECORD_MAGIC_V2,
  RECORD_MIN_SIZE,
  RECORD_OK,
  RECORD_PHYSICAL_OFFSET,
  RECORD_QUEUE_ID,
  RECORD_QUEUE_OFFSET,
  RECORD_SYS_FLAG,
  RecordView,
  storeTimestampOffset,
  trailerHolds,
} from '@apogee/protocol'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import { judgeRecord, type RecordRules, type RecordVerdict } from '../commit-log/judge-record.ts'

/** Prefix of queues that refer to records of other topics (Apache's light message queues). */
const LIGHT_QUEUE_PREFIX = '%LMQ%'

/**
 * Checks that the bytes read from disk are the record that a queue's unit refers to. The queue knows topic, queue and
 * offsets. Outside the checked ranges only the body has a checksum, so in hosts, times and properties only values that no
 * client could decode are noticed. This runs for every old message that is read, so it checks nothing else, and
 * avoids the cost of `judgeRecord`, which fills a view. judge-record.test.ts keeps their results equal.
 */
export class RecordCheck {
  private topic = ''
  private topicBytes: Uint8Array = new Uint8Array(0)
  private queueId = 0
  private anyTopic = false
  private readonly checked: CheckedRanges
  private readonly view = new RecordView()
  private readonly words = new WordCache()

  constructor(checked: CheckedRanges) {
    this.checked = checked
  }

  /** Sets the queue to which the next records must belong. */
  expect(topic: string, queueId: number): void {
    this.queueId = queueId
    if (topic === this.topic) return
    this.topic = topic
    this.topicBytes = Buffer.from(topic)
    this.anyTopic = topic.startsWith(LIGHT_QUEUE_PREFIX)
  }

  /** Whether the `size` bytes at `at` are the record with this physical offset and queue offset. */
  holds(
    buffer: Uint8Array,
    at: number,
    size: number,
    physicalOffset: number,
    queueOffset: number,
  ): boolean {
    if (!this.isOfUnit(buffer, at, size, physicalOffset, queueOffset)) return false
    const { checked, view } = this
    const end = at + size
    const isWhole = checked.has(physicalOffset) && trailerHolds(buffer, at, end)
    if (isWhole) return true
    const bodySizeAt = at + bodySizeOffset(readInt32(buffer, at + RECORD_SYS_FLAG))
    if (!isReadable(buffer, at, bodySizeAt)) return false
    return inspectRecord(buffer, at, end, view) === RECORD_OK && checked.holds(view, buffer)
  }

  private isOfUnit(
    buffer: Uint8Array,
    at: number,
    size: number,
    physicalOffset: number,
    queueOffset: number,
  ): boolean {
    const words = this.words.of(buffer)
    if (size < RECORD_MIN_SIZE || words.getInt32(at) !== size) return false
    if (getInt64(words, at + RECORD_PHYSICAL_OFFSET) !== physicalOffset) return false
    const magic = words.getInt32(at + RECORD_MAGIC)
    if (magic !== RECORD_MAGIC_V1 && magic !== RECORD_MAGIC_V2) return false
    const end = at + size
    const bodySizeAt = at + bodySizeOffset(words.getInt32(at + RECORD_SYS_FLAG))
    const bodyStart = bodySizeAt + 4
    if (bodyStart > end) return false
    const bodyEnd = bodyStart + words.getInt32(bodySizeAt)
    // Behind the body there must be room for the length fields of topic and properties.
    if (bodyEnd < bodyStart || bodyEnd + 4 > end) return false
    const isOfQueue =
      this.anyTopic ||
      (words.getInt32(at + RECORD_QUEUE_ID) === this.queueId &&
        getInt64(words, at + RECORD_QUEUE_OFFSET) === queueOffset)
    return isOfQueue && this.endHolds(buffer, bodyEnd, end, magic === RECORD_MAGIC_V2)
  }

  /** Whether topic and properties exactly fill the rest of the record. */
  private endHolds(buffer: Uint8Array, at: number, end: number, isWide: boolean): boolean {
    const { topicBytes } = this
    const topicSize = isWide ? readInt16(buffer, at) : buffer[at]!
    const start = at + (isWide ? 2 : 1)
    const propertiesAt = start + topicSize + 2
    if (topicSize < 0 || propertiesAt > end) return false
    if (propertiesAt + readInt16(buffer, propertiesAt - 2) !== end) return false
    if (this.anyTopic) return true
    if (topicSize !== topicBytes.length) return false
    for (let i = 0; i < topicSize; i++) if (buffer[start + i] !== topicBytes[i]) return false
    return true
  }
}

/** Whether times are safe integers and ports have 16 bits, as clients require. */
function isReadable(buffer: Uint8Array, at: number, bodySizeAt: number): boolean {
  const storeTimeAt = at + storeTimestampOffset(readInt32(buffer, at + RECORD_SYS_FLAG))
  return (
    isSafe(buffer, at + RECORD_BORN_TIMESTAMP) &&
    isPort(buffer, storeTimeAt - 4) &&
    isSafe(buffer, storeTimeAt) &&
    isPort(buffer, bodySizeAt - 16) &&
    isSafe(buffer, bodySizeAt - 8)
  )
}

function isPort(buffer: Uint8Array, at: number): boolean {
  return readInt32(buffer, at) >>> 16 === 0
}

function isSafe(buffer: Uint8Array, at: number): boolean {
  const high = readInt32(buffer, at) >> 21
  return high === 0 || high === -1
}

/** Judges bytes that must be exactly one record, which clients can decode. Fills `view`. */
export function judgeWhole(
  rules: RecordRules,
  offset: number,
  view: RecordView,
  record: Uint8Array,
): RecordVerdict {
  const verdict = judgeRecord(rules, offset, view, record)
  if (verdict === 'padding' || verdict === 'short' || view.totalSize !== record.length)
    return 'no_record'
  if (verdict !== 'intact') return verdict
  return isReadable(record, 0, bodySizeOffset(view.sysFlag)) ? verdict : 'damaged_field'
}
