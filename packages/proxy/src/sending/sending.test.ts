import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { brokerHost } from '@apogee/broker/testing'
import {
  Code,
  decodeRecallMessageResponse,
  decodeSendMessageResponse,
  Encoding,
  encodeRecallMessageRequest,
  encodeSendMessageRequest,
  type Message,
  type SystemProperties,
} from '../testing/client-proto.ts'
import { ProxyWorld, textsOf } from '../testing/proxy-world.ts'

test('a message that breaks a rule is refused with the code for it', async () => {
  const world = await new ProxyWorld(1).start(
    { bodySizeMax: 1000, userPropertiesSizeMax: 200 },
    { enableMixedMessageType: true },
  )
  await world.createTopic('orders', 'MIXED')
  const refusal = async (changes: Partial<SystemProperties>, text?: string): Promise<number> =>
    (await world.send('orders', changes, text)).status!.code
  equal(await refusal({}, ''), Code.MESSAGE_BODY_EMPTY)
  equal(await refusal({}, 'x'.repeat(1001)), Code.MESSAGE_BODY_TOO_LARGE)
  equal(await refusal({ messageId: ' ' }), Code.ILLEGAL_MESSAGE_ID)
  equal(await refusal({ tag: 'a|b' }), Code.ILLEGAL_MESSAGE_TAG)
  equal(await refusal({ keys: ['a\x01b'] }), Code.ILLEGAL_MESSAGE_KEY)
  equal(await refusal({ messageGroup: ' ' }), Code.ILLEGAL_MESSAGE_GROUP)
  equal(await refusal({ messageGroup: 'g'.repeat(64) }), Code.ILLEGAL_MESSAGE_GROUP)
  equal(await refusal({ deliveryTimestamp: 1e15 }), Code.ILLEGAL_DELIVERY_TIME)
  equal(await refusal({ keys: ['k'.repeat(200)] }), Code.MESSAGE_PROPERTIES_TOO_LARGE)
  equal(await refusal({ messageGroup: 'g'.repeat(63) }), Code.OK)
  equal((await world.send('no topic')).status!.code, Code.ILLEGAL_TOPIC)
  equal((await world.send('TBW102')).status!.code, Code.ILLEGAL_TOPIC)
  equal((await world.send('absent')).status!.code, Code.TOPIC_NOT_FOUND)
})

test('names of properties that RocketMQ uses itself are refused', async () => {
  const world = await new ProxyWorld(2).start()
  await world.createTopic('orders')
  const message = { ...world.message('orders'), userProperties: new Map([['UNIQ_KEY', 'x']]) }
  equal((await sendAll(world, message)).status!.code, Code.ILLEGAL_MESSAGE_PROPERTY_KEY)
})

test('a topic takes only messages of its type, and the refusal says which', async () => {
  const world = await new ProxyWorld(3).start()
  await world.createTopic('plain')
  await world.createTopic('ordered', 'FIFO')
  const { status } = await world.send('plain', { messageGroup: 'g' })
  equal(status!.code, Code.MESSAGE_PROPERTY_CONFLICT_WITH_TYPE)
  match(status!.message, /topic plain accepts only NORMAL messages, but this one is FIFO/)
  const unordered = await world.send('ordered')
  equal(unordered.status!.code, Code.MESSAGE_PROPERTY_CONFLICT_WITH_TYPE)
  equal((await world.send('ordered', { messageGroup: 'g' })).status!.code, Code.OK)
})

test('a recall that comes too late, or that names another topic, is a mistake of the client', async () => {
  const world = await new ProxyWorld(8).start()
  await world.createTopic('delays', 'DELAY')
  await world.createTopic('orders')
  const { entries } = await world.send('delays', {
    deliveryTimestamp: world.world.clock.wallMs() + 2_000,
  })
  const { recallHandle } = entries[0]!
  const recall = async (name: string): Promise<number> => {
    const request = { topic: { resourceNamespace: '', name }, recallHandle }
    const call = world.call('RecallMessage', encodeRecallMessageRequest(request))
    return (await world.ended(call)).read(decodeRecallMessageResponse)[0]!.status!.code
  }
  equal(await recall('orders'), Code.BAD_REQUEST)
  equal(await recall('delays'), Code.OK)
  await world.pass(3_000)
  equal(await recall('delays'), Code.BAD_REQUEST)
})

test('a topic with message.type=UNSPECIFIED behaves like a topic without a type', async () => {
  const world = await new ProxyWorld(4).start()
  await world.createTopic('orders', 'UNSPECIFIED')
  equal((await world.send('orders')).status!.code, Code.OK)
  deepEqual(textsOf((await world.receive('orders', 'g')).messages), ['hello'])
})

test('several messages of one request are stored together', async () => {
  const world = await new ProxyWorld(4).start()
  await world.createTopic('orders')
  const messages = ['a', 'b', 'c'].map((text) => world.message('orders', {}, text))
  const sent = await sendAll(world, ...messages)
  equal(sent.status!.code, Code.OK)
  deepEqual(
    sent.entries.map(({ messageId, offset }) => [messageId, offset]),
    messages.map((message, i) => [message.systemProperties!.messageId, i]),
  )
  deepEqual(textsOf((await world.receive('orders', 'g')).messages), ['a', 'b', 'c'])
  const mixed = await sendAll(world, messages[0]!, world.message('others'))
  equal(mixed.status!.code, Code.MESSAGE_CORRUPTED)
  const packed = world.message('orders', { bodyEncoding: Encoding.GZIP })
  equal((await sendAll(world, messages[0]!, packed)).status!.code, Code.BAD_REQUEST)
})

test('when a broker dies, the next messages go to the other one, alone and together', async () => {
  for (const count of [1, 2]) {
    const world = await new ProxyWorld(5).start({}, {}, 2)
    await world.createTopic('orders', '', 1)
    const send = async (): Promise<number> => {
      const messages = Array.from({ length: count }, () => world.message('orders'))
      return (await sendAll(world, ...messages)).status!.code
    }
    for (let i = 0; i < 4; i++) await send()
    world.world.host(brokerHost(1)).kill()
    const codes: number[] = []
    for (let i = 0; i < 8; i++) codes.push(await send())
    ok(codes.filter((code) => code !== Code.OK).length <= 1, codes.join())
  }
})

test('the first message after a master is back is taken', async () => {
  const master = { haAllowedPeers: brokerHost(2) }
  const world = await new ProxyWorld(9).start({}, master)
  await world.createTopic('orders')
  await world.startBroker(2, { brokerName: 'broker-1', brokerId: 1, brokerRole: 'SLAVE' })
  await world.pass(15_000)
  const codeOf = async (): Promise<number> => (await world.send('orders')).status!.code
  equal(await codeOf(), Code.OK)
  world.world.host(brokerHost(1)).kill()
  await world.pass(1_000)
  await codeOf()
  await world.pass(1_000)
  equal(await codeOf(), Code.HA_NOT_AVAILABLE)
  await world.startBroker(1, master)
  await world.pass(3_000)
  equal(await codeOf(), Code.OK)
})

test('calls beyond the limit are refused, and the client is told to slow down', async () => {
  const world = await new ProxyWorld(6).start({ callsMax: 2 })
  await world.createTopic('orders')
  const pieces = encodeSendMessageRequest({ messages: [world.message('orders')] })
  const calls = [1, 2, 3].map(() => world.call('SendMessage', pieces))
  for (const call of calls) await world.ended(call)
  const codes = calls.map((call) => call.read(decodeSendMessageResponse)[0]!.status!.code)
  deepEqual(codes, [Code.OK, Code.OK, Code.TOO_MANY_REQUESTS])
})

async function sendAll(world: ProxyWorld, ...messages: Message[]) {
  const call = world.call('SendMessage', encodeSendMessageRequest({ messages }))
  return (await world.ended(call)).read(decodeSendMessageResponse)[0]!
}

test('the most urgent messages are received first', async () => {
  const world = await new ProxyWorld(7).start()
  await world.createTopic('orders', 'PRIORITY', 4)
  for (const priority of [1, 2, 9, 1, 2, 9]) await world.send('orders', { priority }, `${priority}`)
  const { messages } = await world.receive('orders', 'g')
  const texts = messages.map(({ body }) => body.toString())
  deepEqual(texts, ['9', '9', '2', '2', '1', '1'])
})

test('a message group keeps its queue while a master restarts, also at a proxy that starts meanwhile', async () => {
  const world = await new ProxyWorld(40).start({}, {}, 2)
  await world.createTopic('orders', 'FIFO')
  const codes = async (): Promise<Set<number>> => {
    const sent = new Set<number>()
    for (const messageGroup of 'abcdefgh')
      sent.add((await world.send('orders', { messageGroup })).status!.code)
    return sent
  }
  await world.settle(world.started[0]!.stop(10_000), 20_000)
  deepEqual(await codes(), new Set([Code.OK, Code.HA_NOT_AVAILABLE]))
  world.world.host(brokerHost(1)).kill()
  await world.startBroker(1)
  await world.pass(1_000)
  deepEqual(await codes(), new Set([Code.OK]))
})
