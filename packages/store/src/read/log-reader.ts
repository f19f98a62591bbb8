import { assert, copyBytes } from '@apogee/base'
import type { Clock, DiskError, FileRange } from '@apogee/env'
import { type LogFiles, notInLog } from '../commit-log/log-files.ts'
import type { Tail } from '../commit-log/tail.ts'
import { READ_HANGS } from '../schedule/hung-reads.ts'
import { type DiskSpeed, gapWorthReading } from '../schedule/read-costs.ts'
import { ReadFor, type ReadOwner } from '../schedule/read-owner.ts'
import { type Demand, DenseRegions } from './dense-regions.ts'
import { type LogFileSource, readLogFile, readLogFileInTurn } from './log-file-reads.ts'

/**
 * Attempts of one read. While some of its bytes are read from disk, others may leave the tail, and must be read from disk
 * too.
 */
export const LOAD_ATTEMPTS_MAX = 4
/** The maximum size of a read that covers several records. */
export const RUN_MAX: number = 512 << 10
/** The most reads that one turn at the disk starts. */
export const TURN_READS_MAX = 32
/** Blocks that are read ahead, so that a disk with a long latency works on several at a time. */
const AHEAD_BLOCKS = 8

/** A part of the log that was read from disk: bytes [start, start + valid). While it is pinned, it is not reused. */
export class LogBlock {
  start = 0
  valid = 0
  /** End of the bytes that the read of the block has asked for. */
  end = 0
  pins = 0
  loading = true
  failure: DiskError | null = null
  readonly waiting: ((error: DiskError | null) => void)[] = []
  readonly buffer: Buffer

  constructor(buffer: Buffer) {
    this.buffer = buffer
  }
}

interface LogReaderOptions {
  /** Bytes of one block. The last block of a file may be shorter. */
  blockSize: number
  /** Number of blocks kept. */
  blocksMax: number
}

interface LogReaderDeps extends LogFileSource {
  readonly files: LogFiles
  readonly tail: Tail
  readonly clock: Clock
  /** Returns the end of the log in the files. */
  readonly written: () => number
}

/**
 * Reads the log from the tail in memory, or else from disk, without blocking the loop. Disk reads fetch exactly the wanted
 * range, except in dense regions: there they fetch whole blocks, and the most recently used ones are kept. Readers get
 * copies, since the memory behind them is reused.
 */
export class LogReader {
  private readonly options: LogReaderOptions
  private readonly deps: LogReaderDeps
  private readonly files: LogFiles
  private readonly tail: Tail
  private readonly written: () => number
  /** Ordered from the least to the most recently used. */
  private readonly blocks = new Map<number, LogBlock>()
  private readonly regions: DenseRegions
  /** Totals of the reads that `load` has started, by which a caller limits its turn. */
  readsStarted = 0
  bytesStarted = 0

  constructor(options: LogReaderOptions, deps: LogReaderDeps) {
    this.options = options
    this.deps = deps
    this.files = deps.files
    this.tail = deps.tail
    this.written = deps.written
    this.regions = new DenseRegions(options.blockSize)
  }

  get blockSize(): number {
    return this.options.blockSize
  }

  /** Returns the oldest offset in memory. */
  tailStart(): number {
    return this.tail.startOr(Number.MAX_SAFE_INTEGER)
  }

  /** Returns the end of the log, in the files or in memory. */
  private end(): number {
    return Math.max(this.written(), this.tail.last()?.end ?? 0)
  }

  /**
   * Whether the log can have a record of `size` bytes at `offset`. Checked first, so that a damaged queue file cannot
   * cause a large allocation or a read outside the log.
   */
  hasPlace(offset: number, size: number): boolean {
    const { fileSize } = this.files
    // A floating-point remainder is much slower than a division.
    const fileEnd = (Math.floor(offset / fileSize) + 1) * fileSize
    return size > 0 && offset + size <= fileEnd && offset + size <= this.written()
  }

  /** Whether `copy` would succeed now. */
  holds(offset: number, size: number, pins: LogBlock[]): boolean {
    for (let at = offset; at < offset + size; ) {
      const chunk = this.tail.holding(at)
      const block = chunk === null ? findPinned(pins, at) : null
      if (chunk === null && block === null) return false
      at = chunk?.end ?? block!.start + block!.valid
    }
    return true
  }

  /** Whether the range lies in the block that the caller has pinned last, so that it needs no `load`. */
  awaits(offset: number, size: number, pins: LogBlock[]): boolean {
    const last = pins.at(-1)
    return last !== undefined && offset >= last.start && offset + size <= last.end
  }

  /** Returns how far the log from `offset` on needs no new read. Stops looking once it has reached `end`. */
  cachedEnd(offset: number, end: number): number {
    let at = offset
    while (at < end) {
      const next = this.tail.holding(at)?.end ?? this.blocks.get(this.blockStart(at))?.end ?? at
      if (next <= at) break
      at = next
    }
    return at
  }

  /** Whether a read of this range would wait for one that hangs. */
  wouldHang(offset: number, size: number): boolean {
    const { hung } = this.deps.reads
    if (hung.size === 0 || this.cachedEnd(offset, offset + size) >= offset + size) return false
    return hung.wouldHang(this.rangeOf(offset, size))
  }

  /** Whether this range shares a page with a read that hangs. */
  mayHang(offset: number, size: number): boolean {
    const { hung } = this.deps.reads
    return hung.size > 0 && hung.mayHang(this.rangeOf(offset, size))
  }

  speedOf(owner: ReadOwner): DiskSpeed {
    return this.deps.reads.costs.speedOf(owner)
  }

  noteDemand(owner: ReadOwner, demand: Readonly<Demand>): void {
    const gap = gapWorthReading(this.speedOf(owner))
    this.regions.noteDemand(owner.name, gap, demand, this.deps.clock.monotonicMs())
  }

  /**
   * Loads [offset, offset + size) so that `copy` can copy it. Pins the blocks into `pins`, reads those that are missing,
   * and calls `done`, at once if none is. The caller must have its turn, and call `unpin`. Fails with ENOENT when the
   * log does not have the range (any more), and with READ_HANGS when a consumer's read or that of a shared block hangs.
   */
  load(
    owner: ReadOwner,
    offset: number,
    size: number,
    pins: LogBlock[],
    done: (error: DiskError | null) => void,
  ): void {
    const end = offset + size
    let missing = 1
    let failed: DiskError | null = null
    const one = (error: DiskError | null): void => {
      failed ??= error
      if (--missing === 0) done(failed)
    }
    for (let at = offset; at < end; ) {
      const chunk = this.tail.find(at)
      if (chunk !== null && chunk.start <= at) {
        at = chunk.end
        continue
      }
      const fileEnd = this.files.startOf(at) + this.files.fileSize
      // The range may continue behind the chunk, with the padding of its file, which the tail lacks.
      const to = Math.min(fileEnd, chunk?.start ?? end, end)
      const blockEnd = Math.min(to, this.blockStart(at) + this.options.blockSize)
      const whole = this.wholeBlock(owner, at, blockEnd)
      const block = whole ?? this.readInto(owner, new LogBlock(Buffer.allocUnsafe(to - at)), at)
      at = whole === null ? to : blockEnd
      block.pins++
      pins.push(block)
      if (!block.loading) {
        failed ??= block.failure
        continue
      }
      missing++
      block.waiting.push(one)
    }
    one(null)
  }

  /** Copies a range from the tail and from the caller's pinned blocks. Returns false when a part of it is in neither. */
  copy(offset: number, size: number, into: Uint8Array, at: number, pins: LogBlock[]): boolean {
    let done = 0
    while (done < size) {
      const from = offset + done
      const chunk = this.tail.holding(from)
      const block = chunk === null ? findPinned(pins, from) : null
      const source = chunk ?? block
      if (source === null) return false
      const end = chunk?.end ?? block!.start + block!.valid
      const take = Math.min(size - done, end - from)
      copyBytes(into, at + done, source.buffer, from - source.start, from - source.start + take)
      done += take
    }
    return true
  }

  unpin(pins: LogBlock[]): void {
    for (const block of pins) block.pins--
    pins.length = 0
  }

  /**
   * Returns a copy of [offset, offset + size), or `null` when the log does not have it (any more). Rejects with a
   * DiskError when the log has it but cannot be read now.
   */
  async fetch(
    offset: number,
    size: number,
    owner: ReadOwner = ReadFor.service,
  ): Promise<Buffer | null> {
    for (let attempt = 1; attempt <= LOAD_ATTEMPTS_MAX; attempt++) {
      const isHeld = offset >= this.files.minOffset && offset + size <= this.end()
      const found = isHeld ? await this.tryFetch(owner, offset, size) : null
      if (Buffer.isBuffer(found)) return found
      // Retention may have removed the file during the read.
      if (!isHeld || offset < this.files.minOffset) return null
      if (found !== null) return this.fetchAlone(offset, size, owner)
    }
    return null
  }

  /** Like `fetch`, but returns `null` when the log cannot be read now. */
  read(offset: number, size: number, owner: ReadOwner): Promise<Buffer | null> {
    return this.fetch(offset, size, owner).catch(() => null)
  }

  /** Resolves with `null` when a part left the tail while others were being read from disk. */
  private tryFetch(
    owner: ReadOwner,
    offset: number,
    size: number,
  ): Promise<Buffer | DiskError | null> {
    return new Promise((resolve) => {
      const pins: LogBlock[] = []
      const load = (): void =>
        this.load(owner, offset, size, pins, (error) => {
          const bytes = Buffer.allocUnsafe(size)
          const whole = error === null && this.copy(offset, size, bytes, 0, pins)
          this.unpin(pins)
          resolve(whole ? bytes : error)
        })
      // Timers and retries are often read in the order of the log. Queries are not.
      if (owner === ReadFor.service && offset < this.tailStart())
        this.noteDemand(owner, { from: offset, to: offset + size, bytes: size, reads: 1 })
      if (this.cachedEnd(offset, offset + size) >= offset + size) load()
      else this.deps.reads.run(owner, load)
    })
  }

  /**
   * Reads only [offset, offset + size) from the disk. For use after the blocks that hold it could not be read: a bad place
   * on the disk must not take the records around it. Rejects with a DiskError.
   */
  fetchAlone(offset: number, size: number, owner: ReadOwner = ReadFor.repair): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      if (!this.hasPlace(offset, size)) return reject(notInLog(offset))
      const bytes = Buffer.allocUnsafe(size)
      readLogFile(this.deps, owner, offset, bytes, (error, bytesRead) => {
        if (error === null && bytesRead === size) resolve(bytes)
        else reject(error ?? notInLog(offset))
      })
    })
  }

  /** Drops the blocks below `minOffset`. */
  forget(minOffset: number): void {
    for (const [start, block] of this.blocks) {
      if (start < minOffset && block.pins === 0 && !block.loading) this.blocks.delete(start)
    }
  }

  /** Drops the blocks that overlap [offset, offset + size), because the files have changed there. */
  forgetRange(offset: number, size: number): void {
    for (const [start, block] of this.blocks) {
      if (start < offset + size && start + block.buffer.length > offset) this.blocks.delete(start)
    }
  }

  private rangeOf(offset: number, length: number): FileRange {
    const start = this.files.startOf(offset)
    return { path: this.files.pathOf(start), position: offset - start, length }
  }

  private blockStart(offset: number): number {
    // Count from the start of the file, so that no block crosses two files.
    const inFile = offset % this.files.fileSize
    return offset - (inFile % this.options.blockSize)
  }

  /** Returns the whole block that has [from, to), if it is cached or worth reading; it may still be loading. */
  private wholeBlock(owner: ReadOwner, from: number, to: number): LogBlock | null {
    const start = this.blockStart(from)
    const known = this.blocks.get(start)
    if (known !== undefined && known.end >= to) {
      this.blocks.delete(start)
      this.blocks.set(start, known)
      return known
    }
    const block = owner.purpose === 'query' ? null : this.readCached(owner, start)
    if (block === null) return null
    // The read ahead must not take the place of the block that the caller is about to pin.
    block.pins++
    this.readAhead(owner, start)
    block.pins--
    return block
  }

  /** Waits until several blocks are missing, because waking a thread costs as much as a read from the page cache. */
  private readAhead(owner: ReadOwner, start: number): void {
    const { blockSize } = this.options
    const halfWay = start + (AHEAD_BLOCKS / 2) * blockSize
    if (this.blocks.has(start + blockSize) && this.blocks.has(halfWay)) return
    const { bytesStarted, readsStarted } = this
    for (let ahead = 1; ahead <= AHEAD_BLOCKS; ahead++) {
      const next = start + ahead * blockSize
      if (this.blockStart(next) !== next || next + blockSize > this.written()) break
      if (this.blocks.has(next)) continue
      if (ahead > 1 && !this.deps.reads.hasSpareRoom(owner)) break
      if (this.readCached(owner, next) === null) break
    }
    // These reads have their own limit, and must not shorten the caller's turn.
    this.readsStarted = readsStarted
    this.bytesStarted = bytesStarted
  }

  /** Returns `null` when the block is not worth reading, or all cached blocks are in use. */
  private readCached(owner: ReadOwner, start: number): LogBlock | null {
    const nowMs = this.deps.clock.monotonicMs()
    const isWanted =
      this.regions.wantsBlock(owner.name, gapWorthReading(this.speedOf(owner)), start, nowMs) &&
      !this.mayHang(start, this.options.blockSize)
    const block = isWanted ? this.free() : null
    if (block === null) return null
    this.regions.noteBlockRead(owner.name, start, nowMs)
    this.blocks.delete(start)
    this.blocks.set(start, block)
    return this.readInto(owner, block, start)
  }

  private readInto(owner: ReadOwner, block: LogBlock, start: number): LogBlock {
    const fileEnd = this.files.startOf(start) + this.files.fileSize
    const length = Math.min(block.buffer.length, this.written() - start, fileEnd - start)
    block.start = start
    block.end = start + length
    block.loading = true
    const loaded = (error: DiskError | null, bytesRead: number): void => {
      // A block whose read has hung is no longer cached, so bytes that arrive late are harmless.
      if (block.failure === READ_HANGS) return
      block.valid = error === null ? bytesRead : 0
      block.end = start + block.valid
      block.loading = false
      block.failure = error
      if (error !== null && this.blocks.get(start) === block) this.blocks.delete(start)
      for (const waiter of block.waiting.splice(0)) waiter(error)
    }
    if (length <= 0) loaded(notInLog(start), 0)
    else {
      this.readsStarted++
      this.bytesStarted += length
      const into = length === block.buffer.length ? block.buffer : block.buffer.subarray(0, length)
      // Reads for consumers and for shared blocks give up when they hang. Other readers wait for their bytes.
      const mayGiveUp = owner.purpose === 'consume' || this.blocks.get(start) === block
      const onHung = mayGiveUp ? () => loaded(READ_HANGS, 0) : undefined
      readLogFileInTurn(this.deps, owner, start, into, loaded, onHung)
    }
    return block
  }

  private free(): LogBlock | null {
    const { blockSize, blocksMax } = this.options
    // A read thread fills shared memory directly.
    if (this.blocks.size < blocksMax)
      return new LogBlock(Buffer.from(new SharedArrayBuffer(blockSize)))
    for (const block of this.blocks.values()) {
      if (block.pins > 0 || block.loading) continue
      this.blocks.delete(block.start)
      assert(block.waiting.length === 0, 'waiters on a loaded block')
      return block
    }
    return null
  }
}

/**
 * Returns the pinned block that contains `offset`. There can be two blocks with one start if the log has grown since the
 * first was read.
 */
export function findPinned(pins: LogBlock[], offset: number): LogBlock | null {
  for (const block of pins) {
    if (offset >= block.start && offset < block.start + block.valid && !block.loading) return block
  }
  return null
}
