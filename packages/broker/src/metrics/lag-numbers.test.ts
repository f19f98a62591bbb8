import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerWorld } from '../testing/broker-world.ts'
import { sendWith } from '../testing/requests.ts'

const GROUPS = 2300

test('the lag of many groups is computed in slices, and only as far as it is read', async (t) => {
  const world = new BrokerWorld(44_300)
  const broker = await world.start()
  const { groups, lag, offsets } = broker.services!
  await sendWith(world, world.client('127.0.0.1'), {})
  for (let group = 0; group < GROUPS; group++) {
    groups.find(`g${group}`)
    offsets.commitOffset(`g${group}`, 'orders', 0, 0)
  }
  const computed = t.mock.method(lag, 'queuesOf').mock

  const counts: number[] = []
  const watch = (): void => {
    counts.push(computed.callCount())
    if (computed.callCount() < GROUPS && counts.length < 100) world.env!.clock.soon(watch)
  }
  // The first refresh reads the message, so that the second does not wait for the disk.
  await world.settle(broker.refreshMetrics())
  computed.resetCalls()
  const refreshed = broker.refreshMetrics()
  world.env!.clock.soon(watch)
  await world.settle(refreshed)
  ok(
    counts.some((count) => count > 0 && count < GROUPS),
    counts.join(),
  )

  computed.resetCalls()
  for (const { name } of broker.metrics()) if (name === 'rocketmq_consumer_lag_messages') break
  equal(computed.callCount(), 1)
  await world.stop()
})
