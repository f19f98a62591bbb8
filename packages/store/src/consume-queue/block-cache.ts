import { asPromise, type Disk, type DiskError, type DiskFile } from '@apogee/env'
import { isBadPlace } from '../bad-place.ts'
import { READ_HANGS } from '../schedule/hung-reads.ts'
import type { ReadOwner } from '../schedule/read-owner.ts'
import type { ReadDone, ReadScheduler } from '../schedule/read-scheduler.ts'
import { type BlockExpectation, isBlockIntact, rebuilding } from './block-check.ts'

/** A block of a queue file as it was when it was read. `units` of its units were on disk then. */
export interface Block {
  readonly place: BlockPlace
  readonly bytes: Uint8Array
  units: number
}

/** Position of a block on disk. */
export interface BlockPlace extends BlockExpectation {
  /** The serial number of the queue, and the queue offset of the block's first unit. */
  serial: number
  start: number
  path: string
  position: number
  length: number
  /** Number of the block's units that are on disk now. */
  units: number
  /** Whether a read fails when the block is not as expected. */
  isChecked: boolean
}

type BlockDone = (error: DiskError | null, block: Block | null) => void

interface BlockSource {
  readonly disk: Disk
  readonly reads: ReadScheduler
}

interface Waiting {
  place: BlockPlace
  isUrgent: boolean
  readers: BlockDone[]
  /** The callbacks that serve a client. They stop waiting if the read hangs. */
  clients: BlockDone[]
}

/**
 * Keeps recently read blocks of queue files and drops the least recently used first. If a block is already being read,
 * further readers wait for that read. The cache holds at most `blocksMax` blocks, plus those of the reads under way.
 */
export class BlockCache {
  private readonly disk: Disk
  private readonly blockBytes: number
  private readonly blocksMax: number
  private readonly reads: ReadScheduler
  private readonly blocks = new Map<string, Block>()
  private readonly underWay = new Map<string, Waiting>()

  constructor(options: { blockBytes: number; blocksMax: number }, { disk, reads }: BlockSource) {
    this.disk = disk
    this.blockBytes = options.blockBytes
    this.blocksMax = options.blocksMax
    this.reads = reads
  }

  /** Returns the cached block if it has at least `units` units, otherwise null. */
  find(serial: number, start: number, units: number): Block | null {
    const key = keyOf(serial, start)
    const block = this.blocks.get(key)
    if (block === undefined || block.units < units) return null
    this.blocks.delete(key)
    this.blocks.set(key, block)
    return block
  }

  /** Reads a block from disk without blocking the loop. */
  read(owner: ReadOwner, place: BlockPlace, done: BlockDone): void {
    const key = keyOf(place.serial, place.start)
    const before = this.underWay.get(key)
    const { isUrgent } = owner
    const kind = owner.purpose === 'consume' || owner.purpose === 'query' ? 'clients' : 'readers'
    const { hung } = this.reads
    if (kind === 'clients' && hung.wouldHang(place)) {
      const fail = (): void => done(READ_HANGS, null)
      // A consumer asks again at once.
      return owner.purpose === 'consume' ? hung.pause(fail) : fail()
    }
    // An urgent read must not wait for the turn of a background one.
    if (
      before !== undefined &&
      before.place.units >= place.units &&
      (before.isUrgent || !isUrgent)
    ) {
      before[kind].push(done)
      return
    }
    const waiting: Waiting = { place, isUrgent, readers: [], clients: [] }
    waiting[kind].push(done)
    this.underWay.set(key, waiting)
    this.reads.run(owner, () => this.start(owner, waiting))
  }

  /** Reads a block from disk synchronously. Throws a DiskError. */
  readNow(place: BlockPlace): Block {
    const block = this.take(place)
    const file = this.disk.open(place.path)
    try {
      const bytesRead = this.reads.hung.readNow(file, block.bytes, place.length, place.position)
      const error = this.finishLoad(block, place, bytesRead)
      if (error !== null) throw error
    } finally {
      file.close()
    }
    this.store(keyOf(place.serial, place.start), block)
    return block
  }

  /** Drops the blocks of a queue that start at or after `from`, because their units were overwritten. */
  forget(serial: number, from: number): void {
    for (const table of [this.blocks, this.underWay]) {
      for (const { place } of table.values()) {
        if (place.serial === serial && place.start >= from) table.delete(keyOf(serial, place.start))
      }
    }
  }

  private start(owner: ReadOwner, waiting: Waiting): void {
    const place = waiting.place
    let file: DiskFile
    try {
      file = this.disk.open(place.path)
    } catch (error) {
      this.finish(waiting, error as DiskError, null)
      return
    }
    const block = this.take(place)
    const bytes = block.bytes.subarray(0, place.length)
    const ended: ReadDone = (failure, bytesRead) => {
      file.close()
      const error = failure ?? this.finishLoad(block, place, bytesRead)
      this.finish(waiting, error, error === null ? block : null)
    }
    const hangs = (): void => {
      for (const client of waiting.clients.splice(0)) client(READ_HANGS, null)
    }
    this.reads.read(owner, file, bytes, place.position, ended, hangs)
  }

  private finish(waiting: Waiting, error: DiskError | null, block: Block | null): void {
    const key = keyOf(waiting.place.serial, waiting.place.start)
    // If the block was dropped, or requested again with more units, this read is out of date. Its readers asked before
    // that, so they may use it, but it must not be cached.
    if (this.underWay.get(key) === waiting) {
      this.underWay.delete(key)
      if (block !== null) this.store(key, block)
    }
    for (const reader of waiting.readers.concat(waiting.clients)) reader(error, block)
  }

  /**
   * Marks the block as read, and returns an error if it is damaged. A file can end before its last unit only after damage;
   * missing bytes read as zeros, like a hole.
   */
  private finishLoad(block: Block, place: BlockPlace, bytesRead: number): DiskError | null {
    block.bytes.fill(0, bytesRead, place.length)
    block.units = place.units
    return place.isChecked && !isBlockIntact(place, block.bytes) ? rebuilding(place.path) : null
  }

  private store(key: string, block: Block): void {
    this.blocks.delete(key)
    this.blocks.set(key, block)
    for (const oldest of this.blocks.keys()) {
      if (this.blocks.size <= this.blocksMax) break
      this.blocks.delete(oldest)
    }
  }

  private take(place: BlockPlace): Block {
    return { place, bytes: new Uint8Array(this.blockBytes), units: 0 }
  }
}

/**
 * Reads a block without the cache and without checking it. Bytes that are missing or unreadable become zeros. Rejects
 * with a DiskError when the file cannot be opened for the moment.
 */
export async function readBlock(
  { disk, reads }: BlockSource,
  owner: ReadOwner,
  place: Pick<BlockPlace, 'path' | 'position' | 'length'>,
): Promise<Buffer> {
  await reads.turn(owner)
  const bytes = Buffer.alloc(place.length)
  try {
    const file = disk.open(place.path, { readOnly: true })
    const read = asPromise<number>((done) => reads.read(owner, file, bytes, place.position, done))
    await read.finally(() => file.close())
    return bytes
  } catch (error) {
    if (!isBadPlace(error)) throw error
    return bytes.fill(0)
  }
}

/** Both numbers grow without limit, so they do not fit in one numeric key. */
function keyOf(serial: number, start: number): string {
  return `${serial}/${start}`
}
