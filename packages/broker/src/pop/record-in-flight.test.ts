import { deepEqual, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerWorld } from '../testing/broker-world.ts'
import { CheckPoint, PopQueue } from './core/check-point.ts'
import { recordInFlight } from './record-in-flight.ts'

test('a message whose copy is still being stored does not count as gone', async () => {
  const world = new BrokerWorld(1)
  await world.start()
  await world.send(world.client('10.0.0.2'), 'orders', 'in flight')
  const { store } = world.broker!.services!
  const times = { popTime: 0, invisibleMs: 1000, dueMs: 1000 }
  const point = new CheckPoint(new PopQueue('orders', 'g', 0), 0, [0, 1], times)
  const { confirmed } = store.commitLog
  point.copies = new Map([
    [0, confirmed],
    [1, confirmed],
  ])

  const original = await world.settle(store.readRecord(0))
  deepEqual(await world.settle(recordInFlight(store, point, 0)), original)
  // The queue does not have this one, as after an earlier renewal.
  await rejects(world.settle(recordInFlight(store, point, 1)), { code: 'POP_COPY_NOT_STORED' })
  await world.stop()
})
