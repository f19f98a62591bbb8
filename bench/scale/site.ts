// The servers of the scale scenario: a NameServer, and a single master or a Raft group that starts on prepared tables.
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { largeTopic, type TableSizes, writeLargeTables } from '@apogee/broker/testing'
import { NodeDisk } from '@apogee/env/node'
import { LoadBalancer } from '../../e2e/cluster/load-balancer.ts'
import { startApogeeNamesrv } from '../../e2e/harness/apogee.ts'
import { BrokerNode } from '../../e2e/harness/broker-node.ts'
import { haStatus } from '../../e2e/harness/ha-status.ts'
import { freePorts, type RunningProcess } from '../../e2e/harness/processes.ts'
import { waitForRoute } from '../../e2e/harness/raw-client.ts'
import type { BrokerConf } from '../../e2e/harness/target.ts'
import { until } from '../../e2e/harness/until.ts'
import { BROKER_NAME } from '../candidates/candidate.ts'
import { withNodeOptions } from '../candidates/node-options.ts'
import { withProfile } from '../candidates/start-candidate.ts'
import { processUsage } from '../measure/process-usage.ts'

const MONITOR = new URL('./stall-monitor.ts', import.meta.url).href
const START_MS = 120_000
const IDS = ['n0', 'n1', 'n2']

export interface SiteOptions {
  readonly folder: string
  readonly profileFolder: string | null
  readonly tables: TableSizes
  readonly isRaft: boolean
}

export class Site {
  readonly brokers: BrokerNode[] = []
  namesrvAddr = ''
  private readonly options: SiteOptions
  private readonly stallFolder: string
  private namesrv: RunningProcess | null = null
  private balancer: LoadBalancer | null = null
  private brokerPids: number[] = []

  constructor(options: SiteOptions) {
    this.options = options
    this.stallFolder = options.profileFolder ?? join(options.folder, 'stalls')
  }

  /** The address in the routes: that of the master, or the stable address. */
  get address(): string {
    const [first] = this.brokers
    return String(first!.conf['dLegerClientAddress'] ?? first!.address)
  }

  /** The addresses among which a load balancer divides the connections. */
  get clientAddresses(): string[] {
    return this.brokers.map(({ conf, port }) => `127.0.0.1:${conf['dLegerClientPort'] ?? port}`)
  }

  async start(): Promise<void> {
    mkdirSync(this.stallFolder, { recursive: true })
    process.env['STALL_FOLDER'] = this.stallFolder
    const monitored = (): Promise<void> =>
      withNodeOptions(`--import=${MONITOR}`, () => this.startServers())
    await withProfile(this.options.profileFolder, monitored)
    this.brokerPids = this.brokers.map(({ pid }) => pid)
    await this.leader()
    await waitForRoute(this.namesrvAddr, largeTopic(this.options.tables.topics - 1), START_MS)
  }

  async leader(): Promise<BrokerNode> {
    if (!this.options.isRaft) return this.brokers[0]!
    let leader: BrokerNode | undefined
    await until('the group has a leader', START_MS, async () => {
      for (const node of this.brokers) {
        if ((await haStatus(node.address).catch(() => null))?.master === true) leader = node
      }
      return leader !== undefined
    })
    return leader!
  }

  /** The CPU time of each broker so far; 0 after it was killed. */
  cpuSeconds(): number[] {
    return this.brokers.map(({ isRunning, pid }) => (isRunning ? processUsage(pid).cpuSeconds : 0))
  }

  /** The highest Raft term in the brokers' logs. */
  term(): number {
    const logs = this.brokers.map(({ outputFile }) => readFileSync(outputFile, 'utf8')).join('')
    const terms = [...logs.matchAll(/raft_role.*?term\W+(\d+)/g)]
    if (this.options.isRaft && terms.length === 0) throw new Error('no raft_role line has a term')
    return Math.max(0, ...terms.map(([, term]) => Number(term)))
  }

  /** The longest stalls that ended in this period of the wall clock. 0: none reached the monitor's threshold. */
  stalls(fromMs: number, toMs: number): { brokerStallMs: number; namesrvStallMs: number } {
    const longest = (pid: number): number => {
      const file = join(this.stallFolder, String(pid))
      const lines = existsSync(file) ? readFileSync(file, 'utf8').trim().split('\n') : []
      let longestMs = 0
      for (const line of lines) {
        const [atMs = 0, cpuMs = 0] = line.split(' ').map(Number)
        if (atMs >= fromMs && atMs <= toMs) longestMs = Math.max(longestMs, cpuMs)
      }
      return longestMs
    }
    const brokerStallMs = Math.max(...this.brokerPids.map(longest))
    return { brokerStallMs, namesrvStallMs: longest(this.namesrv!.pid) }
  }

  async end(): Promise<void> {
    // Only a process that exits by itself writes its profile.
    const isProfiled = this.options.profileFolder !== null
    await Promise.allSettled(this.brokers.map((node) => (isProfiled ? node.stop() : node.kill())))
    await this.namesrv?.stop()
    await this.balancer?.kill()
  }

  private async startServers(): Promise<void> {
    const { folder, isRaft, tables } = this.options
    const { ports, running } = await startApogeeNamesrv(join(folder, 'namesrv'), 0)
    this.namesrv = running
    this.namesrvAddr = `127.0.0.1:${ports.namesrv}`
    for (const id of isRaft ? IDS : IDS.slice(0, 1)) this.brokers.push(await this.place(id))
    const founder = this.brokers[0]!
    writeLargeTables(new NodeDisk(), tables, founder.storeDir)
    await founder.start()
    if (isRaft) await this.foundGroup(founder)
  }

  private async foundGroup(founder: BrokerNode): Promise<void> {
    await founder.stop()
    this.balancer = await LoadBalancer.start(this.options.folder)
    const port = await freePorts(IDS.length)
    const dLegerPeers = IDS.map((id, index) => `${id}-127.0.0.1:${port + index}`).join(';')
    for (const [index, node] of this.brokers.entries()) {
      node.set({ enableDLegerCommitLog: true, dLegerPeers, dLegerSelfId: IDS[index]! })
      node.set(this.balancer.memberConfs[index]!)
      await node.start()
    }
  }

  private async place(id: string): Promise<BrokerNode> {
    const port = await freePorts(2)
    const conf: BrokerConf = { brokerIP1: '127.0.0.1', httpPort: port, grpcServerPort: port + 1 }
    return await BrokerNode.place({
      kind: 'apogee',
      dir: join(this.options.folder, id),
      name: id,
      brokerName: BROKER_NAME,
      brokerId: 0,
      role: 'ASYNC_MASTER',
      namesrvAddr: this.namesrvAddr,
      usesProductDefaults: true,
      conf,
    })
  }
}
