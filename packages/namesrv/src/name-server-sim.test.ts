import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import type { Env } from '@apogee/env'
import { drainPromises, SimWorld } from '@apogee/env/sim'
import { encodeRegisterBrokerBody, RequestCode } from '@apogee/protocol'
import { RemotingClient, type Response } from '@apogee/remoting'
import { NameServer } from './name-server.ts'
import { brokerBody, registerFields } from './testing/broker-body.ts'

const log = silentLogger
const NAMESRV = '10.0.0.1'
const ADDRESS = `${NAMESRV}:9876`
const CONFIG = { bindAddress: NAMESRV, kvConfigPath: '/var/namesrv/kvConfig.json' }

/** A NameServer, a broker and a client, each on a machine of its own. */
class Cluster {
  readonly world: SimWorld
  /** The infos and warnings of the NameServer. */
  private readonly lines: Record<string, unknown>[] = []
  private readonly client: RemotingClient

  constructor(seed: number) {
    this.world = new SimWorld(seed)
    this.client = new RemotingClient({}, { env: this.world.host('10.0.0.9').boot(), log })
  }

  /** Lets time pass until the work is done. */
  finish<T>(work: Promise<T>): Promise<T> {
    return this.world.clock.settle(work, drainPromises, 10_000)
  }

  pass(ms: number): Promise<void> {
    return this.world.clock.runForAsync(ms, drainPromises)
  }

  async startNameServer(): Promise<void> {
    const record = (fields: object): void => void this.lines.push({ ...fields })
    const env = this.world.host(NAMESRV).boot()
    const server = new NameServer(CONFIG, { env, log: { ...log, info: record, warn: record } })
    await this.finish(server.start())
  }

  /** Starts a broker and registers it. The result registers it once more. */
  async startBroker(more: Record<string, string> = {}): Promise<() => Promise<Response>> {
    const env: Env = this.world.host('10.0.0.2').boot()
    const broker = new RemotingClient({}, { env, log })
    const fields = new Map(Object.entries(registerFields('a', '10.0.0.2:10911', more)))
    const body = encodeRegisterBrokerBody(brokerBody(['T1', 'T2']), false)
    const request = { code: RequestCode.REGISTER_BROKER, fields, body }
    const register = (): Promise<Response> => broker.invoke(ADDRESS, request, 3_000)
    equal((await this.finish(register())).code, 0)
    return register
  }

  ask(code: number, fields: Record<string, string>): Promise<Response> {
    const request = { code, fields: new Map(Object.entries(fields)) }
    return this.finish(this.client.invoke(ADDRESS, request, 3_000))
  }

  logged(event: string): Record<string, unknown>[] {
    return this.lines.filter((line) => line['event'] === event)
  }

  /** Registers a broker of the name `a` over the connection of the client. */
  async register(brokerAddr: string, brokerId: number): Promise<void> {
    const fields = new Map(
      Object.entries(registerFields('a', brokerAddr, { brokerId: `${brokerId}` })),
    )
    const body = encodeRegisterBrokerBody(brokerBody(['T1', 'T2']), false)
    const request = { code: RequestCode.REGISTER_BROKER, fields, body }
    equal((await this.finish(this.client.invoke(ADDRESS, request, 3_000))).code, 0)
  }

  async hasRoute(): Promise<boolean> {
    const { code } = await this.ask(RequestCode.GET_ROUTEINFO_BY_TOPIC, { topic: 'T1' })
    ok(code === 0 || code === 17, `${code}`)
    return code === 0
  }
}

test('a killed broker is out of the routes at once', async () => {
  const cluster = new Cluster(1)
  await cluster.startNameServer()
  await cluster.startBroker()
  ok(await cluster.hasRoute())
  cluster.world.host('10.0.0.2').kill()
  await cluster.pass(100)
  equal(await cluster.hasRoute(), false)
})

test('a broker that hangs is out of the routes after its own timeout, by the next scan', async () => {
  const cluster = new Cluster(2)
  await cluster.startNameServer()
  await cluster.startBroker({ heartbeatTimeoutMillis: '30000' })
  cluster.world.host('10.0.0.2').pause()
  await cluster.pass(29_000)
  ok(await cluster.hasRoute())
  await cluster.pass(7_000)
  equal(await cluster.hasRoute(), false)
})

test('a NameServer that loses power comes back without routes and with its KV config', async () => {
  const cluster = new Cluster(3)
  await cluster.startNameServer()
  await cluster.startBroker()
  const put = { namespace: 'ORDER_TOPIC_CONFIG', key: 'T1', value: 'a:4' }
  equal((await cluster.ask(RequestCode.PUT_KV_CONFIG, put)).code, 0)
  cluster.world.host(NAMESRV).cutPower({ keep: 0, keepNames: 0 })
  await rejects(cluster.hasRoute(), { code: 'REMOTING_TIMEOUT' })
  await cluster.startNameServer()
  // The machine that is back resets the connection that it knows nothing of.
  await rejects(cluster.hasRoute(), { code: 'REMOTING_CLOSED' })
  equal(await cluster.hasRoute(), false)
  const found = await cluster.ask(RequestCode.GET_KV_CONFIG, put)
  equal(found.fields.get('value'), 'a:4')
  await cluster.startBroker()
  ok(await cluster.hasRoute())
})

test('a NameServer that has stood still for minutes reads what brokers have sent before it gives them up', async () => {
  const cluster = new Cluster(4)
  await cluster.startNameServer()
  const register = await cluster.startBroker()
  const nameServer = cluster.world.host(NAMESRV)
  nameServer.pause()
  for (let period = 0; period < 5; period++) {
    await cluster.pass(27_000)
    await rejects(cluster.finish(register()), { code: 'REMOTING_TIMEOUT' })
  }
  nameServer.resume()
  for (let second = 0; second < 10; second++) {
    await cluster.pass(1_000)
    ok(await cluster.hasRoute(), `${second}`)
  }
  // The broker does not register again: its time is over two minutes after the registration that was read last.
  await cluster.pass(130_000)
  equal(await cluster.hasRoute(), false)
})

test('each change of the master is logged once, also after the name had no broker', async () => {
  const cluster = new Cluster(1)
  await cluster.startNameServer()
  const [one, two, three] = ['10.0.0.2:10911', '10.0.0.3:10911', '10.0.0.4:10911']
  await cluster.register(one, 0)
  await cluster.register(two, 1)
  await cluster.register(one, 0)
  await cluster.register(two, 0)
  await cluster.register(two, 0)
  await cluster.ask(RequestCode.UNREGISTER_BROKER, registerFields('a', two))
  equal(await cluster.hasRoute(), false)
  await cluster.register(three, 0)
  const event = 'broker_master_changed'
  deepEqual(cluster.logged(event), [
    { event, brokerName: 'a', brokerAddr: two, previousAddr: one },
    { event, brokerName: 'a', brokerAddr: three, previousAddr: two },
  ])
})

test('a slave that becomes the first master of its name is logged', async () => {
  const cluster = new Cluster(1)
  await cluster.startNameServer()
  await cluster.register('10.0.0.2:10911', 1)
  await cluster.register('10.0.0.2:10911', 0)
  deepEqual(
    cluster.logged('broker_master_changed').map((line) => line['previousAddr']),
    [null],
  )
})

test('a request code that is not served is refused each time and logged once', async () => {
  const cluster = new Cluster(1)
  await cluster.startNameServer()
  for (let i = 0; i < 2; i++) equal((await cluster.ask(RequestCode.HEART_BEAT, {})).code, 3)
  deepEqual(
    cluster.logged('request_code_unsupported').map((line) => line['request']),
    ['HEART_BEAT'],
  )
})
