// Rewrites the parts of a record, other than its compression, on which a client's decoder would fail.
import { readInt32 } from '@apogee/base'
import {
  bodyCrc,
  bodySizeOffset,
  type ClientTraits,
  CompressionType,
  compress,
  findProperty,
  inspectRecord,
  MessageConst,
  MessageSysFlag,
  PropertySpan,
  RECORD_MAGIC,
  RECORD_MAGIC_V1,
  RECORD_MAGIC_V2,
  RECORD_OK,
  RECORD_SYS_FLAG,
  RECORD_V1_TOPIC_MAX_SIZE,
  RecordFields,
  RecordView,
  recordSize,
  retryTopicOf,
  withCompression,
  writeRecordFields,
  writeRecordTopic,
} from '@apogee/protocol'

const IPV6_HOSTS = MessageSysFlag.BORN_HOST_V6 | MessageSysFlag.STORE_HOST_V6
/** Positions in a record with IPv4 hosts. */
const [PLAIN_BORN_HOST_END, PLAIN_STORE_HOST_END] = [56, 72]
const PLAIN_BODY_SIZE_AT = bodySizeOffset(0)
const POP_CK = Buffer.from(MessageConst.POP_CK)
const RETRY_TOPIC = Buffer.from(MessageConst.RETRY_TOPIC)
/** Java decodes this to an empty array, but a body of length 0 to null. */
const COMPRESSED_EMPTY_BODY = compress(CompressionType.ZLIB, new Uint8Array(0))
const SPAN = new PropertySpan()

/** The consumer that decodes the records of a read. */
export interface RecordReader {
  readonly group: string
  readonly traits: ClientTraits
  readonly isPop: boolean
}

/** A body, and the sysFlag that describes its compression. */
export interface FlaggedBody {
  readonly sysFlag: number
  readonly body: Uint8Array
}

/**
 * Whether every client can read the record at `at` unchanged: uncompressed, with a body, and in the usual layout. That is
 * true of most records, and this check is much faster than `needsRewrite`.
 */
export function isPlain(bytes: Buffer, at: number): boolean {
  const bodySizeAt = at + PLAIN_BODY_SIZE_AT
  return (
    (readInt32(bytes, at + RECORD_SYS_FLAG) & (IPV6_HOSTS | MessageSysFlag.COMPRESSED)) === 0 &&
    readInt32(bytes, at + RECORD_MAGIC) !== RECORD_MAGIC_V2 &&
    readInt32(bytes, bodySizeAt) > 0 &&
    hasValidPort(bytes, at + PLAIN_BORN_HOST_END) &&
    hasValidPort(bytes, at + PLAIN_STORE_HOST_END)
  )
}

/** Whether the reader needs `rewriteRecord`, regardless of compression. Allocates nothing. */
export function needsRewrite(bytes: Buffer, view: RecordView, reader: RecordReader): boolean {
  const { traits } = reader
  if ((view.sysFlag & IPV6_HOSTS) !== 0 && !traits.readsIpv6Hosts) return true
  if (view.magic === RECORD_MAGIC_V2 && !traits.readsLongTopics) return true
  if (view.bodyStart === view.bodyEnd && !traits.readsEmptyBodies) return true
  if (!hasValidPort(bytes, view.bornHostStart + view.bornHostLength)) return true
  if (!hasValidPort(bytes, view.storeHostStart + view.storeHostLength)) return true
  return reader.isPop && findProperty(bytes, view.propertiesStart, view.propertiesEnd, POP_CK, SPAN)
}

/** Returns the record with the given body, in a layout that the reader can decode. */
export function rewriteRecord(
  bytes: Buffer,
  view: RecordView,
  reader: RecordReader,
  content: FlaggedBody,
): Buffer {
  const { readsEmptyBodies, readsIpv6Hosts, readsLongTopics } = reader.traits
  let { body, sysFlag } = content
  if (body.length === 0 && !readsEmptyBodies) {
    body = COMPRESSED_EMPTY_BODY
    sysFlag = withCompression(sysFlag, CompressionType.ZLIB)
  }
  const version = view.magic === RECORD_MAGIC_V2 && readsLongTopics ? 2 : 1
  const topic = topicFor(bytes, view, reader)
  const stored = bytes.subarray(view.propertiesStart, view.propertiesEnd)
  const properties = reader.isPop ? withoutReceipt(stored) : stored

  const fields = Object.assign(new RecordFields(), view)
  fields.magic = version === 2 ? RECORD_MAGIC_V2 : RECORD_MAGIC_V1
  fields.sysFlag = readsIpv6Hosts ? sysFlag : sysFlag & ~IPV6_HOSTS
  fields.bornHost = hostFor(bytes, view.bornHostStart, view.bornHostLength, readsIpv6Hosts)
  fields.storeHost = hostFor(bytes, view.storeHostStart, view.storeHostLength, readsIpv6Hosts)
  fields.bodySize = body.length
  fields.bodyCrc = bodyCrc(body, 0, body.length)
  fields.totalSize = recordSize(
    version,
    fields.sysFlag,
    body.length,
    topic.length,
    properties.length,
  )

  const record = Buffer.allocUnsafe(fields.totalSize)
  const bodyStart = writeRecordFields(record, 0, fields)
  record.set(body, bodyStart)
  const topicEnd = writeRecordTopic(record, bodyStart + body.length, version, topic)
  record.set(properties, record.writeInt16BE(properties.length, topicEnd))
  return record
}

/** Returns a single record in a layout that the reader can decode, with its compression unchanged. */
export function withReadableLayout(record: Buffer, reader: RecordReader): Buffer {
  const view = new RecordView()
  const isWhole = inspectRecord(record, 0, record.length, view) === RECORD_OK
  if (!isWhole || !needsRewrite(record, view, reader)) return record
  const body = record.subarray(view.bodyStart, view.bodyEnd)
  return rewriteRecord(record, view, reader, { sysFlag: view.sysFlag, body })
}

/** Hosts have no checksum, so disk damage can leave a port that Java rejects. */
function hasValidPort(bytes: Buffer, hostEnd: number): boolean {
  return readInt32(bytes, hostEnd - 4) >>> 16 === 0
}

/** Shortens an IPv6 address to its first four bytes, which is also what Go 2.1.1 and later show for it. */
function hostFor(bytes: Buffer, start: number, length: number, readsIpv6: boolean): Buffer {
  const host = Buffer.alloc(readsIpv6 ? length : 8)
  bytes.copy(host, 0, start, start + host.length - 4)
  bytes.copy(host, host.length - 2, start + length - 2, start + length)
  return host
}

/** A retry gets the name of its original topic, which the client would substitute anyway. Other names are truncated. */
function topicFor(bytes: Buffer, view: RecordView, reader: RecordReader): Buffer {
  let topic = bytes.subarray(view.topicStart, view.topicEnd)
  if (topic.length <= RECORD_V1_TOPIC_MAX_SIZE || reader.traits.readsLongTopics) return topic
  const isRetry = !reader.isPop && topic.toString() === retryTopicOf(reader.group)
  if (isRetry && findProperty(bytes, view.propertiesStart, view.propertiesEnd, RETRY_TOPIC, SPAN)) {
    topic = bytes.subarray(SPAN.start, SPAN.end)
  }
  return topic.subarray(0, RECORD_V1_TOPIC_MAX_SIZE)
}

/** Other brokers store the receipt of a forwarded message. Java fails a whole POP response on a malformed one. */
function withoutReceipt(properties: Buffer): Buffer {
  const entries = properties.toString('latin1').split('\x02')
  const kept = entries.filter((entry) => !entry.startsWith(`${MessageConst.POP_CK}\x01`))
  return Buffer.from(kept.join('\x02'), 'latin1')
}
