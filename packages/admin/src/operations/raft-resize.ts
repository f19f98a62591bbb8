// Decides what keeps a Raft group from having the members of a list.

import { parseAddress } from '@apogee/remoting'
import { usageError } from '../admin-error.ts'
import { type RaftMember, raftMembers } from './raft-peers.ts'
import { hindersTakeOver, obstaclesText, type SendObstacle } from './send-obstacles.ts'

/** A member that is further behind would hold up every send, if the quorum needed it. */
const BEHIND_BYTES_MAX = 16 << 20

export interface SetMembersOptions {
  readonly timeoutMs: number
  /** Whether new members may still be learners, or may not run yet, when the call resolves. */
  readonly skipsCatchUp?: boolean
  /** How long a leader that leaves stays a follower, so that it forwards the sends of clients with an old route. */
  readonly lingerMs?: number
  readonly signal?: AbortSignal
  /** Gets what the call waits for. */
  readonly progress?: (text: string) => void
}

/** Parses a list in the form of dLegerPeers. Throws ADMIN_USAGE. */
export function wantedMembers(text: string): Map<string, string> {
  const peers = text.split(';').filter((peer) => peer !== '')
  const members = raftMembers(text)
  const isValid = [...members].every(([id, at]) => /^n\d+$/.test(id) && parseAddress(at) !== null)
  if (isValid && members.size > 0 && members.size === peers.length) return members
  throw usageError(`${JSON.stringify(text)} must list each member once: n0-host:port;n1-host:port`)
}

/** Returns why no member may leave yet; null when those that stay can carry the Raft group, or when none leaves. */
export function removalObstacle(
  members: readonly RaftMember[],
  wanted: ReadonlyMap<string, string>,
): string | null {
  if (members.every(({ id, role }) => wanted.has(id) || role === 'joining')) return null
  const weak = members.filter(({ behindBytes, id, isWitness, role, state }) => {
    if (!wanted.has(id) || role === 'joining') return false
    return isWitness ? state !== 'up' : (behindBytes ?? Infinity) > BEHIND_BYTES_MAX
  })
  return weak.length === 0
    ? null
    : `no member can be removed while ${names(weak)} is down or far behind`
}

/**
 * Returns why a group would stop accepting sends with only the `wanted` members; otherwise null. `obstacles` are by id. A
 * member that has not started yet is assumed to accept sends. A group that already rejects sends is not checked.
 */
export function lostSends(
  members: readonly RaftMember[],
  wanted: ReadonlyMap<string, string>,
  obstacles: ReadonlyMap<string, SendObstacle | null>,
): string | null {
  const leader = members.find(({ role }) => role === 'leader')
  const isRemoval = members.some(({ id, role }) => !wanted.has(id) && role !== 'joining')
  if (leader === undefined || obstacles.get(leader.id) || !isRemoval) return null
  const staying = members.filter(({ id }) => wanted.has(id))
  const hindered = staying
    .map(({ id, name }) => ({ name, obstacle: obstacles.get(id) ?? null }))
    .filter(({ obstacle }) => hindersTakeOver(obstacle, null))
  if (hindered.length === 0) return null
  const dataCount = wanted.size - staying.filter(({ isWitness }) => isWitness).length
  if (hindered.length >= dataCount)
    return `no remaining member would accept sends${obstaclesText(hindered)}`
  const failing = hindered.filter(({ obstacle }) => obstacle!.kind === 'disk')
  if (wanted.size - failing.length > wanted.size / 2) return null
  return `the remaining members would have no quorum of working disks${obstaclesText(failing)}`
}

/** Returns what a Raft group that has accepted the list still has to do; null when it is done. */
export function unfinishedChange(
  members: readonly RaftMember[],
  wanted: ReadonlyMap<string, string>,
  skipsCatchUp: boolean,
): string | null {
  const leaving = members.filter(({ id }) => !wanted.has(id))
  const joining = members.filter(({ role }) => role === 'joining')
  // No voter leaves before the learners have caught up.
  if (joining.length > 0 && (!skipsCatchUp || leaving.length > 0))
    return `${names(joining)} has not caught up`
  return leaving.length === 0 ? null : `${names(leaving)} has not left`
}

function names(members: readonly RaftMember[]): string {
  return members.map(({ name }) => name).join(' or ')
}
