import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import type { Broker } from '@apogee/broker'
import { pullRequest } from '@apogee/broker/testing'
import { ApogeeRequestCode } from '@apogee/protocol'
import { BROKER_2, commandOf } from '../testing/admin-world.ts'
import { DeadLetterWorld } from '../testing/dead-letter-world.ts'
import { resolveBrokerNames } from './shared/named-brokers.ts'

/** Returns the metrics that have a label with `name`, or with a topic that is derived from it. */
async function seriesOf(world: DeadLetterWorld, broker: Broker, name: string): Promise<string[]> {
  await world.settle(broker.refreshMetrics())
  return [...broker.metrics()]
    .filter(({ labels }) => Object.values(labels).some((value) => value.includes(name)))
    .map((sample) => sample.name)
}

async function pair(): Promise<[DeadLetterWorld, master: Broker, slave: Broker]> {
  const world = new DeadLetterWorld(1, { haAllowedPeers: '10.0.0.0/24', slaveReadEnable: true })
  await world.startNameServer()
  const master = await world.startBroker(1)
  const role = { brokerName: 'broker-1', brokerRole: 'SLAVE', brokerId: 1 } as const
  const slave = await world.startBroker(2, role)
  await world.prepare()
  await world.send('orders', 3)
  await world.pass(15_000)
  return [world, master, slave]
}

test('a deleted group leaves all metrics and lists, but keeps its offsets without -r', async () => {
  const [world, master, slave] = await pair()
  const { admin } = world
  await world.pop('billing')
  await world.bury(['dead'])
  const pull = pullRequest({ consumerGroup: 'billing', topic: 'orders', queueId: 0 })
  await world.settle(admin.transport.invoke(BROKER_2, pull))
  for (const broker of [master, slave]) ok((await seriesOf(world, broker, 'billing')).length > 0)

  await world.run('group delete', { group: 'billing' })
  await world.send('orders', 3)
  await world.pass(15_000)
  for (const broker of [master, slave]) deepEqual(await seriesOf(world, broker, 'billing'), [])
  deepEqual((await world.settle(admin.topics.groups('orders'))).results, [])
  const offset = (): number => master.services!.offsets.queryOffset('billing', 'orders', 0)
  equal(offset(), 3)

  await rejects(world.run('group delete', { group: 'billing' }), { code: 'ADMIN_GROUP_NOT_FOUND' })
  await world.run('group delete', { group: 'billing', removeOffset: 'true' })
  equal(offset(), -1)
})

test('a deleted topic leaves all metrics, also those of timers and transactions', async () => {
  const [world, master, slave] = await pair()
  const { messages } = world.admin
  const place = await world.settle(messages.placeFor('orders', 'broker-1', 0))
  const properties = new Map([['TIMER_DELAY_SEC', '3600']])
  await world.settle(messages.send({ topic: 'orders', body: Buffer.from('a'), properties }, place))
  const { counters } = master.services!.transactions
  counters.rolledBack('orders')
  await world.pop('billing')
  await world.pass(2_000)
  ok((await seriesOf(world, master, 'orders')).includes('rocketmq_timing_messages'))

  await world.run('topic delete', { topic: 'orders' })
  await world.pass(15_000)
  for (const broker of [master, slave]) deepEqual(await seriesOf(world, broker, 'orders'), [])
  equal(counters.topics.size, 0)
})

test('topic delete --brokerName removes the topic and its route from only that broker', async () => {
  const world = await DeadLetterWorld.withBrokers(1, 2)
  const { topics } = world.admin
  await world.rows('topic delete', { topic: 'orders', brokerName: 'broker-2' })
  for (const waitMs of [0, 60_000]) {
    await world.pass(waitMs)
    const { queueDatas } = await world.settle(topics.route('orders'))
    deepEqual(
      queueDatas.map(({ brokerName }) => brokerName),
      ['broker-1'],
    )
  }
  await rejects(world.settle(topics.config(BROKER_2, 'orders')), { code: 'ADMIN_TOPIC_NOT_FOUND' })
  const replica = resolveBrokerNames(world.admin, commandOf('topic delete'), {
    brokerName: 'broker-1/1',
  })
  await rejects(world.settle(replica), { code: 'ADMIN_USAGE' })
})

test('a NameServer that cannot remove one broker keeps the route and is reported', async (t) => {
  const world = await DeadLetterWorld.withBrokers(1, 2)
  const { topics, transport } = world.admin
  const invoke = transport.invoke.bind(transport)
  t.mock.method(
    transport,
    'invoke',
    (...[address, request, timeoutMs]: Parameters<typeof invoke>) => {
      const isNew = request.code === ApogeeRequestCode.DELETE_BROKER_FROM_ROUTE
      return invoke(address, isNew ? { ...request, code: 9999 } : request, timeoutMs)
    },
  )
  const { problems } = await world.settle(topics.delete('orders', { brokerName: 'broker-2' }))
  match(problems[0]!.message, /still lists broker-2, restart this NameServer/)
  equal((await world.settle(topics.route('orders'))).queueDatas.length, 2)
})
