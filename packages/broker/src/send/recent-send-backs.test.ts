import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '@apogee/env/testing'
import { ConsumerSendMsgBackRequestHeader, encodeHeader, RequestCode } from '@apogee/protocol'
import { GroupScene, SHAPES } from '../admin/fence/testing/group-scene.ts'
import { heartbeatRequest } from '../testing/requests.ts'
import type { Shape } from '../testing/retention-scene.ts'
import { RecentSendBacks } from './recent-send-backs.ts'

const RETRY = '%RETRY%g'
const DUE_MS = 1500

async function start(shape: Shape = 'single') {
  const scene = await GroupScene.start(shape)
  await scene.produce('ab')
  const [a, b] = await scene.pulled()
  const retries = async (group = 'g'): Promise<string> => {
    await scene.cluster.pass(DUE_MS)
    return scene.pulledRetries(group)
  }
  return { a: a!, b: b!, retries, scene, services: scene.master.services }
}

for (const shape of SHAPES) {
  test(`${shape}: the retries of a consumer that never commits do not double with each restart`, async () => {
    const { a, scene } = await start(shape)
    const counts: number[] = []
    for (let delivered = [a]; counts.length < 6; ) {
      counts.push(delivered.length)
      for (const message of delivered) await scene.sendBack(message, 1)
      await scene.cluster.pass(DUE_MS)
      delivered = [a, ...(await scene.pulled({ topic: RETRY }))]
    }
    deepEqual(counts, [1, 2, 4, 7, 11, 16])
  })
}

test('concurrent send-backs store one retry for each message and group', async () => {
  const { a, b, retries, scene } = await start('group')
  const { cluster, master } = scene
  const code = RequestCode.CONSUMER_SEND_MSG_BACK
  const requests = ['g', 'h', 'g'].flatMap((group) =>
    [a, b, a].map(({ physicalOffset: offset }) => {
      const fields = encodeHeader(ConsumerSendMsgBackRequestHeader, {
        offset,
        group,
        delayLevel: 1,
      })
      return cluster.client.invoke(master.address, { code, fields }, 3000)
    }),
  )
  deepEqual([await retries(), await retries('h')], ['ab', 'ab'])
  for (const response of await Promise.all(requests)) equal(response.code, 0)
})

test('a message gets a new retry as soon as its last one is due, whatever the group has committed', async () => {
  const { a, retries, scene } = await start()
  for (const expected of ['a', 'aa', 'aaa']) {
    await scene.sendBack(a, 1)
    equal(await retries(), expected)
  }
})

test('every send-back of a pull consumer is stored', async () => {
  const { a, retries, scene, services } = await start()
  const heartbeat = heartbeatRequest({ consumeType: 'CONSUME_ACTIVELY' })
  await scene.cluster.ask(scene.master.address, heartbeat)
  for (const level of [1, 1, 1, -1, -1]) await scene.sendBack(a, level)
  deepEqual([await retries(), services.store.maxOffset('%DLQ%g', 0)], ['aaa', 2])
})

test('a send-back with another delay level gets its own retry', async () => {
  const { a, retries, scene } = await start()
  await scene.sendBack(a, 3)
  await scene.sendBack(a, 1)
  equal(await retries(), 'a')
})

test('a record is dead-lettered again if a group reads the dead letters', async () => {
  const { a, scene, services } = await start()
  await scene.sendBack(a, -1)
  await scene.pull({ consumerGroup: 'h', topic: '%DLQ%g' })
  await scene.sendBack(a, -1)
  equal(services.store.maxOffset('%DLQ%g', 0), 2)
})

test('a message that fails again after an offset reset gets a new retry', async () => {
  const { a, retries, scene } = await start()
  await scene.sendBack(a, 2)
  await scene.reset({ timestamp: 0 })
  await scene.pull()
  await scene.sendBack(a, 2)
  await scene.cluster.pass(12_000)
  equal(await retries(), 'a')
})

test('a record is dead-lettered once, even if it has a retry', async () => {
  const { a, scene, services } = await start()
  for (const level of [3, -1, -1]) await scene.sendBack(a, level)
  equal(services.store.maxOffset('%DLQ%g', 0), 1)
})

test('a full table forgets its oldest message', async () => {
  const { a, b, scene, services } = await start()
  await scene.sendBack(a, 3)
  const clock = new ManualClock()
  const recent = new RecentSendBacks({ ...services, clock }, 1)
  const to = { topic: services.topics.select(RETRY)!, queueId: 0, isDead: false }
  const requests = [a, b].map((message) => ({ group: 'g', delayLevel: 0, message, to }))
  for (const one of requests)
    recent.stored(one, { physicalOffset: 1000, dueMs: clock.wallMs() + 1 })
  deepEqual(
    requests.map((one) => recent.isRepeated(one)),
    [false, true],
  )
})
