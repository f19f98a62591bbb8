import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import { ErrorCode, RetryLater } from '../../api/errors.ts'
import type { ConsumerOptions } from '../../api/options.ts'
import { type GateRule, startGatedBroker } from '../../testing/broker-gate.ts'
import { ConsumerWorld, TestLog, texts, worldOf } from '../../testing/consumer-world.ts'
import type { Consumer } from '../consumer.ts'
import { startConsumer } from '../start-consumer.ts'

const SEED = 7600

/** Starts a world whose broker is behind a gate with this rule. */
async function gatedWorld(seed: number, rule: GateRule): Promise<ConsumerWorld> {
  const world = new ConsumerWorld(seed)
  await world.startNameServers()
  await startGatedBroker(world, rule)
  await world.makeTopic('T', 1)
  return world
}

function consumerOf(
  world: ConsumerWorld,
  number: number,
  options: Partial<ConsumerOptions> = {},
  log = new TestLog(),
): Promise<Consumer> {
  const client = world.client(number, { logger: log })
  const common = { group: 'G', subscriptions: { T: '*' }, from: 'first', mode: 'pop' } as const
  return world.settle(startConsumer(client, { ...common, ...options }))
}

/** Returns a handler that takes `ms` and then notes the body. */
function slowly(world: ConsumerWorld, ms: number, into: string[]) {
  return async (message: { readonly body: Buffer }): Promise<void> => {
    await new Promise<void>((resolve) => world.world.clock.after(ms, resolve))
    into.push(message.body.toString())
  }
}

test('more members than queues share the messages, and each message is handled once', async () => {
  const world = await worldOf(SEED)
  const inboxes: string[][] = [[], [], [], []]
  for (const [index, inbox] of inboxes.entries()) {
    const options = { concurrency: 1, prefetch: { messages: 1 }, invisibleMs: 5_000 }
    const consumer = await consumerOf(world, index + 1, options)
    await world.settle(consumer.run(slowly(world, 100, inbox)))
  }
  await world.send('T', texts(80))
  await world.until(() => inboxes.flat().length >= 80)
  await world.pass(20_000)
  deepEqual(inboxes.flat().toSorted(), texts(80).toSorted())
  for (const inbox of inboxes) ok(inbox.length >= 10, `${inbox.length} of 80`)
})

test('acknowledges messages in the retry topic that the group used for pulls', async () => {
  const world = await worldOf(SEED + 57)
  await world.makeTopic('%RETRY%G', 1)
  await world.send('%RETRY%G', ['retry'])
  const handled: string[] = []
  const consumer = await consumerOf(world, 1, { invisibleMs: 5_000 })
  await world.settle(consumer.run(slowly(world, 1, handled)))
  await world.until(() => handled.length > 0)
  await world.pass(15_000)
  await world.settle(consumer.close())
  deepEqual(handled, ['retry'])
})

test('nothing is lost when the broker loses power while messages are popped and acknowledged', async () => {
  const world = await worldOf(SEED + 1, 2)
  const handled: string[] = []
  for (const number of [1, 2]) {
    const consumer = await consumerOf(world, number, { concurrency: 4, invisibleMs: 5_000 })
    await world.settle(consumer.run(slowly(world, 30, handled)))
  }
  await world.send('T', texts(200))
  for (const wanted of [40, 120]) {
    await world.until(() => new Set(handled).size >= wanted)
    world.brokerMachine(1).cutPower()
    await world.pass(2_000)
    await world.startBroker(1)
  }
  await world.until(() => new Set(handled).size === 200, 120_000)
})

test('a consumer that closes gives back what it has not begun, and acknowledges the rest', async () => {
  const world = await worldOf(SEED + 2)
  await world.send('T', texts(30))
  const [early, late]: string[][] = [[], []]
  const options = { concurrency: 2, invisibleMs: 600_000 }
  const first = await consumerOf(world, 1, options)
  await world.settle(first.run(slowly(world, 500, early!)))
  await world.until(() => early!.length >= 4)
  await world.settle(first.close())
  const second = await consumerOf(world, 2, options)
  await world.settle(second.run((message) => void late!.push(message.body.toString())))
  await world.until(() => late!.length + early!.length >= 30)
  await world.pass(10_000)
  deepEqual([...early!, ...late!].toSorted(), texts(30).toSorted())
})

test('a handler that hangs loses its message after consumeTimeoutMs, and not before', async () => {
  const world = await worldOf(SEED + 3)
  await world.send('T', ['stuck'])
  const startsMs: number[] = []
  const options = { invisibleMs: 5_000, consumeTimeoutMs: 60_000 }
  const consumer = await consumerOf(world, 1, options)
  await world.settle(
    consumer.run(() => {
      startsMs.push(world.world.clock.monotonicMs())
      return startsMs.length === 1 ? new Promise(() => undefined) : undefined
    }),
  )
  await world.until(() => startsMs.length === 2, 120_000)
  const waitedMs = startsMs[1]! - startsMs[0]!
  ok(waitedMs > 60_000 && waitedMs < 90_000, `${waitedMs} ms`)
})

test('the dead letters get a message after its last retry', async () => {
  const world = await worldOf(SEED + 4)
  await world.send('T', ['bad'])
  const times: number[] = []
  const log = new TestLog()
  const consumer = await consumerOf(world, 1, { maxRetries: 2 }, log)
  await world.settle(
    consumer.run((message) => {
      times.push(message.reconsumeTimes)
      throw new RetryLater({ delayMs: 2_000 })
    }),
  )
  await world.until(() => log.count('dead_letter') === 1)
  await world.pass(70_000)
  deepEqual(times, [0, 1, 2])
})

test('a broker without POP is named in the error of `run`', async () => {
  const refuse = { code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED, remark: 'unknown' }
  const world = await gatedWorld(SEED + 5, ({ code }) =>
    code === RequestCode.POP_MESSAGE ? refuse : null,
  )
  const consumer = await consumerOf(world, 1)
  await rejects(world.settle(consumer.run(() => undefined)), {
    code: ErrorCode.POP_NOT_SUPPORTED,
    retriable: false,
    message: /broker-1 .* does not support POP consumption, which requires RocketMQ 5\.0/,
  })
  await world.settle(consumer.close())
})

test('acknowledgements are repeated after a failure, and sent one by one to a broker of 5.0', async () => {
  let refusals = 0
  const codes: number[] = []
  const world = await gatedWorld(SEED + 6, ({ code }) => {
    codes.push(code)
    if (code === RequestCode.BATCH_ACK_MESSAGE) {
      return { code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED, remark: '' }
    }
    const isRefused = code === RequestCode.ACK_MESSAGE && refusals++ < 10
    return isRefused ? { code: ResponseCode.SYSTEM_BUSY, remark: '' } : null
  })
  await world.send('T', texts(20))
  const handled: string[] = []
  const consumer = await consumerOf(world, 1, { invisibleMs: 10_000 })
  await world.settle(consumer.run((message) => void handled.push(message.body.toString())))
  await world.until(() => handled.length === 20)
  await world.pass(30_000)
  deepEqual(handled, texts(20))
  equal(codes.filter((code) => code === RequestCode.BATCH_ACK_MESSAGE).length, 1)
  deepEqual(consumer.cached(), { messages: 0, bytes: 0 })
})

test('a closing consumer says when its last acknowledgements were not taken', async () => {
  const world = await gatedWorld(SEED + 7, ({ code }) =>
    code === RequestCode.ACK_MESSAGE ? { code: ResponseCode.SYSTEM_BUSY, remark: '' } : null,
  )
  await world.send('T', ['once'])
  const handled: string[] = []
  const consumer = await consumerOf(world, 1)
  await world.settle(consumer.run((message) => void handled.push(message.body.toString())))
  await world.until(() => handled.length === 1)
  await rejects(world.settle(consumer.close()), /1 consumed messages could not be acknowl/)
})

test('paused consumers leave the messages to others', async () => {
  const world = await worldOf(SEED + 8)
  const [one, two]: string[][] = [[], []]
  const paused = await consumerOf(world, 1)
  await world.settle(paused.run((message) => void one!.push(message.body.toString())))
  deepEqual(
    paused.queues().filter(({ topic }) => topic === 'T'),
    [{ topic: 'T', brokerName: 'broker-1', queueId: -1 }],
  )
  paused.pause()
  const other = await consumerOf(world, 2)
  await world.settle(other.run((message) => void two!.push(message.body.toString())))
  // The broker may still hold a request of the first one, whose messages are given back.
  await world.send('T', texts(10))
  await world.until(() => two!.length === 10)
  await world.settle(other.close())
  paused.resume()
  await world.send('T', ['late'])
  await world.until(() => one!.length === 1)
})

test('a message of runOrdered that fails after the consumer was paused goes to another member', async () => {
  const world = await worldOf(SEED + 11)
  await world.send('T', ['once'])
  const first = await consumerOf(world, 1)
  const starts: (() => void)[] = []
  await world.settle(
    first.runOrdered(
      () => new Promise((_, reject) => starts.push(() => reject(new Error('too late')))),
    ),
  )
  await world.until(() => starts.length === 1)
  first.pause()
  starts[0]!()
  const others: string[] = []
  const second = await consumerOf(world, 2)
  await world.settle(second.runOrdered((message) => void others.push(message.body.toString())))
  await world.until(() => others.length === 1, 20_000)
})

test('a message of a loop cannot be acknowledged once another member may have it', async () => {
  const world = await worldOf(SEED + 9)
  await world.send('T', ['once'])
  const consumer = await consumerOf(world, 1, { invisibleMs: 5_000 })
  const { value: message } = await world.settle(consumer.messages().next())
  await world.pass(20_000)
  world.brokerMachine(1).cutPower()
  await world.pass(10_000)
  await rejects(message!.ack(), { code: ErrorCode.QUEUE_LOST })
})

test('options that do not go with POP are refused', async () => {
  const world = await worldOf(SEED + 10)
  const wrong: Partial<ConsumerOptions>[] = [
    { model: 'broadcasting' },
    { allocate: 'AVG' },
    { from: { timestamp: 1 } },
    { pullBatchSize: 33 },
    { invisibleMs: 4_999 },
    { invisibleMs: 43_200_001 },
    { mode: 'pull', invisibleMs: 60_000 },
    { mode: 'push' as 'pull' },
  ]
  for (const options of wrong) {
    const started = consumerOf(world, 1, options)
    await rejects(started, { code: ErrorCode.INVALID_ARGUMENT }, JSON.stringify(options))
  }
})

test('a failed message that reaches a member with other tags is not acknowledged', async () => {
  const world = await worldOf(SEED + 40)
  await world.send('T', ['red'], { tag: 'red' })
  const changing = await consumerOf(world, 1, { subscriptions: { T: 'red' } })
  let failures = 0
  await world.settle(
    changing.run(() => {
      failures++
      throw new RetryLater({ delayMs: 2_000 })
    }),
  )
  await world.until(() => failures === 1)
  // The request that waits at the broker has the old tag.
  await world.pass(500)
  await world.settle(Promise.resolve(changing.subscribe('T', 'blue')))
  await world.pass(3_000)
  const got: string[] = []
  const other = await consumerOf(world, 2, { subscriptions: { T: 'red' } })
  await world.settle(other.run(slowly(world, 0, got)))
  await world.until(() => got.length === 1)
  equal(failures, 1)
})
