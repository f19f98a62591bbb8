import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import { PopConsumer, type Popped, type PopScene, poppedFrom, popScene } from '../testing/pop.ts'

const ORDER = { order: true, queueId: 0, maxMsgNums: 2 }

test('a group gets the messages of a queue in order, and the next ones only after these', async () => {
  const { consumer, send, world } = await popScene()
  await send('a', 'b', 'c')
  const popped = await consumer.pop(ORDER)
  deepEqual(
    popped.map(({ text }) => text),
    ['a', 'b'],
  )
  const other = new PopConsumer(world, world.client('10.0.0.4'))
  deepEqual(await other.texts(ORDER), [])
  equal((await consumer.ack(popped[1]!)).code, ResponseCode.SUCCESS)
  deepEqual(await other.texts(ORDER), [])
  const waiting = other.texts({ ...ORDER, pollTime: 10_000 })
  equal((await consumer.ack(popped[0]!)).code, ResponseCode.SUCCESS)
  deepEqual(await waiting, ['c'])
})

test('unacknowledged messages come again in their place, and tell how often they came', async () => {
  const { consumer, send, world } = await popScene()
  await send('a', 'b', 'c')
  const [a] = await consumer.pop(ORDER)
  await consumer.ack(a!)
  await world.pass(10_100)
  const answer = await consumer.ask(ORDER)
  equal(answer.fields.get('orderCountInfo'), '0 qo0%1 1;0 0 0')
  equal(answer.fields.get('reviveQid'), '999')
  await world.pass(10_100)
  deepEqual(await consumer.texts(ORDER), ['b', 'c'])
})

test('a repeated attempt gets the same messages, another one waits', async () => {
  const { consumer, send } = await popScene()
  await send('a', 'b', 'c')
  deepEqual(await consumer.texts({ ...ORDER, attemptId: 'x' }), ['a', 'b'])
  deepEqual(await consumer.texts({ ...ORDER, attemptId: 'y' }), [])
  const again = await consumer.ask({ ...ORDER, attemptId: 'x' })
  equal(again.fields.get('orderCountInfo'), '0 0 0')
})

test('an attempt that is repeated within the same ms gets the messages a moment later', async () => {
  const { consumer, send } = await popScene()
  await send('a', 'b', 'c')
  const attempt = { ...ORDER, attemptId: 'x', pollTime: 1_000 }
  const asked = Array.from({ length: 8 }, () => consumer.texts(attempt))
  deepEqual(await Promise.all(asked), new Array(8).fill(['a', 'b']))
})

test('a changed invisible time holds the queue, over a kill too', async () => {
  const { consumer, send, world } = await popScene()
  await send('a', 'b', 'c')
  const [a, b] = await consumer.pop(ORDER)
  await consumer.ack(a!)
  const later = (await consumer.change(b!, 30_000)) as Popped
  await world.pass(11_000)
  world.host.kill()
  await world.pass(500)
  await world.start()
  const other = new PopConsumer(world, world.client('10.0.0.4'))
  deepEqual(await other.texts(ORDER), [])
  await world.pass(10_000)
  deepEqual(await other.texts(ORDER), [])
  equal((await other.ack(later)).code, ResponseCode.SUCCESS)
  deepEqual(await other.texts(ORDER), ['c'])
})

test('a group in order begins at the offset of a reset after a kill, too', async () => {
  const { consumer, send, world } = await popScene()
  await send('a', 'b', 'c')
  for (const popped of await consumer.pop(ORDER)) await consumer.ack(popped)
  await world.pass(300)
  equal(world.broker!.services!.offsets.assignResetOffset('orders', 'g', 0, 0), true)
  await world.pass(300)
  world.host.kill()
  await world.pass(100)
  await world.start()
  const other = new PopConsumer(world, world.client('10.0.0.4'))
  deepEqual(await other.texts(ORDER), ['a', 'b'])
})

test('a broker that starts anew knows how often messages came before', async () => {
  const { consumer, send, world } = await popScene()
  await send('a')
  for (let i = 0; i < 3; i++) {
    deepEqual(await consumer.texts(ORDER), ['a'])
    await world.pass(15_000)
  }
  await world.stop()
  await world.start()
  equal((await consumer.ask(ORDER)).fields.get('orderCountInfo'), '0 qo0%0 3;0 0 3')
})

test('a master whose clock is behind holds the queue no longer than the consumer asked', async () => {
  const { consumer, send, world } = await popScene()
  const yearMs = 365 * 24 * 3600 * 1000
  world.host.jumpWall(yearMs)
  await send('a')
  deepEqual(await consumer.texts(ORDER), ['a'])
  await world.stop()
  world.host.jumpWall(-yearMs)
  await world.start()
  await world.pass(10_100)
  deepEqual(await consumer.texts(ORDER), ['a'])
})

/** Receives a batch, acknowledges those that `isAcknowledged` accepts, and lets the invisible time of the others end. */
async function attempt(
  { consumer, world }: Pick<PopScene, 'consumer' | 'world'>,
  maxMsgNums: number,
  isAcknowledged: (text: string) => boolean,
): Promise<string> {
  const answer = await consumer.ask({ ...ORDER, maxMsgNums })
  const popped = poppedFrom(answer)
  for (const one of popped) if (isAcknowledged(one.text)) await consumer.ack(one)
  if (!popped.every(({ text }) => isAcknowledged(text))) await world.pass(10_100)
  const counts = answer.fields.get('orderCountInfo') ?? ''
  const offsets = popped.map(({ message }) => message.queueOffset)
  if (popped.length > 0) equal(answer.fields.get('msgOffsetInfo'), `0 0 ${offsets.join(',')}`)
  const failuresOf = (offset: number): string => counts.match(`qo0%${offset} (\\d+)`)?.[1] ?? '0'
  return popped.map(({ text }, i) => `${text}:${failuresOf(offsets[i]!)}`).join(' ')
}

test('of a failed batch, acknowledged messages do not come again, and only the first counts attempts', async () => {
  const scene = await popScene()
  await scene.send('a1', 'b1', 'a2', 'b2')
  const isB = (text: string): boolean => text.startsWith('b')
  equal(await attempt(scene, 8, isB), 'a1:0 b1:0 a2:0 b2:0')
  await scene.send('b3')
  equal(await attempt(scene, 8, isB), 'a1:1 a2:0 b3:0')
  equal(await attempt(scene, 8, (text) => text === 'a1'), 'a1:2 a2:0')
  equal(await attempt(scene, 8, () => true), 'a2:1')
  equal(await attempt(scene, 8, () => true), '')
})

test('a smaller batch remembers the acknowledged messages behind it, also over a restart', async () => {
  const scene = await popScene()
  const { send, world } = scene
  await send('a1', 'a2', 'b1', 'a3', 'b2', 'a4')
  await attempt(scene, 8, (text) => text.startsWith('b'))
  equal(await attempt(scene, 1, () => true), 'a1:1')
  await world.stop()
  await world.start()
  const again = { world, consumer: new PopConsumer(world, world.client('10.0.0.4')) }
  equal(await attempt(again, 1, () => true), 'a2:0')
  equal(await attempt(again, 8, () => true), 'a3:0 a4:0')
  equal(await attempt(again, 8, () => true), '')
})

test('acknowledged messages do not come again when a crash leaves the offset ahead of its lock', async () => {
  const { consumer, send, world } = await popScene()
  await send('a1', 'a2', 'b1')
  const [a1, , b1] = await consumer.pop({ ...ORDER, maxMsgNums: 3 })
  await consumer.ack(b1!)
  await world.pass(1000)
  await consumer.ack(a1!)
  await world.settle(world.broker!.services!.files.offsets.flush())
  world.host.kill()
  await world.start()
  await world.pass(10_000)
  deepEqual(await new PopConsumer(world, world.client('10.0.0.4')).texts(ORDER), ['a2'])
})

test('a batch of any size that is acknowledged costs the next message no attempt', async () => {
  for (const count of [30, 31, 32]) {
    const scene = await popScene()
    await scene.send(...Array.from({ length: count }, () => 'a'), 'b')
    await attempt(scene, count, () => true)
    equal(await attempt(scene, 1, () => true), 'b:0', `after ${count}`)
  }
})
