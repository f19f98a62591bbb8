import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import {
  ClientType,
  Code,
  decodeHeartbeatResponse,
  decodeTelemetryCommand,
  encodeHeartbeatRequest,
  encodeNotifyClientTerminationRequest,
  encodeTelemetryCommand,
  Language,
  type Settings,
} from '../testing/client-proto.ts'
import { ProxyWorld, textsOf } from '../testing/proxy-world.ts'

const resource = (name: string) => ({ resourceNamespace: '', name })
const publishing = (...topics: string[]): Partial<Settings> => ({
  publishing: { topics: topics.map(resource), maxBodySize: 0, validateMessageType: false },
})
const subscription = (group: string, topic: string): Partial<Settings> => ({
  clientType: ClientType.PUSH_CONSUMER,
  requestTimeout: 3_000,
  subscription: { group: resource(group), subscriptions: [{ topic: resource(topic) }] },
})

test('a producer gets its own settings back, with the values of the server', async () => {
  const world = await new ProxyWorld(1).start()
  await world.createTopic('orders')
  const stream = await world.connect('p', publishing('orders'))
  const [command] = stream.read(decodeTelemetryCommand)
  equal(command!.status!.code, Code.OK)
  const { settings } = command!
  equal(settings!.clientType, ClientType.PRODUCER)
  deepEqual(settings!.publishing, {
    topics: [resource('orders')],
    maxBodySize: 4 * 1024 * 1024,
    validateMessageType: true,
  })
  equal(settings!.backoffPolicy!.maxAttempts, 3)
  equal(stream.open, true)
})

test('a consumer learns how its group works', async () => {
  const world = await new ProxyWorld(2).start()
  await world.createTopic('orders')
  await world.createGroup('ordered', { consumeMessageOrderly: true, retryMaxTimes: 4 })
  const stream = await world.connect('c', subscription('ordered', 'orders'))
  const { settings } = stream.read(decodeTelemetryCommand)[0]!
  equal(settings!.subscription!.fifo, true)
  equal(settings!.subscription!.receiveBatchSize, 32)
  equal(settings!.subscription!.longPollingTimeout, 20_000)
  equal(settings!.backoffPolicy!.maxAttempts, 5)
  equal(settings!.backoffPolicy!.customizedBackoff!.next[0], 1_000)
  equal(settings!.requestTimeout, 3_000)
  const early = await world.connect('early', subscription('g', 'later'))
  const [command] = early.read(decodeTelemetryCommand)
  equal(command!.settings!.backoffPolicy!.maxAttempts, 17)
})

test('the server closes the stream of a silent client, but not that of a client that ends', async () => {
  const world = await new ProxyWorld(7).start()
  await world.createTopic('orders')
  const silent = await world.connect('silent', publishing('orders'))
  const ending = await world.connect('ending', publishing('orders'))
  const goodBye = encodeNotifyClientTerminationRequest({})
  await world.ended(world.call('NotifyClientTermination', goodBye, 'ending'))
  await world.pass(180_000)
  equal(silent.open, false)
  equal(ending.open, true)
})

test('clients of Node.js with several topics get their settings again, because they drop the first', async () => {
  const world = await new ProxyWorld(8).start()
  for (const topic of ['one', 'two']) await world.createTopic(topic)
  const answers = async (language: Language, ...topics: string[]): Promise<number> => {
    const userAgent = { language, version: '1.0.8', platform: '', hostname: '' }
    const stream = await world.connect(topics.join(), { ...publishing(...topics), userAgent })
    await world.pass(10_000)
    return stream.read(decodeTelemetryCommand).length
  }
  equal(await answers(Language.NODE_JS, 'one', 'two'), 4)
  equal(await answers(Language.NODE_JS, 'one'), 1)
  equal(await answers(Language.JAVA, 'one', 'two'), 1)
})

test('settings without a purpose or with bad names end the stream', async () => {
  const world = await new ProxyWorld(3).start()
  const aimless = await world.connect('a', {})
  equal(aimless.status, 3)
  equal((await world.connect('b', publishing('no topic'))).status, 3)
  equal((await world.connect('c', subscription('no group', 'orders'))).status, 3)
})

test('clients go on after a restart of the server without sending their settings again', async () => {
  const world = await new ProxyWorld(4).start()
  await world.createTopic('orders')
  await world.connect('c', subscription('g', 'orders'))
  world.startProxy()
  const beat = encodeHeartbeatRequest({
    clientType: ClientType.PUSH_CONSUMER,
    group: resource('g'),
  })
  const call = await world.ended(world.call('Heartbeat', beat, 'c'))
  equal(call.read(decodeHeartbeatResponse)[0]!.status!.code, Code.OK)
  await world.send('orders')
  const { messages } = await world.receive('orders', 'g', { autoRenew: true }, 'c')
  deepEqual(textsOf(messages), ['hello'])
})

test('the topics of all clients together have a limit', async () => {
  const world = await new ProxyWorld(6).start({ clientTopicsMax: 3 })
  const first = await world.connect('a', publishing('one', 'two'))
  equal((await world.connect('b', publishing('one', 'two'))).status, 8)
  equal((await world.connect('b', publishing('one'))).status, null)
  first.write(
    encodeTelemetryCommand({ settings: { clientProperties: new Map(), ...publishing('one') } }),
  )
  await world.pass(100)
  equal((await world.connect('c', publishing('one'))).status, null)
})

test('the number of clients has a limit, and silent ones make room', async () => {
  const world = await new ProxyWorld(5).start({ clientsMax: 1 })
  await world.createTopic('orders')
  const beatOf = async (client: string): Promise<number> => {
    const beat = encodeHeartbeatRequest({ clientType: ClientType.PRODUCER })
    const call = await world.ended(world.call('Heartbeat', beat, client))
    return call.read(decodeHeartbeatResponse)[0]!.status!.code
  }
  equal(await beatOf('a'), Code.OK)
  equal(await beatOf('b'), Code.TOO_MANY_REQUESTS)
  equal((await world.connect('b', publishing('orders'))).status, 8)
  await world.pass(60_000)
  equal(await beatOf('b'), Code.OK)
})
