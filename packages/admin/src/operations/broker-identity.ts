// Derives the name, the role and the software of a broker from runtime infos, for all commands that show brokers.
import { brokerLabel } from '@apogee/base'
import { raftMembers } from './raft-peers.ts'
import type { BrokerStatus } from './where.ts'

type Runtime = BrokerStatus['runtime']

export type RaftRole = 'leader' | 'follower' | 'candidate' | 'learner'

export interface BrokerIdentity {
  /** `broker-a/n2`, `broker-a` or `broker-a/1`: see `brokerLabel`. */
  readonly name: string
  /** Null outside Raft groups, and for a member that did not answer. */
  readonly raftRole: RaftRole | null
}

/** Returns the name and Raft role of a broker. A member that did not answer is recognised through the others of `all`. */
export function brokerIdentity(broker: BrokerStatus, all: readonly BrokerStatus[]): BrokerIdentity {
  const memberId = memberIdOf(broker, all)
  return {
    name: brokerLabel(broker.brokerName, broker.brokerId, memberId),
    raftRole: raftRoleOf(broker.runtime, memberId),
  }
}

function memberIdOf(broker: BrokerStatus, all: readonly BrokerStatus[]): string | null {
  const peers = all.filter(({ brokerName }) => brokerName === broker.brokerName)
  const runtime = broker.runtime ?? peers.find((one) => one.runtime?.has('raftRole'))?.runtime
  if (!runtime?.has('raftRole')) return null
  // The member nK has the brokerId K + 1, except while it leads.
  const brokerId = Number(broker.runtime?.get('brokerId') ?? broker.brokerId)
  if (brokerId > 0) return `n${brokerId - 1}`
  const leader = runtime.get('raftLeader') || null
  if (broker.runtime?.get('raftRole') === 'leader') return leader
  const clients = [...raftMembers(runtime.get('raftClients'))]
  return clients.find(([, address]) => address === broker.address)?.[0] ?? leader
}

/** Returns the role that the member `memberId` reports in its runtime info; null when it reports none. */
export function raftRoleOf(runtime: Runtime, memberId: string | null): RaftRole | null {
  const role = runtime?.get('raftRole')
  if (role === undefined) return null
  if (role === 'leader') return role
  if (memberId !== null && runtime?.get('raftLearners')?.split(',').includes(memberId)) {
    return 'learner'
  }
  // A pre-candidate is shown as a candidate.
  return role === 'follower' ? role : 'candidate'
}

export function isApogee(runtime: Runtime): boolean {
  return runtime?.has('apogeeHaVersion') === true
}

/** Returns what a broker runs: `Apogee 0.2.0 (1a2b3c4d)` or `RocketMQ 5.5.0`. Null when it does not report that. */
export function softwareOf(runtime: Runtime): string | null {
  if (runtime === null) return null
  if (isApogee(runtime)) {
    // All builds that do not report their version were called 0.1.0.
    const version = runtime.get('apogeeVersion') ?? '0.1.0'
    return `Apogee ${version} (${runtime.get('apogeeCommit') ?? 'unknown'})`
  }
  const name = runtime.get('brokerVersionDesc')
  return name === undefined ? null : `RocketMQ ${name.replace(/^V(\d+)_(\d+)_(\d+)/, '$1.$2.$3')}`
}

/** Says which brokers run which software, from pairs of both. Null when all run the same. */
export function mixedSoftwareText(brokers: Iterable<readonly [string, string]>): string | null {
  const bySoftware = Map.groupBy(brokers, ([, software]) => software)
  if (bySoftware.size < 2) return null
  const parts = [...bySoftware].map(
    ([software, pairs]) => `${software} on ${pairs.map(([name]) => name).join(', ')}`,
  )
  return `the brokers run different versions: ${parts.join('; ')}`
}
