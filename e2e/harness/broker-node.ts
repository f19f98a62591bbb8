// A broker with a fixed name, fixed ports and a fixed folder. While it is stopped, its role and its product can change:
// a slave can become the master, and Apache's broker can open a store of Apogee's.
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { startApacheBroker, startApacheBroker4 } from './apache.ts'
import { untilBooted } from './apogee.ts'
import { apogeeBin } from './builds.ts'
import { freePorts, RunningProcess } from './processes.ts'
import { ServerProcess } from './server.ts'
import { type BrokerConf, commonBrokerConf, type TargetKind, writeConf } from './target.ts'

export type BrokerRole = 'ASYNC_MASTER' | 'SYNC_MASTER' | 'SLAVE'

/** An address of this machine, for example in a network namespace. */
export interface Host {
  readonly address: string
  /** The prefix that runs a command at this address. */
  readonly command: readonly string[]
}

export interface BrokerNodeOptions {
  kind: TargetKind
  /** Folder for the configuration, the store and the logs of this node. */
  dir: string
  /** Value of brokerName, which a master and its slaves share. */
  brokerName: string
  brokerId: number
  role: BrokerRole
  namesrvAddr: string
  /** Identifies the node in messages and in a Raft group. The default is derived from brokerName and brokerId. */
  name?: string
  /** Additions to the configuration that all brokers of these tests have. */
  conf?: BrokerConf
  /** Omits the configuration that all brokers of these tests have. */
  usesProductDefaults?: boolean
  /** The default is `store` in `dir`. */
  storeDir?: string
  /** The only address on which the broker listens. */
  host?: Host
  /** The default is a free port. */
  port?: number
  /** Fixed heap of Apache's broker. By default its heap grows up to 1g. */
  fixedHeap?: string
}

/** Apache's broker needs a long time to end its threads. */
const STOP_TIMEOUT_MS = 60_000
/** Apogee's defaults. Without slaveReadEnable, Apache's slave does not answer clients. */
const APACHE_CONF: BrokerConf = { slaveReadEnable: true, inSyncReplicas: 2 }

export class BrokerNode extends ServerProcess {
  kind: TargetKind
  brokerId: number
  role: BrokerRole
  conf: BrokerConf
  namesrvAddr: string
  host: Host | undefined
  /** The script and the arguments that start Apogee's broker, without `-c`. */
  command: string[] = [apogeeBin, 'broker']
  /** The Apache RocketMQ release to start when `kind` is `apache`. */
  apacheVersion: '4.9' | '5.5' = '5.5'
  readonly name: string
  readonly brokerName: string
  readonly dir: string
  readonly storeDir: string
  /** The client port. The two ports below it and the two above it are reserved too. */
  readonly port: number
  private readonly usesProductDefaults: boolean
  private readonly fixedHeap: string | undefined

  private constructor(options: BrokerNodeOptions, port: number) {
    super()
    this.kind = options.kind
    this.dir = options.dir
    this.brokerName = options.brokerName
    this.brokerId = options.brokerId
    this.name = options.name ?? `${options.brokerName} ${options.brokerId}`
    this.role = options.role
    this.conf = options.conf ?? {}
    this.usesProductDefaults = options.usesProductDefaults ?? false
    this.storeDir = options.storeDir ?? join(options.dir, 'store')
    this.namesrvAddr = options.namesrvAddr
    this.host = options.host
    this.fixedHeap = options.fixedHeap
    this.port = port
  }

  /** Reserves the ports and does not start anything. */
  static async place(options: BrokerNodeOptions): Promise<BrokerNode> {
    mkdirSync(options.dir, { recursive: true })
    return new BrokerNode(options, options.port ?? (await freePorts(5)) + 2)
  }

  get address(): string {
    return this.addressOf(this.port)
  }

  /** The address for replication: to slaves, or within a Raft group. */
  get haAddress(): string {
    return this.addressOf(this.port + 1)
  }

  get logDir(): string {
    return join(this.storeDir, 'commitlog')
  }

  /** The standard output and standard error of all starts. */
  get outputFile(): string {
    return join(this.dir, 'logs', 'broker.out')
  }

  /** Changes settings for the next start. */
  set(conf: BrokerConf): void {
    this.conf = { ...this.conf, ...conf }
  }

  /** Writes the configuration for Apogee's broker, and returns the path of the file. */
  writeConf(): string {
    return writeConf(this.dir, 'broker.conf', this.wholeConf())
  }

  override async start(): Promise<void> {
    if (this.isRunning) throw new Error(`${this.name} is running`)
    await super.start()
  }

  /** Kills the broker and deletes its store. */
  async loseDisk(): Promise<void> {
    await this.kill()
    rmSync(this.storeDir, { recursive: true })
  }

  protected override async launch(): Promise<RunningProcess> {
    if (this.kind === 'apache') {
      const conf = { ...APACHE_CONF, ...this.wholeConf() }
      if (this.apacheVersion === '4.9') return await startApacheBroker4(this.dir, conf)
      return await startApacheBroker(this.dir, conf, this.fixedHeap, this.host?.command)
    }
    const prefix = this.host?.command ?? []
    const [command, ...args] = [...prefix, process.execPath, ...this.command]
    const running = new RunningProcess({
      name: this.name,
      command: command!,
      args: [...args, '-c', this.writeConf()],
      cwd: this.dir,
      logFile: this.outputFile,
    })
    return await untilBooted(running)
  }

  /** Apogee's broker must end with exit code 0. */
  protected override async end(running: RunningProcess): Promise<void> {
    const exit = await running.stop(STOP_TIMEOUT_MS)
    const clean = this.kind === 'apache' ? exit.signal !== 'SIGKILL' : exit.code === 0
    if (!clean) throw new Error(`${this.name} ended with ${exit.code ?? exit.signal}`)
  }

  private addressOf(port: number): string {
    return `${this.host?.address ?? '127.0.0.1'}:${port}`
  }

  private wholeConf(): BrokerConf {
    const { brokerName, brokerId, dir, namesrvAddr, port, storeDir } = this
    const ip = this.host?.address
    const hosts = ip === undefined ? {} : { brokerIP1: ip, brokerIP2: ip, bindAddress: ip }
    const identity = { brokerName, brokerId, brokerRole: this.role }
    const brokerConf = { ...identity, ...hosts, ...this.conf, namesrvAddr }
    if (this.usesProductDefaults) {
      return { listenPort: port, haListenPort: port + 1, storePathRootDir: storeDir, ...brokerConf }
    }
    return commonBrokerConf({ dir, brokerConf }, { namesrv: 0, broker: port }, storeDir)
  }
}
