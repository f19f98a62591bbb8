// Decides, without I/O, what a broker must do when it discards part of its log in favor of another broker's.

/** Why the log must become shorter. */
export type Shortening =
  /** An operator has chosen another broker's log, which differs from `at` on. */
  | { readonly cause: 'chosen'; readonly at: number }
  /** The log that this broker must follow differs from `at` on. Clients may have seen the local records. */
  | { readonly cause: 'diverged'; readonly at: number }
  /** The records from `at` on were never acknowledged. `control`: none of them is a message. */
  | { readonly cause: 'uncommitted' | 'control'; readonly at: number }
  /** The other log starts after this one, so nothing can be compared. */
  | {
      readonly cause: 'behind'
      /** See HaStoreNote. */
      readonly expiredBelow: number
      /** Whether the other broker is known to have had a copy of this log, up to `ownFrom`. */
      readonly isCopy: boolean
      /** The offset from which the other broker is known to have different records. */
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
  /** Whether the saved bytes may hold acknowledged messages, which can be resent. Only an operator deletes those. */
  readonly isPermanent: boolean
  /** Consumers may have read records from this offset on, and their queue offsets will be reused. Otherwise null. */
  readonly forkAt: number | null
  /** Whether a replica's deletion records and progress must be dropped, because they refer to removed records. */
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
  // In a Raft group only the leader records breaks, because every member reads them from the log.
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
    role === 'member'
      ? // A Raft group records the end of the deleting record, and applies only committed deletions.
        cause === 'chosen' || (cause === 'diverged' && facts.lastDeletionAt > at)
      : at === start || facts.lastDeletionAt >= at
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
 * Whether the messages below `offset` are known to have expired, here or at a broker that had a copy of them. The start of
 * that broker's log proves nothing, because lost files also advance it.
 */
export function hasExpired(
  facts: LogFacts,
  expiredBelow: number,
  offset: number = facts.end,
): boolean {
  return !facts.hasMessages || offset <= expiredBelow || facts.ageMs >= facts.reservedMs
}
