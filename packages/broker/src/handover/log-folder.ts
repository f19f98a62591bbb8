import type { Disk } from '@apogee/env'
import type { MessageExt } from '@apogee/protocol'
import { HEAD_SIZE, headsIn, RECORD_SIZE_MAX, readAt } from '@apogee/store'
import { readMessage } from '../redelivery/read-message.ts'

const CHUNK_BYTES = 1 << 20
const PROBE_BYTES = 4096
/** How far back from an offset records are searched. */
const SEARCH_BYTES = 64 << 20

/** Reads files that are named after their first offset, while no broker appends to them. Methods throw a DiskError. */
export class LogFolder {
  private readonly disk: Disk
  private readonly files: { path: string; start: number }[]

  constructor(disk: Disk, folders: readonly string[]) {
    this.disk = disk
    const files = folders.flatMap((folder) => {
      const names = disk.list(folder).filter((name) => /^\d{20}$/.test(name))
      return names.map((name) => ({ path: `${folder}/${name}`, start: Number(name) }))
    })
    this.files = files.sort((a, b) => a.start - b.start)
  }

  /** The result is shorter at the end of a file, and empty outside the files. */
  read(offset: number, length: number): Buffer {
    const found = this.files.findLast(({ start }) => start <= offset)
    if (found === undefined) return Buffer.alloc(0)
    return readAt(this.disk, found.path, offset - found.start, length)
  }

  /** Yields the intact records that begin below `end`, newest first. */
  *recordsBefore(end: number): Generator<MessageExt> {
    for (let to = end; end - to < SEARCH_BYTES; ) {
      const from = this.chunkStart(to)
      if (from === null) return
      for (const head of headsIn(this.read(from, to - from + HEAD_SIZE - 1), from).toReversed()) {
        const record = this.recordAt(head)
        if (record !== null) yield record
      }
      to = from
    }
  }

  /** Bisects the last used file for its first unit of zeros, and returns that offset; 0 if no file is used. */
  usedEnd(unitBytes: number): number {
    const isUsed = (offset: number): boolean => this.read(offset, unitBytes).some(Boolean)
    const file = this.files.findLast(({ start }) => isUsed(start))
    if (file === undefined) return 0
    const size = this.disk.stat(file.path)!.size
    let [used, unused] = [0, Math.ceil(size / unitBytes)]
    while (unused - used > 1) {
      const middle = Math.floor((used + unused) / 2)
      if (isUsed(file.start + middle * unitBytes)) used = middle
      else unused = middle
    }
    return file.start + Math.min(size, unused * unitBytes)
  }

  lastRecord(): MessageExt | null {
    let [last = null] = this.recordsBefore(this.usedEnd(PROBE_BYTES))
    // A body of zeros can end the bisection early.
    for (let next = last; next !== null; ) {
      last = next
      next = this.recordAt(last.physicalOffset + this.sizeAt(last.physicalOffset))
    }
    return last
  }

  recordAt(offset: number): MessageExt | null {
    const size = this.sizeAt(offset)
    return size > RECORD_SIZE_MAX ? null : readMessage(this.read(offset, size))
  }

  private sizeAt(offset: number): number {
    const bytes = this.read(offset, 4)
    return bytes.length < 4 ? 0 : bytes.readUInt32BE()
  }

  private chunkStart(to: number): number | null {
    const file = this.files.findLast(({ start }) => start < to)
    return file === undefined ? null : Math.max(file.start, to - CHUNK_BYTES)
  }
}
