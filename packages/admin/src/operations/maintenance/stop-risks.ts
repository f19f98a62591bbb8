// Decides what the stop of one broker or witness puts at risk. A replica counts only with evidence that it is healthy.

import { brokerLabel } from '@apogee/base'
import { raftProblems, runningMembers } from '../raft-operations.ts'
import { raftCuts, raftMembers, witnessStates } from '../raft-peers.ts'
import type { ReplicaStatus } from '../replica-status.ts'
import { hindersTakeOver, obstaclesText, type SendObstacle } from '../send-obstacles.ts'
import { isStandby, siteOf } from '../standby/site-status.ts'
import type { BrokerStatus } from '../where.ts'

export const STOP_RISKS = [
  'quorum',
  'last-copy',
  'sync-replicas',
  'last-master',
  'last-nameserver',
  'standby-source',
  'only-standby',
  'change-in-progress',
  'unknown',
] as const

export interface StopRisk {
  /** Stable. `unknown` means that a server whose state matters did not respond. */
  readonly risk: (typeof STOP_RISKS)[number]
  readonly message: string
}

export type Replica = ReplicaStatus & BrokerStatus & { readonly obstacle: SendObstacle | null }

export interface StopFacts {
  /** The name of the server to stop. A witness or a member that is down is not in `replicas`. */
  readonly name: string
  /** The registered brokers with its brokerName. */
  readonly replicas: readonly Replica[]
  readonly otherMasters: readonly Replica[]
  /** The copies that a synchronous master needs for SEND_OK; null if unknown. */
  readonly requiredCopies: number | null
}

/** As for /readyz. A master counts a replica as in sync with a much larger gap. */
const BEHIND_BYTES_MAX = 16 << 20

export function brokerStopRisks(facts: StopFacts): StopRisk[] {
  const { name, replicas } = facts
  const target = replicas.find((one) => one.name === name)
  if (replicas.some(({ runtime }) => siteOf(runtime)?.isSwitching))
    return [{ risk: 'change-in-progress', message: 'a site switch is in progress' }]
  if (target !== undefined && isStandby(target)) return standbyRisks(target, replicas)
  const isRaft = replicas.some(({ raftRole }) => raftRole !== null)
  const risks = isRaft ? raftRisks(facts) : masterSlaveRisks(facts)
  const losesSource = isRaft ? risks.some(({ risk }) => risk === 'quorum') : target?.brokerId === 0
  if (losesSource && replicas.some(({ runtime }) => siteOf(runtime)?.otherSites.length)) {
    const message = 'the standby site would have no source, so a planned switch would be impossible'
    risks.push({ risk: 'standby-source', message })
  }
  return risks
}

function isCurrent({ inSync, isUp, lagBytes, obstacle, problem, state }: Replica): boolean {
  if (!isUp || problem !== null || obstacle?.kind === 'disk' || lagBytes === null) return false
  // Apache's brokers report only their offsets.
  if (inSync === null || state === null) return lagBytes === 0
  return inSync && state === 'following' && lagBytes <= BEHIND_BYTES_MAX
}

function standbyRisks(target: Replica, replicas: readonly Replica[]): StopRisk[] {
  const own = siteOf(target.runtime)
  const canReplace = ({ obstacle, runtime }: Replica): boolean => {
    const site = siteOf(runtime)
    if (!site?.canBePromoted || hindersTakeOver(obstacle, target.obstacle)) return false
    // A problem that both standbys have, such as a lost primary, is no reason to refuse the stop.
    const isShared = (code: string): boolean =>
      own?.notReady?.some((one) => one.code === code) === true
    if (site.notReady?.some(({ code }) => !isShared(code))) return false
    if (own === null) return site.source !== null
    return site.logEnd >= own.logEnd - (site.source === null ? 0 : BEHIND_BYTES_MAX)
  }
  if (replicas.some((one) => one !== target && canReplace(one))) return []
  const message = `no other standby of ${target.brokerName} is up to date and ready to take over`
  return [{ risk: 'only-standby', message }]
}

function masterSlaveRisks({ name, otherMasters, replicas, requiredCopies }: StopFacts): StopRisk[] {
  const { brokerName } = replicas[0]!
  const master = replicas.find(({ brokerId }) => brokerId === 0)
  if (master === undefined) {
    const message = `${brokerName} has no master, so ${name} may have the last available copy of its messages`
    return [{ risk: 'last-copy', message }]
  }
  if (!master.isUp)
    return [{ risk: 'unknown', message: `the master of ${brokerName} does not respond` }]
  const slaves = replicas.filter((one) => one !== master && one.name !== name && isCurrent(one))
  const risks: StopRisk[] = []
  if (master.name === name) {
    if (slaves.length === 0) risks.push(lastCopy(brokerName))
    if (otherMasters.every(({ obstacle }) => obstacle !== null)) {
      const message = `no other master of the cluster accepts sends${obstaclesText(otherMasters)}`
      risks.push({ risk: 'last-master', message })
    }
  } else if (requiredCopies === null) {
    risks.push({ risk: 'unknown', message: `the settings of ${master.name} could not be read` })
  } else if (slaves.length + 1 < requiredCopies) {
    const message = `${brokerName} needs ${requiredCopies} in-sync copies and would have ${slaves.length + 1}, so sends would not return SEND_OK`
    risks.push({ risk: 'sync-replicas', message })
  }
  return risks
}

function lastCopy(brokerName: string): StopRisk {
  return {
    risk: 'last-copy',
    message: `no other in-sync replica has the messages of ${brokerName}`,
  }
}

function raftRisks({ name, replicas }: StopFacts): StopRisk[] {
  const { brokerName } = replicas[0]!
  const leader = replicas.find(({ brokerId, raftRole }) => brokerId === 0 && raftRole === 'leader')
  if (!leader?.runtime)
    return [{ risk: 'quorum', message: `${brokerName} has no responding leader` }]
  const { runtime } = leader
  const nameOf = (id: string): string => brokerLabel(brokerName, 0, id)
  const learners = runtime.get('raftLearners')?.split(',') ?? []
  const voters = [...raftMembers(runtime.get('raftMembers')).keys()].filter(
    (id) => !learners.includes(id),
  )
  const others = voters.filter((id) => nameOf(id) !== name)
  const healthy = others.filter((id) =>
    isHealthyVoter(
      id,
      runtime,
      replicas.find((one) => one.name === nameOf(id)),
    ),
  )
  const quorum = Math.floor(voters.length / 2) + 1
  const cuts = raftCuts(runtime)
  const risks: StopRisk[] = []
  if (healthy.length < quorum) {
    const unfit = others.filter((id) => !healthy.includes(id)).map(nameOf)
    const cause = unfit.length === 0 ? '' : `; down, behind or cut off: ${unfit.join(', ')}`
    const message = `${brokerName} needs ${quorum} of ${voters.length} voters and would have ${healthy.length}${cause}`
    risks.push({ risk: 'quorum', message })
  } else if (leader.name === name && cuts !== null && cuts.nextElection !== 'succeeds') {
    const links = cuts.pairs.map(({ from, to }) => `${nameOf(from)} cannot reach ${nameOf(to)}`)
    risks.push({ risk: 'quorum', message: `the next election may fail: ${links.join(', ')}` })
  }
  if (healthy.every((id) => witnessStates(runtime).has(id))) risks.push(lastCopy(brokerName))
  const successors = replicas.filter((one) => healthy.some((id) => nameOf(id) === one.name))
  const isHindered = ({ obstacle }: Replica): boolean => hindersTakeOver(obstacle, leader.obstacle)
  if (leader.name === name && successors.length > 0 && successors.every(isHindered)) {
    const message = `no other member of ${brokerName} would accept sends${obstaclesText(successors)}`
    risks.push({ risk: 'last-master', message })
  }
  if (runtime.get('raftGoal'))
    risks.push({
      risk: 'change-in-progress',
      message: `the membership of ${brokerName} is changing`,
    })
  return risks
}

function isHealthyVoter(
  id: string,
  leader: ReadonlyMap<string, string>,
  member: Replica | undefined,
): boolean {
  const leaderId = leader.get('raftLeader')
  if (id === leaderId) return true
  const isCutOff = raftCuts(leader)?.pairs.some(({ from, to }) =>
    [from, to].every((end) => end === id || end === leaderId),
  )
  if (isCutOff || !runningMembers(leader).includes(id)) return false
  const witness = witnessStates(leader).get(id)
  if (witness !== undefined) return witness === 'up'
  if (!member?.runtime || leader.get('raftSingleCopy') === 'true') return false
  const isSameTerm = member.runtime.get('raftTerm') === leader.get('raftTerm')
  return isSameTerm && isCurrent(member) && raftProblems(member.runtime).length === 0
}
