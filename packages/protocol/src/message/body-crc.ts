import { crc32 } from 'node:zlib'
import { WordCache } from '@apogee/base'

/** Eight tables of 256 entries. Table n has the checksum of a byte that n zero bytes follow (slicing by eight). */
const TABLES: Int32Array = crcTables()
const cache = new WordCache()

/** For fewer bytes, calling into zlib takes longer than computing the checksum here. */
const NATIVE_FROM_SIZE = 256

/**
 * Returns the CRC-32 of a range of bytes with the sign bit cleared, because RocketMQ stores it as a non-negative Java
 * int.
 */
export function bodyCrc(buffer: Uint8Array, start: number, end: number): number {
  if (end - start >= NATIVE_FROM_SIZE) return crc32(cache.range(buffer, start, end)) & 0x7fffffff
  const words = cache.of(buffer)
  let crc = -1
  let at = start
  for (; at + 8 <= end; at += 8) {
    const low = words.getInt32(at, true) ^ crc
    const high = words.getInt32(at + 4, true)
    crc =
      TABLES[0x700 | (low & 0xff)]! ^
      TABLES[0x600 | ((low >>> 8) & 0xff)]! ^
      TABLES[0x500 | ((low >>> 16) & 0xff)]! ^
      TABLES[0x400 | (low >>> 24)]! ^
      TABLES[0x300 | (high & 0xff)]! ^
      TABLES[0x200 | ((high >>> 8) & 0xff)]! ^
      TABLES[0x100 | ((high >>> 16) & 0xff)]! ^
      TABLES[high >>> 24]!
  }
  for (; at < end; at++) crc = (crc >>> 8) ^ TABLES[(crc ^ words.getUint8(at)) & 0xff]!
  return ~crc & 0x7fffffff
}

function crcTables(): Int32Array {
  const tables = new Int32Array(8 * 256)
  for (let n = 0; n < 256; n++) {
    let c = n
    for (let bit = 0; bit < 8; bit++) c = (c & 1) === 0 ? c >>> 1 : (c >>> 1) ^ 0xedb88320
    tables[n] = c
  }
  for (let n = 256; n < tables.length; n++) {
    const before = tables[n - 256]!
    tables[n] = (before >>> 8) ^ tables[before & 0xff]!
  }
  return tables
}
