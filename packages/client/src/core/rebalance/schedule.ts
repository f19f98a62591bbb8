import { assert } from '@apogee/base'
import { REFUSED_RETRY_MS } from '../pull-retry.ts'

interface RebalanceScheduleLimits {
  /** Time from the end of a complete round to the next one, when nothing else requests a round. Java's default: 20,000. */
  readonly intervalMs: number
  /**
   * Shortest time from the end of a round to the next one (Java: 1,000). A member must give up a queue before the new owner
   * reads the offset, which it does 500 ms after the group has changed (TAKE_OVER_DELAY_MS).
   */
  readonly minGapMs: number
  /** Time from the end of an incomplete round to the next one, at least minGapMs. Java's default: 1,000. */
  readonly retryMs: number
}

export const DEFAULT_REBALANCE_LIMITS: RebalanceScheduleLimits = {
  intervalMs: 20_000,
  minGapMs: 200,
  retryMs: 1_000,
}

/**
 * Decides when to rebalance next (Java: RebalanceService). The caller reports events with their time, and begins a
 * round at `dueAtMs`. Only one round runs at a time; an event during a round causes another one after it.
 *
 *     idle ──begin()──► running ──end(complete | incomplete | refused)──► idle
 */
export class RebalanceSchedule {
  private readonly limits: RebalanceScheduleLimits
  /**
   * Time for which the next round is wanted. While a round runs: time for which another one was requested meanwhile,
   * else Infinity.
   */
  private wantedAtMs: number
  /** End of the last round, or −Infinity before the first. */
  private lastEndMs = Number.NEGATIVE_INFINITY
  private running = false

  /** The first round is due at once. */
  constructor(limits: RebalanceScheduleLimits, nowMs: number) {
    assert(limits.minGapMs >= 0, 'minGapMs is negative', limits.minGapMs)
    assert(limits.intervalMs > 0, 'intervalMs is not positive', limits.intervalMs)
    this.limits = limits
    this.wantedAtMs = nowMs
  }

  get isRunning(): boolean {
    return this.running
  }

  /** Time at which `begin` is due. It may be in the past. Infinity while a round runs. */
  get dueAtMs(): number {
    if (this.running) return Number.POSITIVE_INFINITY
    return Math.max(this.wantedAtMs, this.lastEndMs + this.limits.minGapMs)
  }

  /**
   * Requests a round as soon as the gap allows, because the members (NOTIFY_CONSUMER_IDS_CHANGED, 40), a route, the
   * subscriptions or an offset have changed. Returns the new `dueAtMs`.
   */
  request(nowMs: number): number {
    this.wantedAtMs = Math.min(this.wantedAtMs, nowMs)
    return this.dueAtMs
  }

  /** Begins a round if one is due, and returns whether it has. The round runs until `end`. */
  begin(nowMs: number): boolean {
    if (nowMs < this.dueAtMs) return false
    this.running = true
    this.wantedAtMs = Number.POSITIVE_INFINITY
    return true
  }

  /**
   * Ends the round. It is incomplete when the queues of this member could not be determined, a lock was refused, a
   * start offset was not found or a queue is still being given up. It is refused when the member lacks a right. Returns
   * the new `dueAtMs`.
   */
  end(nowMs: number, outcome: 'complete' | 'incomplete' | 'refused'): number {
    assert(this.running, 'a round ends that did not begin')
    this.running = false
    this.lastEndMs = nowMs
    const { intervalMs, retryMs } = this.limits
    const afterMs = { complete: intervalMs, incomplete: retryMs, refused: REFUSED_RETRY_MS }[
      outcome
    ]
    this.wantedAtMs = Math.min(this.wantedAtMs, nowMs + afterMs)
    return this.dueAtMs
  }
}
