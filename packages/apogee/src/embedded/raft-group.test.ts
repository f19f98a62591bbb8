import { deepEqual, equal, notEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { RocketMQ } from '@apogee/client'
import { connectAdmin } from '../mod.ts'
import { RawClient } from '../testing/raw-client.ts'
import { startCluster } from './start-cluster.ts'

/** Clients ask for routes every 30 s by themselves. */
const SOON_MS = 10_000

test('a Raft group has another master when a test kills its own, and the producer goes on', async () => {
  await using cluster = await startCluster({ mode: 'raft', topics: { orders: 2 } })
  const [first] = cluster.masters
  deepEqual([cluster.masters.length, cluster.slaves.length], [1, 2])
  await using mq = new RocketMQ({ nameservers: cluster.nameservers })
  const producer = await mq.producer()
  await producer.send({ topic: 'orders', body: 'before' })
  await first!.kill()
  await producer.send({ topic: 'orders', body: 'after' })
  const [next] = cluster.masters
  notEqual(next!.name, first!.name)
  const bodies = (await cluster.messages('orders')).map(({ body }) => body.toString())
  deepEqual(bodies.toSorted(), ['after', 'before'])
  await first!.restart()
  await cluster.inSync()
  equal(first!.role, 'slave')
  equal((await cluster.messages('orders', { broker: first!.name })).length, 2)
})

test('consumers that receive by POP find another master soon, even if the last one goes on running', async () => {
  await using cluster = await startCluster({ mode: 'dledger', topics: { orders: 2 } })
  const { nameservers } = cluster
  // Each has its own routes, so that none profits from what another one has asked.
  await using sending = new RocketMQ({ nameservers })
  await using popping = new RocketMQ({ nameservers })
  await using receiving = new RocketMQ({ nameservers })
  const producer = await sending.producer()
  const common = { subscriptions: { orders: '*' }, from: 'first' } as const
  const popped: string[] = []
  const consumer = await popping.consumer({ ...common, group: 'popping', mode: 'pop' })
  void consumer.run((message) => void popped.push(message.body.toString()))
  const simple = await receiving.simpleConsumer({ ...common, group: 'receiving' })
  const receive = async (): Promise<string[]> => {
    const messages = await simple.receive({ waitMs: SOON_MS })
    await Promise.all(messages.map((message) => message.ack()))
    return messages.map(({ body }) => body.toString())
  }
  await producer.send({ topic: 'orders', body: 'before' })
  deepEqual(await receive(), ['before'])
  await cluster.waitFor(() => popped.length === 1, { timeoutMs: SOON_MS })

  await using admin = await connectAdmin({ nameservers })
  const { brokerName } = cluster.masters[0]!
  const members = await admin.raft.members(brokerName)
  await admin.raft.lead(brokerName, members.find(({ role }) => role === 'follower')!.id)
  await producer.send({ topic: 'orders', body: 'after' })
  deepEqual(await receive(), ['after'])
  await cluster.waitFor(() => popped.length === 2, { timeoutMs: SOON_MS })
  deepEqual(popped, ['before', 'after'])
})

test('with stableAddress, the route from before an election reaches the new leader', async () => {
  await using cluster = await startCluster({
    mode: 'raft',
    stableAddress: true,
    topics: ['orders'],
  })
  await using client = new RawClient()
  const [address] = Object.keys(await client.route(cluster.nameservers[0]!, 'orders'))
  await cluster.masters[0]!.kill()
  await cluster.waitFor(() => cluster.masters.length === 1, { timeoutMs: SOON_MS })
  equal((await client.send(address!, 'orders', 'after')).code, 0)
})

test('the members of a killed Raft group can be restarted one at a time', async () => {
  await using cluster = await startCluster({ mode: 'raft' })
  for (const broker of cluster.brokers) await broker.kill()
  for (const broker of cluster.brokers) await broker.restart()
  equal(cluster.masters.length, 1)
})

test('a restart resolves only when the NameServers know the new leader', async () => {
  await using cluster = await startCluster({ mode: 'raft', topics: ['orders'] })
  const first = cluster.masters[0]!
  // The registration of the new leader must arrive after that of the restarted member.
  const slow = cluster.faults.delay({ code: 'REGISTER_BROKER' }, 2000)
  await first.kill()
  await cluster.waitFor(() => cluster.masters.length === 1 && slow.hits > 0, { timeoutMs: SOON_MS })
  slow.remove()
  await first.restart()
  await using admin = await connectAdmin({ nameservers: cluster.nameservers })
  const masters = (await admin.cluster.brokers()).filter(({ brokerId }) => brokerId === 0)
  deepEqual(
    masters.map(({ address }) => address),
    [cluster.masters[0]!.address],
  )
})
