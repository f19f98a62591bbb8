// The lines of a broker's configuration that a local cluster and a generated one have in common.
import { GRPC_OFFSET, isAtSecondSite, type PlannedBroker, STANDBY_OFFSET } from './cluster-plan.ts'

export interface Setting {
  readonly key: string
  readonly value: string
}

/** A broker of a replica set at the primary site. An IPv6 `host` is in brackets. */
interface Member {
  readonly broker: PlannedBroker
  readonly host: string
}

/** Returns the lines that give a broker its name, role and ports. */
export function layoutLines(
  node: PlannedBroker,
  members: readonly Member[],
  hasStandby: boolean,
): string[] {
  const { brokerId, brokerName, brokerRole, port } = node
  const role =
    brokerRole === 'DLEDGER'
      ? raftLines(node, members)
      : [`brokerId = ${brokerId}`, `brokerRole = ${brokerRole}`, 'flushDiskType = ASYNC_FLUSH']
  return [
    'brokerClusterName = DefaultCluster',
    `brokerName = ${brokerName}`,
    ...role,
    `# Also used: ${vipPortOf(node)} for the VIP channel, and ports for replication, gRPC clients and metrics.`,
    `listenPort = ${port}`,
    `haListenPort = ${replicationPortOf(node, hasStandby)}`,
    `grpcServerPort = ${port + GRPC_OFFSET}`,
    `httpPort = ${node.httpPort}`,
  ]
}

/** Java clients up to 4.4 send to this port by default. */
export function vipPortOf({ port }: PlannedBroker): number {
  return port - 2
}

export function raftPortOf({ port }: PlannedBroker): number {
  return port + 1
}

/** Returns the haListenPort. A standby that is promoted to a Raft group also listens two ports higher. */
export function replicationPortOf(node: PlannedBroker, hasStandby: boolean): number {
  const isMoved = isAtSecondSite(node) || (hasStandby && node.brokerRole === 'DLEDGER')
  return node.port + (isMoved ? STANDBY_OFFSET : 1)
}

function raftLines({ brokerId, brokerName }: PlannedBroker, members: readonly Member[]): string[] {
  const peers = members.map(
    ({ broker, host }) => `n${broker.brokerId}-${host}:${raftPortOf(broker)}`,
  )
  const witness = members.find(({ broker }) => broker.isWitness)?.broker
  return [
    'enableDLegerCommitLog = true',
    `dLegerGroup = ${brokerName}`,
    `dLegerPeers = ${peers.join(';')}`,
    ...(witness === undefined ? [] : [`dLegerWitnesses = n${witness.brokerId}`]),
    `dLegerSelfId = n${brokerId}`,
  ]
}

/** Joins the lines of a file. A given setting replaces the default line, because servers warn about duplicates. */
export function confText(usual: readonly string[], settings: readonly Setting[] = []): string {
  const chosen = new Map(
    settings.map(({ key, value }) => [key, `${key} = ${propertyValue(value)}`]),
  )
  const kept = usual.filter((line) => !chosen.has(line.split(' = ')[0]!))
  return `${[...kept, ...chosen.values()].join('\n')}\n`
}

/** Escapes backslashes and line ends, because a backslash begins an escape sequence in a properties file. */
export function propertyValue(text: string): string {
  return text.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')
}
