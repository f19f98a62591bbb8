/** Bytes of the log that are counted together. */
const CHUNK_BYTES = 16 * 1024 * 1024

interface Chunk {
  count: number
  readonly queueOffset: number
  readonly position: number
}

/**
 * Tells from where on the log and the timer queue are still needed: messages that wait are counted by the part of the log
 * in which they are. The answers can be a little too low, which only makes a later start read more.
 */
export class WaitingPlaces {
  /** By position of the chunk. Messages come in the order of the log, so the first key is the lowest. */
  private readonly chunks = new Map<number, Chunk>()
  private readonly fileSize: number

  /** `fileSize`: bytes of a file of the log. */
  constructor(fileSize: number) {
    this.fileSize = fileSize
  }

  /** The lowest queue offset that may wait; null when nothing waits. */
  get firstOffset(): number | null {
    return this.first()?.queueOffset ?? null
  }

  /** The lowest position in the log that may be needed; Infinity when nothing waits. */
  get firstPosition(): number {
    return this.first()?.position ?? Number.POSITIVE_INFINITY
  }

  /** Must be called in the order of the queue. */
  add(queueOffset: number, position: number): void {
    const start = this.chunkOf(position)
    const chunk = this.chunks.get(start)
    if (chunk === undefined) this.chunks.set(start, { count: 1, queueOffset, position })
    else chunk.count++
  }

  remove(position: number): void {
    const start = this.chunkOf(position)
    const chunk = this.chunks.get(start)
    if (chunk !== undefined && --chunk.count === 0) this.chunks.delete(start)
  }

  /** Returns where the chunk of a position begins. No chunk crosses two files, because files are deleted one by one. */
  private chunkOf(position: number): number {
    return position - ((position % this.fileSize) % CHUNK_BYTES)
  }

  private first(): Chunk | undefined {
    for (const chunk of this.chunks.values()) return chunk
    return undefined
  }
}
