import { readInt32 } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import {
  inspectRecord,
  RECORD_BLANK,
  RECORD_BLANK_MIN_SIZE,
  RECORD_MIN_SIZE,
  RecordView,
} from '@apogee/protocol'
import type { LogRange } from '../checkpoint/apogee-checkpoint.ts'
import type { CheckedRanges } from '../commit-log/checked-ranges.ts'
import type { LogFiles } from '../commit-log/log-files.ts'
import { hasPlace, isTorn, RECORD_SIZE_MAX } from '../commit-log/plausible-record.ts'
import type { Tail } from '../commit-log/tail.ts'
import type { RecordDispatcher } from '../dispatch/record-dispatcher.ts'
import { type FetchRecord, isIntactRecord, rewriteRecord } from '../read/damaged-records.ts'
import type { LogReader } from '../read/log-reader.ts'
import type { StoreLogger } from '../store-logger.ts'

const RETRY_MIN_MS = 200
const RETRY_MAX_MS = 60_000

interface SkippedRangesDeps {
  clock: Clock
  files: LogFiles
  checked: CheckedRanges
  tail: Tail
  reader: LogReader
  dispatcher: RecordDispatcher
  log: StoreLogger
  /** Called when no record is missing any more. */
  repaired: () => void
}

interface Range {
  from: number
  to: number
}

/**
 * Repairs the damaged parts of the log that recovery has skipped, now or at an earlier start, and holes (LogHoles). Their
 * records may be in no queue, so no reader would notice them. They are requested again and again until a copy provides
 * them, then written in their places and dispatched.
 */
export class SkippedRanges {
  private readonly deps: SkippedRangesDeps
  private ranges: Range[]
  private timer: Timer | null = null
  private retryMs = RETRY_MIN_MS
  private isStopped = false
  private isRepairing = false
  private source: { fetch: FetchRecord; sameBelow: () => number } | null = null

  constructor(missing: readonly LogRange[], deps: SkippedRangesDeps) {
    this.deps = deps
    this.ranges = []
    for (const [from, to] of missing) this.add(from, to)
    this.forgetDeleted()
  }

  /** The parts that are still to be repaired. The next start needs them, because the checkpoint is beyond them. */
  get missing(): LogRange[] {
    return this.ranges.filter(({ from, to }) => from < to).map(({ from, to }) => [from, to])
  }

  /** Whether records are still missing in the queues. */
  get isOpen(): boolean {
    return this.ranges.length > 0
  }

  /** Adds a part that is missing. Parts that touch become one, because a record may lie across their border. */
  add(from: number, to: number): void {
    const near = this.ranges.filter((one) => one.from <= to && from <= one.to)
    if (near.some((one) => one.from <= from && to <= one.to)) return
    const merged = {
      from: Math.min(from, ...near.map((one) => one.from)),
      to: Math.max(to, ...near.map((one) => one.to)),
    }
    const others = this.ranges.filter((one) => !near.includes(one))
    this.ranges = [...others, merged].sort((a, b) => a.from - b.from)
    this.retryMs = RETRY_MIN_MS
    if (this.source !== null && !this.isRepairing)
      this.repairFrom(this.source.fetch, this.source.sameBelow)
  }

  /**
   * Begins to ask `fetch` for the missing records. Other copies have the same log as this one below the offset that
   * `sameBelow` returns.
   */
  repairFrom(fetch: FetchRecord, sameBelow: () => number): void {
    this.source = { fetch, sameBelow }
    this.timer?.cancel()
    if (this.isStopped || !this.isOpen) return
    this.timer = this.deps.clock.after(this.retryMs, () => {
      // Nothing is requested until the other copies are known to have the same log there: do not slow down before that.
      const isAsked = this.ranges.some(({ to }) => to <= sameBelow())
      this.retryMs = isAsked ? Math.min(this.retryMs * 2, RETRY_MAX_MS) : RETRY_MIN_MS
      void this.attempt()
    })
  }

  /** Asks for the missing records at once if the one at `offset` is among them, because another copy may have it now. */
  async repairAt(offset: number): Promise<void> {
    if (this.ranges.some(({ from, to }) => from <= offset && offset < to)) await this.attempt()
  }

  private async attempt(): Promise<void> {
    if (this.source === null || this.isRepairing || this.isStopped) return
    this.isRepairing = true
    await this.repair(this.source.fetch, this.source.sameBelow())
    this.isRepairing = false
    this.repairFrom(this.source.fetch, this.source.sameBelow)
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  /** Retention may have deleted files of the log in which records are missing. */
  private forgetDeleted(): void {
    const { minOffset } = this.deps.files
    for (const range of this.ranges) range.from = Math.max(range.from, minOffset)
    this.ranges = this.ranges.filter(({ from, to }) => from < to)
  }

  private async repair(fetch: FetchRecord, sameBelow: number): Promise<void> {
    this.forgetDeleted()
    for (const range of this.ranges) {
      if (range.to > sameBelow) continue
      try {
        while (range.from < range.to && (await this.repairRecord(fetch, range)));
      } catch (error) {
        this.deps.log.warn(
          { event: 'record_repair_failed', offset: range.from, err: error },
          'A damaged record could not be repaired from a replica; it stays unavailable until a later attempt succeeds',
        )
      }
    }
    this.ranges = this.ranges.filter(({ from, to }) => from < to)
    if (!this.isOpen) this.deps.repaired()
  }

  /** Repairs the first record of the range. Returns false when no copy provides it. */
  private async repairRecord(fetch: FetchRecord, range: Range): Promise<boolean> {
    if (this.isStopped) return false
    if (await this.skipPadding(range)) return true
    const { dispatcher, log } = this.deps
    const { from: offset, to } = range
    const view = new RecordView()
    const isIntact = (copy: Uint8Array): boolean =>
      copy.length <= to - offset && isIntactRecord(this.deps.checked, copy, offset, view)
    const own = await this.readOwn(offset, to)
    const bytes = own !== null && isIntact(own) ? own : await fetch(offset, to - offset, isIntact)
    if (bytes === null || !isIntact(bytes) || this.isStopped) return false
    const record = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    if (bytes !== own) await rewriteRecord(this.deps, offset, record)
    // The store may have closed its queues meanwhile.
    if (this.isStopped) return false
    dispatcher.dispatchRepaired(record, view)

    log.warn(
      { event: 'record_repaired', offset, size: record.length },
      bytes === own
        ? 'A record that recovery had skipped is readable again, and is back in its consume queue'
        : 'A damaged record was repaired with a copy from a replica',
    )
    range.from += record.length
    return true
  }

  /** Returns the bytes on this broker's disk that claim to be a record at `offset`. A disk may recover from read errors. */
  private async readOwn(offset: number, to: number): Promise<Buffer | null> {
    const { checked, files, reader } = this.deps
    const head = await reader.fetchAlone(offset, 4).catch(() => null)
    const size = head === null || this.isStopped ? 0 : readInt32(head, 0)
    if (size < RECORD_MIN_SIZE || size > Math.min(to - offset, RECORD_SIZE_MAX)) return null
    const record = await reader.fetchAlone(offset, size).catch(() => null)
    // Recovery has stepped over records with zeros in their properties, although their checksums are right.
    const view = new RecordView()
    const isIntact =
      record !== null && isIntactRecord(checked, record, offset, view) && hasPlace(record, view)
    if (!isIntact) return null
    const isCovered = checked.requiresTrailer(offset, size)
    return isCovered || !isTorn(record, view, offset % files.fileSize) ? record : null
  }

  /** Moves the range to the next file of the log when only the padding of a file is left in front of it. */
  private async skipPadding(range: Range): Promise<boolean> {
    const { files, reader } = this.deps
    const fileEnd = files.startOf(range.from) + files.fileSize
    if (range.to < fileEnd) return false
    const left = fileEnd - range.from
    const start = await reader.read(range.from, Math.min(left, RECORD_MIN_SIZE))
    if (start === null || !isPadding(start, left)) return false
    range.from = fileEnd
    return true
  }
}

/**
 * Whether the last `left` bytes of a file, which begin with `start`, are its padding. Behind its head a padding has zeros,
 * and a record never has. When the head reads as zeros, too, a sector of a record may have been lost.
 */
function isPadding(start: Buffer, left: number): boolean {
  if (left < RECORD_MIN_SIZE) return true
  const view = new RecordView()
  if (inspectRecord(start, 0, start.length, view) === RECORD_BLANK) return view.totalSize === left
  const isZero = (byte: number): boolean => byte === 0
  const head = start.subarray(0, RECORD_BLANK_MIN_SIZE)
  return !head.every(isZero) && start.subarray(RECORD_BLANK_MIN_SIZE).every(isZero)
}
