import { assert, copyBytes, setInt64, WordCache, WordCopier, writeInt32 } from '@apogee/base'
import {
  combineCrcs,
  isTrailerAt,
  MessageSysFlag,
  PROPERTIES_MAX_SIZE,
  RECORD_MAGIC_BLANK,
  RECORD_MAGIC_V1,
  RECORD_MAGIC_V2,
  RECORD_V1_TOPIC_MAX_SIZE,
  rangeCrc,
  TRAILER_SIZE,
  writeTrailer,
} from '@apogee/protocol'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'

const { BORN_HOST_V6, STORE_HOST_V6 } = MessageSysFlag
/**
 * Bytes of all fields with a fixed size, in the order of the record: totalSize … bornTimestamp, storeTimestamp,
 * reconsumeTimes, preparedTransactionOffset, bodyLength, propertiesLength.
 */
const FIXED_SIZE = 48 + 8 + 4 + 8 + 4 + 2

const SEPARATOR = 0x02
const NOTHING = new Uint8Array(0)
const cache = new WordCache()
const bodyCopier = new WordCopier()
const propertyCopier = new WordCopier()

/**
 * The record to append next. There is one draft per store, so that a message costs no object: the caller fills it, and
 * `append` reads it before it returns. `append` copies all spans, so their buffers can be reused at once.
 */
export class RecordDraft {
  topic = ''
  /** UTF-8 of `topic`. */
  topicBytes: Uint8Array = NOTHING
  queueId = 0
  /** The message's own flag; RocketMQ passes it through unchanged. */
  flag = 0
  /** MessageSysFlag; the host-version bits are set by `append`. */
  sysFlag = 0
  bornTimestamp = 0
  /** 4 or 16 bytes. */
  bornHost: Uint8Array = NOTHING
  bornPort = 0
  reconsumeTimes = 0
  preparedTransactionOffset = 0
  body: Uint8Array = NOTHING
  bodyStart = 0
  bodyEnd = 0
  properties: Uint8Array = NOTHING
  propertiesStart = 0
  propertiesEnd = 0
  /**
   * False for messages with the property WAIT=false: they are acknowledged once written, whatever the flush mode. Has no
   * effect in a Raft group.
   */
  waitStore = true
  /** See MessageStore.appendAgain. */
  isAgain = false

  // Set by `append`:
  queue: ConsumeQueue | null = null
  queueOffset = 0
  physicalOffset = 0
  storeTimestamp = 0
  /** Bytes of the stored record. */
  size = 0

  /** Takes all of `bytes` as the body. */
  setBody(bytes: Uint8Array): void {
    this.body = bytes
    this.bodyStart = 0
    this.bodyEnd = bytes.length
  }

  /** Takes the first `size` bytes as the properties. */
  setProperties(bytes: Uint8Array, size: number = bytes.length): void {
    this.properties = bytes
    this.propertiesStart = 0
    this.propertiesEnd = size
  }
}

/** Removes the trailers that the properties have brought along from another record. */
export function dropOldTrailers(draft: RecordDraft): void {
  const { properties, propertiesStart } = draft
  for (let at = draft.propertiesEnd - TRAILER_SIZE; at >= propertiesStart; at -= TRAILER_SIZE) {
    const isEntry = at === propertiesStart || properties[at - 1] === SEPARATOR
    if (!isEntry || !isTrailerAt(properties, at)) return
    draft.propertiesEnd = at
  }
}

/**
 * Returns the bytes that the trailer adds to the draft, including a separator that its last property lacks. Returns 0 if
 * that is more than `room`, or than the properties can take.
 */
export function trailerSize(draft: RecordDraft, room: number): number {
  const { properties, propertiesEnd, propertiesStart } = draft
  const isClosed = propertiesEnd === propertiesStart || properties[propertiesEnd - 1] === SEPARATOR
  const size = isClosed ? TRAILER_SIZE : TRAILER_SIZE + 1
  return size <= room && propertiesEnd - propertiesStart + size <= PROPERTIES_MAX_SIZE ? size : 0
}

/** Returns the size of the record without a trailer. */
export function draftSize(draft: RecordDraft, storeHostSize: number): number {
  const topicSize = draft.topicBytes.length
  return (
    FIXED_SIZE +
    draft.bornHost.length +
    4 +
    storeHostSize +
    (draft.bodyEnd - draft.bodyStart) +
    (topicSize > RECORD_V1_TOPIC_MAX_SIZE ? 2 : 1) +
    topicSize +
    (draft.propertiesEnd - draft.propertiesStart)
  )
}

/**
 * Writes the draft as a stored record, `size` bytes at `at` (MessageExtEncoder; layout in
 * protocol/src/message/record.ts). `storeHost` is this broker's address and port in the form of the record: 8 or 20
 * bytes. If `size` includes the `trailerSize`, the record gets a trailer. `crc` is the unsigned `rangeCrc` of the body,
 * or −1.
 */
export function encodeDraft(
  draft: RecordDraft,
  storeHost: Uint8Array,
  size: number,
  into: Uint8Array,
  at: number,
  crc = -1,
): void {
  const { bodyEnd, bodyStart, bornHost, propertiesEnd, propertiesStart, topicBytes } = draft
  // `setInt64` checks nothing. These two values come from the caller, and the others from the log itself.
  assert(Number.isSafeInteger(draft.bornTimestamp), 'int64 beyond 2^53', draft.bornTimestamp)
  const { preparedTransactionOffset } = draft
  assert(
    Number.isSafeInteger(preparedTransactionOffset),
    'int64 beyond 2^53',
    preparedTransactionOffset,
  )
  const words = cache.of(into)
  const wideTopic = topicBytes.length > RECORD_V1_TOPIC_MAX_SIZE
  words.setInt32(at, size)
  words.setInt32(at + 4, wideTopic ? RECORD_MAGIC_V2 : RECORD_MAGIC_V1)
  words.setInt32(at + 12, draft.queueId)
  words.setInt32(at + 16, draft.flag)
  setInt64(words, at + 20, draft.queueOffset)
  setInt64(words, at + 28, draft.physicalOffset)
  words.setInt32(at + 36, hostFlags(draft, storeHost))
  setInt64(words, at + 40, draft.bornTimestamp)
  let p = copyBytes(into, at + 48, bornHost, 0, bornHost.length)
  words.setInt32(p, draft.bornPort)
  setInt64(words, p + 4, draft.storeTimestamp)
  p = copyBytes(into, p + 12, storeHost, 0, storeHost.length)
  words.setInt32(p, draft.reconsumeTimes)
  setInt64(words, p + 4, preparedTransactionOffset)
  words.setInt32(p + 12, bodyEnd - bodyStart)
  const bodyAt = p + 16
  p = bodyCopier.copy(into, bodyAt, draft.body, bodyStart, bodyEnd)
  const topicAt = p
  const ofBody = crc < 0 ? rangeCrc(into, bodyAt, topicAt, 0) : crc | 0
  words.setInt32(at + 8, ofBody & 0x7fffffff)
  if (wideTopic) into[p++] = topicBytes.length >> 8
  into[p++] = topicBytes.length
  p = copyBytes(into, p, topicBytes, 0, topicBytes.length)
  const end = at + size
  words.setInt16(p, end - p - 2)
  p = propertyCopier.copy(into, p + 2, draft.properties, propertiesStart, propertiesEnd)
  if (p === end) return
  if (end - p > TRAILER_SIZE) into[p++] = SEPARATOR
  const upToTopic = combineCrcs(rangeCrc(into, at, bodyAt, 0), ofBody, topicAt - bodyAt)
  writeTrailer(into, p, rangeCrc(into, topicAt, p, upToTopic))
}

/** Writes the head of the blank record that fills the last `left` bytes of a file. The rest of it stays unwritten. */
export function encodeBlank(left: number, into: Uint8Array, at: number): void {
  writeInt32(into, at, left)
  writeInt32(into, at + 4, RECORD_MAGIC_BLANK)
}

function hostFlags(draft: RecordDraft, storeHost: Uint8Array): number {
  const born = draft.bornHost.length === 16 ? BORN_HOST_V6 : 0
  const store = storeHost.length === 20 ? STORE_HOST_V6 : 0
  return (draft.sysFlag & ~(BORN_HOST_V6 | STORE_HOST_V6)) | born | store
}
