import {
  APPEND_BUSY,
  APPEND_DISK_FULL,
  APPEND_OK,
  APPEND_UNAVAILABLE,
  type AppendStatus,
} from '@apogee/store'

/**
 * The pauses of delay levels, timers, POP and transactions before they try again, ms. The store decides when a record that
 * cannot be read is given up: see UNREADABLE_MAX_MS.
 */
export const RetryPause = {
  /** The store has too many appends in flight. */
  STORE_BUSY_MS: 50,
  /** The store is full or closed, or has lost a record that it had accepted. */
  APPEND_FAILED_MS: 1000,
  /** A read has failed, and other messages wait behind it. */
  READ_FAILED_MS: 1000,
  /** One record cannot be read or copied, and the other messages go on without it. */
  SET_ASIDE_MS: 10_000,
  /** The disk has reported a bad place, where each further read can block it for seconds. */
  BAD_PLACE_MS: 60_000,
} as const

/**
 * `done`: the store has accepted the record. `retry`: it accepts no record at the moment, so all copies should pause.
 * `refused`: it does not accept this record, but may accept others.
 */
export interface AppendVerdict {
  readonly kind: 'done' | 'retry' | 'refused'
  /** The pause before the next attempt. */
  readonly afterMs: number
}

const DONE: AppendVerdict = { kind: 'done', afterMs: 0 }
const BUSY: AppendVerdict = { kind: 'retry', afterMs: RetryPause.STORE_BUSY_MS }
const FAILED: AppendVerdict = { kind: 'retry', afterMs: RetryPause.APPEND_FAILED_MS }
const REFUSED: AppendVerdict = { kind: 'refused', afterMs: RetryPause.SET_ASIDE_MS }

/**
 * Tells how to go on after an attempt to append a copy. A refused copy is tried again too: its message must not be
 * lost.
 */
export function verdictOf(status: AppendStatus): AppendVerdict {
  if (status === APPEND_OK) return DONE
  if (status === APPEND_BUSY) return BUSY
  return status === APPEND_DISK_FULL || status === APPEND_UNAVAILABLE ? FAILED : REFUSED
}
