import type { Clock } from '@apogee/env'
import { MINUTE_TICKS } from './window-counter.ts'

/** The share of the last minute in which the event loop was not waiting for work. */
export class ThreadUtilization {
  private readonly clock: Clock
  private readonly samples: { atMs: number; idleMs: number }[] = []

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** From 0 to 1. Null in the first minute, which includes startup, and if the clock does not measure idle time. */
  get lastMinute(): number | null {
    if (this.samples.length <= MINUTE_TICKS) return null
    const [first, last] = [this.samples[0]!, this.samples.at(-1)!]
    const idleShare = (last.idleMs - first.idleMs) / (last.atMs - first.atMs)
    return Math.round(1000 * Math.max(0, 1 - idleShare)) / 1000
  }

  /** Must be called once in each tick of the statistics. */
  sample(atMs: number): void {
    const idleMs = this.clock.idleMs?.()
    if (idleMs === undefined) return
    this.samples.push({ atMs, idleMs })
    if (this.samples.length > MINUTE_TICKS + 1) this.samples.shift()
  }
}
