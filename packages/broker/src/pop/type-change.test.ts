import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResetOffsetRequestHeader, ResponseCode } from '@apogee/protocol'
import { GroupScene } from '../admin/fence/testing/group-scene.ts'
import { PopConsumer, popScene } from '../testing/pop.ts'

test('a group that stops consuming in order gets a locked message when its invisible time is over', async () => {
  const scene = await GroupScene.start('single')
  await scene.produce('ab')
  deepEqual(await scene.consumer.texts({ order: true, maxMsgNums: 1, invisibleTime: 2000 }), ['a'])
  equal(await scene.drain(), '')
  await scene.settle()
  equal(await scene.drain(), 'ab')
  await scene.failOver()
  await scene.produce('c')
  equal((await scene.drain()).at(-1), 'c')
})

test('a receipt from ordered consumption cannot lock a queue whose message was received again', async () => {
  const { consumer, send, world } = await popScene()
  await send('a')
  const [ordered] = await consumer.pop({ order: true, invisibleTime: 1000 })
  await world.pass(1500)
  deepEqual(await consumer.texts({ invisibleTime: 600_000 }), ['a'])
  equal('code' in (await consumer.change(ordered!, 600_000)), true)
  await send('b')
  deepEqual(await consumer.texts(), ['b'])
  await world.stop()
})

test('a group that begins to consume in order gets its retries and messages in flight', async () => {
  const scene = await GroupScene.start('single')
  await scene.produce('ab')
  await scene.consumer.pop({ maxMsgNums: 1, invisibleTime: 1000 })
  await scene.consumer.pop({ invisibleTime: 5000 })
  await scene.settle()
  await scene.failOver()
  const ordered = { order: true }
  equal(await scene.drain('g', ordered), 'a')
  await scene.settle()
  equal(await scene.drain('g', ordered), 'b')
})

test('a group that begins to pull soon after a crash goes on behind what it has received by POP since', async () => {
  const { consumer, send, world } = await popScene({ flushConsumerOffsetInterval: 1000 })
  await send('a')
  await consumer.ack((await consumer.pop())[0]!)
  await world.pass(1500)
  world.host.kill()
  await world.start()
  const client = world.client('10.0.0.4')
  await world.send(client, 'orders', 'b')
  deepEqual(await new PopConsumer(world, client).texts(), ['b'])
  const { code } = await world.pull(client, 'g', 'orders', { offset: 2 })
  equal(code, ResponseCode.PULL_NOT_FOUND)
})

test('a restart does not repeat a reset after which the group has gone on by pull', async () => {
  const { consumer, send, world } = await popScene({ reviveQueueNum: 1 })
  await send('a', 'b', 'c')
  await consumer.ack((await consumer.pop({ maxMsgNums: 1 }))[0]!)
  // The message that another group has in flight makes a start read all later records of the revive queue.
  await new PopConsumer(world, consumer.client, 'other').pop({ invisibleTime: 600_000 })
  const reset = { topic: 'orders', group: 'g', timestamp: 0 }
  const code = RequestCode.INVOKE_BROKER_TO_RESET_OFFSET
  equal(
    (await world.call(consumer.client, code, ResetOffsetRequestHeader, reset)).code,
    ResponseCode.SUCCESS,
  )
  equal((await world.pull(consumer.client, 'g', 'orders')).code, ResponseCode.PULL_OFFSET_MOVED)
  world.broker!.services!.offsets.commitOffset('g', 'orders', 0, 3)
  await world.stop()
  await world.start()
  await world.pass(1000)
  equal(world.broker!.services!.offsets.queryOffset('g', 'orders', 0), 3)
})

test('a group with messages in flight is known to receive by POP, although a crash has taken its offsets', async () => {
  const { consumer, send, world } = await popScene()
  await send('a')
  await consumer.pop()
  world.host.kill()
  await world.pass(100)
  const { pop, retryOwners } = (await world.start()).services!
  await world.until(() => pop.ready !== null)
  equal(retryOwners.hasPopped('g', 'orders'), true)
  await world.stop()
})

test('retries that are in flight in order move to the new name of their topic only when their time is over', async () => {
  const { consumer, send, world } = await popScene({ enableRetryTopicV2: false })
  await send('a')
  await consumer.pop({ invisibleTime: 1000 })
  await world.pass(2000)
  deepEqual(await consumer.texts({ order: true, invisibleTime: 20_000 }), ['a'])
  const change = Buffer.from('enableRetryTopicV2=true')
  await world.call(consumer.client, RequestCode.UPDATE_BROKER_CONFIG, {}, {}, change)
  await world.pass(10_000)
  deepEqual(await consumer.texts({ order: true }), [])
  await world.pass(20_000)
  deepEqual(await consumer.texts({ order: true }), ['a'])
  await world.stop()
})
