import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { type PopScene, popScene } from '../testing/pop.ts'

const ORDER = { order: true, maxMsgNums: 1, invisibleTime: 60_000 }

/** `fail` sets what happens to the next write to the log. */
async function fullScene(): Promise<PopScene & { fail: (fault: object) => void }> {
  const scene = await popScene({ flushDiskType: 'SYNC_FLUSH', syncFlushTimeout: 2000 })
  await scene.send('a', 'b')
  await scene.world.pass(3000)
  const { faults } = scene.world.host.disk
  const fail = (fault: object): void =>
    faults.failWhen(
      ({ kind, path }) => kind.startsWith('write') && path.includes('/commitlog/'),
      fault,
      1,
    )
  return { ...scene, fail }
}

test('messages come once when their check point is late and the next one finds a full disk', async () => {
  const { consumer, fail, world } = await fullScene()
  fail({ stallMs: 8000 })
  fail({ code: 'ENOSPC' })
  const ask = { maxMsgNums: 1, invisibleTime: 60_000 }
  const late = consumer.texts(ask)
  await world.pass(3000)
  const refused = consumer.texts(ask)
  await world.pass(10_000)
  const texts = [...(await late), ...(await refused)]
  for (let i = 0; i < 5; i++) {
    texts.push(...(await consumer.texts(ask)))
    await world.pass(1000)
  }
  deepEqual(texts.toSorted(), ['a', 'b'])
  await world.stop()
})

test('messages in order stay acknowledged when their repeated request has found a full disk', async () => {
  const { consumer, fail, world } = await fullScene()
  const [a] = await consumer.pop({ ...ORDER, attemptId: 'x' })
  fail({ code: 'ENOSPC' })
  deepEqual(await consumer.texts({ ...ORDER, attemptId: 'x' }), [])
  await world.pass(3000)
  await consumer.ack(a!)
  deepEqual(await consumer.texts({ ...ORDER, attemptId: 'y' }), ['b'])
  await world.stop()
})

test('a message in order keeps its invisible time when a full disk refuses the new one', async () => {
  const { consumer, fail, world } = await fullScene()
  const [a] = await consumer.pop({ ...ORDER, invisibleTime: 10_000 })
  fail({ code: 'ENOSPC' })
  equal('code' in (await consumer.change(a!, 60_000)), true)
  await world.pass(10_100)
  deepEqual(await consumer.texts(ORDER), ['a'])
  await world.stop()
})

test('a message is delivered later when its checkpoint finds a full disk', async () => {
  const { consumer, fail, world } = await fullScene()
  const ask = { maxMsgNums: 1, invisibleTime: 60_000 }
  deepEqual(await consumer.texts(ask), ['a'])
  fail({ code: 'ENOSPC' })
  deepEqual(await consumer.texts(ask), [])
  await world.pass(3000)
  deepEqual(await consumer.texts(ask), ['b'])
  await world.stop()
})
