import { deepEqual, equal, notEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import {
  Code,
  decodeForwardMessageToDeadLetterQueueResponse,
  encodeForwardMessageToDeadLetterQueueRequest,
  FilterType,
  type Message,
} from '../testing/client-proto.ts'
import { PROXY_HOST, ProxyWorld, received, textsOf } from '../testing/proxy-world.ts'

const resource = (name: string) => ({ resourceNamespace: '', name })

test('a request waits for the next message, and ends when none comes', async () => {
  const world = await new ProxyWorld(1).start()
  await world.createTopic('orders')
  const call = world.receiving('orders', 'g')
  await world.pass(2_000)
  equal(call.open, true)
  await world.send('orders')
  deepEqual(textsOf(received(await world.ended(call)).messages), ['hello'])
  const startMs = world.nowMs
  equal((await world.receive('orders', 'g')).status.code, Code.MESSAGE_NOT_FOUND)
  ok(Math.abs(world.nowMs - startMs - 5_000) < 1_500, `${world.nowMs - startMs}`)
})

test('times and filters that are not allowed are refused', async () => {
  const world = await new ProxyWorld(2).start()
  await world.createTopic('orders')
  const codeFor = async (changes: object): Promise<number> =>
    (await world.receive('orders', 'g', changes)).status.code
  equal(await codeFor({ invisibleDuration: 9_999 }), Code.ILLEGAL_INVISIBLE_TIME)
  equal(await codeFor({ invisibleDuration: 43_200_001 }), Code.ILLEGAL_INVISIBLE_TIME)
  const nothing = { type: FilterType.TAG, expression: '||' }
  equal(await codeFor({ filterExpression: nothing }), Code.ILLEGAL_FILTER_EXPRESSION)
  const unknown = { type: 3, expression: 'paid' }
  equal(await codeFor({ filterExpression: unknown }), Code.ILLEGAL_FILTER_EXPRESSION)
  const broken = { type: FilterType.SQL, expression: 'a >' }
  equal(await codeFor({ filterExpression: broken }), Code.ILLEGAL_FILTER_EXPRESSION)
})

test('a consumer gets the messages with its tags', async () => {
  const world = await new ProxyWorld(3).start()
  await world.createTopic('orders')
  // Both tags have the same hash, by which brokers select messages.
  for (const tag of ['Aa', 'BB', 'c']) await world.send('orders', { tag }, tag)
  const filterExpression = { type: FilterType.TAG, expression: 'Aa' }
  const { messages } = await world.receive('orders', 'g', { filterExpression })
  deepEqual(textsOf(messages), ['Aa'])
})

test('receipts count for as long as the consumer has asked, whichever clock is ahead', async () => {
  for (const aheadMs of [60_000, -60_000]) {
    const world = await new ProxyWorld(17).start()
    await world.createTopic('orders')
    for (const text of ['in time', 'too late']) await world.send('orders', {}, text)
    world.world.host(PROXY_HOST).jumpWall(aheadMs)
    const { messages } = await world.receive('orders', 'g')
    const codeOf = async (text: string): Promise<number> => {
      const message = messages.find(({ body }) => body.toString() === text)!
      return (await world.ack('orders', 'g', message)).status!.code
    }
    equal(await codeOf('in time'), Code.OK)
    await world.pass(11_000)
    equal(await codeOf('too late'), Code.INVALID_RECEIPT_HANDLE)
  }
})

test('a message can be postponed, and be asked for again at once', async () => {
  const world = await new ProxyWorld(4).start()
  await world.createTopic('orders')
  await world.send('orders')
  const first = await world.receive('orders', 'g')
  const { status, receiptHandle } = await world.postpone('g', first.messages[0]!, 0)
  equal(status!.code, Code.OK)
  notEqual(receiptHandle, first.messages[0]!.systemProperties!.receiptHandle)
  const second = await world.receive('orders', 'g')
  equal(second.messages[0]!.systemProperties!.deliveryAttempt, 2)
})

test('a message that has failed too often is moved to the dead letters', async () => {
  const world = await new ProxyWorld(5).start()
  await world.createTopic('orders')
  await world.createGroup('g', { retryMaxTimes: 1 })
  await world.send('orders')
  for (let attempt = 1; attempt <= 2; attempt++) {
    const { messages } = await world.receive('orders', 'g')
    equal(messages[0]!.systemProperties!.deliveryAttempt, attempt)
    await world.postpone('g', messages[0]!, 0)
  }
  equal((await world.receive('orders', 'g')).status.code, Code.MESSAGE_NOT_FOUND)
  await world.pass(15_000)
  const { messages } = await world.receive('%DLQ%g', 'undertaker')
  deepEqual(textsOf(messages), ['hello'])
})

async function forward(world: ProxyWorld, group: string, message: Message): Promise<number> {
  const { receiptHandle = '', messageId } = message.systemProperties!
  const pieces = encodeForwardMessageToDeadLetterQueueRequest({
    topic: resource('orders'),
    group: resource(group),
    deliveryAttempt: 1,
    maxDeliveryAttempts: 1,
    receiptHandle,
    messageId,
  })
  const call = await world.ended(world.call('ForwardMessageToDeadLetterQueue', pieces))
  return call.read(decodeForwardMessageToDeadLetterQueueResponse)[0]!.status!.code
}

test('a consumer can move a message to the dead letters itself', async () => {
  const world = await new ProxyWorld(6).start()
  await world.createTopic('orders')
  await world.send('orders')
  const { messages } = await world.receive('orders', 'g')
  equal(await forward(world, 'g', messages[0]!), Code.OK)
  await world.pass(15_000)
  deepEqual(textsOf((await world.receive('%DLQ%g', 'undertaker')).messages), ['hello'])
  equal((await world.receive('orders', 'g')).status.code, Code.MESSAGE_NOT_FOUND)
})

test('a message goes to the dead letters with an expired receipt, too, and only once', async () => {
  const world = await new ProxyWorld(16).start()
  await world.createTopic('orders', 'FIFO', 1)
  await world.createGroup('ordered', { consumeMessageOrderly: true })
  for (const text of ['1', '2']) await world.send('orders', { messageGroup: 'm' }, text)
  const { messages } = await world.receive('orders', 'ordered', { batchSize: 1 })
  await world.pass(11_000)
  equal(await forward(world, 'ordered', messages[0]!), Code.OK)
  deepEqual(textsOf((await world.receive('orders', 'ordered')).messages), ['2'])
  deepEqual(textsOf((await world.receive('%DLQ%ordered', 'undertaker')).messages), ['1'])
})

test('an ordered group gets the next messages of a queue after these', async () => {
  const world = await new ProxyWorld(7).start()
  await world.createTopic('orders', 'FIFO', 1)
  await world.createGroup('ordered', { consumeMessageOrderly: true })
  for (const text of ['1', '2', '3']) await world.send('orders', { messageGroup: 'm' }, text)
  const first = await world.receive('orders', 'ordered', { batchSize: 1 })
  deepEqual(textsOf(first.messages), ['1'])
  const blocked = await world.receive('orders', 'ordered', { batchSize: 1 })
  equal(blocked.status.code, Code.MESSAGE_NOT_FOUND)
  await world.ack('orders', 'ordered', ...first.messages)
  const second = await world.receive('orders', 'ordered')
  deepEqual(textsOf(second.messages), ['2', '3'])
})

test('messages for a client that is gone are given to the next one', async () => {
  const world = await new ProxyWorld(8).start()
  await world.createTopic('orders')
  const call = world.receiving('orders', 'g', { invisibleDuration: 60_000 })
  await world.pass(1_000)
  call.cancel()
  await world.send('orders')
  await world.pass(2_000)
  deepEqual(textsOf((await world.receive('orders', 'g')).messages), ['hello'])
})

test('clients that were killed do not use up the attempts of a message', async () => {
  const world = await new ProxyWorld(15).start()
  await world.createTopic('orders')
  const killed = Array.from({ length: 20 }, (_, client) =>
    world.receiving('orders', 'g', { longPollingTimeout: 20_000 }, `killed ${client}`),
  )
  await world.pass(1_000)
  for (const call of killed) call.cancel()
  await world.send('orders')
  await world.pass(8_000)
  const { messages } = await world.receive('orders', 'g')
  deepEqual(textsOf(messages), ['hello'])
  ok(messages[0]!.systemProperties!.deliveryAttempt! < 8)
})

test('messages that were lost with a connection are given to the next client', async () => {
  const world = await new ProxyWorld(12).start()
  await world.createTopic('orders')
  await world.send('orders')
  const call = await world.ended(world.receiving('orders', 'g', { autoRenew: true }))
  equal(received(call).messages.length, 1)
  call.lose()
  await world.pass(2_000)
  const { messages } = await world.receive('orders', 'g', {}, 'other')
  deepEqual(textsOf(messages), ['hello'])
})

test('a client that reads slowly gets one message after the other', async () => {
  const world = await new ProxyWorld(9).start()
  await world.createTopic('orders', '', 1)
  for (const text of ['1', '2', '3']) await world.send('orders', {}, text)
  const call = world.receiving('orders', 'g')
  call.readsSlowly = true
  for (const count of [1, 2, 3]) {
    await world.pass(500)
    equal(received(call).messages.length, count)
    call.drain()
  }
  await world.ended(call)
})

test('a client can have only so many requests waiting', async () => {
  const world = await new ProxyWorld(10).start({ receivesPerClientMax: 1 })
  await world.createTopic('orders')
  const waiting = world.receiving('orders', 'g')
  equal((await world.receive('orders', 'g')).status.code, Code.TOO_MANY_REQUESTS)
  const other = await world.receive('orders', 'g', {}, 'other')
  equal(other.status.code, Code.MESSAGE_NOT_FOUND)
  await world.ended(waiting)
  equal((await world.receive('orders', 'g')).status.code, Code.MESSAGE_NOT_FOUND)
})

test('topics that do not exist take no room from the subscriptions of all clients', async () => {
  const world = await new ProxyWorld(14).start({ clientTopicsMax: 4 })
  await world.createTopic('orders')
  for (const topic of ['a', 'b', 'c', 'd', 'e']) {
    equal((await world.receive(topic, 'g')).status.code, Code.TOPIC_NOT_FOUND)
  }
  equal((await world.receive('orders', 'g')).status.code, Code.MESSAGE_NOT_FOUND)
})

test('a server that stops answers the requests that wait', async () => {
  const world = await new ProxyWorld(11).start()
  await world.createTopic('orders')
  const waiting = world.receiving('orders', 'g')
  await world.pass(500)
  await world.settle(world.proxy.close(1_000))
  equal(received(await world.ended(waiting)).status.code, Code.MESSAGE_NOT_FOUND)
})

test('each message of a call is acknowledged on its own', async () => {
  const world = await new ProxyWorld(20).start()
  await world.createTopic('orders')
  await world.send('orders')
  const [message] = (await world.receive('orders', 'g')).messages
  const systemProperties = { ...message!.systemProperties!, receiptHandle: 'nonsense' }
  const { status, entries } = await world.ack('orders', 'g', message!, {
    ...message!,
    systemProperties,
  })
  equal(status!.code, Code.MULTIPLE_RESULTS)
  const codes = entries.map((entry) => entry.status!.code)
  deepEqual(codes, [Code.OK, Code.INVALID_RECEIPT_HANDLE])
  equal((await world.ack('orders', 'g')).status!.code, Code.BAD_REQUEST)
})
