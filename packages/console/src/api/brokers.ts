import {
  type Admin,
  AdminError,
  AdminErrorCode,
  type BrokerStatus,
  damageOf,
  diskUsed,
  loadOf,
  type Problem,
  raftCuts,
  raftMembers,
  replicaStatuses,
  runtimeNumber,
  runtimeRate,
  scrubOf,
  siteOf,
  softwareOf,
  witnessStates,
} from '@apogee/admin'
import { lastContactOf } from './last-contact.ts'
import type { ReplicaView } from './views.ts'

/** Selects a broker by its address. The console connects to no address that the NameServer does not know. */
export async function brokerAt(admin: Admin, address: string): Promise<{ brokerAddr: string }> {
  if ((await admin.cluster.brokers()).some((one) => one.address === address)) {
    return { brokerAddr: address }
  }
  throw new AdminError(AdminErrorCode.BROKER_NOT_FOUND, `no broker is registered at ${address}`)
}

/** Returns every broker with its runtime info. Rejects when a broker refuses the caller. */
export async function brokerStatuses(
  admin: Admin,
): Promise<{ results: readonly BrokerStatus[]; problems: readonly Problem[] }> {
  const statuses = await admin.cluster.status()
  const refusal = statuses.problems.find(({ code }) => code === AdminErrorCode.NO_PERMISSION)
  if (refusal !== undefined) throw new AdminError(AdminErrorCode.NO_PERMISSION, refusal.message)
  return statuses
}

export async function replicaViews(
  admin: Admin,
): Promise<{ results: ReplicaView[]; problems: readonly Problem[] }> {
  const statuses = await brokerStatuses(admin)
  const views = replicaStatuses(statuses.results).map((replica, index): ReplicaView => {
    const { runtime } = statuses.results[index]!
    const damage = damageOf(runtime)
    const load = loadOf(runtime)
    const site = siteOf(runtime)
    const cuts = raftCuts(runtime)
    return {
      ...replica,
      memberId: /\/(n\d+)$/.exec(replica.name)?.[1] ?? null,
      term: runtimeNumber(runtime, 'raftTerm'),
      software: softwareOf(runtime),
      startedAtMs: runtimeNumber(runtime, 'bootTimestamp'),
      diskUsed: diskUsed(runtime),
      sendTps: runtimeRate(runtime, 'putTps'),
      scrub: scrubOf(runtime),
      // The checks on the overview report a malformed summary.
      damage: damage === 'malformed' ? null : damage,
      ...(load !== null && load !== 'malformed' && { load }),
      ...(cuts !== null && { cuts }),
      ...(site !== null && { site }),
    }
  })
  // A leader that has just stepped down is registered under two ids.
  const byName = new Map(views.map((view) => [`${view.clusterName} ${view.name}`, view]))
  for (const [index, { runtime }] of statuses.results.entries()) {
    for (const memberId of raftMembers(runtime?.get('raftMembers')).keys()) {
      const member = unregistered(views[index]!, memberId)
      const key = `${member.clusterName} ${member.name}`
      const state = witnessStates(runtime).get(memberId)
      const witness = state && ({ raftRole: 'witness', isUp: state !== 'unreachable' } as const)
      if (!byName.has(key)) byName.set(key, { ...member, ...witness })
    }
  }
  const results = [...byName.values()].map((view) => withLastContact(view, statuses.results))
  return { results, problems: statuses.problems }
}

function withLastContact(view: ReplicaView, all: readonly BrokerStatus[]): ReplicaView {
  if (view.isUp || view.memberId === null) return view
  const group = all.filter(({ brokerName }) => brokerName === view.brokerName)
  return { ...view, lastContact: lastContactOf(view.memberId, group) }
}

/** Describes a member of a Raft group that has left the NameServer. */
function unregistered({ brokerName, clusterName }: ReplicaView, memberId: string): ReplicaView {
  const broker = { clusterName, brokerName, brokerId: -1, address: '', runtime: null }
  const unknown = { term: null, software: null, startedAtMs: null, diskUsed: null, sendTps: null }
  return {
    ...replicaStatuses([broker])[0]!,
    ...unknown,
    scrub: null,
    damage: null,
    name: `${brokerName}/${memberId}`,
    memberId,
  }
}
