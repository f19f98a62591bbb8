// A zstd frame (RFC 8878). Numbers are little-endian.
//   magic u32 | descriptor u8 | [window u8] | dictionary 0-4 bytes | content size 0-8 bytes | blocks | [checksum u32]
//   block: u24 (bit 0: last; bits 1-2: type; the rest: size) | bytes, or one byte for the type RLE
// A skippable frame is: magic 0x184D2A5x | size u32 | bytes.

const MAGIC = 0xfd2fb528
const SKIPPABLE_MAGIC = 0x184d2a50
const RLE_BLOCK = 1
const DICTIONARY_BYTES = [0, 1, 2, 4]

/**
 * Returns the end of the frame at `at`, or −1 if there is no complete frame. Depending on its version, Node.js accepts a
 * truncated frame and ignores the bytes after the first one. Java rejects both.
 */
export function zstdFrameEnd(bytes: Buffer, at: number): number {
  if (bytes.length - at < 8) return -1
  const magic = bytes.readUInt32LE(at)
  let end = -1
  if (magic === MAGIC) end = dataFrameEnd(bytes, at)
  else if ((magic & ~15) === SKIPPABLE_MAGIC) end = at + 8 + bytes.readUInt32LE(at + 4)
  return end > bytes.length ? -1 : end
}

function dataFrameEnd(bytes: Buffer, at: number): number {
  const descriptor = bytes[at + 4]!
  const singleSegment = (descriptor >> 5) & 1
  const sizeBytes = descriptor >> 6 === 0 ? singleSegment : 1 << (descriptor >> 6)
  const checksumBytes = descriptor & 4
  let next = at + 6 - singleSegment + DICTIONARY_BYTES[descriptor & 3]! + sizeBytes
  while (next + 3 <= bytes.length) {
    const header = bytes.readUIntLE(next, 3)
    next += 3 + (((header >> 1) & 3) === RLE_BLOCK ? 1 : header >> 3)
    if ((header & 1) !== 0) return next + checksumBytes
  }
  return -1
}
