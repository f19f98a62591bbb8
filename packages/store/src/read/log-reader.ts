import { assert, copyBytes } from '@apogee/base'
import type { DiskError } from '@apogee/env'
import { type LogFiles, notInLog } from '../commit-log/log-files.ts'
import type { Tail } from '../commit-log/tail.ts'

/**
 * Attempts of one read. While some of its bytes are read from disk, others may leave the tail, and must be read from disk
 * too.
 */
export const LOAD_ATTEMPTS_MAX = 4

/** A block of the log that was read from disk: bytes [start, start + valid). While it is pinned, it is not reused. */
export class LogBlock {
  start = 0
  valid = 0
  /** End of the bytes that the read of the block has asked for. */
  end = 0
  pins = 0
  loading = true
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

/**
 * Reads the log from the tail in memory, or else from disk. Disk reads fetch large blocks without blocking the loop, and
 * the most recently used blocks are kept. Readers get copies, since the memory behind them is reused.
 */
export class LogReader {
  private readonly options: LogReaderOptions
  private readonly files: LogFiles
  private readonly tail: Tail
  /** Returns the end of the log in the files. */
  private readonly written: () => number
  /** Ordered from the least to the most recently used. */
  private readonly blocks = new Map<number, LogBlock>()
  private lastLoaded = -1
  blocksRead = 0

  constructor(options: LogReaderOptions, files: LogFiles, tail: Tail, written: () => number) {
    this.options = options
    this.files = files
    this.tail = tail
    this.written = written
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
    return size > 0 && (offset % fileSize) + size <= fileSize && offset + size <= this.written()
  }

  /** Returns the pinned block that contains all of [offset, offset + size), or `null` when no single block does. */
  blockOf(offset: number, size: number, pins: LogBlock[]): LogBlock | null {
    const block = findPinned(pins, offset)
    return block !== null && offset + size <= block.start + block.valid ? block : null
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

  /** Whether the range lies in the block that the caller has pinned last and waits for, so that it needs no `load`. */
  awaits(offset: number, size: number, pins: LogBlock[]): boolean {
    const last = pins.at(-1)
    return last?.loading === true && offset >= last.start && offset + size <= last.end
  }

  /**
   * Loads [offset, offset + size) so that `copy` can copy it. Pins the blocks into `pins`, reads those that are missing,
   * and calls `done`, at once if none is. The caller must call `unpin`. Fails with ENOENT when the log does not have the
   * range (any more).
   */
  load(
    offset: number,
    size: number,
    pins: LogBlock[],
    done: (error: DiskError | null) => void,
  ): void {
    const { blockSize } = this.options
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
      const from = at
      const start = this.blockStart(at)
      const fileEnd = this.files.startOf(start) + this.files.fileSize
      // The block may continue behind the chunk, with the padding of its file, which the tail lacks.
      at = Math.min(start + blockSize, fileEnd, chunk?.start ?? end, end)
      const block = this.pin(from, at)
      pins.push(block)
      if (!block.loading) continue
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
  async fetch(offset: number, size: number): Promise<Buffer | null> {
    for (let attempt = 1; attempt <= LOAD_ATTEMPTS_MAX; attempt++) {
      const isHeld = offset >= this.files.minOffset && offset + size <= this.end()
      const found = isHeld ? await this.tryFetch(offset, size) : null
      if (Buffer.isBuffer(found)) return found
      // Retention may have removed the file during the read.
      if (!isHeld || offset < this.files.minOffset) return null
      if (found !== null) return this.fetchAlone(offset, size)
    }
    return null
  }

  /** Like `fetch`, but returns `null` when the log cannot be read now. */
  read(offset: number, size: number): Promise<Buffer | null> {
    return this.fetch(offset, size).catch(() => null)
  }

  /** Resolves with `null` when a part left the tail while others were being read from disk. */
  private tryFetch(offset: number, size: number): Promise<Buffer | DiskError | null> {
    return new Promise((resolve) => {
      const pins: LogBlock[] = []
      const bytes = Buffer.allocUnsafe(size)
      this.load(offset, size, pins, (error) => {
        const whole = error === null && this.copy(offset, size, bytes, 0, pins)
        this.unpin(pins)
        resolve(whole ? bytes : error)
      })
    })
  }

  /**
   * Reads only [offset, offset + size) from the disk. For use after the blocks that hold it could not be read: a bad place
   * on the disk must not take the records around it. Rejects with a DiskError.
   */
  fetchAlone(offset: number, size: number): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const file = this.hasPlace(offset, size) ? this.files.readable(offset) : null
      if (file === null) return reject(notInLog(offset))
      const bytes = Buffer.allocUnsafe(size)
      file.read(bytes, 0, size, offset - this.files.startOf(offset), (error, bytesRead) => {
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

  private blockStart(offset: number): number {
    // Count from the start of the file, so that no block crosses two files.
    const inFile = offset % this.files.fileSize
    return offset - (inFile % this.options.blockSize)
  }

  /**
   * Returns a pinned block that has [from, to), or is still loading. While all cached blocks are in use, only that range
   * is read: with many queues, each record of each pull can lie in another block.
   */
  private pin(from: number, to: number): LogBlock {
    const start = this.blockStart(from)
    const known = this.blocks.get(start)
    if (known !== undefined && (known.loading || start + known.valid >= to)) {
      this.blocks.delete(start)
      this.blocks.set(start, known)
      known.pins++
      return known
    }
    const block =
      this.readCached(start) ?? this.readBlock(new LogBlock(Buffer.allocUnsafe(to - from)), from)
    block.pins++
    this.readAhead(start)
    return block
  }

  /** Reads the block after `start`, if two consecutive blocks were requested in order. */
  private readAhead(start: number): void {
    const { blockSize } = this.options
    const next = start + blockSize
    const isSequential = this.lastLoaded === start - blockSize
    this.lastLoaded = start
    const isWhole = next % this.files.fileSize !== 0 && next + blockSize <= this.written()
    if (isSequential && isWhole && !this.blocks.has(next)) this.readCached(next)
  }

  /** Returns `null` when all cached blocks are in use. */
  private readCached(start: number): LogBlock | null {
    const block = this.free()
    if (block === null) return null
    this.blocks.delete(start)
    this.blocks.set(start, block)
    return this.readBlock(block, start)
  }

  private readBlock(block: LogBlock, start: number): LogBlock {
    block.start = start
    block.valid = 0
    block.loading = true
    try {
      this.readInto(block)
    } catch (error) {
      // The file cannot be opened: the disk fails, or too many files are open.
      this.loaded(block, error as DiskError)
    }
    return block
  }

  private readInto(block: LogBlock): void {
    const { start } = block
    const fileStart = this.files.startOf(start)
    const file = this.files.readable(start)
    const fileEnd = fileStart + this.files.fileSize
    const length = Math.min(block.buffer.length, this.written() - start, fileEnd - start)
    if (file === null || length <= 0) return this.loaded(block, notInLog(start))
    this.blocksRead++
    block.end = start + length
    file.read(block.buffer, 0, length, start - fileStart, (error, bytesRead) => {
      block.valid = error === null ? bytesRead : 0
      this.loaded(block, error)
    })
  }

  private loaded(block: LogBlock, error: DiskError | null): void {
    block.loading = false
    if (error !== null && this.blocks.get(block.start) === block) this.blocks.delete(block.start)
    for (const waiter of block.waiting.splice(0)) waiter(error)
  }

  private free(): LogBlock | null {
    const { blockSize, blocksMax } = this.options
    if (this.blocks.size < blocksMax) return new LogBlock(Buffer.allocUnsafeSlow(blockSize))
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
function findPinned(pins: LogBlock[], offset: number): LogBlock | null {
  for (const block of pins) {
    if (offset >= block.start && offset < block.start + block.valid && !block.loading) return block
  }
  return null
}
