import type { Clock, Disk, DiskFile } from '@apogee/env'
import { ReadFor } from '../schedule/read-owner.ts'
import type { ReadDone, ReadScheduler } from '../schedule/read-scheduler.ts'
import type { StoreLogger } from '../store-logger.ts'
import type { IndexFile } from './index-file.ts'
import { PAGE_SIZE } from './slot-table.ts'

const STEP_PAGES = 256

interface SlotLoaderDeps {
  readonly disk: Disk
  readonly clock: Clock
  readonly log: StoreLogger
  readonly reads: ReadScheduler
}

/**
 * Loads the slots of a reopened file in the background, one megabyte after the other. Without it, each `put` might wait
 * for a page from the disk. Pages that a `put` has already loaded are left alone.
 */
export class SlotLoader {
  private readonly file: IndexFile
  private readonly disk: Disk
  private readonly clock: Clock
  private readonly log: StoreLogger
  private readonly reads: ReadScheduler
  private readonly bytes = Buffer.allocUnsafeSlow(STEP_PAGES * PAGE_SIZE)
  private handle: DiskFile | null = null
  private page = 0

  constructor(file: IndexFile, { clock, disk, log, reads }: SlotLoaderDeps) {
    this.reads = reads
    this.file = file
    this.disk = disk
    this.clock = clock
    this.log = log
  }

  start(): void {
    this.clock.soon(() => {
      try {
        this.handle = this.disk.open(this.file.path)
        this.step()
      } catch (error) {
        this.end(error)
      }
    })
  }

  private step(): void {
    const slots = this.file.slots
    if (slots === null || slots.allLoaded || this.page >= slots.pageCount) {
      this.end(null)
      return
    }
    const first = this.page
    const stop = Math.min(first + STEP_PAGES, slots.pageCount)
    const length = (stop - first) * PAGE_SIZE
    this.page = stop
    const loaded: ReadDone = (error, bytesRead) => {
      if (error !== null) {
        this.end(error)
        return
      }
      this.bytes.fill(0, bytesRead, length)
      for (let page = first; page < stop; page++) {
        slots.load(page, this.bytes, (page - first) * PAGE_SIZE)
      }
      this.step()
    }
    // Until a page is loaded, each new key in it blocks the event loop with a read.
    const into = this.bytes.subarray(0, length)
    this.reads.read(ReadFor.write, this.handle!, into, first * PAGE_SIZE, loaded)
  }

  /**
   * Ends the loading. After an error each `put` reads the pages it needs itself, and reports the error if that fails too.
   */
  private end(error: unknown): void {
    this.handle?.close()
    this.handle = null
    if (error === null) this.file.closeReader()
    else
      this.log.warn(
        { event: 'index_slots_read_failed', path: this.file.path, err: error },
        'The hash slots of an index file could not be preloaded; they are read on demand',
      )
  }
}
