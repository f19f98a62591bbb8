// Plans and writes the nodes of an additional master, modeled on those of the first one.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { readConfFile } from '../../config/conf-file.ts'
import { brokerNameOf, nodeNameOf } from '../../node-names.ts'
import { ClusterError } from './cluster-error.ts'
import type { AddedMaster } from './cluster-options.ts'
import {
  BROKER_STEP,
  MASTERS_MAX,
  type PlannedBroker,
  planMaster,
  portsOf,
  USUAL_BROKER_PORT,
} from './cluster-plan.ts'
import {
  type BrokerFolder,
  confValues,
  modeOf,
  type NodeFolder,
  portOf,
  writeBroker,
} from './node-folders.ts'
import { firstTaken } from './port-search.ts'

/** Settings that each new node gets from the plan. */
const PLANNED_KEYS: ReadonlySet<string> = new Set([
  'brokerName',
  'brokerId',
  'brokerRole',
  'listenPort',
  'haListenPort',
  'grpcServerPort',
  'httpPort',
  'storePathRootDir',
  'dLegerGroup',
  'dLegerPeers',
  'dLegerSelfId',
  'dLegerWitnesses',
])
/** Settings that describe one broker or Raft group, and would be wrong for another. */
const UNSHARED_KEY =
  /^(?:storePath.*|advertisedPort|externalAddress|haMasterAddress|metricsPromExporterPort|brokerPermission|dLegerBootstrap|dLeger(?:External)?Client(?:Address|Port))$/
const PORT_TRIES = 100
const PORT_MAX = 65_535

/** Chooses the name and the ports of a new master. Rejects with CLUSTER_OPTION_INVALID, CLUSTER_PORT_IN_USE. */
export async function chooseMaster(
  dir: string,
  nodes: readonly NodeFolder[],
  name: string | undefined,
): Promise<AddedMaster> {
  const brokers = nodes.filter((node) => node.kind === 'broker')
  const names = new Set(brokers.map(({ brokerName }) => brokerName))
  if (names.size >= MASTERS_MAX) throw invalid(`a cluster has at most ${MASTERS_MAX} masters`)
  const model = modelOf(nodes)
  const isFree = (one: string): boolean =>
    !names.has(one) && model.every((_, id) => !existsSync(join(dir, nodeNameOf(one, id))))
  let brokerName = name ?? brokerNameOf(names.size)
  for (let index = names.size + 1; name === undefined && !isFree(brokerName); index++) {
    brokerName = brokerNameOf(index)
  }
  if (!isFree(brokerName)) throw invalid(`${dir} already has a directory of ${brokerName}`)
  return { brokerName, port: await freePorts(nodes, brokerName), isComplete: false }
}

/** Returns the first free range after the ports of the existing brokers. */
async function freePorts(nodes: readonly NodeFolder[], brokerName: string): Promise<number> {
  const brokers = nodes.filter((node) => node.kind === 'broker')
  const last = Math.max(
    ...brokers.map(({ conf }) => Number(confValues(conf).get('listenPort') ?? 0)),
  )
  // A node that is stopped does not hold its port.
  const reserved = new Set(nodes.map(({ address }) => portOf(address)))
  for (let step = 1; step <= PORT_TRIES; step++) {
    const port = (last || USUAL_BROKER_PORT) + step * BROKER_STEP
    const ports = portsOf(planLike(nodes, brokerName, port))
    if (ports.some((one) => one > PORT_MAX || reserved.has(one))) continue
    if ((await firstTaken(ports, brokers[0]!.host)) === null) return port
  }
  throw new ClusterError(
    'CLUSTER_PORT_IN_USE',
    `there are no free ports for a master above ${last}`,
  )
}

/** Writes the configuration files that are missing. Returns the settings of the model that were left out. */
export function writeMaster(
  dir: string,
  nodes: readonly NodeFolder[],
  { brokerName, port }: AddedMaster,
): string[] {
  const others = nodes.filter((node) => node.kind !== 'broker' || node.brokerName !== brokerName)
  const model = modelOf(others)
  const planned = planLike(others, brokerName, port)
  const skipped = new Set<string>()
  for (const [index, node] of planned.entries()) {
    const { conf, host } = model[index]!
    const entries = readConfFile(conf).filter(({ key }) => !PLANNED_KEYS.has(key))
    for (const { key } of entries) if (UNSHARED_KEY.test(key)) skipped.add(key)
    const settings = entries
      .filter(({ key }) => !UNSHARED_KEY.test(key))
      .map(({ comment, key, value }) => ({ key, value: comment?.whole ?? value }))
    writeBroker(dir, node, { nodes: planned, settings, host })
  }
  return [...skipped]
}

/** Returns the nodes of the first master, in the order of a plan: the master, its replicas, and a witness. */
function modelOf(nodes: readonly NodeFolder[]): BrokerFolder[] {
  const brokers = nodes.filter((node) => node.kind === 'broker')
  if (brokers.length === 0)
    throw invalid('the cluster has no broker whose configuration could be copied')
  return brokers
    .filter(({ brokerName }) => brokerName === brokers[0]!.brokerName)
    .toSorted((a, b) => Number(a.isWitness === true) - Number(b.isWitness === true))
}

function planLike(nodes: readonly NodeFolder[], brokerName: string, port: number): PlannedBroker[] {
  const model = modelOf(nodes)
  const witness = model.some(({ isWitness }) => isWitness)
  const slaves = model.length - (witness ? 2 : 1)
  return planMaster({ mode: modeOf(model), slaves, witness }, brokerName, port)
}

function invalid(message: string): ClusterError {
  return new ClusterError('CLUSTER_OPTION_INVALID', message)
}
