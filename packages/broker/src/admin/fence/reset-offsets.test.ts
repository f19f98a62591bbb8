import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import {
  ApogeeRequestCode,
  CountUnfinishedRequestHeader,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import { popFields, poppedFrom } from '../../testing/pop.ts'
import { textsOf } from '../../testing/requests.ts'
import { countsOf, GroupScene, SHAPES } from './testing/group-scene.ts'

const SHORT = { invisibleTime: 1000 }
const LONG = { invisibleTime: 12_000 }

for (const shape of SHAPES) {
  test(`${shape}: a reset to the end skips retries and messages in flight, also at the next master`, async () => {
    const scene = await GroupScene.start(shape)
    const { cluster, consumer } = scene
    await scene.produce('abc')
    await consumer.pop(SHORT)
    await scene.settle()
    const [again] = await consumer.pop({ ...LONG, maxMsgNums: 1 })
    await scene.produce('d')
    const [first] = await consumer.pop({ ...LONG, queueId: 0, order: true })
    ok(again !== undefined && first !== undefined)
    await scene.produce('e', 1)
    const header = { group: 'g', topic: 'orders' }
    const planned = countsOf(
      await scene.call(ApogeeRequestCode.COUNT_UNFINISHED, CountUnfinishedRequestHeader, header),
    )
    equal(await scene.reset(), planned)
    ok('text' in (await consumer.change(again, 1000)))
    await scene.failOver()
    await scene.produce('x')
    await cluster.pass(14_000)
    equal(await scene.drain(), 'x')
  })

  test(`${shape}: a reset to the beginning brings each message once, although a consumer asks for more time`, async () => {
    const scene = await GroupScene.start(shape)
    const { cluster, consumer } = scene
    await scene.produce('ab')
    await consumer.pop(SHORT)
    await scene.produce('cdef')
    const held = await consumer.pop(LONG)
    await scene.settle()
    equal(await scene.reset({ timestamp: 0 }), '4 in flight, 2 retries')
    await consumer.change(held.at(-1)!, 2000)
    await consumer.ack(held[0]!)
    const [a] = await consumer.pop({ maxMsgNums: 1 })
    deepEqual([a?.text, a?.times], ['a', 0])
    await consumer.ack(a!)
    await cluster.pass(300)
    await scene.failOver()
    await cluster.pass(14_000)
    equal(await scene.drain(), 'bcdef')
  })

  test(`${shape}: a reset reaches a consumer that pulls after the master has died, and skips its retries`, async () => {
    const scene = await GroupScene.start(shape)
    const { cluster } = scene
    await scene.produce('abcd')
    await scene.produce('z', 0, 'due')
    const [a, b, c] = await scene.pulled()
    const [z] = await scene.pulled({ topic: 'due' })
    await scene.sendBack(a!, 1)
    await scene.sendBack(z!, 1)
    await scene.sendBack(b!, 2)
    await scene.settle()
    equal(await scene.reset(), '0 in flight, 2 retries')
    await scene.failOver()
    await cluster.commit(scene.master, 'g', 'orders', 2)
    const moved = await scene.pull({ queueOffset: 2 })
    deepEqual(
      [moved.code, moved.fields.get('nextBeginOffset')],
      [ResponseCode.PULL_OFFSET_MOVED, '4'],
    )
    await scene.sendBack(c!, 1)
    await cluster.pass(14_000)
    equal(await scene.pulledRetries(), 'z')
    await scene.failOver()
    await scene.produce('e')
    deepEqual(textsOf(await scene.pull({ queueOffset: 4 })), ['e'], 'the reset is picked up once')
    await scene.sendBack((await scene.pulled({ queueOffset: 4 }))[0]!, 1)
    await cluster.pass(2000)
    equal(await scene.pulledRetries(), 'ez')
  })
}

test('a reset of one queue leaves the retries and messages in flight of the other queues', async () => {
  const scene = await GroupScene.start('single')
  const { cluster, consumer } = scene
  await scene.produce('ab', 0)
  await scene.produce('xy', 1)
  await consumer.pop(SHORT)
  await scene.settle()
  equal((await consumer.pop({ ...LONG, maxMsgNums: 3 })).length, 3)
  const counts = await scene.reset({ queueId: 0, offset: 1 })
  ok(['2 in flight, 0 retries', '1 in flight, 1 retries'].includes(counts), counts)
  await scene.failOver()
  await cluster.pass(14_000)
  equal(await scene.drain(), 'bxy')
})

test('a reset leaves other groups alone, and no lag', async () => {
  const scene = await GroupScene.start('single')
  await scene.produce('ab')
  for (const group of ['g', 'h']) await scene.consumerOf(group).pop(SHORT)
  const [a, b] = await scene.pulled({ consumerGroup: 'other' })
  await scene.sendBack(a!, 1)
  await scene.sendBack(b!, 3)
  await scene.settle()
  equal(await scene.reset(), '0 in flight, 4 retries')
  const { lag } = scene.master.services
  const lags = ['%RETRY%g+orders', '%RETRY%g'].map((name) => lag.queuesOf('g', name)[0]!.lag)
  deepEqual(lags, [0, 0])
  deepEqual([await scene.drain(), await scene.drain('h')], ['', 'ab'])
})

test('a retry that has moved to the timer topic, or would move there, is void after its fence has expired', async () => {
  const scene = await GroupScene.start('single', { messageDelayLevel: '1s 80s' })
  const { cluster, master } = scene
  const expire = async (): Promise<void> => {
    const end = master.services.store.maxPhysicalOffset
    await scene.fill(2)
    scene.force(master)
    await cluster.until(() => master.services.store.minPhysicalOffset > end, 25_000, 200)
    scene.retain(master, { forcibly: false })
  }
  await scene.produce('a')
  await scene.sendBack((await scene.pulled())[0]!, 2)
  await expire()
  await scene.produce('b')
  await scene.sendBack((await scene.pulled({ queueOffset: 1 }))[0]!, 2)
  equal(await scene.reset(), '0 in flight, 1 retries or more')
  await expire()
  await scene.failOver()
  await cluster.pass(85_000)
  equal(master.services.store.maxOffset('%RETRY%g', 0), 0)
})

test('a message of the replay that fails is retried, and so is one to which a consumer has gone back itself', async () => {
  const scene = await GroupScene.start('single')
  await scene.produce('ab')
  const [a, b] = await scene.pulled()
  await scene.reset({ queueId: 0, offset: 1 })
  await scene.sendBack(b!, 1)
  equal((await scene.pull({ queueOffset: 2 })).code, ResponseCode.PULL_OFFSET_MOVED)
  await scene.sendBack(b!, 1)
  await scene.cluster.commit(scene.master, 'g', 'orders', 0)
  await scene.sendBack(a!, 1)
  await scene.settle()
  equal(await scene.pulledRetries(), 'ab')
})

test('a slave does not give out void retries', async () => {
  const scene = await GroupScene.start('pair')
  await scene.produce('a')
  await scene.sendBack((await scene.pulled())[0]!, 1)
  await scene.settle()
  const [slave] = scene.replicas
  deepEqual(await scene.cluster.texts(slave!, '%RETRY%g'), ['a'])
  await scene.reset()
  await scene.settle()
  deepEqual(await scene.cluster.texts(slave!, '%RETRY%g'), [])
})

test('with useServerSideResetOffset=false, a group that receives by POP is reset at the broker', async () => {
  const scene = await GroupScene.start('single', { useServerSideResetOffset: false })
  await scene.produce('ab')
  await scene.consumer.pop(SHORT)
  await scene.settle()
  equal(await scene.reset({ isForce: true }), '0 in flight, 2 retries')
  equal(await scene.drain(), '')
})

test('a lower offset that is committed for a group of POP holds over a restart', async () => {
  const scene = await GroupScene.start('single')
  const { cluster, consumer, master } = scene
  await scene.produce('abcd')
  const [a, , , d] = await consumer.pop(LONG)
  await cluster.commit(master, 'g', 'orders', 1)
  ok(!('text' in (await consumer.change(d!, 1000))))
  ok('text' in (await consumer.change(a!, 5000)))
  await scene.failOver()
  await cluster.pass(14_000)
  equal(await scene.drain(), 'abcd')
})

test('a reset that the store refuses changes nothing', async () => {
  const scene = await GroupScene.start('single')
  await scene.produce('a')
  await scene.consumer.pop(SHORT)
  await scene.produce('b')
  const { disk } = scene.master.simHost
  disk.faults.failWhen(({ kind, path }) => kind === 'write' && path.includes('commitlog'), {
    code: 'ENOSPC',
  })
  await scene.cluster.send(scene.master, 'orders', 'refused')
  const error = await scene.reset().catch((thrown: Error) => thrown.message)
  ok(error.includes('the change was not made'), error)
  disk.faults.clear()
  await scene.cluster.pass(12_000)
  equal(await scene.drain(), 'ab')
})

test('a read that began before a reset gives out nothing', async () => {
  const scene = await GroupScene.start('single')
  const { cluster, master } = scene
  await scene.produce('ab')
  const { store } = master.services
  const getMessage = store.getMessage.bind(store)
  store.getMessage = (query, done) => {
    if (query.topic !== 'orders') getMessage(query, done)
    else cluster.world.clock.after(500, () => getMessage(query, done))
  }
  const request = { code: RequestCode.POP_MESSAGE, fields: popFields() }
  const reading = cluster.client.invoke(master.address, request, 5000)
  await cluster.pass(100)
  await scene.reset()
  deepEqual(poppedFrom(await cluster.settle(reading)), [])
})
