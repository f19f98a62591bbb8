// Scenarios for sending and simple consuming, for all versions of the Java client.
import { deepEqual, equal, notEqual, ok } from 'node:assert/strict'
import type { ReceivedMessage } from '../harness/client-program.ts'
import { awaitDrained, quietMs } from '../harness/drained.ts'
import {
  assertAcknowledged,
  assertDelivered,
  bodies,
  bodiesOf,
  decodeOffsetMessageId,
} from '../harness/expect.ts'
import type { Scenario, ScenarioContext } from './scenario.ts'

export const WAIT_MS = 60_000

/** Starts a consumer, and waits for `expected` messages and any extra ones. Then stops it and returns all messages. */
export async function consume(
  context: ScenarioContext,
  args: Readonly<Record<string, string | number | boolean>> & { group: string; expected: number },
): Promise<ReceivedMessage[]> {
  const { expected, settleMs = 300, ...rest } = args
  const name = `${args.group}-${context.unique()}`
  await context.client.run('start-consumer', { name, topic: context.topic, ...rest })
  await awaitMessages(context, name, expected, Number(settleMs))
  await awaitDrained(context.target.brokerAddr, args.group)
  return (await context.client.run('stop-consumer', { name })).received
}

/** Waits until a consumer has `expected` messages. The full run then waits `settleMs` for extra ones. */
export async function awaitMessages(
  { client }: ScenarioContext,
  name: string,
  expected: number,
  settleMs?: number,
): Promise<void> {
  const limits = { timeoutMs: WAIT_MS, settleMs: quietMs(settleMs) }
  await client.run('await-consumer', { name, expected, ...limits })
}

export async function sync(context: ScenarioContext): Promise<void> {
  const { client, topic, target } = context
  await client.run('create-topic', { topic, queues: 4 })
  const args = { topic, count: 40, keys: 'key', tags: 'red,blue', 'property.colour': 'c-#' }
  const { sent } = await client.run('send', args)
  assertAcknowledged(sent, 40)
  for (const message of sent) {
    const place = decodeOffsetMessageId(message.offsetMsgId)
    equal(`${place.host}:${place.port}`, target.brokerAddr)
    equal(message.brokerName, target.brokerName)
  }
  const received = await consume(context, { group: `${topic}_group`, expected: 40 })
  assertDelivered(received, sent)
  for (const message of received) {
    const index = message.body.split('-')[1] ?? ''
    equal(message.topic, topic)
    equal(message.tags, Number(index) % 2 === 0 ? 'red' : 'blue')
    equal(message.keys, `key-${index} key-all`)
    equal(message.properties['colour'], `c-${index}`)
    equal(message.properties['CLUSTER'], target.clusterName)
    equal(message.reconsumeTimes, 0)
    equal(message.storeHost.replace('/', ''), context.storeHost ?? target.brokerAddr)
    ok(message.storeTimestamp >= message.bornTimestamp - 1000)
  }
}

async function async(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 4 })
  const { sent } = await client.run('send', { topic, count: 100, mode: 'async' })
  assertAcknowledged(sent, 100)
  assertDelivered(await consume(context, { group: `${topic}_group`, expected: 100 }), sent)
}

async function batch(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 4 })
  const args = { topic, count: 10, mode: 'batch', tags: 'red', keys: 'batch' }
  const first = (await client.run('send', args)).sent[0]
  const second = (await client.run('send', { ...args, prefix: 'second' })).sent[0]
  ok(first !== undefined && second !== undefined)
  const received = await consume(context, { group: `${topic}_group`, expected: 20 })
  for (const [acknowledged, prefix] of [[first, 'message'] as const, [second, 'second'] as const]) {
    equal(acknowledged.status, 'SEND_OK')
    const ids = acknowledged.msgId.split(',')
    equal(acknowledged.offsetMsgId.split(',').length, 10)
    const own = received.filter((message) => message.body.startsWith(prefix))
    const inOrder = own.toSorted((a, b) => a.queueOffset - b.queueOffset)
    deepEqual(bodiesOf(inOrder), bodies(prefix, 10))
    deepEqual(
      inOrder.map((message) => message.msgId),
      ids,
    )
    inOrder.forEach((message, index) => {
      equal(message.queueId, acknowledged.queueId)
      equal(message.queueOffset, acknowledged.queueOffset + index)
      equal(message.tags, 'red')
    })
  }
}

async function large(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 1 })
  const args = { topic, count: 2, size: 3 << 20, mode: 'oneway' }
  await client.run('send', args)
  const received = await consume(context, { group: `${topic}_group`, expected: 2 })
  deepEqual(
    received.map((message) => message.body.length),
    [3 << 20, 3 << 20],
  )
  notEqual(received[0]?.body, received[1]?.body)
}

async function unicode(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 1 })
  const tag = 'été'
  const text = 'größe 漢字 🚀'
  const { sent } = await client.run('send', {
    topic,
    prefix: text,
    tags: tag,
    'property.name': text,
  })
  const received = await consume(context, {
    group: `${topic}_group`,
    expected: 1,
    expression: tag,
  })
  assertDelivered(received, sent)
  equal(received[0]?.body, `${text}-0`)
  equal(received[0]?.properties['name'], text)
}

async function automaticTopic(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  const { sent } = await client.run('send', { topic, count: 12 })
  assertAcknowledged(sent, 12)
  const queues = new Set(sent.map((message) => message.queueId))
  equal(queues.size, 4)
  assertDelivered(await consume(context, { group: `${topic}_group`, expected: 12 }), sent)
}

async function orderedWithRefusals(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 2 })
  await client.run('send', { topic, count: 8, mode: 'ordered', shards: 2 })
  const refusing = { group: `${topic}_group`, expected: 16, orderly: true, fail: 1 }
  const received = await consume(context, refusing)
  equal(received.length, 16)
  for (const queueId of [0, 1]) {
    const own = bodiesOf(received.filter((message) => message.queueId === queueId))
    const wanted = bodies('message', 8).filter((_, index) => index % 2 === queueId)
    deepEqual(
      own,
      wanted.flatMap((body) => [body, body]),
    )
  }
}

export const sendScenarios: readonly Scenario[] = [
  { name: 'synchronous sends arrive where their acknowledgement says', run: sync },
  { name: 'asynchronous sends arrive', run: async },
  { name: 'a batch lands in one queue, in order, under its ids', run: batch },
  { name: 'bodies of 3 MiB arrive whole', run: large },
  {
    name: 'text outside of ASCII survives in body, tag and property',
    run: unicode,
  },
  { name: 'a topic nobody created gets four queues', run: automaticTopic },
  { name: 'a refused message holds its queue until it is consumed', run: orderedWithRefusals },
]
