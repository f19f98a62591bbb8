import { ApogeeError } from '@apogee/base'
import type { Disk, DiskFile } from '@apogee/env'
import { RECORD_MIN_SIZE, RecordView } from '@apogee/protocol'
import { isBadPlace } from '../bad-place.ts'
import { ANY_CHECKSUM, judgeRecord } from '../commit-log/judge-record.ts'
import { RECORD_SIZE_MAX } from '../commit-log/plausible-record.ts'
import { HEAD_SIZE, isHead } from '../commit-log/record-heads.ts'
import { isFileName } from '../consume-queue/layout.ts'

/** The files of a commit log that may have gaps and truncated files, for reading. Its methods throw DiskErrors. */
export class StoppedLog {
  readonly fileSize: number
  readonly minOffset: number
  readonly endOffset: number
  private readonly disk: Disk
  readonly folder: string
  private readonly sizes = new Map<number, number>()
  private open: { start: number; file: DiskFile } | null = null

  /** The log begins with its first file, or at `start` if that is lower. Throws STORE_CONFIG_MISMATCH. */
  constructor(disk: Disk, folder: string, fileSize: number, start: number | undefined) {
    this.disk = disk
    this.folder = folder
    this.fileSize = fileSize
    for (const name of disk.list(folder).filter(isFileName)) {
      const size = disk.stat(`${folder}/${name}`)?.size ?? 0
      if (Number(name) % fileSize !== 0) {
        const text = `the name of ${folder}/${name} does not fit a file size of ${fileSize}: set mappedFileSizeCommitLog in the file that --config names`
        throw new ApogeeError('STORE_CONFIG_MISMATCH', text)
      }
      this.sizes.set(Number(name), size)
    }
    const starts = this.fileStarts()
    this.minOffset = Math.min(starts[0] ?? start ?? 0, start ?? Number.POSITIVE_INFINITY)
    this.endOffset = (starts.at(-1) ?? -fileSize) + fileSize
  }

  fileStarts(): number[] {
    return [...this.sizes.keys()]
  }

  startOf(offset: number): number {
    return offset - (offset % this.fileSize)
  }

  pathOf(offset: number): string {
    return `${this.folder}/${String(this.startOf(offset)).padStart(20, '0')}`
  }

  /** Returns the size of the file that holds `offset`; −1 if it is missing. */
  sizeOf(offset: number): number {
    return this.sizes.get(this.startOf(offset)) ?? -1
  }

  /** The file is valid until the next call. */
  readable(offset: number): DiskFile | null {
    const start = this.startOf(offset)
    if (!this.sizes.has(start)) return null
    if (this.open?.start !== start) {
      this.close()
      this.open = { start, file: this.disk.open(this.pathOf(start)) }
    }
    return this.open.file
  }

  /** Reads the record that begins at `offset`, whatever its checksum says. Returns null if there is none. */
  recordAt(offset: number): { bytes: Buffer; view: RecordView } | null {
    if (!Number.isSafeInteger(offset) || offset < 0) return null
    const head = this.read(offset, HEAD_SIZE)
    const size = head.readInt32BE(0)
    if (!isHead(head, 0, offset) || size < RECORD_MIN_SIZE || size > RECORD_SIZE_MAX) return null
    const [bytes, view] = [this.read(offset, size), new RecordView()]
    const rules = { fileSize: this.fileSize, holds: ANY_CHECKSUM }
    const verdict = judgeRecord(rules, offset, view, bytes)
    return verdict === 'intact' || verdict === 'damaged_field' ? { bytes, view } : null
  }

  close(): void {
    this.open?.file.close()
    this.open = null
  }

  private read(offset: number, size: number): Buffer {
    const bytes = Buffer.alloc(size)
    try {
      this.readable(offset)?.readNow(bytes, 0, size, offset % this.fileSize)
    } catch (error) {
      if (!isBadPlace(error)) throw error
      bytes.fill(0)
    }
    return bytes
  }
}
