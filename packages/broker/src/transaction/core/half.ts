/**
 * A half message: stored, but not visible to consumers until its producer commits. These fields decide what the checks do
 * with it. Times are wall-clock times in ms, except `seenMs`.
 */
export interface Half {
  /** Queue offset of the newest copy in the half queue. */
  readonly offset: number
  /** Physical offset of that copy in the commit log. */
  readonly physicalOffset: number
  /** Queue offset of the first copy. All copies carry it, so it identifies the transaction. */
  readonly identity: number
  /**
   * When the first copy was stored, by this broker's clock, exact to 10 s. The producer's timestamp does not count, because
   * producers' clocks are wrong by a minute, or by a year.
   */
  readonly bornMs: number
  /** When this process read the message from the half queue, by the monotonic clock in ms. */
  readonly seenMs: number
  /** How long after `bornMs` the producer is not asked, ms; −1 stands for the broker's transactionTimeOut. */
  readonly immunityMs: number
  /** How often the producer has been asked. */
  readonly checkTimes: number
  /** The producer group. Any of its clients can be asked. */
  readonly group: string
  /** The topic to which a commit copies the message. */
  readonly topic: string
}

/** The decision of a round of checks about an undecided half message. */
export type HalfAction =
  /** Leave the message alone until a later round. */
  | 'wait'
  /** Store a new copy whose check count is higher by one, then ask the producer. */
  | 'check'
  /** Store a new copy with the same check count at the end of the half queue, to make room in a full ledger. */
  | 'renew'
  /** Store a new copy with the same check count, because the file of the message is about to be deleted. */
  | 'move'
  /** Move the message to TRANS_CHECK_MAX_TIME_TOPIC: its producer was asked too often, or the message is too old. */
  | 'discard'

export interface HalfPolicy {
  readonly nowMs: number
  readonly monotonicMs: number
  /** Immunity of half messages that set none of their own, ms. */
  readonly timeOutMs: number
  readonly checkMax: number
  /** Half messages older than this are given up when no producer can be asked, ms. */
  readonly reservedMs: number
  /** The store is about to delete the commit log below this physical offset. */
  readonly expiringBelow: number
  /** Whether a producer of the group can be asked about a message of the topic in this round. */
  readonly hasProducer: (group: string, topic: string) => boolean
}

/** Chooses the action for an undecided half message. `blocking`: other messages wait for its place in memory. */
export function actionFor(half: Half, policy: HalfPolicy, blocking: boolean): HalfAction {
  const ageMs = policy.nowMs - half.bornMs
  if (half.checkTimes >= policy.checkMax) return 'discard'
  const immunityMs = half.immunityMs < 0 ? policy.timeOutMs : half.immunityMs
  // Count a check only when a producer is connected to receive it. Otherwise checkTimes would reach checkMax while the
  // producers are away, and an hour's absence would cost them their transactions.
  // A connected producer is asked before the age below can discard the message. Math.abs() includes messages from the
  // future: when the wall clock was set, a message can look far too old or not yet born.
  if (Math.abs(ageMs) > immunityMs && policy.hasProducer(half.group, half.topic)) return 'check'
  // Setting the wall clock must not make a message too old, so the time must also have passed on the monotonic clock.
  // A message whose log file is about to expire is nearly as old as that, and is given up instead of being copied again.
  const sureMs = Math.min(ageMs, policy.monotonicMs - half.seenMs)
  if (sureMs > policy.reservedMs || half.physicalOffset < policy.expiringBelow) return 'discard'
  return blocking ? 'renew' : 'wait'
}
