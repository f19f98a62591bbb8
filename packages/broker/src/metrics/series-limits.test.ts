import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { assertShortTurns } from '@apogee/env/testing'
import { BrokerWorld } from '../testing/broker-world.ts'
import { sendWith } from '../testing/requests.ts'
import { READINGS_MAX } from './series-limits.ts'

test('beyond the series limit, the largest lags keep their series and the rest is counted', async () => {
  const world = new BrokerWorld(59_100)
  const broker = await world.start()
  const { groups, offsets } = broker.services!
  await sendWith(world, world.client('127.0.0.1'), {})
  const last = READINGS_MAX + 4
  for (let n = 0; n <= last; n++) {
    groups.find(`g${n}`)
    offsets.commitOffset(`g${n}`, 'orders', 0, n === last ? 0 : 1)
  }
  const refresh = (): Promise<void> => world.settle(broker.refreshMetrics())
  await world.pass(10_000)
  await assertShortTurns([world.host], refresh)
  const metrics = [...broker.metrics()]
  const lags = metrics.filter(({ name }) => name === 'rocketmq_consumer_lag_messages')
  equal(lags.length, READINGS_MAX)
  deepEqual([lags[0]!.labels['consumer_group'], lags[0]!.value], [`g${last}`, 1])
  const leftOut = metrics.filter(
    ({ name, value }) => name === 'apogee_metrics_left_out' && value > 0,
  )
  deepEqual(
    leftOut.map(({ labels, value }) => [labels['kind'], value]),
    [['lag', 5]],
  )
  await world.stop()
})
