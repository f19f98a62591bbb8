import { isMalformed, Malformed, readInt32, readInt64 } from '@apogee/base'
import {
  bodySizeOffset,
  bornHostSize,
  encodeRecord,
  findProperty,
  formatHost,
  formatOffsetMsgId,
  type Host,
  inspectRecord,
  isDlqTopic,
  isRetryTopic,
  MessageConst,
  type MessageExt,
  MessageSysFlag,
  PropertySpan,
  parseProperties,
  plainBody,
  RECORD_BORN_HOST,
  RECORD_BORN_TIMESTAMP,
  RECORD_FLAG,
  RECORD_MAGIC,
  RECORD_MAGIC_V2,
  RECORD_OK,
  RECORD_PHYSICAL_OFFSET,
  RECORD_SYS_FLAG,
  RecordView,
  readHost,
  splitKeys,
  storeHostSize,
  storeTimestampOffset,
} from '@apogee/protocol'
import type { Codec } from '../api/codec.ts'
import type { AckableMessage } from '../api/consume.ts'
import { ErrorCode, RocketMQError } from '../api/errors.ts'
import type { MessageQueue, ReceivedMessage } from '../api/message.ts'
import { isInnerBatch, unwrapBatch } from './inner-batch.ts'
import { type RetryDelay, retryDelayOf } from './retry-policy.ts'

/** Settings that all messages of one consumer share. */
export interface MessageSource<T> {
  readonly codec: Codec<T> | null
  /** Returns the name of a topic without the namespace. */
  topicName(topic: string): string
}

/** Receives the explicit acknowledgements of the messages of a page. */
export interface Acknowledger<T> {
  ack(message: AckedMessage<T>): Promise<void>
  retryLater(message: AckedMessage<T>, delay: RetryDelay): Promise<void>
}

/**
 * The body of one pull response. Its messages are views of `bytes`, which stays in memory as long as one of them is in
 * use.
 */
export class MessagePage<T> {
  readonly bytes: Buffer
  readonly queue: MessageQueue
  readonly source: MessageSource<T>
  /** Null when handlers acknowledge a message by returning. */
  readonly acknowledger: Acknowledger<T> | null
  /** Whether the messages are the entries of one inner batch. */
  isBatch = false

  constructor(
    bytes: Buffer,
    queue: MessageQueue,
    source: MessageSource<T>,
    acknowledger: Acknowledger<T> | null = null,
  ) {
    this.bytes = bytes
    this.queue = queue
    this.source = source
    this.acknowledger = acknowledger
  }

  /** Makes the message whose record begins at `at` and was looked at with `view`. */
  messageAt(at: number, view: RecordView): PulledMessage<T> {
    const Kind = this.acknowledger === null ? PulledMessage : AckedMessage
    return new Kind<T>(this, at, view)
  }

  /** Makes the page for `records`, the unwrapped entries of the inner batch at `at`. */
  entriesOf(_at: number, _view: RecordView, records: Buffer): MessagePage<T> {
    const page = new MessagePage<T>(records, this.queue, this.source, this.acknowledger)
    page.isBatch = true
    return page
  }
}

/**
 * Largest body after decompression, in bytes. Longer ones are refused, because a small body can expand a thousandfold:
 * 64 KB of zlib can hold 64 MiB of zeros.
 */
const INFLATED_BODY_MAX_SIZE = 64 * 1024 * 1024

const TAGS = Buffer.from(MessageConst.TAGS)
const KEYS = Buffer.from(MessageConst.KEYS)
const UNIQ_KEY = Buffer.from(MessageConst.UNIQ_KEY)
const SHARDING_KEY = Buffer.from(MessageConst.SHARDING_KEY)
const RETRY_TOPIC = Buffer.from(MessageConst.RETRY_TOPIC)
const SPAN = new PropertySpan()
const VIEW = new RecordView()
const NO_HOST: Host = { address: '', port: 0 }

/** The parts of a message that were decoded so far. A message that nobody has looked at has no such object. */
class DecodedParts<T> {
  properties: Readonly<Record<string, string>> | null = null
  plain: Buffer | null = null
  value: T | undefined = undefined
  hasValue = false
}

/**
 * A message of a pull response. It stores only where its record is in the response and decodes fields when they are
 * read. So a message that waits takes little memory besides its bytes.
 */
export class PulledMessage<T> implements ReceivedMessage<T> {
  readonly queueOffset: number
  /** Size of the record in bytes, as the limits of `prefetch` count it. */
  readonly size: number
  /** Number of earlier failures, as the broker has stored it. In ordered consumption the consumer adds its own failures. */
  reconsumeTimes: number
  protected readonly page: MessagePage<T>
  /** Offsets of the record and of its properties in the page. */
  protected readonly at: number
  private readonly propertiesAt: number
  private decoded: DecodedParts<T> | null = null

  constructor(page: MessagePage<T>, at: number, view: RecordView) {
    this.page = page
    this.at = at
    this.size = view.totalSize
    this.queueOffset = view.queueOffset
    this.reconsumeTimes = view.reconsumeTimes
    this.propertiesAt = view.propertiesStart
  }

  get queue(): MessageQueue {
    return this.page.queue
  }

  get topic(): string {
    const stored = this.storedTopic
    // A retry that an application has forwarded keeps the property, but belongs to its new topic.
    const original = isRetryTopic(stored) || isDlqTopic(stored) ? this.property(RETRY_TOPIC) : null
    return this.page.source.topicName(original ?? stored)
  }

  /** Topic in the record. It is that of the queue, or another one if a tool of the broker has written the record. */
  get storedTopic(): string {
    const { bytes } = this.page
    const bodyAt = this.at + bodySizeOffset(this.sysFlag)
    const topicSizeAt = bodyAt + 4 + readInt32(bytes, bodyAt)
    const version = readInt32(bytes, this.at + RECORD_MAGIC) === RECORD_MAGIC_V2 ? 2 : 1
    return bytes.toString('utf8', topicSizeAt + version, this.propertiesAt - 2)
  }

  get body(): T {
    const parts = this.parts()
    if (!parts.hasValue) {
      parts.value = this.decodeBody()
      parts.hasValue = true
    }
    return parts.value as T
  }

  get rawBody(): Buffer {
    const parts = this.parts()
    parts.plain ??= this.inflate()
    return parts.plain
  }

  /** The body as it was stored, compressed if sysFlag says so. */
  get storedBody(): Buffer {
    const bodyAt = this.at + bodySizeOffset(this.sysFlag)
    const size = readInt32(this.page.bytes, bodyAt)
    return this.page.bytes.subarray(bodyAt + 4, bodyAt + 4 + size)
  }

  get tag(): string | null {
    return this.property(TAGS)
  }

  get keys(): readonly string[] {
    return splitKeys(this.property(KEYS))
  }

  get properties(): Readonly<Record<string, string>> {
    const parts = this.parts()
    if (parts.properties === null) {
      const text = this.page.bytes.toString('utf8', this.propertiesAt, this.at + this.size)
      const properties: Record<string, string> = Object.create(null)
      for (const [name, value] of parseProperties(text)) properties[name] = value
      parts.properties = properties
    }
    return parts.properties
  }

  get messageId(): string {
    return this.property(UNIQ_KEY) ?? this.offsetMessageId
  }

  get offsetMessageId(): string {
    return formatOffsetMsgId(this.storeHostAndPort, this.physicalOffset)
  }

  get bornTimestamp(): number {
    return readInt64(this.page.bytes, this.at + RECORD_BORN_TIMESTAMP)
  }

  get bornHost(): string {
    const start = this.at + RECORD_BORN_HOST
    const host = readHost(this.page.bytes, start, bornHostSize(this.sysFlag))
    return formatHost(host ?? NO_HOST)
  }

  get storeTimestamp(): number {
    return readInt64(this.page.bytes, this.at + storeTimestampOffset(this.sysFlag))
  }

  get storeHost(): string {
    return formatHost(this.storeHostAndPort)
  }

  get flag(): number {
    return readInt32(this.page.bytes, this.at + RECORD_FLAG)
  }

  get sysFlag(): number {
    return readInt32(this.page.bytes, this.at + RECORD_SYS_FLAG)
  }

  get physicalOffset(): number {
    return readInt64(this.page.bytes, this.at + RECORD_PHYSICAL_OFFSET)
  }

  /** Whether `physicalOffset` refers to a whole inner batch, of which this message is one entry. */
  get isBatchEntry(): boolean {
    return this.page.isBatch
  }

  get shardingKey(): string | null {
    return this.property(SHARDING_KEY)
  }

  get transactionId(): string | null {
    return (this.sysFlag & MessageSysFlag.TRANSACTION_MASK) === 0 ? null : this.property(UNIQ_KEY)
  }

  /** Frees the decompressed body of a message that stays in memory after its handler, because `size` does not count it. */
  dropInflated(): void {
    if ((this.sysFlag & MessageSysFlag.COMPRESSED) !== 0) this.decoded = null
  }

  /** Returns the fields for logs and `JSON.stringify`. The body is left out, and only its size is given. */
  toJSON(): Record<string, unknown> {
    const { topic, messageId, tag, keys, queue, queueOffset, reconsumeTimes, properties } = this
    const { bornTimestamp, storeTimestamp } = this
    const bodySize = this.storedBody.length
    return {
      topic,
      messageId,
      tag,
      keys,
      queue,
      queueOffset,
      reconsumeTimes,
      bornTimestamp,
      storeTimestamp,
      properties,
      bodySize,
    }
  }

  private parts(): DecodedParts<T> {
    this.decoded ??= new DecodedParts<T>()
    return this.decoded
  }

  private get storeHostAndPort(): Host {
    const { sysFlag } = this
    const start = this.at + storeTimestampOffset(sysFlag) + 8
    return readHost(this.page.bytes, start, storeHostSize(sysFlag)) ?? NO_HOST
  }

  protected property(name: Uint8Array): string | null {
    const { bytes } = this.page
    const isThere = findProperty(bytes, this.propertiesAt, this.at + this.size, name, SPAN)
    return isThere ? bytes.toString('utf8', SPAN.start, SPAN.end) : null
  }

  private inflate(): Buffer {
    const stored = this.storedBody
    const plain = isInnerBatch(this.sysFlag)
      ? new Malformed('BATCH_CORRUPT', 'the inner batch cannot be unwrapped')
      : plainBody(this.sysFlag, stored, INFLATED_BODY_MAX_SIZE)
    if (isMalformed(plain)) {
      const text = `body of ${this.messageId}: ${plain.code}, ${plain.detail}`
      throw new RocketMQError(ErrorCode.CODEC, text, { cause: plain })
    }
    return Buffer.isBuffer(plain)
      ? plain
      : Buffer.from(plain.buffer, plain.byteOffset, plain.byteLength)
  }

  private decodeBody(): T {
    const { codec } = this.page.source
    const bytes = this.rawBody
    if (codec === null) return bytes as T
    try {
      return codec.decode(bytes)
    } catch (cause) {
      if (cause instanceof RocketMQError) throw cause
      const text = `body of ${this.messageId}: the codec cannot decode it`
      throw new RocketMQError(ErrorCode.CODEC, text, { cause })
    }
  }
}

/** A message of a `for await` loop, which is consumed only when the user acknowledges it. */
export class AckedMessage<T> extends PulledMessage<T> implements AckableMessage<T> {
  private settled: Promise<void> | null = null

  /**
   * Marks the message as consumed. Rejects with RMQ_QUEUE_LOST when the queue went to another member, which gets the
   * message again.
   */
  ack(): Promise<void> {
    this.settled ??= this.acknowledger.ack(this)
    return this.settled
  }

  /** Hands the message back. Rejects when no broker has taken it: the message then still counts as not acknowledged. */
  retryLater(options: { delayLevel?: number; delayMs?: number } = {}): Promise<void> {
    this.settled ??= this.acknowledger.retryLater(this, retryDelayOf(options))
    return this.settled
  }

  /** Lets the user try again after `ack` or `retryLater` has failed. */
  unsettle(): void {
    this.settled = null
  }

  protected get acknowledger(): Acknowledger<T> {
    return this.page.acknowledger!
  }
}

/** Converts a message that did not arrive with a pull into the form that handlers get. */
export function messageOf<T>(
  message: MessageExt,
  brokerName: string,
  source: MessageSource<T>,
): PulledMessage<T> {
  const bytes = encodeRecord(message)
  const view = new RecordView()
  inspectRecord(bytes, 0, bytes.length, view)
  const { topic, queueId } = message
  const page = new MessagePage<T>(bytes, { topic, brokerName, queueId }, source)
  return new PulledMessage(page, 0, view)
}

/**
 * Appends the messages of a page to `into`, in their order and without those whose tag is not wanted. Returns false
 * when it meets bytes that are not a valid record; `into` then has the messages before them. An inner batch yields all
 * its entries, also those below the offset that was asked for.
 */
export function readRecords<T>(
  page: MessagePage<T>,
  tags: ReadonlySet<string> | null,
  into: PulledMessage<T>[],
): boolean {
  const { bytes } = page
  for (let at = 0, size = 0; at < bytes.length; at += size) {
    if (inspectRecord(bytes, at, bytes.length, VIEW) !== RECORD_OK) return false
    if (!Number.isSafeInteger(VIEW.queueOffset)) return false
    size = VIEW.totalSize
    // A malformed batch becomes one message with an undecodable body, so that it does not block its queue.
    const records = isInnerBatch(VIEW.sysFlag)
      ? unwrapBatch(bytes, at, VIEW, INFLATED_BODY_MAX_SIZE)
      : null
    if (records !== null) {
      if (!readRecords(page.entriesOf(at, VIEW, records), tags, into)) return false
    } else if (tags === null || hasTag(bytes, tags)) into.push(page.messageAt(at, VIEW))
  }
  return true
}

function hasTag(bytes: Buffer, tags: ReadonlySet<string>): boolean {
  if (!findProperty(bytes, VIEW.propertiesStart, VIEW.propertiesEnd, TAGS, SPAN)) return false
  return tags.has(bytes.toString('utf8', SPAN.start, SPAN.end))
}
