import { type Broker, StoppedApacheStore } from '@apogee/broker'
import { type KVTable, RequestCode } from '@apogee/protocol'
import { Admin } from '../admin.ts'
import { examine } from '../diagnosis/doctor/examine.ts'
import {
  checkMigration,
  type MigrationDeps,
  type MigrationReport,
} from '../diagnosis/migration/check-migration.ts'
import { AdminTransport } from '../transport/admin-transport.ts'
import { AdminWorld, BROKER_1, BROKER_2, NAMESRV } from './admin-world.ts'

const COPY_NAMESRV = '10.0.1.2:9876'

/** A master with a slave. Tests can alter what they report, to make them look like Apache brokers or like a copy. */
export class MigrationWorld extends AdminWorld {
  readonly apache: Set<string> = new Set([BROKER_1, BROKER_2])
  /** Replaces runtime statistics of the second broker. */
  readonly reported: Map<string, string> = new Map()
  /** Replaces settings of each broker. */
  readonly settings: Record<string, Record<string, string>> = {}
  readonly codes: number[] = []
  master!: Broker
  slave!: Broker

  static async pair(): Promise<MigrationWorld> {
    const world = new MigrationWorld(1, {
      haAllowedPeers: '10.0.0.0/24',
      messageDelayLevel: '20s 1h',
      mappedFileSizeCommitLog: 1 << 20,
    })
    world.intercept(world.admin)
    await world.startNameServer()
    world.master = await world.startBroker(1)
    world.slave = await world.startBroker(2, {
      brokerName: 'broker-1',
      brokerRole: 'SLAVE',
      brokerId: 1,
    })
    await world.topic('orders', 1)
    await world.send('orders', 5)
    await world.commit('billing', 2)
    return world
  }

  async commit(group: string, offset: number, admin: Admin = this.admin): Promise<void> {
    await this.settle(admin.groups.create(group))
    const queue = await this.settle(admin.offsets.queue('orders', 'broker-1', 0))
    await this.settle(admin.offsets.commit(group, queue, offset))
  }

  async sendWith(properties: Record<string, string>, bytes = 1, topic = 'orders'): Promise<void> {
    const message = {
      topic,
      body: Buffer.alloc(bytes),
      properties: new Map(Object.entries(properties)),
    }
    await this.settle(
      this.admin.messages.send(message, { address: BROKER_1, brokerName: 'broker-1', queueId: 0 }),
    )
  }

  /** Deletes all but the last log file of the second broker. */
  async expireFiles(): Promise<void> {
    const [{ brokers }, where] = [this.admin, { brokerAddr: BROKER_2 }]
    await this.settle(brokers.setConfig(where, new Map([['fileReservedTime', '1']])))
    this.world.clock.jumpWall(7_200_000)
    await this.settle(brokers.deleteExpiredCommitLog(where))
  }

  /** Stops the master, and returns its store. */
  async stopMaster(): Promise<StoppedApacheStore> {
    await this.settle(this.master.stop(5_000))
    this.machineAt(BROKER_1).kill()
    const { disk } = this.machineAt(BROKER_1).boot()
    return new StoppedApacheStore(this.master.config, new Map(), disk)
  }

  /** Turns the slave into an isolated copy. */
  async takeCopy(): Promise<Admin> {
    await this.pass(12_000)
    this.reported.set('rehearsalCopyTimestamp', String(this.deps.now()))
    this.apache.delete(BROKER_2)
    await this.settle(this.slave.stop(5_000))
    this.machineAt(BROKER_2).kill()
    await this.startNameServer(2)
    await this.startBroker(2, { brokerName: 'broker-1', namesrvAddr: COPY_NAMESRV })
    await this.pass(5_000)
    return this.intercept(
      Admin.connect({ namesrvAddrs: [COPY_NAMESRV] }, this.machine('10.0.2.2').boot()),
    )
  }

  get deps(): MigrationDeps {
    const { admin } = this
    const now = (): number => admin.transport.clock.wallMs()
    return {
      admin,
      now,
      nameservers: [NAMESRV],
      timeoutMs: 3_000,
      ownHosts: [],
      connection: ['-n', 'a:1;b:1'],
      judgeSettings: () => [],
    }
  }

  /** `failed` has a line for each check that does not pass. */
  async check(more: Partial<MigrationDeps> = {}): Promise<MigrationReport & { failed: string }> {
    const report = await this.settle(checkMigration({ ...this.deps, ...more }), 300_000)
    const failed = report.checks.filter(
      ({ status }) => status === 'problem' || status === 'skipped',
    )
    return { ...report, failed: failed.map(({ id, message }) => `${id}: ${message}`).join('\n') }
  }

  async replicaLog(): Promise<string> {
    const checks = (await this.settle(examine(this.deps))).filter(({ id }) => id === 'replica-log')
    return checks.map(({ message, status }) => `${status}: ${message}`).join('\n')
  }

  private intercept(admin: Admin): Admin {
    const { apache, codes, reported, settings } = this
    const own = AdminTransport.prototype
    admin.transport.invoke = async function (address, request, timeoutMs) {
      codes.push(request.code)
      const response = await own.invoke.call(this, address, request, timeoutMs)
      if (request.code !== RequestCode.GET_BROKER_CONFIG) return response
      const lines = Object.entries(settings[address] ?? {}).map((entry) => entry.join('='))
      return { ...response, body: Buffer.from([String(response.body), ...lines].join('\n')) }
    }
    admin.transport.callBody = async function (address, request, codec) {
      const body = await this.decode(codec, (await this.call(address, request)).body, address)
      if (request.code !== RequestCode.GET_BROKER_RUNTIME_INFO) return body
      const { table } = body as KVTable
      if (apache.has(address)) table.delete('apogeeHaVersion')
      if (address === BROKER_2) for (const [key, value] of reported) table.set(key, value)
      return body
    }
    return admin
  }
}
