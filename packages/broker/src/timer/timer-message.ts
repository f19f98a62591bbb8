import { readInt32, readInt64 } from '@apogee/base'
import {
  asUsed,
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
  propertiesRemovedBy,
  RECORD_OK,
  RECORD_QUEUE_OFFSET,
  RECORD_SYS_FLAG,
  RecordView,
  SystemTopic,
  scanProperties,
  storeTimestampOffset,
  WaitingRecordProperty,
} from '@apogee/protocol'
import { type RecordDraft, timerCodeOf } from '@apogee/store'
import { fitDraft, toTimerTopic } from '../redelivery/message-drafts.ts'
import { DueMessage, type DueMessageDeps } from '../schedule/due-message.ts'
import { ANY_TIME, type TimerOrigin } from './core/recalls.ts'
import type { RolledRecord } from './core/replaced-records.ts'
import { RECALL_TAG } from './recall-handle.ts'
import { dueOfOut, outOfDue } from './timer-time.ts'

const { TIMER_FIRST, TIMER_ROLLED_FROM } = WaitingRecordProperty
const FIRST_BYTES: Uint8Array = Buffer.from(TIMER_FIRST)
const ROLLED_FROM_BYTES: Uint8Array = Buffer.from(TIMER_ROLLED_FROM)

const DROPPED = new PropertyNameSet(propertiesRemovedBy('timer-due'))
/** The delivered copy gets these again, marked as used. */
const USED = [
  [MessageConst.TIMER_DELAY_SEC, PropertySlot.TIMER_DELAY_SEC],
  [MessageConst.TIMER_DELAY_MS, PropertySlot.TIMER_DELAY_MS],
  [MessageConst.TIMER_OUT_MS, PropertySlot.TIMER_OUT_MS],
] as const
const ADDED_SIZE_MAX = 256

/** Properties that a record which is written anew gets again. */
const ROLLED = new PropertyNameSet([
  MessageConst.TIMER_OUT_MS,
  MessageConst.TIMER_ROLL_TIMES,
  TIMER_ROLLED_FROM,
  TIMER_FIRST,
])
/** Properties that a message can have from an earlier wait in the timer topic, and that would change the next one. */
const POSTPONED = new PropertyNameSet([
  MessageConst.TIMER_DELAY_MS,
  MessageConst.TIMER_DEL_UNIQKEY,
  MessageConst.TIMER_OUT_MS,
  MessageConst.TIMER_ROLL_TIMES,
  TIMER_ROLLED_FROM,
  TIMER_FIRST,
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

  constructor(deps: DueMessageDeps) {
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
    const { propertiesEnd, propertiesStart, storeTimestamp } = due.view
    const end = copyProperties(record, propertiesStart, propertiesEnd, bytes, 0, DROPPED, spans)
    let times = `${MessageConst.TIMER_ENQUEUE_MS}\x01${storeTimestamp}\x02${MessageConst.TIMER_DEQUEUE_MS}\x01${nowMs}\x02`
    for (const [name, slot] of USED) {
      if (!spans.has(slot)) continue
      const value = record.toString('latin1', spans.start(slot), spans.end(slot))
      times += `${name}\x01${asUsed(value)}\x02`
    }
    draft.setProperties(bytes, end + bytes.write(times, end, 'latin1'))
    fitDraft(draft)
    return true
  }

  /**
   * Fills the draft with a new record for a message that goes on waiting until `dueMs`. The record names the place of the
   * old one, so that a start that finds both delivers only one.
   */
  fillAgain(draft: RecordDraft, record: Buffer, dueMs: number): boolean {
    if (!this.due.fill(draft, record)) return false
    const first = this.firstOf(record)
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
      [TIMER_ROLLED_FROM, String(physicalOffset)],
      [TIMER_FIRST, `${first.outMs} ${first.position}`],
    ])
    draft.setProperties(bytes, end + bytes.write(added, end))
    fitDraft(draft)
    toTimerTopic(draft)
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
    toTimerTopic(draft)
    return true
  }

  /** Returns what ReplacedRecords needs to know of a record. */
  originOf(record: Buffer): Pick<RolledRecord, 'key' | 'replaces'> {
    this.scan(record)
    return { key: this.key(), replaces: Number(this.ownText(ROLLED_FROM_BYTES) ?? -1) }
  }

  /** Returns what identifies the message of a record. Apache's broker and earlier versions lose that when they renew it. */
  firstOf(record: Buffer): TimerOrigin {
    this.scan(record)
    const { spans, view } = this
    const key = this.key()
    const first = this.ownText(FIRST_BYTES)?.split(' ')
    if (first !== undefined) return { key, outMs: Number(first[0]), position: Number(first[1]) }
    // A renewed recall lies behind its message, as the first one did.
    if (spans.has(PropertySlot.TIMER_ROLL_TIMES) && !spans.has(PropertySlot.TIMER_DEL_UNIQKEY)) {
      return { key, outMs: ANY_TIME, position: -1 }
    }
    const outMs = Number(this.textOf(PropertySlot.TIMER_OUT_MS))
    return { key, outMs, position: view.physicalOffset }
  }

  /** Returns which messages a record recalls. A producer that sends such a record itself has no handle with their time. */
  recallOf(record: Buffer): TimerOrigin {
    const { outMs, position } = this.firstOf(record)
    const topic = this.textOf(PropertySlot.REAL_TOPIC)
    const recalled = this.textOf(PropertySlot.TIMER_DEL_UNIQKEY)
    // Apache's broker writes the topic in front of the unique key, or leaves it out, depending on its version and settings.
    const key = recalled.startsWith(keyOf(topic, '')) ? recalled : keyOf(topic, recalled)
    const isByHandle = this.textOf(PropertySlot.TAGS) === RECALL_TAG
    return { key, outMs: isByHandle ? outMs : ANY_TIME, position }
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

  /** Returns topic and unique key of the record that was scanned last; empty when it has no unique key. */
  private key(): string {
    const uniqKey = this.textOf(PropertySlot.UNIQ_KEY)
    return uniqKey === '' ? '' : keyOf(this.textOf(PropertySlot.REAL_TOPIC), uniqKey)
  }

  /** Returns a property that has no slot. */
  private ownText(name: Uint8Array): string | null {
    const { place, record, view } = this
    const isThere = findProperty(record, view.propertiesStart, view.propertiesEnd, name, place)
    return isThere ? record.toString('latin1', place.start, place.end) : null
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
