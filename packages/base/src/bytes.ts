import { assert } from './assert.ts'

// Big-endian integers, read and written byte by byte. V8 compiles these functions to a few loads, while the Buffer
// methods check and convert on every call. The caller must check the bounds: reading past the end returns garbage, not an
// error.

export function readInt16(bytes: Uint8Array, at: number): number {
  return ((bytes[at]! << 24) >> 16) | bytes[at + 1]!
}

export function readInt32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!
}

/**
 * Reads an int64 as a number. It is exact up to ±2^53−1 and rounded beyond; decoders that must refuse larger values check
 * the result.
 */
export function readInt64(bytes: Uint8Array, at: number): number {
  return readInt32(bytes, at) * 0x1_0000_0000 + (readInt32(bytes, at + 4) >>> 0)
}

export function writeInt16(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >> 8
  bytes[at + 1] = value
}

export function writeInt32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >> 24
  bytes[at + 1] = value >> 16
  bytes[at + 2] = value >> 8
  bytes[at + 3] = value
}

/** Writes a safe integer as an int64 in two's complement. */
export function writeInt64(bytes: Uint8Array, at: number, value: number): void {
  assert(Number.isSafeInteger(value), 'int64 beyond 2^53', value)
  writeInt32(bytes, at, Math.floor(value / 0x1_0000_0000))
  writeInt32(bytes, at + 4, value | 0)
}

/** For fewer bytes, the call of a native copy costs more than a loop. */
const NATIVE_COPY_FROM_SIZE = 24
const nativeCopy = Buffer.prototype.copy

/** Copies [start, end) of `source` to `at`; returns the position after the copy. If both overlap, `at` must come first. */
export function copyBytes(
  into: Uint8Array,
  at: number,
  source: Uint8Array,
  start: number,
  end: number,
): number {
  if (end - start >= NATIVE_COPY_FROM_SIZE)
    return at + nativeCopy.call(source, into, at, start, end)
  let to = at
  for (let i = start; i < end; i++) into[to++] = source[i]!
  return to
}
