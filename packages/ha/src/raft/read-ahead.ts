import type { DiskError } from '@apogee/env'
import type { Append } from '@apogee/raft'
import { readForCopy } from '@apogee/store'
import { FramePool } from './frame-pool.ts'
import type { NodeHost } from './node-host.ts'
import { encodeMessage, LOG_BYTES_AT, logBytesAt, seal } from './wire.ts'

const CHUNK_BYTES = 256 * 1024
/** One chunk is sent while the next is read. */
const CHUNKS_MAX = 2

/** Bytes of the log, at their place in the frame of an append. */
interface Chunk {
  readonly from: number
  readonly end: number
  readonly frame: Buffer
}

interface ReadAheadEvents {
  /** A read has ended, possibly before `fill` has returned. */
  read(): void
  /** The log cannot be read at `offset`. Null: there was no error, but no bytes came either. */
  failed(offset: number, error: DiskError | null): void
}

/** Reads the log for one follower. Reads stay large when frames are small, because each may wait long for the disk. */
export class ReadAhead {
  readonly memory: FramePool = new FramePool()
  private readonly host: Pick<NodeHost, 'logVersion' | 'replication'>
  private readonly events: ReadAheadEvents
  private readonly chunks: Chunk[] = []
  private isReading = false
  /** The end of the last successful read. */
  private readEnd = -1
  /** The end of the last frame. */
  private sentEnd = -1
  /** The `logVersion` of the chunks. */
  private version = -1

  constructor(host: ReadAhead['host'], events: ReadAheadEvents) {
    this.host = host
    this.events = events
  }

  /** Returns how many bytes at `offset` a frame can have. Drops the chunks that are of no use for that offset. */
  available(offset: number): number {
    const { chunks, host } = this
    // The follower may have rejected damaged bytes, which may since have been repaired or replaced by a hole.
    const isResend = offset < this.sentEnd
    if (isResend) this.sentEnd = -1
    for (let first = chunks[0]; first !== undefined; first = chunks[0]) {
      // After a truncation or a change of role, the bytes at this offset may be of another term than the append says.
      const isCurrent = this.version === host.logVersion && !isResend
      if (isCurrent && first.from <= offset && offset < first.end) return first.end - offset
      this.memory.release(chunks.shift()!.frame)
    }
    return 0
  }

  /** Starts to read more of the range [from, end), if there is room. Returns whether it did. */
  fill(from: number, end: number): boolean {
    const { chunks, host } = this
    const offset = this.available(from) > 0 ? chunks.at(-1)!.end : from
    if (this.isReading || chunks.length >= CHUNKS_MAX || offset >= end) return false
    const { logVersion } = host
    const length = Math.min(CHUNK_BYTES, end - offset)
    const frame = this.memory.acquire(LOG_BYTES_AT + length)
    if (offset !== this.readEnd) host.replication!.resumeAt?.(offset)
    this.isReading = true
    readForCopy(host.replication!, offset, frame, LOG_BYTES_AT, length, (error, bytesRead) => {
      this.isReading = false
      const hasFailed = error !== null || bytesRead === 0
      this.readEnd = hasFailed ? -1 : offset + bytesRead
      this.version = logVersion
      if (hasFailed) this.memory.release(frame)
      else chunks.push({ from: offset, end: offset + bytesRead, frame })
      if (hasFailed && logVersion === host.logVersion) this.events.failed(offset, error)
      else this.events.read()
    })
    return true
  }

  /** Returns the sealed frame of an append whose bytes are `available`. A whole chunk is not copied. */
  frameOf(append: Append): Buffer {
    const chunk = this.chunks[0]!
    const isWhole = append.length === chunk.end - chunk.from && append.members === null
    const inPlace = (size: number): Buffer => chunk.frame.subarray(0, size)
    const frame = encodeMessage(append, isWhole ? inPlace : this.memory.acquire)
    this.sentEnd = append.from + append.length
    if (isWhole) this.chunks.shift()
    else {
      const at = LOG_BYTES_AT + append.from - chunk.from
      chunk.frame.copy(frame, logBytesAt(append), at, at + append.length)
    }
    seal(frame)
    return frame
  }
}
