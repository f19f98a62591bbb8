import { copyBytes } from '@apogee/base'
import type { DiskError } from '@apogee/env'
import type { QueueUnits } from '../consume-queue/queue-units.ts'
import { GAP_MIN, gapWorthReading } from '../schedule/read-costs.ts'
import type { ReadOwner } from '../schedule/read-owner.ts'
import type { Demand } from './dense-regions.ts'
import { findPinned, type LogBlock, type LogReader, RUN_MAX, TURN_READS_MAX } from './log-reader.ts'

/** One turn starts no further read once it has started this many bytes. */
const TURN_BYTES_MAX = 1 << 20
/** Until an owner's reads are measured, each turn starts only a few, because merged reads might be much faster. */
const FIRST_READS_MAX = 4

type Loaded = (error: DiskError | null) => void

/** The units that one step of a read has chosen, in the order of the log, and the blocks that hold their records. */
export class ChosenRecords {
  count = 0
  /** Indexes into `units`. */
  readonly indexes: Int32Array
  readonly pins: LogBlock[] = []
  private readonly demand: Demand = { from: 0, to: 0, bytes: 0, reads: 0 }
  /** The pinned block of the last record that was looked up. The next record is usually in it too. */
  private recent: LogBlock | null = null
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

  queueOffsetOf(i: number): number {
    return this.units.firstOffset + this.indexes[i]!
  }

  /** Returns the pinned block that contains all of [offset, offset + size), or `null` when no single block does. */
  blockOf(offset: number, size: number): LogBlock | null {
    let block = this.recent
    if (block === null || offset < block.start || offset >= block.start + block.valid)
      block = this.recent = findPinned(this.pins, offset)
    return block !== null && offset + size <= block.start + block.valid ? block : null
  }

  /** Whether all records are in the tail or in the pinned blocks. */
  areLoaded(): boolean {
    for (let i = 0; i < this.count; i++) {
      const offset = this.offsetOf(i)
      const size = this.sizeOf(i)
      if (this.blockOf(offset, size) === null && !this.reader.holds(offset, size, this.pins))
        return false
    }
    return true
  }

  /** Whether the first record is in a range with a hung read. */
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
  load(owner: ReadOwner, onStart: () => void, onLoaded: Loaded): number {
    const count = this.startReads(owner, onStart, onLoaded)
    this.reader.noteDemand(owner, this.demandOf(count))
    return count
  }

  /** Copies a range of the log. Returns false when it is not loaded. */
  copy(offset: number, size: number, into: Uint8Array, at: number): boolean {
    const block = this.blockOf(offset, size)
    if (block === null) return this.reader.copy(offset, size, into, at, this.pins)
    copyBytes(into, at, block.buffer, offset - block.start, offset - block.start + size)
    return true
  }

  unpin(): void {
    this.recent = null
    this.reader.unpin(this.pins)
  }

  private startReads(owner: ReadOwner, onStart: () => void, onLoaded: Loaded): number {
    const { pins, reader } = this
    const speed = reader.speedOf(owner)
    const gapMax = gapWorthReading(speed)
    const isMeasured = owner.isUrgent || speed.latencyMs !== null || speed.bytesPerMs !== null
    const readsMax = isMeasured ? TURN_READS_MAX : FIRST_READS_MAX
    const { bytesStarted, readsStarted } = reader
    for (let i = 0; i < this.count; ) {
      const start = this.offsetOf(i)
      let end = start + this.sizeOf(i)
      if (reader.awaits(start, end - start, pins)) {
        i++
        continue
      }
      const isOver =
        reader.readsStarted - readsStarted >= readsMax ||
        reader.bytesStarted - bytesStarted >= TURN_BYTES_MAX
      if (isOver || (i > 0 && reader.wouldHang(start, end - start))) return i
      for (i++; i < this.count; i++) {
        const gap = this.offsetOf(i) - end
        const nextEnd = this.offsetOf(i) + this.sizeOf(i)
        // A long read delays others at the device, so a read that spans gaps above GAP_MIN is limited to one block.
        const runMax = gap > GAP_MIN ? reader.blockSize : RUN_MAX
        if (gap < 0 || gap > gapMax || nextEnd - start > runMax) break
        if (reader.mayHang(start, nextEnd - start)) break
        end = nextEnd
      }
      onStart()
      reader.load(owner, start, end - start, pins, onLoaded)
    }
    return this.count
  }

  private demandOf(count: number): Demand {
    const { demand } = this
    demand.from = demand.to = this.offsetOf(0)
    demand.bytes = 0
    demand.reads = 1
    for (let i = 0; i < count; i++) {
      if (this.offsetOf(i) - demand.to > GAP_MIN) demand.reads++
      demand.bytes += this.sizeOf(i)
      demand.to = this.offsetOf(i) + this.sizeOf(i)
    }
    return demand
  }
}
