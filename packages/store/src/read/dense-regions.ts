import { insertBounded } from '@apogee/base'
import { GAP_MIN } from '../schedule/read-costs.ts'

const REGION_BLOCKS = 128
const REGIONS_MAX = 256
/** Demand is spread over at least this many blocks, so that a single record does not make a region dense. */
const SPAN_BLOCKS_MIN = 4
/** On any disk, whole blocks are worth reading where readers have recently asked for this share of the bytes. */
const DENSE_SHARE = 1 / 8
/** Demand halves in this time, and a block that was read counts as being in the page cache for as long. */
const RECENT_MS = 10_000
/** A block saves operations only for readers that are there together, so their number halves much sooner. */
const TOGETHER_MS = 250
/** Blocks are read again while that copies at most this multiple of the demand. */
const COPY_FACTOR = 3
const READERS_MAX = 4096
const CREDIT_BLOCKS_MAX = 64

/** Records that a reader wants. They lie in [from, to), and reading only them takes `reads` operations. */
export interface Demand {
  from: number
  to: number
  bytes: number
  reads: number
}

interface Region extends Demand {
  /** Bytes of the blocks that were read again. They fade like `bytes`. */
  rereadBytes: number
  countedMs: number
  /** When each block was last read as a whole. Null until the first one is. */
  blockReadMs: Float64Array | null
}

/**
 * Decides where whole blocks of the log are worth reading. One queue's records look sparse even in a log that has only its
 * topic, so the decision depends on all readers together. Whole blocks save operations where most of their bytes are
 * wanted soon or operations are slow, and waste bandwidth elsewhere.
 *
 * `gap` is the number of bytes that cost a reader as much as one operation; see gapWorthReading.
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

  noteDemand(reader: string, gap: number, demand: Readonly<Demand>, nowMs: number): void {
    const credit = this.creditOf(reader)
    const worth = worthOf(demand.bytes, demand.reads, gap)
    credit.bytes = Math.min(credit.bytes + worth, CREDIT_BLOCKS_MAX * this.blockSize)
    const region = this.regionAt(demand.from, nowMs)
    const isNew = region.bytes === 0 || nowMs - region.countedMs > RECENT_MS
    const kept = isNew ? 0 : keptOf(region, nowMs)
    region.from = isNew ? demand.from : Math.min(region.from, demand.from)
    region.to = isNew ? demand.to : Math.max(region.to, demand.to)
    region.bytes = region.bytes * kept + demand.bytes
    region.reads = region.reads * keptOf(region, nowMs, TOGETHER_MS) + demand.reads
    region.rereadBytes *= kept
    region.countedMs = nowMs
  }

  /**
   * Whether to read the block at `start` as a whole. Readers move forward, so the previous region predicts the next one. A
   * block is read again for a further group, but not for each of many queues that have drifted apart: their single records
   * cost less, as long as they come from the page cache.
   */
  wantsBlock(reader: string, gap: number, start: number, nowMs: number): boolean {
    if (this.creditOf(reader).bytes < 0) return false
    const number = Math.floor(start / this.regionSize)
    const region = this.regions.get(number)
    if (region !== undefined && this.wasRead(region, start, nowMs)) {
      const savedBytes = region.reads * Math.max(0, gap - GAP_MIN)
      if (region.rereadBytes > COPY_FACTOR * region.bytes + savedBytes) return false
    }
    return (
      this.isDense(region, gap, nowMs) || this.isDense(this.regions.get(number - 1), gap, nowMs)
    )
  }

  noteBlockRead(reader: string, start: number, nowMs: number): void {
    this.creditOf(reader).bytes -= this.blockSize
    const region = this.regionAt(start, nowMs)
    if (this.wasRead(region, start, nowMs)) region.rereadBytes += this.blockSize
    region.blockReadMs ??= new Float64Array(REGION_BLOCKS).fill(Number.NEGATIVE_INFINITY)
    region.blockReadMs[this.indexOf(start)] = nowMs
  }

  private isDense(region: Region | undefined, gap: number, nowMs: number): boolean {
    if (region === undefined) return false
    const span = Math.max(region.to - region.from, SPAN_BLOCKS_MIN * this.blockSize)
    const bytes = region.bytes * keptOf(region, nowMs)
    const reads = region.reads * keptOf(region, nowMs, TOGETHER_MS)
    return worthOf(bytes, reads, gap) >= span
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
        { from: 0, to: 0, bytes: 0, reads: 0, rereadBytes: 0, countedMs: nowMs, blockReadMs: null },
        REGIONS_MAX,
      )
    )
  }
}

/** Returns the bytes of whole blocks that cost as much as reading only the records. */
function worthOf(bytes: number, reads: number, gap: number): number {
  return Math.max(bytes / DENSE_SHARE, bytes + reads * gap)
}

function keptOf(region: Region, nowMs: number, halfLifeMs = RECENT_MS): number {
  return 0.5 ** ((nowMs - region.countedMs) / halfLifeMs)
}
