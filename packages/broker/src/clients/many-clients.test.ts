import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { assertShortTurns } from '@apogee/env/testing'
import { buildSubscription } from '@apogee/protocol'
import type { ConsumeQueue } from '@apogee/store'
import { BrokerWorld } from '../testing/broker-world.ts'
import { FakeConnection } from '../testing/fake-connection.ts'
import type { SubscriptionFields } from './filter-compiler.ts'

const CLIENTS = 16_000
const MODE = {
  consumeType: 'CONSUME_PASSIVELY',
  messageModel: 'CLUSTERING',
  consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
} as const

test('notifications, polls and expiry of 16,000 clients take short turns', async () => {
  const world = new BrokerWorld(1, { channelExpiredTimeout: 15_000 })
  const { consumers, locks, longPolling, producers } = (await world.start()).services!
  const { clock } = world.env!
  const connections = Array.from({ length: CLIENTS }, () => new FakeConnection())
  let resumed = 0
  const resumer = { resumePull: () => resumed++, dropPull: () => {} }
  const subscribe = (index: number, tag: string, version: number): void => {
    const client = { connection: connections[index]!, clientId: 'c', language: 0, version: 400 }
    const subscriptions = [
      buildSubscription(`t${index}`, tag, 'TAG', version) as SubscriptionFields,
    ]
    const group = `g${index}`
    consumers.register({ group, client, mode: MODE, subscriptions, fingerprint: 0, notify: true })
    producers.register(group, client)
  }
  for (const [index, connection] of connections.entries()) {
    const [group, topic] = [`g${index}`, `t${index}`]
    subscribe(index, 'old', 1)
    locks.tryLockBatch(group, [{ topic, brokerName: 'b', queueId: 0 }], 'c')
    const queue = { topic, maxOffset: 0, waiter: null } as ConsumeQueue
    const { filter } = consumers.findSubscription(group, topic)!
    longPolling.park(queue, 0, filter, clock.monotonicMs() + 2000, connection, resumer, index)
  }
  const pass = (ms: number, stepsMax?: number): Promise<void> =>
    assertShortTurns([world.host], () => world.pass(ms), stepsMax)

  await pass(10, CLIENTS)
  equal(connections.filter(({ sent }) => sent.length === 1).length, CLIENTS)
  clock.soon(() => subscribe(0, 'new', 2))
  await pass(10, 1000)
  equal(resumed, 1)
  await pass(5000)
  equal(resumed, CLIENTS)
  await pass(70_000)
  equal(consumers.all().size + producers.all().size + locks.size, 0)
})
