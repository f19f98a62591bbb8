// The machines of a generated cluster with their servers and ports. Every file is rendered from this.
import { isIPv6 } from 'node:net'
import { hostAndPort } from '@apogee/remoting'
import { brokerNameOf } from '../../../node-names.ts'
import {
  BROKER_STEP,
  type ClusterShape,
  GRPC_OFFSET,
  type PlannedBroker,
  planMaster,
  SECOND_SITE,
  USUAL_BROKER_PORT,
  USUAL_NAMESRV_PORT,
} from '../cluster-plan.ts'
import { raftPortOf, replicationPortOf, vipPortOf } from '../conf-lines.ts'
import { invalid, isLoopback } from './hosts.ts'
import { type Options, shapeOf } from './options.ts'
import type { Placement, Site } from './placement.ts'

/** The HTTP ports in the shipped units. */
const NAMESRV_HTTP_PORT = 9877
const PROXY_HTTP_PORT = 8083
/** The default dLegerClientPort, relative to the main port. */
const CLIENT_OFFSET = 4

export interface Broker {
  readonly broker: PlannedBroker
  readonly host: string
  /** Null for a witness and a standby, which cannot hold the virtual address. */
  readonly virtualAddress: string | null
}

export interface Machine {
  readonly host: string
  readonly isStandby: boolean
  readonly hasNamesrv: boolean
  readonly hasProxy: boolean
  readonly brokers: readonly Broker[]
}

export interface Layout {
  readonly options: Options
  readonly shape: ClusterShape
  readonly machines: readonly Machine[]
  /** The brokers of the primary site, by broker name. */
  readonly sets: readonly (readonly Broker[])[]
  readonly standbys: readonly Broker[]
  readonly bindAddress: string
}

export type PortUse = 'namesrv' | 'broker' | 'grpc' | 'virtual' | 'replication' | 'proxy' | 'http'

/** Throws CLUSTER_OPTION_INVALID. */
export function layOut(options: Options, { primary, standby }: Placement): Layout {
  const shape = shapeOf(options)
  const sets = primary.sets.map((_, index) =>
    brokersOf(shape, primary, index).map((one) => ({
      ...one,
      virtualAddress: one.broker.isWitness ? null : (options.virtualAddresses[index] ?? null),
    })),
  )
  const standbys = standby.sets
    .flatMap((_, index) => brokersOf({ mode: 'single', slaves: 0 }, standby, index))
    .map((one) => ({ ...one, broker: { ...one.broker, name: SECOND_SITE + one.broker.name } }))
  const byHost = Map.groupBy([...sets.flat(), ...standbys], ({ host }) => host)
  const machines = [...options.hosts, ...options.standbyHosts].map((host): Machine => {
    const hasNamesrv = [...primary.nameservers, ...standby.nameservers].includes(host)
    const hasProxy = hasNamesrv && options.proxyPort !== undefined
    const isStandby = options.standbyHosts.includes(host)
    return { host, isStandby, hasNamesrv, hasProxy, brokers: byHost.get(host) ?? [] }
  })
  const layout = { options, shape, machines, sets, standbys, bindAddress: bindAddressOf(options) }
  for (const machine of machines) checkProxyPort(layout, machine)
  return layout
}

function brokersOf(shape: Parameters<typeof planMaster>[0], site: Site, index: number): Broker[] {
  const { hosts, portBlock } = site.sets[index]!
  const planned = planMaster(
    shape,
    brokerNameOf(index),
    USUAL_BROKER_PORT + portBlock * BROKER_STEP,
  )
  // On separate machines, all replicas can use the same ports, which a virtual address requires.
  const { httpPort, port } = planned[0]!
  return planned.map((broker, at) => ({
    broker: { ...broker, port, httpPort },
    host: hosts[at]!,
    virtualAddress: null,
  }))
}

function bindAddressOf({ hosts, ipv6, standbyHosts, virtualAddresses }: Options): string {
  if (isLoopback(hosts[0]!)) return hosts[0]!
  const hasIpv6 = [...hosts, ...standbyHosts, ...virtualAddresses].some((host) => isIPv6(host))
  return ipv6 || hasIpv6 ? '::' : '0.0.0.0'
}

function checkProxyPort(layout: Layout, machine: Machine): void {
  const { proxyPort } = layout.options
  if (!machine.hasProxy) return
  const isTaken = portsOf(layout, machine).some(
    ([use, port]) => use !== 'proxy' && port === proxyPort,
  )
  if (isTaken) throw invalid(`--proxy-port ${proxyPort}: another server on ${machine.host} uses it`)
}

export function clientPortOf({ port }: PlannedBroker): number {
  return port + CLIENT_OFFSET
}

/** Returns the namesrvAddr of a site. With another port, these are the addresses of its proxies. */
export function nameserversOf(
  { machines }: Layout,
  isStandby: boolean,
  port: number = USUAL_NAMESRV_PORT,
): string {
  return machines
    .filter((machine) => machine.hasNamesrv && machine.isStandby === isStandby)
    .map(({ host }) => hostAndPort(host, port))
    .sort()
    .join(';')
}

/** Returns the ports that other machines connect to. */
export function portsOf(layout: Layout, machine: Machine): [PortUse, number][] {
  const hasStandby = layout.standbys.length > 0
  const ports: [PortUse, number][] = []
  if (machine.hasNamesrv) ports.push(['namesrv', USUAL_NAMESRV_PORT], ['http', NAMESRV_HTTP_PORT])
  if (machine.hasProxy) ports.push(['proxy', layout.options.proxyPort!], ['http', PROXY_HTTP_PORT])
  for (const { broker, virtualAddress } of machine.brokers) {
    const isRaft = broker.brokerRole === 'DLEDGER'
    ports.push(['http', broker.httpPort])
    if (isRaft) ports.push(['replication', raftPortOf(broker)])
    if (broker.isWitness) continue
    ports.push(['broker', broker.port], ['grpc', broker.port + GRPC_OFFSET])
    ports.push(['broker', vipPortOf(broker)])
    if (virtualAddress !== null) ports.push(['virtual', clientPortOf(broker)])
    if (hasStandby || (!isRaft && layout.shape.slaves > 0)) {
      ports.push(['replication', replicationPortOf(broker, hasStandby)])
    }
    // After a promotion to a Raft group, a standby serves its own standby on this port.
    if (machine.isStandby && layout.shape.mode === 'raft')
      ports.push(['replication', broker.port + 1])
  }
  return ports
}

export function roleOf({ brokerId, brokerRole, isWitness, name }: PlannedBroker): string {
  if (name.startsWith(SECOND_SITE)) return 'standby'
  if (isWitness) return `witness n${brokerId}`
  if (brokerRole === 'DLEDGER') return `member n${brokerId}`
  return brokerId === 0 ? 'master' : `slave ${brokerId}`
}
