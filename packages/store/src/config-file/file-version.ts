import { crc32 } from 'node:zlib'

/** Identifies the content of a file: `<size>:<CRC-32>`, both decimal. */
export type FileVersion = string

const CRC_POLYNOMIAL = 0xedb88320
/** Other damage passes for one flipped bit with a probability of bits / 2^32, which is 1.6 % at this size. */
const CORRECTED_BYTES_MAX = 8 << 20

export function versionOf(chunks: readonly Uint8Array[]): FileVersion {
  let size = 0
  let crc = 0
  for (const chunk of chunks) {
    size += chunk.length
    if (chunk.length > 0) crc = crc32(chunk, crc)
  }
  return `${size}:${crc}`
}

/** Returns a copy of `bytes` that has `version` after one bit is flipped; null if there is no such bit. */
export function correctOneBit(bytes: Buffer, version: FileVersion): Buffer | null {
  const [size, crc = 0] = version.split(':').map(Number)
  if (size !== bytes.length || size > CORRECTED_BYTES_MAX) return null
  const syndrome = crc32(bytes) ^ crc
  // A CRC is linear: the change that a flipped bit causes depends only on its distance from the end.
  for (let bit = size * 8 - 1, change = 1; bit >= 0; bit--) {
    change = (change >>> 1) ^ (-(change & 1) & CRC_POLYNOMIAL)
    if (change !== syndrome) continue
    const corrected = Buffer.from(bytes)
    corrected[bit >> 3]! ^= 1 << (bit & 7)
    return corrected
  }
  return null
}
