import { WordCache } from './word-access.ts'

const cache = new WordCache()

/**
 * Returns `java.lang.String.hashCode` of a text, a signed 32-bit number. RocketMQ stores it as tagsCode and in the key
 * index.
 */
export function javaHash(text: string): number {
  let hash = 0
  for (let i = 0; i < text.length; i++) hash = (Math.imul(hash, 31) + text.charCodeAt(i)) | 0
  return hash
}

/**
 * Returns the same hash for text in UTF-8 bytes, continuing from `seed`. Works only for ASCII, which is all that hot
 * paths see. Returns `null` when a byte is not ASCII; the caller then decodes the text and uses `javaHash`.
 */
export function javaHashAscii(
  bytes: Uint8Array,
  start: number,
  end: number,
  seed = 0,
): number | null {
  const words = cache.of(bytes)
  let hash = seed
  let i = start
  // Four steps at once, with the powers of 31, so that only one multiplication waits for the one before.
  for (; i + 4 <= end; i += 4) {
    const word = words.getInt32(i)
    if ((word & 0x80808080) !== 0) return null
    const high = (word >> 24) * 31 ** 3 + ((word >> 16) & 0xff) * 31 ** 2
    hash = (Math.imul(hash, 31 ** 4) + high + ((word >> 8) & 0xff) * 31 + (word & 0xff)) | 0
  }
  for (; i < end; i++) {
    const byte = bytes[i]!
    if (byte > 0x7f) return null
    hash = (Math.imul(hash, 31) + byte) | 0
  }
  return hash
}
