// Asynchronous and one-way sends, which clients do not retry, while one of two masters is down.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { type Logger, silentLogger } from '@apogee/base'
import {
  type BrokerNode,
  credentialsFor,
  messagesOf,
  SECURED,
  sendRequest,
} from '@apogee/broker/testing'
import { LanguageCode, RequestCode, ResponseCode } from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import { named, PROXY, pullFrom, RelayWorld, sendTo } from './testing/relay-world.ts'

const MIB = 2 ** 20
const { SERVICE_NOT_AVAILABLE } = ResponseCode

async function connect(world: RelayWorld, client = world.client()): Promise<RemotingClient> {
  for (const name of ['broker-1', 'broker-2']) await world.call(client, sendTo(name, 'first'))
  await world.pass(500)
  return client
}

async function bodiesAt(
  world: RelayWorld,
  client: RemotingClient,
  name: string,
): Promise<string[]> {
  return messagesOf(await world.call(client, pullFrom(name)))
    .slice(1)
    .map(({ body }) => String(body))
}

function crash(node: BrokerNode): void {
  node.kill()
  node.simHost.boot()
}

for (const fault of ['crash', 'crash with a slave', 'hang'] as const) {
  test(`one-way sends reach their own master in order after a ${fault}`, async () => {
    const world = await new RelayWorld({ values: { haAllowedPeers: '10.0.0.0/24' } }).start(2)
    const master = world.nodes[0]!
    if (fault === 'crash with a slave')
      await world.addBroker({ brokerName: 'broker-1', brokerId: 1, brokerRole: 'SLAVE' })
    const client = await connect(world)
    if (fault === 'hang') master.simHost.pause()
    else crash(master)
    const bodies = Array.from({ length: 30 }, (_, index) => String(index))
    for (const body of bodies) {
      await world.pass(Number(body) > 20 ? 50 : 500)
      void client.oneway(PROXY, sendTo('broker-1', body))
      if (body !== '20') continue
      equal((await world.ask(client, sendTo('broker-1'))).code, SERVICE_NOT_AVAILABLE)
      if (fault === 'hang') master.simHost.resume()
      else {
        master.kill()
        await master.start()
      }
    }
    await world.pass(3000)
    deepEqual(await bodiesAt(world, client, 'broker-1'), bodies)
    deepEqual(await bodiesAt(world, client, 'broker-2'), [])
    equal(world.metric('kept_bytes'), 0)
  })
}

test('one-way sends are dropped and counted at the memory limit, on a disconnect, and after a minute', async (t) => {
  const world = new RelayWorld()
  const warn = t.mock.fn<Logger['warn']>()
  world.log = { ...silentLogger, warn }
  await world.start(2, { connectionMemoryMax: 32 * MIB })
  const [client, leaving] = [await connect(world), await connect(world)]
  world.nodes[0]!.simHost.pause()
  await world.pass(3000)
  void leaving.oneway(PROXY, sendTo('broker-1'))
  for (let count = 0; count < 5; count++) {
    void client.oneway(PROXY, sendTo('broker-1', Buffer.alloc(MIB)))
    await world.pass(200)
  }
  equal(world.metric('refusals_total'), 2)
  await world.settle(leaving.close())
  await world.pass(50_000)
  equal(world.metric('refusals_total'), 3)
  await world.pass(10_000)
  deepEqual([world.metric('refusals_total'), world.metric('kept_bytes')], [6, 0])
  ok(warn.mock.calls.some((call) => call.arguments[0].event === 'proxy_oneway_send_dropped'))
})

test('a pause of one of two masters for 2.2 s fails no send', async () => {
  const world = await new RelayWorld().start(2)
  const client = await connect(world)
  const { simHost } = world.nodes[0]!
  simHost.pause()
  world.world.clock.after(2200, () => simHost.resume())
  await world.call(client, sendTo('broker-1'))
})

for (const fault of ['kill', 'pause'] as const) {
  test(`after a ${fault}, signed sends to an unordered topic go to the other master`, async () => {
    const world = new RelayWorld({ values: SECURED, namesrv: SECURED })
    await world.start(2, { unorderedTopics: 'logs, orders', inner: credentialsFor('server') })
    const client = await connect(world, world.client({ user: credentialsFor('admin') }))
    world.nodes[0]!.simHost[fault]()
    await world.call(
      client,
      named('broker-1', sendRequest({ properties: 'TAGS\x01a\x02' }, 'in flight')),
    )
    await world.pass(500)
    void client.oneway(PROXY, sendTo('broker-1', 'one-way'))
    await world.pass(100)
    await world.call(
      client,
      named('broker-1', sendRequest({}, 'long names', RequestCode.SEND_MESSAGE)),
    )
    deepEqual(await bodiesAt(world, client, 'broker-2'), ['in flight', 'one-way', 'long names'])
    equal(world.metric('kept_bytes'), 0)
  })
}

test('other topics, transactions, sharding keys and queues that the other master lacks are not moved', async () => {
  const world = await new RelayWorld().start(2, { unorderedTopics: 'orders,unknown' })
  const client = await connect(world)
  await world.call(client, named('broker-2', sendRequest({ topic: 'ordered' }, 'x')))
  crash(world.nodes[0]!)
  await world.pass(500)
  for (const header of [
    { topic: 'ordered' },
    { topic: 'unknown' },
    { properties: 'TRAN_MSG\x01true\x02PGROUP\x01p\x02' },
    { properties: '__SHARDINGKEY\x01a\x02' },
    { queueId: 4 },
  ]) {
    const { code } = await world.ask(client, named('broker-1', sendRequest(header, 'x')))
    equal(code, SERVICE_NOT_AVAILABLE, JSON.stringify(header))
  }
  const own = world.client({ language: LanguageCode.NODE_JS })
  equal((await world.ask(own, sendTo('broker-1'))).code, SERVICE_NOT_AVAILABLE)
  equal(world.metric('kept_bytes'), 0)
})
