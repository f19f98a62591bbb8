import { findByte, WordCache, WordCopier } from '@apogee/base'
import { FieldKeys } from '../text/field-keys.ts'
import { MessageConst, ONS_DELIVER_MS } from './message-const.ts'
import { NAME_VALUE_SEPARATOR, PROPERTY_SEPARATOR } from './properties.ts'

// Functions for the send path and the pull path. They work directly on the bytes of the properties, without a string, a
// Map or an object per message. The format of an entry is described in properties.ts.

/** The range of a value found by `findProperty`. One object is reused. */
export class PropertySpan {
  start = 0
  end = 0
}

/**
 * Searches the properties in [start, end) for `name` and stores the range of its value in `into`. Returns false and
 * stores an empty range when there is no such property. Always reads to the end, because the last of several entries
 * counts.
 */
export function findProperty(
  buffer: Uint8Array,
  start: number,
  end: number,
  name: Uint8Array,
  into: PropertySpan,
): boolean {
  let found = false
  into.start = into.end = end
  const nameLength = name.length
  let at = start
  while (at < end) {
    let i = 0
    while (i < nameLength && at + i < end && buffer[at + i] === name[i]) i++
    const valueStart = at + nameLength + 1
    const named =
      i === nameLength && nameLength > 0 && buffer[valueStart - 1] === NAME_VALUE_SEPARATOR
    at += i
    while (at < end && buffer[at] !== PROPERTY_SEPARATOR) at++
    if (named && at > valueStart && valueStart < end) {
      found = true
      into.start = valueStart
      into.end = at
    }
    at++
  }
  return found
}

/** A set of property names that can be searched with bytes instead of strings. */
export class PropertyNameSet {
  private readonly keys: FieldKeys

  constructor(names: readonly string[]) {
    const named = names.filter((name) => name !== '')
    this.keys = new FieldKeys(Object.fromEntries(named.map((name) => [name, 0])))
  }

  has(buffer: Uint8Array, start: number, end: number): boolean {
    return this.keys.slotOf(buffer, start, end) >= 0
  }
}

/** Properties whose values `copyProperties` and `scanProperties` record. The number is the index in `PropertySpans`. */
export const PropertySlot = {
  TAGS: 0,
  KEYS: 1,
  UNIQ_KEY: 2,
  DELAY: 3,
  WAIT: 4,
  TRAN_MSG: 5,
  PGROUP: 6,
  REAL_TOPIC: 7,
  REAL_QID: 8,
  RETRY_TOPIC: 9,
  TIMER_DELAY_SEC: 10,
  TIMER_DELAY_MS: 11,
  TIMER_DELIVER_MS: 12,
  TIMER_OUT_MS: 13,
  MAX_RECONSUME_TIMES: 14,
  INNER_MULTI_DISPATCH: 15,
  INNER_NUM: 16,
  SHARDING_KEY: 17,
  DUP_INFO: 18,
  ORIGIN_MESSAGE_ID: 19,
  PRIORITY: 20,
  TIMER_DEL_UNIQKEY: 21,
  TIMER_ROLL_TIMES: 22,
  LITE_TOPIC: 23,
  CLUSTER: 24,
  ONS_DELIVER_MS: 25,
  REPLY_TO_CLIENT: 26,
} as const
export type PropertySlot = (typeof PropertySlot)[keyof typeof PropertySlot]

const SLOT_NAMES: readonly string[] = [
  MessageConst.TAGS,
  MessageConst.KEYS,
  MessageConst.UNIQ_KEY,
  MessageConst.DELAY_TIME_LEVEL,
  MessageConst.WAIT_STORE_MSG_OK,
  MessageConst.TRANSACTION_PREPARED,
  MessageConst.PRODUCER_GROUP,
  MessageConst.REAL_TOPIC,
  MessageConst.REAL_QUEUE_ID,
  MessageConst.RETRY_TOPIC,
  MessageConst.TIMER_DELAY_SEC,
  MessageConst.TIMER_DELAY_MS,
  MessageConst.TIMER_DELIVER_MS,
  MessageConst.TIMER_OUT_MS,
  MessageConst.MAX_RECONSUME_TIMES,
  MessageConst.INNER_MULTI_DISPATCH,
  MessageConst.INNER_NUM,
  MessageConst.SHARDING_KEY,
  MessageConst.DUP_INFO,
  MessageConst.ORIGIN_MESSAGE_ID,
  MessageConst.PRIORITY,
  MessageConst.TIMER_DEL_UNIQKEY,
  MessageConst.TIMER_ROLL_TIMES,
  MessageConst.LITE_TOPIC,
  MessageConst.CLUSTER,
  ONS_DELIVER_MS,
  MessageConst.MESSAGE_REPLY_TO_CLIENT,
]

/** Returns a set of slots for `PropertySpans.hasAny`. */
export function slotMask(...slots: PropertySlot[]): number {
  return slots.reduce<number>((mask, slot) => mask | (1 << slot), 0)
}

/** Returns the names of the properties in a `slotMask`. */
export function slotNames(mask: number): string[] {
  return SLOT_NAMES.filter((_, slot) => (mask & (1 << slot)) !== 0)
}

const SLOTS = new FieldKeys(Object.fromEntries(SLOT_NAMES.map((name, slot) => [name, slot])))
const cache = new WordCache()
const copier = new WordCopier()

/**
 * Ranges of the values found by a scan, as positions in the scanned buffer. `start` is −1 for a missing property. One
 * object is reused.
 */
export class PropertySpans {
  private readonly starts = new Int32Array(SLOT_NAMES.length)
  private readonly ends = new Int32Array(SLOT_NAMES.length)
  /** One bit for each slot that was found, so there can be 32 slots. */
  private found = 0

  has(slot: PropertySlot): boolean {
    return (this.found & (1 << slot)) !== 0
  }

  hasAny(mask: number): boolean {
    return (this.found & mask) !== 0
  }

  start(slot: PropertySlot): number {
    return this.has(slot) ? this.starts[slot]! : -1
  }

  end(slot: PropertySlot): number {
    return this.ends[slot]!
  }

  clear(): void {
    this.found = 0
  }

  /** Records the value of the entry in [entry, end) if its name, which ends at `nameEnd`, has a slot. */
  note(buffer: Uint8Array, entry: number, nameEnd: number, end: number): void {
    const slot = SLOTS.slotOf(buffer, entry, nameEnd)
    if (slot < 0) return
    this.found |= 1 << slot
    this.starts[slot] = nameEnd + 1
    this.ends[slot] = end
  }
}

/**
 * Copies the properties in [start, end) to `into` at `at`. Leaves out the properties in `drop` and everything that is not
 * a valid entry. Every copied entry ends with its separator. Values that have a slot are recorded in `spans` as positions
 * in `source`, even when the property is dropped.
 * Returns the position after the copy. The copy has at most `end - start + 1` bytes, and `into` must have room for that
 * many. `into` may be the same buffer as `source`, but only when `at` is not after `start`.
 */
export function copyProperties(
  source: Uint8Array,
  start: number,
  end: number,
  into: Uint8Array,
  at: number,
  drop: PropertyNameSet,
  spans: PropertySpans,
): number {
  const words = cache.of(source)
  spans.clear()
  let to = at
  // Consecutive entries that stay are copied together. Mostly these are all entries.
  let runStart = start
  for (let entry = start; entry < end; ) {
    const entryEnd = findByte(words, entry, end, PROPERTY_SEPARATOR)
    const nameEnd = findByte(words, entry, entryEnd, NAME_VALUE_SEPARATOR)
    const isValid = nameEnd > entry && entryEnd > nameEnd + 1
    if (isValid) spans.note(source, entry, nameEnd, entryEnd)
    if (!isValid || drop.has(source, entry, nameEnd)) {
      to = copier.copy(into, to, source, runStart, entry)
      runStart = entryEnd + 1
    }
    entry = entryEnd + 1
  }
  if (runStart >= end) return to
  to = copier.copy(into, to, source, runStart, end)
  if (into[to - 1] !== PROPERTY_SEPARATOR) into[to++] = PROPERTY_SEPARATOR
  return to
}

/** Records in `spans` the values that have a slot, without copying anything. */
export function scanProperties(
  buffer: Uint8Array,
  start: number,
  end: number,
  spans: PropertySpans,
): void {
  const words = cache.of(buffer)
  spans.clear()
  for (let entry = start; entry < end; ) {
    const entryEnd = findByte(words, entry, end, PROPERTY_SEPARATOR)
    const nameEnd = findByte(words, entry, entryEnd, NAME_VALUE_SEPARATOR)
    if (nameEnd > entry && entryEnd > nameEnd + 1) spans.note(buffer, entry, nameEnd, entryEnd)
    entry = entryEnd + 1
  }
}

/** Whether [start, end) consists of valid entries that end with their separator, and none has one of `names`. */
export function hasOnlyOtherProperties(
  buffer: Uint8Array,
  start: number,
  end: number,
  names: PropertyNameSet,
): boolean {
  const words = cache.of(buffer)
  for (let entry = start; entry < end; ) {
    const nameEnd = findByte(words, entry, end, NAME_VALUE_SEPARATOR)
    const entryEnd = findByte(words, entry, end, PROPERTY_SEPARATOR)
    const isValid = nameEnd > entry && entryEnd > nameEnd + 1 && entryEnd < end
    if (!isValid || names.has(buffer, entry, nameEnd)) return false
    entry = entryEnd + 1
  }
  return true
}
