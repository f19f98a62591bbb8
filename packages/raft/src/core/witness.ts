// The rules of a witness. Its mark stands in for a log: `end` is the offset of the mark, and `terms` has only its term.

import { isUpToDate } from './candidacy.ts'
import { type AppendAnswer, type Mark, NEVER_MS, UNFIT, type VoteRequest } from './messages.ts'
import type { RaftState } from './state.ts'

/** Handles a mark from the leader of this term. The answer must not be sent before the state is saved. */
export function followMark(state: RaftState, mark: Mark): AppendAnswer {
  const { commit, from, members, offset, sentMs, term } = mark
  if (offset > (state.terms.lastTerm === term ? state.end : 0)) {
    state.terms.restart(term, offset)
    state.members.restart({ from: -1, members })
    state.min = state.end = state.completeEnd = state.stored = offset
    state.actions.push({ kind: 'save', term, vote: state.vote })
  }
  state.noteCommitGoal(commit)
  // Like a data member (see RaftState.endDoubt), the witness needs a position in a term that has committed a record, and at
  // or beyond a commit that it heard after the loss. That commit includes all that relied on the forgotten mark. Later
  // commits rely on this witness only as far as its new store has acknowledged marks.
  const hasRecovered = commit > from && offset > 0 && offset >= state.commitGoal
  if (hasRecovered && (state.isDoubtful || state.isNew)) {
    state.isNew = false
    state.setDoubtful(false)
  }
  const { countsForQuorum } = state
  return {
    kind: 'append-answer',
    term,
    sentMs: countsForQuorum ? sentMs : NEVER_MS,
    isAccepted: true,
    from,
    stored: countsForQuorum ? offset : 0,
    hintTerm: 0,
    hintEnd: UNFIT,
  }
}

/**
 * Whether a witness may vote for a candidate. After losing its mark, it must not complete a unanimous election, because the
 * only log left may be arbitrarily old. A log that no group has written to cannot be stale in that way.
 */
export function isEligible(state: RaftState, request: VoteRequest): boolean {
  if (request.acceptsLoss === true) return true
  const { lastTerm } = request
  const isFounding = lastTerm === 0 || state.options.isStandaloneTerm?.(lastTerm) === true
  return isUpToDate(state, request) && (isFounding || !state.isDoubtful || state.hasTakenPart)
}
