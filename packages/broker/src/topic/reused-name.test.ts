import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import { GroupScene, SHAPES } from '../admin/fence/testing/group-scene.ts'

async function makeAgain({ cluster, master }: GroupScene, topic: string): Promise<void> {
  equal((await cluster.deleteTopic(master, topic)).code, ResponseCode.SUCCESS)
  await cluster.createTopic(master, topic, 1)
}

for (const shape of SHAPES) {
  test(`${shape}: a topic made again gets no timer, delayed, half or failed message of its predecessor`, async () => {
    const scene = await GroupScene.start(shape)
    const { cluster, consumer } = scene
    await scene.produce('abc', 0, 'due')
    const [a, b] = await scene.pulled({ topic: 'due' })
    await scene.sendBack(a!, 1)
    await scene.sendBack(b!, 2)
    await consumer.pop({ topic: 'due', invisibleTime: 12_000 })
    await scene.send('timer', ['TIMER_DELAY_SEC', '12'])
    await scene.send('level', ['DELAY', '2'])
    const half = await scene.prepare('half')
    await scene.settle()
    await makeAgain(scene, 'due')
    await scene.send('new', ['TIMER_DELAY_SEC', '12'])
    await scene.produce('x', 0, 'due')
    await scene.failOver()
    equal((await scene.end(half!)).code, ResponseCode.TOPIC_NOT_EXIST)
    await cluster.pass(14_000)
    deepEqual([await scene.drain('g', { topic: 'due' }), await scene.pulledRetries()], ['newx', ''])
  })
}

test('messages of a deleted topic are not renewed behind its deletion', async () => {
  const scene = await GroupScene.start('single', { messageDelayLevel: '1s 80s' })
  const { cluster, master } = scene
  await scene.send('timer', ['TIMER_DELAY_SEC', '80'])
  await scene.send('level', ['DELAY', '2'])
  const half = await scene.prepare('half')
  await makeAgain(scene, 'due')
  await scene.fill(3)
  scene.force(master)
  await cluster.until(() => master.services.store.minPhysicalOffset > 65_536, 25_000, 200)
  await scene.failOver()
  await scene.end(half!)
  await cluster.pass(85_000)
  equal(master.services.store.maxOffset('due', 0), 0)
})

test('a timer message that is due while a Raft group commits the deletion of its topic is dropped', async () => {
  const scene = await GroupScene.start('group')
  const { cluster, master, replicas } = scene
  await scene.send('timer', ['TIMER_DELAY_MS', '2000'])
  await cluster.pass(1850)
  cluster.world.network.partition(
    [master.host],
    replicas.map(({ host }) => host),
  )
  const fields = new Map([['topic', 'due']])
  const request = { code: RequestCode.DELETE_TOPIC_IN_BROKER, fields }
  const deleted = cluster.client.invoke(master.address, request, 5000)
  await cluster.pass(250)
  cluster.world.network.heal()
  equal((await cluster.settle(deleted)).code, ResponseCode.SUCCESS)
  await cluster.createTopic(master, 'due', 1)
  await scene.settle()
  deepEqual(await cluster.texts(master, 'due'), [])
})

test('an offset that is committed while a Raft group deletes its topic does not count for the next topic', async () => {
  const scene = await GroupScene.start('group')
  const { cluster, master, replicas } = scene
  await scene.produce('ab')
  const hosts = replicas.map(({ host }) => host)
  cluster.world.network.partition([master.host], hosts)
  const fields = new Map([['topic', 'orders']])
  const request = { code: RequestCode.DELETE_TOPIC_IN_BROKER, fields }
  const deleted = cluster.client.invoke(master.address, request, 5000)
  await cluster.until(() => master.services.deleted.isPending('orders'))
  master.services.offsets.commitOffset('g', 'orders', 0, 2)
  void master.services.offsets.whenCommitted!()
  await cluster.pass(10)
  cluster.world.network.heal()
  equal((await cluster.settle(deleted)).code, ResponseCode.SUCCESS)
  await scene.failOver()
  await cluster.createTopic(scene.master, 'orders', 1)
  await scene.produce('xyz')
  equal(await scene.drain(), 'xyz')
})
