import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import { REVIVE_GROUP } from '../offset/applied-fences.ts'
import { RaftBrokers } from '../replication/raft/testing/raft-brokers.ts'
import { isProgress } from '../replication/slave/core/progress-offsets.ts'
import { ReplicaPair } from '../replication/testing/replica-pair.ts'
import { PopConsumer, popScene } from '../testing/pop.ts'
import type { BrokerNode } from '../testing/server-world.ts'

const SEED = 716

test('a slave that is made the master knows what consumers have received', async () => {
  const pair = await new ReplicaPair(SEED).start()
  const { cluster, master, slave } = pair
  const consumerOf = (node: BrokerNode): PopConsumer =>
    new PopConsumer({ ask: (_, request) => cluster.ask(node.address, request) }, cluster.client)
  for (const text of ['a', 'b', 'c']) await pair.send(text)
  const [a] = await consumerOf(master).pop({ maxMsgNums: 2, invisibleTime: 60_000 })
  equal((await consumerOf(master).ack(a!)).code, ResponseCode.SUCCESS)
  const refused = await consumerOf(slave).ask()
  equal(refused.code, ResponseCode.SERVICE_NOT_AVAILABLE)
  await cluster.pass(15_000)
  await pair.untilSame()
  master.kill()
  await slave.stop()

  await slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  const consumer = consumerOf(slave)
  deepEqual(await consumer.texts(), ['c'])
  await cluster.pass(8000)
  deepEqual(await consumer.texts(), [])
  await cluster.pass(60_000)
  deepEqual((await consumer.texts()).toSorted(), ['b', 'c'])
  await slave.stop()
})

test('only offsets that move when messages are received wait for the log', () => {
  const offsets = new Map([['%RETRY%pop_orders@pop', 0]])
  const names = [
    ['orders', 'pop', true],
    ['%RETRY%pop_orders', 'pop', true],
    ['%RETRY%pop', 'pop', false],
    ['orders', 'pull', false],
    ['%RETRY%pull', 'pull', false],
    ['RMQ_SYS_TRANS_HALF_TOPIC', 'CID_RMQ_SYS_TRANS', true],
  ] as const
  for (const [topic, group, isHeld] of names) {
    equal(isProgress({ topic, group }, offsets), isHeld, `${topic} ${group}`)
  }
})

test('a message that comes again while the followers are slow comes to one consumer', async () => {
  const group = await new RaftBrokers(SEED + 1).start()
  const { cluster, nodes } = group
  const leader = await group.leader()
  await cluster.createTopic(leader, 'orders')
  await cluster.send(leader, 'orders', 'a')
  const consumer = new PopConsumer(
    { ask: (_, request) => cluster.ask(leader.address, request) },
    cluster.client,
  )
  deepEqual(await consumer.texts({ invisibleTime: 2000 }), ['a'])
  await cluster.pass(1000)
  const disks = nodes.filter((node) => node !== leader).map(({ simHost }) => simHost.disk)
  for (const { faults } of disks) faults.failWhen(({ kind }) => kind === 'sync', { stallMs: 5000 })
  await cluster.pass(8000)
  for (const { faults } of disks) faults.clear()
  await cluster.pass(7000)
  equal(await group.leader(), leader)
  deepEqual(await consumer.texts(), ['a'])
  await group.stop()
})

test('a request that began before the broker became the master anew gets no message', async () => {
  const { send, world } = await popScene()
  await send('a')
  const { pop, store } = world.broker!.services!
  const { clock } = world.env!
  const getMessage = store.getMessage.bind(store)
  const slowly: typeof getMessage = (query, done) => {
    Reflect.deleteProperty(store, 'getMessage')
    clock.after(2000, () => getMessage(query, done))
  }
  Object.assign(store, { getMessage: slowly })
  const early = new PopConsumer(world, world.client('10.0.0.4')).ask()
  await world.pass(100)
  void pop.stop()
  pop.start()
  deepEqual(await new PopConsumer(world, world.client('10.0.0.5')).texts(), ['a'])
  equal((await early).code, ResponseCode.SERVICE_NOT_AVAILABLE)
  await world.stop()
})

test('a broker that is no master any more does not try again to learn what is in flight', async () => {
  const { world } = await popScene()
  const { pop, store } = world.broker!.services!
  await world.settle(pop.stop())
  const minOffset = (): number => {
    throw new Error('the disk cannot be read')
  }
  Object.assign(store, { minOffset })
  pop.start()
  void pop.stop()
  await world.pass(10)
  Reflect.deleteProperty(store, 'minOffset')
  await world.pass(3000)
  equal(pop.ready, null)
  await world.stop()
})

test('a message is not lost when the revive topic was shorter than its progress at the last start', async () => {
  const { consumer, send, world } = await popScene()
  await send('a')
  await consumer.ack((await consumer.pop())[0]!)
  await world.pass(1000)
  const { offsets, pop } = world.broker!.services!
  const { reviveLog } = pop.parts
  // As after a power cut, or on a slave that had this offset from its master before it had the records.
  offsets.commitOffset(REVIVE_GROUP, reviveLog.topic, reviveLog.queueOf('g'), 1000)
  await world.stop()
  await world.start()
  const other = new PopConsumer(world, world.client('10.0.0.4'))
  await world.send(other.client, 'orders', 'b')
  deepEqual(await other.texts(), ['b'])
  await world.pass(6000)
  world.host.kill()
  await world.pass(100)
  await world.start()
  await world.pass(10_000)
  deepEqual(await new PopConsumer(world, world.client('10.0.0.5')).texts(), ['b'])
  await world.stop()
})

test('a slave that is made the master of a cluster with a new name knows what consumers have received', async () => {
  const pair = await new ReplicaPair(SEED + 2).start()
  const { cluster, master, slave } = pair
  const consumerOf = (node: BrokerNode): PopConsumer =>
    new PopConsumer({ ask: (_, request) => cluster.ask(node.address, request) }, cluster.client)
  for (const text of ['a', 'b', 'c']) await pair.send(text)
  const [a] = await consumerOf(master).pop({ maxMsgNums: 2, invisibleTime: 60_000 })
  await consumerOf(master).ack(a!)
  await cluster.pass(15_000)
  await pair.untilSame()
  master.kill()
  await slave.stop()
  await slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0, brokerClusterName: 'renamed' })
  const consumer = consumerOf(slave)
  deepEqual(await consumer.texts({ invisibleTime: 200_000 }), ['c'])
  await cluster.pass(60_000)
  deepEqual(await consumer.texts(), ['b'])
  await slave.stop()
})

test('a Raft group whose brokers are renamed one after the other knows what consumers have received', async () => {
  const group = await new RaftBrokers(SEED + 3).start()
  const { cluster, nodes } = group
  const first = await group.leader()
  await cluster.createTopic(first, 'orders')
  for (const text of ['a', 'b']) await cluster.send(first, 'orders', text)
  let leader = first
  const consumer = new PopConsumer(
    { ask: (_, request) => cluster.ask(leader.address, request) },
    cluster.client,
  )
  const [a] = await consumer.pop({ invisibleTime: 90_000 })
  await consumer.ack(a!)
  for (const node of [...nodes.filter((one) => one !== first), first]) {
    await node.stop()
    await node.start({ brokerClusterName: 'renamed' })
    await cluster.pass(5000)
    leader = await group.leader()
    deepEqual(await consumer.texts(), [])
  }
  await cluster.pass(90_000)
  deepEqual(await consumer.texts(), ['b'])
  await group.stop()
})
