import { asPromise, type DiskFile } from '@apogee/env'
import { RECORD_BLANK_MIN_SIZE, RECORD_MAGIC_BLANK, type RecordView } from '@apogee/protocol'
import { fileName } from '../consume-queue/layout.ts'
import type { Conversion } from './conversion.ts'
import type { ConversionState } from './conversion-state.ts'

const CHUNK_SIZE = 16 << 20

/**
 * Writes the new commit log, with one file for each old file, so that a record's offset does not depend on where a member's
 * log begins. While one chunk is filled, the previous one is written, and the one before it is synced.
 */
export class LogWriter {
  private readonly work: Conversion
  private readonly state: ConversionState
  private writing: Promise<PromiseSettledResult<void>[]> = Promise.resolve([])
  private file: DiskFile | null = null
  private chunk = Buffer.alloc(0)
  private spare = Buffer.alloc(0)
  private used = 0
  /** The end of the old file whose records are being written. */
  private oldFileEnd: number

  constructor(work: Conversion, state: ConversionState) {
    const size = work.target.commitLogFileSize
    this.work = work
    this.state = state
    this.oldFileEnd = state.end - (state.end % size) + size - state.shift
  }

  /** Whether a record of the old log can be appended without `makeRoom`. */
  fits({ physicalOffset, totalSize }: RecordView): boolean {
    const room = this.chunk.length - this.used - RECORD_BLANK_MIN_SIZE
    return totalSize <= room && physicalOffset < this.oldFileEnd
  }

  async makeRoom(view: RecordView): Promise<void> {
    while (!this.fits(view)) {
      const endsFile = view.physicalOffset >= this.oldFileEnd && this.chunk.length > 0
      await this.flush(view.totalSize, endsFile)
    }
  }

  append(buffer: Buffer, { propertiesEnd, storeTimestamp, totalSize }: RecordView): void {
    this.used += buffer.copy(this.chunk, this.used, propertiesEnd - totalSize, propertiesEnd)
    this.state.end += totalSize
    this.state.lastMs = storeTimestamp
  }

  async sync(): Promise<void> {
    await this.flush(0, false)
    await this.whenWritten()
    await asPromise((done) => this.file!.sync(done))
    this.work.disk.syncDirectory(`${this.work.target.root}/commitlog`)
  }

  async close(): Promise<void> {
    await this.writing
    this.file?.close()
    this.file = null
  }

  private async whenWritten(): Promise<void> {
    for (const result of await this.writing) if (result.status === 'rejected') throw result.reason
  }

  /** Starts to write the chunk, and makes room for `nextSize` bytes. Rejects if the previous write failed. */
  private async flush(nextSize: number, endsFile: boolean): Promise<void> {
    await this.whenWritten()
    const { chunk, spare, state, work } = this
    const { commitLogFileSize: size, root } = work.target
    const { end } = state
    const position = (end % size) - this.used
    if (endsFile) {
      const left = size - (end % size)
      this.used = chunk.writeInt32BE(RECORD_MAGIC_BLANK, chunk.writeInt32BE(left, this.used))
      state.fileTimes.push([end - (end % size), state.lastMs])
      state.end += left
      this.oldFileEnd += size
    }
    const path = `${root}/commitlog/${fileName(Math.floor(end / size), size)}`
    const file = work.disk.open(path, { create: true, size })
    this.writing = Promise.allSettled([
      asPromise((done) => file.write([chunk.subarray(0, this.used)], position, done)),
      asPromise((done) => (this.file ?? file).sync(done)),
    ])
    this.file?.close()
    this.file = file
    const bytes = Math.min(Math.max(CHUNK_SIZE, nextSize + RECORD_BLANK_MIN_SIZE), size)
    this.chunk = spare.length < bytes ? Buffer.alloc(bytes) : spare
    this.spare = chunk
    this.used = 0
  }
}
