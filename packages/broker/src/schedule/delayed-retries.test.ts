import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { SystemTopic } from '@apogee/protocol'
import { BrokerWorld } from '../testing/broker-world.ts'
import { properties, sendWith } from '../testing/requests.ts'
import { DelayedRetries } from './delayed-retries.ts'

test('a level with more retries than its limit is incomplete until some are delivered', async () => {
  const world = new BrokerWorld(52_001)
  const { store } = (await world.start()).services!
  const client = world.client('10.0.0.2')
  await world.heartbeat(client, 'c1', 'g', 'orders')
  const retry = { topic: '%RETRY%g', reconsumeTimes: 1, properties: properties(['DELAY', '18']) }
  for (let i = 0; i < 70; i++) await sendWith(world, client, retry)
  let delivered = 0
  const deps = { store, clock: world.env!.clock, delivered: () => delivered }
  const retries = new DelayedRetries(store.consumeQueue(SystemTopic.SCHEDULE, 17), deps, 10)
  await world.settle(retries.catchUp())
  equal(retries.isComplete, false)
  delivered = 67
  await world.settle(retries.catchUp())
  equal(retries.isComplete, true)
  deepEqual(
    retries.of('%RETRY%g').map(({ queueOffset }) => queueOffset),
    [67, 68, 69],
  )
  await world.stop()
})

test('delivered retries are dropped although nobody asks for their topic', async () => {
  const world = new BrokerWorld(52_002)
  const { store } = (await world.start()).services!
  const client = world.client('10.0.0.2')
  await world.heartbeat(client, 'c1', 'g', 'orders')
  const retry = { topic: '%RETRY%g', reconsumeTimes: 1, properties: properties(['DELAY', '18']) }
  await sendWith(world, client, retry)
  const { body } = await world.pull(client, 'g', SystemTopic.SCHEDULE, { queueId: 17 })
  let delivered = 0
  const deps = { store, clock: world.env!.clock, delivered: () => delivered }
  const retries = new DelayedRetries(store.consumeQueue(SystemTopic.SCHEDULE, 17), deps, 50)
  for (; delivered < 100; delivered++) retries.arrived(delivered, body, 0, body.length)
  // The level would be at its limit, and ignore this one.
  retries.arrived(delivered, body, 0, body.length)
  equal(retries.of('%RETRY%g').length, 1)
  await world.stop()
})
