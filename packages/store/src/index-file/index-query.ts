import { readInt32, readInt64 } from '@apogee/base'
import type { Disk, DiskError, DiskFile } from '@apogee/env'
import { READ_HANGS } from '../schedule/hung-reads.ts'
import type { ReadOwner } from '../schedule/read-owner.ts'
import type { ReadDone, ReadScheduler } from '../schedule/read-scheduler.ts'
import type { IndexFile } from './index-file.ts'
import { ENTRY_SIZE, entryPosition, slotPosition } from './layout.ts'

const WINDOW_ENTRIES = 204

export interface IndexQueryOptions {
  keyHash: number
  maxCount: number
  beginMs: number
  endMs: number
  /** Only records below this offset of the log are results. */
  belowOffset: number
  /** Largest number of entries to look at. The chain of a frequent key can be as long as the file. */
  stepsMax: number
  owner: ReadOwner
}

/**
 * Searches the index files for one key, newest file first (IndexService.queryOffset, IndexFile.selectPhyOffset). Uses
 * what is in memory, and small reads that do not block the loop for the rest. Stops after `stepsMax` entries with what it
 * has found. If a file cannot be read, `done` gets the error, and `offsets` has the results of the other files.
 */
export class IndexQuery {
  readonly offsets: number[] = []
  /** Number of entries looked at. */
  steps = 0
  /** A file that is missing, or has a slot or an entry that an intact file cannot have. */
  suspect: IndexFile | null = null
  private readonly files: readonly IndexFile[]
  private readonly options: IndexQueryOptions
  private readonly disk: Disk
  private readonly reads: ReadScheduler
  private readonly done: (error: DiskError | null) => void
  private index: number
  private handle: DiskFile | null = null
  private failure: DiskError | null = null
  /** Entries read from the current file: `windowCount` entries, starting with `windowStart`. */
  private readonly window = Buffer.allocUnsafe(WINDOW_ENTRIES * ENTRY_SIZE)
  private windowStart = 0
  private windowCount = 0

  /** `files` must be ordered from the oldest to the newest. */
  constructor(
    files: readonly IndexFile[],
    options: IndexQueryOptions,
    { disk, reads }: { disk: Disk; reads: ReadScheduler },
    done: (error: DiskError | null) => void,
  ) {
    this.files = files
    this.options = options
    this.disk = disk
    this.reads = reads
    this.done = done
    this.index = files.length - 1
  }

  /** Continues with the file at `index`. */
  next(): void {
    const { beginMs, endMs } = this.options
    while (this.index >= 0 && !this.isEnough()) {
      const file = this.files[this.index]!
      if (!file.isEmpty && file.header.matchesTime(beginMs, endMs)) {
        this.searchFile(file)
        return
      }
      if (file.header.beginTimestamp < beginMs) break
      this.index--
    }
    this.finish()
  }

  private isEnough(): boolean {
    return this.offsets.length >= this.options.maxCount || this.steps >= this.options.stepsMax
  }

  private searchFile(file: IndexFile): void {
    this.windowCount = 0
    const slot = this.options.keyHash % file.sizes.slots
    const slots = file.slots
    if (slots?.isLoaded(slots.pageOf(slot)) === true) {
      this.follow(file, file.newest(slot))
      return
    }
    this.read(file, this.window, 4, slotPosition(slot), () => {
      // If the slots were loaded during the read, use them: they include entries added since.
      const loaded = file.slots?.isLoaded(file.slots.pageOf(slot)) === true
      this.follow(file, loaded ? file.newest(slot) : readInt32(this.window, 0))
    })
  }

  private follow(file: IndexFile, newest: number): void {
    if (newest < 0 || newest >= file.header.indexCount) this.suspect = file
    let entry = newest < file.header.indexCount ? newest : 0
    while (entry > 0 && !this.isEnough()) {
      const recent = file.recent?.holds(entry) === true
      if (!recent && !this.inWindow(entry)) {
        this.readWindow(file, entry)
        return
      }
      entry = recent
        ? this.visitEntry(file, entry, file.recent!.chunkOf(entry), file.recent!.positionOf(entry))
        : this.visitEntry(file, entry, this.window, (entry - this.windowStart) * ENTRY_SIZE)
    }
    this.leave(file)
  }

  /** Adds the entry to the results if it matches. Returns the next entry of the chain, or 0 at its end. */
  private visitEntry(file: IndexFile, entry: number, bytes: Uint8Array, at: number): number {
    this.steps++
    const seconds = readInt32(bytes, at + 12)
    const { slots } = file.sizes
    const isOfSlot = readInt32(bytes, at) % slots === this.options.keyHash % slots
    if (!isOfSlot || readInt32(bytes, at + 16) >= entry) this.suspect = file
    if (seconds < 0) return 0
    // An entry has only the second of the store time: the record was stored within the 1,000 ms from `time` on.
    const time = file.header.beginTimestamp + seconds * 1000
    const isYoung = time + 999 >= this.options.beginMs
    const { keyHash, endMs } = this.options
    if (readInt32(bytes, at) === keyHash && isYoung && time <= endMs) {
      const physicalOffset = readInt64(bytes, at + 4)
      // A record that contains the key twice is one result.
      const isNew = this.offsets.at(-1) !== physicalOffset
      if (isNew && physicalOffset < this.options.belowOffset) this.offsets.push(physicalOffset)
    }
    const previous = readInt32(bytes, at + 16)
    return isYoung && previous > 0 && previous < entry ? previous : 0
  }

  private leave(file: IndexFile): void {
    this.closeHandle()
    if (file.header.beginTimestamp < this.options.beginMs) this.finish()
    else {
      this.index--
      this.next()
    }
  }

  private inWindow(entry: number): boolean {
    return entry >= this.windowStart && entry < this.windowStart + this.windowCount
  }

  /** Reads a window of entries that ends with `entry`: chains lead to lower entries, which are often near. */
  private readWindow(file: IndexFile, entry: number): void {
    const start = Math.max(0, entry - WINDOW_ENTRIES + 1)
    const length = (entry - start + 1) * ENTRY_SIZE
    this.read(file, this.window, length, entryPosition(file.sizes, start), () => {
      this.windowStart = start
      this.windowCount = entry - start + 1
      this.follow(file, entry)
    })
  }

  private read(
    file: IndexFile,
    into: Buffer,
    length: number,
    position: number,
    then: () => void,
  ): void {
    try {
      this.handle ??= this.disk.open(file.path)
    } catch (error) {
      this.failed(file, error as DiskError)
      return
    }
    const { handle, reads } = this
    const ended: ReadDone = (error, bytesRead) => {
      if (error !== null) {
        this.failed(file, error)
        return
      }
      if (bytesRead < length) this.suspect = file
      into.fill(0, bytesRead, length)
      then()
    }
    const { owner } = this.options
    reads.run(owner, () => reads.read(owner, handle, into.subarray(0, length), position, ended))
  }

  /** Continues with the other files, which may have the key too. A missing file is no error if retention removed it. */
  private failed(file: IndexFile, error: DiskError): void {
    if (error.code !== 'ENOENT') this.failure = error
    else this.suspect = file
    // A hung read may still write to the window.
    if (error === READ_HANGS) this.finish()
    else this.leave(file)
  }

  private finish(): void {
    this.closeHandle()
    this.done(this.failure)
  }

  private closeHandle(): void {
    this.handle?.close()
    this.handle = null
  }
}
