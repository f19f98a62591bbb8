// POP consumption: the members of a group share messages, not queues.
import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { assertBound } from '@apogee/base/testing'
import { type ConsumerOptions, ErrorCode, RetryLater, Unrecoverable } from '@apogee/client'
import { until } from '../../harness/until.ts'
import {
  type Behaviour,
  type BehaviourContext,
  deliveryOf,
  Inbox,
  numbered,
  POLLING,
} from './scenario.ts'

const INVISIBLE_MS = 5_000

/** Options of a member that reads the topic of the scenario by POP, from its beginning. */
function popping(
  context: BehaviourContext,
  options: Partial<ConsumerOptions> = {},
): ConsumerOptions {
  const { group, topic } = context
  const common = { mode: 'pop', from: 'first', invisibleMs: INVISIBLE_MS } as const
  return { group, subscriptions: { [topic]: '*' }, ...common, ...options }
}

async function shared(context: BehaviourContext): Promise<void> {
  await context.createTopic(1)
  const inboxes = [new Inbox(), new Inbox(), new Inbox()]
  for (const inbox of inboxes) {
    const options = popping(context, { concurrency: 1, prefetch: { messages: 1 } })
    const consumer = await context.client().consumer(options)
    await consumer.run(async (message) => {
      await sleep(50)
      inbox.take(message)
    })
  }
  const bodies = numbered('m', 60)
  await context.send(...bodies)
  const all = (): string[] => inboxes.flatMap((inbox) => inbox.bodies)
  await until('60 messages', 30_000, () => all().length >= bodies.length, {
    ...POLLING,
    state: () => `${all().length}`,
  })
  await sleep(INVISIBLE_MS + 2_000)
  deepEqual(all().toSorted(), bodies.toSorted(), 'each message once')
  for (const inbox of inboxes) ok(inbox.bodies.length >= 5, 'one queue serves all members')
}

async function retried(context: BehaviourContext): Promise<void> {
  const { mq, topic } = context
  await context.createTopic(2)
  await context.send('later', 'fine')
  const inbox = new Inbox()
  const arrivals: number[] = []
  const consumer = await mq.consumer(popping(context))
  await consumer.run((message) => {
    inbox.take(message)
    if (message.body.toString() !== 'later') return
    arrivals.push(Date.now())
    if (arrivals.length < 3) throw new RetryLater({ delayMs: 2_000 })
  })
  await inbox.exactly(4, 4_000)
  const deliveries = inbox.messages.map(deliveryOf)
  deepEqual(deliveries.toSorted(), ['fine 0', 'later 0', 'later 1', 'later 2'])
  for (const message of inbox.messages) equal(message.topic, topic, 'the original topic')
  const [first = 0, second = 0] = arrivals
  ok(second - first >= 1_500, `${second - first} ms`)
}

async function deadLetters(context: BehaviourContext): Promise<void> {
  const { mq, group } = context
  await context.createTopic(1)
  await context.send('used up', 'at once', 'fine')
  const inbox = new Inbox()
  const consumer = await mq.consumer(popping(context, { maxRetries: 1 }))
  await consumer.run((message) => {
    inbox.take(message)
    const body = message.body.toString()
    if (body === 'at once') throw new Unrecoverable('never')
    if (body === 'used up') throw new RetryLater({ delayMs: 1_000 })
  })
  await inbox.exactly(4, INVISIBLE_MS + 2_000)
  const deliveries = inbox.messages.map(deliveryOf)
  deepEqual(deliveries.toSorted(), ['at once 0', 'fine 0', 'used up 0', 'used up 1'])
  const dead = await context.readAll(2, `%DLQ%${group}`)
  const bodies = dead.map((message) => message.body.toString())
  deepEqual(bodies.toSorted(), ['at once', 'used up'])
}

async function renewed(context: BehaviourContext): Promise<void> {
  await context.createTopic(1)
  await context.send('slow')
  const inbox = new Inbox()
  for (let member = 0; member < 2; member++) {
    const consumer = await context.client().consumer(popping(context))
    await consumer.run(async (message) => {
      inbox.take(message)
      await sleep(3 * INVISIBLE_MS)
    })
  }
  await inbox.exactly(1, 4 * INVISIBLE_MS)
}

async function iterated(context: BehaviourContext): Promise<void> {
  const { mq } = context
  await context.createTopic(1)
  await context.send('again', 'fine')
  const deliveries: string[] = []
  const consumer = await mq.consumer(popping(context))
  for await (const message of consumer.messages()) {
    deliveries.push(deliveryOf(message))
    if (deliveryOf(message) === 'again 0') await message.retryLater({ delayMs: 1_000 })
    else await message.ack()
    if (deliveries.length === 3) break
  }
  deepEqual(deliveries.toSorted(), ['again 0', 'again 1', 'fine 0'])
}

async function ordered(context: BehaviourContext): Promise<void> {
  const { mq, topic, group } = context
  await context.createTopic(2)
  const producer = await mq.producer({ group: `${group}_sender` })
  for (const body of numbered('m', 40)) {
    await producer.send({ topic, body }, { shardingKey: String(Number(body.slice(2)) % 4) })
  }
  const inbox = new Inbox()
  const failed = new Set<string>()
  for (let member = 0; member < 2; member++) {
    const consumer = await context.client().consumer(popping(context, { suspendMs: 100 }))
    await consumer.runOrdered(async (message) => {
      const body = message.body.toString()
      await sleep(10)
      if (body.endsWith('7') && !failed.has(body)) {
        failed.add(body)
        throw new Error('not yet')
      }
      inbox.take(message)
    })
  }
  await inbox.exactly(40, INVISIBLE_MS + 1_000)
  const numbers = inbox.bodies.map((body) => Number(body.slice(2)))
  for (let key = 0; key < 4; key++) {
    const ofKey = numbers.filter((number) => number % 4 === key)
    deepEqual(
      ofKey,
      ofKey.toSorted((a, b) => a - b),
      'in their order',
    )
  }
}

async function givenBack(context: BehaviourContext): Promise<void> {
  await context.createTopic(1)
  const bodies = numbered('m', 20)
  await context.send(...bodies)
  const [early, late] = [new Inbox(), new Inbox()]
  const options = popping(context, { concurrency: 1, invisibleMs: 60_000 })
  const first = await context.client().consumer(options)
  await first.run(async (message) => {
    await sleep(200)
    early.take(message)
  })
  await early.count(2)
  await first.close()
  const second = await context.client().consumer(options)
  await second.run(late.take)
  // Long before the invisible time of the first member is over.
  await until(
    'all messages',
    20_000,
    () => early.bodies.length + late.bodies.length >= bodies.length,
    { ...POLLING, state: () => `${early.bodies.length} + ${late.bodies.length}` },
  )
  deepEqual([...early.bodies, ...late.bodies].toSorted(), bodies.toSorted())
}

async function received(context: BehaviourContext): Promise<void> {
  const { group, mq, topic } = context
  await context.createTopic(2)
  await using consumer = await mq.simpleConsumer({
    group,
    subscriptions: { [topic]: 'red' },
    from: 'first',
  })
  deepEqual(await consumer.receive({ waitMs: 100 }), [])
  const producer = await mq.producer({ group: `${group}_sender` })
  const receiving = consumer.receive({ invisibleMs: 3_000 })
  await producer.send({ topic, body: 'blue', tag: 'blue' })
  await producer.send({ topic, body: 'first', tag: 'red' })
  const sentMs = Date.now()
  const [first] = await receiving
  assertBound(Date.now() - sentMs < 5_000, 'it arrives at once')
  equal(first?.body.toString(), 'first')
  // Apache's broker brings a message back up to 15 s late when no other one waits. This message is kept for longer.
  await first.extend(60_000)
  await producer.send({ topic, body: 'second', tag: 'red' })
  const [second] = await consumer.receive({ invisibleMs: 3_000 })
  equal(second?.body.toString(), 'second')
  // The client counts from the response, so on a busy machine its deadline can follow the redelivery.
  const expiresMs = performance.now() + 3_000
  // The second one is not acknowledged, and comes again while the first is still invisible.
  const [again] = await consumer.receive({ waitMs: 30_000 })
  deepEqual([again?.body.toString(), again?.reconsumeTimes], ['second', 1])
  await again!.ack()
  await first.extend(3_000)
  await first.ack()
  await until('the deadline has passed', 10_000, () => performance.now() > expiresMs)
  await rejects(second.ack(), { code: ErrorCode.MESSAGE_EXPIRED })
  deepEqual(await consumer.receive({ waitMs: 9_000 }), [])
}

export const popped: readonly Behaviour[] = [
  { name: 'POP: several members share one queue, and each message is handled once', run: shared },
  { name: 'POP: a message comes again after the time that its handler names', run: retried },
  { name: 'POP: what fails for the last time goes to the dead letters', run: deadLetters },
  { name: 'POP: nobody else gets a message while its handler runs', run: renewed },
  { name: 'POP: messages() hands out messages one by one', run: iterated },
  { name: 'POP: runOrdered keeps the order of a queue, also when a handler fails', run: ordered },
  { name: 'POP: a member that closes gives back what it has not handled', run: givenBack },
  {
    name: 'a simple consumer receives, extends and acknowledges messages',
    run: received,
    apacheFault:
      "Apache's broker needs up to 15 s to bring a message back when its revive queues are idle",
  },
]
