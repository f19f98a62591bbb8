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
/** A block saves operations only for concurrent readers, so readers are counted in periods of this length. */
const TOGETHER_MS = 250
/** Blocks are read again while that copies at most this multiple of the demand. */
const COPY_FACTOR = 3
const READERS_MAX = 4096
const CREDIT_BLOCKS_MAX = 64

interface Span {
  from: number
  to: number
}

/** Records that a reader needs. They lie within the span, and reading just these records takes `reads` operations. */
export interface Demand extends Span {
  bytes: number
  reads: number
}

/** The demand in one period. */
interface Together extends Span {
  reads: number
  startMs: number
  /** The read operations per byte of the log in the previous period; 0 if there were none. */
  earlierShare: number
}

/** A region's span covers its recent demand. */
interface Region extends Span {
  demandBytes: number
  readonly together: Together
  /** The bytes of blocks that were reread, and the saved operations expressed in bytes. Both decay like the demand. */
  rereadBytes: number
  savedBytes: number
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
    const worth = Math.max(demand.bytes / DENSE_SHARE, demand.bytes + demand.reads * gap)
    credit.bytes = Math.min(credit.bytes + worth, CREDIT_BLOCKS_MAX * this.blockSize)
    const region = this.regionAt(demand.from, nowMs)
    const isNew = region.demandBytes === 0 || nowMs - region.countedMs > RECENT_MS
    const kept = isNew ? 0 : keptOf(region, nowMs)
    extend(region, demand, isNew)
    region.demandBytes = region.demandBytes * kept + demand.bytes
    region.savedBytes = region.savedBytes * kept + demand.reads * Math.max(0, gap - GAP_MIN)
    region.rereadBytes *= kept
    region.countedMs = nowMs
    this.noteTogether(region.together, demand, nowMs)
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
      if (region.rereadBytes > COPY_FACTOR * region.demandBytes + region.savedBytes) return false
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

  private noteTogether(together: Together, demand: Readonly<Demand>, nowMs: number): void {
    const ageMs = nowMs - together.startMs
    const isNew = ageMs >= TOGETHER_MS
    if (isNew) {
      together.earlierShare = ageMs < 2 * TOGETHER_MS ? together.reads / this.spanOf(together) : 0
      together.startMs = nowMs
      together.reads = 0
    }
    extend(together, demand, isNew)
    together.reads += demand.reads
  }

  private isDense(region: Region | undefined, gap: number, nowMs: number): boolean {
    if (region === undefined) return false
    const { together } = region
    const share = (region.demandBytes * keptOf(region, nowMs)) / this.spanOf(region)
    if (share >= DENSE_SHARE) return true
    if (nowMs - together.startMs >= 2 * TOGETHER_MS) return false
    return gap * Math.max(together.reads / this.spanOf(together), together.earlierShare) >= 1
  }

  private spanOf({ from, to }: Span): number {
    return Math.max(to - from, SPAN_BLOCKS_MIN * this.blockSize)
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
    return regions.get(number) ?? insertBounded(regions, number, newRegion(nowMs), REGIONS_MAX)
  }
}

function newRegion(countedMs: number): Region {
  const together = { from: 0, to: 0, reads: 0, startMs: Number.NEGATIVE_INFINITY, earlierShare: 0 }
  const sums = { demandBytes: 0, rereadBytes: 0, savedBytes: 0 }
  return { from: 0, to: 0, together, ...sums, countedMs, blockReadMs: null }
}

function extend(span: Span, { from, to }: Readonly<Span>, isNew: boolean): void {
  span.from = isNew ? from : Math.min(span.from, from)
  span.to = isNew ? to : Math.max(span.to, to)
}

function keptOf(region: Region, nowMs: number): number {
  return 0.5 ** ((nowMs - region.countedMs) / RECENT_MS)
}
