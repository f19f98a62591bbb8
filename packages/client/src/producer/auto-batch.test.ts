import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '../api/errors.ts'
import type { SendResult } from '../api/message.ts'
import { hasCode, startedProducer } from '../testing/started-producer.ts'
import { messagesIn } from '../testing/stored-messages.ts'

const SEED = 27_100
const AUTO = { producer: { autoBatch: true } }

function placeOf({ offsetMessageId }: SendResult): number {
  return Number.parseInt(offsetMessageId.slice(-16), 16)
}

test('the sends of one turn share a queue, and each gets the result of its own message', async () => {
  const { world, client, producer } = await startedProducer(SEED, AUTO)
  const sends = Array.from({ length: 20 }, (_, i) =>
    producer.send({ topic: 'T', body: `body ${i}`, tag: `t${i}`, properties: { name: 'Zoë' } }),
  )
  const results = await world.settle(Promise.all(sends))
  equal(new Set(results.map(({ queue }) => queue.queueId)).size, 1)
  const stored = await messagesIn(world, client, 'T')
  deepEqual(
    stored.map(({ body, properties, queueOffset }) => [
      body.toString(),
      properties.get('TAGS'),
      properties.get('name'),
      properties.get('UNIQ_KEY'),
      queueOffset,
    ]),
    results.map((one, i) => [`body ${i}`, `t${i}`, 'Zoë', one.messageId, one.queueOffset]),
  )
})

test('a message that goes alone does not overtake earlier ones, and full batches leave in order', async () => {
  const { world, producer } = await startedProducer(SEED + 1, AUTO)
  await world.settle(producer.send({ topic: 'T', body: 'connects' }))
  const body = Buffer.alloc(3000)
  const plain = (count: number): Promise<SendResult>[] =>
    Array.from({ length: count }, () => producer.send({ topic: 'T', body }))
  const sends = [
    ...plain(50),
    producer.send({ topic: 'T', body }, { shardingKey: 'k' }),
    ...plain(2),
    producer.send({ topic: 'T', body, delayLevel: 1 }),
    ...plain(2),
    producer.send(Array.from({ length: 2 }, () => ({ topic: 'T', body }))).then(([one]) => one!),
  ]
  const results = await world.settle(Promise.all(sends))
  const places = results.map(placeOf)
  deepEqual(
    places,
    places.toSorted((a, b) => a - b),
  )
  ok(new Set(results.slice(0, 50).map(({ queue }) => queue.queueId)).size > 1)
})

test('a message object that the program reuses goes to the topic that it had at each call', async () => {
  const { world, client, producer } = await startedProducer(SEED + 2, AUTO)
  await world.createTopic(client, 'U')
  const message = { topic: 'T', body: 'x' }
  const first = producer.send(message)
  message.topic = 'U'
  const results = await world.settle(Promise.all([first, producer.send(message)]))
  deepEqual(
    results.map(({ queue }) => queue.topic),
    ['T', 'U'],
  )
})

test('closing waits for a batch that has not left, and refuses later sends', async () => {
  const { world, client, producer } = await startedProducer(SEED + 3, AUTO)
  const sent = producer.send({ topic: 'T', body: 'early' })
  const closed = producer.close()
  await rejects(producer.send({ topic: 'T', body: 'late' }), hasCode(ErrorCode.CLOSED))
  await world.settle(closed)
  equal((await sent).status, 'SEND_OK')
  equal((await messagesIn(world, client, 'T')).length, 1)
})

test('maxInFlight counts the messages of a batch, and all messages of a refused batch reject', async () => {
  const producerOptions = { autoBatch: true, maxInFlight: 2, maxBatchSize: 200 }
  const { world, producer } = await startedProducer(SEED + 4, { producer: producerOptions })
  const sends = Array.from({ length: 6 }, () => producer.send({ topic: 'T', body: 'x' }))
  const outcomes = await world.settle(Promise.allSettled(sends))
  deepEqual(
    outcomes.map((one) => (one.status === 'fulfilled' ? one.value.status : one.reason.code)),
    [...Array(3).fill('SEND_OK'), ...Array(3).fill(ErrorCode.TOO_MANY_IN_FLIGHT)],
  )
})

test('batches that reuse the memory of earlier ones keep their own bodies, also while they wait for a route', async () => {
  const { world, client, producer } = await startedProducer(SEED + 5, AUTO)
  await world.createTopic(client, 'U')
  const send = (topic: string, letter: string): Promise<SendResult[]> =>
    producer.send([1, 2].map(() => ({ topic, body: letter.repeat(3000) })))
  await world.settle(send('T', 'a'))
  await world.settle(Promise.all([send('U', 'b'), send('T', 'c'), send('U', 'd')]))
  const lettersIn = async (topic: string): Promise<string> =>
    (await messagesIn(world, client, topic))
      .map(({ body }) => [...new Set(body.toString())].join(''))
      .toSorted()
      .join('')
  deepEqual([await lettersIn('T'), await lettersIn('U')], ['aacc', 'bbdd'])
})
