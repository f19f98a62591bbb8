import { readInt16, readInt32, WordCache, writeInt16, writeInt32 } from '@apogee/base'
import { bodyCrc } from './body-crc.ts'
import { PROPERTY_SEPARATOR } from './properties.ts'
import { bodySizeOffset, RECORD_MAGIC, RECORD_MAGIC_V2, RECORD_SYS_FLAG } from './record.ts'

// The trailer is the last property of a stored record, as Apache's broker writes it with enabledAppendPropCRC:
//
//   0            8      9                                   19     20
//   │ __CRC32#   │ 0x01 │ ten decimal digits, lowest first  │ 0x02 │
//
// The number is the CRC-32 of all earlier bytes of the record, without the sign bit. The record's total size and the size
// of its properties include the trailer.

export const TRAILER_SIZE = 20
/** The bytes at the end of a record that `endsWithTrailer` reads. */
export const TRAILER_PROBE_SIZE: number = TRAILER_SIZE + 2

/** `__CR` and `C32#`. */
const NAME_HIGH = 0x5f5f4352
const NAME_LOW = 0x43333223
const DIGITS_AT = 9
const DIGITS_END = 19
const ZERO = 0x30
const cache = new WordCache()

/** Returns the number in the trailer at `at`, or −1 if these bytes are not a trailer. */
export function trailerValue(buffer: Uint8Array, at: number): number {
  if (buffer[at + DIGITS_END] !== PROPERTY_SEPARATOR || buffer[at + DIGITS_AT - 1] !== 1) return -1
  if (readInt32(buffer, at) !== NAME_HIGH || readInt32(buffer, at + 4) !== NAME_LOW) return -1
  let value = 0
  for (let i = at + DIGITS_END - 1; i >= at + DIGITS_AT; i--) {
    const digit = buffer[i]! - ZERO
    if (digit < 0 || digit > 9) return -1
    value = value * 10 + digit
  }
  return value
}

export function isTrailerAt(buffer: Uint8Array, at: number): boolean {
  return trailerValue(buffer, at) >= 0
}

/** Whether the well-formed record that ends at `end` has a trailer, matching or not. */
export function endsWithTrailer(buffer: Uint8Array, end: number): boolean {
  const at = end - TRAILER_SIZE
  const isEntry =
    buffer[at - 1] === PROPERTY_SEPARATOR || readInt16(buffer, at - 2) === TRAILER_SIZE
  return isEntry && isTrailerAt(buffer, at)
}

/** Whether the record in [start, end) has a trailer that matches all its other bytes. */
export function trailerHolds(buffer: Uint8Array, start: number, end: number): boolean {
  const value = trailerValue(buffer, end - TRAILER_SIZE)
  return value >= 0 && value === bodyCrc(buffer, start, end - TRAILER_SIZE)
}

/** Writes a trailer at `at`. `crc` is the CRC-32 of the record up to there. */
export function writeTrailer(into: Uint8Array, at: number, crc: number): void {
  const words = cache.of(into)
  words.setInt32(at, NAME_HIGH)
  words.setInt32(at + 4, NAME_LOW)
  into[at + DIGITS_AT - 1] = 1
  let rest = crc & 0x7fffffff
  for (let i = at + DIGITS_AT; i < at + DIGITS_END; i++) {
    const higher = (rest / 10) | 0
    into[i] = ZERO + rest - higher * 10
    rest = higher
  }
  into[at + DIGITS_END] = PROPERTY_SEPARATOR
}

/** Takes the trailer out of the two sizes of the well-formed record at `at`. The trailer need not be in the buffer. */
export function dropTrailer(buffer: Uint8Array, at: number): void {
  const bodySizeAt = at + bodySizeOffset(readInt32(buffer, at + RECORD_SYS_FLAG))
  const bodyEnd = bodySizeAt + 4 + readInt32(buffer, bodySizeAt)
  const isWide = readInt32(buffer, at + RECORD_MAGIC) === RECORD_MAGIC_V2
  const sizeAt = isWide ? bodyEnd + 2 + readInt16(buffer, bodyEnd) : bodyEnd + 1 + buffer[bodyEnd]!
  writeInt16(buffer, sizeAt, readInt16(buffer, sizeAt) - TRAILER_SIZE)
  writeInt32(buffer, at, readInt32(buffer, at) - TRAILER_SIZE)
}

/** Returns a well-formed record as clients receive it. Changes `record`, and shares its memory. */
export function withoutTrailer(record: Buffer): Buffer {
  if (!endsWithTrailer(record, record.length)) return record
  dropTrailer(record, 0)
  return record.subarray(0, record.length - TRAILER_SIZE)
}
