import { Admin } from '@apogee/admin'
import { demand } from '@apogee/base/testing/breach'
import { BackupMachine, NAMESRV_PORT, ServerWorld } from '@apogee/broker/testing'
import { sleep } from '@apogee/env'
import { Trace } from '../trace.ts'
import {
  hasStandby,
  type Layout,
  machinesOf,
  nameServerOf,
  SETTINGS,
  type SiteName,
} from './layouts.ts'
import { Ledger } from './ledger.ts'
import { Server } from './server.ts'

const POLL_MS = 100
const DAY_MS = 86_400_000
const GRACE_MS = 1000
/** A starting broker waits 30 s for missing slaves, and can do so twice. */
const START_MS = 70_000
/** Replicas copy the tables, and brokers save them, within this time. */
const QUIET_MS = 2500
/** The time for an election and for the new leader to register. */
const ELECTION_MS = 5000

/** The servers of one history, with the operator's tools. */
export class Scene extends ServerWorld {
  readonly layout: Layout
  readonly trace: Trace = new Trace(() => this.world.clock.monotonicMs())
  readonly ledger: Ledger = new Ledger()
  readonly servers: readonly Server[]
  readonly sites: readonly SiteName[]
  readonly backups: BackupMachine
  /** The site that the operator has last switched to. */
  primary: SiteName = 'a'
  /** The replica set that the first broker has founded. */
  firstReplicaSetId: string | null = null
  /** How often Apache's broker has run on the stores. */
  apacheRuns = 0
  /** The names of the links that are cut. */
  readonly cuts: Set<string> = new Set()
  /** The faults that keep a server from accepting sends, keyed by server name. */
  readonly hindrances: Map<string, { cause: 'disk' | 'permission'; end: () => Promise<void> }> =
    new Map()
  /** Another cluster with the same names. */
  staging: Server | null = null
  private readonly admins = new Map<SiteName, Admin>()

  constructor(layout: Layout, seed: number) {
    super(seed, { values: SETTINGS })
    this.layout = layout
    this.sites = hasStandby(layout) ? ['a', 'b'] : ['a']
    this.servers = machinesOf(layout).map(
      (one) => new Server(one, this.node(one.host, one.values), this.world.clock, this.trace),
    )
    this.backups = new BackupMachine(this, () => this.masterOf('broker-a')!.node.address)
  }

  get brokerNames(): string[] {
    return [...new Set(this.servers.map(({ brokerName }) => brokerName))]
  }

  /** The servers that have a log. */
  get brokers(): Server[] {
    return this.servers.filter(({ isWitness }) => !isWitness)
  }

  server(name: string): Server {
    return this.servers.find((one) => one.name === name)!
  }

  at(site: SiteName): Server[] {
    return this.servers.filter((one) => one.site === site)
  }

  masterOf(brokerName: string, site: SiteName = this.primary): Server | undefined {
    return this.at(site).find((one) => one.brokerName === brokerName && one.isMaster)
  }

  nameServersOf(site: SiteName): string[] {
    return [`${nameServerOf(site)}:${NAMESRV_PORT}`]
  }

  /** Returns an admin client for the site, on a host that can reach both sites. */
  admin(site: SiteName): Admin {
    if (!this.admins.has(site)) {
      const env = this.world.host(site === 'a' ? '10.9.1.1' : '10.9.1.2').boot()
      this.admins.set(site, Admin.connect({ namesrvAddrs: this.nameServersOf(site) }, env))
    }
    return this.admins.get(site)!
  }

  async boot(): Promise<void> {
    for (const site of this.sites) await this.bootNameServer(nameServerOf(site))
    for (const server of this.servers) server.start()
    const [first] = this.servers
    demand(await this.comes(() => first!.isMaster, START_MS), 'stuck: a new cluster has no master')
    this.firstReplicaSetId = first!.services!.identity.replicaSetId
    await this.calm()
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.world.clock, ms)
  }

  /** Resolves to whether the condition has come true within the limit. */
  async comes(condition: () => unknown, limitMs: number): Promise<boolean> {
    for (let waitedMs = 0; !condition(); waitedMs += POLL_MS) {
      if (waitedMs >= limitMs) return false
      await this.sleep(POLL_MS)
    }
    return true
  }

  /** Waits for starts, elections and replication to settle. */
  async calm(): Promise<void> {
    const hasStarted = (one: Server): boolean => one.isDown || one.isUp
    const hasMaster = (name: string): boolean =>
      this.masterOf(name) !== undefined ||
      this.at(this.primary).every((one) => one.isDown || one.services?.ha.raft == null)
    for (let round = 0; round === 0 || (round < 5 && !this.brokers.every(hasStarted)); round++) {
      await this.comes(() => this.brokers.every(hasStarted), START_MS)
      await this.comes(() => this.brokerNames.every(hasMaster), ELECTION_MS)
      await this.sleep(QUIET_MS)
    }
  }

  /** Stops servers as SIGTERM does. They stay down. */
  async stop(...servers: readonly Server[]): Promise<void> {
    for (const server of servers.filter(({ isDown }) => !isDown)) {
      // A server that is still starting has nothing to save.
      if (server.isUp || server.isWitness) {
        server.stop(GRACE_MS)
        const hasEnded = await this.comes(() => !server.host.isRunning, START_MS)
        demand(hasEnded, 'stuck: a server does not stop', server.name)
      }
      server.kill()
    }
  }

  /** Changes the store of a server while it is stopped, and leaves it running or down as it was. */
  async whileStopped(server: Server, change: () => Promise<void> | void): Promise<void> {
    const wasDown = server.isDown && server.refusal === null
    await this.stop(server)
    await change()
    if (!wasDown) server.resume()
  }

  /** Makes every broker complete a scrub pass now, instead of waiting for days. */
  async scrub(): Promise<void> {
    const { clock } = this.world
    const beganMs = clock.wallMs()
    const setInterval = async (ms: number): Promise<void> => {
      const setting = new Map([['scrubIntervalMs', String(ms)]])
      for (const { node, site } of this.brokers)
        await this.admin(site).brokers.setConfig({ brokerAddr: node.address }, setting)
    }
    await setInterval(1000)
    const hasPassed = ({ services }: Server): boolean =>
      (services?.store.scrub.status.lastPassMs ?? 0) > beganMs
    demand(
      await this.comes(() => this.brokers.every(hasPassed), START_MS),
      'stuck: a scrub does not end',
    )
    await setInterval(DAY_MS)
    await this.calm()
  }

  heal(): void {
    this.cuts.clear()
    this.world.network.heal()
  }
}
