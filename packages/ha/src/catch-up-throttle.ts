import type { Clock } from '@apogee/env'

/** A node that lacks less than this is nearly up to date, and is not slowed down: acknowledgements may wait for it. */
const NEAR_BYTES = 8 << 20
/** The limit for a lagging node is never below this, however busy the producers are, bytes per millisecond. */
const BYTES_PER_MS = 32 * 1024
/** The limit is at least this many times the growth of the log: otherwise the node would never catch up. */
const GROWTH = 2
/** Interval over which the growth of the log is measured, ms. */
const SAMPLE_MS = 50

/**
 * Slows down the copy of old parts of the log to a node that was away, while producers send. At full speed the copy would
 * take half of the broker's capacity until the node has caught up.
 */
export class CatchUpThrottle {
  /** Whether the next frame has to wait. */
  isPaused = false
  private readonly clock: Clock
  private readonly resume: () => void
  private lastSample: { readonly atMs: number; readonly end: number } | null = null
  /** Growth of the log, bytes per millisecond. */
  private growth = 0

  /** Calls `resume` when the next frame may go out. */
  constructor(clock: Clock, resume: () => void) {
    this.clock = clock
    this.resume = resume
  }

  /** Notes that a frame of `bytes` was sent to a node that lacks `gap` bytes of a log that ends at `end`. */
  sent(bytes: number, log: { end: number; gap: number }): void {
    const waitMs = this.waitMs(bytes, log, this.clock.monotonicMs())
    if (waitMs === 0) return
    this.isPaused = true
    this.clock.after(waitMs, () => {
      this.isPaused = false
      this.resume()
    })
  }

  /**
   * Returns how long to wait after a frame of `bytes` before the next one, ms. `gap` is how many bytes
   * the node lacks of a log that ends at `end`.
   */
  waitMs(bytes: number, { end, gap }: { end: number; gap: number }, nowMs: number): number {
    const { lastSample } = this
    if (lastSample === null || nowMs >= lastSample.atMs + SAMPLE_MS) {
      this.growth = lastSample === null ? 0 : (end - lastSample.end) / (nowMs - lastSample.atMs)
      this.lastSample = { atMs: nowMs, end }
    }
    if (gap < NEAR_BYTES || this.growth <= 0) return 0
    return bytes / Math.max(BYTES_PER_MS, GROWTH * this.growth)
  }
}
