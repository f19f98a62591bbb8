// A cluster with access control and certificates: two NameServers, a Raft group, a master and slave, and a single master.
import { equal, ok } from 'node:assert/strict'
import { mkdirSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TlsIdentity } from '@apogee/env'
import { selfSignedIdentity } from 'apogee/testing'
import { ADMIN, accessConf } from '../access/conf.ts'
import { sendWhole } from '../cluster/one-send.ts'
import { MemoryVolume } from '../faults/volume.ts'
import { apogeeCommand, startApogeeBrokerIn, startApogeeProcess } from '../harness/apogee.ts'
import { endAllProcesses, freePorts, type RunningProcess } from '../harness/processes.ts'
import { codes, createTopic, type Fields, RawClient } from '../harness/raw-client.ts'
import { pullFields } from '../harness/read-queue.ts'
import { type BrokerConf, writeConf, writeNamesrvConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { WAIT_MS } from './prometheus.ts'
import { PAGE } from './rule-file.ts'

const HOUR_MS = 3_600_000
/** The single master has messages of this age, which expire in an hour. */
const OLD_MS = 71 * HOUR_MS
/** The number of these messages in the topic `old`. They fill the first file of the commit log. */
export const OLD_MESSAGES = 10
export const OLD_FILE_SIZE = 65_536
export const OLD_BODY: string = 'o'.repeat(6000)
/** The ports of one server: HTTP, VIP channel, Raft, clients, replication and the stable address. */
const PORTS = 6

export interface WatchedServer {
  readonly running: RunningProcess
  readonly dir: string
  readonly address: string
  /** The address of its HTTP port, which is its label `instance`. */
  readonly instance: string
}

type Name = 'namesrv1' | 'namesrv2' | 'n0' | 'n1' | 'n2' | 'master' | 'slave' | 'single'
const NAMES: readonly Name[] = [
  'namesrv1',
  'namesrv2',
  'n0',
  'n1',
  'n2',
  'master',
  'slave',
  'single',
]

export class WatchedCluster {
  readonly servers = {} as Record<Name, WatchedServer>
  readonly dir: string
  /** The volume of the single master, which faults fill. */
  readonly smallVolume: MemoryVolume
  /** The other stores are in memory too, so that a full or slow disk of the machine raises no alert. */
  private readonly volume: MemoryVolume
  private readonly firstPort: number
  private readonly clients = new Map<string, Promise<RawClient>>()
  readonly identity: TlsIdentity = selfSignedIdentity()
  /** A certificate that has a week left. Prometheus trusts it too. */
  readonly oldIdentity: TlsIdentity = selfSignedIdentity(Date.now() - 358 * 24 * HOUR_MS)

  private constructor(dir: string, volumes: [MemoryVolume, MemoryVolume], firstPort: number) {
    this.dir = dir
    this.volume = volumes[0]
    this.smallVolume = volumes[1]
    this.firstPort = firstPort
  }

  static async create(dir: string): Promise<WatchedCluster> {
    const volumes = await Promise.all([MemoryVolume.create(1024), MemoryVolume.create(64)])
    return new WatchedCluster(dir, volumes, await freePorts(NAMES.length * PORTS))
  }

  /** Starts the servers, and prepares `dir` for Prometheus as the page says. */
  async start(): Promise<void> {
    await Promise.all([this.namesrv('namesrv1'), this.namesrv('namesrv2'), this.writeOldStore()])
    const members = ['n0', 'n1', 'n2'] as const
    const dLegerPeers = members.map((id) => `${id}-127.0.0.1:${this.port(id) - 1}`).join(';')
    const raft = {
      brokerName: 'raft',
      enableDLegerCommitLog: true,
      dLegerPeers,
      dLegerClientAddress: `127.0.0.1:${this.port('n0') + 2}`,
    }
    // The slave is out of sync after few messages, and stays connected while it hangs.
    const pair = { brokerName: 'pair', haMaxGapNotInSync: 65_536, haHousekeepingInterval: 600_000 }
    await Promise.all([
      ...members.map((id) =>
        this.broker(id, { ...raft, dLegerSelfId: id, dLegerClientPort: this.port(id) + 2 }),
      ),
      this.broker('master', pair),
      this.broker('slave', { ...pair, brokerRole: 'SLAVE', brokerId: 1 }),
      this.broker('single', this.singleConf()),
    ])
    for (const { instance } of Object.values(this.servers)) {
      const isReady = async (): Promise<boolean> => (await fetch(`http://${instance}/readyz`)).ok
      await until(`${instance} is ready`, WAIT_MS, isReady)
    }
    writeFileSync(
      join(this.dir, 'apogee-ca.pem'),
      [this.identity.cert, this.oldIdentity.cert].join(''),
    )
    writeFileSync(join(this.dir, 'apogee-password'), 'password-of-prometheus\n')
    const [, grant] = /^ {4}apogee (access grant .+)$/m.exec(PAGE) ?? []
    ok(grant !== undefined, 'the page does not make a user')
    await this.command(grant.replaceAll("'", '').replace('/etc/prometheus', this.dir).split(/ +/))
    for (const name of ['master', 'single'] as const) {
      await (await this.client(this.servers[name])).createTopic('orders', 1)
    }
    for (const groupName of ['billing', 'stopped']) {
      await this.ask(this.servers.single, codes.createGroup, {}, JSON.stringify({ groupName }))
    }
  }

  /** Runs the command line as the administrator. */
  command(words: readonly string[]): Promise<string> {
    const keys = { APOGEE_ACCESS_KEY: ADMIN.accessKey, APOGEE_SECRET_KEY: ADMIN.secretKey }
    return apogeeCommand([...words, '-n', this.servers.namesrv1.address], {
      ...keys,
      HOME: this.dir,
    })
  }

  /** Sends a request as the administrator. Rejects unless it succeeds. */
  async ask(server: WatchedServer, code: number, fields: Fields, body = ''): Promise<Fields> {
    const answer = await (await this.client(server)).request(code, fields, Buffer.from(body))
    equal(answer.code, 0, `request ${code}: ${answer.remark}`)
    return answer.fields
  }

  /** Sends a message to queue 0. `more` has further fields of SEND_MESSAGE_V2. */
  send(server: WatchedServer, topic: string, body: string, more: Fields = {}): Promise<Fields> {
    const fields = { a: 'shop', b: topic, c: 'TBW102', d: 1, e: 0, f: 0, g: Date.now(), h: 0 }
    return this.ask(server, codes.sendMessageV2, { ...fields, ...more }, body)
  }

  pull(server: WatchedServer, group: string, topic: string, offset: number): Promise<Fields> {
    return this.ask(server, codes.pullMessage, pullFields({ group, topic, queueId: 0 }, offset))
  }

  commit(server: WatchedServer, group: string, topic: string, offset: number): Promise<Fields> {
    const fields = { consumerGroup: group, topic, queueId: 0, commitOffset: offset }
    return this.ask(server, codes.updateConsumerOffset, fields)
  }

  /** The store directory of any broker but the single master. */
  storeOf(name: Name): string {
    return join(this.volume.path, name)
  }

  async dispose(): Promise<void> {
    await endAllProcesses()
    await Promise.all([this.volume.dispose(), this.smallVolume.dispose()])
  }

  private client({ address }: WatchedServer): Promise<RawClient> {
    const connect = async (): Promise<RawClient> =>
      Object.assign(await RawClient.connect(address), { keys: ADMIN })
    if (!this.clients.has(address)) this.clients.set(address, connect())
    return this.clients.get(address)!
  }

  private port(name: Name): number {
    return this.firstPort + NAMES.indexOf(name) * PORTS + 3
  }

  namesrv(name: Name): Promise<void> {
    const conf = writeNamesrvConf(join(this.dir, name), {
      ...accessConf,
      listenPort: this.port(name),
    })
    return this.launch(name, 'namesrv', conf)
  }

  private broker(name: Name, own: BrokerConf): Promise<void> {
    const namesrvAddr = `127.0.0.1:${this.port('namesrv1')};127.0.0.1:${this.port('namesrv2')}`
    const conf = { ...this.brokerConf(name), ...accessConf, namesrvAddr, ...own }
    return this.launch(name, 'broker', writeConf(join(this.dir, name), 'broker.conf', conf))
  }

  private brokerConf(name: Name): BrokerConf {
    return {
      brokerIP1: '127.0.0.1',
      listenPort: this.port(name),
      storePathRootDir: this.storeOf(name),
      mappedFileSizeCommitLog: 16 << 20,
      registerNameServerPeriod: 10_000,
    }
  }

  private singleConf(): BrokerConf {
    return {
      brokerName: 'single',
      storePathRootDir: join(this.smallVolume.path, 'store'),
      flushDiskType: 'SYNC_FLUSH',
      mappedFileSizeCommitLog: OLD_FILE_SIZE,
      mappedFileSizeConsumeQueue: 60_000,
      maxHashSlotNum: 50_000,
      maxIndexNum: 200_000,
      cleanResourceInterval: 500,
      deleteWhen: Array.from({ length: 24 }, (_, hour) => String(hour).padStart(2, '0')).join(';'),
    }
  }

  private async launch(name: Name, command: 'namesrv' | 'broker', conf: string): Promise<void> {
    const dir = join(this.dir, name)
    const [cert, key] = [join(dir, 'server.pem'), join(dir, 'server.key')]
    mkdirSync(dir, { recursive: true })
    writeFileSync(cert, this.identity.cert)
    writeFileSync(key, this.identity.key, { mode: 0o600 })
    const httpPort = this.port(name) - 3
    const args = ['-c', conf, '--http-port', String(httpPort), '--tls-cert', cert, '--tls-key', key]
    const { running } = await startApogeeProcess(command, args, dir)
    const address = `127.0.0.1:${this.port(name)}`
    this.servers[name] = { running, dir, address, instance: `127.0.0.1:${httpPort}` }
  }

  /** Runs the single master with a clock that is three days behind, and dates its files accordingly. */
  private async writeOldStore(): Promise<void> {
    const conf = { ...this.brokerConf('single'), ...this.singleConf() }
    const clock = `const now=Date.now;Date.now=()=>now()-${OLD_MS}`
    const inside = [
      'env',
      `NODE_OPTIONS=--import=data:text/javascript,${encodeURIComponent(clock)}`,
    ]
    // No NameServer listens on the Raft port that this broker does not use.
    const nowhere = `127.0.0.1:${this.port('single') - 1}`
    const { running } = await startApogeeBrokerIn(inside, join(this.dir, 'past'), conf, nowhere)
    const address = `127.0.0.1:${this.port('single')}`
    for (const topic of ['old', 'later']) await createTopic(address, topic, 1)
    for (let i = 0; i < 4 * OLD_MESSAGES; i++) {
      const { code, remark } = await sendWhole(
        address,
        i < OLD_MESSAGES ? 'old' : 'later',
        OLD_BODY,
      )
      equal(code, 0, remark)
    }
    await running.stop()
    const store = join(this.smallVolume.path, 'store')
    const past = new Date(Date.now() - OLD_MS)
    const [first = ''] = readdirSync(join(store, 'commitlog')).sort()
    utimesSync(join(store, 'commitlog', first), past, past)
    // Without the saved ages, the broker goes by the dates of the files. It would restore them from apogee.tables.
    for (const name of ['config/fileAges.json', 'config/fileAges.json.bak', 'apogee.tables'])
      rmSync(join(store, name), { force: true })
  }
}
