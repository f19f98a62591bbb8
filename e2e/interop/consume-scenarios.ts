// Scenarios for filters, groups, retries, pulls and lookups, for all versions of the Java client.
import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { assertBound } from '@apogee/base/testing'
import type { CommandArguments } from '../harness/client-program.ts'
import { ONE_HOUR_LEVEL } from '../harness/delay-levels.ts'
import { awaitDrained, quietMs } from '../harness/drained.ts'
import {
  assertAcknowledged,
  assertDelivered,
  assertSameBodies,
  bodies,
  bodiesOf,
  decodeOffsetMessageId,
} from '../harness/expect.ts'
import { until } from '../harness/until.ts'
import type { Scenario, ScenarioContext } from './scenario.ts'
import { awaitMessages, consume, WAIT_MS } from './send-scenarios.ts'

/**
 * Appends a marker to both queues of the topic, and returns their bodies. A consumer with a filter commits the end of a
 * queue promptly only if the last message matches.
 */
async function sendMarkers(
  { client, topic }: ScenarioContext,
  args: CommandArguments,
): Promise<string[]> {
  await client.run('send', { topic, count: 2, prefix: 'marker', ...args })
  return bodies('marker', 2)
}

async function tags(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 2 })
  await client.run('send', { topic, count: 12, tags: 'red,green,blue' })
  const wanted = bodies('message', 12).filter((_, index) => index % 3 !== 1)
  wanted.push(...(await sendMarkers(context, { tags: 'red' })))
  const filtered = { group: `${topic}_two`, expected: wanted.length, expression: 'red || blue' }
  assertSameBodies(await consume(context, filtered), wanted)
  const none = await consume(context, { group: `${topic}_none`, expected: 0, expression: 'grey' })
  deepEqual(none, [])
}

async function illegalSql(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 1 })
  // Use a separate instance, because the 4.x client keeps a consumer that has failed to start.
  const bad = `${topic}_bad`
  const args = { name: bad, topic, group: bad, instance: bad, type: 'SQL92' }
  await rejects(client.run('start-consumer', { ...args, expression: 'a = = 1' }), /Exception/)
}

/** The broker needs `delayConf`. */
async function delayed(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 1 })
  const name = `${topic}_delayed`
  await client.run('start-consumer', { name, topic, group: `${topic}_group` })
  // When this message has arrived, the consumer owns its queue.
  await client.run('send', { topic, prefix: 'now' })
  await awaitMessages(context, name, 1)
  await client.run('send', { topic, prefix: 'hour', delayLevel: ONE_HOUR_LEVEL })
  await client.run('send', { topic, prefix: 'one', delayLevel: 1 })
  await awaitMessages(context, name, 2, 0)
  await client.run('send', { topic, prefix: 'three', delayLevel: 2 })
  await awaitMessages(context, name, 3)
  await awaitDrained(context.target.brokerAddr, `${topic}_group`)
  const { received } = await client.run('stop-consumer', { name })
  deepEqual(bodiesOf(received), ['now-0', 'one-0', 'three-0'])
  for (const [body, least] of Object.entries({ 'one-0': 1000, 'three-0': 3000 })) {
    const { bornTimestamp, receivedAt } = received.find((message) => message.body === body)!
    const waited = receivedAt - bornTimestamp
    const problem = `waited ${waited} ms instead of ${least}`
    ok(waited >= least, problem)
    assertBound(waited < least + 2500, problem)
  }
  for (const message of received) equal(message.topic, topic)
}

async function deadLetter(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  const group = `${topic}_group`
  await client.run('create-topic', { topic, queues: 1 })
  await client.run('send', { topic, count: 3, keys: 'dead', tags: 'red' })
  const refusing = { group, expected: 9, fail: -1, maxReconsume: 2, settleMs: 2500 }
  const received = await consume(context, refusing)
  const deliveries = received.map((message) => `${message.body} ${message.reconsumeTimes}`)
  const wanted = bodies('message', 3).flatMap((body) => [0, 1, 2].map((n) => `${body} ${n}`))
  deepEqual(deliveries.toSorted(), wanted.toSorted())
  for (const message of received) equal(message.topic, topic)
  const reading = { topic: `%DLQ%${group}`, group: `${topic}_dead`, expected: 3 }
  const dead = await consume(context, reading)
  assertSameBodies(dead, bodies('message', 3))
  for (const message of dead) {
    equal(message.tags, 'red')
    equal(message.properties['RETRY_TOPIC'], topic)
    ok((message.properties['ORIGIN_MESSAGE_ID'] ?? '') !== '')
  }
}

export async function broadcast(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 2 })
  const names = ['one', 'two'].map((instance) => `${topic}_${instance}`)
  for (const name of names) {
    const args = { name, topic, group: `${topic}_group`, instance: name, model: 'BROADCASTING' }
    await client.run('start-consumer', args)
  }
  const { sent } = await client.run('send', { topic, count: 10 })
  for (const name of names) await awaitMessages(context, name, sent.length, 0)
  // The broker has no offsets of broadcasting consumers, so a marker in each queue ends the wait for duplicates.
  sent.push(...(await client.run('send', { topic, count: 2, prefix: 'marker' })).sent)
  for (const name of names) {
    await awaitMessages(context, name, sent.length)
    assertDelivered((await client.run('stop-consumer', { name })).received, sent)
  }
}

async function shared(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 4 })
  const names = ['one', 'two'].map((instance) => `${topic}_${instance}`)
  for (const name of names) {
    const args = { name, topic, group: `${topic}_group`, instance: name }
    await client.run('start-consumer', args)
  }
  // When the second member joins, the broker notifies the first one, which rebalances at once.
  const tookMs = await until('each consumer owns two queues', WAIT_MS, async () => {
    const answers = await Promise.all(names.map((name) => client.run('owned', { name })))
    return answers.every(({ owned }) => owned.filter((queue) => queue.topic === topic).length === 2)
  })
  assertBound(tookMs < 3000, `the rebalance took ${tookMs} ms`)
  const { sent } = await client.run('send', { topic, count: 40 })
  await Promise.all(names.map((name) => awaitMessages(context, name, 20, 500)))
  await awaitDrained(context.target.brokerAddr, `${topic}_group`)
  const parts = await Promise.all(
    names.map(async (name) => (await client.run('stop-consumer', { name })).received),
  )
  assertDelivered(parts.flat(), sent)
  for (const part of parts) {
    equal(new Set(part.map((message) => message.queueId)).size, 2)
  }
}

export async function continues(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 2 })
  const group = `${topic}_group`
  const first = (await client.run('send', { topic, count: 10, prefix: 'first' })).sent
  assertDelivered(await consume(context, { group, expected: 10 }), first)
  const second = (await client.run('send', { topic, count: 10, prefix: 'second' })).sent
  assertDelivered(await consume(context, { group, expected: 10 }), second)
}

async function litePull(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 2 })
  const args = { topic, group: `${topic}_group`, settleMs: quietMs() }
  const { sent } = await client.run('send', { topic, count: 20 })
  const all = await client.run('lite-pull', { ...args, expected: 20 })
  assertDelivered(all.received, sent)
  deepEqual(all.committed, { 0: 10, 1: 10 })
  const more = (await client.run('send', { topic, count: 6, prefix: 'more' })).sent
  const rest = await client.run('lite-pull', { ...args, expected: 6, seek: 'committed' })
  assertDelivered(rest.received, more)
  const seek = await client.run('lite-pull', { ...args, expected: 16, seek: 5 })
  assertDelivered(
    seek.received,
    [...sent, ...more].filter((message) => message.queueOffset >= 5),
  )
}

async function lookup(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 2 })
  const { sent } = await client.run('send', { topic, count: 5, keys: 'look' })
  const one = await client.run('query', { topic, key: 'look-3' })
  deepEqual(bodiesOf(one.found), ['message-3'])
  const every = await client.run('query', { topic, key: 'look-all', expected: 5 })
  assertDelivered(every.found, sent)
  const missing = await client.run('query', { topic, key: 'look-9', timeoutMs: 1 })
  deepEqual(missing.found, [])
  for (const message of sent) {
    const byUniqueId = (await client.run('view', { topic, id: message.msgId })).message
    equal(byUniqueId?.body, message.body)
    const byOffsetId = (await client.run('view', { topic, id: message.offsetMsgId })).message
    equal(byOffsetId?.body, message.body)
    const { offset } = decodeOffsetMessageId(message.offsetMsgId)
    equal(byOffsetId.commitLogOffset, offset)
    equal(byOffsetId.queueOffset, message.queueOffset)
  }
}

async function timeSearch(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 2 })
  const before = Date.now()
  await client.run('send', { topic, count: 6, prefix: 'early' })
  const between = Date.now() + 1
  await until('the clock has advanced', WAIT_MS, () => Date.now() > between)
  const { sent } = await client.run('send', { topic, count: 4, prefix: 'late' })
  assertAcknowledged(sent, 4, 3)
  const offsets = async (timestamp: number): Promise<string[]> => {
    const { queues } = await client.run('offsets', { topic, timestamp })
    for (const queue of queues) {
      deepEqual([queue.min, queue.max], [0, 5])
      ok(queue.earliest >= before - 1000 && queue.earliest <= between)
    }
    return queues.map((queue) => `${queue.queueId}: ${queue.at}`).toSorted()
  }
  deepEqual(await offsets(between), ['0: 3', '1: 3'])
  deepEqual(await offsets(before - 60_000), ['0: 0', '1: 0'])
  deepEqual(await offsets(Date.now() + 60_000), ['0: 5', '1: 5'])
}

/** On Apogee, the broker learns the start rule from the first pull, and moves that pull back. */
async function litePullLastOffset(context: ScenarioContext): Promise<void> {
  const { client, topic } = context
  await client.run('create-topic', { topic, queues: 2 })
  const { sent } = await client.run('send', { topic, count: 6 })
  const args = { topic, group: `${topic}_group`, expected: 6, seek: 'committed' }
  assertDelivered((await client.run('lite-pull', args)).received, sent)
}

export const consumeScenarios: readonly Scenario[] = [
  { name: 'tags select messages', run: tags },
  { name: 'an illegal SQL92 expression is refused', run: illegalSql },
  { name: 'delayed messages come after their delay', run: delayed },
  { name: 'a message refused too often goes to the dead letter topic', run: deadLetter },
  { name: 'broadcast reaches every consumer', run: broadcast },
  { name: 'two consumers of a group share the queues', run: shared },
  { name: 'a group continues where it stopped', run: continues },
  {
    name: 'the lite pull consumer seeks, polls and commits',
    run: litePull,
    apacheFault:
      "a seek of Apache's lite pull consumer can close the connection that its other queues use",
  },
  { name: 'messages are found by key, unique id and offset id', run: lookup },
  { name: 'offsets are found by time', run: timeSearch },
  { name: 'a new lite pull group reads a young topic from its start', run: litePullLastOffset },
]
