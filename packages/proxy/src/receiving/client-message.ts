import { hash } from 'node:crypto'
import { gzipSync } from 'node:zlib'
import { type Decoded, isMalformed, Malformed } from '@apogee/base'
import {
  type ClientTraits,
  formatAddress,
  formatHost,
  MessageConst,
  MessageSysFlag,
  plainBody,
  type RecordView,
  readHost,
  splitKeys,
  withoutNamespace,
} from '@apogee/protocol'
import {
  DigestType,
  Encoding,
  encodeReceiveMessageResponse,
  type Message,
  MessageType,
  type Resource,
} from '../proto/mod.ts'
import { RESERVED_PROPERTIES } from '../sending/message-properties.ts'

/** Largest body that is decompressed for clients. */
const PLAIN_BODY_MAX_SIZE = 64 * 1024 * 1024

/**
 * Largest message of a stream that gRPC libraries accept by default. The limit counts for each message, not for their
 * sum.
 */
const ANSWER_SIZE_MAX = 4 * 1024 * 1024

/** The facts about a message that are not in its record. */
interface Delivery {
  readonly topic: Resource
  /** The namespace of the client, or an empty text. */
  readonly namespace: string
  readonly receiptHandle?: string
  readonly invisibleMs?: number
  /** Attempts before this one. */
  readonly reconsumeTimes: number
}

/** Returns a stored message as gRPC clients see it. The body is a view of `bytes`. Errors: those of `plainBody`. */
export function clientMessage(
  bytes: Buffer,
  record: RecordView,
  properties: ReadonlyMap<string, string>,
  delivery: Delivery,
): Decoded<Message> {
  const content = bodyOf(bytes, record)
  if (isMalformed(content)) return content
  const { body, bodyEncoding } = content
  const bornHost = formatAddress(bytes, record.bornHostStart, record.bornHostLength - 4)
  const storeHost = readHost(bytes, record.storeHostStart, record.storeHostLength)
  return {
    topic: delivery.topic,
    userProperties: userPropertiesOf(properties),
    systemProperties: {
      tag: properties.get(MessageConst.TAGS),
      keys: splitKeys(properties.get(MessageConst.KEYS)),
      messageId: messageIdOf(properties, bytes, record),
      bodyDigest: digestOf(body),
      bodyEncoding,
      messageType: messageTypeOf(properties),
      bornTimestamp: record.bornTimestamp,
      bornHost: properties.get(MessageConst.BORN_HOST) ?? bornHost,
      storeTimestamp: record.storeTimestamp,
      storeHost: storeHost === null ? '' : formatHost(storeHost),
      deliveryTimestamp: numberOf(properties.get(MessageConst.TIMER_DELIVER_MS)),
      receiptHandle: delivery.receiptHandle,
      queueId: record.queueId,
      queueOffset: record.queueOffset,
      invisibleDuration: delivery.invisibleMs,
      deliveryAttempt: delivery.reconsumeTimes + 1,
      messageGroup: properties.get(MessageConst.SHARDING_KEY),
      liteTopic: properties.get(MessageConst.LITE_TOPIC),
      traceContext: properties.get(MessageConst.TRACE_CONTEXT),
      deadLetterQueue: deadLetterOf(properties, delivery.namespace),
      priority: numberOf(properties.get(MessageConst.PRIORITY)),
    },
    body,
  }
}

/**
 * Encodes a message for the answer to ReceiveMessage. An SDK fails the whole call when one message is too large for it, so
 * such a body is compressed with gzip. Errors: MESSAGE_TOO_LARGE, when that does not help.
 */
export function answerWith(message: Message, traits: ClientTraits): Decoded<readonly Uint8Array[]> {
  const pieces = encodeReceiveMessageResponse({ message })
  if (!traits.grpcLimitsMessageSize || sizeOf(pieces) <= ANSWER_SIZE_MAX) return pieces
  const system = message.systemProperties!
  if (system.bodyEncoding === Encoding.GZIP || !traits.grpcDecompressesGzip) {
    const detail = `${sizeOf(pieces)} bytes; the consumer's SDK accepts at most ${ANSWER_SIZE_MAX}`
    return new Malformed('MESSAGE_TOO_LARGE', detail)
  }
  const body = gzipSync(message.body, { level: 1 })
  const systemProperties = { ...system, bodyEncoding: Encoding.GZIP, bodyDigest: digestOf(body) }
  return answerWith({ ...message, systemProperties, body }, traits)
}

function sizeOf(pieces: readonly Uint8Array[]): number {
  let size = 0
  for (const piece of pieces) size += piece.length
  return size
}

/** Clients check the digest. They agree on how to write MD5, but each has its own way to write a CRC32. */
function digestOf(body: Buffer): { type: DigestType; checksum: string } {
  return { type: DigestType.MD5, checksum: hash('md5', body, 'hex').toUpperCase() }
}

/** Producers can write any text into a property. One that is no number would make the whole answer unreadable. */
function numberOf(text: string | undefined): number | undefined {
  const value = Number(text)
  return Number.isSafeInteger(value) ? value : undefined
}

/** The first bytes of gzip, which is what gRPC clients compress with. */
function isGzip(body: Buffer): boolean {
  return body[0] === 0x1f && body[1] === 0x8b
}

/**
 * Returns the body as it is stored, if clients can read it. Other producers compress with zlib, LZ4 or zstd, which not
 * every gRPC client knows: these bodies are decompressed here. A body in gzip is checked, because SDKs fail the whole call
 * when they cannot decompress one.
 */
function bodyOf(
  bytes: Buffer,
  record: RecordView,
): Decoded<{ body: Buffer; bodyEncoding: Encoding }> {
  const body = bytes.subarray(record.bodyStart, record.bodyEnd)
  if ((record.sysFlag & MessageSysFlag.COMPRESSED) === 0) {
    return { body, bodyEncoding: Encoding.IDENTITY }
  }
  const plain = plainBody(record.sysFlag, body, PLAIN_BODY_MAX_SIZE)
  const isIntact = !isMalformed(plain) || plain.code === 'DECOMPRESSED_TOO_LARGE'
  if (isGzip(body) && isIntact) return { body, bodyEncoding: Encoding.GZIP }
  if (isMalformed(plain)) return plain
  const { buffer, byteOffset, length } = plain
  return { body: Buffer.from(buffer, byteOffset, length), bodyEncoding: Encoding.IDENTITY }
}

function userPropertiesOf(properties: ReadonlyMap<string, string>): Map<string, string> {
  const own = new Map<string, string>()
  for (const [name, value] of properties) {
    const isReserved =
      RESERVED_PROPERTIES.has(name) || name.startsWith(MessageConst.TRANSIENT_PREFIX)
    if (!isReserved) own.set(name, value)
  }
  return own
}

/** Returns the id that the producer has given to the message. Without one, it is the place where the message is stored. */
function messageIdOf(
  properties: ReadonlyMap<string, string>,
  bytes: Buffer,
  record: RecordView,
): string {
  const id = properties.get(MessageConst.UNIQ_KEY)
  if (id !== undefined) return id
  const host = bytes.toString(
    'hex',
    record.storeHostStart,
    record.storeHostStart + record.storeHostLength,
  )
  return `${host}${record.physicalOffset.toString(16).padStart(16, '0')}`.toUpperCase()
}

function messageTypeOf(properties: ReadonlyMap<string, string>): MessageType {
  const transactionMark = properties.get(MessageConst.TRANSACTION_PREPARED)
  if (transactionMark?.toLowerCase() === 'true') return MessageType.TRANSACTION
  const isDelayed =
    properties.has(MessageConst.DELAY_TIME_LEVEL) ||
    properties.has(MessageConst.TIMER_DELIVER_MS) ||
    properties.has(MessageConst.TIMER_DELAY_SEC) ||
    properties.has(MessageConst.TIMER_DELAY_MS)
  if (isDelayed) return MessageType.DELAY
  if (properties.has(MessageConst.SHARDING_KEY)) return MessageType.FIFO
  if (properties.has(MessageConst.LITE_TOPIC)) return MessageType.LITE
  return properties.has(MessageConst.PRIORITY) ? MessageType.PRIORITY : MessageType.NORMAL
}

function deadLetterOf(properties: ReadonlyMap<string, string>, namespace: string) {
  const topic = properties.get(MessageConst.DLQ_ORIGIN_TOPIC)
  const messageId = properties.get(MessageConst.DLQ_ORIGIN_MESSAGE_ID)
  if (topic === undefined || messageId === undefined) return undefined
  return { topic: withoutNamespace(namespace, topic), messageId }
}

/** Returns a topic of the brokers as a client in this namespace knows it. */
export function resourceOf(topic: string, namespace: string): Resource {
  return { resourceNamespace: namespace, name: withoutNamespace(namespace, topic) }
}
