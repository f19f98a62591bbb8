import { assert, readInt32, setInt64, wordsOf } from '@apogee/base'
import { ENTRY_SIZE } from './layout.ts'

const CHUNK_ENTRIES = 3276
const CHUNK_SIZE = CHUNK_ENTRIES * ENTRY_SIZE

/** Entries that are not yet synced, in their disk form: from `start` on, in chunks of 64 KB. */
export class RecentEntries {
  /** The first entry held. */
  start: number
  /** The number behind the last entry held. */
  end: number
  private chunks: Buffer[] = []
  private firstChunk: number
  /** The chunk that takes the next entry. */
  private last: DataView | null = null

  constructor(start: number) {
    this.start = start
    this.end = start
    this.firstChunk = Math.floor(start / CHUNK_ENTRIES)
  }

  get bytes(): number {
    return (this.end - this.start) * ENTRY_SIZE
  }

  holds(entry: number): boolean {
    return entry >= this.start && entry < this.end
  }

  append(keyHash: number, physicalOffset: number, seconds: number, previous: number): void {
    const inChunk = this.end % CHUNK_ENTRIES
    let chunk = this.last
    if (chunk === null || inChunk === 0) {
      this.chunks.push(Buffer.allocUnsafeSlow(CHUNK_SIZE))
      chunk = wordsOf(this.chunks.at(-1)!)
      this.last = chunk
    }
    const at = inChunk * ENTRY_SIZE
    chunk.setInt32(at, keyHash)
    setInt64(chunk, at + 4, physicalOffset)
    chunk.setInt32(at + 12, seconds)
    chunk.setInt32(at + 16, previous)
    this.end++
  }

  /** Returns the chunk that contains `entry`, which starts at its byte `positionOf(entry)`. */
  chunkOf(entry: number): Buffer {
    assert(this.holds(entry), 'entry not in memory', entry, this.start)
    return this.chunks[Math.floor(entry / CHUNK_ENTRIES) - this.firstChunk]!
  }

  positionOf(entry: number): number {
    return (entry % CHUNK_ENTRIES) * ENTRY_SIZE
  }

  /**
   * Follows the chain that begins with `entry` to its newest entry below `limit`. Returns 0 when the chain leaves this
   * memory before.
   */
  newestBelow(limit: number, entry: number): number {
    let at = entry
    while (at >= limit) {
      if (!this.holds(at)) return 0
      const previous = readInt32(this.chunkOf(at), this.positionOf(at) + 16)
      at = previous < at ? previous : 0
    }
    return at
  }

  /** Copies entries of [from, to) into `into`, as many as fit. Returns how many. */
  copy(from: number, to: number, into: Buffer): number {
    const count = Math.min(to - from, Math.floor(into.length / ENTRY_SIZE))
    let done = 0
    while (done < count) {
      const entry = from + done
      const at = this.positionOf(entry)
      const part = Math.min(count - done, CHUNK_ENTRIES - (entry % CHUNK_ENTRIES))
      this.chunkOf(entry).copy(into, done * ENTRY_SIZE, at, at + part * ENTRY_SIZE)
      done += part
    }
    return count
  }

  /** Drops all entries; the next one gets the number `start`. */
  restart(start: number): void {
    this.start = start
    this.end = start
    this.chunks = []
    this.firstChunk = Math.floor(start / CHUNK_ENTRIES)
    this.last = null
  }

  /** Drops the entries below `entry`. */
  dropBelow(entry: number): void {
    this.start = entry
    const keep = Math.floor(entry / CHUNK_ENTRIES)
    this.chunks.splice(0, keep - this.firstChunk)
    this.firstChunk = keep
    if (this.chunks.length === 0) this.last = null
  }
}
