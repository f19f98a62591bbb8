import { copyBytes } from '@apogee/base'
import {
  copyProperties,
  type Hop,
  MessageConst,
  PropertyNameSet,
  PropertySlot,
  PropertySpans,
  propertiesRemovedBy,
  scanProperties,
  slotMask,
} from '@apogee/protocol'

const NAME_END = 0x01
const VALUE_END = 0x02

/** Returns the properties that a send removes, together with those of further hops. */
export function removedBySend(...hops: Hop[]): PropertyNameSet {
  return new PropertyNameSet(propertiesRemovedBy('send', ...hops))
}

const REMOVED = removedBySend()
/** Brokers add these, so a message with any of them has been received. */
const RECEIVED = slotMask(
  PropertySlot.CLUSTER,
  PropertySlot.REAL_TOPIC,
  PropertySlot.RETRY_TOPIC,
  PropertySlot.TIMER_OUT_MS,
)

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
  private source: Buffer = EMPTY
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

  /** Whether the application has received the message, and now sends it again. */
  get isReceived(): boolean {
    return this.spans.hasAny(RECEIVED)
  }

  /** Rewrites the properties in [start, end) of `source`; −1 as start means none. */
  write(source: Buffer, start: number, end: number, removed: PropertyNameSet = REMOVED): void {
    const { bytes, spans } = this
    this.source = source
    if (start < 0) {
      spans.clear()
      this.end = 0
    } else this.end = copyProperties(source, start, end, bytes, 0, removed, spans)
    if (spans.has(PropertySlot.UNIQ_KEY)) this.noteUniqKey(source)
    this.addSuffix()
  }

  /** Like `write`, for valid properties of which none is removed. It does not find the client's properties. */
  writeUnchanged(source: Buffer, start: number, end: number): void {
    this.spans.clear()
    copyBytes(this.bytes, 0, source, start, end)
    this.end = end - start
    this.addSuffix()
  }

  private addSuffix(): void {
    const { bytes, suffix } = this
    this.contentEnd = this.end
    if (this.end !== this.suffixAt) copyBytes(bytes, this.end, suffix, 0, suffix.length)
    this.suffixAt = this.end
    this.end += suffix.length
  }

  /** Like `write`, but only finds the client's properties. */
  scan(source: Buffer, start: number, end: number): void {
    this.source = source
    scanProperties(source, start, end, this.spans)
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
  isTrue(slot: PropertySlot): boolean {
    return this.isText(slot, 'true')
  }

  isFalse(slot: PropertySlot): boolean {
    return this.isText(slot, 'false')
  }

  /** Returns a client's property as a number; null when it has none, NaN when it is no 32-bit integer. */
  integerOf(slot: PropertySlot): number | null {
    const text = this.textOf(slot)
    return text === null ? null : integer(text)
  }

  /** Returns the text of a client's property; null when it has none. */
  textOf(slot: PropertySlot): string | null {
    const { source, spans } = this
    if (!spans.has(slot)) return null
    return source.toString('utf8', spans.start(slot), spans.end(slot))
  }

  private isText(slot: PropertySlot, text: string): boolean {
    const { source, spans } = this
    const start = spans.start(slot)
    if (start < 0 || spans.end(slot) - start !== text.length) return false
    for (let i = 0; i < text.length; i++) {
      if ((source[start + i]! | 0x20) !== text.charCodeAt(i)) return false
    }
    return true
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
