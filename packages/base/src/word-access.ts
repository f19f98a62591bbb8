const TWO_TO_32 = 0x1_0000_0000
const NO_BYTES = new Uint8Array(0)

/** Returns a view that reads and writes `bytes` by words. V8 compiles an access to a bounds check and one instruction. */
export function wordsOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}

/**
 * Gives word access to buffers that come without a view. A new view costs far more than an access, and consecutive
 * messages mostly lie in one buffer, so the view of the last buffer is reused. That buffer stays in memory until the next.
 */
export class WordCache {
  private bytes: Uint8Array = NO_BYTES
  private words: DataView = wordsOf(NO_BYTES)

  of(bytes: Uint8Array): DataView {
    if (bytes !== this.bytes) {
      this.bytes = bytes
      this.words = wordsOf(bytes)
    }
    return this.words
  }
}

/** Reads a big-endian int64 like `readInt64`. */
export function getInt64(words: DataView, at: number): number {
  return words.getInt32(at) * TWO_TO_32 + words.getUint32(at + 4)
}

/** Writes a safe integer as a big-endian int64. */
export function setInt64(words: DataView, at: number, value: number): void {
  // Without `| 0`, the first value beyond 32 bits would make V8 call the setter instead of inlining it, for good.
  words.setInt32(at, Math.floor(value / TWO_TO_32) | 0)
  words.setInt32(at + 4, value | 0)
}

/** Returns the position of the first `byte` in [start, end), or `end`. Tests four bytes at a time. */
export function findByte(words: DataView, start: number, end: number, byte: number): number {
  const pattern = Math.imul(byte, 0x01010101)
  let at = start
  for (; at + 4 <= end; at += 4) {
    // Equal bytes become zero. The subtraction then sets the top bit of the lowest zero byte, and of no byte below it.
    const word = words.getInt32(at, true) ^ pattern
    const zeros = (word - 0x01010101) & ~word & 0x80808080
    if (zeros !== 0) return at + ((31 - Math.clz32(zeros & -zeros)) >> 3)
  }
  while (at < end && words.getUint8(at) !== byte) at++
  return at
}
