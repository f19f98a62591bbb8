const SLOTS_MIN = 256
const SLOTS_MAX = 65_536
/** Longer texts are no names, and do not stay in the table. */
const TEXT_SIZE_MAX = 256
/** The hash of one in 2^SAMPLE_BITS texts is remembered, to tell new texts from those that were evicted. */
const SAMPLE_BITS = 4

/**
 * Finds strings by their UTF-8 bytes. The same few topics and groups come again and again, and a lookup is cheaper than
 * creating the string. The table is direct-mapped: each text has exactly one slot, and a text with the same slot replaces
 * it. The table grows when texts keep replacing each other, as those of thousands of topics do. Names that come and go
 * do not make it grow, because a larger table would only hold more unused names.
 */
export class InternedText {
  private names: string[] = new Array<string>(SLOTS_MIN).fill('')
  private misses = 0
  private readonly slotsMax: number
  private readonly sampled: Int32Array

  constructor(slotsMax: number = SLOTS_MAX) {
    this.slotsMax = slotsMax
    this.sampled = new Int32Array(slotsMax >> SAMPLE_BITS)
  }

  /** Returns the text in [start, end). Fast for ASCII, and names are always ASCII: TopicValidator allows nothing else. */
  at(buffer: Buffer, start: number, end: number): string {
    let hash = 0
    for (let i = start; i < end; i++) hash = (Math.imul(hash, 31) + buffer[i]!) | 0
    const slot = (hash ^ (hash >>> 15)) & (this.names.length - 1)
    const known = this.names[slot]!
    if (same(known, buffer, start, end)) return known
    const name = buffer.toString('utf8', start, end)
    if (name.length === end - start && name.length <= TEXT_SIZE_MAX) this.names[slot] = name
    if (this.names.length < this.slotsMax && this.countMiss(hash) > this.names.length) {
      this.names = new Array<string>(this.names.length * 4).fill('')
      this.misses = 0
    }
    return name
  }

  /** Returns an estimate of how far the misses of evicted texts outnumber those of new texts. */
  private countMiss(hash: number): number {
    const mixed = Math.imul(hash, 0x9e37_79b1 | 0)
    const slot = (mixed >>> 8) % this.sampled.length
    if (mixed >>> (32 - SAMPLE_BITS) === 0 && this.sampled[slot] !== hash) {
      this.sampled[slot] = hash
      this.misses = Math.max(0, this.misses - (2 << SAMPLE_BITS))
    }
    return ++this.misses
  }
}

function same(name: string, buffer: Uint8Array, start: number, end: number): boolean {
  if (name.length !== end - start) return false
  for (let i = 0; i < name.length; i++) if (name.charCodeAt(i) !== buffer[start + i]) return false
  return true
}
