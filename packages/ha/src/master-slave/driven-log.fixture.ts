import { Prng } from '@apogee/base'
import type { Clock, DiskError } from '@apogee/env'
import { MemoryLog } from './simulator/memory-log.ts'
import { MemoryPlatter } from './simulator/memory-platter.ts'

/**
 * The simulator's log in memory, driven by a test of HaMaster or HaSlave: writes and reads finish at once, or when the
 * test says so, and what HaMaster tells the log is kept for the test to see.
 */
export class DrivenLog extends MemoryLog {
  /** Writes wait until `release` is called. */
  isHeld = false
  readError: DiskError | null = null
  /** Reads that wait for the test, which calls them to finish them; null: reads finish at once. */
  heldReads: (() => void)[] | null = null
  reads = 0
  /** Arguments of the last `setReplicated`, and the number of calls. */
  replicated = -1
  available = false
  told = 0

  constructor(fileSize: number, clock: Clock) {
    const options = { sync: false, pendingMax: Number.POSITIVE_INFINITY }
    super(new MemoryPlatter(fileSize), options, { clock, prng: new Prng(1) })
  }

  get bytes(): Buffer {
    return this.platter.bytes
  }

  get received(): number {
    return this.replica.received
  }

  /** Appends a record of `size` bytes. Records with the same `id` differ only in their offsets. */
  put(size: number, id = 1): void {
    this.append(size, id, false, () => {})
  }

  override startWrite(): void {
    if (!this.isHeld && this.written < this.appended) this.release()
  }

  release(): void {
    this.platter.written = this.appended
    if (!this.options.sync) this.platter.flushed = this.appended
    this.progress()
  }

  flush(): void {
    this.platter.flushed = this.written
    this.progress()
  }

  /** Cuts the log at `at`, as a power failure would. */
  cut(at: number): void {
    this.platter.settle(at)
    this.appended = this.written
    this.replica.reset()
  }

  deleteBefore(offset: number): void {
    this.platter.start = offset
    this.progress()
  }

  /** Makes the log say that too much waits for its disk. */
  setFull(isFull: boolean): void {
    this.options.pendingMax = isFull ? -1 : Number.POSITIVE_INFINITY
  }

  content(): Buffer {
    return this.bytes.subarray(this.minOffset, this.written)
  }

  override read(
    offset: number,
    into: Buffer,
    at: number,
    length: number,
    done: (error: DiskError | null, bytesRead: number) => void,
  ): void {
    this.reads++
    const answer = (): void => {
      if (this.readError === null) this.readNow(offset, into, at, length, done)
      else done(this.readError, 0)
    }
    if (this.heldReads === null) answer()
    else this.heldReads.push(answer)
  }

  override setReplicated(offset: number, available: boolean): void {
    super.setReplicated(offset, available)
    this.replicated = offset
    this.available = available
    this.told++
  }
}
