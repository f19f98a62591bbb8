import { assert, type Decoded, Malformed, readInt16, readInt32, wordsOf } from '@apogee/base'
import { formatProperties } from './properties.ts'
import { PROPERTIES_MAX_SIZE } from './record.ts'

// Body of SEND_BATCH_MESSAGE (320; Java MessageDecoder.encodeMessages). The entries follow each other:
//   totalSize i32 | magic i32 (0) | bodyCrc i32 (0) | flag i32 | bodySize i32 | body | propertiesSize i16 | properties
// Like Apache's broker, a reader ignores the first three fields. The Erlang client's totalSize omits its own four bytes.

/** Size of an entry with an empty body and no properties. */
export const BATCH_ENTRY_MIN_SIZE = 22

/** Limits of a batch. */
export interface BatchLimits {
  /** Most messages in a batch. Default 65,536. Java has no limit, and its own example sends some 20,000 in one batch. */
  readonly maxMessages?: number
  /** Most bytes in the body of one message. Default 4 MiB. */
  readonly maxBodySize?: number
  /** Most bytes in the properties of one message. Default: what a record can hold. */
  readonly maxPropertiesSize?: number
}

const DEFAULT_MAX_MESSAGES = 65_536
const DEFAULT_MAX_BODY_SIZE = 4 * 1024 * 1024

export const BATCH_OK = 0
/** An entry goes on beyond the end of the batch. */
const BATCH_SHORT = 1
/** A size in an entry is negative. */
const BATCH_BAD_SIZE = 2

/** The fields of one entry. One object is reused. Positions refer to the inspected buffer. */
export class BatchEntryView {
  totalSize = 0
  flag = 0
  bodyStart = 0
  bodyEnd = 0
  propertiesStart = 0
  propertiesEnd = 0
}

/** Reads the entry at `at` into `into`. Accepts any input, allocates nothing and returns one of the BATCH_ codes. */
export function inspectBatchEntry(
  buffer: Uint8Array,
  at: number,
  limit: number,
  into: BatchEntryView,
): number {
  if (limit - at < BATCH_ENTRY_MIN_SIZE) return BATCH_SHORT
  into.flag = readInt32(buffer, at + 12)
  const bodySize = readInt32(buffer, at + 16)
  if (bodySize < 0) return BATCH_BAD_SIZE
  if (bodySize > limit - at - BATCH_ENTRY_MIN_SIZE) return BATCH_SHORT
  into.bodyStart = at + 20
  into.bodyEnd = at + 20 + bodySize
  const propertiesSize = readInt16(buffer, into.bodyEnd)
  into.propertiesStart = into.bodyEnd + 2
  into.propertiesEnd = into.propertiesStart + propertiesSize
  into.totalSize = into.propertiesEnd - at
  if (propertiesSize < 0) return BATCH_BAD_SIZE
  return into.propertiesEnd > limit ? BATCH_SHORT : BATCH_OK
}

/**
 * Checks a whole batch, so that nothing of it is stored when a part is bad. Returns the number of messages. Errors:
 * BATCH_EMPTY, BATCH_SHORT, BATCH_BAD_SIZE, BATCH_TOO_MANY_MESSAGES, BATCH_BODY_TOO_LARGE, BATCH_PROPERTIES_TOO_LARGE.
 */
export function checkBatch(
  buffer: Uint8Array,
  start: number,
  end: number,
  limits: BatchLimits = {},
): Decoded<number> {
  const maxMessages = limits.maxMessages ?? DEFAULT_MAX_MESSAGES
  const maxBodySize = limits.maxBodySize ?? DEFAULT_MAX_BODY_SIZE
  const maxPropertiesSize = limits.maxPropertiesSize ?? PROPERTIES_MAX_SIZE
  const entry = new BatchEntryView()
  let count = 0
  for (let at = start; at < end; at += entry.totalSize) {
    const status = inspectBatchEntry(buffer, at, end, entry)
    if (status !== BATCH_OK) {
      const code = status === BATCH_SHORT ? 'BATCH_SHORT' : 'BATCH_BAD_SIZE'
      return new Malformed(code, `message ${count} at byte ${at - start} of the batch`)
    }
    if (entry.bodyEnd - entry.bodyStart > maxBodySize) {
      return new Malformed('BATCH_BODY_TOO_LARGE', `message ${count}: over ${maxBodySize} bytes`)
    }
    if (entry.propertiesEnd - entry.propertiesStart > maxPropertiesSize) {
      const detail = `message ${count}: over ${maxPropertiesSize} bytes`
      return new Malformed('BATCH_PROPERTIES_TOO_LARGE', detail)
    }
    count++
    if (count > maxMessages) {
      return new Malformed('BATCH_TOO_MANY_MESSAGES', `more than ${maxMessages} messages`)
    }
  }
  return count === 0 ? new Malformed('BATCH_EMPTY', 'the batch is empty') : count
}

/** One message of a batch. */
export interface BatchMessage {
  readonly flag: number
  readonly body: Uint8Array
  readonly properties: ReadonlyMap<string, string>
}

/**
 * Returns the body for a batch. Throws PROPERTY_ILLEGAL like `formatProperties`. The properties of each message must fit
 * in 32,767 bytes (assertion).
 */
export function encodeBatch(messages: readonly BatchMessage[]): Buffer {
  const entries = messages.map(({ flag, body, properties: map }) => {
    const properties = formatProperties(map)
    return { flag, body, properties, propertiesSize: Buffer.byteLength(properties) }
  })
  return writeBatch(Buffer.allocUnsafe(batchSize(entries)), entries)
}

/** A message of a batch whose properties are encoded as text already. */
interface EncodedEntry {
  readonly flag: number
  readonly body: Uint8Array
  readonly properties: string
  /** Size of the properties as UTF-8, in bytes. */
  readonly propertiesSize: number
}

export function batchEntrySize({ body, propertiesSize }: EncodedEntry): number {
  return BATCH_ENTRY_MIN_SIZE + body.length + propertiesSize
}

export function batchSize(entries: readonly EncodedEntry[]): number {
  let size = 0
  for (const entry of entries) size += batchEntrySize(entry)
  return size
}

/** Writes a batch at the start of `batch`, which must have room for `batchSize` bytes. Returns a view of these bytes. */
export function writeBatch(batch: Buffer, entries: readonly EncodedEntry[]): Buffer {
  const words = wordsOf(batch)
  let at = 0
  for (const entry of entries) at = writeBatchEntry(batch, words, at, entry)
  return batch.subarray(0, at)
}

/** Writes one entry at `start`, and returns its end. `words` is a view of `batch`. */
export function writeBatchEntry(
  batch: Buffer,
  words: DataView,
  start: number,
  entry: EncodedEntry,
): number {
  let at = start
  const { body, properties, propertiesSize } = entry
  assert(propertiesSize <= PROPERTIES_MAX_SIZE, 'properties fit', propertiesSize)
  words.setInt32(at, batchEntrySize(entry))
  words.setInt32(at + 4, 0)
  words.setInt32(at + 8, 0)
  words.setInt32(at + 12, entry.flag)
  words.setInt32(at + 16, body.length)
  batch.set(body, at + 20)
  at += 20 + body.length
  words.setInt16(at, propertiesSize)
  const isAscii = propertiesSize === properties.length
  return at + 2 + batch.write(properties, at + 2, propertiesSize, isAscii ? 'latin1' : 'utf8')
}
