import type { RatePeriod } from './rate-period.ts'

/** Ticks in the longest window (600 s). */
const TICKS = 60

/**
 * Rates of one running total over the last 10, 60 and 600 seconds, from a sample each 10 s (Java: StoreStatsService's
 * sampling lists).
 */
export class RateRing {
  /** The running total. It never decreases. */
  total = 0
  private readonly samples = new Float64Array(TICKS + 1)
  private readonly times = new Float64Array(TICKS + 1)
  private taken = 0
  private restarted: { period: RatePeriod; total: number } | null = null

  /** Discards the samples. Until a window is full again, its rate is the average over `period`. */
  restart(period: RatePeriod): void {
    this.taken = 0
    this.restarted = { period, total: this.total }
  }

  /** Takes a sample of `total`. `nowMs` is monotonic time. */
  sample(nowMs: number): void {
    const at = this.taken % this.samples.length
    this.samples[at] = this.total
    this.times[at] = nowMs
    this.taken++
  }

  /** Returns the rate per second over the last `ticks` full ticks, or over all if there are fewer. 0 before two samples. */
  rate(ticks: number): number {
    const { restarted } = this
    if (restarted !== null && this.taken <= ticks) {
      return restarted.period.perSecond(this.total - restarted.total)
    }
    const span = Math.min(ticks, this.taken - 1)
    if (span < 1) return 0
    const size = this.samples.length
    const last = (this.taken - 1) % size
    const first = (this.taken - 1 - span) % size
    const elapsedMs = this.times[last]! - this.times[first]!
    if (elapsedMs <= 0) return 0
    return ((this.samples[last]! - this.samples[first]!) * 1000) / elapsedMs
  }

  /** Returns the rates over 10, 60 and 600 s, separated by blanks as RocketMQ writes them. */
  text(): string {
    return `${this.rate(1)} ${this.rate(6)} ${this.rate(60)}`
  }
}

/** Returns the sums of the rates of `a` and `b`, in the form of `RateRing.text`. */
export function rateText(a: RateRing, b: RateRing): string {
  return [1, 6, 60].map((ticks) => a.rate(ticks) + b.rate(ticks)).join(' ')
}
