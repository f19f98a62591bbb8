import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerWorld } from '../testing/broker-world.ts'
import { TestTransactionProducer } from '../testing/transactions.ts'

test('a rejected commit is logged with its reason, at most once per second', async () => {
  const world = new BrokerWorld(1)
  const warnings: { event?: string }[] = []
  world.log = { ...world.log, warn: (fields) => void warnings.push(fields) }
  await world.start()
  const producer = new TestTransactionProducer(world, '10.0.0.2')
  const half = await producer.prepared('pay', 'one')
  await producer.end(half, 'commit', { producerGroup: 'other' })
  await producer.end(half, 'commit', { producerGroup: 'other' })
  const event = 'transaction_decision_rejected'
  deepEqual(
    warnings.filter((warning) => warning.event === event),
    [{ event, group: 'other', physicalOffset: 0, reason: 'The producer group wrong' }],
  )
})
