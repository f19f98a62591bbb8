import type { TermStart } from '@apogee/raft'

/**
 * Terms are counted from a multiple of this number. A broker that runs without its group begins the next multiple: that
 * term stands for the part of the log that no group has committed, but that clients were told is stored.
 *
 *     offset   0            700        900         1500
 *     term     │ (none) ─── │ 1 ────── │ 10000000 ─ │ 10000001 ──
 *              │ master     │ group    │ alone      │ group
 */
const TERMS_OF_A_GROUP = 10_000_000

/** Most terms that a greeting names, the last ones: a greeting has at most 4 KB. */
const TERMS_MAX = 50

/** Returns the term for what a broker appends without its group, whose last term is `term`. */
export function termAlone(term: number): number {
  return (Math.floor(term / TERMS_OF_A_GROUP) + 1) * TERMS_OF_A_GROUP
}

/**
 * Returns how many parts of a log that ends with `lastTerm` were stored while a broker ran without its group. Logs with
 * different numbers have different parts of this kind.
 */
function timesAlone(lastTerm: number): number {
  return Math.floor(lastTerm / TERMS_OF_A_GROUP)
}

/** Whether a part of the log was stored while a broker ran without its group. The part may have been deleted since. */
export function hasPartAlone({ terms }: LogSummary): boolean {
  return timesAlone(lastTermOf(terms)) > 0
}

/** Whether `term` stands for a part of the log that was stored while a broker ran without its group. */
export function isTermAlone(term: number): boolean {
  return term > 0 && term % TERMS_OF_A_GROUP === 0
}

/** Facts about a node's log, by which another node tells whether both logs can belong to one group. */
export interface LogSummary {
  readonly min: number
  readonly end: number
  /** The last terms of the log, each with the offset at which it begins. */
  readonly terms: readonly (readonly [term: number, from: number])[]
  /** Whether `terms` has all terms since the log was a master's or a slave's. */
  readonly isWhole: boolean
  /**
   * End of what was stored while no group decided about it: before the group, or while the broker ran alone. It must
   * never be cut off, since clients were told that it is stored. 0: the log has nothing of the kind any more.
   */
  readonly kept: number
}

/** Returns LogSummary.kept. */
export function keptOf(terms: readonly TermStart[], min: number, end: number): number {
  const alone = terms.findLastIndex(({ term }) => term % TERMS_OF_A_GROUP === 0)
  const kept = terms[alone + 1]?.from ?? end
  return kept > min ? kept : 0
}

export function summaryOf(terms: readonly TermStart[], min: number, end: number): LogSummary {
  return {
    min,
    end,
    terms: terms.slice(-TERMS_MAX).map(({ from, term }) => [term, from]),
    isWhole: terms.length <= TERMS_MAX && (terms[0]?.from ?? end) >= min,
    kept: keptOf(terms, min, end),
  }
}

/** Whether no group has decided about the end of the log yet. */
export function isApart({ end, kept }: LogSummary): boolean {
  return kept > 0 && kept === end
}

/**
 * Returns the offset up to which two logs are the same, if their terms are right; null when the terms do not tell.
 * Bytes of the same term are the same in all logs of a group.
 */
export function forkOf(a: LogSummary, b: LogSummary): number | null {
  const shared = a.terms.findLast(([term]) => b.terms.some(([other]) => other === term))
  if (shared !== undefined) return Math.min(endOf(a, shared[0]), endOf(b, shared[0]))
  if (!a.isWhole || !b.isWhole) return null
  return Math.min(endOf(a, 0), endOf(b, 0))
}

/** Returns an offset below which two diverged logs are the same. Only a term of the group proves that its bytes are. */
export function commonEndOf(a: LogSummary, b: LogSummary): number {
  const shared = a.terms.findLast(([term]) => b.terms.some(([other]) => other === term))
  if (shared === undefined) return 0
  const [term, from] = shared
  return term % TERMS_OF_A_GROUP === 0 ? from : Math.min(endOf(a, term), endOf(b, term))
}

function lastTermOf(terms: LogSummary['terms']): number {
  return terms.at(-1)?.[0] ?? 0
}

function endOf({ end, terms }: LogSummary, term: number): number {
  return terms.find(([later]) => later > term)?.[1] ?? end
}

/** Results of comparing bytes of two logs; null: there were none to compare. */
export interface Agreement {
  /** Whether they are the same where the shorter log ends. */
  readonly atEnd: boolean | null
  /** Whether they are the same at `forkOf`. */
  readonly atFork: boolean | null
}

/**
 * Whether two logs are no copies of one log, so that a group of both would lose messages. Logs of one group may differ at
 * their ends, in what the group has not committed. A part that was stored without the group must be proven to be in both
 * logs: its term is above all terms of the group, so that its broker would win every election.
 */
export function areDiverged(a: LogSummary, b: LogSummary, { atEnd, atFork }: Agreement): boolean {
  if (isEmpty(a) || isEmpty(b)) return false
  if (blocksElection(a, b) || blocksElection(b, a)) return true
  if (atEnd === true) return false
  const fork = forkOf(a, b)
  if (fork === null) return timesAlone(lastTermOf(a.terms)) !== timesAlone(lastTermOf(b.terms))
  if (fork >= Math.min(a.end, b.end)) {
    // Two brokers that ran alone at the same time have the same term for different messages.
    const shorter = a.end < b.end ? a : b
    return atEnd === false || (isApart(shorter) && hasPartAlone(shorter))
  }
  return atFork === false || a.kept > fork || b.kept > fork
}

/**
 * Whether neither broker can be elected, as with a restored backup and an older copy of a member. The longer log has
 * messages that must not be truncated, but the other broker has a later term and so does not vote for it.
 */
function blocksElection(longer: LogSummary, shorter: LogSummary): boolean {
  return longer.kept > shorter.end && lastTermOf(shorter.terms) > lastTermOf(longer.terms)
}

export function isEmpty({ end, min }: LogSummary): boolean {
  return end <= min
}

/** An offset in a log, with the term of the bytes that end there. */
export interface LogPlace {
  readonly term: number
  readonly end: number
}

export function lastPlaceOf({ end, terms }: LogSummary): LogPlace {
  return { term: lastTermOf(terms), end }
}

/** Whether a log that ends at `a` is less recent than one that ends at `b`, as elections compare them. */
export function isBehind(a: LogPlace, b: LogPlace): boolean {
  return a.term === b.term ? a.end < b.end : a.term < b.term
}
