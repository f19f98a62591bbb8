import { TIMER_RECALLS } from '@apogee/store'
import { Recalls } from './recalls.ts'
import { movedBy } from './timer-progress.ts'
import { flagsOfInfo, sizeOfInfo, TimerTable, timerInfo } from './timer-table.ts'
import { WaitingPlaces } from './waiting-places.ts'

/**
 * A recall is kept this much longer than its message can wait. A message that is just being written anew comes into the
 * table again later, and must find its recall there.
 */
const RECALL_KEPT_MS = 60_000

/** Returns how much later than its own time a record leaves the table, ms. `flags`: see timer-code.ts of the store. */
export function extraDelayMs(flags: number): number {
  return (flags & TIMER_RECALLS) === 0 ? 0 : RECALL_KEPT_MS
}

/** A message whose time has come. One object is reused. */
export interface DueTimer {
  dueMs: number
  position: number
  info: number
}

/**
 * Everything that waits in the timer queue: messages, and the recalls of some of them.
 *
 * The time of a message is given by the wall clock of the moment when it was stored. When that clock is set, `clockSet`
 * moves the messages that wait for a delay, because a delay means time that has really passed.
 */
export class WaitingTimers {
  readonly recalls: Recalls = new Recalls()
  /** How many of the `size` entries are recalls. */
  recallCount = 0
  private readonly table = new TimerTable()
  private readonly places: WaitingPlaces

  /** `fileSize`: bytes of a file of the log. */
  constructor(fileSize: number) {
    this.places = new WaitingPlaces(fileSize)
  }

  /** How many messages and recalls wait. */
  get size(): number {
    return this.table.size
  }

  /** When the next message is due; Infinity when nothing waits. */
  get nextDue(): number {
    return this.table.firstDue
  }

  /** The position in the log of the next message, if one waits. */
  get nextPosition(): number {
    return this.table.firstPosition
  }

  /**
   * The lowest queue offset that is still needed; null for none. Messages that were taken and are not `done` are
   * needed, too.
   */
  get firstOffset(): number | null {
    return this.places.firstOffset
  }

  /** The position from which on the log is still needed; Infinity when nothing waits. */
  get firstPosition(): number {
    return this.places.firstPosition
  }

  /** Adds a record of the timer queue; call this in the order of the queue. `flags`: see timer-code.ts of the store. */
  add(queueOffset: number, dueMs: number, flags: number, position: number, size: number): void {
    this.places.add(queueOffset, position)
    this.putBack(dueMs + extraDelayMs(flags), position, timerInfo(size, flags))
  }

  /** Takes the next message out. It counts as waiting until `done` or `putBack` is called for it. */
  take(into: DueTimer): void {
    const { table } = this
    into.dueMs = table.firstDue
    into.position = table.firstPosition
    into.info = table.firstInfo
    table.removeFirst()
    this.recallCount -= recallsIn(into.info)
  }

  /** Calls `each` for everything that was not taken, with the time of the record itself. */
  forEach(each: (dueMs: number, flags: number, position: number, size: number) => void): void {
    this.table.forEach((dueMs, position, info) => {
      const flags = flagsOfInfo(info)
      each(dueMs - extraDelayMs(flags), flags, position, sizeOfInfo(info))
    })
  }

  /** Takes out all for which `isTaken` returns true. They count as waiting like those of `take`. */
  takeIf(isTaken: (dueMs: number, position: number, info: number) => boolean): void {
    this.table.revise((dueMs, position, info) => {
      if (!isTaken(dueMs, position, info)) return dueMs
      this.recallCount -= recallsIn(info)
      return -1
    })
  }

  putBack(dueMs: number, position: number, info: number): void {
    this.table.add(dueMs, position, info)
    this.recallCount += recallsIn(info)
  }

  /** The message was delivered, or needs no delivery any more. */
  done(position: number): void {
    this.places.remove(position)
  }

  /** The wall clock was set ahead by so many ms, or back when the number is negative. */
  clockSet(byMs: number): void {
    this.table.revise((dueMs, _, info) => dueMs + movedBy(byMs, flagsOfInfo(info)))
  }
}

function recallsIn(info: number): number {
  return (flagsOfInfo(info) & TIMER_RECALLS) === 0 ? 0 : 1
}
