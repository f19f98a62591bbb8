import type { Clock, Timer } from '@apogee/env'

/** The longest waits: for the commit of the previous batch, and then for its producers. */
const COMMIT_WAIT_MS = 5
const PRODUCER_WAIT_MS = 3
/** Fewer concurrent sends are never delayed. */
const IN_FLIGHT_MIN = 8
/** A delay has failed if the sends in flight grow by more than this factor before its batch commits. */
const GROWTH_MAX = 1.125
/** After delays that have failed, at most this many batches start without one. */
const BACKOFF_MAX = 256

/**
 * Delays a Raft leader's next batch until the producers that were just acknowledged have sent again. Otherwise they split
 * into alternating batches, and each batch costs a sync on every member. Backs off if delays time out, as with distant
 * members, or if sends keep arriving, as from producers that do not wait for acknowledgements.
 */
export class CommitDelay {
  private readonly clock: Clock
  private readonly startBatch: () => void
  /** The number of sends in flight just before the last commit, and the time of that commit. */
  private expected = 0
  private committedMs = 0
  /** The number of sends in flight when the last batch started; 0 if it had not waited for them. */
  private merged = 0
  private timer: Timer | null = null
  private backoff = 0
  private undelayedBatches = 0

  constructor(clock: Clock, startBatch: () => void) {
    this.clock = clock
    this.startBatch = startBatch
  }

  /** Call this when all written batches are committed, and then ask `holds` again. */
  committed(inFlight: number): void {
    this.cancel()
    if (this.merged > 0 && inFlight > this.merged * GROWTH_MAX) this.backOff()
    else if (this.merged > 0) this.backoff >>= 1
    this.expected = inFlight
    this.committedMs = this.clock.monotonicMs()
  }

  /** Returns whether the batch must wait. If so, `startBatch` is called when the delay times out. */
  holds(inFlight: number, hasUncommittedBatch: boolean): boolean {
    if (this.undelayedBatches > 0) return false
    const leftMs = this.committedMs + PRODUCER_WAIT_MS - this.clock.monotonicMs()
    const isHeld = hasUncommittedBatch
      ? inFlight >= IN_FLIGHT_MIN
      : leftMs > 0 && this.expected >= IN_FLIGHT_MIN && inFlight < this.expected
    if (!isHeld) return false
    this.timer ??= this.clock.after(hasUncommittedBatch ? COMMIT_WAIT_MS : leftMs, this.timedOut)
    return true
  }

  batchStarted(inFlight: number): void {
    if (this.undelayedBatches > 0) this.undelayedBatches--
    this.merged = this.timer === null ? 0 : inFlight
    this.cancel()
  }

  private cancel(): void {
    this.timer?.cancel()
    this.timer = null
  }

  private backOff(): void {
    this.backoff = Math.min(BACKOFF_MAX, 4 * this.backoff + 1)
    this.undelayedBatches = this.backoff
  }

  private readonly timedOut = (): void => {
    this.timer = null
    this.backOff()
    this.startBatch()
  }
}
