import { assert, readInt32, readInt64 } from '@apogee/base'
import type { Disk, DiskFile } from '@apogee/env'
import { writeAt } from '../file-access.ts'
import type { HungReads } from '../schedule/hung-reads.ts'
import { type EntrySum, sumOfEntries } from './index-sums.ts'
import { ENTRY_SIZE, entryPosition, HEADER_SIZE, IndexHeader, type IndexSizes } from './layout.ts'
import { RecentEntries } from './recent-entries.ts'
import { PAGE_SIZE, SlotTable } from './slot-table.ts'

const SECONDS_MAX = 0x7fffffff
const STEP_ENTRIES = 3276

/**
 * One index file. A sealed file has only its header in memory. The file being written also has its slots there, and the
 * entries that are not yet synced. IndexFlush writes them to disk.
 */
export class IndexFile {
  readonly path: string
  readonly name: string
  readonly sizes: IndexSizes
  readonly header: IndexHeader = new IndexHeader()
  /** Slots and recent entries in memory; `null` in a sealed file. */
  slots: SlotTable | null = null
  recent: RecentEntries | null = null
  /** Whether the file is on disk. A new file is created by its first flush. */
  exists: boolean
  /** Whether this process has written the file, and so takes care that its name is synced. */
  isNamed = false
  /**
   * Whether slots were set back to older entries. They must be on disk before the entries that they led to are
   * overwritten.
   */
  repaired = false
  /** The header that the disk has; null until a new file is flushed. */
  syncedHeader: Buffer | null = null
  /** Covers the entries below `syncedCount`. */
  entrySum: EntrySum = { from: 1, sum: 0 }
  /** Set in a running store, where a read must not hang the event loop. */
  hung: Pick<HungReads, 'readNow'> | null = null
  private readonly disk: Disk
  /** Kept open while slots may still have to be read. */
  private reader: DiskFile | null = null
  private readonly page = Buffer.allocUnsafeSlow(PAGE_SIZE)

  constructor(folder: string, name: string, sizes: IndexSizes, disk: Disk, exists: boolean) {
    this.path = `${folder}/${name}`
    this.name = name
    this.sizes = sizes
    this.disk = disk
    this.exists = exists
  }

  get isFull(): boolean {
    return this.header.indexCount >= this.sizes.entries
  }

  get isEmpty(): boolean {
    return this.header.indexCount <= 1
  }

  /** The number behind the last synced entry. */
  get syncedCount(): number {
    return this.recent?.start ?? this.header.indexCount
  }

  /** Bytes of entries that are not synced. */
  get pendingBytes(): number {
    return this.recent?.bytes ?? 0
  }

  /** Whether memory holds something that is not on disk. */
  get isDirty(): boolean {
    return this.repaired || this.pendingBytes > 0
  }

  /** Creates the tables in memory that `put` needs. */
  unseal(): void {
    if (this.slots !== null) return
    this.slots = new SlotTable(this.sizes, !this.exists)
    this.recent = new RecentEntries(this.header.indexCount)
  }

  seal(): void {
    assert(!this.isDirty, 'an index file was sealed with entries in memory', this.path)
    this.slots = null
    this.recent = null
    this.closeReader()
  }

  /**
   * Adds an entry to an unsealed file. Returns false when the file is full. May have to read a page of slots, and throws
   * a DiskError when that fails.
   */
  put(keyHash: number, physicalOffset: number, storeTimestamp: number): boolean {
    const header = this.header
    const entry = header.indexCount
    if (entry >= this.sizes.entries) return false
    const slot = keyHash % this.sizes.slots
    const previous = this.newest(slot)
    const begin = header.beginTimestamp
    let seconds = begin <= 0 ? 0 : Math.floor((storeTimestamp - begin) / 1000)
    if (seconds < 0) seconds = 0
    else if (seconds > SECONDS_MAX) seconds = SECONDS_MAX
    this.recent!.append(keyHash, physicalOffset, seconds, previous)
    this.slots!.set(slot, entry)
    if (entry <= 1) {
      header.beginPhysicalOffset = physicalOffset
      header.beginTimestamp = storeTimestamp
    }
    if (previous === 0) header.slotCount++
    header.indexCount = entry + 1
    header.endPhysicalOffset = physicalOffset
    header.endTimestamp = storeTimestamp
    return true
  }

  /** Returns the newest entry of a slot, or 0 when it has none. Reads the slot's page from disk if it is not in memory. */
  newest(slot: number): number {
    const slots = this.slots!
    const page = slots.pageOf(slot)
    if (!slots.isLoaded(page)) this.loadPage(page)
    const entry = slots.get(slot)
    return entry > 0 && entry < this.header.indexCount ? entry : 0
  }

  /** Whether the newest record in this file has an entry with this hash. Reads the disk synchronously. */
  hasNewest(keyHash: number, physicalOffset: number): boolean {
    const bytes = Buffer.alloc(ENTRY_SIZE)
    let entry = this.newest(keyHash % this.sizes.slots)
    while (entry > 0) {
      this.entryNow(entry, bytes)
      if (readInt64(bytes, 4) !== physicalOffset) return false
      if (readInt32(bytes, 0) === keyHash) return true
      const previous = readInt32(bytes, 16)
      entry = previous < entry ? previous : 0
    }
    return false
  }

  /** Whether an entry leads to the record at this offset. Reads the disk synchronously. */
  hasRecord(physicalOffset: number): boolean {
    const { beginPhysicalOffset, endPhysicalOffset, indexCount } = this.header
    if (physicalOffset < beginPhysicalOffset || physicalOffset > endPhysicalOffset) return false
    const bytes = Buffer.alloc(ENTRY_SIZE)
    try {
      for (let low = 1, high = indexCount; low < high; ) {
        const middle = (low + high) >>> 1
        this.entryNow(middle, bytes)
        const found = readInt64(bytes, 4)
        if (found === physicalOffset) return true
        if (found < physicalOffset) low = middle + 1
        else high = middle
      }
      return false
    } finally {
      this.closeReader()
    }
  }

  /** Returns the checksum of the entries [from, to) on disk, synchronously. */
  sumNow(from: number, to: number): number {
    let sum = 0
    for (let first = from; first < to; first += STEP_ENTRIES) {
      const count = Math.min(STEP_ENTRIES, to - first)
      const bytes = Buffer.allocUnsafe(count * ENTRY_SIZE)
      this.entriesNow(first, bytes, bytes.length)
      sum = (sum + sumOfEntries(bytes, first, count)) | 0
    }
    return sum
  }

  /** Copies an entry from memory, or reads it from disk synchronously. */
  entryNow(entry: number, into: Buffer): void {
    if (this.recent?.holds(entry) === true) {
      const at = this.recent.positionOf(entry)
      this.recent.chunkOf(entry).copy(into, 0, at, at + ENTRY_SIZE)
      return
    }
    this.entriesNow(entry, into, ENTRY_SIZE)
  }

  /** Reads entries from disk, starting with `entry`, synchronously. Bytes beyond the end of the file read as zeros. */
  entriesNow(entry: number, into: Buffer, length: number): void {
    const read = this.readNow(into, length, entryPosition(this.sizes, entry))
    into.fill(0, read, length)
  }

  /** Reads the header. Returns false when its values are impossible. */
  readHeader(handle: DiskFile): boolean {
    const bytes = Buffer.alloc(HEADER_SIZE)
    handle.readNow(bytes, 0, HEADER_SIZE, 0)
    this.syncedHeader = bytes
    return this.header.read(bytes, this.sizes)
  }

  /** Writes and syncs the header synchronously. */
  writeHeaderNow(): void {
    const bytes = Buffer.alloc(HEADER_SIZE)
    this.header.write(bytes)
    writeAt(this.disk, this.path, 0, bytes)
    this.syncedHeader = bytes
  }

  loadPage(page: number): void {
    const length = this.slots!.pageLength(page)
    const read = this.readNow(this.page, length, page * PAGE_SIZE)
    this.page.fill(0, read, length)
    this.slots!.load(page, this.page, 0)
  }

  closeReader(): void {
    this.reader?.close()
    this.reader = null
  }

  private readNow(into: Buffer, length: number, position: number): number {
    const file = this.open()
    return (
      this.hung?.readNow(file, into, length, position) ?? file.readNow(into, 0, length, position)
    )
  }

  private open(): DiskFile {
    this.reader ??= this.disk.open(this.path)
    return this.reader
  }
}
