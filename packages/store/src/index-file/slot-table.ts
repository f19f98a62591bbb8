import { readInt32, writeInt32 } from '@apogee/base'
import { type IndexSizes, slotPosition } from './layout.ts'

export const PAGE_SIZE = 4096
const LOADED = 1
const DIRTY = 2
const ENTRY_MAX = 0x7fffffff

/**
 * The slots of the file being written, in memory in their disk form. Byte p here is byte p of the file, so the first 40
 * bytes are unused. The pages of a new file count as loaded from the start, those of a reopened one once they were read.
 * The system provides the zeroed memory page by page, when it is first touched.
 */
export class SlotTable {
  readonly bytes: Buffer
  readonly pageCount: number
  /** For each page, an upper bound of the entries in its slots. */
  readonly highest: Int32Array
  private readonly pages: Uint8Array
  private unloaded: number

  constructor(sizes: IndexSizes, isNew: boolean) {
    this.bytes = Buffer.alloc(slotPosition(sizes.slots))
    this.pageCount = Math.ceil(this.bytes.length / PAGE_SIZE)
    this.pages = new Uint8Array(this.pageCount)
    this.highest = new Int32Array(this.pageCount).fill(isNew ? 0 : ENTRY_MAX)
    if (isNew) this.pages.fill(LOADED)
    this.unloaded = isNew ? 0 : this.pageCount
  }

  get allLoaded(): boolean {
    return this.unloaded === 0
  }

  pageOf(slot: number): number {
    return Math.floor(slotPosition(slot) / PAGE_SIZE)
  }

  isLoaded(page: number): boolean {
    return (this.pages[page]! & LOADED) !== 0
  }

  isDirty(page: number): boolean {
    return (this.pages[page]! & DIRTY) !== 0
  }

  /** Returns the size of a page; the last one can be shorter. */
  pageLength(page: number): number {
    return Math.min(PAGE_SIZE, this.bytes.length - page * PAGE_SIZE)
  }

  /** Stores a page that was read from disk, unless it is loaded already. */
  load(page: number, from: Uint8Array, at: number): void {
    if (this.isLoaded(page)) return
    const start = page * PAGE_SIZE
    this.bytes.set(from.subarray(at, at + this.pageLength(page)), start)
    this.pages[page]! |= LOADED
    this.unloaded--
  }

  /** Returns the newest entry of a slot, whose page must be loaded. */
  get(slot: number): number {
    return readInt32(this.bytes, slotPosition(slot))
  }

  set(slot: number, entry: number): void {
    const position = slotPosition(slot)
    writeInt32(this.bytes, position, entry)
    const page = Math.floor(position / PAGE_SIZE)
    this.pages[page]! |= DIRTY
    if (entry > this.highest[page]!) this.highest[page] = entry
  }

  markDirty(page: number): void {
    this.pages[page]! |= DIRTY
  }

  markClean(page: number): void {
    this.pages[page]! &= ~DIRTY
  }
}
