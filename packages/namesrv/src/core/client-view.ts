// How a topic route for producers and consumers differs from the one that servers and admin tools get.

import type { BrokerData, TopicRouteData } from '@apogee/protocol'
import { type ReplicaSet, stableLeader } from './broker-table.ts'
import type { RouteTable } from './route-table.ts'
import { MASTER_ID, PERM_WRITE } from './route-types.ts'

/** Returns the route with the stable address of each Raft group as its master. */
export function withStableAddresses(
  table: RouteTable,
  route: TopicRouteData,
  isExternal: boolean,
  nowMs: number,
): TopicRouteData {
  const shown = (data: BrokerData): BrokerData => {
    const replicaSet = table.brokers.replicaSet(data.brokerName)
    const leader = stableLeader(replicaSet, nowMs)
    if (leader === null) return withoutEmptyMembers(data, replicaSet)
    // Clients that need a member's external address cannot reach the internal stable address.
    const fallback = leader.externalAddr === null ? leader.stableAddr : null
    const address = isExternal ? (leader.externalStableAddr ?? fallback) : leader.stableAddr
    if (address === null) return data
    const followers = [...data.brokerAddrs].filter(([id]) => id !== MASTER_ID)
    return { ...data, brokerAddrs: new Map([[MASTER_ID, address], ...followers]) }
  }
  return { ...route, brokerDatas: route.brokerDatas.map(shown) }
}

/** Without a master, consumers pull from the lowest id, which must not be a member on an empty disk. */
function withoutEmptyMembers(data: BrokerData, replicaSet: ReplicaSet | null): BrokerData {
  if (replicaSet === null || data.brokerAddrs.has(MASTER_ID)) return data
  const members = [...replicaSet.members.values()]
  if (!members.some(({ claim }) => claim.hasMessages === true)) return data
  const brokerAddrs = new Map(data.brokerAddrs)
  for (const { brokerId, claim } of members)
    if (claim.hasMessages === false) brokerAddrs.delete(brokerId)
  return { ...data, brokerAddrs }
}

/** Whether a master accepts messages for the topic. */
export function isWritable({ brokerDatas, queueDatas }: TopicRouteData): boolean {
  const led = brokerDatas.filter(({ brokerAddrs }) => brokerAddrs.has(MASTER_ID))
  const names = new Set(led.map(({ brokerName }) => brokerName))
  return queueDatas.some(
    ({ brokerName, perm }) => names.has(brokerName) && (perm & PERM_WRITE) !== 0,
  )
}
