// Checks masters and slaves by what they report about each other.

import { brokerLabel } from '@apogee/base'
import { divergenceHint } from '@apogee/protocol'
import { parseAddress } from '@apogee/remoting'
import { raftProblems, runningMembers } from '../../operations/raft-operations.ts'
import { type RaftCuts, raftCuts, raftMembers, witnessStates } from '../../operations/raft-peers.ts'
import { type ReplicaStatus, SINGLE_COPY } from '../../operations/replica-status.ts'
import { isDiskProblem } from '../../operations/send-obstacles.ts'
import { isStandby } from '../../operations/standby/site-status.ts'
import { brokerTarget, bytesText, type Check, ok, problem, skipped, warning } from './check.ts'
import { isLoopback, notFollowingHint } from './replication-hints.ts'

/**
 * A slave that lacks more than this gets a warning, because it serves old messages when its master dies (Java:
 * haMaxGapNotInSync, 256 MiB).
 */
const LAG_WARNING_BYTES = 64 * 1024 * 1024

/** Makes a check for each slave and each synchronous master. `configs` has the settings of `replicas`, where known. */
export function checkReplication(
  replicas: readonly ReplicaStatus[],
  configs: readonly ReadonlyMap<string, string>[] = [],
): Check[] {
  return replicas.flatMap((replica, at) => {
    if (!replica.isUp || isStandby(replica)) return []
    if (replica.problem?.includes(divergenceHint(replica.brokerName))) return [diverged(replica)]
    if (replica.brokerId !== 0) {
      const master = replicas.findIndex(
        (one) => one.brokerName === replica.brokerName && one.brokerId === 0,
      )
      return [withAllowedPeers(checkSlave(replica), replica, configs[master])]
    }
    if (replica.raftRole !== null) return [checkLeader(replica)]
    if (replica.role !== 'SYNC_MASTER') return []
    return [checkSyncMaster(replica, Number(configs[at]?.get('inSyncReplicas') ?? 2))]
  })
}

/** A master closes the connection of a slave that it does not allow, so only its settings show that cause. */
function withAllowedPeers(
  check: Check,
  slave: ReplicaStatus,
  master: ReadonlyMap<string, string> | undefined,
): Check {
  const allowed = master?.get('haAllowedPeers')
  if (check.status !== 'problem' || slave.raftRole !== null || allowed === undefined) return check
  const host = parseAddress(slave.address)?.host
  const isRemote = !isLoopback(slave.address) && host !== master?.get('brokerIP1')
  const isLocalOnly = allowed.split(/[,;]/).every((peer) => /^(?:127\.|::1$|$)/.test(peer.trim()))
  if (!isRemote || !isLocalOnly) return check
  return {
    ...check,
    hint: `its master allows no slave from another machine: add ${host} to the master's haAllowedPeers. If that is not enough: ${check.hint}`,
  }
}

/** Reports what the brokers of Raft groups say keeps their group from being whole, and the members that are missing. */
export function checkGroups(brokers: readonly GroupMaster[]): Check[] {
  const problems = brokers.flatMap(({ brokerName, runtime }) => {
    const hint = `follow the advice in the broker's message; \`apogee broker members -b ${brokerName}\` shows the members`
    const texts = runtime === null ? [] : raftProblems(runtime)
    return texts.map((text) => problem('replication', `${brokerName}, a Raft group`, text, hint))
  })
  // Several members can report the same problem.
  const distinct = new Map(problems.map((one) => [`${one.target} ${one.message}`, one]))
  const links = [...brokers.flatMap(checkCuts), ...checkMembers(brokers)]
  return [...distinct.values(), ...links, ...brokers.flatMap(checkWitnesses)]
}

const NEXT_ELECTION: Readonly<Record<RaftCuts['nextElection'], string>> = {
  succeeds: 'would still elect another one',
  uncertain: 'may be unable to elect another one',
  fails: 'cannot elect another one',
}

/** Reports running members that cannot reach each other, which goes unnoticed until the leader is lost. */
function checkCuts({ brokerName, runtime }: GroupMaster): Check[] {
  const cuts = raftCuts(runtime)
  if (cuts === null) return []
  const members = raftMembers(runtime?.get('raftMembers'))
  const name = (id: string): string => brokerLabel(brokerName, 0, id)
  const texts = cuts.pairs.map(({ from, isMutual, to }) =>
    isMutual
      ? `${name(from)} and ${name(to)} cannot reach each other`
      : `${name(from)} cannot connect to ${name(to)}`,
  )
  const text = `${texts.join(', ')}: if the leader fails, the group ${NEXT_ELECTION[cuts.nextElection]}`
  const ids = new Set(cuts.pairs.flatMap(({ from, to }) => [from, to]))
  const ports = [...ids].map((id) => `${id} at ${members.get(id)}`).join(', ')
  const hint = `check firewalls, routes and DNS between their Raft ports (${ports}), and look for raft_peer_connection_failed in their logs; do not restart any member until they are connected`
  return [problem('replication', `${brokerName}, a Raft group`, text, hint)]
}

/** Reports witnesses that cannot help in a failover. `checkMembers` reports those that are down. */
function checkWitnesses({ brokerName, runtime }: GroupMaster): Check[] {
  if (runtime?.get('raftRole') !== 'leader') return []
  const members = raftMembers(runtime.get('raftMembers'))
  const hostOf = (id: string): string | undefined => parseAddress(members.get(id) ?? '')?.host
  return [...witnessStates(runtime)].flatMap(([id, state]) => {
    const name = brokerLabel(brokerName, 0, id)
    const upgrade = 'if this persists, check that all members run a version that supports witnesses'
    if (state === 'joining') return warning('replication', name, 'cannot vote yet', upgrade)
    const other = [...members.keys()].find((one) => one !== id && hostOf(one) === hostOf(id))
    if (other === undefined || isLoopback(members.get(other)!)) return []
    const hint = 'move the witness to its own machine, or one failure takes down both members'
    return warning('replication', name, `is a witness on the same host as ${other}`, hint)
  })
}

/**
 * Finds brokers of Raft groups from which their master does not hear. They may not be registered, so that no other check
 * sees them.
 */
function checkMembers(masters: readonly GroupMaster[]): Check[] {
  return masters.flatMap(({ brokerName, runtime }) => {
    if (runtime?.get('raftRole') !== 'leader') return []
    // Brokers that still copy the log do not count for majorities.
    const learners = (runtime.get('raftLearners') ?? '').split(',')
    const all = [...raftMembers(runtime.get('raftMembers'))]
    const members = all.filter(([id]) => !learners.includes(id))
    const heard = runningMembers(runtime)
    const lost = members.filter(([id]) => !heard.includes(id))
    const running = members.length - lost.length
    const target = `${brokerName}, a Raft group`
    if (lost.length === 0)
      return [ok('replication', target, `all ${members.length} members are running`)]
    const kindOf = (id: string): string => (witnessStates(runtime).has(id) ? 'the witness ' : '')
    const names = lost
      .map(([id, address]) => `${kindOf(id)}${brokerLabel(brokerName, 0, id)} ${address}`)
      .join(', ')
    const text = `its leader cannot reach ${names}: ${running} of ${members.length} members are running`
    const quorum = Math.floor(members.length / 2) + 1
    const hint = `start the missing members, check their Raft ports if they are running, or update a member's address with \`apogee broker add-member\`: the Raft group loses its quorum if fewer than ${quorum} are running`
    return [warning('replication', target, text, hint)]
  })
}

export interface GroupMaster {
  readonly brokerName: string
  /** The broker's information about itself; null when it did not answer. */
  readonly runtime: ReadonlyMap<string, string> | null
}

/** Master and slave both report a divergence, and end their text with the commands that resolve it. */
function diverged(replica: ReplicaStatus): Check {
  const hint = divergenceHint(replica.brokerName)
  return problem(
    'replication',
    brokerTarget(replica),
    replica.problem!.replace(`: ${hint}`, ''),
    hint,
  )
}

function checkSlave(replica: ReplicaStatus): Check {
  const { inSync, lagBytes, raftRole, state } = replica
  const source = sourceOf(replica)
  const follows = raftRole === null ? 'follows its master' : `is a ${raftRole}`
  const target = brokerTarget(replica)
  if (isDiskProblem(replica.problem)) {
    const hint = `repair or enlarge its disk, and keep its ${source} running until then`
    return problem('replication', target, `cannot take over: ${replica.problem}`, hint)
  }
  // The check of masters reports that the master is down.
  if (replica.serves.includes('read')) {
    return skipped('replication', target, `serves reads while it has no ${source}`)
  }
  if (state !== null && state !== 'following') return notFollowing(replica, target, state)
  const behind = lagBytes === null ? 'replication lag unknown' : `${bytesText(lagBytes)} behind`
  const hint = `it lacks messages that its ${source} has: check its disk, and the network between the two; if it keeps logging replica_stuck, move its store aside and start it empty`
  if (inSync === false) {
    return warning(
      'replication',
      target,
      `${follows}, ${behind}, and its ${source} considers it out of sync`,
      hint,
    )
  }
  if (lagBytes !== null && lagBytes >= LAG_WARNING_BYTES) {
    return warning('replication', target, `${follows}, ${behind}`, hint)
  }
  return ok('replication', target, `${follows}, ${behind}`)
}

/** Returns the word for the broker from which a replica copies. */
function sourceOf({ raftRole }: ReplicaStatus): string {
  return raftRole === null ? 'master' : 'leader'
}

function checkLeader(replica: ReplicaStatus): Check {
  const { inSyncReplicas } = replica
  const target = brokerTarget(replica)
  if (replica.problem === SINGLE_COPY)
    return problem('replication', target, SINGLE_COPY, 'start or repair the other data member')
  if (inSyncReplicas === null) return ok('replication', target, 'is the leader')
  if (inSyncReplicas > 1)
    return ok('replication', target, `is the leader, with ${inSyncReplicas} members in sync`)
  const hint =
    'new messages are not replicated: start the other members, see their checks if they are running, or add some'
  return problem('replication', target, 'is the leader, with no in-sync follower', hint)
}

function notFollowing(replica: ReplicaStatus, target: string, state: string): Check {
  const { masterHaAddress, problem: reason } = replica
  const from = masterHaAddress === null ? '' : ` ${masterHaAddress}`
  const text = `is not replicating from its ${sourceOf(replica)}${from} (${state})${reason === null ? '' : `: ${reason}`}`
  return problem('replication', target, text, notFollowingHint(replica))
}

/** Checks that a synchronous master has enough replicas in sync. Otherwise it acknowledges with SLAVE_NOT_AVAILABLE. */
function checkSyncMaster(replica: ReplicaStatus, required: number): Check {
  const { inSyncReplicas, slaves } = replica
  const target = brokerTarget(replica)
  if (inSyncReplicas === null) return ok('replication', target, 'is a synchronous master')
  const text = `is a synchronous master with ${inSyncReplicas} replicas in sync`
  if (inSyncReplicas >= Math.max(2, required)) return ok('replication', target, text)
  const remedy =
    (slaves ?? 0) >= inSyncReplicas
      ? 'a connected slave is behind, so check its disk and the network'
      : 'start its slave, or see the check of a slave that is running'
  if (inSyncReplicas > 1) {
    const hint = `producers get SLAVE_NOT_AVAILABLE: ${remedy}`
    return problem('replication', target, `${text}, but inSyncReplicas is ${required}`, hint)
  }
  const effect = required > 1 ? ', and producers get SLAVE_NOT_AVAILABLE' : ''
  const alone = `is a synchronous master with no in-sync slave (${slaves ?? 0} connected)`
  return problem('replication', target, alone, `messages are not replicated${effect}: ${remedy}`)
}
