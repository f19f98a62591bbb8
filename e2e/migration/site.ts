// A NameServer and one replica set, whose servers keep their addresses and files when they change products.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectAdmin } from '@apogee/admin'
import {
  apache,
  startApacheBroker,
  startApacheBroker4,
  startApacheNamesrv,
  startApacheNamesrv4,
} from '../harness/apache.ts'
import { apogeeCommand, startApogeeBroker, startApogeeProcess } from '../harness/apogee.ts'
import { logRange } from '../harness/broker-facts.ts'
import { freePorts, type RunningProcess, temporaryFolder } from '../harness/processes.ts'
import { waitForRoute } from '../harness/raw-client.ts'
import { type BrokerConf, commonBrokerConf, type TargetKind, writeConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'

export const APACHE_VERSIONS = ['4.9', '5.5'] as const
export type ApacheVersion = (typeof APACHE_VERSIONS)[number]
export const BROKER_NAME = 'orders-a'
export const STEP_MS = 120_000

export interface Member {
  readonly id: string
  /** Contains broker.conf, which each start writes from `conf`. */
  readonly dir: string
  readonly address: string
  conf: BrokerConf
  running?: RunningProcess
}

export class Site {
  readonly version: ApacheVersion
  readonly dir: string = temporaryFolder('migration')
  readonly namesrvAddr: string
  readonly members: Member[] = []
  private readonly namesrvPort: number
  private namesrv: RunningProcess | undefined

  private constructor(version: ApacheVersion, namesrvPort: number) {
    this.version = version
    this.namesrvPort = namesrvPort
    this.namesrvAddr = `127.0.0.1:${namesrvPort}`
  }

  /** Starts an Apache NameServer, and reserves a directory and ports for a broker with each configuration. */
  static async create(version: ApacheVersion, confs: readonly BrokerConf[]): Promise<Site> {
    const site = new Site(version, await freePorts(1))
    for (const conf of confs) await site.add(conf)
    site.namesrv = await site.startNamesrv('apache')
    return site
  }

  /** Reserves a directory and ports for another broker. */
  async add(own: BrokerConf): Promise<Member> {
    const brokerConf = {
      brokerName: BROKER_NAME,
      namesrvAddr: this.namesrvAddr,
      grpcServerPort: -1,
      // Apache's default, on which the duration of its shutdown depends.
      reviveQueueNum: 8,
      ...own,
    }
    const id = `n${this.members.length}`
    const dir = join(this.dir, id)
    const ports = { namesrv: this.namesrvPort, broker: (await freePorts(8)) + 2 }
    const conf = commonBrokerConf({ dir, brokerConf }, ports, join(dir, 'store'))
    const member = { id, dir, address: `127.0.0.1:${ports.broker}`, conf }
    this.members.push(member)
    return member
  }

  /** Runs an `apogee` command against the cluster. Rejects unless it exits with 0. */
  async command(...words: string[]): Promise<string> {
    return await apogeeCommand([...words, '-n', this.namesrvAddr])
  }

  /** Runs `apogee migrate check`, with a timeout that suits a busy machine. */
  async check(...flags: string[]): Promise<string> {
    return await this.command('migrate', 'check', '--timeout', '10s', ...flags)
  }

  /** Checks the configuration for the member's next start. */
  async configure(member: Member, conf: BrokerConf): Promise<void> {
    member.conf = this.version === '4.9' ? { ...conf, transactionOpBatchInterval: 0 } : conf
    const file = writeConf(member.dir, 'apogee-broker.conf', member.conf)
    await apogeeCommand(['config', 'check', file])
    await this.check('--new-config', file)
  }

  async start(member: Member, kind: TargetKind): Promise<void> {
    const { conf, dir } = member
    const startApache = this.version === '4.9' ? startApacheBroker4 : startApacheBroker
    member.running =
      kind === 'apache'
        ? await startApache(dir, conf)
        : (await startApogeeBroker(dir, conf, this.namesrvAddr)).running
  }

  /** Follows "Stopping RocketMQ 5 quickly" in the manual. Stop the master next. */
  async prepareStop(): Promise<void> {
    if (this.version === '4.9') return
    const { address, dir } = await this.master()
    const file = join(dir, 'broker.conf')
    const saved = readFileSync(file)
    await this.command('broker', 'set-config', 'reviveInterval', '20000', '-b', address, '--yes')
    await sleep(30_000)
    await this.command('broker', 'set-config', 'reviveInterval', '1000', '-b', address, '--yes')
    writeFileSync(file, saved)
  }

  /** Sends SIGTERM, and waits for the exit. */
  async stop(member: Member): Promise<void> {
    await apache.stop(member.running!)
  }

  async replace(member: Member, kind: TargetKind): Promise<void> {
    await this.stop(member)
    await this.start(member, kind)
  }

  async replaceNamesrv(kind: TargetKind): Promise<void> {
    await this.namesrv!.stop(STEP_MS)
    this.namesrv = await this.startNamesrv(kind)
    await waitForRoute(this.namesrvAddr, BROKER_NAME, STEP_MS)
  }

  /** Waits until a member is registered with ID 0. */
  async master(): Promise<Member> {
    await using admin = await connectAdmin({ nameservers: [this.namesrvAddr] })
    let master: Member | undefined
    await until('a master is registered', STEP_MS, async () => {
      const { address } = await admin.cluster.master(BROKER_NAME)
      master = this.members.find((member) => member.address === address)
      return master !== undefined
    })
    return master!
  }

  /** Waits until every running member has the log that the master has now. */
  async replicated(): Promise<void> {
    const master = await this.master()
    let max = 0
    // Apache 4.9 fails this request until it has taken its first sample of statistics.
    await until('the master reports its log', STEP_MS, async () => {
      max = (await logRange(master.address)).max
      return true
    })
    for (const { address, id, running } of this.members) {
      if (running?.running !== true) continue
      await until(`${id} catches up`, STEP_MS, async () => (await logRange(address)).max >= max)
    }
  }

  private async startNamesrv(kind: TargetKind): Promise<RunningProcess> {
    const dir = join(this.dir, 'namesrv')
    if (kind === 'apogee')
      return (await startApogeeProcess('namesrv', ['-c', join(dir, 'namesrv.conf')], dir)).running
    if (this.version === '4.9') return await startApacheNamesrv4(dir, this.namesrvPort)
    const controllerAddr = this.members[0]?.conf['controllerAddr']
    const controller = {
      enableControllerInNamesrv: true,
      controllerDLegerGroup: 'controllers',
      controllerDLegerPeers: `n0-${controllerAddr}`,
      controllerDLegerSelfId: 'n0',
      controllerStorePath: join(dir, 'controller'),
    }
    return await startApacheNamesrv(dir, this.namesrvPort, controllerAddr ? controller : {})
  }
}
