import { asPromise, type DiskFile } from '@apogee/env'
import { RECORD_BLANK_MIN_SIZE, RECORD_MAGIC_BLANK, type RecordView } from '@apogee/protocol'
import { fileName } from '../consume-queue/layout.ts'
import type { StoredParts } from '../lifecycle/store-parts.ts'

const CHUNK_SIZE = 16 << 20

/** Writes a new commit log. While one chunk is filled, the previous one is written, and the one before it is synced. */
export class LogWriter {
  end: number
  /** Bytes that fit into both the chunk and the file. */
  room = 0
  writing: Promise<PromiseSettledResult<void>[]> = Promise.resolve([])
  file: DiskFile | null = null
  /** The last store time in the log, and in each full file by its start offset. */
  lastMs = 0
  readonly fileTimes: [start: number, lastMs: number][] = []
  private readonly parts: StoredParts
  private chunk = Buffer.alloc(0)
  private spare = Buffer.alloc(0)
  private used = 0

  constructor(parts: StoredParts, start: number) {
    this.parts = parts
    this.end = start
  }

  append(buffer: Buffer, { propertiesEnd, storeTimestamp, totalSize }: RecordView): void {
    this.used += buffer.copy(this.chunk, this.used, propertiesEnd - totalSize, propertiesEnd)
    this.end += totalSize
    this.room -= totalSize
    this.lastMs = storeTimestamp
  }

  /** Starts to write the chunk, and makes room for `nextSize` bytes. Rejects if the previous write failed. */
  async flush(nextSize: number): Promise<void> {
    for (const result of await this.writing) if (result.status === 'rejected') throw result.reason
    const { chunk, end, parts, spare } = this
    const { commitLogFileSize: size, root } = parts.options
    const position = (end % size) - this.used
    const left = size - (end % size)
    if (nextSize + RECORD_BLANK_MIN_SIZE > left) {
      this.used = chunk.writeInt32BE(RECORD_MAGIC_BLANK, chunk.writeInt32BE(left, this.used))
      this.fileTimes.push([end - (end % size), this.lastMs])
      this.end += left
    }
    const path = `${root}/commitlog/${fileName(Math.floor(end / size), size)}`
    const file = parts.deps.disk.open(path, { create: true, size })
    this.writing = Promise.allSettled([
      asPromise((done) => file.write([chunk.subarray(0, this.used)], position, done)),
      asPromise((done) => (this.file ?? file).sync(done)),
    ])
    this.file?.close()
    this.file = file
    const bytes = Math.min(CHUNK_SIZE + nextSize, size - (this.end % size))
    this.chunk = spare.length < bytes ? Buffer.alloc(bytes) : spare
    this.spare = chunk
    this.used = 0
    this.room = bytes - RECORD_BLANK_MIN_SIZE
  }
}
