import { assert } from '@apogee/base'
import { inspectRecord, MessageSysFlag, RECORD_OK, RecordView } from '@apogee/protocol'
import type { ConsumeQueues } from '../consume-queue/consume-queues.ts'

/** Bytes [start, start + used) of the log in memory: whole records only. */
export class TailChunk {
  readonly buffer: Buffer
  start = 0
  used = 0

  constructor(size: number) {
    this.buffer = Buffer.allocUnsafeSlow(size)
  }

  get end(): number {
    return this.start + this.used
  }
}

/**
 * The newest part of the log in memory. Records are encoded into it, written to disk from it, dispatched from it, and
 * read from it until its space is needed. The chunks are in log order. Between two chunks there is either no gap or the
 * unused end of a file, behind the blank record.
 */
export class Tail {
  /** Memory (bytes) above which chunks are given back once they are written and dispatched. */
  private readonly keepBytes: number
  private readonly chunkSize: number
  private readonly chunks: TailChunk[] = []
  private readonly spare: TailChunk[] = []
  private bytes = 0
  /** The next record begins a chunk of its own. */
  private isChunkOver = false

  constructor(chunkSize: number, keepBytes: number) {
    this.chunkSize = chunkSize
    this.keepBytes = keepBytes
  }

  /** Returns the oldest offset in memory, or `fallback` when the tail is empty. */
  startOr(fallback: number): number {
    return this.chunks.length === 0 ? fallback : this.chunks[0]!.start
  }

  last(): TailChunk | null {
    return this.chunks.length === 0 ? null : this.chunks[this.chunks.length - 1]!
  }

  /**
   * Returns a chunk with room for `size` bytes at log offset `at`, the end of the tail. Chunks that end at or below
   * `releasable` may be dropped to make room.
   */
  room(at: number, size: number, releasable: number): TailChunk {
    const last = this.last()
    const isFit = last !== null && last.end === at && last.buffer.length - last.used >= size
    if (isFit && !this.isChunkOver) return last
    this.isChunkOver = false
    this.release(releasable)
    const chunk =
      size > this.chunkSize
        ? new TailChunk(size)
        : (this.spare.pop() ?? new TailChunk(this.chunkSize))
    chunk.start = at
    chunk.used = 0
    assert(last === null || last.end <= at, 'tail goes backwards', at)
    this.chunks.push(chunk)
    this.bytes += chunk.buffer.length
    return chunk
  }

  /** The file of the newest chunk is full: a blank record of 8 bytes may end exactly where the next file begins. */
  endChunk(): void {
    this.isChunkOver = true
  }

  /** Returns the chunk that holds `offset`, or else the first one behind it; `null` when there is none. */
  find(offset: number): TailChunk | null {
    const index = this.indexOf(offset)
    return index < this.chunks.length ? this.chunks[index]! : null
  }

  /** Returns the chunk that holds `offset`, or `null`. */
  holding(offset: number): TailChunk | null {
    if (offset < this.startOr(0)) return null
    const chunk = this.find(offset)
    return chunk !== null && chunk.start <= offset ? chunk : null
  }

  /**
   * Fills `into` with views of [from, to) for one write, and returns the offset where they end. Stops at a gap, and
   * before a chunk with which the views would exceed `bytesMax`, so that they end between two records. The first chunk is
   * always taken.
   */
  views(from: number, to: number, bytesMax: number, into: Uint8Array[]): number {
    into.length = 0
    let at = from
    for (let i = this.indexOf(from); i < this.chunks.length && at < to; i++) {
      const chunk = this.chunks[i]!
      if (chunk.start > at) break
      const end = Math.min(chunk.end, to)
      if (at > from && end - from > bytesMax) break
      into.push(chunk.buffer.subarray(at - chunk.start, end - chunk.start))
      at = end
    }
    return at
  }

  /**
   * Calls `visit` for each record in [from, to), oldest first. Used only when records are removed from the end of the
   * log.
   */
  eachRecord(
    from: number,
    to: number,
    visit: (topic: string, queueId: number, queueOffset: number, sysFlag: number) => void,
  ): void {
    const view = new RecordView()
    let chunk = this.find(from)
    for (let at = from; chunk !== null && at < to; chunk = this.find(at)) {
      at = Math.max(at, chunk.start)
      while (at < chunk.end) {
        const status = inspectRecord(chunk.buffer, at - chunk.start, chunk.used, view)
        if (status === RECORD_OK) {
          const topic = chunk.buffer.toString('utf8', view.topicStart, view.topicEnd)
          visit(topic, view.queueId, view.queueOffset, view.sysFlag)
        }
        at += view.totalSize
      }
    }
  }

  /** Drops everything from `offset` on. */
  rewind(offset: number): void {
    for (let last = this.last(); last !== null && last.end > offset; last = this.last()) {
      if (last.start < offset) {
        last.used = offset - last.start
        return
      }
      this.chunks.pop()
      this.recycle(last)
    }
  }

  private release(below: number): void {
    while (this.bytes + this.chunkSize > this.keepBytes && this.chunks.length > 1) {
      const first = this.chunks[0]!
      if (first.end > below) return
      this.chunks.shift()
      this.recycle(first)
    }
  }

  private recycle(chunk: TailChunk): void {
    this.bytes -= chunk.buffer.length
    if (chunk.buffer.length === this.chunkSize && this.spare.length < 2) this.spare.push(chunk)
  }

  /** Returns the index of the first chunk that ends above `offset`. */
  private indexOf(offset: number): number {
    let low = 0
    let high = this.chunks.length
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.chunks[middle]!.end > offset) high = middle
      else low = middle + 1
    }
    return low
  }
}

/**
 * Gives back the queue offsets of the records in [from, to), which are being removed from the log: the next messages get
 * them.
 */
export function rollBackOffsets(tail: Tail, queues: ConsumeQueues, from: number, to: number): void {
  tail.eachRecord(from, to, (topic, queueId, queueOffset, sysFlag) => {
    if ((sysFlag & MessageSysFlag.TRANSACTION_PREPARED) !== 0) return
    const queue = queues.queue(topic, queueId)
    queue.nextOffset = Math.min(queue.nextOffset, queueOffset)
  })
}
