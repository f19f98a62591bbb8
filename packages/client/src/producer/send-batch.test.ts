// The order of a list that is sent to one queue in several frames.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import { ErrorCode, PartialSendError, RocketMQError } from '../api/errors.ts'
import type { Message } from '../api/message.ts'
import type { SendOptions } from '../api/options.ts'
import { GATE_HOST, startGatedBroker } from '../testing/broker-gate.ts'
import { ClientWorld, clientHost } from '../testing/client-world.ts'
import { messagesIn } from '../testing/stored-messages.ts'
import type { Producer } from './producer.ts'
import { startProducer } from './start-producer.ts'

const SEED = 40_400
const KEY = { shardingKey: 'k' }

/** Two of these messages fit into a frame. */
const list = (letters: string): (Message & { body: Buffer })[] =>
  letters.split('').map((letter) => ({ topic: 'T', body: Buffer.alloc(400, letter) }))

interface Scene {
  readonly world: ClientWorld
  readonly producer: Producer
  /** Returns the first letter of each stored message, in queue order. */
  readonly stored: () => Promise<string>
}

/** `refusals` has the response code for the n-th batch request, counted from 1. */
async function start(refusals: Readonly<Record<number, number>> = {}): Promise<Scene> {
  const world = new ClientWorld(SEED)
  await world.startNameServers()
  let requests = 0
  await startGatedBroker(world, (request) => {
    const code = request.code === RequestCode.SEND_BATCH_MESSAGE ? refusals[++requests] : undefined
    return code === undefined ? null : { code, remark: 'refused by the test' }
  })
  const client = world.client(1)
  await world.createTopic(client, 'T')
  const producer = await world.settle(startProducer(client, { maxBatchSize: 1100 }))
  const stored = async (): Promise<string> =>
    (await messagesIn(world, client, 'T')).map(({ body }) => body.toString()[0]).join('')
  return { world, producer, stored }
}

async function outcomesOf(world: ClientWorld, sent: Promise<unknown>): Promise<string[]> {
  const error = await world.settle(sent.catch((error: unknown) => error))
  ok(error instanceof PartialSendError)
  return error.results.map((one) => {
    if (!(one instanceof RocketMQError)) return one.status
    return one.mayBeStored ? `${one.code}?` : one.code
  })
}

const twice = (...outcomes: string[]): string[] => outcomes.flatMap((one) => [one, one])

const CHOICES: Readonly<Record<string, SendOptions>> = {
  'a sharding key': KEY,
  'a queue selector': { queue: (queues) => queues[1]! },
}

for (const [name, options] of Object.entries(CHOICES)) {
  test(`a list with ${name} keeps its order when a frame is retried`, async () => {
    const { producer, stored, world } = await start({ 1: ResponseCode.SYSTEM_BUSY })
    await world.settle(producer.send(list('abcdef'), options))
    equal(await stored(), 'abcdef')
  })
}

test('a list with a key keeps its order when waitStoreOk varies', async () => {
  const { producer, stored, world } = await start()
  const messages = list('abcd').map((one, index) => ({ ...one, waitStoreOk: index % 2 === 0 }))
  await world.settle(producer.send(messages, KEY))
  equal(await stored(), 'abcd')
})

test('the frames after a failed one are not sent', async () => {
  const { producer, stored, world } = await start({ 2: ResponseCode.MESSAGE_ILLEGAL })
  deepEqual(
    await outcomesOf(world, producer.send(list('abcdef'), KEY)),
    twice('SEND_OK', ErrorCode.BROKER_REFUSED, ErrorCode.SEND_FAILED),
  )
  equal(await stored(), 'ab')
})

test('the frames of a list share one timeout', async () => {
  const { producer, world } = await start()
  await world.settle(producer.send(list('xy'), KEY))
  world.world.network.delay(clientHost(1), GATE_HOST, 600)
  deepEqual(
    await outcomesOf(world, producer.send(list('abcdef'), { ...KEY, timeoutMs: 1000 })),
    twice('SEND_OK', `${ErrorCode.SEND_TIMEOUT}?`, ErrorCode.SEND_FAILED),
  )
})

test('waiting frames survive the reuse of their bodies and the close of the producer', async () => {
  const { producer, stored, world } = await start()
  const messages = list('abcdef')
  const sent = producer.send(messages, KEY)
  for (const { body } of messages) body.fill('x')
  await world.settle(producer.close())
  equal((await sent).length, 6)
  deepEqual(
    await outcomesOf(world, producer.send(list('ghij'), KEY)),
    twice(ErrorCode.CLOSED, ErrorCode.CLOSED),
  )
  equal(await stored(), 'abcdef')
})
