// Sends to a topic that does not exist yet, while the brokers that could create it change.
import { equal, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import type { SendOptions } from '../api/options.ts'
import { ClientWorld } from '../testing/client-world.ts'
import { messagesIn } from '../testing/stored-messages.ts'
import { startProducer } from './start-producer.ts'

const SEED = 40_300
const MESSAGE = { topic: 'orders', body: 'one' }

async function slaveWithoutMaster(): Promise<ClientWorld> {
  const world = new ClientWorld(SEED, { values: { haAllowedPeers: '10.0.0.0/16' } })
  await world.start()
  await world.startBroker(2, { brokerName: 'broker-1', brokerId: 1, brokerRole: 'SLAVE' })
  await world.pass(2_000)
  world.brokerMachine(1).kill()
  await world.pass(2_000)
  return world
}

const SENDS: Readonly<Record<string, SendOptions>> = {
  'without a key': {},
  'with a key': { shardingKey: 'k' },
}
const RECOVERIES = { 'the master restarts': 1, 'another master is added': 3 }

for (const [kind, options] of Object.entries(SENDS)) {
  for (const [event, number] of Object.entries(RECOVERIES)) {
    test(`a producer whose first send ${kind} found no master recovers when ${event}`, async () => {
      const world = await slaveWithoutMaster()
      const producer = await world.settle(startProducer(world.client(1), {}))
      await rejects(world.settle(producer.send(MESSAGE, options)), { retriable: true })
      if (number !== 1) world.brokerMachine(2).kill()
      await world.startBroker(number)
      equal((await world.settle(producer.send(MESSAGE, options))).status, 'SEND_OK')
    })
  }
}

test('the first send waits for a master until its timeout', async () => {
  const world = await slaveWithoutMaster()
  const producer = await world.settle(startProducer(world.client(1), { retries: 0 }))
  const sent = producer.send(MESSAGE, { timeoutMs: 30_000 }).then(({ status }) => status, String)
  await world.pass(1_000)
  await world.startBroker(1)
  equal(await world.settle(sent), 'SEND_OK')
})

test('one-way sends recover with the next poll of the routes', async () => {
  const world = await slaveWithoutMaster()
  const client = world.client(1)
  const producer = await world.settle(startProducer(client, {}))
  producer.sendOneway(MESSAGE)
  await world.settle(producer.flushed())
  await world.startBroker(1)
  await world.pass(30_000)
  producer.sendOneway(MESSAGE)
  await world.pass(1_000)
  equal((await messagesIn(world, client, 'orders')).length, 1)
})

for (const [kind, options] of Object.entries(SENDS)) {
  const isKept = options.shardingKey !== undefined
  test(`ten minutes after a send ${kind}, a producer ${isKept ? 'still polls' : 'no longer polls'} a missing route`, async () => {
    const world = new ClientWorld(SEED)
    await world.start()
    const client = world.client(1)
    await world.createTopic(client, MESSAGE.topic)
    const producer = await world.settle(startProducer(client, {}))
    await world.settle(producer.send(MESSAGE, options))
    world.brokerMachine(1).kill()
    await world.startNameServers()
    await world.pass(600_000)
    await world.startBroker(1)
    await world.pass(40_000)
    equal(client.routes.peek(MESSAGE.topic) !== null, isKept)
    equal((await world.settle(producer.send(MESSAGE, options))).status, 'SEND_OK')
  })
}
