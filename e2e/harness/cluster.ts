// The cluster fixture: NameServers, and brokers in one of the topologies, each in its own process.
import { join } from 'node:path'
import { sendOnce } from '../cluster/one-send.ts'
import { BrokerNode, type BrokerNodeOptions, type Host } from './broker-node.ts'
import { haStatus } from './ha-status.ts'
import { startNamesrv } from './name-server.ts'
import { createTopic, type Keys, waitForRoute } from './raw-client.ts'
import type { Server } from './server.ts'
import type { BrokerConf, TargetKind } from './target.ts'
import { until } from './until.ts'

/** The default brokerName of a Raft group, as in Apache's conf/dledger. */
export const RAFT_GROUP = 'RaftNode00'
/** A short run fills several files of this size. The topologies with slaves have these settings. */
export const SMALL_FILES: BrokerConf = {
  mappedFileSizeCommitLog: 16 << 20,
  mappedFileSizeConsumeQueue: 20 * 3000,
}

const OK = 0
const WAIT_MS = 60_000
const POLL_MS = 20
const RAFT_MEMBERS = ['n0', 'n1', 'n2']
const LOOPBACK: Host = { address: '127.0.0.1', command: [] }

export interface ClusterOptions {
  dir: string
  /**
   * - `masters`: broker-a, broker-b and so on, without slaves.
   * - `async-replica`, `sync-replica`: the same, with one slave each.
   * - `raft`: a group of n0, n1 and n2.
   * - `witness`: the same, with n2 as a witness.
   */
  topology: 'masters' | 'async-replica' | 'sync-replica' | 'raft' | 'witness'
  /** The default is Apogee. Only Apogee's brokers support the methods that wait for a leader or for replicas. */
  kind?: TargetKind
  /** The number of masters outside a Raft group. The default is 1. */
  masters?: number
  /** The number of NameServers. The default is 1. */
  namesrvs?: number
  /** The brokerName of a Raft group. */
  groupName?: string
  /** Settings for all brokers. */
  conf?: BrokerConf
  /** Additional settings for each broker, in the order of `nodes`. */
  nodeConfs?: readonly BrokerConf[]
  namesrvConf?: BrokerConf
  /** Omits the configuration that all brokers of these tests have. */
  usesProductDefaults?: boolean
  /** With access control: the keys that sign status requests. */
  keys?: Keys
  /** Folder for the stores, for example on a volume that can lose its power. The default is `dir`. */
  stores?: string
  /** The address of the NameServers, and the host of each Raft member. By default, all use the loopback address. */
  network?: { readonly hostAddress: string; readonly places: readonly Host[] }
}

export class Cluster {
  readonly namesrvs: readonly Server[]
  /** The current brokers. Each slave follows its master. */
  readonly nodes: BrokerNode[] = []
  readonly options: ClusterOptions
  /** Also includes the brokers that a test has removed from `nodes`. */
  private readonly placed: BrokerNode[] = []
  /** The NameServers read this object at each start. */
  private readonly namesrvConf: BrokerConf

  private constructor(options: ClusterOptions, namesrvs: readonly Server[], conf: BrokerConf) {
    this.options = options
    this.namesrvConf = conf
    this.namesrvs = namesrvs
  }

  /** Starts all servers, and waits until a Raft group has a leader, or until each slave is in sync. */
  static async start(options: ClusterOptions): Promise<Cluster> {
    const cluster = await Cluster.prepare(options)
    try {
      await cluster.startNodes()
      await (cluster.isRaft ? cluster.leader() : cluster.waitUntilInSync())
    } catch (error) {
      await cluster.kill()
      throw error
    }
    return cluster
  }

  /** Starts only the NameServers. The brokers have their ports, but do not run yet. */
  static async prepare(options: ClusterOptions): Promise<Cluster> {
    const { dir, kind = 'apogee', namesrvs = 1, network } = options
    const bind = network === undefined ? {} : { bindAddress: '0.0.0.0' }
    const conf = { ...bind, ...options.namesrvConf }
    const starts = Array.from({ length: namesrvs }, (_, index) =>
      startNamesrv(kind, join(dir, `namesrv-${index}`), conf, network?.hostAddress),
    )
    const cluster = new Cluster(options, await Promise.all(starts), conf)
    await (cluster.isRaft ? cluster.placeRaftGroup() : cluster.placeMasters())
    for (const [index, node] of cluster.nodes.entries()) node.set(options.nodeConfs?.[index] ?? {})
    return cluster
  }

  get namesrv(): Server {
    return this.namesrvs[0]!
  }

  get namesrvAddr(): string {
    return this.namesrvs.map(({ address }) => address).join(';')
  }

  get masters(): readonly BrokerNode[] {
    return this.nodes.filter(({ role }) => role !== 'SLAVE')
  }

  /** The first master. */
  get master(): BrokerNode {
    return this.masters[0]!
  }

  /** The slave of the first master. */
  get slave(): BrokerNode {
    return this.slavesOf(this.master)[0]!
  }

  slavesOf({ brokerName }: BrokerNode): readonly BrokerNode[] {
    return this.nodes.filter((node) => node.role === 'SLAVE' && node.brokerName === brokerName)
  }

  /** Changes settings of all brokers for their next start. */
  set(conf: BrokerConf): void {
    for (const node of this.nodes) node.set(conf)
  }

  /** Changes settings of all NameServers for their next start. */
  setNamesrvs(conf: BrokerConf): void {
    Object.assign(this.namesrvConf, conf)
  }

  /** Starts the brokers that are down. Slaves start last, so that their first registration finds the master. */
  async startNodes(): Promise<void> {
    const down = this.nodes.filter(({ isRunning }) => !isRunning)
    await startAll(down.filter(({ role }) => role !== 'SLAVE'))
    await startAll(down.filter(({ role }) => role === 'SLAVE'))
  }

  /** Prepares a broker that can join the Raft group. The caller adds it to `nodes`. */
  async placeNewcomer(name: string): Promise<BrokerNode> {
    const node = await this.placeMember(name, LOOPBACK)
    node.set({ dLegerPeers: peersOf([...this.nodes, node]) })
    return node
  }

  /** Prepares a broker with the name and settings of `node`, and its own ports. It is not added to `nodes`. */
  async placeCopyOf(node: BrokerNode, own: { storeDir?: string } = {}): Promise<BrokerNode> {
    const { brokerId, brokerName, conf, name, role } = node
    return await this.place(`${name}-copy`, { brokerId, brokerName, conf, role, ...own })
  }

  /** Creates a topic on each master, or on the leader, and waits until all NameServers know it. */
  async createTopic(topic: string, queuesOfEach: number): Promise<void> {
    if (this.isRaft) await this.createOnLeader(topic, queuesOfEach)
    else for (const { address } of this.masters) await createTopic(address, topic, queuesOfEach)
    for (const { address } of this.namesrvs) await waitForRoute(address, topic, WAIT_MS)
  }

  /** Waits until one of the given Raft members is the leader, and returns it. */
  async leader(nodes: readonly BrokerNode[] = this.nodes): Promise<BrokerNode> {
    let leader!: BrokerNode
    const isElected = async (): Promise<boolean> => {
      for (leader of nodes) {
        if (!leader.isRunning) continue
        const status = await haStatus(leader.address, this.options.keys).catch(() => null)
        if (status?.master === true) return true
      }
      return false
    }
    await until('a leader', WAIT_MS, isElected, { pollMs: POLL_MS })
    return leader
  }

  /** Waits until the leader acknowledges a message. Returns the leader and the time that it took. */
  async waitForLeader(topic: string): Promise<{ leader: BrokerNode; tookMs: number }> {
    const startedMs = performance.now()
    let leader!: BrokerNode
    let code = -1
    const isWritable = async (): Promise<boolean> => {
      leader = await this.leader()
      code = await sendOnce(leader.address, topic)
      return code === OK
    }
    const state = (): string => `code ${code}`
    await until('a writable leader', WAIT_MS, isWritable, { pollMs: POLL_MS, state })
    return { leader, tookMs: performance.now() - startedMs }
  }

  /** Waits until every Raft member has the whole log of its leader, or every running slave that of its master. */
  async waitUntilInSync(): Promise<void> {
    if (this.isRaft) {
      await this.untilReplicated(() => this.leader(), this.nodes.length - 1)
      return
    }
    for (const master of this.masters) {
      const { length } = this.slavesOf(master).filter(({ isRunning }) => isRunning)
      if (length > 0) await this.untilReplicated(() => Promise.resolve(master), length)
    }
  }

  async kill(): Promise<void> {
    await Promise.all([...this.placed, ...this.namesrvs].map((server) => server.kill()))
  }

  private get isRaft(): boolean {
    return this.options.topology === 'raft' || this.options.topology === 'witness'
  }

  /** Repeats the request if the leader asks for that or has been replaced. Every other error is final. */
  private async createOnLeader(topic: string, queues: number): Promise<void> {
    const isCreated = async (): Promise<boolean> => {
      try {
        await createTopic((await this.leader()).address, topic, queues)
        return true
      } catch (error) {
        if (/repeat it$|is a slave/.test(String(error))) return false
        throw error
      }
    }
    await until(`the leader confirms ${topic}`, WAIT_MS, isCreated, { failFast: true })
  }

  private async untilReplicated(source: () => Promise<BrokerNode>, count: number): Promise<void> {
    const isInSync = async (): Promise<boolean> => {
      const status = await haStatus((await source()).address, this.options.keys)
      const current = status.haConnectionInfo.filter(({ diff, inSync }) => inSync && diff === 0)
      if (current.length < count) throw new Error(JSON.stringify(status))
      return true
    }
    await until(`${count} replicas are in sync`, WAIT_MS, isInSync, { pollMs: POLL_MS })
  }

  private async placeMasters(): Promise<void> {
    const { masters = 1, topology } = this.options
    const role = topology === 'sync-replica' ? 'SYNC_MASTER' : 'ASYNC_MASTER'
    const conf = topology === 'masters' ? {} : SMALL_FILES
    for (const letter of 'abcdef'.slice(0, masters)) {
      const brokerName = `broker-${letter}`
      this.nodes.push(await this.place(brokerName, { brokerName, role, conf }))
      if (topology === 'masters') continue
      const slave = { brokerName, brokerId: 1, role: 'SLAVE', conf } as const
      this.nodes.push(await this.place(`${brokerName}-1`, slave))
    }
  }

  private async placeRaftGroup(): Promise<void> {
    for (const [index, name] of RAFT_MEMBERS.entries()) {
      this.nodes.push(await this.placeMember(name, this.options.network?.places[index] ?? LOOPBACK))
    }
    this.set({ dLegerPeers: peersOf(this.nodes) })
  }

  private async placeMember(name: string, host: Host): Promise<BrokerNode> {
    const { groupName = RAFT_GROUP, topology } = this.options
    const member = { enableDLegerCommitLog: true, dLegerGroup: groupName, dLegerSelfId: name }
    const conf = topology === 'witness' ? { ...member, dLegerWitnesses: 'n2' } : member
    return await this.place(name, { brokerName: groupName, host, conf })
  }

  private async place(
    name: string,
    own: Partial<BrokerNodeOptions> & { brokerName: string },
  ): Promise<BrokerNode> {
    const { dir, kind = 'apogee', stores = dir, usesProductDefaults = false } = this.options
    const node = await BrokerNode.place({
      kind,
      name,
      dir: join(dir, name),
      storeDir: join(stores, name, 'store'),
      brokerId: 0,
      role: 'ASYNC_MASTER',
      namesrvAddr: this.namesrvAddr,
      usesProductDefaults,
      ...own,
    })
    node.set(this.options.conf ?? {})
    this.placed.push(node)
    return node
  }
}

/** Returns the value of dLegerPeers for these members. */
export function peersOf(members: readonly BrokerNode[]): string {
  return members.map(({ haAddress, name }) => `${name}-${haAddress}`).join(';')
}

/** If one start fails, waits for the others before it rejects, so that `kill` finds their processes. */
async function startAll(nodes: readonly BrokerNode[]): Promise<void> {
  const starts = nodes.map((node) => node.start())
  await Promise.allSettled(starts)
  await Promise.all(starts)
}
