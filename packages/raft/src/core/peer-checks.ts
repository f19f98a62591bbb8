import type { Refusal } from './leadership.ts'
import type { NodeId } from './members.ts'
import type { Append, RaftMessage, Restart } from './messages.ts'
import type { RaftState } from './state.ts'

/**
 * Returns why a message cannot come from a member of this group; null when it can. Such messages come from nodes that have
 * formed a group of their own under the same names. They must change nothing here, and reach no assertion.
 */
export function refusalOf(state: RaftState, from: NodeId, message: RaftMessage): Refusal | null {
  const { end, leader, options, term } = state
  if (message.term < term || message.kind === 'vote' || message.kind === 'vote-request') return null
  if (message.kind === 'append-answer') {
    const isOwn = message.term === term && leader === options.id
    if (!isOwn || !message.isAccepted || message.stored <= end) return null
    return impossible(
      `${from} acknowledges offset ${message.stored}, but the commit log ends at ${end}. If this persists, stop ${from}, move its store aside, and start it with an empty one`,
    )
  }
  if (message.term === term && leader !== null && leader !== from) {
    const text = `${from} claims to be the leader of term ${term}, but the leader is ${leader}: stop ${from}, and start it with the dLegerPeers of this Raft group and an empty store`
    return { code: 'RAFT_TWO_LEADERS', message: text }
  }
  if (message.kind === 'take-over') return null
  if ((message.kind === 'mark') !== (options.isWitness === true))
    return impossible(`${from} and ${options.id} disagree on whether ${options.id} is a witness`)
  if (message.kind === 'mark' || hasPossibleTerms(message)) return null
  return impossible(
    `the terms in the commit log of ${from} are out of order at offset ${message.from}`,
  )
}

/** Terms only rise along a log, up to the term of its leader. */
function hasPossibleTerms(message: Append | Restart): boolean {
  const { prevTerm, term } = message
  if (message.kind === 'restart' || message.length === 0) return prevTerm <= term
  return prevTerm <= message.entryTerm && message.entryTerm <= term
}

function impossible(message: string): Refusal {
  return { code: 'RAFT_MESSAGE_IMPOSSIBLE', message }
}
