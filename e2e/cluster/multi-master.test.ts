// Tests several masters: topics have queues on all of them, and one master is killed, suspended or stopped in order.

import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { afterEach, describe, type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { RocketMQ, type SendResult } from '@apogee/client'
import { apogeeBin } from '../harness/builds.ts'
import { Cluster, SMALL_FILES } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { codes, RawClient } from '../harness/raw-client.ts'
import { Traffic } from '../harness/traffic.ts'
import { until } from '../harness/until.ts'
import { assertSteady } from './steady-sends.ts'

const run = promisify(execFile)
const SETTLE_MS = 60_000
/** Enough sends to reach every queue of two masters. */
const SENDS = 40

let cluster: Cluster
let mq: RocketMQ

async function start(masters: number): Promise<void> {
  const dir = temporaryFolder('multi-master')
  cluster = await Cluster.start({ dir, topology: 'masters', masters, conf: SMALL_FILES })
  mq = new RocketMQ({ nameservers: cluster.namesrv.address, clientIp: '127.0.0.1' })
}

/** Returns the number of writable queues on each broker, as the NameServer answers. */
async function writable(topic: string): Promise<Record<string, number>> {
  const client = await RawClient.connect(cluster.namesrv.address)
  try {
    const answer = await client.request(codes.routeByTopic, { topic })
    if (answer.code !== 0) return {}
    const route = JSON.parse(answer.body.toString()) as {
      queueDatas: { brokerName: string; writeQueueNums: number; perm: number }[]
    }
    const open = route.queueDatas.filter(({ perm }) => (perm & 2) !== 0)
    return Object.fromEntries(
      open.map(({ brokerName, writeQueueNums }) => [brokerName, writeQueueNums]),
    )
  } finally {
    client.close()
  }
}

function untilWritable(topic: string, wanted: Record<string, number>): Promise<number> {
  return until(`the writable queues of ${topic}`, SETTLE_MS, async () => {
    deepEqual(await writable(topic), wanted)
    return true
  })
}

async function queuesOnAll(): Promise<void> {
  await start(2)
  const namesrv = cluster.namesrv.address
  const create = [
    'topic',
    'create',
    'ByCli',
    '-c',
    'InteropCluster',
    '-r',
    '4',
    '-w',
    '4',
    '-n',
    namesrv,
  ]
  await run(process.execPath, [apogeeBin, ...create])
  await untilWritable('ByCli', { 'broker-a': 4, 'broker-b': 4 })
  const producer = await mq.producer({ group: 'P' })
  await producer.send({ topic: 'BySend', body: 'x' })
  await untilWritable('BySend', { 'broker-a': 4, 'broker-b': 4 })
}

type Sent = SendResult & { body: string }

async function startSender(topic: string): Promise<Traffic<Sent>> {
  const producer = await mq.producer({ group: 'P' })
  const send = async (id: number): Promise<Sent> => {
    const body = `m-${id}`
    return { ...(await producer.send({ topic, body })), body }
  }
  return new Traffic<Sent>().start(send, { pauseMs: 1 })
}

async function oneDies(t: TestContext): Promise<void> {
  await start(2)
  await cluster.createTopic('T', 4)
  const [a, b] = cluster.masters
  // These messages are on broker-a, and no consumer has read them when it dies.
  const sender = await startSender('T')
  t.after(() => sender.stop())
  await sender.waitForAcknowledged(SENDS, SETTLE_MS)
  ok(sender.acknowledged.some(({ queue }) => queue.brokerName === a!.brokerName))
  await a!.kill()
  t.diagnostic(
    `out of the route after ${Math.round(await untilWritable('T', { 'broker-b': 4 }))} ms`,
  )
  await sender.waitForAcknowledged(SENDS, SETTLE_MS)
  const got: { body: string; brokerName: string; queueId: number; queueOffset: number }[] = []
  const consumer = await mq.consumer({ group: 'C', subscriptions: { T: '*' }, from: 'first' })
  await consumer.run(async ({ body, queue, queueOffset }) => {
    got.push({
      body: body.toString(),
      brokerName: queue.brokerName,
      queueId: queue.queueId,
      queueOffset,
    })
  })
  await until('the consumer reads the other master', SETTLE_MS, () => got.length > 0)
  ok(got.every(({ brokerName }) => brokerName === b!.brokerName))
  await a!.start()
  await untilWritable('T', { 'broker-a': 4, 'broker-b': 4 })
  await sender.waitForAcknowledged(SENDS, SETTLE_MS)
  await sender.stop()
  deepEqual(sender.failures, [])
  // The send that is in flight at the kill can be stored on both masters, so a message is named with its place.
  const acknowledged = sender.acknowledged.map(
    (one) => `${one.body} ${place(one)} ${one.queueOffset}`,
  )
  await until('every message is delivered from its place', SETTLE_MS, () => {
    const delivered = new Set(
      got.map((one) => `${one.body} ${one.brokerName}:${one.queueId} ${one.queueOffset}`),
    )
    deepEqual(
      acknowledged.filter((one) => !delivered.has(one)),
      [],
    )
    return true
  })
  for (const queueId of [0, 1, 2, 3]) {
    const offsets = got.filter((one) => one.brokerName === a!.brokerName && one.queueId === queueId)
    const order = offsets.map(({ queueOffset }) => queueOffset)
    deepEqual(
      order,
      [...order].sort((x, y) => x - y),
      'in order',
    )
  }
  t.diagnostic(
    `${sender.acknowledged.length} sent, longest gap ${Math.round(sender.longestGapMs)} ms`,
  )
}

async function sharded(): Promise<void> {
  await start(2)
  await cluster.createTopic('Sharded', 4)
  const producer = await mq.producer({ group: 'P', timeoutMs: 5000 })
  const homes = new Map<string, string>()
  for (let key = 0; key < 12; key++) {
    const { queue } = await producer.send(
      { topic: 'Sharded', body: 'x' },
      { shardingKey: `k${key}` },
    )
    homes.set(`k${key}`, `${queue.brokerName}:${queue.queueId}`)
  }
  const [a] = cluster.masters
  await a!.kill()
  await untilWritable('Sharded', { 'broker-b': 4 })
  const checks = [...homes].map(async ([shardingKey, home]) => {
    const send = producer.send({ topic: 'Sharded', body: 'y' }, { shardingKey })
    if (home.startsWith('broker-a')) await rejects(send, /broker-a/)
    else equal(place(await send), home)
  })
  await Promise.all(checks)
  await a!.start()
  await untilWritable('Sharded', { 'broker-a': 4, 'broker-b': 4 })
  for (const [shardingKey, home] of homes) {
    const again = async (): Promise<string> =>
      place(await producer.send({ topic: 'Sharded', body: 'z' }, { shardingKey }))
    equal(await again().catch(again), home)
  }
}

function place({ queue }: SendResult): string {
  return `${queue.brokerName}:${queue.queueId}`
}

async function plannedStop(t: TestContext): Promise<void> {
  await start(2)
  await cluster.createTopic('Planned', 4)
  await untilWritable('Planned', { 'broker-a': 4, 'broker-b': 4 })
  const sender = await startSender('Planned')
  t.after(() => sender.stop())
  await sender.waitForAcknowledged(SENDS, SETTLE_MS)
  const stopped = cluster.master.stop()
  await untilWritable('Planned', { 'broker-b': 4 })
  await stopped
  await sender.waitForAcknowledged(SENDS, SETTLE_MS)
  await sender.stop()
  deepEqual(sender.failures, [])
  assertSteady(t, sender.longestGapMs)
}

describe('several masters', () => {
  afterEach(async () => {
    await mq.close()
    await cluster.kill()
  })

  test('a topic has queues on each, made by the command line or by a send', queuesOnAll)
  test(
    'one dies: sends succeed elsewhere, what it holds is read when it is back, in order and in place',
    oneDies,
  )
  test('a sharded send to a dead broker fails and names it; no key changes its queue', sharded)
  test('a stop in order: nobody fails', plannedStop)
})
