import type { Clock } from '@apogee/env'

/** Over a shorter time, a single message would look like a high rate. */
const LENGTH_MIN_MS = 1000

/** The time since a broker gained or lost the leadership. Rates use it while their windows reach back further. */
export class RatePeriod {
  readonly firstTick: number
  private readonly clock: Clock
  private readonly startMs: number

  constructor(clock: Clock, firstTick: number) {
    this.firstTick = firstTick
    this.clock = clock
    this.startMs = clock.monotonicMs()
  }

  perSecond(count: number): number {
    const lengthMs = Math.max(LENGTH_MIN_MS, this.clock.monotonicMs() - this.startMs)
    return (count * 1000) / lengthMs
  }
}
