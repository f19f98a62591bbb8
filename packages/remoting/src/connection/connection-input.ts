import { RingQueue } from '@apogee/base'
import { type Frame, FrameScanner } from '@apogee/protocol'
import type { ConnectionLimits } from '../options.ts'
import type { OutputChunk } from './output-chunk.ts'
import type { OutputPool } from './output-pool.ts'

/**
 * Bytes counted for each waiting chunk on top of its contents. Without them, the many chunks of a peer that sends single
 * bytes would take memory that nobody counts.
 */
const CHUNK_OVERHEAD = 256

/**
 * Copies of lent input up to this size have memory of their own. Larger ones lie in memory of the pool, which is free again
 * once they are handled.
 */
const SMALL_COPY = 32 * 1024

/**
 * The received bytes of one connection that are not handled yet. The scanner holds one chunk at a time; the others wait
 * here with their arrival times. So a frame has the arrival time of the chunk that completed it.
 */
export class ConnectionInput {
  readonly scanner: FrameScanner
  /** When the chunk in the scanner arrived. */
  arrivedMs: number
  /** A frame that was scanned but not handled, because the connection was paused. It is the next one to handle. */
  held: Frame | null = null
  /** Whether the connection is in the round-robin queue of `Inbound`. */
  queued = false
  /** Number of whole frames received. */
  frames = 0
  /** When the incomplete frame in the scanner began, or when reading last resumed; −1 when there is no incomplete frame. */
  partialSinceMs = -1
  private readonly chunks = new RingQueue<Buffer>(2)
  private readonly times = new RingQueue<number>(2)
  private waitingBytes = 0
  /** For each waiting chunk, the pooled memory that it lies in; null when it has memory of its own. */
  private readonly copies = new RingQueue<OutputChunk | null>(2)
  /** The pooled memory of the chunk in the scanner. */
  private scanned: OutputChunk | null = null
  /** The pooled memory of earlier chunks. The frame that is being handled may still lie in it. */
  private spent: OutputChunk[] = []
  private readonly pool: OutputPool

  constructor(limits: ConnectionLimits, pool: OutputPool, nowMs: number) {
    this.pool = pool
    this.scanner = new FrameScanner({
      frameMax: limits.frameSizeMax,
      headerMax: limits.headerSizeMax,
      pieces: pool,
    })
    this.arrivedMs = nowMs
  }

  get bytes(): number {
    return this.scanner.buffered + this.waitingBytes + (this.held === null ? 0 : this.held.size)
  }

  /** Memory taken by the input that is not handled yet: at least `bytes`. */
  get memory(): number {
    return this.scanner.memory + this.waitingBytes + (this.held === null ? 0 : this.held.size)
  }

  /** Bytes that wait for their turn to be handled, not for the rest of their frame. */
  get backlogBytes(): number {
    return this.waitingBytes
  }

  /** Gives a chunk straight to the scanner. Allowed only while the scanner holds no more than part of a frame. */
  push(chunk: Buffer, nowMs: number): void {
    this.arrivedMs = nowMs
    this.scanner.push(chunk)
    if (this.scanned !== null) this.spent.push(this.scanned)
    this.scanned = null
  }

  /** Lets bytes wait behind earlier ones. `lent`: their buffer is reused after this call, so they are copied. */
  wait(bytes: Buffer, lent: boolean, nowMs: number): void {
    const copy = lent && bytes.length > SMALL_COPY ? this.pool.take(bytes.length) : null
    if (copy !== null) {
      bytes.copy(copy.buffer)
      this.chunks.push(copy.buffer.subarray(0, bytes.length))
    } else this.chunks.push(lent ? Buffer.from(bytes) : bytes)
    this.copies.push(copy)
    this.times.push(nowMs)
    this.waitingBytes += waitingSize(bytes, copy)
  }

  /** Gives the scanner its next chunk; false when there is none. */
  advance(): boolean {
    const chunk = this.chunks.shift()
    if (chunk === undefined) return false
    const copy = this.copies.shift()!
    this.waitingBytes -= waitingSize(chunk, copy)
    this.push(chunk, this.times.shift()!)
    this.scanned = copy
    return true
  }

  /** Releases the pooled memory of handled frames. Not allowed while one is being handled: it may lie in that memory. */
  release(): void {
    if (this.held !== null) return
    if (this.scanned !== null && this.scanner.unread === 0) {
      this.scanner.keep()
      this.spent.push(this.scanned)
      this.scanned = null
    }
    if (this.spent.length === 0) return
    for (const copy of this.spent) copy.release()
    this.spent.length = 0
  }

  /** Copies the unread rest of a lent chunk, whose buffer is about to be reused. */
  copyRemainder(): void {
    this.scanner.keep()
  }

  /** Memory taken by an incomplete frame. */
  get partialMemory(): number {
    return this.partialSinceMs < 0 ? 0 : this.scanner.memory
  }

  /** Drops all input, because the connection is gone. */
  clear(): void {
    this.scanner.drop()
    this.partialSinceMs = -1
    while (this.chunks.shift() !== undefined) {
      this.times.shift()
      this.copies.shift()?.release()
    }
    this.waitingBytes = 0
    this.held = null
    this.release()
  }
}

function waitingSize(chunk: Buffer, copy: OutputChunk | null): number {
  return (copy?.buffer.length ?? chunk.length) + CHUNK_OVERHEAD
}
