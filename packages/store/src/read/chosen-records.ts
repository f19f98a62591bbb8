import type { DiskError } from '@apogee/env'
import type { QueueUnits } from '../consume-queue/queue-units.ts'
import type { ReadOwner } from '../schedule/read-owner.ts'
import { GAP_MAX, type LogBlock, type LogReader, RUN_MAX, TURN_READS_MAX } from './log-reader.ts'

/** One turn starts no further read once it has started this many bytes. */
const TURN_BYTES_MAX = 1 << 20

/** The units that one step of a read has chosen, in the order of the log, and the blocks that hold their records. */
export class ChosenRecords {
  count = 0
  /** Indexes into `units`. */
  readonly indexes: Int32Array
  readonly pins: LogBlock[] = []
  private readonly units: QueueUnits
  private readonly reader: LogReader

  constructor(units: QueueUnits, reader: LogReader) {
    this.units = units
    this.reader = reader
    this.indexes = new Int32Array(units.capacity)
  }

  offsetOf(i: number): number {
    return this.units.physicalOffset[this.indexes[i]!]!
  }

  sizeOf(i: number): number {
    return this.units.size[this.indexes[i]!]!
  }

  /** Whether all records are in the tail or in the pinned blocks. */
  areLoaded(): boolean {
    for (let i = 0; i < this.count; i++) {
      if (!this.reader.holds(this.offsetOf(i), this.sizeOf(i), this.pins)) return false
    }
    return true
  }

  /** Whether the first record is in a place where a read hangs. */
  startsAtHungPlace(): boolean {
    const [offset, size] = [this.offsetOf(0), this.sizeOf(0)]
    return this.reader.wouldHang(offset, size) && !this.reader.holds(offset, size, this.pins)
  }

  /** Whether `load` would start no read. */
  areCached(): boolean {
    let cachedEnd = 0
    for (let i = 0; i < this.count; i++) {
      const end = this.offsetOf(i) + this.sizeOf(i)
      if (end > cachedEnd) cachedEnd = this.reader.cachedEnd(this.offsetOf(i), end)
      if (end > cachedEnd) return false
    }
    return true
  }

  /**
   * Loads as many records as one turn allows, reading close neighbors together, and returns their number. Stops before
   * a place where a read hangs. Calls `onStart` before each call that will end with `onLoaded`.
   */
  load(owner: ReadOwner, onStart: () => void, onLoaded: (error: DiskError | null) => void): number {
    const { pins, reader } = this
    const { bytesStarted, readsStarted } = reader
    for (let i = 0; i < this.count; ) {
      const start = this.offsetOf(i)
      let end = start + this.sizeOf(i)
      if (reader.awaits(start, end - start, pins)) {
        i++
        continue
      }
      const isOver =
        reader.readsStarted - readsStarted >= TURN_READS_MAX ||
        reader.bytesStarted - bytesStarted >= TURN_BYTES_MAX
      if (isOver || (i > 0 && reader.wouldHang(start, end - start))) return i
      for (i++; i < this.count; i++) {
        const gap = this.offsetOf(i) - end
        const nextEnd = this.offsetOf(i) + this.sizeOf(i)
        if (gap < 0 || gap > GAP_MAX || nextEnd - start > RUN_MAX) break
        if (reader.mayHang(start, nextEnd - start)) break
        end = nextEnd
      }
      onStart()
      reader.load(owner, start, end - start, pins, onLoaded)
    }
    return this.count
  }

  unpin(): void {
    this.reader.unpin(this.pins)
  }
}
