import { wordsOf, writeInt32 } from '@apogee/base'
import type { Disk, DiskPiece, Done } from '@apogee/env'
import type { IndexFile } from './index-file.ts'
import { sumOfEntries } from './index-sums.ts'
import { ENTRY_SIZE, entryPosition, fileSizeOf, HEADER_SIZE } from './layout.ts'
import { PAGE_SIZE } from './slot-table.ts'

// A flush writes the entries, then the slots, then the header, and syncs each before it writes the next. Therefore:
//
// - All entries below the header's count are whole, and slots lead to all of them.
// - Between the second and the third step, slots can lead to entries above the header's count. These are whole too. A
//   slot may already lead to an entry that was added during the flush; then the newest entry of its chain that this flush
//   covers is written instead.
//
// So a crash leaves a header, everything it counts, and at worst some slots to set back. index-repair.ts does that with
// nothing but the file.

/** Up to this many clean pages between dirty ones are written as well, which is cheaper than a separate piece. */
const GAP_PAGES_MAX = 8

/**
 * One flush of one index file, in writes of at most `staging.length` bytes. If it fails, the next flush repeats all of
 * it.
 */
export class IndexFlush {
  private readonly file: IndexFile
  private readonly disk: Disk
  private readonly staging: Buffer
  private readonly done: Done
  /** Number of entries after this flush, and the header that states it. */
  private readonly count: number
  private readonly header = Buffer.alloc(HEADER_SIZE)
  private readonly written: number[] = []
  private entry: number
  /** The checksum of the entries that this flush has written. */
  private sum = 0
  private page = 0
  private unsynced = false

  constructor(file: IndexFile, disk: Disk, staging: Buffer, done: Done) {
    this.file = file
    this.disk = disk
    this.staging = staging
    this.done = done
    this.count = file.header.indexCount
    this.entry = file.recent!.start
    file.header.write(this.header)
  }

  start(): void {
    if (this.file.repaired) this.writeRepair()
    else this.writeEntries()
  }

  private writeRepair(): void {
    this.writeSlots(this.file.recent!.start, () => {
      this.file.repaired = false
      this.page = 0
      this.writeEntries()
    })
  }

  private writeEntries(): void {
    const recent = this.file.recent!
    const count = recent.copy(this.entry, this.count, this.staging)
    const position = entryPosition(this.file.sizes, this.entry)
    this.sum = (this.sum + sumOfEntries(this.staging, this.entry, count)) | 0
    this.entry += count
    const last = this.entry === this.count
    const bytes = this.staging.subarray(0, count * ENTRY_SIZE)
    this.send([this.piece(position, bytes)], last, () => {
      if (last) this.writeSlots(this.count, () => this.writeHeader())
      else this.writeEntries()
    })
  }

  private writeSlots(limit: number, then: () => void): void {
    const pieces = this.collectPages(limit)
    const last = this.page >= this.file.slots!.pageCount
    // There are no more dirty pages, but the pages written before still need a sync: an empty piece causes it.
    if (pieces.length === 0 && this.unsynced)
      pieces.push(this.piece(0, this.staging.subarray(0, 0)))
    if (pieces.length === 0) then()
    else this.send(pieces, last, () => (last ? then() : this.writeSlots(limit, then)))
  }

  private writeHeader(): void {
    this.send([this.piece(0, this.header)], true, () => {
      const { from, sum } = this.file.entrySum
      this.file.entrySum = { from, sum: (sum + this.sum) | 0 }
      this.file.syncedHeader = this.header
      this.file.exists = true
      this.file.recent!.dropBelow(this.count)
      this.done(null)
    })
  }

  private send(pieces: DiskPiece[], sync: boolean, then: () => void): void {
    this.disk.writeMany(pieces, { sync }, (error) => {
      if (error === null) {
        this.unsynced = !sync
        then()
        return
      }
      // After a failed sync, everything written in this flush may be lost: mark it as dirty again.
      for (const page of this.written) this.file.slots!.markDirty(page)
      if (this.file.exists) return this.done(error)
      // The size of a new file may be lost too, and writing the same bytes again would not restore it. If the removal
      // fails, either the next flush fails too, or a crash leaves a file without a header, which `load` drops.
      this.disk.apply([{ kind: 'remove', path: this.file.path }], () => this.done(error))
    })
  }

  private piece(position: number, bytes: Uint8Array): DiskPiece {
    return { path: this.file.path, size: fileSizeOf(this.file.sizes), position, bytes }
  }

  /** Copies dirty pages into the staging buffer, starting with `page`, until the buffer is full. */
  private collectPages(limit: number): DiskPiece[] {
    const slots = this.file.slots!
    const pieces: DiskPiece[] = []
    let used = 0
    let runStart = -1
    let runPage = 0
    const endRun = (): void => {
      if (runStart === -1) return
      // The first page begins with the header, which is written last.
      const skip = runPage === 0 ? HEADER_SIZE : 0
      const bytes = this.staging.subarray(runStart + skip, used)
      pieces.push(this.piece(runPage * PAGE_SIZE + skip, bytes))
      runStart = -1
    }
    for (; this.page < slots.pageCount && used + PAGE_SIZE <= this.staging.length; this.page++) {
      const page = this.page
      if (!slots.isDirty(page) && (runStart === -1 || !this.bridges(page))) {
        endRun()
        continue
      }
      if (runStart === -1) {
        runStart = used
        runPage = page
      }
      this.copyPage(page, limit, used)
      used += slots.pageLength(page)
    }
    endRun()
    return pieces
  }

  /** Whether to write a clean page because a dirty one follows soon. All pages up to that one must be in memory. */
  private bridges(page: number): boolean {
    const slots = this.file.slots!
    const stop = Math.min(slots.pageCount, page + GAP_PAGES_MAX)
    for (let next = page; next < stop && slots.isLoaded(next); next++) {
      if (slots.isDirty(next)) return true
    }
    return false
  }

  /**
   * Copies a page into the staging buffer. Slots that lead to `limit` or beyond are written with an older entry, and the
   * page then stays dirty.
   */
  private copyPage(page: number, limit: number, at: number): void {
    const slots = this.file.slots!
    const from = page * PAGE_SIZE
    const to = from + slots.pageLength(page)
    slots.bytes.copy(this.staging, at, from, to)
    slots.markClean(page)
    this.written.push(page)
    if (slots.highest[page]! < limit) return
    const words = wordsOf(slots.bytes)
    let highest = 0
    for (let position = from === 0 ? HEADER_SIZE : from; position < to; position += 4) {
      const entry = words.getInt32(position)
      if (entry > highest) highest = entry
      if (entry < limit) continue
      const kept = this.file.recent!.newestBelow(limit, entry)
      writeInt32(this.staging, at + position - from, kept)
      slots.markDirty(page)
    }
    slots.highest[page] = highest
  }
}
