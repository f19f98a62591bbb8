import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import { ClusterWorld } from '../replication/slave/testing/cluster-world.ts'
import { type From, type Kind, ModelConsumer } from './testing/model-consumer.ts'

/** A broker with one old message in each of two queues. */
async function scene(age: 'old' | 'young' = 'old') {
  const cluster = new ClusterWorld(1)
  await cluster.startNameServers()
  const node = cluster.node('10.0.0.1')
  const start = async (): Promise<void> => {
    await node.start()
    if (age === 'old') node.services.store.options.recentBytes = 0
  }
  const send = async (text: string): Promise<void> => {
    for (const id of [0, 1]) await cluster.send(node, 'orders', `${text}${id}`, id)
  }
  const restart = async (): Promise<void> => {
    await node.stop()
    await start()
  }
  const consumer = async (kind: Kind, from: From = 'last'): Promise<ModelConsumer> => {
    const one = new ModelConsumer(cluster, node, kind, from)
    await one.heartbeat()
    return one
  }
  await start()
  await cluster.createTopic(node, 'orders', 2)
  await send('old')
  await cluster.pass(1000)
  return { cluster, consumer, node, restart, send }
}

for (const kind of ['assigned lite pull', 'Go pull'] as const) {
  const monitor = kind === 'Go pull' ? 'with' : 'without'
  test(`a lag monitor ${monitor} a subscription is told the end of the queue`, async () => {
    const { consumer, node, send } = await scene()
    const reader = await consumer(kind)
    for (const end of [2, 3, 4]) {
      await send('new')
      deepEqual(
        [await reader.stored(0), await reader.lookUp(RequestCode.GET_MAX_OFFSET, 0)],
        [-1, end],
      )
    }
    equal(node.services.offsets.queryOffsets('g', 'orders'), undefined)
  })
}

for (const kind of ['push', 'lite pull', 'assigned lite pull', 'POP'] as const) {
  test(`the queries of a lag monitor do not start a group: ${kind}`, async () => {
    const { consumer, send } = await scene()
    await (await consumer('assigned lite pull')).locate(0)
    await send('monitored')
    const reader = await consumer(kind)
    await reader.drain()
    await send('new')
    const newestEarlier = kind === 'POP' ? ['monitored0', 'monitored1'] : []
    deepEqual(await reader.drain(), [...newestEarlier, 'new0', 'new1'])
  })
}

test('one pull stores the start of all queues, so quiet queues have no lag', async () => {
  const { consumer, node } = await scene()
  await (await consumer('lite pull')).drain([0])
  const lags = node.services.lag.queuesOf('g', 'orders').map(({ lag }) => lag)
  deepEqual(lags, [0, 0])
})

test('a timestamp holds in a queue that is first pulled after a broker restart', async () => {
  const { cluster, consumer, restart, send } = await scene('young')
  const timestamp = Math.floor(cluster.world.clock.wallMs())
  await send('new')
  const first = await consumer('Java 5.0.0 assigned lite pull', timestamp)
  deepEqual(await first.drain([0]), ['new0'])
  await first.close()
  await restart()
  deepEqual(await (await consumer('Java 5.0.0 assigned lite pull', timestamp)).drain(), ['new1'])
})

test('an application that finds no committed offset can still seek to the beginning', async () => {
  const { cluster, consumer } = await scene()
  const first = await consumer('lite pull')
  await first.drain()
  deepEqual([await first.stored(0), await first.stored(1, true)], [-1, -1])
  await first.seek(0, 'begin')
  deepEqual(await first.drain(), ['old0'])
  first.disconnect()
  await cluster.pass(100)
  const next = await consumer('lite pull')
  deepEqual([await next.stored(0), await next.stored(1)], [0, 1])
})

test('seekToEnd before the first pull is not moved back', async () => {
  const { consumer, send } = await scene('young')
  const reader = await consumer('lite pull')
  await send('skipped')
  await reader.locate(0)
  await reader.seek(0, 'end')
  await send('new')
  deepEqual(await reader.drain([0]), ['new0'])
})

test('a start that was looked up on another connection is moved back', async () => {
  const { consumer, send } = await scene()
  const reader = await consumer('lite pull')
  await send('new')
  await reader.locate(0)
  reader.disconnect()
  deepEqual(await reader.drain([0]), ['new0'])
})

test('a consumer that queries before every pull finds the offset to which it was moved', async () => {
  const { consumer, send } = await scene()
  const reader = await consumer('Go pull')
  await send('new')
  await reader.drain([0])
  equal(await reader.stored(0), 1)
})

for (const [kind, code] of [
  ['Go pull', ResponseCode.PULL_RETRY_IMMEDIATELY],
  ['Node.js pull', ResponseCode.PULL_OFFSET_MOVED],
] as const) {
  test(`the first pull of a ${kind} consumer is moved back with response code ${code}`, async () => {
    const { cluster, consumer, send } = await scene()
    const reader = await consumer(kind, Math.floor(cluster.world.clock.wallMs()) + 60_000)
    await send('new')
    deepEqual(await reader.drain([0]), ['new0'])
    equal(reader.pullCodes[0], code)
  })
}

test('a group with a timestamp reads its retry topic from the beginning', async () => {
  const { cluster, consumer, node } = await scene()
  await consumer('push', 1)
  const fields = new Map(Object.entries({ consumerGroup: 'g', topic: '%RETRY%g', queueId: '0' }))
  const found = await cluster.ask(node.address, { code: RequestCode.QUERY_CONSUMER_OFFSET, fields })
  equal(found.fields.get('offset'), '0')
})

for (const kind of ['lite pull', 'Java 5.0.0 lite pull', 'Go pull'] as const) {
  test(`a ${kind} consumer without a heartbeat is told offset 0 for a new queue`, async () => {
    const { cluster, node } = await scene('young')
    const reader = new ModelConsumer(cluster, node, kind, 'last')
    equal(await reader.stored(0), 0)
    equal(node.services.offsets.queryOffsets('g', 'orders'), undefined)
    await reader.drain([0])
    deepEqual([await reader.stored(0), await reader.stored(1)], [0, 0])
  })
}

test('a consumer that queries its offsets to describe itself does not wait for a timeout', async () => {
  const { cluster, consumer } = await scene('young')
  const { clock } = cluster.world
  const startMs = clock.wallMs()
  const reader = await consumer('Java 5.0.0 assigned lite pull', Math.floor(startMs))
  equal(await reader.stored(0), -1)
  ok(clock.wallMs() - startMs < 500)
})

for (const [kind, offset] of [
  ['lite pull', -1],
  ['assigned lite pull', 0],
] as const) {
  test(`a starting ${kind} consumer of a version that would stall is not asked to describe itself`, async () => {
    const { consumer } = await scene('young')
    const reader = await consumer(kind, 1)
    deepEqual([await reader.stored(0), reader.descriptions], [offset, 0])
  })
}
