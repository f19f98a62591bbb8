import type { Clock, Timer } from '@apogee/env'
import type { LogRange } from '../checkpoint/apogee-checkpoint.ts'
import type { DamageReport } from '../damage-report.ts'
import { DamagedRanges, type LogDamage, type RangeKind } from './damaged-ranges.ts'
import { type FetchRange, findPiece, type LogPiece, NO_BYTES } from './range-copies.ts'
import { RangeRepair, type RangeRepairDeps } from './range-repair.ts'

const RETRY_MIN_MS = 200
const RETRY_MAX_MS = 60_000

interface SkippedRangesDeps extends RangeRepairDeps {
  clock: Clock
  damage: DamageReport
  /** The end of the records that are on disk and dispatched. */
  end: () => number
  /** Called when no record is missing any more. */
  repaired: () => void
}

interface Source {
  fetch: FetchRange
  /** Replicas have the same log as this broker below this offset. */
  sameBelow: () => number
}

/**
 * Repairs the damaged ranges of the log: those that recovery or the scrub has found, missing files, and holes (LogHoles).
 * Their records may be in no queue, so no reader would notice them. They are requested until a replica provides them, then
 * written in their places and dispatched.
 */
export class SkippedRanges {
  /**
   * Called once for each range of which no replica has a copy, after the damage report lists it as lost. The consume
   * queues keep their entries for the range until the result settles. Must not reject.
   */
  onLost: (damage: LogDamage) => Promise<void> | void = () => {}
  /** Called after `onLost` has settled. */
  afterLost: (damage: LogDamage) => void = () => {}
  /** Bytes of the log that were repaired since the start. */
  repairedBytes = 0
  isStopped = false
  private readonly deps: SkippedRangesDeps
  private readonly ranges: DamagedRanges
  private timer: Timer | null = null
  private retryMs = RETRY_MIN_MS
  /** Counts truncations of the log. An attempt that began before one must not write any more. */
  private truncations = 0
  private isRepairing = false
  /** The calls of `onLost` that have not settled. No repair runs meanwhile, because the log may then drop lost files. */
  private announcing = 0
  private source: Source | null = null

  /** `ofFiles`: the ranges of missing and truncated files, which `missing` may repeat. */
  constructor(missing: readonly LogRange[], ofFiles: readonly LogRange[], deps: SkippedRangesDeps) {
    this.deps = deps
    this.ranges = new DamagedRanges(deps.files, deps.damage)
    for (const [from, to] of ofFiles) this.ranges.add(from, to, 'log_file')
    for (const [from, to] of missing) this.ranges.add(from, to, 'record')
    this.publish()
  }

  /** The parts that are still to be repaired. The next start needs them, because the checkpoint is beyond them. */
  get missing(): LogRange[] {
    return this.ranges.all.map(({ from, to }) => [from, to])
  }

  /** Whether records are still missing in the queues. */
  get isOpen(): boolean {
    return this.ranges.all.length > 0
  }

  /** Whether a part of [from, to) is damaged. */
  overlaps(from: number, to: number): boolean {
    return this.ranges.overlapping(from, to).length > 0
  }

  /** Whether a part of [from, to) is damaged, and a replica may still provide it. */
  isPending(from: number, to: number): boolean {
    return this.source !== null && this.ranges.overlapping(from, to).some((one) => !one.isLost)
  }

  /** Like `isPending`, for a caller that waits for the repair: the next attempt begins soon. */
  awaitRepair(from: number, to: number): boolean {
    const isPending = this.isPending(from, to)
    if (isPending && this.retryMs > RETRY_MIN_MS) this.retrySoon()
    return isPending
  }

  /** Adds a damaged range, which must begin and end at record boundaries. */
  add(from: number, to: number, kind: RangeKind = 'record'): void {
    if (!this.ranges.add(from, to, kind)) return
    this.publish()
    this.retrySoon()
  }

  /** Counts the ranges within [from, to) as lost without asking the replicas. */
  giveUp(from: number, to: number): void {
    this.ranges.markLost(from, to)
    this.publish()
  }

  /** The log was truncated at `offset`. */
  truncatedFrom(offset: number): void {
    if (!this.overlaps(offset, Number.POSITIVE_INFINITY)) return
    this.truncations++
    this.ranges.remove(offset, Number.POSITIVE_INFINITY)
    this.publish()
  }

  /** Sets where the missing records are requested; null: nowhere for now. */
  repairFrom(source: Source | null): void {
    this.source = source
    this.retrySoon()
  }

  /** Asks for the missing records at once if the one at `offset` is among them, because another copy may have it now. */
  async repairAt(offset: number): Promise<void> {
    if (this.overlaps(offset, offset + 1)) await this.attempt()
  }

  /** See MessageStore.readPiece. */
  async readPiece(from: number, to: number): Promise<LogPiece> {
    const { end, files, newScan } = this.deps
    const limit = Math.min(to, end())
    if (from >= limit || files.empty) return { from: to, bytes: NO_BYTES }
    if (from < files.minOffset) return { from: Math.min(to, files.minOffset), bytes: NO_BYTES }
    const [known] = this.ranges.overlapping(from, from + 1)
    if (known === undefined || !(known.isLost || files.isRecreated(from))) {
      return await findPiece(newScan(), from, limit)
    }
    const fileEnd = files.startOf(from) + files.fileSize
    return { from: Math.min(known.to, fileEnd, to), bytes: NO_BYTES }
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  /** Drops the ranges below the start of the log, updates the damage report, and announces new losses. */
  publish(): void {
    this.ranges.remove(0, this.deps.files.minOffset)
    for (const damage of this.ranges.publish()) void this.announce(damage)
  }

  private async announce(damage: LogDamage): Promise<void> {
    const { file, from, to } = damage
    this.deps.log.error(
      { event: 'log_range_lost', file, from, to },
      'No intact copy of a damaged range of the commit log is available; consumers skip its messages',
    )
    this.announcing++
    await this.onLost(damage)
    this.announcing--
    if (!this.isStopped) this.afterLost(damage)
  }

  private retrySoon(): void {
    this.retryMs = RETRY_MIN_MS
    this.schedule()
  }

  private schedule(): void {
    const { source } = this
    this.timer?.cancel()
    if (source === null || this.isStopped || this.isRepairing || !this.isOpen) return
    this.timer = this.deps.clock.after(this.retryMs, () => {
      // Nothing is requested until the other copies are known to have the same log there: do not slow down before that.
      const isAsked = this.ranges.all.some(({ to }) => this.mayAsk(source, to))
      this.retryMs = isAsked ? Math.min(this.retryMs * 2, RETRY_MAX_MS) : RETRY_MIN_MS
      void this.attempt()
    })
  }

  private mayAsk(source: Source, to: number): boolean {
    return this.announcing === 0 && to <= Math.min(source.sameBelow(), this.deps.end())
  }

  private async attempt(): Promise<void> {
    const { source, truncations } = this
    if (source === null || this.isRepairing || this.isStopped) return
    const isStopped = (): boolean => this.isStopped || truncations !== this.truncations
    const repaired = (from: number, to: number): void => {
      this.ranges.remove(from, to)
      // Readers report the records that they meet.
      for (const open of this.deps.damage.open) {
        const isInside = from <= (open.from ?? -1) && (open.to ?? Infinity) <= to
        if (open.kind === 'record' && isInside) this.deps.damage.repaired(open)
      }
      this.repairedBytes += to - from
      this.retryMs = RETRY_MIN_MS
    }
    this.isRepairing = true
    for (const range of this.ranges.all) {
      if (!this.mayAsk(source, range.to)) continue
      try {
        const repair = new RangeRepair(range, this.deps, { ...source, isStopped, repaired })
        if (await repair.run()) this.ranges.markLost(range.from, range.to)
      } catch (err) {
        if (this.isStopped) return
        this.deps.log.warn(
          { event: 'record_repair_failed', offset: range.from, err },
          'A damaged record could not be repaired from a replica; it stays unavailable until a later attempt succeeds',
        )
      }
    }
    this.isRepairing = false
    if (this.isStopped) return
    this.publish()
    if (!this.isOpen) this.deps.repaired()
    this.schedule()
  }
}
