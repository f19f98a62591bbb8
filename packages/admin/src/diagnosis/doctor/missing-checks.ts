import { shellWord } from '@apogee/base'
import type { ClusterInfo } from '@apogee/protocol'
import type { ReplicaStatus } from '../../operations/replica-status.ts'
import { isStandby } from '../../operations/standby/site-status.ts'
import { type Check, problem, warning } from './check.ts'

/** Reports the broker names that any NameServer expects and none lists. */
export function checkAbsent(views: readonly ClusterInfo[]): Check[] {
  const names = new Set(views.flatMap(({ absentBrokers }) => [...(absentBrokers?.keys() ?? [])]))
  const ids = views.flatMap(({ brokerAddrTable }) =>
    [...brokerAddrTable.values()].flatMap(({ brokerAddrs }) => [...brokerAddrs.keys()]),
  )
  const isStandbySite = ids.length > 0 && ids.every((brokerId) => isStandby({ brokerId }))
  return [...names].flatMap((name) => {
    if (views.some(({ brokerAddrTable }) => brokerAddrTable.has(name))) return []
    if (isStandbySite)
      return problem(
        'master',
        name,
        'has no running standby, so it cannot be switched',
        'start it; if it is running, its log shows why it is not registered',
      )
    const hint = `start it, or run \`apogee broker retire ${shellWord(name)}\` if it will not return; a Raft group needs a quorum of its members to register; if it is running, its log shows why it is not registered`
    return problem('master', name, 'is missing, and its messages are unavailable', hint)
  })
}

/** Reports masters that have lost slaves. A Raft leader reports its own missing members. */
export function checkSlaveCounts(views: readonly ClusterInfo[], all: ReplicaStatus[]): Check[] {
  return all.flatMap(({ brokerId, brokerName: name, inSyncReplicas, isUp, raftRole, role }) => {
    // checkReplication reports this as a problem.
    if (role === 'SYNC_MASTER' && inSyncReplicas === 1) return []
    const expected = Math.max(...views.map((view) => view.knownBrokers?.get(name)?.replicas ?? 0))
    const missing = expected - all.filter(({ brokerName }) => brokerName === name).length
    if (brokerId !== 0 || !isUp || raftRole !== null || missing <= 0) return []
    const hint = `start them, or run \`apogee broker retire ${shellWord(name)} --missing-slaves\``
    return warning('replication', name, `is missing ${missing} of ${expected - 1} slaves`, hint)
  })
}
