import { crc32 } from 'node:zlib'
import { WordCache } from '@apogee/base'
import { type CrcKernel, loadCrcKernel, type RangeCrc } from './crc-kernel.ts'

const POLYNOMIAL = 0xedb88320
/** 16 tables of 256 entries, for slicing-by-16. Table n has the CRC of a byte followed by n zero bytes. */
export const CRC_TABLES: Int32Array = crcTables()
/** Four tables of 256 entries. Entry i of table n is x^(8 · i · 256^n) modulo the polynomial. */
const POWERS: Int32Array = powerTables()
const cache = new WordCache()

/** For fewer bytes, a call takes longer than computing the checksum here. */
const CALL_FROM_SIZE = 128
/** Loading the kernel takes milliseconds, which is worthwhile only in a process that checks many messages. */
const CALLS_BEFORE_KERNEL = 1000

let zlibCalls = 0
let kernel: CrcKernel | null = null
let longCrc: RangeCrc = (buffer, start, end, before) => {
  if (++zlibCalls === CALLS_BEFORE_KERNEL) kernel = loadCrcKernel(CRC_TABLES)
  longCrc = kernel?.crc ?? longCrc
  return crc32(cache.range(buffer, start, end), before >>> 0) | 0
}

/** Returns the buffer that is checksummed without a copy. Null until many checksums were computed, and without SIMD. */
export function crcWorkspace(): Buffer | null {
  return kernel === null ? null : kernel.workspace
}

/**
 * Returns the CRC-32 of a range of bytes with the sign bit cleared, because RocketMQ stores it as a non-negative Java
 * int.
 */
export function bodyCrc(buffer: Uint8Array, start: number, end: number): number {
  return rangeCrc(buffer, start, end, 0) & 0x7fffffff
}

/** Returns all 32 bits of a range's CRC-32, as a signed number. `before` is the result for the preceding bytes, or 0. */
export function rangeCrc(buffer: Uint8Array, start: number, end: number, before: number): number {
  if (end - start >= CALL_FROM_SIZE) return longCrc(buffer, start, end, before)
  const words = cache.of(buffer)
  let crc = ~before
  let at = start
  for (; at + 8 <= end; at += 8) {
    const low = words.getInt32(at, true) ^ crc
    const high = words.getInt32(at + 4, true)
    crc =
      CRC_TABLES[0x700 | (low & 0xff)]! ^
      CRC_TABLES[0x600 | ((low >>> 8) & 0xff)]! ^
      CRC_TABLES[0x500 | ((low >>> 16) & 0xff)]! ^
      CRC_TABLES[0x400 | (low >>> 24)]! ^
      CRC_TABLES[0x300 | (high & 0xff)]! ^
      CRC_TABLES[0x200 | ((high >>> 8) & 0xff)]! ^
      CRC_TABLES[0x100 | ((high >>> 16) & 0xff)]! ^
      CRC_TABLES[high >>> 24]!
  }
  for (; at < end; at++) crc = (crc >>> 8) ^ CRC_TABLES[(crc ^ words.getUint8(at)) & 0xff]!
  return ~crc
}

/** Returns the `rangeCrc` of two consecutive ranges from that of each, without reading them again. */
export function combineCrcs(first: number, second: number, secondSize: number): number {
  let crc = first
  for (let size = secondSize, table = 0; size !== 0; size >>>= 8, table += 256) {
    if ((size & 0xff) !== 0) crc = multiply(POWERS[table | (size & 0xff)]!, crc)
  }
  return crc ^ second
}

/** Multiplies two polynomials modulo the CRC's. The sign bit is the coefficient of x^0. */
function multiply(a: number, b: number): number {
  let product = 0
  for (let bits = a, term = b; bits !== 0; bits <<= 1) {
    product ^= term & (bits >> 31)
    term = (term >>> 1) ^ (POLYNOMIAL & -(term & 1))
  }
  return product
}

function powerTables(): Int32Array {
  const tables = new Int32Array(4 * 256)
  let factor = 1 << 23
  for (let table = 0; table < tables.length; table += 256) {
    let power = 1 << 31
    for (let i = 0; i < 256; i++) {
      tables[table + i] = power
      power = multiply(power, factor)
    }
    factor = power
  }
  return tables
}

function crcTables(): Int32Array {
  const tables = new Int32Array(16 * 256)
  for (let n = 0; n < 256; n++) {
    let c = n
    for (let bit = 0; bit < 8; bit++) c = (c & 1) === 0 ? c >>> 1 : (c >>> 1) ^ POLYNOMIAL
    tables[n] = c
  }
  for (let n = 256; n < tables.length; n++) {
    const before = tables[n - 256]!
    tables[n] = (before >>> 8) ^ tables[before & 0xff]!
  }
  return tables
}
