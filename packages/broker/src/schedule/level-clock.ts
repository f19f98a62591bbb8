import type { Clock } from '@apogee/env'
import { ClockJumpDetector } from '../redelivery/clock-jump-detector.ts'

/** How many changes of the wall clock are remembered while messages of a level wait. Beyond that, the oldest is dropped. */
const CHANGES_MAX = 64

/** The wall clock was set from `before` to `after`. */
interface Change {
  readonly before: number
  readonly after: number
  /** Entries below this queue offset were stored before the change. */
  readonly sureEnd: number
  /** Entries from `sureEnd` up to this queue offset may have been stored before or after the change. */
  readonly end: number
}

/**
 * Tells how long the entries of a delay level must still wait, also when the wall clock is set in the meantime.
 *
 * An entry carries the wall-clock time at which it is due, by the clock of the moment when it was stored. But clocks are
 * set: by a minute, or by a year. The delay means time that has really passed, so each entry is compared with the clock by
 * which it was stored. Example: an entry with a delay of 10 s is stored at 12:00:00, and is due at 12:00:10. Four seconds
 * later, the clock is set back by an hour. The entry still waits 6 s, not an hour and 6 s.
 */
export class LevelClock {
  private readonly clock: Clock
  private readonly delayMs: number
  private readonly changes: Change[] = []
  private readonly jumps: ClockJumpDetector
  /** Whether entries have been waiting since the last look. Otherwise a jump affects none. */
  private hasWaited = false
  /** The end of the queue at the last look. */
  private end = 0

  constructor(clock: Clock, delayMs: number) {
    this.clock = clock
    this.delayMs = delayMs
    this.jumps = new ClockJumpDetector(clock)
  }

  /**
   * Notices when the wall clock was set. Call this at least once a second while entries wait. `next`: queue offset of the
   * first entry that waits; `end`: the end of the queue.
   */
  detectClockJump(next: number, end: number): void {
    const { changes, clock } = this
    while (changes.length > 0 && changes[0]!.end <= next) changes.shift()
    const setMs = this.jumps.detectJump()
    if (this.hasWaited && setMs !== 0) {
      const nowMs = clock.wallMs()
      this.add({ before: nowMs - setMs, after: nowMs, sureEnd: this.end, end })
    }
    this.hasWaited = true
    this.end = end
  }

  /** Call this when no entry waits. `detectClockJump` need not be called until an entry waits again. */
  reset(): void {
    this.hasWaited = false
    this.changes.length = 0
  }

  /** Returns how long the entry must still wait, ms: at most the delay of its level, and 0 or less when it is due. */
  waitMs(queueOffset: number, deliverTimestamp: number): number {
    const storedMs = deliverTimestamp - this.delayMs
    const wallMs = this.clock.wallMs()
    let nowMs = wallMs
    for (const { after, before, end, sureEnd } of this.changes) {
      const isNearer = Math.abs(storedMs - before) < Math.abs(storedMs - after)
      if (queueOffset < sureEnd || (queueOffset < end && isNearer)) nowMs += before - after
    }
    if (storedMs <= nowMs) return deliverTimestamp - nowMs
    // The entry seems to be stored in the future, so the clock was set back while nobody looked, for example before the
    // broker started. Treat the entry as stored just now. This counts as a change of the clock, which moves the times
    // of the other entries as well.
    const { end } = this
    this.add({ before: wallMs + storedMs - nowMs, after: wallMs, sureEnd: queueOffset + 1, end })
    return this.delayMs
  }

  private add(change: Change): void {
    if (this.changes.length >= CHANGES_MAX) this.changes.shift()
    this.changes.push(change)
  }
}
