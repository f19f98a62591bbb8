// Finds the brokers that an operation should ask, but cannot select from the NameServer's tables.
import { ClusterInfo, RequestCode } from '@apogee/protocol'
import { AdminErrorCode } from '../admin-error.ts'
import type { AdminRequest, AdminTransport } from '../transport/admin-transport.ts'
import { type Problem, tryEach } from './answers.ts'
import { isStandby } from './standby/site-status.ts'
import type { BrokerTarget, Where } from './where.ts'

/** The other NameServers only supplement the current one, so a hung one must not delay the operation for long. */
const OTHERS_TIMEOUT_MS = 500
const OTHERS_CACHE_MS = 5_000

export const ROSTER_REQUEST: AdminRequest<{ withAbsent: 'boolean?'; topic: 'string?' }> = {
  code: RequestCode.GET_BROKER_CLUSTER_INFO,
  header: { withAbsent: 'boolean?', topic: 'string?' },
  values: { withAbsent: true },
}

/** Returns a problem for each selected broker name that some NameServer knows and the current one does not route to. */
export async function absentBrokers(
  transport: AdminTransport,
  { brokerAddr, brokerName, clusterName, hosting }: Where,
  roster?: Promise<ClusterInfo>,
): Promise<Problem[]> {
  if (brokerAddr !== undefined) return []
  const [info, known] = await Promise.all([
    roster ?? transport.askNamesrvBody(ROSTER_REQUEST, ClusterInfo),
    knownBrokers(transport),
  ])
  let absent = info.absentBrokers ?? new Map<string, string>()
  const unknown = [...known].filter(([name]) => !absent.has(name))
  if (hosting !== undefined && absent.size > 0) {
    const request = { ...ROSTER_REQUEST, values: { withAbsent: true, topic: hosting } }
    absent = (await transport.askNamesrvBody(request, ClusterInfo)).absentBrokers ?? absent
  }
  return [...absent, ...unknown]
    .filter(([name]) => name === (brokerName ?? name) && !info.brokerAddrTable.has(name))
    .filter(([, cluster]) => cluster === (clusterName ?? cluster))
    .map(([name]) => missing(name, 'is no longer registered at the NameServer, so it is skipped'))
}

/** Reports the absent brokers of a selection to the running operation, also when `selected` rejects. */
export async function expecting<T>(
  transport: AdminTransport,
  where: Where,
  selected: Promise<T>,
  roster?: Promise<ClusterInfo>,
): Promise<T> {
  const absent = absentBrokers(transport, where, roster).then((all) => transport.scope?.add(...all))
  await Promise.allSettled([selected, absent])
  return (await Promise.all([selected, absent]))[0]
}

/** Reports the broker names among `brokers` that have no master to the running operation. */
export function expectMasters(
  { scope }: AdminTransport,
  brokers: readonly Pick<BrokerTarget, 'brokerName' | 'brokerId'>[],
): void {
  for (const [name, members] of Map.groupBy(brokers, ({ brokerName }) => brokerName)) {
    if (members.some(({ brokerId }) => brokerId === 0)) continue
    const reason = members.every(isStandby)
      ? 'its master is at the other site'
      : 'its master is down: retry when it is back up'
    scope?.add(missing(name, `is skipped because ${reason}`))
  }
}

/** Reports the brokers among `readers` that answer in place of their master. At a standby site, that is normal. */
export function reportStandIns(
  { scope }: AdminTransport,
  readers: readonly Pick<BrokerTarget, 'address' | 'brokerName' | 'brokerId'>[],
): void {
  for (const { address, brokerId, brokerName } of readers) {
    if (brokerId === 0 || isStandby({ brokerId })) continue
    const reason = `has no master: its replica ${address} answered, and may lack the latest changes`
    scope?.addDown(missing(brokerName, reason))
  }
}

/** The problem of a broker that an operation does not ask. */
export function missing(target: string, reason: string): Problem {
  const message = `${target} ${reason}`
  return { target, code: AdminErrorCode.BROKER_NOT_FOUND, message, retriable: true }
}

function knownBrokers(transport: AdminTransport): Promise<ReadonlyMap<string, string>> {
  const cache = transport.scope?.cache ?? {}
  const nowMs = transport.clock.monotonicMs()
  if (cache.known === undefined || cache.known.untilMs < nowMs)
    cache.known = { clusters: askAll(transport), untilMs: nowMs + OTHERS_CACHE_MS }
  return cache.known.clusters
}

async function askAll(transport: AdminTransport): Promise<Map<string, string>> {
  const brief = transport.sparing(OTHERS_TIMEOUT_MS)
  brief.scope = null
  const all = await transport.allNamesrvs()
  const { results } = await tryEach(all.length > 1 ? all : [], String, async (address) => {
    const info = await brief.callBody(address, ROSTER_REQUEST, ClusterInfo)
    const registered = [...info.brokerAddrTable].map(([name, one]) => [name, one.cluster] as const)
    return [...registered, ...(info.absentBrokers ?? [])]
  })
  return new Map(results.flat())
}
