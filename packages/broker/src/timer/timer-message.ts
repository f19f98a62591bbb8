import { readInt32, readInt64 } from '@apogee/base'
import {
  copyProperties,
  findProperty,
  formatProperties,
  inspectRecord,
  MessageConst,
  PROPERTIES_MAX_SIZE,
  PropertyNameSet,
  PropertySlot,
  PropertySpan,
  PropertySpans,
  RECORD_OK,
  RECORD_QUEUE_OFFSET,
  RECORD_SYS_FLAG,
  RecordView,
  SystemTopic,
  scanProperties,
  storeTimestampOffset,
} from '@apogee/protocol'
import { type RecordDraft, timerCodeOf } from '@apogee/store'
import { DueMessage } from '../schedule/due-message.ts'
import type { OwnTopicDeps } from '../topic/own-topic.ts'
import { TIMER_BYTES } from '../topic/waiting-topics.ts'
import type { RolledRecord } from './core/replaced-records.ts'
import { dueOfOut, outOfDue } from './timer-time.ts'

/** Properties that say where a message waits. They do not concern its consumers, so its delivered copy is without them. */
const DROPPED = new PropertyNameSet([
  MessageConst.REAL_TOPIC,
  MessageConst.REAL_QUEUE_ID,
  'TIMER_ROLLED_FROM',
])
const ADDED_SIZE_MAX = 256

/** The place of the record that was written anew. Apache's broker does not know this property. */
const ROLLED_FROM = 'TIMER_ROLLED_FROM'
const ROLLED_FROM_BYTES: Uint8Array = Buffer.from(ROLLED_FROM)
/** Properties that a record which is written anew gets again. */
const ROLLED = new PropertyNameSet([
  MessageConst.TIMER_OUT_MS,
  MessageConst.TIMER_ROLL_TIMES,
  ROLLED_FROM,
])
/** Properties that a message can have from an earlier wait in the timer topic, and that would change the next one. */
const POSTPONED = new PropertyNameSet([
  MessageConst.TIMER_DELAY_MS,
  MessageConst.TIMER_DEL_UNIQKEY,
  MessageConst.TIMER_OUT_MS,
  MessageConst.TIMER_ROLL_TIMES,
  ROLLED_FROM,
])

/**
 * Reads records of the timer topic, and turns them into drafts of the messages to deliver. Java: TimerMessageStore.convert.
 */
export class TimerMessage {
  private readonly due: DueMessage
  private readonly spans = new PropertySpans()
  private readonly bytes = Buffer.allocUnsafeSlow(PROPERTIES_MAX_SIZE + ADDED_SIZE_MAX)
  private readonly view = new RecordView()
  private readonly place = new PropertySpan()
  private record: Buffer = EMPTY

  constructor(deps: OwnTopicDeps) {
    this.due = new DueMessage(deps)
  }

  /** Why `fill` or `fillAgain` has returned false, for the log. */
  get problem(): DueMessage['problem'] {
    return this.due.problem
  }

  /** Fills the draft. Returns false as DueMessage.fill does. */
  fill(draft: RecordDraft, record: Buffer, nowMs: number): boolean {
    if (!this.due.fill(draft, record)) return false
    // A message that returned to this topic would go round for ever.
    if (draft.topic === SystemTopic.TIMER) return false
    const { bytes, due, spans } = this
    this.record = record
    const { propertiesEnd, propertiesStart, storeTimestamp } = due.view
    const end = copyProperties(record, propertiesStart, propertiesEnd, bytes, 0, DROPPED, spans)
    const times = `${MessageConst.TIMER_ENQUEUE_MS}\x01${storeTimestamp}\x02${MessageConst.TIMER_DEQUEUE_MS}\x01${nowMs}\x02`
    draft.setProperties(bytes, end + bytes.write(times, end, 'latin1'))
    return true
  }

  /**
   * Fills the draft with a new record for a message that goes on waiting until `dueMs`. The record names the place of the
   * old one, so that a start that finds both delivers only one.
   */
  fillAgain(draft: RecordDraft, record: Buffer, dueMs: number): boolean {
    if (!this.due.fill(draft, record)) return false
    this.scan(record)
    const { bytes, spans } = this
    const outMs = Number(this.textOf(PropertySlot.TIMER_OUT_MS))
    // The time of a delay has moved if the clock was set since.
    const newOutMs = dueOfOut(outMs) === dueMs ? outMs : outOfDue(dueMs)
    const times = Number(this.textOf(PropertySlot.TIMER_ROLL_TIMES)) + 1
    const { physicalOffset, propertiesEnd, propertiesStart } = this.view
    const end = copyProperties(record, propertiesStart, propertiesEnd, bytes, 0, ROLLED, spans)
    const added = formatProperties([
      [MessageConst.TIMER_OUT_MS, String(newOutMs)],
      [MessageConst.TIMER_ROLL_TIMES, String(times)],
      [ROLLED_FROM, String(physicalOffset)],
    ])
    draft.setProperties(bytes, end + bytes.write(added, end))
    draft.topic = SystemTopic.TIMER
    draft.topicBytes = TIMER_BYTES
    draft.queueId = 0
    return true
  }

  /**
   * Turns the draft that DueMessage.fill has made of a message with a delay level into a record of the timer topic, which
   * waits for `waitMs`. Returns false when the properties leave no room for that.
   */
  postpone(draft: RecordDraft, nowMs: number, waitMs: number): boolean {
    const { bytes, spans } = this
    const { properties, propertiesEnd, propertiesStart } = draft
    // The record gets further properties when it is written anew, and when it is delivered.
    if (propertiesEnd - propertiesStart > PROPERTIES_MAX_SIZE - ADDED_SIZE_MAX) return false
    const end = copyProperties(
      properties,
      propertiesStart,
      propertiesEnd,
      bytes,
      0,
      POSTPONED,
      spans,
    )
    const added = formatProperties([
      [MessageConst.TIMER_DELAY_MS, String(waitMs)],
      [MessageConst.TIMER_OUT_MS, String(outOfDue(nowMs + waitMs))],
    ])
    draft.setProperties(bytes, end + bytes.write(added, end))
    draft.topic = SystemTopic.TIMER
    draft.topicBytes = TIMER_BYTES
    draft.queueId = 0
    return true
  }

  /** Returns what ReplacedRecords needs to know of a record. */
  originOf(record: Buffer): Pick<RolledRecord, 'key' | 'replaces'> {
    this.scan(record)
    const { place, view } = this
    const { propertiesEnd, propertiesStart } = view
    const isNamed = findProperty(record, propertiesStart, propertiesEnd, ROLLED_FROM_BYTES, place)
    const replaces = isNamed ? Number(record.toString('latin1', place.start, place.end)) : -1
    return { key: this.key(this.textOf(PropertySlot.REAL_TOPIC)), replaces }
  }

  /** Returns the key by which the message that `fill` has read last can be recalled; empty when it has none. */
  key(topic: string): string {
    const uniqKey = this.textOf(PropertySlot.UNIQ_KEY)
    return uniqKey === '' ? '' : keyOf(topic, uniqKey)
  }

  /** Returns the key of the message that a record recalls. */
  recalledKey(record: Buffer): string {
    this.scan(record)
    const topic = this.textOf(PropertySlot.REAL_TOPIC)
    const recalled = this.textOf(PropertySlot.TIMER_DEL_UNIQKEY)
    // Apache's broker writes the topic in front of the unique key, or leaves it out, depending on its version and settings.
    return recalled.startsWith(keyOf(topic, '')) ? recalled : keyOf(topic, recalled)
  }

  /** Returns the code that the record's entry in the queue should have, see timerCodeOf. */
  codeOf(record: Buffer): number {
    this.scan(record)
    return timerCodeOf(record, this.spans)
  }

  /** Returns the topic to which the message of a record will be delivered. */
  topicOf(record: Buffer): string {
    this.scan(record)
    return this.textOf(PropertySlot.REAL_TOPIC)
  }

  private scan(record: Buffer): void {
    const { spans, view } = this
    this.record = record
    spans.clear()
    if (inspectRecord(record, 0, record.length, view) !== RECORD_OK) return
    scanProperties(record, view.propertiesStart, view.propertiesEnd, spans)
  }

  private textOf(slot: PropertySlot): string {
    const { record, spans } = this
    if (!spans.has(slot)) return ''
    return record.toString('utf8', spans.start(slot), spans.end(slot))
  }
}

export function queueOffsetOf(record: Buffer): number {
  return readInt64(record, RECORD_QUEUE_OFFSET)
}

export function storeTimeOf(record: Buffer): number {
  return readInt64(record, storeTimestampOffset(readInt32(record, RECORD_SYS_FLAG)))
}

const EMPTY: Buffer = Buffer.alloc(0)

const keyOf = (topic: string, uniqKey: string): string => `${topic}+${uniqKey}`
