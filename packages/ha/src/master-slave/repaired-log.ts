import { readInt32, readInt64 } from '@apogee/base'
import type { DiskError } from '@apogee/env'
import { RECORD_PHYSICAL_OFFSET } from '@apogee/protocol'
import type { LogReplication, ReplicaWriter } from '@apogee/store'
import { LogRecords } from '../raft/log-records.ts'

/** The beginning of a record, up to its physical offset. */
const HEAD_SIZE = RECORD_PHYSICAL_OFFSET + 8

type ReadDone = (error: DiskError | null, bytesRead: number) => void

/**
 * A log with some damaged records, which reads as if they were whole: their bytes come from a copy. The log itself stays as
 * it is.
 */
export class RepairedLog implements LogReplication {
  private readonly log: LogReplication
  private readonly records: LogRecords
  /** Whole copies of damaged records, by offset. */
  readonly copies: Map<number, Buffer> = new Map()

  constructor(log: LogReplication) {
    this.log = log
    this.records = new LogRecords(log)
  }

  get fileSize(): number {
    return this.log.fileSize
  }

  get minOffset(): number {
    return this.log.minOffset
  }

  get appended(): number {
    return this.log.appended
  }

  get written(): number {
    return this.log.written
  }

  get flushed(): number {
    return this.log.flushed
  }

  get stored(): number {
    return this.log.stored
  }

  get replica(): ReplicaWriter {
    return this.log.replica
  }

  /**
   * Takes the record that another log has at `offset`, where the two logs begin to differ. Resolves to false when the
   * record here is another one, and not the same one damaged.
   */
  async repair(offset: number, copy: Buffer): Promise<boolean> {
    const isNew = copy.length > 0 && !this.copies.has(offset)
    if (!isNew || offset + copy.length > this.appended) return false
    if (!(await this.records.isDamage(LogRecords.printOf(offset, copy)))) return false
    this.copies.set(offset, copy)
    return true
  }

  awaitsRepair(from: number, to: number): boolean {
    return this.log.awaitsRepair?.(from, to) ?? false
  }

  onProgress(listener: () => void): () => void {
    return this.log.onProgress(listener)
  }

  read(offset: number, into: Buffer, at: number, length: number, done: ReadDone): void {
    this.log.read(offset, into, at, length, (error, bytesRead) => {
      for (const [from, copy] of this.copies) {
        const start = Math.max(from, offset)
        const end = Math.min(from + copy.length, offset + bytesRead)
        if (start < end) copy.copy(into, at + start - offset, start - from, end - from)
      }
      done(error, bytesRead)
    })
  }

  /** The log's own answer is a damaged record if there is one before `offset`: goes on behind that. */
  async boundaryAtOrBelow(offset: number): Promise<number> {
    let boundary = await this.log.boundaryAtOrBelow(offset)
    for (;;) {
      const size = this.copies.get(boundary)?.length ?? (await this.sizeAt(boundary))
      if (size <= 0 || boundary + size > offset) return boundary
      boundary += size
    }
  }

  requireReplicas(timeoutMs: number): void {
    this.log.requireReplicas(timeoutMs)
  }

  setReplicated(offset: number, available: boolean): void {
    this.log.setReplicated(offset, available)
  }

  retainFrom(offset: number): void {
    this.log.retainFrom(offset)
  }

  /** Returns the size of the record at `offset`; 0 when none begins there. */
  private sizeAt(offset: number): Promise<number> {
    const head = Buffer.alloc(HEAD_SIZE)
    return new Promise((resolve) => {
      this.read(offset, head, 0, HEAD_SIZE, (error, bytesRead) => {
        const isRead = error === null && bytesRead === HEAD_SIZE
        const isRecord = isRead && readInt64(head, RECORD_PHYSICAL_OFFSET) === offset
        resolve(isRecord ? readInt32(head, 0) : 0)
      })
    })
  }
}
