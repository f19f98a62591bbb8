import { type Backoff, MovingMedian } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { HungReads } from './hung-reads.ts'
import { READ_PURPOSES, type ReadOwner, type ReadPurpose } from './read-owner.ts'

/** `status` describes about this much time, and `topGroups` about GROUPS_MS. */
const STATUS_MS = 5000
const GROUPS_MS = 60_000
/** Beyond this many groups in one period, further ones are not counted. */
const GROUPS_MAX = 10_000
/** The disk is saturated when background reads have waited for it for this share of the time. */
const SATURATED_SHARE = 0.5
/** Reads from the page cache are faster than this, however many are queued. */
const DEVICE_READ_MS = 2
const READ_SAMPLES = 63

export interface DiskStatus {
  /** Whether background reads have queued for the disk for most of the last seconds. */
  readonly isSaturated: boolean
  /** Whether recent syncs of the commit log were slow, beside background reads or by themselves. */
  readonly slowsWrites: boolean
  /** The median duration of recent syncs, and that of syncs without background reads. */
  readonly syncMs: number
  readonly usualSyncMs: number
  /** The median duration of recent reads, from the end of their wait for a turn. */
  readonly readMs: number
  /** How long background reads have recently waited for their turn, on average. */
  readonly waitMs: number
  /** Infinity unless background reads back off. An operation counts as at least OPERATION_BYTES. */
  readonly limitBytesPerSecond: number
  readonly bytesPerSecond: Readonly<Record<ReadPurpose, number>>
}

/** Sums by key over the current and the previous period. */
class RecentSums {
  private current = new Map<string, number>()
  private previous = new Map<string, number>()
  private startMs: number
  private previousMs = 0
  private readonly periodMs: number

  constructor(spanMs: number, nowMs: number) {
    this.periodMs = spanMs / 2
    this.startMs = nowMs
  }

  add(key: string, amount: number, nowMs: number): void {
    this.roll(nowMs)
    const sum = this.current.get(key)
    if (sum !== undefined || this.current.size < GROUPS_MAX)
      this.current.set(key, (sum ?? 0) + amount)
  }

  perSecond(nowMs: number): Map<string, number> {
    this.roll(nowMs)
    const seconds = Math.max(1, (nowMs - this.startMs + this.previousMs) / 1000)
    const rates = new Map<string, number>()
    for (const [key, sum] of [...this.previous, ...this.current]) {
      rates.set(key, (rates.get(key) ?? 0) + sum / seconds)
    }
    return rates
  }

  private roll(nowMs: number): void {
    const periods = Math.floor((nowMs - this.startMs) / this.periodMs)
    if (periods === 0) return
    this.previous = periods === 1 ? this.current : new Map()
    this.current = new Map()
    this.previousMs = this.periodMs
    this.startMs += periods * this.periodMs
  }
}

/** The reads of a store and their effect on its disk, for operators. Reads from the page cache count too. */
export class DiskLoad {
  /** Totals since the start. */
  readonly readBytes: Record<ReadPurpose, number> = byPurpose(() => 0)
  readonly readCount: Record<ReadPurpose, number> = byPurpose(() => 0)
  /** Called with the duration of each read. */
  onRead: (tookMs: number) => void = () => {}
  readonly hung: Pick<HungReads, 'ranges' | 'size'>
  private readonly clock: Clock
  private readonly backoff: Backoff
  private readonly slowSyncMs: number
  private readonly readMs = new MovingMedian(READ_SAMPLES)
  private readonly recent: RecentSums
  private readonly groups: RecentSums

  /** `slowSyncMs`: a sync that takes longer delays senders, whatever the reason. */
  constructor(clock: Clock, backoff: Backoff, slowSyncMs: number, hung: HungReads) {
    this.hung = hung
    this.clock = clock
    this.backoff = backoff
    this.slowSyncMs = slowSyncMs
    this.recent = new RecentSums(STATUS_MS, clock.monotonicMs())
    this.groups = new RecentSums(GROUPS_MS, clock.monotonicMs())
  }

  status(): DiskStatus {
    const rates = this.recent.perSecond(this.clock.monotonicMs())
    const rate = (key: string): number => rates.get(key) ?? 0
    const per = (total: string, count: string): number => rate(total) / (rate(count) || 1)
    const isReading = READ_PURPOSES.some((purpose) => rate(purpose) > 0)
    const { bytesPerSecond: limit, recentMs, usualMs } = this.backoff
    return {
      isSaturated: rate('queuedMs') >= 1000 * SATURATED_SHARE,
      slowsWrites: per('slowSyncs', 'syncs') > 0.5,
      syncMs: rate('syncs') > 0 ? recentMs : 0,
      usualSyncMs: usualMs,
      readMs: isReading ? this.readMs.value : 0,
      waitMs: per('waitedMs', 'turns'),
      limitBytesPerSecond: isReading ? limit : Number.POSITIVE_INFINITY,
      bytesPerSecond: byPurpose((purpose) => Math.round(rate(purpose))),
    }
  }

  /** Returns the consumer groups that have read most in about the last minute, the highest first. */
  topGroups(count: number): { group: string; bytesPerSecond: number }[] {
    return [...this.groups.perSecond(this.clock.monotonicMs())]
      .sort((a, b) => b[1] - a[1])
      .slice(0, count)
      .map(([group, rate]) => ({ group, bytesPerSecond: Math.round(rate) }))
  }

  /** @internal */
  noteRead({ name, purpose }: ReadOwner, bytes: number, nowMs: number): void {
    this.readBytes[purpose] += bytes
    this.readCount[purpose]++
    this.recent.add(purpose, bytes, nowMs)
    if (purpose === 'consume') this.groups.add(name, bytes, nowMs)
  }

  /** @internal `busyMs` is the part of its duration that no earlier background read has covered. */
  noteLatency(tookMs: number, busyMs: number, nowMs: number): void {
    this.readMs.add(tookMs)
    if (tookMs >= DEVICE_READ_MS) this.noteQueued(busyMs, nowMs)
    this.onRead(tookMs)
  }

  /** @internal Background reads have waited for the device, or for the backoff. */
  noteQueued(queuedMs: number, nowMs: number): void {
    if (queuedMs > 0) this.recent.add('queuedMs', queuedMs, nowMs)
  }

  /** @internal */
  noteTurn(waitedMs: number, nowMs: number): void {
    this.recent.add('turns', 1, nowMs)
    this.recent.add('waitedMs', waitedMs, nowMs)
  }

  /** @internal */
  noteSync(tookMs: number, nowMs: number): void {
    this.recent.add('syncs', 1, nowMs)
    if (tookMs > this.slowSyncMs) this.recent.add('slowSyncs', 1, nowMs)
  }
}

function byPurpose(valueFor: (purpose: ReadPurpose) => number): Record<ReadPurpose, number> {
  const entries = READ_PURPOSES.map((purpose) => [purpose, valueFor(purpose)])
  return Object.fromEntries(entries) as Record<ReadPurpose, number>
}
