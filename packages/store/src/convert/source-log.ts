import { readInt32, readInt64 } from '@apogee/base'
import type { Disk } from '@apogee/env'
import { RECORD_MAGIC_BLANK, RecordView, recordCrcHolds } from '@apogee/protocol'
import { judgeRecord, type RecordRules } from '../commit-log/judge-record.ts'
import { endsInZeros, RECORD_SIZE_MAX } from '../commit-log/plausible-record.ts'
import { damage, readInto, type SourceFile } from './source-files.ts'

// A DLedger entry is a header and at most one ordinary record. Padding at the end of a file has the magic −1 and its size.
//   0 magic, 1    4 size    8 index    16 term    24 log offset    32 unused    44 record size    48 record
const HEADER_SIZE = 48
/** How far beyond the last valid entry later ones are searched for. The consume queues reveal longer gaps. */
const SEARCH_BYTES = 8 << 20

/** The log offset of the next entry, and the term and index of the previous one. */
export type SourceCursor = Record<'offset' | 'term' | 'index', number>

/** The last entry to read, by its index or by the log offset of its record. */
export type SourceLimit = Readonly<{ index?: number; offset?: number }>

/** Reads and verifies the records of a DLedger store. Without a limit, that includes those that may be uncommitted. */
export class SourceLog {
  readonly view: RecordView = new RecordView()
  buffer: Buffer
  private readonly disk: Disk
  private readonly files: readonly SourceFile[]
  private readonly fileSize: number
  private readonly rules: RecordRules
  private readonly cursor: SourceCursor
  private readonly limit: Required<SourceLimit>
  private window = { start: 0, end: 0 }

  /** Reading moves `cursor`. */
  constructor(
    disk: Disk,
    files: readonly SourceFile[],
    fileSize: number,
    cursor: SourceCursor,
    { index = Infinity, offset = Infinity }: SourceLimit,
  ) {
    this.disk = disk
    this.files = files
    this.fileSize = fileSize
    this.rules = { fileSize, holds: recordCrcHolds }
    this.cursor = cursor
    this.limit = { index, offset }
    this.buffer = Buffer.alloc(Math.min(fileSize, 1 << 20))
  }

  /** Reads the next record into `buffer` and `view`. Returns false at the end. Throws CONVERT_SOURCE_DAMAGED. */
  next(): boolean {
    for (let file = this.fileAt(this.offset); file !== undefined; file = this.fileAt(this.offset)) {
      if (this.isAtLimit(file)) return false
      const left = file.start + this.fileSize - this.offset
      const at = this.load(file, 8)
      const magic = readInt32(this.buffer, file.isDLedger ? at : at + 4)
      const size = readInt32(this.buffer, file.isDLedger ? at + 4 : at)
      const isPadding = magic === (file.isDLedger ? -1 : RECORD_MAGIC_BLANK) && size === left
      const fits = size >= HEADER_SIZE && size <= Math.min(left - 8, RECORD_SIZE_MAX)
      if (!isPadding && !(fits && this.isValid(file, size))) return this.checkEnd(file, left)
      this.cursor.offset += size
      if (!isPadding && size > HEADER_SIZE) return true
    }
    return false
  }

  private get offset(): number {
    return this.cursor.offset
  }

  private isAtLimit(file: SourceFile): boolean {
    const { cursor, limit } = this
    if (cursor.offset > limit.offset) return true
    if (!file.isDLedger) return false
    if (cursor.index >= 0) return cursor.index >= limit.index
    const at = this.load(file, HEADER_SIZE)
    return readInt64(this.buffer, at + 8) > limit.index
  }

  private fileAt(offset: number): SourceFile | undefined {
    return this.files[Math.floor((offset - this.files[0]!.start) / this.fileSize)]
  }

  /** Makes `size` bytes at `offset` available, and returns their position in `buffer`. */
  private load({ path, start }: SourceFile, size: number): number {
    if (this.offset + size > this.window.end) {
      if (size > this.buffer.length) this.buffer = Buffer.alloc(size)
      readInto(this.disk, path, this.offset - start, this.buffer)
      const end = Math.min(this.offset + this.buffer.length, start + this.fileSize)
      this.window = { start: this.offset, end }
    }
    return this.offset - this.window.start
  }

  private isValid(file: SourceFile, size: number): boolean {
    const at = this.load(file, size + 4)
    const { buffer, offset, view } = this
    const header = file.isDLedger ? HEADER_SIZE : 0
    if (file.isDLedger) {
      if (!this.isHeader(at)) return false
      this.cursor.index = readInt64(buffer, at + 8)
      this.cursor.term = readInt64(buffer, at + 16)
      if (size === HEADER_SIZE) return true
    }
    const verdict = judgeRecord(this.rules, offset + header, view, buffer, at + header, at + size)
    if (verdict !== 'intact' || view.totalSize !== size - header) return false
    // No checksum covers the properties, but a write that stopped inside them leaves zeros.
    return !endsInZeros(buffer, view) || readInt32(buffer, at + size) !== 0
  }

  /** DLedger truncates without erasing, so entries of older terms can remain beyond the end of the log. */
  private isHeader(at: number): boolean {
    if (readInt32(this.buffer, at) !== 1 || readInt64(this.buffer, at + 16) < this.cursor.term)
      return false
    return readInt64(this.buffer, at + 24) === this.window.start + at
  }

  /** An invalid entry is a torn tail only if nothing follows it, and it is not known to be committed. */
  private checkEnd(file: SourceFile, left: number): false {
    const size = Math.min(SEARCH_BYTES, left)
    const at = this.load(file, size)
    let isLast = file === this.files.at(-1) && this.limit.index === Infinity
    for (let i = 1; isLast && i + HEADER_SIZE <= size; i++) isLast = !this.isHeader(at + i)
    if (isLast) return false
    throw damage(`${file.path} has a damaged entry at byte ${this.offset - file.start}`)
  }
}
