const SLOTS_MIN = 256
const SLOTS_MAX = 65_536
/** Longer texts are no names, and do not stay in the table. */
const TEXT_SIZE_MAX = 256

/**
 * Finds strings by their UTF-8 bytes. The same few topics and groups come again and again, and a lookup is cheaper than
 * creating the string. The table is direct-mapped: each text has exactly one slot, and a text with the same slot replaces
 * it. The table grows when texts keep replacing each other, as those of thousands of topics do.
 */
export class InternedText {
  private names: string[] = new Array<string>(SLOTS_MIN).fill('')
  private misses = 0
  private readonly slotsMax: number

  constructor(slotsMax: number = SLOTS_MAX) {
    this.slotsMax = slotsMax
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
    if (this.names.length < this.slotsMax && ++this.misses > this.names.length) {
      this.names = new Array<string>(this.names.length * 4).fill('')
      this.misses = 0
    }
    return name
  }
}

function same(name: string, buffer: Uint8Array, start: number, end: number): boolean {
  if (name.length !== end - start) return false
  for (let i = 0; i < name.length; i++) if (name.charCodeAt(i) !== buffer[start + i]) return false
  return true
}
