import type { Clock } from '@apogee/env'

/** The wall clock was set if it moved by this much more or less than the monotonic clock between two looks. */
const SET_MS = 100
/** A message that was stored before the clock was set arrives within this time. */
const LATE_MS = 10_000
/** So many changes within that time are remembered. */
const CHANGES_MAX = 8

/** Notices when the wall clock is set. */
export class ClockJumpDetector {
  private readonly clock: Clock
  private skewMs: number
  /** The changes that followed each other within LATE_MS, the last one first, and when the last one was noticed. */
  private changesMs: number[] = []
  private noticedMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.clock = clock
    this.skewMs = clock.wallMs() - clock.monotonicMs()
  }

  /** Returns by how much the wall clock was set since the last look, ms; 0 when it was not. */
  detectJump(): number {
    const monotonicMs = this.clock.monotonicMs()
    const skewMs = this.clock.wallMs() - monotonicMs
    const setMs = Math.round(skewMs - this.skewMs)
    if (Math.abs(setMs) < SET_MS) {
      // The clock is corrected slowly, which does not count as set. The next look compares with the corrected clock.
      this.skewMs = skewMs
      return 0
    }
    this.skewMs = skewMs
    this.changesMs = [setMs, ...(this.hasJustJumped ? this.changesMs : [])].slice(0, CHANGES_MAX)
    this.noticedMs = monotonicMs
    return setMs
  }

  /** Whether a record that arrives now may be older than the last change. */
  get hasJustJumped(): boolean {
    return this.clock.monotonicMs() - this.noticedMs < LATE_MS
  }

  /** Returns how often the clock was set since a record was stored that arrives now. */
  changesSince(storeTimestamp: number): number {
    let thenMs = this.clock.wallMs()
    let best = { count: 0, offMs: Math.abs(storeTimestamp - thenMs) }
    for (const [index, changeMs] of this.changesMs.entries()) {
      thenMs -= changeMs
      const offMs = Math.abs(storeTimestamp - thenMs)
      // Changes that cancel each other explain a store time no better than none does.
      if (offMs < best.offMs - SET_MS / 2) best = { count: index + 1, offMs }
    }
    return best.count
  }
}
