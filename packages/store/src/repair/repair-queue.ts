import { assert } from '@apogee/base'
import { diskErrorKind, sleep, type Timer, within } from '@apogee/env'
import type { LogRange } from '../checkpoint/apogee-checkpoint.ts'
import type { FailedRead, QueuePosition } from '../read/damage-sink.ts'
import type { LossDeps } from '../recovery/missing-files.ts'
import { type LostMessagesDeps, nameLostMessages } from './lost-messages.ts'
import { type FetchCopy, findPiece, type LogPiece, NO_BYTES } from './range-copies.ts'
import { RangeRepair, type RangeRepairDeps } from './range-repair.ts'
import {
  type DamagedRange,
  isConfirmed,
  type LogDamage,
  type RangeKind,
  RangeTable,
} from './range-table.ts'

const RETRY_MIN_MS = 200
const RETRY_MAX_MS = 60_000
/** Pause before a replica that does not answer is asked again for a record that readers wait for. */
const SILENT_AGAIN_MS = 1000
/** A record that is damaged again after this many repairs within RETRY_MAX_MS is skipped: its disk does not keep it. */
const REPAIRS_MAX = 3
/** Records and queue entries that are remembered. When there are more, all are forgotten. */
const REMEMBERED_MAX = 10_000

interface RepairQueueDeps
  extends RangeRepairDeps,
    LostMessagesDeps,
    Pick<LossDeps, 'afterReturn' | 'beforeLoss' | 'wasSkipped'> {
  /** The end of the records that are on disk and dispatched. */
  end: () => number
  /** Called when no record is missing any more. */
  repaired: () => void
}

interface Source {
  fetch: FetchCopy
  /** Replicas have the same log as this broker below this offset. */
  sameBelow: () => number
}

/** `pending`: a replica has not answered, or the attempt has failed. */
type Outcome = 'repaired' | 'no_copy' | 'pending'

/**
 * Repairs all damage in the commit log. Recovery, the scrub, the file check, replication and readers report it here; see
 * RangeTable for the states. Ranges are requested in the background until a replica provides them. A record that a reader
 * waits for is requested at once, also if it is part of a larger range. Every message that a reader skips is logged as
 * lost.
 */
export class RepairQueue {
  /** Called once for each range of which no replica has a copy, after its messages have been named. */
  afterLost: (damage: LogDamage) => void = () => {}
  /** Bytes of the log that were repaired since the start. */
  repairedBytes = 0
  /** Queue entries that were skipped since the start, because they point to no record. */
  skippedUnits = 0
  isStopped = false
  readonly deps: RepairQueueDeps
  private readonly ranges: RangeTable
  /** One range that encloses all the ranges that readers may have skipped. */
  private skipped = { from: Number.POSITIVE_INFINITY, to: 0 }
  /** The repairs that readers wait for, and those that they may still start until `untilMs`, by the record's offset. */
  private readonly awaited = new Map<number, Promise<void>>()
  private readonly budgets = new Map<number, { left: number; untilMs: number }>()
  private readonly ends = new WeakMap<Promise<void>, Set<() => void>>()
  private readonly units = new Set<string>()
  private timer: Timer | null = null
  private retryMs = RETRY_MIN_MS
  /** Counts truncations of the log. An attempt that began before one must not write any more. */
  private truncations = 0
  private isRepairing = false
  /** The losses that are being named. No range is repaired meanwhile, because the log may then drop lost files. */
  private announcing = 0
  private source: Source | null = null
  /** The end of the last piece that a replica has read. */
  private servedTo = -1
  private isExaminingServed = false

  /** `ofFiles`: the ranges of missing and truncated files, which `missing` may repeat. */
  constructor(missing: readonly LogRange[], ofFiles: readonly LogRange[], deps: RepairQueueDeps) {
    this.deps = deps
    this.ranges = new RangeTable(deps.files, deps.damage)
    for (const [from, to] of ofFiles) this.ranges.confirm(from, to, 'log_file')
    for (const [from, to] of missing) this.ranges.confirm(from, to, 'record')
    this.publish()
  }

  /** The parts that are still to be repaired. The next start needs them, because the checkpoint is beyond them. */
  get missing(): LogRange[] {
    return this.ranges.all.filter(isConfirmed).map(({ from, to }) => [from, to])
  }

  /** Whether records are still missing in the queues. */
  get isOpen(): boolean {
    return this.ranges.all.some(isConfirmed)
  }

  /** Whether a reader waits for the copy of a record. */
  get isAwaited(): boolean {
    return this.awaited.size > 0
  }

  /** Whether a part of [from, to) is damaged. */
  overlaps(from: number, to: number): boolean {
    return this.ranges.overlapping(from, to).some(isConfirmed)
  }

  /** Whether a part of [from, to) is damaged, and a replica may still provide it. */
  isPending(from: number, to: number): boolean {
    return (
      this.source !== null &&
      this.ranges.overlapping(from, to).some((one) => one.state === 'fetching')
    )
  }

  /** Like `isPending`, for a caller that waits for the repair: the next attempt begins soon. */
  awaitRepair(from: number, to: number): boolean {
    const isPending = this.isPending(from, to)
    if (isPending) this.retrySoon()
    return isPending
  }

  /**
   * Reports a damaged range, which must begin and end at record boundaries. A reader gets a promise, after which it reads
   * the record again, or null if it must continue without the record.
   */
  report(from: number, to: number, cause?: RangeKind): null
  report(from: number, to: number, cause: FailedRead): Promise<void> | null
  report(from: number, to: number, cause: RangeKind | FailedRead = 'record'): Promise<void> | null {
    if (typeof cause !== 'string') return this.awaited.get(from) ?? this.request(from, to, cause)
    if (this.ranges.confirm(from, to, cause)) {
      this.publish()
      this.retrySoon()
    }
    return null
  }

  /** Resolves to whether a repair returned by `report` finishes within the time that a responsive replica needs. */
  endsSoon(repairing: Promise<void>): Promise<boolean> {
    // Listeners cannot be removed from a promise, and consumers retry for as long as the replica is down.
    if (!this.ends.has(repairing)) {
      const listeners = new Set<() => void>()
      this.ends.set(repairing, listeners)
      void repairing.then(() => {
        for (const listener of listeners) listener()
      })
    }
    const listeners = this.ends.get(repairing)!
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const listener = (): void => resolve(true)
    listeners.add(listener)
    return within(this.deps.clock, SILENT_AGAIN_MS, promise, false).finally(() =>
      listeners.delete(listener),
    )
  }

  /** Reports a queue entry that points to a place where no record can be. */
  reportUnit(about: QueuePosition): void {
    const key = JSON.stringify(about)
    if (this.units.has(key)) return
    if (this.units.size >= REMEMBERED_MAX) this.units.clear()
    this.units.add(key)
    this.skippedUnits++
    this.deps.log.error(
      { event: 'queue_unit_damaged', ...about },
      'An entry of a consume queue is damaged and points to no record; consumers skip it',
    )
  }

  /** If no intact record begins at this record boundary, reports the range up to the next one. Rejects with a DiskError. */
  async examine(from: number): Promise<void> {
    const [scan, end] = [this.deps.newScan(), this.deps.end()]
    if (from >= end || this.isStopped || this.overlaps(from, from + 1)) return
    if ((await scan.step(from, end, () => {})) > from || this.isStopped) return
    const to = await scan.search(from, end, () => Promise.resolve(!this.isStopped))
    if (!this.isStopped) this.report(from, to)
  }

  /** Whether exactly this range has been reported before. */
  knows(from: number, to: number): boolean {
    return this.ranges.all.some((one) => one.from === from && one.to === to)
  }

  /** Counts the ranges within [from, to) as lost without asking the replicas. */
  giveUp(from: number, to: number): void {
    this.ranges.markLost(from, to)
    this.publish()
  }

  /** The log was truncated at `offset`. */
  truncatedFrom(offset: number): void {
    // The repair of a doubtful read has no range.
    const isAwaited = [...this.awaited.keys()].some((from) => from >= offset)
    if (!isAwaited && this.ranges.overlapping(offset, Number.POSITIVE_INFINITY).length === 0) return
    this.truncations++
    this.ranges.remove(offset, Number.POSITIVE_INFINITY)
    assert((this.ranges.all.at(-1)?.to ?? 0) <= offset, 'no range may outlast a truncation', offset)
    this.publish()
  }

  /** Sets where the missing records are requested; null: nowhere for now. */
  repairFrom(source: Source | null): void {
    this.source = source
    this.budgets.clear()
    this.schedule(RETRY_MIN_MS)
  }

  /** Asks for the missing records at once if the one at `offset` is among them, because another copy may have it now. */
  async repairAt(offset: number): Promise<void> {
    if (this.overlaps(offset, offset + 1)) await this.repairAll()
  }

  /** See MessageStore.readPiece. */
  async readPiece(from: number, to: number): Promise<LogPiece> {
    const { end, files, newScan } = this.deps
    const limit = Math.min(to, end())
    if (from >= limit || files.empty) return { from: to, bytes: NO_BYTES }
    if (from < files.minOffset) return { from: Math.min(to, files.minOffset), bytes: NO_BYTES }
    const [known] = this.ranges.overlapping(from, from + 1)
    if (known === undefined || !(known.state === 'lost' || files.isRecreated(from))) {
      // A replica whose log has diverged can request an offset inside a record.
      const isBoundary = from === this.servedTo || from === files.startOf(from)
      const piece = await findPiece(newScan(), from, limit)
      if (piece.bytes.length > 0) this.servedTo = from + piece.bytes.length
      // The replica may now skip the messages that this broker could not provide, so this broker must record the damage.
      else if (isBoundary) this.examineServed(from)
      return piece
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
    for (const { damage, read } of this.ranges.publish()) void this.announce(damage, read)
  }

  /**
   * Checks the log at an offset that a replica has requested in vain, and reports any damage. Runs in the background,
   * because the search for the end of the damage can take longer than the replica's request may.
   */
  private examineServed(from: number): void {
    if (this.isExaminingServed) return
    this.isExaminingServed = true
    void this.examine(from)
      .catch((err) => this.logFailure(from, err))
      .finally(() => {
        this.isExaminingServed = false
      })
  }

  private async announce(damage: LogDamage, read: FailedRead | undefined): Promise<void> {
    const { file, from, to } = damage
    this.beforeSkip(damage)
    this.deps.log.error(
      { event: 'log_range_lost', file, from, to },
      'No intact copy of a damaged range of the commit log is available; consumers skip its messages',
    )
    this.announcing++
    await nameLostMessages(this.deps, damage, read?.message)
    this.announcing--
    if (!this.isStopped) this.afterLost(damage)
  }

  private request(from: number, to: number, read: FailedRead): Promise<void> | null {
    const { awaited, budgets, deps } = this
    if (this.isStopped || to <= from) return null
    const record: DamagedRange = { from, to, kind: 'record', state: 'suspected', read }
    const nowMs = deps.clock.monotonicMs()
    const isFirst = (budgets.get(from)?.untilMs ?? nowMs) <= nowMs
    if (isFirst && budgets.size >= REMEMBERED_MAX) budgets.clear()
    if (isFirst) budgets.set(from, { left: REPAIRS_MAX, untilMs: nowMs + RETRY_MAX_MS })
    if (read.isDoubtful ? isFirst : this.ranges.suspect(record)) {
      const { file } = this.ranges.damageOf(record)
      deps.log.error(
        {
          event: 'record_damaged',
          offset: from,
          file,
          size: to - from,
          ...read.message,
          ...read.details,
        },
        'A record of the commit log is damaged or unreadable; it is repaired if a replica has a copy, and skipped otherwise',
      )
      this.publish()
      // The background repair takes over if the readers' attempt ends without a copy.
      if (this.timer === null && !this.isRepairing) this.schedule(RETRY_MAX_MS)
    }
    const left = this.source === null ? 0 : budgets.get(from)!.left--
    if (left <= 0) {
      if (!read.isDoubtful) this.skip(record, left < 0)
      return null
    }
    const repairing = this.repairForReaders(record).finally(() => awaited.delete(from))
    assert(!awaited.has(from), 'readers must share one repair of a record', from)
    awaited.set(from, repairing)
    return repairing
  }

  private async repairForReaders(record: DamagedRange): Promise<void> {
    const { clock, log, written } = this.deps
    const { from, read, to } = record
    const { truncations } = this
    for (let round = 0; this.source !== null; round++) {
      // A replica reports a record while it appends it.
      const outcome = to > written() ? 'pending' : await this.attempt(record, this.source)
      if (this.isStopped) return
      if (outcome === 'no_copy') {
        // A queue entry proves that a record begins here. If this scan fails, the scrub confirms the damage.
        if (read?.message) await this.examine(from).catch((err) => this.logFailure(from, err))
        this.budgets.set(from, { left: 0, untilMs: clock.monotonicMs() + RETRY_MAX_MS })
        return
      }
      if (outcome === 'repaired') return this.publish()
      if (round === 1) {
        log.error(
          { event: 'record_copy_awaited', offset: from },
          'A replica that may have a copy of a damaged record is not responding; readers of the record wait while the store retries',
        )
      }
      await sleep(clock, SILENT_AGAIN_MS)
      if (this.isStopped || truncations !== this.truncations) return
    }
  }

  /**
   * Called when a reader continues without this record. A reader repeats its batch after each repair in that batch, and
   * then skips the same record again; `isRepeated` keeps the loss from being logged again.
   */
  private skip(record: DamagedRange, isRepeated: boolean): void {
    const [range] = this.ranges.overlapping(record.from, record.to)
    if (range === undefined || range.state === 'lost' || range.state === 'skipped') return
    if (range.read !== undefined) return this.giveUp(range.from, range.to)
    // The rest of a larger range may still be repaired.
    this.beforeSkip(range)
    if (isRepeated) return
    void nameLostMessages(this.deps, this.ranges.damageOf(record), record.read?.message)
  }

  private beforeSkip({ from, to }: { from: number; to: number }): void {
    this.skipped = { from: Math.min(from, this.skipped.from), to: Math.max(to, this.skipped.to) }
    this.deps.beforeLoss?.([{ from, to }], true)
  }

  private mayBeSkipped({ from, to }: DamagedRange): boolean {
    if (from < this.skipped.to && this.skipped.from < to) return true
    return this.deps.wasSkipped?.(from, to) === true
  }

  /** Does not postpone an attempt that is about to begin. */
  private retrySoon(): void {
    if (this.timer === null || this.retryMs > RETRY_MIN_MS) this.schedule(RETRY_MIN_MS)
  }

  private schedule(delayMs: number): void {
    const { source } = this
    this.retryMs = delayMs
    this.timer?.cancel()
    this.timer = null
    const isEmpty = this.ranges.all.length === 0
    if (source === null || this.isStopped || this.isRepairing || isEmpty) return
    this.timer = this.deps.clock.after(delayMs, () => {
      // Nothing is requested until the other copies are known to have the same log there: do not slow down before that.
      const isAsked = this.ranges.all.some(({ to }) => this.mayAsk(source, to))
      this.retryMs = isAsked ? Math.min(this.retryMs * 2, RETRY_MAX_MS) : RETRY_MIN_MS
      void this.repairAll()
    })
  }

  private mayAsk(source: Source, to: number): boolean {
    return this.announcing === 0 && to <= Math.min(source.sameBelow(), this.deps.end())
  }

  private async repairAll(): Promise<void> {
    const { source, truncations } = this
    if (source === null || this.isRepairing || this.isStopped) return
    this.isRepairing = true
    let hasReturned = false
    for (const range of this.ranges.all) {
      if (this.isStopped || truncations !== this.truncations) break
      const isAwaited = range.read !== undefined && this.awaited.has(range.from)
      if (isAwaited || !this.mayAsk(source, range.to)) continue
      const { repairedBytes } = this
      const outcome = await this.attempt(range, source)
      hasReturned ||= this.repairedBytes > repairedBytes && this.mayBeSkipped(range)
      if (outcome === 'no_copy') this.ranges.markLost(range.from, range.to)
      // Check the log after the repaired range too. A log file that has returned replaces its placeholder file, and lacks
      // the records that were appended to the placeholder.
      if (outcome === 'repaired' && isConfirmed(range))
        await this.examine(range.to).catch((err) => this.logFailure(range.to, err))
    }
    this.isRepairing = false
    if (this.isStopped) return
    this.publish()
    if (!this.isOpen) this.deps.repaired()
    if (hasReturned) this.deps.afterReturn?.()
    this.schedule(this.retryMs)
  }

  private async attempt(range: DamagedRange, { fetch }: Source): Promise<Outcome> {
    const { ranges, truncations } = this
    const isStopped = (): boolean => this.isStopped || truncations !== this.truncations
    let left = range.to - range.from
    assert(left > 0 && !this.isStopped, 'a repair needs a range and a running store', range.from)
    const repaired = (from: number, to: number): void => {
      left -= to - from
      // The records of a confirmed range may be missing in their queues. The background repair dispatches them.
      if (!isConfirmed(range) && this.overlaps(from, to)) return this.retrySoon()
      if (range.read?.isDoubtful && ranges.suspect(range)) this.publish()
      ranges.remove(from, to)
      this.repairedBytes += to - from
      if (isConfirmed(range)) this.retryMs = RETRY_MIN_MS
    }
    const damagedTo = (at: number): number =>
      ranges.overlapping(at, at + 1).find(isConfirmed)?.to ?? 0
    const host = { damagedTo, fetch, isStopped, repaired }
    try {
      const isFinal = await new RangeRepair(range, this.deps, host).run()
      if (left === 0) return 'repaired'
      return isFinal ? 'no_copy' : 'pending'
    } catch (err) {
      this.logFailure(range.from, err)
      // Readers do not wait for a disk that cannot be written.
      const isBroken = ['failing', 'read-only'].includes(diskErrorKind(err))
      return isBroken && !isConfirmed(range) ? 'no_copy' : 'pending'
    }
  }

  private logFailure(offset: number, err: unknown): void {
    if (this.isStopped) return
    this.deps.log.warn(
      { event: 'record_repair_failed', offset, err },
      'A damaged record could not be repaired from a replica; it stays unavailable until a later attempt succeeds',
    )
  }
}
