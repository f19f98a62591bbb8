import type { Clock, Timer } from '@apogee/env'

export const PING_INTERVAL_MS = 50

/**
 * Paces the acknowledgments of pings. To size its window, a gRPC client pings after each response unless a ping is
 * outstanding. Immediate acknowledgments would therefore add a read and a write to most calls.
 */
export class PingAnswers {
  private readonly clock: Clock
  private readonly write: (payload: Buffer) => void
  private answeredMs = Number.NEGATIVE_INFINITY
  private held: { payload: Buffer; timer: Timer } | null = null

  constructor(clock: Clock, write: (payload: Buffer) => void) {
    this.clock = clock
    this.write = write
  }

  /** `payload` is valid only during the call. At most one acknowledgment waits. */
  received(payload: Buffer): void {
    const waitMs = this.answeredMs + PING_INTERVAL_MS - this.clock.monotonicMs()
    if (waitMs > 0 && this.held === null) {
      this.held = { payload: Buffer.from(payload), timer: this.clock.after(waitMs, this.release) }
      return
    }
    this.release()
    this.answer(payload)
  }

  cancel(): void {
    this.held?.timer.cancel()
    this.held = null
  }

  private readonly release = (): void => {
    if (this.held !== null) this.answer(this.held.payload)
    this.cancel()
  }

  private answer(payload: Buffer): void {
    this.answeredMs = this.clock.monotonicMs()
    this.write(payload)
  }
}
