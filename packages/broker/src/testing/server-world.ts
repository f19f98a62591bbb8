import { type Logger, silentLogger } from '@apogee/base'
import type { Env } from '@apogee/env'
import { drainPromises, type SimHost, SimWorld } from '@apogee/env/sim'
import { NameServer, type NamesrvConfig } from '@apogee/namesrv'
import { Broker, type BrokerPorts } from '../broker.ts'
import type { BrokerMachine } from '../broker-options.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { Witness } from '../witness.ts'

export const NAMESRV_PORT = 9876
export const BROKER_PORT = 10911

/** Small files, so that simulated disks stay small, and frequent registrations, so that NameServers soon have routes. */
const SMALL: Partial<BrokerConfigValues> = {
  mappedFileSizeCommitLog: 4 * 1024 * 1024,
  mappedFileSizeConsumeQueue: 20_000,
  maxHashSlotNum: 1000,
  maxIndexNum: 4000,
  storePathRootDir: '/store',
  listenPort: BROKER_PORT,
  registerNameServerPeriod: 10_000,
}

export interface ServerOptions {
  /** Hosts of the NameServers that brokers and clients use. Default: one. */
  readonly nameServers?: readonly string[]
  /** Further settings of all NameServers. */
  readonly namesrv?: Partial<NamesrvConfig>
  /** Further settings of all brokers. */
  readonly values?: Partial<BrokerConfigValues>
}

/**
 * Real NameServers and brokers in one simulated network, each on a machine of its own. A server runs only after the test
 * has started it. Promises settle only while simulated time passes.
 */
export class ServerWorld {
  readonly world: SimWorld
  readonly nameServerHosts: readonly string[]
  log: Logger = silentLogger
  /** Whether servers that start from now on record events and samples. */
  keepsHistory = false
  /** Whether replicas and witnesses that start from now on probe their disks. */
  watchesDisk = false
  private readonly namesrv: Partial<NamesrvConfig>
  private readonly values: Partial<BrokerConfigValues>

  constructor(seed: number, options: ServerOptions = {}) {
    this.world = new SimWorld(seed)
    this.nameServerHosts = options.nameServers ?? [nameServerHost(1)]
    this.namesrv = options.namesrv ?? {}
    this.values = options.values ?? {}
  }

  /** host:port of each NameServer. */
  get nameservers(): string[] {
    return this.nameServerHosts.map((host) => `${host}:${NAMESRV_PORT}`)
  }

  /** Starts all NameServers, or only those on the given hosts. */
  async startNameServers(...hosts: string[]): Promise<void> {
    for (const host of hosts.length > 0 ? hosts : this.nameServerHosts) {
      await this.settle(this.bootNameServer(host))
    }
  }

  startNameServer(number = 1): Promise<void> {
    return this.startNameServers(nameServerHost(number))
  }

  /** Starts a NameServer, but does not let time pass; the caller must do that. Resolves when the NameServer listens. */
  async bootNameServer(host: string): Promise<void> {
    const config = { bindAddress: host, kvConfigPath: '/namesrv/kvConfig.json', ...this.namesrv }
    const env = this.world.host(host).boot()
    await new NameServer(config, {
      env,
      log: silentLogger,
      keepsHistory: this.keepsHistory,
    }).start()
  }

  /** Returns a broker that is not started yet. */
  node(host: string, values: Partial<BrokerConfigValues> = {}): BrokerNode {
    return new BrokerNode(this, host, {
      ...SMALL,
      bindAddress: host,
      namesrvAddr: this.nameservers.join(';'),
      ...this.values,
      ...values,
    })
  }

  /** Starts `broker-<number>`, for the first time or again. When this resolves, the NameServers know the broker. */
  async startBroker(number: number, values: Partial<BrokerConfigValues> = {}): Promise<Broker> {
    const node = this.node(brokerHost(number), { brokerName: `broker-${number}`, ...values })
    const broker = await node.start()
    await this.pass(200)
    return broker
  }

  /** Called before each start of a node. Worlds with clients override this to make them forget the node's last process. */
  nodeStarts(_node: BrokerNode): void {}

  /** Lets simulated time pass until the promise settles. */
  settle<T>(promise: Promise<T>, limitMs?: number): Promise<T> {
    return this.world.clock.settle(promise, drainPromises, limitMs)
  }

  pass(ms: number): Promise<void> {
    return this.world.clock.runForAsync(ms, drainPromises)
  }

  /** Lets time pass until `check` holds, in steps of `stepMs`. Returns false when it does not hold within `limitMs`. */
  async comesTrue(check: () => boolean, limitMs: number, stepMs: number): Promise<boolean> {
    const { clock } = this.world
    const endMs = clock.monotonicMs() + limitMs
    while (!check()) {
      if (clock.monotonicMs() > endMs) return false
      await this.pass(stepMs)
    }
    return true
  }

  /** Lets time pass until `check` holds. Returns how long that took, ms. Throws after `limitMs`. */
  async until(check: () => boolean, limitMs = 20_000, stepMs = 20): Promise<number> {
    const { clock } = this.world
    const startMs = clock.monotonicMs()
    if (await this.comesTrue(check, limitMs, stepMs)) return clock.monotonicMs() - startMs
    throw new Error(`not so within ${limitMs} ms: ${check.toString().slice(0, 200)}`)
  }
}

/** A broker on a machine of its own. It can be stopped, killed and started again. */
export class BrokerNode {
  readonly host: string
  broker: Broker | null = null
  /** The environment of the broker's process, or of the last one when none runs. */
  env: Env | null = null
  ports: BrokerPorts | null = null
  machine: BrokerMachine = {}
  /**
   * Whether the broker has cut its log to the part that the other brokers have, and must now be started again. Stays false
   * unless `noticesCuts` is set.
   */
  isCut = false
  noticesCuts = false
  /** See BrokerDeps. */
  fitsVolume = false
  /** The broker's configuration from the next start on. */
  values: Partial<BrokerConfigValues>
  private readonly servers: ServerWorld

  constructor(servers: ServerWorld, host: string, values: Partial<BrokerConfigValues>) {
    this.servers = servers
    this.host = host
    this.values = values
  }

  get address(): string {
    return `${this.host}:${BROKER_PORT}`
  }

  get simHost(): SimHost {
    return this.servers.world.host(this.host)
  }

  get services(): NonNullable<Broker['services']> {
    return this.broker!.services!
  }

  /** Starts the broker. `changes` to its configuration also hold for later starts. */
  async start(changes: Partial<BrokerConfigValues> = {}): Promise<Broker> {
    this.values = { ...this.values, ...changes }
    this.servers.nodeStarts(this)
    const broker = this.boot()
    this.isCut = false
    if (this.noticesCuts) {
      broker.onRestartNeeded(() => {
        this.isCut = true
      })
    }
    this.ports = await this.servers.settle(broker.start())
    return broker
  }

  /** Creates a new process on the machine, with a broker that the caller has to start. */
  boot(log: Logger = this.servers.log): Broker {
    const { fitsVolume, machine } = this
    const { keepsHistory, watchesDisk } = this.servers
    const env = this.simHost.boot()
    this.env = env
    this.broker = new Broker(BrokerConfig.of(this.values), {
      env,
      log,
      machine,
      keepsHistory,
      fitsVolume,
      watchesDisk,
    })
    return this.broker
  }

  /** Like `boot`, for a member in dLegerWitnesses. */
  bootWitness(failed: (error: Error) => void, log: Logger = this.servers.log): Witness {
    this.env = this.simHost.boot()
    const { watchesDisk } = this.servers
    return new Witness(BrokerConfig.of(this.values), { env: this.env, log, failed, watchesDisk })
  }

  stop(graceMs = 5000): Promise<void> {
    return this.servers.settle(this.broker!.stop(graceMs))
  }

  kill(): void {
    this.simHost.kill()
  }
}

export function nameServerHost(number: number): string {
  return `10.0.1.${number}`
}

export function brokerHost(number: number): string {
  return `10.0.0.${number}`
}
