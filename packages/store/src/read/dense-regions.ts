import { insertBounded } from '@apogee/base'

const REGION_BLOCKS = 128
const REGIONS_MAX = 256
/** A region is dense once readers have recently asked for this share of its bytes. */
const DENSE_SHARE = 1 / 8
/** Demand halves in this time, and a block that was read counts as being in the page cache for as long. */
const RECENT_MS = 10_000
/** Blocks are read again while that copies at most this multiple of the demand. */
const COPY_FACTOR = 3
const READERS_MAX = 4096
const CREDIT_BLOCKS_MAX = 64

interface Region {
  demandBytes: number
  /** Bytes of the blocks that were read again. They fade like the demand. */
  rereadBytes: number
  countedMs: number
  /** When each block was last read as a whole. Null until the first one is. */
  blockReadMs: Float64Array | null
}

/**
 * Decides where whole blocks of the log are worth reading. One queue's records look sparse even in a log that has only its
 * topic, so the decision depends on all readers together. Whole blocks save operations where most of their bytes are
 * wanted soon, and waste bandwidth elsewhere.
 */
export class DenseRegions {
  private readonly regions = new Map<number, Region>()
  /**
   * The bytes of whole blocks that each reader has earned with its own demand. Otherwise, a sparse reader would pay for a
   * block per record in a region that another one has just made dense.
   */
  private readonly credits = new Map<string, { bytes: number }>()
  private readonly blockSize: number
  private readonly regionSize: number

  constructor(blockSize: number) {
    this.blockSize = blockSize
    this.regionSize = blockSize * REGION_BLOCKS
  }

  /** Notes that a reader wants `bytes` of records near `offset`. */
  noteDemand(reader: string, offset: number, bytes: number, nowMs: number): void {
    const credit = this.creditOf(reader)
    credit.bytes = Math.min(credit.bytes + bytes / DENSE_SHARE, CREDIT_BLOCKS_MAX * this.blockSize)
    const region = this.regionAt(offset, nowMs)
    const kept = keptOf(region, nowMs)
    region.demandBytes = region.demandBytes * kept + bytes
    region.rereadBytes *= kept
    region.countedMs = nowMs
  }

  /**
   * Whether to read the block at `start` as a whole. Readers move forward, so the previous region predicts the next one. A
   * block is read again for a further group, but not for each of many queues that have drifted apart: their single records
   * from the page cache cost less.
   */
  wantsBlock(reader: string, start: number, nowMs: number): boolean {
    if (this.creditOf(reader).bytes < 0) return false
    const number = Math.floor(start / this.regionSize)
    const region = this.regions.get(number)
    if (region !== undefined && this.wasRead(region, start, nowMs)) {
      if (region.rereadBytes > COPY_FACTOR * region.demandBytes) return false
    }
    const demand = Math.max(demandOf(region, nowMs), demandOf(this.regions.get(number - 1), nowMs))
    return demand >= this.regionSize * DENSE_SHARE
  }

  noteBlockRead(reader: string, start: number, nowMs: number): void {
    this.creditOf(reader).bytes -= this.blockSize
    const region = this.regionAt(start, nowMs)
    if (this.wasRead(region, start, nowMs)) region.rereadBytes += this.blockSize
    region.blockReadMs ??= new Float64Array(REGION_BLOCKS).fill(Number.NEGATIVE_INFINITY)
    region.blockReadMs[this.indexOf(start)] = nowMs
  }

  private creditOf(reader: string): { bytes: number } {
    const { credits } = this
    return credits.get(reader) ?? insertBounded(credits, reader, { bytes: 0 }, READERS_MAX)
  }

  private wasRead({ blockReadMs }: Region, start: number, nowMs: number): boolean {
    return blockReadMs !== null && nowMs - blockReadMs[this.indexOf(start)]! < RECENT_MS
  }

  private indexOf(start: number): number {
    return Math.floor(start / this.blockSize) % REGION_BLOCKS
  }

  private regionAt(offset: number, nowMs: number): Region {
    const { regions } = this
    const number = Math.floor(offset / this.regionSize)
    return (
      regions.get(number) ??
      insertBounded(
        regions,
        number,
        { demandBytes: 0, rereadBytes: 0, countedMs: nowMs, blockReadMs: null },
        REGIONS_MAX,
      )
    )
  }
}

function demandOf(region: Region | undefined, nowMs: number): number {
  return region === undefined ? 0 : region.demandBytes * keptOf(region, nowMs)
}

function keptOf(region: Region, nowMs: number): number {
  return 0.5 ** ((nowMs - region.countedMs) / RECENT_MS)
}
