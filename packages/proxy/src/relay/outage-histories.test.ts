import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { heartbeatRequest, isLeader, messagesOf } from '@apogee/broker/testing'
import { sleep } from '@apogee/env'
import { encodeFrame, LanguageCode, RequestCode, ResponseCode, Version } from '@apogee/protocol'
import { RemotingError } from '@apogee/remoting'
import { named, PROXY, pullFrom, RelayWorld, sendTo, TIMEOUT_MS } from './testing/relay-world.ts'

const MIB = 2 ** 20

async function raftWorld(masters = 0): Promise<RelayWorld> {
  const world = await new RelayWorld().start(masters)
  await world.addRaftGroup()
  return world
}

for (const fault of ['kill', 'pause', 'stop'] as const) {
  test(`a ${fault} of the Raft leader fails no send, and a pending pull is told to continue`, async () => {
    const world = await raftWorld(1)
    const [producer, consumer] = [world.client(), world.client()]
    await world.call(consumer, heartbeatRequest({}))
    await world.call(producer, sendTo('group', '0'))
    const { leader } = world
    const idleQueue = pullFrom('group', 0, 15_000)
    idleQueue.fields!.set('queueId', '1')
    const pull = consumer.invoke(PROXY, idleQueue, 30_000)
    const sends = (async () => {
      for (let count = 1; count < 30; count++) {
        const { code, remark } = await producer.invoke(
          PROXY,
          sendTo('group', String(count)),
          TIMEOUT_MS,
        )
        equal(code, ResponseCode.SUCCESS, remark ?? '')
        if (count !== 10) continue
        // The next send is in flight at that time.
        world.world.clock.after(
          0.1,
          () => void (fault === 'stop' ? leader.broker!.stop(5000) : leader.simHost[fault]()),
        )
      }
    })()
    await world.settle(sends)
    await world.until(
      () =>
        world.nodes.some(
          (node) => node !== leader && isLeader(node) && world.membersAt(node).length === 1,
        ),
      1000,
    )
    const toIdleQueue = sendTo('group', 'wake')
    toIdleQueue.fields!.set('e', '1')
    await world.call(producer, toIdleQueue)
    const { code, fields, remark } = await world.settle(pull, 500)
    const isEnded = fault === 'stop' && code === ResponseCode.PULL_NOT_FOUND
    ok(code === ResponseCode.PULL_RETRY_IMMEDIATELY || isEnded, `${code} ${remark}`)
    equal(fields.get('nextBeginOffset'), '0')
    equal(messagesOf(await world.call(consumer, idleQueue)).length, 1)
    const bodies = messagesOf(await world.call(consumer, pullFrom('group'))).map(({ body }) =>
      Number(String(body)),
    )
    deepEqual(
      fault === 'stop' ? bodies : [...new Set(bodies)],
      Array.from({ length: 30 }, (_, i) => i),
    )
  })
}

test('a route that is requested during an election has a master', async () => {
  const world = await raftWorld()
  const client = world.client()
  await world.call(client, sendTo('group'))
  await world.pass(500)
  world.leader.kill()
  await world.pass(100)
  const routes = await world.settle(
    Promise.all(
      ['orders', 'TBW102'].map((topic) =>
        client.invoke(
          PROXY,
          { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, fields: new Map([['topic', topic]]) },
          TIMEOUT_MS,
        ),
      ),
    ),
  )
  for (const { body, remark } of routes) match(String(body), /"brokerAddrs":\{"0":/, remark ?? '')
})

test('a Raft group without a quorum refuses sends in time, later at once, and serves pulls', async () => {
  const world = await raftWorld()
  const client = world.client()
  await world.call(client, sendTo('group'))
  await world.pass(500)
  const { leader } = world
  for (const node of [leader, world.nodes.find((one) => one !== leader)!]) node.kill()
  await world.pass(100)
  match(
    (await world.ask(client, sendTo('group'))).remark!,
    /^\[PROXY_BROKER_UNAVAILABLE\] group is unavailable/,
  )
  await world.pass(4000)
  const startMs = world.nowMs
  equal((await world.ask(client, sendTo('group'))).code, ResponseCode.SERVICE_NOT_AVAILABLE)
  ok(world.nowMs - startMs < 100)
  equal(messagesOf(await world.call(client, pullFrom('group'))).length, 1)
})

for (const fault of ['kill', 'pause'] as const) {
  test(`after a ${fault} of one master, its requests fail in time and those for the other are not delayed`, async () => {
    const world = await new RelayWorld().start(2)
    const client = world.client()
    await world.call(client, heartbeatRequest({}))
    for (const name of ['broker-1', 'broker-2']) await world.call(client, sendTo(name))
    const connection = client.peek(PROXY)
    const pull = client.invoke(PROXY, pullFrom('broker-1', 1, 15_000), 30_000)
    await world.pass(100)
    world.nodes[0]!.simHost[fault]()
    const flood = Array.from({ length: 12 }, () =>
      client.invoke(PROXY, sendTo('broker-1', Buffer.alloc(MIB)), TIMEOUT_MS),
    )
    for (const untilMs = world.nowMs + 7000; world.nowMs < untilMs; await world.pass(100)) {
      const startMs = world.nowMs
      await world.call(client, sendTo('broker-2'))
      ok(world.nowMs - startMs < 500, `${world.nowMs - startMs} ms`)
    }
    for (const { code } of await Promise.all(flood)) equal(code, ResponseCode.SERVICE_NOT_AVAILABLE)
    const { PULL_RETRY_IMMEDIATELY, SERVICE_NOT_AVAILABLE } = ResponseCode
    equal((await pull).code, fault === 'kill' ? PULL_RETRY_IMMEDIATELY : SERVICE_NOT_AVAILABLE)
    const startMs = world.nowMs
    await world.call(client, heartbeatRequest({ subVersion: 2 }))
    deepEqual(await world.members(client), ['c1'])
    equal((await world.ask(client, sendTo('broker-1'))).code, ResponseCode.SERVICE_NOT_AVAILABLE)
    ok(world.nowMs - startMs < 100)
    equal(client.peek(PROXY), connection)
    ok(world.metric('kept_bytes') < 2000)
  })
}

test('a short stall of the only broker fails nothing and keeps the group', async () => {
  const world = await new RelayWorld().start(1)
  const client = world.client()
  await world.call(client, heartbeatRequest({}))
  const channel = world.nodes[0]!.services.consumers.findChannel('g', 'c1')
  const { simHost } = world.nodes[0]!
  simHost.pause()
  world.world.clock.after(2200, () => simHost.resume())
  await world.call(client, sendTo('broker-1'))
  equal(world.nodes[0]!.services.consumers.findChannel('g', 'c1'), channel)
})

test('pulls move to the slave while the master is down, and return with it', async () => {
  const world = await new RelayWorld({ values: { haAllowedPeers: '10.0.0.0/24' } }).start(1)
  const master = world.nodes[0]!
  const slave = await world.addBroker({ brokerName: 'broker-1', brokerId: 1, brokerRole: 'SLAVE' })
  const client = world.client()
  await world.call(client, heartbeatRequest({}))
  await world.call(client, sendTo('broker-1'))
  await world.pass(15_000)
  deepEqual(world.membersAt(slave), [])
  master.kill()
  master.simHost.boot()
  equal(messagesOf(await world.call(client, pullFrom('broker-1'))).length, 1)
  match((await world.ask(client, sendTo('broker-1'))).remark!, /has no master/)
  deepEqual([...(await world.route(client)).brokerDatas[0]!.brokerAddrs], [[1, PROXY]])
  master.kill()
  await master.start()
  await world.until(
    () => world.membersAt(master).length === 1 && world.membersAt(slave).length === 0,
  )
  await world.call(client, sendTo('broker-1'))
})

test('requests that wait for a broker are bounded by connectionMemoryMax', async () => {
  const world = await new RelayWorld().start(1, { connectionMemoryMax: 32 * MIB })
  const [greedy, other] = [world.client(), world.client()]
  const node = world.nodes[0]!
  node.kill()
  node.simHost.boot()
  await world.pass(500)
  const sends = Array.from({ length: 12 }, () =>
    greedy.invoke(PROXY, sendTo('broker-1', Buffer.alloc(MIB)), TIMEOUT_MS),
  )
  await world.pass(500)
  ok(world.metric('kept_bytes') <= 8 * MIB)
  sends.push(other.invoke(PROXY, sendTo('broker-1'), TIMEOUT_MS))
  const codes = (await world.settle(Promise.all(sends))).map(
    ({ remark }) => /^\[PROXY_(\w+)/.exec(remark!)![1],
  )
  deepEqual(codes, [
    ...Array(7).fill('BROKER_UNAVAILABLE'),
    ...Array(5).fill('MEMORY_FULL'),
    'BROKER_UNAVAILABLE',
  ])
  equal(world.metric('kept_bytes'), 0)
  equal(world.metric('refusals_total'), 13)
})

test('a client that reads nothing is closed, and others are served meanwhile', async () => {
  const world = await new RelayWorld().start(1)
  const [slow, other] = [world.client(), world.client()]
  await world.call(slow, sendTo('broker-1', Buffer.alloc(MIB)))
  slow.peek(PROXY)!.socket.pause()
  for (let count = 0; count < 200; count++)
    slow.invoke(PROXY, pullFrom('broker-1'), 180_000).catch(() => {})
  await world.pass(2000)
  await world.call(other, pullFrom('broker-1'))
  await world.pass(100_000)
  await world.call(other, pullFrom('broker-1'))
  equal(world.metric('connections'), 2)
  await world.until(() => world.metric('connections') === 1, 40_000, 500)
  equal(world.metric('kept_bytes'), 0)
})

test('Java 4 is not told that a group has no offset when the broker is down', async () => {
  const world = await new RelayWorld().start(2)
  world.nodes[0]!.kill()
  await world.pass(2500)
  const { clock } = world.world
  const fields = new Map(Object.entries({ consumerGroup: 'g', topic: 'orders', queueId: '0' }))
  const request = named('broker-1', { code: RequestCode.QUERY_CONSUMER_OFFSET, fields })
  const connection = world.client().connection(PROXY)
  const responses: [code: number, fields: number][] = []
  connection.intercept = ({ code, fieldCount }) => responses.push([code, fieldCount]) > 0
  for (const version of [Version.V4_9_8, Version.V5_5_0]) {
    const frame = encodeFrame({
      ...request,
      opaque: version,
      flag: 0,
      language: LanguageCode.JAVA,
      version,
      serializeType: 0,
    })
    connection.commit(frame.copy(connection.reserve(frame.length), connection.outputEnd))
    await world.settle(sleep(clock, 100))
  }
  deepEqual(responses, [
    [ResponseCode.SUCCESS, 0],
    [ResponseCode.SERVICE_NOT_AVAILABLE, 0],
  ])
})

test('a proxy that stops relays the responses in flight, and ends pending pulls at once', async () => {
  const world = await new RelayWorld().start(1)
  const [java, go] = [world.client(), world.client({ language: LanguageCode.GO })]
  for (const client of [java, go]) await world.call(client, sendTo('broker-1'))
  const pulls = [java, go].map((client) => {
    const idleQueue = pullFrom('broker-1', 0, 15_000)
    idleQueue.fields!.set('queueId', '1')
    return client.invoke(PROXY, idleQueue, 30_000)
  })
  const javaPull = rejects(pulls[0]!, { code: RemotingError.CLOSED, message: /frame_malformed/ })
  const { simHost } = world.nodes[0]!
  simHost.pause()
  const send = java.invoke(PROXY, sendTo('broker-1'), TIMEOUT_MS)
  await world.pass(100)
  world.world.clock.after(100, () => simHost.resume())
  await world.settle(world.proxy.stop(5000), 1000)
  equal((await send).code, ResponseCode.SUCCESS)
  await javaPull
  match((await pulls[1]!).remark!, /^\[PROXY_STOPPING\]/)
})
