// Decides, without I/O, what a broker owes when it gives up a part of its log for another broker's.

/** Why the log must become shorter. */
export type Shortening =
  /** An operator has chosen another broker's log, which differs from `at` on. */
  | { readonly cause: 'chosen'; readonly at: number }
  /** The log that this broker must follow differs from `at` on. Clients may have been told of the records here. */
  | { readonly cause: 'diverged'; readonly at: number }
  /** The records from `at` on were never acknowledged. `control`: none of them is a message. */
  | { readonly cause: 'uncommitted' | 'control'; readonly at: number }
  /** The other log starts after this one, so nothing can be compared. */
  | {
      readonly cause: 'behind'
      /** See HaStoreNote. */
      readonly expiredBelow: number
      /** Whether the other broker is known to have had this log, up to `ownFrom`. */
      readonly isCopy: boolean
      /** The offset from which the other broker is known to have other records. */
      readonly ownFrom?: number | undefined
    }
  /** The log is empty, and gets files of another size. */
  | { readonly cause: 'resized'; readonly fileSize: number }

export interface LogFacts {
  readonly role: 'master' | 'slave' | 'standby' | 'member'
  readonly start: number
  readonly end: number
  /** The end of the log at the latest deletion of a topic; −1 without one. */
  readonly lastDeletionAt: number
  readonly hasMessages: boolean
  /** The age of the newest record; 0 if it is unknown. */
  readonly ageMs: number
  /** This broker's retention period. */
  readonly reservedMs: number
}

export interface ShorteningPlan {
  /** The new end of the log. With null, the log is discarded with its queues and its index. */
  readonly end: number | null
  /** The bytes from this offset on are saved in diverged/ first; null for none. */
  readonly savedFrom: number | null
  /** Whether they may have acknowledged messages. They then stay until an operator deletes them, and can be resent. */
  readonly isPermanent: boolean
  /** Consumers may have read records from this offset on, whose queue offsets are used again; null if not. */
  readonly forkAt: number | null
  /** Whether the deletion records and the progress of a replica count records that are removed. */
  readonly dropsProgress: boolean
  /** Whether a replica starts over with its master's tables, because the records of some deletions are gone. */
  readonly dropsTables: boolean
}

export function planShortening(shortening: Shortening, facts: LogFacts): ShorteningPlan {
  const { role, start } = facts
  const isReplica = role === 'slave' || role === 'standby'
  const none = {
    savedFrom: null,
    isPermanent: false,
    forkAt: null,
    dropsProgress: false,
    dropsTables: false,
  }
  if (shortening.cause === 'resized') return { ...none, end: null }
  // The leader of a Raft group records its breaks, because every member takes them from the log.
  const forkFrom = (at: number): number | null => (role === 'member' || at >= facts.end ? null : at)
  if (shortening.cause === 'behind') {
    const ownFrom = Math.max(start, Math.min(shortening.ownFrom ?? facts.end, facts.end))
    const isObsolete = shortening.isCopy && hasExpired(facts, shortening.expiredBelow, ownFrom)
    const savedFrom = isObsolete ? ownFrom : start
    const isPermanent = savedFrom < facts.end
    const dropped = { dropsProgress: isReplica, dropsTables: isReplica }
    return {
      end: null,
      savedFrom: isPermanent ? savedFrom : null,
      isPermanent,
      forkAt: forkFrom(ownFrom),
      ...dropped,
    }
  }
  const { cause } = shortening
  const at = Math.max(shortening.at, start)
  // A topic that only this side has deleted has also lost its queues of the common part.
  const isWhole =
    role === 'member' ? cause === 'chosen' : at === start || facts.lastDeletionAt >= at
  if (!isWhole && (cause === 'uncommitted' || cause === 'control'))
    return { ...none, end: at, savedFrom: at }
  return {
    end: isWhole ? null : at,
    savedFrom: at,
    isPermanent: true,
    forkAt: forkFrom(at),
    dropsProgress: isReplica,
    dropsTables: isReplica && (isWhole || cause === 'chosen'),
  }
}

/**
 * Whether retention is known to have passed the messages below `offset`: here, or at a broker that has had them. The start
 * of that broker's log proves nothing, because a log also starts later when its files were lost.
 */
export function hasExpired(
  facts: LogFacts,
  expiredBelow: number,
  offset: number = facts.end,
): boolean {
  return !facts.hasMessages || offset <= expiredBelow || facts.ageMs >= facts.reservedMs
}
