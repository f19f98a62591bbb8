import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '@apogee/env/testing'
import { ConsumerSendMsgBackRequestHeader, encodeHeader, RequestCode } from '@apogee/protocol'
import { GroupScene, SHAPES } from '../admin/fence/testing/group-scene.ts'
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
  test(`${shape}: a consumer that never commits adds one retry with each restart`, async () => {
    const { a, scene } = await start(shape)
    const counts: number[] = []
    for (let delivered = [a]; counts.length < 5; ) {
      counts.push(delivered.length)
      for (const message of delivered) await scene.sendBack(message, 1)
      await scene.cluster.pass(DUE_MS)
      delivered = [a, ...(await scene.pulled({ topic: RETRY }))]
    }
    deepEqual(counts, [1, 2, 3, 4, 5])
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

test('a message gets a new retry only after the group has consumed its last one', async () => {
  const { a, retries, scene, services } = await start()
  await scene.sendBack(a, 1)
  equal(await retries(), 'a')
  await scene.sendBack((await scene.pulled({ topic: RETRY }))[0]!, 1)
  for (const [committed, expected] of [
    [1, 'aa'],
    [2, 'aaa'],
  ] as const) {
    services.offsets.commitOffset('g', RETRY, 0, committed)
    await scene.sendBack(a, 1)
    equal(await retries(), expected)
  }
})

test('a message that fails again after an offset reset gets a new retry', async () => {
  const { a, retries, scene } = await start()
  await scene.sendBack(a, 3)
  await scene.reset({ timestamp: 0 })
  await scene.pull()
  await scene.sendBack(a, 1)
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
  const recent = new RecentSendBacks({ ...services, clock: new ManualClock() }, 1)
  const to = { topic: services.topics.select(RETRY)!, queueId: 0, isDead: false }
  const requests = [a, b].map((message) => ({ group: 'g', message, to }))
  for (const one of requests) recent.stored(one, { physicalOffset: 1000, dueMs: 0 })
  deepEqual(await Promise.all(requests.map((one) => recent.isRepeated(one))), [false, true])
})

test('a repeated send-back does not wait for a flood of time queries', async () => {
  const { a, b, retries, scene } = await start()
  await scene.sendBack(b, 1)
  equal(await retries(), 'b')
  // The restart empties the log's tail in memory.
  await scene.master.stop()
  await scene.master.start()
  const { services, simHost } = scene.master
  services.offsets.commitOffset('g', RETRY, 0, 1)
  await scene.sendBack(a, 1)
  simHost.disk.limit({ bytesPerSecond: 12_500_000, operationsPerSecond: 300 }).dropCache()
  let answered = 0
  for (let i = 0; i < 2000; i++) void services.store.storeTime(RETRY, 0, 0).then(() => answered++)
  await scene.sendBack(a, 1)
  ok(answered < 1000, `the send-back waited for ${answered} queries`)
  equal(await retries(), 'ab')
})
