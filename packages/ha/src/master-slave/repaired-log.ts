import { readInt32, readInt64 } from '@apogee/base'
import type { DiskError } from '@apogee/env'
import { RECORD_BLANK_MIN_SIZE, RECORD_PHYSICAL_OFFSET } from '@apogee/protocol'
import { HEAD_SIZE, type LogReplication, type ReplicaWriter } from '@apogee/store'
import { LogRecords } from '../raft/log-records.ts'
import type { Fetched } from './next-record.ts'

type ReadDone = (error: DiskError | null, bytesRead: number) => void

/**
 * A log with some damaged records, which reads as if they were whole: their bytes come from a copy. The log itself stays as
 * it is.
 */
export class RepairedLog implements LogReplication {
  private readonly log: LogReplication
  private readonly records: LogRecords
  /** The other log's bytes where one of the logs is damaged, by offset. The store verifies them before it uses them. */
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
  async repair(offset: number, fetched: Fetched): Promise<boolean> {
    const copy = fetched.bytes
    // The other log may have been repaired since the last fetch.
    const isNew = copy.length > 0 && !this.copies.get(offset)?.equals(copy)
    if (!isNew || offset + copy.length > this.appended) return false
    if (!(await this.isDamage(offset, fetched))) return false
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

  private async isDamage(offset: number, { bytes, kind }: Fetched): Promise<boolean> {
    const end = offset + bytes.length
    // The next comparison then shows whether the records behind the damage are the same.
    if (kind === 'damage' && (end === this.appended || (await this.sizeAt(end)) > 0)) return true
    if (kind === 'padding') {
      const marker = bytes.subarray(0, RECORD_BLANK_MIN_SIZE)
      if (marker.equals(await this.bytesAt(offset, marker.length))) return true
    }
    return await this.records.isDamage(LogRecords.printOf(offset, bytes))
  }

  /** Returns the size of the record at `offset`; 0 when none begins there. */
  private async sizeAt(offset: number): Promise<number> {
    const head = await this.bytesAt(offset, HEAD_SIZE)
    const isRecord = head.length === HEAD_SIZE && readInt64(head, RECORD_PHYSICAL_OFFSET) === offset
    return isRecord ? readInt32(head, 0) : 0
  }

  private bytesAt(offset: number, sizeMax: number): Promise<Buffer> {
    const bytes = Buffer.alloc(sizeMax)
    return new Promise((resolve) => {
      this.read(offset, bytes, 0, sizeMax, (error, bytesRead) => {
        resolve(bytes.subarray(0, error === null ? bytesRead : 0))
      })
    })
  }
}
