import type { Bounds, Message, Stored } from './terms.ts'

/** One message that a group has not finished. After a reset or a resend, a group can have several of the same message. */
export interface Copy {
  readonly message: Message
  readonly place: number
  /**
   * `queue`: the group reads it from the topic. `retry`: it has failed, and has left its queue. `resent`: it was a dead
   * letter. `void`: a retry that must not come any more, but counts as lag until a pull has passed it.
   */
  lane: 'queue' | 'retry' | 'resent' | 'void'
  /** How the group has last received the copy by POP; null when it has not. */
  poppedAs: 'ordered' | 'concurrent' | null
  /** The copy is invisible until this time; null when it is visible. */
  dueMs: number | null
  /** Identifies the delivery while a consumer has the copy; 0 at other times. */
  receipt: number
  /** The bounds of the number of failed attempts. */
  failures: Bounds
  /** The copy may come, but need not. */
  isOptional: boolean
  /** The copy must come, but not at the next receive: a broker may have to move it first. */
  isLate: boolean
  /** Whether its retry topic was renamed since its last delivery. This restarts the count of ordered attempts. */
  isRenamed?: boolean
  /** The copy has failed, and a member that does not want its tag has asked. It waits for another member, or dies. */
  isUnwanted: boolean
}

/** Names one delivery of a copy. It is outdated when the copy has moved on. */
export interface Receipt {
  readonly copy: Copy
  readonly number: number
  readonly isOrdered: boolean
}

/** A finished copy that a kill before `untilMs` may bring back. */
export interface Undoable {
  readonly copy: Copy
  readonly untilMs: number
  /** Whether the copy is a retry whose delay has ended, and may end once more. */
  readonly isDelay?: boolean
  /** See `Group.ahead`, as it was before the copy was finished. */
  readonly ahead?: readonly Copy[]
}

/** The attempts of a copy that was received in order. They are not in its record, so they end with the lock. */
export const UNCOUNTED: Bounds = [0, Number.POSITIVE_INFINITY]

/** Returns a copy that no consumer has had yet. */
export function freshCopy({ isOptional, message, place }: Omit<Stored, 'storedMs'>): Copy {
  const flags = { isOptional, isLate: false, isUnwanted: false }
  return {
    message,
    place,
    lane: 'queue',
    poppedAs: null,
    dueMs: null,
    receipt: 0,
    failures: [0, 0],
    ...flags,
  }
}

export function isVisible({ dueMs, receipt }: Copy): boolean {
  return dueMs === null && receipt === 0
}

/** Whether no consumer has had the copy. Only then may a filter pass it. */
export function isFresh({ lane, poppedAs }: Copy): boolean {
  return lane === 'queue' && poppedAs === null
}

/** Whether the group's offset is still before the copy. */
export function isInQueue({ lane, poppedAs }: Copy): boolean {
  return lane === 'queue' && poppedAs !== 'concurrent'
}

/** Whether the group's offset has passed the copy, and it must still be delivered. */
export function isOpenRetry(copy: Copy): boolean {
  return !isInQueue(copy) && copy.lane !== 'void'
}

export function isWanted({ message }: Copy, tag: string): boolean {
  return tag === '*' || tag === message.tag
}

export function isOwed(copy: Copy, tag: string): boolean {
  return !copy.isOptional && isWanted(copy, tag)
}

/** Of several copies that a delivery can be, the model takes the one that it is surest of. */
export function rankOf({ isLate, isOptional }: Copy): number {
  return 2 * Number(isOptional) + Number(isLate)
}
