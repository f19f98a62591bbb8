import { copyBytes } from './bytes.ts'

const TWO_TO_32 = 0x1_0000_0000
const NO_BYTES = new Uint8Array(0)
/** Longer ranges are copied faster by a native call. */
const WORD_COPY_MAX = 256

type View = Readonly<{
  bytes: Uint8Array
  memory: ArrayBufferLike
  offset: number
  words: DataView
}>
const EMPTY_VIEW: View = {
  bytes: NO_BYTES,
  memory: NO_BYTES.buffer,
  offset: 0,
  words: wordsOf(NO_BYTES),
}

/** Returns a view that reads and writes `bytes` by words. V8 compiles an access to a bounds check and one instruction. */
export function wordsOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}

/** All caches share the newest view, because each socket read passes through several of them. */
let newest = EMPTY_VIEW

function viewOf(bytes: Uint8Array): View {
  if (bytes === newest.bytes) return newest
  const { buffer: memory, byteOffset: offset } = bytes
  newest = { bytes, memory, offset, words: new DataView(memory, offset, bytes.length) }
  return newest
}

/**
 * Gives word access to buffers that come without a view. A new view costs far more than an access, and consecutive
 * messages mostly lie in one buffer, so the view of the last buffer is reused. That buffer stays in memory until the next.
 */
export class WordCache {
  private view = EMPTY_VIEW

  of(bytes: Uint8Array): DataView {
    if (bytes !== this.view.bytes) this.view = viewOf(bytes)
    return this.view.words
  }

  /** A faster `bytes.subarray`. The range is not clamped, so it must lie within `bytes`. */
  range(bytes: Uint8Array, start: number, end: number): Uint8Array {
    this.of(bytes)
    return new Uint8Array(this.view.memory, this.view.offset + start, end - start)
  }
}

/** Copies [start, end) of `source` to `at`, and returns the end of the copy. If both overlap, `at` must come first. */
export function copyWords(
  into: DataView,
  at: number,
  source: DataView,
  start: number,
  end: number,
): number {
  const size = end - start
  let i = 0
  // Doubles carry eight bytes exactly, except NaN, whose bits may change. Node 22 does not inline the BigInt accessors.
  for (; i + 8 <= size; i += 8) {
    const word = source.getFloat64(start + i, true)
    if (Number.isNaN(word)) break
    into.setFloat64(at + i, word, true)
  }
  for (; i + 4 <= size; i += 4) into.setInt32(at + i, source.getInt32(start + i, true), true)
  for (; i < size; i++) into.setUint8(at + i, source.getUint8(start + i))
  return at + size
}

/** A faster `copyBytes` for a caller that mostly copies between the same two buffers. */
export class WordCopier {
  private readonly targets = new WordCache()
  private readonly sources = new WordCache()

  copy(into: Uint8Array, at: number, source: Uint8Array, start: number, end: number): number {
    if (end - start > WORD_COPY_MAX) return copyBytes(into, at, source, start, end)
    return copyWords(this.targets.of(into), at, this.sources.of(source), start, end)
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
