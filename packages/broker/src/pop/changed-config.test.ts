import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { type BrokerNode, ClusterWorld } from '../replication/slave/testing/cluster-world.ts'
import { PopConsumer } from '../testing/pop.ts'
import { brokerHost } from '../testing/server-world.ts'

// An operator changes the configuration of a broker while messages are in flight.

const LARGE = 'x'.repeat(10_000)

interface Scene {
  cluster: ClusterWorld
  node: BrokerNode
  consumer: PopConsumer
  restart: (changes: Partial<BrokerConfigValues>) => Promise<void>
}

async function setUp(seed: number): Promise<Scene> {
  const cluster = new ClusterWorld(seed)
  await cluster.startNameServers()
  const node = cluster.node(brokerHost(1))
  await node.start()
  const world = { ask: (_: unknown, request: never) => cluster.ask(node.address, request) }
  const consumer = new PopConsumer(world, cluster.client)
  const restart = async (changes: Partial<BrokerConfigValues>): Promise<void> => {
    await node.stop()
    await node.start(changes)
  }
  return { cluster, node, consumer, restart }
}

test('a message comes again after maxMessageSize was set below its size', async () => {
  const { cluster, consumer, node, restart } = await setUp(46_110)
  await cluster.send(node, 'orders', LARGE)
  await cluster.send(node, 'orders', 'small')
  deepEqual(await consumer.texts({ invisibleTime: 10_000 }), [LARGE, 'small'])
  await restart({ maxMessageSize: 1024 })
  await cluster.pass(12_000)
  deepEqual(await consumer.texts(), [LARGE, 'small'])
  equal(node.services.pop.parts.reviver.revived, 2)
  await node.stop()
})

test('messages in flight come again once after the cluster was renamed', async () => {
  const { cluster, consumer, node, restart } = await setUp(46_111)
  for (const text of ['a', 'b', 'c', 'd']) await cluster.send(node, 'orders', text)
  const popped = await consumer.pop({ invisibleTime: 30_000, maxMsgNums: 3 })
  equal((await consumer.ack(popped[0]!)).code, ResponseCode.SUCCESS)
  await restart({ brokerClusterName: 'renamed' })
  deepEqual(await consumer.texts({ invisibleTime: 100_000 }), ['d'])
  equal((await consumer.ack(popped[1]!)).code, ResponseCode.SUCCESS)
  await cluster.pass(1000)
  // The first name again, and a start without new offsets on disk.
  await restart({ brokerClusterName: 'DefaultCluster' })
  await cluster.pass(1000)
  node.kill()
  await cluster.pass(100)
  await node.start({ brokerClusterName: 'third' })
  deepEqual(await consumer.texts(), [])
  await cluster.pass(35_000)
  const [again] = await consumer.pop()
  equal(again!.text, 'c')
  equal((await consumer.ack(again!)).code, ResponseCode.SUCCESS)
  await restart({ brokerClusterName: 'DefaultCluster' })
  await cluster.pass(50_000)
  deepEqual(await consumer.texts(), [])
  await cluster.pass(50_000)
  deepEqual(await consumer.texts(), ['d'])
  await node.stop()
})

test('a group that was sent back stays there after the cluster was renamed', async () => {
  const { cluster, consumer, node, restart } = await setUp(46_112)
  for (const text of ['a', 'b']) await cluster.send(node, 'orders', text)
  deepEqual(await consumer.texts({ invisibleTime: 60_000 }), ['a', 'b'])
  node.services.offsets.assignResetOffset('orders', 'g', 0, 0)
  await restart({ brokerClusterName: 'renamed' })
  await restart({})
  deepEqual(await consumer.texts(), ['a', 'b'])
  await node.stop()
})

test('a check point that the timer of Apache delivers to the revive topic of the old name counts', async () => {
  const { cluster, consumer, node, restart } = await setUp(46_113)
  await cluster.send(node, 'orders', 'a')
  const oldTopic = node.services.pop.parts.reviveLog.topic
  await restart({ brokerClusterName: 'renamed' })
  await consumer.ack((await consumer.pop())[0]!)
  const times = { pt: cluster.world.clock.wallMs() - 60_000, it: 60_000 }
  const point = { t: 'orders', c: 'g', q: 0, so: 0, n: 1, ...times }
  await cluster.send(node, oldTopic, JSON.stringify(point))
  await cluster.pass(8000)
  const [again] = await consumer.pop()
  equal(again?.text, 'a')
  await consumer.ack(again!)
  await restart({})
  await cluster.pass(20_000)
  deepEqual(await consumer.texts(), [])
  await node.stop()
})

test('a kill while the check points move to the revive topic of the new name neither loses nor doubles [full]', async () => {
  for (let afterMs = 0; afterMs < 12; afterMs++) {
    const { cluster, consumer, node } = await setUp(46_120 + afterMs)
    for (const text of ['a', 'b', 'c']) await cluster.send(node, 'orders', text)
    const popped = await consumer.pop({ invisibleTime: 20_000 })
    equal((await consumer.ack(popped[1]!)).code, ResponseCode.SUCCESS)
    await cluster.pass(1000)
    node.kill()
    await cluster.pass(100)
    await node.start({ brokerClusterName: 'renamed' })
    await cluster.pass(afterMs)
    node.kill()
    await cluster.pass(100)
    await node.start()
    deepEqual(await consumer.texts(), [])
    await cluster.pass(30_000)
    const again = await consumer.pop()
    deepEqual(again.map(({ text }) => text).toSorted(), ['a', 'c'])
    for (const one of again) await consumer.ack(one)
    await cluster.pass(1000)
    node.kill()
    await cluster.pass(100)
    await node.start()
    await cluster.pass(30_000)
    deepEqual(await consumer.texts(), [])
    await node.stop()
  }
})

test('a group is not sent back at each start after reviveQueueNum was lowered', async () => {
  const { cluster, consumer, node, restart } = await setUp(46_114)
  const receive = async (...texts: string[]): Promise<void> => {
    const popped = await consumer.pop()
    deepEqual(
      popped.map(({ text }) => text),
      texts,
    )
    for (const one of popped) await consumer.ack(one)
  }
  await cluster.send(node, 'orders', 'a')
  const [first] = await consumer.pop({ invisibleTime: 60_000 })
  node.services.offsets.assignResetOffset('orders', 'g', 0, 0)
  await receive('a')
  await restart({ reviveQueueNum: 1 })
  await consumer.ack(first!)
  await cluster.send(node, 'orders', 'b')
  await receive('b')
  await cluster.pass(1000)
  await restart({})
  deepEqual(await consumer.texts(), [])
  await node.stop()
})
