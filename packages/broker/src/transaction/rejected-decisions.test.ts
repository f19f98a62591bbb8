import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { DeleteTopicRequestHeader, RequestCode } from '@apogee/protocol'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { BrokerWorld } from '../testing/broker-world.ts'
import { TestTransactionProducer } from '../testing/transactions.ts'

const event = 'transaction_decision_rejected'

async function withHalfMessage(values: Partial<BrokerConfigValues> = {}) {
  const world = new BrokerWorld(1, values)
  const warnings: { event?: string; reason?: string }[] = []
  world.log = { ...world.log, warn: (fields) => void warnings.push(fields) }
  await world.start()
  const producer = new TestTransactionProducer(world, '10.0.0.2')
  const half = await producer.prepared('pay', 'one')
  const rejections = () => warnings.filter((warning) => warning.event === event)
  return { half, producer, rejections, world }
}

test('a rejected commit is logged with its reason, with a rate limit', async () => {
  const { half, producer, rejections } = await withHalfMessage()
  await producer.end(half, 'commit', { producerGroup: 'other' })
  await producer.end(half, 'commit', { producerGroup: 'other' })
  deepEqual(rejections(), [
    { event, group: 'other', physicalOffset: 0, reason: 'The producer group wrong' },
  ])
})

test('an accepted commit is not logged', async () => {
  const { half, producer, rejections } = await withHalfMessage()
  equal((await producer.end(half, 'commit')).code, 0)
  deepEqual(rejections(), [])
})

test('a commit to a deleted topic is logged', async () => {
  const { half, producer, rejections, world } = await withHalfMessage()
  const admin = world.client('10.0.0.3')
  await world.call(admin, RequestCode.DELETE_TOPIC_IN_BROKER, DeleteTopicRequestHeader, {
    topic: 'pay',
  })
  await producer.end(half, 'commit')
  match(rejections()[0]?.reason ?? '', /topic\[pay\] was deleted/)
})

test('a commit without enough in-sync replicas is logged', async () => {
  const { half, producer, rejections, world } = await withHalfMessage({
    brokerRole: 'SYNC_MASTER',
    inSyncReplicas: 1,
  })
  deepEqual(world.broker!.config.update(new Map([['minInSyncReplicas', '2']])), [])
  await producer.end(half, 'commit')
  match(rejections()[0]?.reason ?? '', /in-sync replicas not enough/)
})
