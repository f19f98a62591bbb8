// Defines when two messages of a topic are the same. Equal identities have equal hashes, but only identities decide.
import { findByte, WordCache } from '@apogee/base'
import type { MessageExt } from '@apogee/protocol'
import { findProperty, MessageConst, PropertyNameSet, PropertySpan } from '@apogee/protocol'

/** The hash of a message that has neither a unique key nor the property of `dedup.key`. */
export const NO_HASH = -1

/** Properties that the broker sets, or that can differ between attempts to send one message. */
const IGNORED: readonly string[] = [
  MessageConst.WAIT_STORE_MSG_OK,
  MessageConst.MSG_REGION,
  MessageConst.TRACE_SWITCH,
  MessageConst.CLUSTER,
  MessageConst.REAL_TOPIC,
  MessageConst.REAL_QUEUE_ID,
  MessageConst.TIMER_OUT_MS,
  MessageConst.INNER_MULTI_QUEUE_OFFSET,
  MessageConst.CRC32,
]
const IGNORED_NAMES = new PropertyNameSet(IGNORED)
const ID_NAME = new PropertyNameSet([MessageConst.UNIQ_KEY])
const cache = new WordCache()
const span = new PropertySpan()

/** Hashes a message, given its stored properties in any order and its body's checksum. `key` is `dedup.key`. */
export function hashOf(
  bytes: Uint8Array,
  start: number,
  end: number,
  crc: number,
  key: Buffer | null,
  seed: number,
): number {
  const words = cache.of(bytes)
  const hasKey = key !== null && findProperty(bytes, start, end, key, span)
  if (hasKey) return seed + hashBytes(words, span.start, span.end)
  let sum = seed + (crc & 0x7fffffff)
  let hasId = false
  for (let at = start; at < end; ) {
    const nameEnd = findByte(words, at, end, 1)
    const valueEnd = findByte(words, nameEnd, end, 2)
    if (!IGNORED_NAMES.has(bytes, at, nameEnd)) {
      hasId ||= ID_NAME.has(bytes, at, nameEnd)
      sum += hashBytes(words, at, valueEnd)
      if (sum >= 2 ** 52) sum -= 2 ** 52
    }
    at = valueEnd + 1
  }
  return hasId ? sum : NO_HASH
}

/** Hashes the recall of the message that `name` identifies: by its unique key, or as `topic+key`. */
export function recallHashOf(name: string): number {
  const bytes = Buffer.from(`\x01${name.slice(name.lastIndexOf('+') + 1)}`)
  return hashBytes(cache.of(bytes), 0, bytes.length)
}

/** Returns all bytes that distinguish a message from others. */
export function identityOf(
  { body, flag, properties }: Pick<MessageExt, 'body' | 'flag' | 'properties'>,
  key: Buffer | null,
): Buffer {
  const value = key === null ? undefined : properties.get(key.toString())
  if (value !== undefined) return Buffer.from(JSON.stringify(value))
  const names = [...properties.keys()].filter((name) => !IGNORED.includes(name)).sort()
  const head = JSON.stringify([flag, names, names.map((name) => properties.get(name))])
  return Buffer.concat([Buffer.from(head), body])
}

/** Returns 52 bits, so that false matches, which cost a read, are rare among millions of entries. */
function hashBytes(words: DataView, start: number, end: number): number {
  let low = end - start
  let high = 0
  for (let at = start; at < end; ) {
    const isWhole = at + 4 <= end
    low = Math.imul(low ^ (isWhole ? words.getInt32(at) : words.getUint8(at)), 0x85ebca6b)
    low ^= low >>> 15
    high = Math.imul(high ^ low, 0xc2b2ae35)
    high ^= high >>> 13
    at += isWhole ? 4 : 1
  }
  return (low >>> 12) * 2 ** 32 + (high >>> 0)
}
