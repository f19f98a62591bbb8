import type { Clock } from '@apogee/env'

/** A node that lacks less than this is nearly up to date, and is not slowed down: acknowledgements may wait for it. */
const NEAR_BYTES = 8 << 20
/** A lagging node gets at least this much more than the log grows, bytes per millisecond. */
const SURPLUS_BYTES_PER_MS = 32 * 1024
/** The surplus is at least this share of the growth of the log. */
const SURPLUS_SHARE = 0.25
/** Later frames make up for a timer or a read that was late by up to this much, ms. */
const LATE_MAX_MS = 10
/** Interval over which the growth of the log is measured, ms. */
const SAMPLE_MS = 50

/**
 * Slows down the copy of old parts of the log to a node that was away, while producers send. At full speed the copy would
 * take half of the broker's capacity until the node has caught up. The sender may also ask for a pause of its own.
 */
export class FrameThrottle {
  /** Whether the next frame has to wait. */
  isPaused = false
  private readonly clock: Clock
  private readonly resume: () => void
  private lastSample: { readonly atMs: number; readonly end: number } | null = null
  /** Growth of the log, bytes per millisecond. */
  private growth = 0
  /** The time at which the next frame is due. */
  private dueMs = Number.NEGATIVE_INFINITY

  /** Calls `resume` when the next frame may go out. */
  constructor(clock: Clock, resume: () => void) {
    this.clock = clock
    this.resume = resume
  }

  /**
   * Notes that a frame of `bytes` was sent to a node that lacks `gap` bytes of a log that ends at `end`. The next frame
   * waits for `leastMs` at least.
   */
  sent(bytes: number, log: { end: number; gap: number }, leastMs = 0): void {
    const waitMs = Math.max(leastMs, this.waitMs(bytes, log, this.clock.monotonicMs()))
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
    const bytesPerMs = this.growth + Math.max(SURPLUS_BYTES_PER_MS, SURPLUS_SHARE * this.growth)
    this.dueMs = Math.max(this.dueMs, nowMs - LATE_MAX_MS) + bytes / bytesPerMs
    return Math.max(0, this.dueMs - nowMs)
  }
}
