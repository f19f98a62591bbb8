// Plans the nodes of a new cluster: their names, roles and ports.
import { availableParallelism } from 'node:os'
import { brokerNameOf, nodeNameOf } from '../../node-names.ts'
import { ClusterError } from './cluster-error.ts'

export const CLUSTER_MODES = [
  'single',
  'multi-master',
  'async-replica',
  'sync-replica',
  'raft',
] as const
export type ClusterMode = (typeof CLUSTER_MODES)[number]

/** RocketMQ's name for the mode `raft`. */
export const RAFT_ALIAS = 'dledger'

/** Returns the mode that a value of `--mode` means. */
export function modeNamed(word: string): string {
  return word === RAFT_ALIAS ? 'raft' : word
}

/** A broker creates the topic of a first send on at most this many other masters. */
export const MASTERS_MAX = 256
export const SLAVES_MAX = 8
export const NAME_SERVERS_MAX = 16

/** The value of `--masters` that asks for a master for each core. */
export const EACH_CORE = 'cores'
export type MasterCount = number | typeof EACH_CORE

/** Returns the number of masters that `--masters cores` means. Node respects the CPU affinity and the cgroup's limit. */
export function mastersForCores(cores: number = availableParallelism()): number {
  return Math.min(cores, MASTERS_MAX)
}

/** Mode of a cluster and how many nodes of each kind it has. */
export interface ClusterShape {
  readonly mode: ClusterMode
  readonly masters: number
  /** Slaves of each master. In a Raft group, the brokers besides the leader. */
  readonly slaves: number
  readonly standby?: boolean
  readonly witness?: boolean
  readonly nameservers: number
}

/** Role of a broker. `DLEDGER` is a member of a Raft group, which elects its master. */
export type BrokerRoleName = 'ASYNC_MASTER' | 'SYNC_MASTER' | 'SLAVE' | 'DLEDGER'

/** A node of a cluster that does not exist yet. */
export type PlannedNode =
  | {
      readonly kind: 'namesrv'
      readonly name: string
      readonly port: number
      readonly httpPort: number
    }
  | {
      readonly kind: 'broker'
      readonly name: string
      readonly port: number
      readonly httpPort: number
      readonly brokerName: string
      readonly brokerId: number
      readonly brokerRole: BrokerRoleName
      readonly isWitness?: boolean
    }

export type PlannedBroker = Extract<PlannedNode, { kind: 'broker' }>

/** Default numbers of masters and slaves, as in RocketMQ's own examples: 2m-noslave, 2m-2s-async, 2m-2s-sync. */
const USUAL: Readonly<Record<ClusterMode, { masters: number; slaves: number }>> = {
  single: { masters: 1, slaves: 0 },
  'multi-master': { masters: 2, slaves: 0 },
  'async-replica': { masters: 2, slaves: 1 },
  'sync-replica': { masters: 2, slaves: 1 },
  raft: { masters: 1, slaves: 2 },
}

/** Checks the options for a new cluster and fills in the defaults of the mode. Throws CLUSTER_OPTION_INVALID. */
export function clusterShape(
  mode: string,
  counts: {
    readonly masters?: MasterCount
    readonly slaves?: number
    readonly witness?: boolean
    readonly nameservers?: number
    readonly standby?: boolean
  },
): ClusterShape {
  const known = CLUSTER_MODES.find((one) => one === modeNamed(mode))
  if (known === undefined) throw wrong(`--mode ${mode}: must be one of ${CLUSTER_MODES.join(', ')}`)
  const { masters = USUAL[known].masters, nameservers = 1, witness } = counts
  const { slaves = witness ? 1 : USUAL[known].slaves } = counts
  if (witness && known !== 'raft') throw wrong('--witness requires --mode raft')
  if (known === 'single' && masters !== 1) throw wrong('--mode single allows only one master')
  const hasSlaves = known !== 'single' && known !== 'multi-master'
  if (hasSlaves !== slaves > 0) {
    const text = hasSlaves ? `--mode ${known} requires slaves` : `--mode ${known} allows no slaves`
    throw wrong(`${text}: --slaves ${slaves}`)
  }
  return {
    mode: known,
    masters: masters === EACH_CORE ? mastersForCores() : masters,
    slaves,
    ...(witness && { witness }),
    ...(counts.standby && { standby: true }),
    nameservers,
  }
}

function wrong(message: string): ClusterError {
  return new ClusterError('CLUSTER_OPTION_INVALID', message)
}

/** Port for gRPC clients, relative to the main port of a broker. */
export const GRPC_OFFSET = 2
/** Ports of a broker, relative to its main port: the fast port, the main port, and those for replication and gRPC. */
const BROKER_PORTS = [-2, 0, 1, GRPC_OFFSET] as const
/** The port at which a Raft member serves standbys, because its usual replication port is its Raft port. */
export const STANDBY_OFFSET = -1
export const BROKER_STEP = 10
/** HTTP port of a broker, relative to its main port. NameServers take the free ports behind it, as many as this count. */
const HTTP_OFFSET = 3
const FREE_IN_STEP = 4
/**
 * Distance from the port of the first NameServer to that of the first broker, when the ports are not RocketMQ's usual
 * ones.
 */
const BROKERS_AFTER = 20
export const USUAL_NAMESRV_PORT = 9876
export const USUAL_BROKER_PORT = 10_911
/** Bases to try when the usual ports are taken: the first one, the distance between two, and how many there are. */
const OTHER_BASE = 20_000
const OTHER_STEP = 500
const OTHER_TRIES = 20

/**
 * First ports of a cluster. NameServers take the ports from `namesrv` on, one after the other. Brokers take those from
 * `broker` on, in steps of 10.
 */
export interface PortBase {
  readonly namesrv: number
  readonly broker: number
}

export function portBase(base: number): PortBase {
  return { namesrv: base, broker: base + BROKERS_AFTER }
}

/** Returns the bases to try: RocketMQ's own ports, then others for a machine on which these are taken. */
export function usualPortBases(): PortBase[] {
  const others = Array.from({ length: OTHER_TRIES }, (_, i) =>
    portBase(OTHER_BASE + i * OTHER_STEP),
  )
  return [{ namesrv: USUAL_NAMESRV_PORT, broker: USUAL_BROKER_PORT }, ...others]
}

/** Plans the nodes of a cluster: the NameServers, then each master followed by its slaves. */
export function planNodes(shape: ClusterShape, base: PortBase): PlannedNode[] {
  const { masters, nameservers } = shape
  const nodes: PlannedNode[] = Array.from({ length: nameservers }, (_, i) => ({
    kind: 'namesrv',
    name: `namesrv-${i + 1}`,
    port: base.namesrv + i,
    httpPort:
      base.broker +
      Math.floor(i / FREE_IN_STEP) * BROKER_STEP +
      HTTP_OFFSET +
      1 +
      (i % FREE_IN_STEP),
  }))
  let { broker: port } = base
  for (let master = 0; master < masters; master++) {
    const brokers = planMaster(shape, brokerNameOf(master), port)
    nodes.push(...brokers)
    port += brokers.length * BROKER_STEP
  }
  return shape.standby ? [...nodes, ...planSecondSite(masters, port)] : nodes
}

/** The names of the nodes that `--standby` adds start with this. */
export const SECOND_SITE = 'site-2.'

export function isAtSecondSite({ name }: { readonly name: string }): boolean {
  return name.startsWith(SECOND_SITE)
}

function planSecondSite(masters: number, port: number): PlannedNode[] {
  const nodes: PlannedNode[] = [
    { kind: 'namesrv', name: 'namesrv', port, httpPort: port + HTTP_OFFSET },
  ]
  for (let at = 0; at < masters; at++)
    nodes.push(
      ...planMaster({ mode: 'single', slaves: 0 }, brokerNameOf(at), port + (at + 1) * BROKER_STEP),
    )
  return nodes.map((node) => ({ ...node, name: SECOND_SITE + node.name }))
}

/** Plans one master followed by its slaves, or one Raft group. */
export function planMaster(
  { mode, slaves, witness }: Pick<ClusterShape, 'mode' | 'slaves' | 'witness'>,
  brokerName: string,
  firstPort: number,
): PlannedBroker[] {
  return Array.from({ length: slaves + (witness ? 2 : 1) }, (_, brokerId) => {
    const port = firstPort + brokerId * BROKER_STEP
    return {
      kind: 'broker',
      name: nodeNameOf(brokerName, brokerId),
      port,
      httpPort: port + HTTP_OFFSET,
      brokerName,
      brokerId,
      brokerRole: roleOf(mode, brokerId),
      ...(brokerId > slaves && { isWitness: true }),
    }
  })
}

function roleOf(mode: ClusterMode, brokerId: number): BrokerRoleName {
  if (mode === 'raft') return 'DLEDGER'
  if (brokerId > 0) return 'SLAVE'
  return mode === 'sync-replica' ? 'SYNC_MASTER' : 'ASYNC_MASTER'
}

/** Returns every port that the nodes need. */
export function portsOf(nodes: readonly PlannedNode[]): number[] {
  const offsets = nodes.some(isAtSecondSite) ? [...BROKER_PORTS, STANDBY_OFFSET] : BROKER_PORTS
  return nodes.flatMap(({ httpPort, kind, port }) =>
    kind === 'namesrv' ? [port, httpPort] : [...offsets.map((offset) => port + offset), httpPort],
  )
}
