import { deepEqual, doesNotMatch, equal, match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { popFields } from '@apogee/broker/testing'
import { RequestCode } from '@apogee/protocol'
import { AdminWorld, NAMESRV } from '../testing/admin-world.ts'
import { DeadLetterWorld } from '../testing/dead-letter-world.ts'
import { addMaster, takeDown } from '../testing/outage.ts'
import { AdminTransport } from '../transport/admin-transport.ts'
import type { Problem } from './answers.ts'

function targetsOf({ problems = [] }: { problems?: readonly Problem[] }): string[] {
  return problems.map(({ target }) => target)
}

test('a dead master affects only its own topics, and only until it is back', async () => {
  const world = await DeadLetterWorld.withBrokers(1)
  const node = await addMaster(world)
  await takeDown(world, node, 'dead')
  const { messages, search, topics } = world.admin
  const concurrent = Promise.all([
    topics.stats('orders'),
    topics.stats('local'),
    search.newest('local'),
  ])
  deepEqual((await world.settle(concurrent)).map(targetsOf), [['broker-2'], [], []])
  const code = 'ADMIN_MESSAGE_NOT_FOUND'
  await rejects(world.settle(messages.byKey('orders', 'lost')), { code, retriable: true })
  await rejects(world.settle(messages.byKey('local', 'lost')), { code, problems: [] })
  for (const name of ['topic describe', 'topic stats', 'topic route', 'topic delete'])
    deepEqual(targetsOf(await world.run(name, { topic: 'local' })), [], name)
  deepEqual(targetsOf(await world.run('message send', { topic: 'orders', body: 'a' })), [])
  await node.start()
  await world.pass(500)
  deepEqual(targetsOf(await world.settle(topics.stats('orders'))), [])
})

test('a search names a broker on which the topic is write-only', async () => {
  const world = await DeadLetterWorld.withBrokers(1, 2)
  await world.settle(world.admin.topics.setPerm('orders', 2, { brokerName: 'broker-2' }))
  await world.pass(500)
  deepEqual(targetsOf(await world.settle(world.admin.search.newest('orders'))), ['broker-2'])
})

test('a broker that only another NameServer knows is missing, and a hung NameServer costs under 1 s', async () => {
  const other = '10.0.1.2:9876'
  const world = new AdminWorld(1, {}, [NAMESRV, other])
  await world.startNameServers('10.0.1.1', '10.0.1.2')
  await world.startBroker(1)
  await world.startBroker(2, { namesrvAddr: other })
  deepEqual(targetsOf(await world.settle(world.admin.topics.list())), ['broker-2'])
  world.machineAt(other).pause()
  deepEqual(targetsOf(await world.settle(world.admin.topics.list(), 1_000)), [])
})

test('a change that times out has an unknown outcome', async () => {
  const world = await DeadLetterWorld.withBrokers(1)
  await takeDown(world, await addMaster(world), 'hung')
  const { topics } = world.admin
  doesNotMatch((await world.settle(topics.stats('orders'))).problems[0]!.message, /unknown/)
  const { problems } = await world.settle(topics.delete('orders'))
  equal(problems.length, 1)
  match(problems[0]!.message, /the outcome of the change is unknown/)
})

test('a sparing transport waits for a slow request to a healthy broker', async () => {
  const world = await DeadLetterWorld.withBrokers(1)
  const transport = world.admin.transport.sparing(30_000)
  const beganMs = transport.clock.monotonicMs()
  const fields = popFields({
    consumerGroup: 'billing',
    pollTime: 10_000,
    bornTime: transport.clock.wallMs(),
  })
  await world.settle(transport.invoke(world.address, { code: RequestCode.POP_MESSAGE, fields }))
  ok(transport.clock.monotonicMs() - beganMs > 9_000)
})

test('selecting brokers takes one request to the NameServer', async (t) => {
  const world = await DeadLetterWorld.withBrokers(1)
  const { mock } = t.mock.method(AdminTransport.prototype, 'askNamesrvBody')
  equal((await world.settle(world.admin.cluster.targets({}))).length, 1)
  equal(mock.callCount(), 1)
})
