import type { Clock } from '@apogee/env'
import { isBadPlace } from '../bad-place.ts'

/** A record that cannot be read for this long is given up. */
export const UNREADABLE_MAX_MS = 600_000
/**
 * A broker that becomes the master first reads from the log which messages wait, and delivers none until it has read
 * everything. So it tries an unreadable record only for this long, and then goes on without it.
 */
export const UNREADABLE_START_MS = 60_000
/** After a record that was given up, the next one that cannot be read is tried for this long only. */
const NEXT_UNREADABLE_MS = 10_000
/**
 * Services try a waiting message again within this time. Two failures that are further apart do not show that the
 * message could not be read in between.
 */
const TRIED_AGAIN_MS = 60_000

interface Failures {
  readonly sinceMs: number
  lastMs: number
}

/**
 * The records that cannot be read, each with the time of its first failure. The user of this class chooses the numbers that
 * tell them apart: positions in the log, or numbers of larger parts of the log, which are then given up as a whole.
 */
export class UnreadableRecords {
  private readonly clock: Clock
  private readonly failures = new Map<number, Failures>()

  constructor(clock: Clock) {
    this.clock = clock
  }

  get size(): number {
    return this.failures.size
  }

  failed(position: number, error: unknown): void {
    const nowMs = this.clock.monotonicMs()
    const known = this.failures.get(position)
    if (!isBadPlace(error)) this.failures.delete(position)
    else if (known !== undefined && (isLong(known) || nowMs - known.lastMs <= TRIED_AGAIN_MS)) {
      known.lastMs = nowMs
    } else this.failures.set(position, { sinceMs: nowMs, lastMs: nowMs })
  }

  /** Call this when the record was read, or is not needed any more. */
  forget(position: number): void {
    this.failures.delete(position)
  }

  /** Whether the record could not be read for UNREADABLE_MAX_MS, so that it is given up. */
  isLost(position: number): boolean {
    const known = this.failures.get(position)
    return known !== undefined && isLong(known)
  }
}

function isLong({ lastMs, sinceMs }: Failures): boolean {
  return lastMs - sinceMs >= UNREADABLE_MAX_MS
}

export interface UnreadableWaitDeps {
  readonly clock: Clock
  /** See MessageStore.isLogReadable. */
  readonly store: { isLogReadable(): Promise<boolean> }
}

/**
 * Tells a reader of successive records when to skip a record that it cannot read. The time counts anew for each record,
 * so that a short failure of the disk loses none. A bad place often holds several successive records. So when a record
 * was skipped just before, the next one gets less time. While nothing at all can be read from the disk, no record is
 * skipped.
 */
export class UnreadableWait {
  private readonly deps: UnreadableWaitDeps
  private readonly firstMs: number
  /** The record that the reader waits for; −1 for none. */
  private record = -1
  /** Monotonic time at which this record is given up. */
  private untilMs = 0
  /** Monotonic time at which the last record was given up, unless one was read since. */
  private lostMs = Number.NEGATIVE_INFINITY

  /** `firstMs`: how long to wait for a record, unless another one was given up just before. */
  constructor(deps: UnreadableWaitDeps, firstMs: number) {
    this.deps = deps
    this.firstMs = firstMs
  }

  /** A record was read. */
  wasRead(): void {
    this.record = -1
    this.lostMs = Number.NEGATIVE_INFINITY
  }

  /** Call this after each failed read. `record`: any number ≥ 0 that tells the record from the next ones. */
  async isLost(record: number, error: unknown): Promise<boolean> {
    const { clock, store } = this.deps
    const nowMs = clock.monotonicMs()
    if (!isBadPlace(error)) {
      this.record = -1
      return false
    }
    if (record !== this.record) {
      const isNext = nowMs - this.lostMs < this.firstMs
      this.record = record
      this.untilMs = nowMs + (isNext ? NEXT_UNREADABLE_MS : this.firstMs)
    }
    if (nowMs < this.untilMs) return false
    this.record = -1
    if (!(await store.isLogReadable())) return false
    this.lostMs = clock.monotonicMs()
    return true
  }
}
