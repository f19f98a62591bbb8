import { ApogeeRequestCode, ClusterInfo, type ProxyAddresses, ProxyList } from '@apogee/protocol'
import type { AdminTransport } from '../transport/admin-transport.ts'
import { inParallel, tryEach } from './answers.ts'
import { brokerIdentity } from './broker-identity.ts'
import { ROSTER_REQUEST } from './missing-brokers.ts'
import type { BrokerStatus } from './where.ts'

export interface NameServerStatus {
  readonly address: string
  /** The number of registered brokers; null if the NameServer did not respond. */
  readonly brokers: number | null
  readonly problem: string | null
  /** False for Apache NameServers and earlier versions. */
  readonly listsProxies: boolean
}

export interface ProxyStatus extends ProxyAddresses {
  /** The host of a standalone proxy, or the broker in whose process the proxy runs. */
  readonly name: string
  readonly isStandalone: boolean
}

export interface ClusterServers {
  readonly nameservers: readonly NameServerStatus[]
  readonly proxies: readonly ProxyStatus[]
}

/** Only for Apogee's NameServers. */
export function registeredProxies(transport: AdminTransport, address: string): Promise<ProxyList> {
  const request = { code: ApogeeRequestCode.GET_PROXIES, header: {}, values: {} }
  return transport.callBody(address, request, ProxyList)
}

/** Returns the configured NameServers, the proxies registered with them, and the proxies that run in `brokers`. */
export async function clusterServers(
  transport: AdminTransport,
  brokers: readonly BrokerStatus[],
): Promise<ClusterServers> {
  const answers = await inParallel(await transport.allNamesrvs(), (address) =>
    askNameServer(transport, address),
  )
  const standalone = answers
    .flatMap(({ proxies }) => proxies)
    .map(({ grpcAddress, host, remotingAddress }) => ({
      name: host,
      isStandalone: true,
      grpcAddress,
      remotingAddress,
    }))
  const embedded = brokers.map((broker) => ({
    name: brokerIdentity(broker, brokers).name,
    isStandalone: false,
    grpcAddress: broker.runtime?.get('proxyGrpcAddress') ?? null,
    remotingAddress: broker.runtime?.get('proxyRemotingAddress') ?? null,
  }))
  const serving = [...standalone, ...embedded].filter(
    (one) => one.grpcAddress ?? one.remotingAddress,
  )
  const distinct = new Map(serving.map((one) => [JSON.stringify(one), one]))
  const proxies = [...distinct.keys()].sort().map((key) => distinct.get(key)!)
  return { nameservers: answers.map(({ status }) => status), proxies }
}

async function askNameServer(
  transport: AdminTransport,
  address: string,
): Promise<ProxyList & { status: NameServerStatus }> {
  const info = await tryEach([address], String, () =>
    transport.callBody(address, ROSTER_REQUEST, ClusterInfo),
  )
  // Only Apogee reports known brokers. Other NameServers may never respond to an unknown request.
  const ofApogee = info.results.filter(({ knownBrokers }) => knownBrokers !== undefined)
  const lists = await tryEach(
    ofApogee,
    () => address,
    () => registeredProxies(transport, address),
  )
  const sets = info.results[0]?.brokerAddrTable.values()
  const status = {
    address,
    brokers: sets ? [...sets].reduce((sum, { brokerAddrs }) => sum + brokerAddrs.size, 0) : null,
    problem: info.problems[0]?.message ?? null,
    listsProxies: lists.results.length > 0,
  }
  return { status, proxies: lists.results[0]?.proxies ?? [] }
}
