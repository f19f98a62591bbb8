// A cluster on disk is a folder with a folder for each node. The files in these folders decide which nodes there are.
//
//   DIR/namesrv-1/namesrv.conf            DIR/broker-a/broker.conf      yours to edit
//                 namesrv.log, pid, …                  broker.log, pid, ports.json, store/
//   DIR/proxy/rmq-proxy.json              DIR/options.json              optional
import { mkdirSync, readdirSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { isIPv6 } from 'node:net'
import { dirname, join } from 'node:path'
import { raftMembers } from '@apogee/admin'
import { brokerLabel } from '@apogee/base'
import { readConfFile } from '../../config/conf-file.ts'
import { isInContainer } from '../../config/sources.ts'
import { nodeNameOf } from '../../node-names.ts'
import { ClusterError } from './cluster-error.ts'
import {
  type BrokerRoleName,
  type ClusterMode,
  isAtSecondSite,
  type PlannedBroker,
  type PlannedNode,
} from './cluster-plan.ts'
import { confText, layoutLines, propertyValue } from './conf-lines.ts'
import { readJsonFile } from './json-file.ts'

interface AnyNode {
  /** Name of the node, which is also the name of its folder. */
  readonly name: string
  readonly folder: string
  /** Path of the node's configuration file. */
  readonly conf: string
  readonly log: string
  /** Address in the node's configuration, as `host:port`. The port is 0 when the node may take any. */
  readonly address: string
  /** The node's bindAddress. */
  readonly host: string
  /** Host at which this machine reaches the node's HTTP port. */
  readonly httpHost: string
}

interface NamesrvFolder extends AnyNode {
  readonly kind: 'namesrv'
}

interface ProxyFolder extends AnyNode {
  readonly kind: 'proxy'
}

export interface BrokerFolder extends AnyNode {
  readonly kind: 'broker'
  readonly brokerName: string
  readonly brokerId: number
  readonly brokerRole: BrokerRoleName
  /** The dLegerSelfId; null outside Raft groups. */
  readonly memberId: string | null
  /** The `address` of a witness is that of its Raft port. */
  readonly isWitness?: boolean
}

export type NodeFolder = NamesrvFolder | BrokerFolder | ProxyFolder

/** Returns the name under which commands show a node. */
export function nodeLabel(node: NodeFolder): string {
  if (node.kind !== 'broker' || isAtSecondSite(node)) return node.name
  const { brokerId, brokerName, memberId, name } = node
  // A slave that was promoted by hand keeps the name of its folder, because the old master has the same label.
  if (memberId === null && name !== nodeNameOf(brokerName, brokerId)) return name
  return brokerLabel(brokerName, brokerId, memberId)
}

const KINDS = ['namesrv', 'broker', 'proxy'] as const
const CONFS = { namesrv: 'namesrv.conf', broker: 'broker.conf', proxy: 'rmq-proxy.json' } as const
const WILDCARDS: Readonly<Record<string, string>> = { '0.0.0.0': '127.0.0.1', '::': '[::1]' }
/** The address on which nodes listen by default. */
export const LOOPBACK = '127.0.0.1'

/** Returns the path of the configuration that `--proxy-port` creates. */
export function proxyConfIn(dir: string): string {
  return join(dir, 'proxy', CONFS.proxy)
}

/** Returns the address on which a proxy without a bindAddress listens. */
export function defaultProxyHost(): string {
  return isInContainer(process.env) ? '0.0.0.0' : LOOPBACK
}

/** Returns the port of `host:port`. */
export function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1))
}

/** Whether a node with this bindAddress listens on all interfaces. */
export function isWildcard(host: string): boolean {
  return Object.hasOwn(WILDCARDS, host)
}

/** Returns the part before `:port` of the address at which this machine reaches a node that listens on `host`. */
export function reachedAt(host: string): string {
  if (isWildcard(host)) return WILDCARDS[host]!
  return isIPv6(host) ? `[${host}]` : host
}

/**
 * Reads the nodes of a cluster: NameServers, then brokers by name and id, then the proxy. Skips the folders in `known`.
 * Throws CLUSTER_FOLDER.
 */
export function readNodes(dir: string, known: ReadonlySet<string> = new Set()): NodeFolder[] {
  if (!exists(dir)) return []
  const nodes = readdirSync(dir, { withFileTypes: true }).flatMap((entry) => {
    if (!entry.isDirectory() || known.has(entry.name)) return []
    const folder = join(dir, entry.name)
    for (const kind of KINDS) {
      const conf = join(folder, CONFS[kind])
      if (!exists(conf)) continue
      if (kind === 'proxy') return [readProxy(entry.name, folder, conf)]
      return [readNode(kind, entry.name, folder, conf)]
    }
    return []
  })
  return nodes.sort(byPlace)
}

/** Unlike `existsSync`, throws when this user may not look: a cluster of another user is not a missing one. */
function exists(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) !== undefined
}

/** Returns the settings in the file of a broker or a NameServer. */
export function confValues(conf: string): Map<string, string> {
  return new Map(readConfFile(conf).map(({ key, value }) => [key, value]))
}

/** Returns the files of the brokers and NameServers. The proxy gets its access control from a broker's. */
export function serverConfs(nodes: readonly NodeFolder[]): string[] {
  return nodes.filter(({ kind }) => kind !== 'proxy').map(({ conf }) => conf)
}

function readProxy(name: string, folder: string, conf: string): NodeFolder {
  const values = readJsonFile(conf)
  const text = (key: string, otherwise: string): string => {
    const value = values[key]
    return typeof value === 'string' || typeof value === 'number' ? String(value) : otherwise
  }
  const host = text('bindAddress', defaultProxyHost())
  const address = `${reachedAt(host)}:${text('remotingListenPort', '0')}`
  const httpHost = reachedAt(text('httpHost', LOOPBACK))
  const log = join(folder, 'proxy.log')
  return { kind: 'proxy', name, folder, conf, address, host, httpHost, log }
}

function readNode(
  kind: 'namesrv' | 'broker',
  name: string,
  folder: string,
  conf: string,
): NodeFolder {
  const values = confValues(conf)
  const host = values.get('bindAddress') || LOOPBACK
  const httpHost = reachedAt(values.get('httpHost') || LOOPBACK)
  const port = values.get('listenPort') || (kind === 'namesrv' ? '9876' : '10911')
  const address = `${reachedAt(host)}:${port}`
  const common = { name, folder, conf, address, host, httpHost, log: join(folder, `${kind}.log`) }
  if (kind === 'namesrv') return { kind, ...common }
  const brokerName = values.get('brokerName') || 'broker-a'
  if (values.get('enableDLegerCommitLog') === 'true') {
    const memberId = values.get('dLegerSelfId') ?? 'n0'
    const brokerId = Number(memberId.slice(1))
    const isWitness =
      values
        .get('dLegerWitnesses')
        ?.split(/[;\s]+/)
        .includes(memberId) === true
    if (isWitness) common.address = raftMembers(values.get('dLegerPeers')).get(memberId) ?? address
    return { kind, ...common, brokerName, brokerId, brokerRole: 'DLEDGER', memberId, isWitness }
  }
  const brokerRole = (values.get('brokerRole') || 'ASYNC_MASTER') as BrokerRoleName
  return {
    kind,
    ...common,
    brokerName,
    brokerId: Number(values.get('brokerId') || 0),
    brokerRole,
    memberId: null,
  }
}

function byPlace(a: NodeFolder, b: NodeFolder): number {
  if (isAtSecondSite(a) !== isAtSecondSite(b)) return isAtSecondSite(a) ? 1 : -1
  if (a.kind !== b.kind) return KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind)
  if (a.kind !== 'broker' || b.kind !== 'broker') return a.name < b.name ? -1 : 1
  // The shorter name is first, so that broker-aa follows broker-z.
  if (a.brokerName.length !== b.brokerName.length) return a.brokerName.length - b.brokerName.length
  if (a.brokerName !== b.brokerName) return a.brokerName < b.brokerName ? -1 : 1
  return a.brokerId - b.brokerId
}

/** Tells which mode the nodes of a folder form. */
export function modeOf(nodes: readonly NodeFolder[]): ClusterMode {
  const brokers = nodes
    .filter((node) => node.kind === 'broker')
    .filter((node) => !isAtSecondSite(node))
  if (brokers.some(({ brokerRole }) => brokerRole === 'DLEDGER')) return 'raft'
  if (brokers.some(({ brokerRole }) => brokerRole === 'SLAVE')) {
    const isSync = brokers.some(({ brokerRole }) => brokerRole === 'SYNC_MASTER')
    return isSync ? 'sync-replica' : 'async-replica'
  }
  return brokers.length > 1 ? 'multi-master' : 'single'
}

/** Writes the folders and configuration files of planned nodes. Keeps a configuration file that exists already. */
export function writeNodes(
  dir: string,
  nodes: readonly PlannedNode[],
  settings: readonly { readonly key: string; readonly value: string }[],
  host: string = LOOPBACK,
): void {
  const namesrvAddr = (isSecond: boolean): string =>
    nodes
      .filter((node) => node.kind === 'namesrv' && isAtSecondSite(node) === isSecond)
      .map(({ port }) => `${reachedAt(host)}:${port}`)
      .join(';')
  for (const node of nodes) {
    if (node.kind === 'broker') {
      const ofBrokers = [
        { key: 'namesrvAddr', value: namesrvAddr(isAtSecondSite(node)) },
        ...settings,
      ]
      if (isAtSecondSite(node)) ofBrokers.push({ key: 'standbyOf', value: namesrvAddr(false) })
      writeBroker(dir, node, { nodes, settings: ofBrokers, host })
    } else {
      const folder = join(dir, node.name)
      writeOnce(join(folder, CONFS.namesrv), namesrvConf(node, folder, host))
    }
  }
}

interface BrokerSetup {
  /** The planned nodes, which include the broker's replicas. */
  readonly nodes: readonly PlannedNode[]
  readonly settings: readonly { readonly key: string; readonly value: string }[]
  readonly host: string
}

/** Writes the folder and the configuration file of one broker, unless the file exists already. */
export function writeBroker(dir: string, node: PlannedBroker, setup: BrokerSetup): void {
  const { host, nodes, settings } = setup
  const folder = join(dir, node.name)
  const text = brokerConf(node, folder, roleLines(node, nodes, host), settings, host)
  writeOnce(join(folder, CONFS.broker), text)
}

function writeOnce(path: string, text: string): void {
  if (exists(path)) return
  mkdirSync(dirname(path), { recursive: true })
  // An interruption must not leave a partial file, which would be kept.
  const temporary = `${path}.${process.pid}.tmp`
  try {
    // A value of `--set` may be a secret.
    writeFileSync(temporary, text, { mode: 0o600 })
    renameSync(temporary, path)
  } catch (cause) {
    throw new ClusterError('CLUSTER_FOLDER', `cannot write ${path}: ${(cause as Error).message}`, {
      cause,
    })
  }
}

const YOURS = 'You can edit this file: apogee cluster never overwrites it.'

function namesrvConf({ httpPort, port }: PlannedNode, folder: string, host: string): string {
  return confText([
    `# A NameServer. ${YOURS}`,
    `listenPort = ${port}`,
    `httpPort = ${httpPort}`,
    `bindAddress = ${host}`,
    `kvConfigPath = ${propertyValue(join(folder, 'kvConfig.json'))}`,
  ])
}

function brokerConf(
  node: PlannedBroker,
  folder: string,
  about: readonly string[],
  settings: readonly { readonly key: string; readonly value: string }[],
  host: string,
): string {
  const usual = [
    `# ${whoIs(node)} ${YOURS}`,
    ...about,
    `bindAddress = ${host}`,
    `storePathRootDir = ${propertyValue(join(folder, 'store'))}`,
  ]
  return confText(usual, settings)
}

function whoIs({ brokerId, brokerName, brokerRole, name }: PlannedBroker): string {
  if (isAtSecondSite({ name }))
    return `The standby of ${brokerName}, with the role that a switch gives it.`
  if (brokerRole === 'DLEDGER') return `A member of the Raft group ${brokerName}.`
  return brokerId === 0 ? 'A master.' : `Slave ${brokerId} of ${brokerName}.`
}

/** Returns the lines of the configuration that give the broker its name, role and ports. */
function roleLines(node: PlannedBroker, nodes: readonly PlannedNode[], host: string): string[] {
  const brokers = nodes.filter((one) => one.kind === 'broker')
  const members = brokers
    .filter((one) => one.brokerName === node.brokerName && !isAtSecondSite(one))
    .map((broker) => ({ broker, host: reachedAt(host) }))
  const hasStandby = nodes.some(isAtSecondSite)
  const hasSlaves = brokers.some(({ brokerRole }) => brokerRole === 'SLAVE')
  return [
    ...layoutLines(node, members, hasStandby),
    ...(hasSlaves || hasStandby ? replicationLines(host) : []),
  ]
}

/** Returns the lines with which a master admits the slaves on its machine. By default it admits only loopback. */
function replicationLines(host: string): string[] {
  if (host === LOOPBACK) return []
  return [isWildcard(host) ? `brokerIP2 = ${LOOPBACK}` : `haAllowedPeers = 127.0.0.0/8,::1,${host}`]
}
