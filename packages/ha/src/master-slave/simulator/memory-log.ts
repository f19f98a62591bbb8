import type { Prng } from '@apogee/base'
import { type Clock, type DiskError, DiskFailure } from '@apogee/env'
import {
  type LogReplication,
  REPLICA_GAP,
  REPLICA_MALFORMED,
  REPLICA_OK,
  REPLICA_UNAVAILABLE,
  type ReplicaStatus,
  type ReplicaWriter,
} from '@apogee/store'
import { MemoryAcks } from './memory-acks.ts'
import {
  BLANK_MIN,
  isBlank,
  type MemoryPlatter,
  recordSize,
  writeBlank,
  writeRecord,
} from './memory-platter.ts'

export interface MemoryLogOptions {
  sync: boolean
  /** A slave's log is full when more bytes than this are not written yet. */
  pendingMax: number
}

const SPACE_PROBE_MS = 15

/**
 * A log without files, fast enough for simulations of thousands of seeds. It performs one
 * write at a time, and then its sync.
 */
export class MemoryLog implements LogReplication {
  readonly replica: ReplicaWriter
  readonly acks: MemoryAcks
  appended: number
  /** Argument of the last `retainFrom`: retention keeps the log from here on. */
  retainedFrom: number = Number.POSITIVE_INFINITY
  /** The device is full: nothing is accepted. */
  refusing = false
  readonly options: MemoryLogOptions
  readonly platter: MemoryPlatter
  private readonly clock: Clock
  private readonly prng: Prng
  private readonly listeners = new Set<() => void>()
  private busy = false
  private flushing = false
  private closed = false

  constructor(
    platter: MemoryPlatter,
    options: MemoryLogOptions,
    deps: { clock: Clock; prng: Prng },
  ) {
    this.platter = platter
    this.options = options
    this.clock = deps.clock
    this.prng = deps.prng
    this.appended = platter.written
    this.acks = new MemoryAcks(deps.clock)
    this.replica = new MemoryReplica(this)
    // Under SYNC_FLUSH, what recovery finds is synced before it counts as stored.
    if (options.sync) platter.flushed = platter.written
    this.acks.moved(this.written, this.stored)
    if (this.flushed < this.written) this.flushSoon()
  }

  get fileSize(): number {
    return this.platter.fileSize
  }

  get minOffset(): number {
    return this.platter.start
  }

  get written(): number {
    return this.platter.written
  }

  get flushed(): number {
    return this.platter.flushed
  }

  get stored(): number {
    return this.options.sync ? this.flushed : this.written
  }

  get isClosed(): boolean {
    return this.closed
  }

  onProgress(listener: () => void): () => void {
    this.listeners.add(listener)
    return () => this.listeners.delete(listener)
  }

  read(
    offset: number,
    into: Buffer,
    at: number,
    length: number,
    done: (error: DiskError | null, bytesRead: number) => void,
  ): void {
    const answer = (): void => this.readNow(offset, into, at, length, done)
    // Some reads find their bytes in memory, others wait for the disk.
    if (this.prng.below(3) > 0) answer()
    else this.later(0.05, 0.5, answer)
  }

  protected readNow(
    offset: number,
    into: Buffer,
    at: number,
    length: number,
    done: (error: DiskError | null, bytesRead: number) => void,
  ): void {
    const { platter } = this
    const { start, written } = platter
    if (offset < start || offset > written) {
      return done(new DiskFailure('ENOENT', 'read', String(offset)), 0)
    }
    const end = Math.min(offset + length, written, platter.fileEnd(offset))
    if (end > offset) platter.bytes.copy(into, at, offset, end)
    done(null, Math.max(0, end - offset))
  }

  boundaryAtOrBelow(offset: number): Promise<number> {
    let at = this.platter.start
    while (at < this.appended) {
      const size = recordSize(
        this.platter.bytes,
        at,
        this.appended - at,
        this.platter.fileEnd(at),
        false,
      )
      if (size <= 0 || at + size > offset) break
      at += size
    }
    return Promise.resolve(at)
  }

  requireReplicas(timeoutMs: number): void {
    this.acks.requireReplicas(timeoutMs)
  }

  setReplicated(offset: number, available: boolean): void {
    this.acks.setReplicated(offset, available)
  }

  retainFrom(offset: number): void {
    this.retainedFrom = offset
  }

  /** Appends a master's record. Returns where it begins and ends, or null when the log refuses it. */
  append(
    size: number,
    id: number,
    waits: boolean,
    answer: (outcome: number) => void,
  ): { offset: number; end: number } | null {
    if (this.closed || this.refusing) return null
    const { platter } = this
    const fileEnd = platter.fileEnd(this.appended)
    platter.reserve(fileEnd + platter.fileSize)
    if (this.appended + size + BLANK_MIN > fileEnd) {
      writeBlank(platter.bytes, this.appended, fileEnd - this.appended)
      this.appended = fileEnd
    }
    const offset = this.appended
    writeRecord(platter.bytes, offset, size, id)
    this.appended = offset + size
    this.replica.reset()
    this.acks.push(this.appended, waits, answer)
    this.startWrite()
    return { offset, end: this.appended }
  }

  /** Deletes the first file if retention may. Returns whether it did. */
  retain(): boolean {
    const end = this.platter.fileEnd(this.platter.start)
    if (end > Math.min(this.retainedFrom, this.flushed) || end >= this.appended) return false
    this.platter.start = end
    this.progress()
    return true
  }

  /** Starts to write what was appended, unless a write is in progress. */
  startWrite(): void {
    const { platter } = this
    if (this.busy || this.closed || platter.written === this.appended) return
    this.busy = true
    const target = this.appended
    platter.writing = target
    this.later(0.02, 0.3, () => {
      platter.writing = 0
      if (platter.full) return this.takeBack()
      platter.written = target
      this.progress()
      if (!this.options.sync) {
        this.busy = false
        this.flushSoon()
        return this.startWrite()
      }
      this.later(0.3, 3, () => {
        this.busy = false
        platter.flushed = Math.max(platter.flushed, target)
        this.progress()
        this.startWrite()
      })
    })
  }

  /** Waits for the writes in progress, then makes everything durable. */
  close(done: () => void): void {
    this.closed = true
    this.acks.stop()
    const wait = (): void => {
      if (this.busy || this.flushing) {
        this.clock.after(0.5, wait)
        return
      }
      this.platter.flushed = this.platter.written
      done()
    }
    wait()
  }

  progress(): void {
    this.acks.moved(this.written, this.stored)
    for (const listener of this.listeners) listener()
  }

  private flushSoon(): void {
    if (this.flushing) return
    this.flushing = true
    const target = this.platter.written
    // Most of this is the time between two syncs, which does not depend on how slow the disk is.
    this.clock.after(10 + this.prng.below(140), () => {
      this.flushing = false
      this.platter.flushed = Math.max(this.platter.flushed, target)
      this.progress()
      if (this.platter.flushed < this.platter.written && !this.closed) this.flushSoon()
    })
  }

  /** The device is full: drops what was not written, and accepts nothing until there is space. */
  private takeBack(): void {
    this.busy = false
    this.refusing = true
    this.appended = this.platter.written
    this.replica.reset()
    const probe = (): void => {
      if (this.closed) return
      if (this.platter.full) {
        this.clock.after(SPACE_PROBE_MS, probe)
        return
      }
      this.refusing = false
      this.progress()
    }
    this.clock.after(SPACE_PROBE_MS, probe)
    this.progress()
  }

  private later(fromMs: number, toMs: number, task: () => void): void {
    const ms = fromMs + ((toMs - fromMs) * this.prng.below(1001)) / 1000
    this.clock.after(ms * this.platter.slowness, task)
  }
}

/** Takes a master's bytes into a log in memory, record by record. */
class MemoryReplica implements ReplicaWriter {
  private readonly log: MemoryLog
  /**
   * End of the bytes that have arrived: inside a record that is not complete, or in the rest
   * of a file behind a blank record.
   */
  private at: number

  constructor(log: MemoryLog) {
    this.log = log
    this.at = log.appended
  }

  get received(): number {
    return this.at
  }

  get full(): boolean {
    return this.log.appended - this.log.written > this.log.options.pendingMax
  }

  append(offset: number, bytes: Buffer, verify: boolean): ReplicaStatus {
    const { log } = this
    if (log.isClosed || log.refusing) return REPLICA_UNAVAILABLE
    // Behind a blank record the master may send the rest of the file, or go on with the next file at once.
    const isNextFile = this.at < log.appended && offset === log.appended
    if (offset !== this.at && !isNextFile) return REPLICA_GAP
    const { platter } = log
    platter.reserve(offset + bytes.length + platter.fileSize)
    bytes.copy(platter.bytes, offset)
    this.at = offset + bytes.length
    const rest = Math.min(this.at, log.appended)
    if (rest > offset) platter.bytes.fill(0, offset, rest)
    const status = this.take(verify)
    log.startWrite()
    return status
  }

  reset(): void {
    this.at = this.log.appended
  }

  startAt(offset: number): void {
    const { platter } = this.log
    platter.reserve(offset + platter.fileSize)
    platter.start = platter.written = platter.flushed = offset
    this.log.appended = this.at = offset
    this.log.progress()
  }

  private take(verify: boolean): ReplicaStatus {
    const { log } = this
    const { platter } = log
    while (log.appended < this.at) {
      const from = log.appended
      const fileEnd = platter.fileEnd(from)
      const size = recordSize(platter.bytes, from, this.at - from, fileEnd, verify)
      if (size === 0) return REPLICA_OK
      if (size < 0) {
        this.at = from
        return REPLICA_MALFORMED
      }
      log.appended = from + size
      if (isBlank(platter.bytes, from)) {
        platter.bytes.fill(0, from + BLANK_MIN, fileEnd)
      }
    }
    return REPLICA_OK
  }
}
