import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { liteQueueOf, ResponseCode } from '@apogee/protocol'
import { BrokerWorld } from '../testing/broker-world.ts'

test("a producer cannot create a lite queue with the properties of Apache's broker", async () => {
  const world = new BrokerWorld(1)
  const { store } = (await world.start()).services!
  const properties: [string, string][] = [
    ['__LITE_TOPIC', 'a'],
    ['INNER_MULTI_DISPATCH', liteQueueOf('orders', 'a')],
    ['INNER_MULTI_QUEUE_OFFSET', '0'],
  ]
  const { code } = await world.send(world.client('10.0.0.2'), 'orders', 'x', { properties })
  equal(code, ResponseCode.SUCCESS)
  await world.pass(100)
  equal(store.liteQueueNames().size, 0)
})
