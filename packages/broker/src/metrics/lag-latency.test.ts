import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { isMalformed } from '@apogee/base'
import {
  decodeBody,
  QueryConsumeTimeSpanBody,
  QueryConsumeTimeSpanRequestHeader,
  RequestCode,
} from '@apogee/protocol'
import { spoilQueue } from '../testing/bad-places.ts'
import { BrokerWorld } from '../testing/broker-world.ts'
import { pullWith, sendWith } from '../testing/requests.ts'

const FAILURES = 'apogee_metrics_refresh_failures_total'
const LAG = 'rocketmq_consumer_lag_messages'
const LATENCY = 'rocketmq_consumer_lag_latency_milliseconds'

test('a group whose next messages were deleted is as late as the first message that is left', async () => {
  const world = new BrokerWorld(44_100, { mappedFileSizeCommitLog: 65_536 })
  const broker = await world.start()
  const { config, store } = broker.services!
  const client = world.client('127.0.0.1')
  const latency = (): number | undefined =>
    [...broker.metrics()].find(
      ({ name, labels }) => name === LATENCY && labels['topic'] === 'orders',
    )?.value
  for (let i = 0; i < 30; i++) await sendWith(world, client, {}, 'x'.repeat(10_000))
  await pullWith(world, client, { commitOffset: 1, sysFlag: 5 })
  await world.pass(70_000)
  config.update(new Map([['fileReservedTime', '1']]))
  await world.pass(2 * 3_600_000)
  store.deleteExpiredNow()
  await world.pass(2000)
  ok(store.minOffset('orders', 0) > 1)
  await world.settle(broker.refreshMetrics())
  ok(latency()! > 2 * 3_600_000, String(latency()))

  const header = { topic: 'orders', group: 'g' }
  const code = RequestCode.QUERY_CONSUME_TIME_SPAN
  const answer = await world.call(client, code, QueryConsumeTimeSpanRequestHeader, header)
  const spans = decodeBody(QueryConsumeTimeSpanBody, answer.body)
  ok(!isMalformed(spans))
  const { delayTime } = spans.consumeTimeSpanSet.find(
    ({ messageQueue }) => messageQueue?.queueId === 0,
  )!
  ok(delayTime > 2 * 3_600_000, String(delayTime))

  // The last figures stay while the next ones are read.
  const refreshed = broker.refreshMetrics()
  for (let turn = 0; turn < 30; turn++) {
    await Promise.resolve()
    equal(latency() === undefined, false, `turn ${turn}`)
  }
  await world.settle(refreshed)
  await world.stop()
})

test('there are metrics although a queue cannot be loaded from disk', async () => {
  const world = new BrokerWorld(44_101)
  const { services } = await world.start()
  const client = world.client('127.0.0.1')
  await sendWith(world, client, {})
  services!.groups.find('g')
  // The start loads the queues of the first offsets in the table.
  for (let queueId = 0; queueId < 250; queueId++) {
    services!.offsets.commitOffset('g', 'other', queueId, 0)
  }
  services!.offsets.commitOffset('g', 'orders', 0, 0)
  await world.stop()
  const broker = await world.start()
  spoilQueue(world)
  await world.settle(broker.refreshMetrics())
  const metrics = [...broker.metrics()]
  ok(metrics.some(({ name, labels }) => name === LAG && labels['topic'] === 'other'))
  ok(metrics.find(({ name }) => name === FAILURES)!.value > 0)
  await world.stop()
})
