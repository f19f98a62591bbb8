import { TIMER_RECALLS } from '@apogee/store'
import type { WaitingTimers } from './waiting-timers.ts'

/** A record that was written anew. */
export interface RolledRecord {
  readonly dueMs: number
  readonly position: number
  /** Topic and unique key of the message. */
  readonly key: string
  /**
   * Position in the log of the record that this one replaces. −1 when this record does not tell, because Apache's
   * broker has written it.
   */
  readonly replaces: number
}

/** A waiting record that a newer one may have replaced. To decide that, its key must be read from the record. */
export interface Candidate {
  readonly position: number
  readonly size: number
  /**
   * The messages that are due at the same time and were written anew: the position of the newest record of each, by
   * key.
   */
  readonly newest: ReadonlyMap<string, number>
}

/**
 * Finds the old records of messages that were written anew. They can still be in the queue: after a crash of this broker,
 * and in every store in which Apache's broker has written messages anew.
 */
export class ReplacedRecords {
  private readonly positions = new Set<number>()
  /**
   * The records that do not tell which one they replace: for each time at which some are due, their positions by key.
   */
  private newest = new Map<number, Map<string, number>>()

  /** Call this for the records in the order of the queue. */
  note({ dueMs, key, position, replaces }: RolledRecord): void {
    if (replaces >= 0) {
      this.positions.add(replaces)
      return
    }
    const atTime = this.newest.get(dueMs)
    if (atTime === undefined) this.newest.set(dueMs, new Map([[key, position]]))
    else atTime.set(key, position)
  }

  /** Returns the waiting records that may be old ones. Call `markIfReplaced` for each, then `forget`. */
  candidates(waiting: WaitingTimers): Candidate[] {
    const found: Candidate[] = []
    const all = this.newest
    this.newest = new Map()
    if (all.size === 0) return found
    waiting.forEach((dueMs, flags, position, size) => {
      const newest = (flags & TIMER_RECALLS) === 0 ? all.get(dueMs) : undefined
      if (newest !== undefined) found.push({ position, size, newest })
    })
    return found
  }

  /** Notes the candidate if it is an old record. `key`: topic and unique key of its message. */
  markIfReplaced({ newest, position }: Candidate, key: string): void {
    if (position < (newest.get(key) ?? 0)) this.positions.add(position)
  }

  /** Takes the old records out of the table. */
  forget(waiting: WaitingTimers): void {
    const { positions } = this
    if (positions.size === 0) return
    const found: number[] = []
    waiting.takeIf((_, position) => positions.has(position) && found.push(position) > 0)
    for (const position of found) waiting.done(position)
    positions.clear()
  }
}
