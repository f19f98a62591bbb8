/** Under load the writes are larger, and polling would take the core from other threads. */
const POLLED_SIZE_MAX = 4096
const POLL_TURNS_MAX = 64
/** A write that starts this soon after the previous one has probably waited for it. */
const PROMPT_MS = 0.3
/** A short burst must not start the polling, so it needs this many prompt writes. A late one cancels several. */
export const PROMPT_WRITES_MIN = 8
const LATE_WRITE_WEIGHT = 4

/**
 * Keeps the event loop awake during a small write, which reaches the page cache in less time than it takes to wake the
 * loop. That raises the throughput of a producer that waits for each response, and only wastes CPU time for all others.
 */
export class WritePolling {
  private endedMs = Number.NEGATIVE_INFINITY
  private score = 0
  private turnsLeft = 0
  private isPolling = false

  started(bytes: number, nowMs: number): void {
    if (nowMs - this.endedMs > PROMPT_MS) this.score = Math.max(0, this.score - LATE_WRITE_WEIGHT)
    else if (this.score < 2 * PROMPT_WRITES_MIN) this.score++
    if (bytes > POLLED_SIZE_MAX || this.score < PROMPT_WRITES_MIN) return
    this.turnsLeft = POLL_TURNS_MAX
    if (!this.isPolling) this.poll()
  }

  ended(nowMs: number): void {
    this.turnsLeft = 0
    this.endedMs = nowMs
  }

  /** The loop does not sleep while an immediate is pending, and serves sockets and timers in each turn as always. */
  private readonly poll = (): void => {
    this.isPolling = this.turnsLeft-- > 0
    if (this.isPolling) setImmediate(this.poll)
  }
}
