// Collects the status of a cluster's nodes from their processes, from the NameServers and from the brokers.
import {
  type Admin,
  type Column,
  type Problem,
  type RaftRole,
  type Row,
  raftRoleOf,
  sendObstacleOf,
  siteOf,
  type TableOutput,
  witnessStates,
} from '@apogee/admin'
import { HARuntimeInfo, KVTable, RequestCode } from '@apogee/protocol'
import { clusterAdmin } from './cluster-admin.ts'
import { isAtSecondSite } from './cluster-plan.ts'
import type { BrokerFolder } from './node-folders.ts'
import type { NodeProcess, NodeState } from './node-process.ts'

/** Time limit for an answer. The nodes run on this machine, so a slower one hangs. */
const TIMEOUT_MS = 2000
/** A standby with less lag is shown as in sync. */
const STANDBY_LAG_MS = 2000

/** Status of one node, which is one item of the JSON output (docs/cli/cluster.schema.json). */
export interface NodeStatus {
  /** Name of the node's folder. */
  readonly node: string
  /** Name under which commands show the node. */
  readonly name: string
  /** `NAMESRV`, `PROXY`, `STANDBY`, or the brokerRole; `LEADER`, `FOLLOWER` or `WITNESS` in a Raft group. */
  readonly role: string
  /** Null outside Raft groups, and for a member that did not answer. */
  readonly raftRole: RaftRole | 'witness' | null
  readonly state: NodeState
  readonly address: string
  /** End of the broker's log; null when the broker did not answer. */
  readonly offset: number | null
  /** In a Raft group: the term that this broker knows, and the offset up to which its log is committed. */
  readonly term: number | null
  readonly commit: number | null
  /** For a slave: bytes of its master's log that it does not have. Null when one of the two did not answer. */
  readonly lag: number | null
  /** For a slave: whether its master counts it as in sync. Null when one of the two did not answer. */
  readonly inSync: boolean | null
  /** Operations that clients perform at this broker. A slave serves reads while its master is not registered. */
  readonly serves: readonly ('write' | 'read')[]
  readonly pid: number | null
  readonly log: string
}

export interface ClusterStatus {
  readonly nodes: readonly NodeStatus[]
  /** Errors of running nodes that did not answer. */
  readonly problems: readonly Problem[]
}

/** Answers of one broker. */
interface Said {
  readonly runtime: ReadonlyMap<string, string>
  readonly offset: number | null
  readonly term: number | null
  readonly commit: number | null
  readonly ha: HARuntimeInfo
}

interface Known {
  readonly processes: readonly NodeProcess[]
  /** Answers by the name of the node. Only nodes that run and have answered are in it. */
  readonly said: ReadonlyMap<string, Said>
  /** The brokers that the NameServers know, each as `registration` writes it. */
  readonly registered: ReadonlySet<string>
}

/** Asks all nodes that run. A node that does not answer becomes a problem in the result, and does not reject. */
export async function clusterStatus(processes: readonly NodeProcess[]): Promise<ClusterStatus> {
  const sites = await Promise.all(
    [...Map.groupBy(processes, isAtSecondSite).values()].map(siteStatus),
  )
  return {
    nodes: sites.flatMap(({ nodes }) => nodes),
    problems: sites.flatMap(({ problems }) => problems),
  }
}

async function siteStatus(processes: readonly NodeProcess[]): Promise<ClusterStatus> {
  const running = processes.filter(({ state }) => state === 'running')
  const nameservers = running.filter(({ node }) => node.kind === 'namesrv')
  const brokers = running.filter(({ node }) => node.kind === 'broker' && !node.isWitness)
  await using admin = await clusterAdmin(running, TIMEOUT_MS)
  const problems: Problem[] = []
  const attempt = async <T>(target: string, answer: Promise<T>): Promise<T | null> => {
    try {
      return await answer
    } catch (error) {
      problems.push(problemOf(target, error))
      return null
    }
  }
  const routes = nameservers.length === 0 ? null : attempt('namesrv', admin.cluster.brokers())
  const said = new Map<string, Said>()
  await Promise.all(
    brokers.map(async ({ address, name }) => {
      const answer = await attempt(name, ask(admin, address))
      if (answer !== null) said.set(name, answer)
    }),
  )
  const registered = new Set(
    (await routes)?.map(({ address, brokerName }) => registration(brokerName, address)),
  )
  const known: Known = { processes, said, registered }
  return { nodes: processes.map((one) => statusOf(one, known)), problems }
}

/** Identifies a broker by its name and port, because it may advertise another host than the one at which it is asked. */
function registration(brokerName: string, address: string): string {
  return `${brokerName}${address.slice(address.lastIndexOf(':'))}`
}

function isRegistered({ address, node }: NodeProcess, known: Known): boolean {
  return node.kind === 'broker' && known.registered.has(registration(node.brokerName, address))
}

async function ask({ transport }: Admin, address: string): Promise<Said> {
  const empty = { header: {}, values: {} }
  const runtime = { code: RequestCode.GET_BROKER_RUNTIME_INFO, ...empty }
  const { table } = await transport.callBody(address, runtime, KVTable)
  const status = { code: RequestCode.GET_BROKER_HA_STATUS, ...empty }
  const ha = await transport.callBody(address, status, HARuntimeInfo)
  const number = (key: string): number | null => {
    const value = Number(table.get(key) ?? Number.NaN)
    return Number.isFinite(value) ? value : null
  }
  const [term, commit] = [number('raftTerm'), number('raftCommitOffset')]
  return { offset: number('commitLogMaxOffset'), term, commit, ha, runtime: table }
}

function problemOf(target: string, error: unknown): Problem {
  const { code, message, retriable } = error as Error & { code?: string; retriable?: boolean }
  return { target, code: code ?? 'INTERNAL', message, retriable: retriable === true }
}

function statusOf(one: NodeProcess, known: Known): NodeStatus {
  const { address, label, name, node, pid, state } = one
  const common = { node: name, name: label, state, address, pid, log: node.log }
  if (node.kind !== 'broker') {
    return { ...common, ...NOTHING_SAID, role: node.kind.toUpperCase(), raftRole: null, serves: [] }
  }
  if (node.isWitness) {
    const leader = known.said.get(masterOf(node, known)?.name ?? '')
    const inSync = leader ? witnessStates(leader.runtime).get(node.memberId!) === 'up' : null
    return { ...common, ...NOTHING_SAID, role: 'WITNESS', raftRole: 'witness', inSync, serves: [] }
  }
  const said = known.said.get(name) ?? null
  const site = siteOf(said?.runtime ?? null)
  if (site?.role === 'standby') {
    const inSync = site.source !== null && site.lag !== null && site.lag.ms < STANDBY_LAG_MS
    return {
      ...common,
      ...NOTHING_SAID,
      role: 'STANDBY',
      raftRole: null,
      offset: site.logEnd,
      inSync,
      serves: [],
    }
  }
  const isLeading = isLeader(node, said)
  const replication = isLeading ? NO_SLAVE : replicationOf(node, said, known)
  return {
    ...common,
    role:
      node.brokerRole === 'DLEDGER' || said?.runtime.has('raftRole')
        ? isLeading
          ? 'LEADER'
          : 'FOLLOWER'
        : node.brokerRole,
    raftRole: raftRoleOf(said?.runtime ?? null, node.memberId),
    offset: said?.offset ?? null,
    term: said?.term ?? null,
    commit: said?.commit ?? null,
    ...replication,
    serves: said === null ? [] : serves(one, node, known),
  }
}

/** Whether the broker accepts messages: it is a master by its configuration, or its Raft group has elected it. */
function isLeader({ brokerRole }: BrokerFolder, said: Said | null): boolean {
  return brokerRole === 'DLEDGER' ? said?.ha.master === true : brokerRole !== 'SLAVE'
}

const NO_SLAVE = { lag: null, inSync: null }
const NOTHING_SAID = { offset: null, term: null, commit: null, ...NO_SLAVE }

/** Compares a slave with its master: how many bytes it lacks, and whether the master counts it as in sync. */
function replicationOf(
  node: BrokerFolder,
  said: Said | null,
  known: Known,
): Pick<NodeStatus, 'lag' | 'inSync'> {
  const master = masterOf(node, known)
  const masterSaid = master === undefined ? undefined : known.said.get(master.name)
  if (said?.offset == null || masterSaid?.offset == null) return NO_SLAVE
  const { activated } = said.ha.haClientRuntimeInfo
  const { haConnectionInfo } = masterSaid.ha
  // The master does not tell which slave a connection belongs to. With several slaves, take the connection whose
  // acknowledged offset is closest to this slave's log.
  const { offset } = said
  const distance = (ack: number): number => Math.abs(ack - offset)
  const [own] = haConnectionInfo.toSorted(
    (a, b) => distance(a.slaveAckOffset) - distance(b.slaveAckOffset),
  )
  return {
    lag: Math.max(0, masterSaid.offset - said.offset),
    inSync: activated && own?.inSync === true,
  }
}

/** Finds the master of a slave. Of several, the one that is registered: NameServers have refused the others. */
function masterOf({ brokerName }: BrokerFolder, known: Known): NodeProcess | undefined {
  const masters = known.processes.filter(
    ({ name, node }) =>
      node.kind === 'broker' &&
      node.brokerName === brokerName &&
      isLeader(node, known.said.get(name) ?? null),
  )
  return masters.find((one) => isRegistered(one, known)) ?? masters[0]
}

/**
 * Derives from the routes what clients do at this broker: they write to masters and read there, or read from a slave
 * when its master is not registered.
 */
function serves(one: NodeProcess, node: BrokerFolder, known: Known): NodeStatus['serves'] {
  if (!isRegistered(one, known)) return []
  const said = known.said.get(one.name)!
  if (isLeader(node, said))
    return sendObstacleOf({ ...said, brokerId: 0 }) === null ? ['write', 'read'] : ['read']
  const master = masterOf(node, known)
  return master !== undefined && isRegistered(master, known) ? [] : ['read']
}

/** JSON calls every member but the leader a FOLLOWER. The table shows no role for a member that did not answer. */
function shownRole({ raftRole, role }: Row): unknown {
  return role === 'LEADER' || role === 'FOLLOWER' || role === 'WITNESS' ? raftRole : role
}

const COLUMNS: readonly Column[] = [
  { key: 'node', title: 'NODE', shown: (row) => row['name'] },
  { key: 'role', title: 'ROLE', shown: shownRole },
  { key: 'state', title: 'STATE' },
  { key: 'address', title: 'ADDRESS' },
  { key: 'offset', title: 'OFFSET', align: 'right' },
  { key: 'term', title: 'TERM', align: 'right', wide: true },
  { key: 'commit', title: 'COMMIT', align: 'right', wide: true },
  { key: 'lag', title: 'LAG', align: 'right' },
  { key: 'inSync', title: 'IN SYNC' },
  { key: 'serves', title: 'SERVES' },
  { key: 'pid', title: 'PID', wide: true },
  { key: 'log', title: 'LOG', wide: true },
]

/** Turns the status into a table: formatted for people, with raw values for scripts. */
export function statusTable({ nodes, problems }: ClusterStatus): TableOutput {
  return { kind: 'table', columns: COLUMNS, rows: nodes.map((node) => ({ ...node })), problems }
}
