import { copyBytes } from '@apogee/base'
import {
  copyProperties,
  MessageConst,
  PropertyNameSet,
  PropertySlot,
  PropertySpans,
} from '@apogee/protocol'
import { TIMER_FIRST, TIMER_ROLLED_FROM } from '../timer/timer-message.ts'

const NAME_END = 0x01
const VALUE_END = 0x02

/**
 * Properties that are dropped when they come from a client: the broker adds its own, except the first two, which it omits.
 */
const REPLACED: readonly string[] = [
  MessageConst.POP_CK,
  MessageConst.SOURCE_TOPICS,
  MessageConst.MSG_REGION,
  MessageConst.TRACE_SWITCH,
  MessageConst.CLUSTER,
]

/** The timer topic's own properties. They name other records of that topic, which a client must not be able to replace. */
const OF_RENEWALS: readonly string[] = [TIMER_ROLLED_FROM, TIMER_FIRST]

const DROP_ALWAYS = new PropertyNameSet(REPLACED)
const DROP_WITHOUT_PRIORITY = new PropertyNameSet([...REPLACED, MessageConst.PRIORITY])
const DROP_WHEN_DELAYED = new PropertyNameSet([
  ...REPLACED,
  MessageConst.PRIORITY,
  MessageConst.DELAY_TIME_LEVEL,
  MessageConst.REAL_TOPIC,
  MessageConst.REAL_QUEUE_ID,
  MessageConst.TIMER_DELAY_MS,
  MessageConst.TIMER_DELAY_SEC,
  MessageConst.TIMER_DELIVER_MS,
])
const DROP_WHEN_TIMED = new PropertyNameSet([
  ...REPLACED,
  ...OF_RENEWALS,
  MessageConst.PRIORITY,
  MessageConst.REAL_TOPIC,
  MessageConst.REAL_QUEUE_ID,
])

const DROP_WHEN_HALF = new PropertyNameSet([
  ...REPLACED,
  ...OF_RENEWALS,
  MessageConst.PRIORITY,
  MessageConst.REAL_TOPIC,
  MessageConst.REAL_QUEUE_ID,
  MessageConst.TRANSACTION_PREPARED,
  MessageConst.TRANSACTION_ID,
  MessageConst.TRANSACTION_CHECK_TIMES,
  MessageConst.TRANSACTION_PREPARED_QUEUE_OFFSET,
])
const DROP_WHEN_DEAD = new PropertyNameSet([...REPLACED, MessageConst.DELAY_TIME_LEVEL])

/** Room for the properties that `add` appends. */
const ADDED_SIZE_MAX = 2048

/** Properties that are longer than this are refused without a rewrite, because the store would refuse them anyway. */
export const PROPERTIES_SOURCE_SIZE_MAX: number = 64 * 1024

/**
 * Builds the properties of a message as they are stored: the client's, with the broker's own added. Rewrites them in one
 * pass over the bytes. One instance serves all messages. Java: SendMessageProcessor, MessageExtBrokerInner.
 */
export class StoredProperties {
  readonly bytes: Buffer
  /** The end of the stored properties in `bytes`. */
  end = 0
  /** Like `end`, but without the region, trace switch and cluster if they come last. */
  contentEnd = 0
  /** Positions of the client's properties in its buffer. */
  readonly spans: PropertySpans = new PropertySpans()
  /** The message's unique key is a span of `uniqKeySource`. It is valid until the next `write`. */
  uniqKeySource: Buffer = EMPTY
  uniqKeyStart = 0
  uniqKeyEnd = 0
  private readonly suffix: Buffer
  /** The position of the previous message's suffix. A message whose properties end there has not overwritten it. */
  private suffixAt = -1

  constructor(options: { region: string; traceOn: boolean; clusterName: string }) {
    this.suffix = Buffer.from(
      property(MessageConst.MSG_REGION, options.region) +
        property(MessageConst.TRACE_SWITCH, String(options.traceOn)) +
        property(MessageConst.CLUSTER, options.clusterName),
    )
    const size = PROPERTIES_SOURCE_SIZE_MAX + this.suffix.length + ADDED_SIZE_MAX
    this.bytes = Buffer.allocUnsafeSlow(size)
  }

  /** Bytes that `write` adds at most. */
  get addedSizeMax(): number {
    return this.suffix.length + 1
  }

  /** Rewrites the properties in [start, end) of `source`; −1 as start means none. */
  write(source: Buffer, start: number, end: number): void {
    this.copy(source, start, end, DROP_ALWAYS)
  }

  /** As `write`, for a message whose priority does not count and is dropped. */
  writeWithoutPriority(source: Buffer, start: number, end: number): void {
    this.copy(source, start, end, DROP_WITHOUT_PRIORITY)
  }

  /** As `write`, for a message that waits in the schedule topic at `level` before it goes to `topic` and `queueId`. */
  writeDelayed(
    source: Buffer,
    start: number,
    end: number,
    level: number,
    topic: string,
    queueId: number,
  ): void {
    this.copy(source, start, end, DROP_WHEN_DELAYED)
    this.add(MessageConst.DELAY_TIME_LEVEL, String(level))
    this.add(MessageConst.REAL_TOPIC, topic)
    this.add(MessageConst.REAL_QUEUE_ID, String(queueId))
  }

  /**
   * As `write`, for a message that waits in the timer topic until after `outMs` before it goes to `topic` and `queueId`.
   */
  writeTimed(
    source: Buffer,
    start: number,
    end: number,
    outMs: number,
    topic: string,
    queueId: number,
  ): void {
    this.copy(source, start, end, DROP_WHEN_TIMED)
    this.add(MessageConst.TIMER_OUT_MS, String(outMs))
    this.add(MessageConst.REAL_TOPIC, topic)
    this.add(MessageConst.REAL_QUEUE_ID, String(queueId))
  }

  /** As `write`, for a message that goes to a dead-letter topic. It is not delayed any more. */
  writeDead(source: Buffer, start: number, end: number): void {
    this.copy(source, start, end, DROP_WHEN_DEAD)
    this.add(MessageConst.DELAY_TIME_LEVEL, '-1')
  }

  /** As `write`, for a half message of the producer group `group`. A commit copies it to `topic` and `queueId`. */
  writeHalf(
    source: Buffer,
    start: number,
    end: number,
    topic: string,
    queueId: number,
    group: string,
  ): void {
    this.copy(source, start, end, DROP_WHEN_HALF)
    this.add(MessageConst.TRANSACTION_PREPARED, 'true')
    this.add(MessageConst.REAL_TOPIC, topic)
    this.add(MessageConst.REAL_QUEUE_ID, String(queueId))
    // END_TRANSACTION is refused unless it names this group.
    if (!this.spans.has(PropertySlot.PGROUP)) this.add(MessageConst.PRODUCER_GROUP, group)
  }

  /** Adds a transaction id that is the same as the message's unique key. The message must have a unique key. */
  addTransactionId(): void {
    const { uniqKeyEnd, uniqKeySource, uniqKeyStart } = this
    const key = uniqKeySource.toString('utf8', uniqKeyStart, uniqKeyEnd)
    this.add(MessageConst.TRANSACTION_ID, key)
  }

  /** Adds one property at the end. */
  add(name: string, value: string): void {
    this.end += this.bytes.write(property(name, value), this.end)
    this.contentEnd = this.end
  }

  /** Adds a unique key to a message that has none. */
  addUniqKey(key: string): void {
    this.add(MessageConst.UNIQ_KEY, key)
    this.uniqKeySource = Buffer.from(key)
    this.uniqKeyStart = 0
    this.uniqKeyEnd = this.uniqKeySource.length
  }

  /** Whether the client's property `slot` is `true`, in upper or lower case like Boolean.parseBoolean. */
  isTrue(source: Buffer, slot: PropertySlot): boolean {
    return this.isText(source, slot, 'true')
  }

  isFalse(source: Buffer, slot: PropertySlot): boolean {
    return this.isText(source, slot, 'false')
  }

  /** Returns the priority that the client gave the message; −1 for none. */
  priority(source: Buffer): number {
    const { spans } = this
    if (!spans.has(PropertySlot.PRIORITY)) return -1
    const start = spans.start(PropertySlot.PRIORITY)
    const priority = integer(source.toString('latin1', start, spans.end(PropertySlot.PRIORITY)))
    return Number.isNaN(priority) ? -1 : priority
  }

  /** Returns the client's delay level; 0 when there is none, NaN when it is no 32-bit number (Integer.parseInt). */
  delayLevel(source: Buffer): number {
    if (!this.spans.has(PropertySlot.DELAY)) return 0
    const start = this.spans.start(PropertySlot.DELAY)
    return integer(source.toString('latin1', start, this.spans.end(PropertySlot.DELAY)))
  }

  /**
   * Whether the client asks for delivery at a certain time, instead of a delay level. A message that has waited already,
   * and is sent once more by its consumer, has TIMER_OUT_MS.
   */
  isTimer(): boolean {
    const { spans } = this
    if (spans.has(PropertySlot.TIMER_OUT_MS)) return false
    return (
      spans.has(PropertySlot.TIMER_DELAY_MS) ||
      spans.has(PropertySlot.TIMER_DELAY_SEC) ||
      spans.has(PropertySlot.TIMER_DELIVER_MS)
    )
  }

  /** Returns the text of a client's property; null when it has none. */
  textOf(source: Buffer, slot: PropertySlot): string | null {
    const { spans } = this
    if (!spans.has(slot)) return null
    return source.toString('utf8', spans.start(slot), spans.end(slot))
  }

  private isText(source: Buffer, slot: PropertySlot, text: string): boolean {
    const start = this.spans.start(slot)
    if (start < 0 || this.spans.end(slot) - start !== text.length) return false
    for (let i = 0; i < text.length; i++) {
      if ((source[start + i]! | 0x20) !== text.charCodeAt(i)) return false
    }
    return true
  }

  private copy(source: Buffer, start: number, end: number, drop: PropertyNameSet): void {
    const { bytes, spans, suffix } = this
    if (start < 0) {
      spans.clear()
      this.end = 0
    } else this.end = copyProperties(source, start, end, bytes, 0, drop, spans)
    if (spans.has(PropertySlot.UNIQ_KEY)) this.noteUniqKey(source)
    this.contentEnd = this.end
    if (this.end !== this.suffixAt) copyBytes(bytes, this.end, suffix, 0, suffix.length)
    this.suffixAt = this.end
    this.end += suffix.length
  }

  /** Remembers where the client's own unique key is in the receive buffer. */
  private noteUniqKey(source: Buffer): void {
    this.uniqKeySource = source
    this.uniqKeyStart = this.spans.start(PropertySlot.UNIQ_KEY)
    this.uniqKeyEnd = this.spans.end(PropertySlot.UNIQ_KEY)
  }
}

const EMPTY: Buffer = Buffer.alloc(0)

/** Parses a number like Java's Integer.parseInt; returns NaN where that throws. */
function integer(text: string): number {
  const value = /^[+-]?\d+$/.test(text) ? Number(text) : Number.NaN
  return value === (value | 0) ? value : Number.NaN
}

function property(name: string, value: string): string {
  return name + String.fromCharCode(NAME_END) + value + String.fromCharCode(VALUE_END)
}
