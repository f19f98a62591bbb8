import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { brokerHost } from '@apogee/broker/testing'
import {
  AddressScheme,
  Code,
  decodeQueryAssignmentResponse,
  decodeQueryRouteResponse,
  encodeQueryAssignmentRequest,
  encodeQueryRouteRequest,
  MessageType,
} from './testing/client-proto.ts'
import { ProxyWorld, textsOf } from './testing/proxy-world.ts'

const resource = (name: string) => ({ resourceNamespace: '', name })
const endpoints = { scheme: AddressScheme.DOMAIN_NAME, addresses: [{ host: 'mq.test', port: 80 }] }

test('a message is sent, received and acknowledged', async () => {
  const world = await new ProxyWorld(1).start()
  await world.createTopic('orders')
  const sent = await world.send('orders', { tag: 'new', keys: ['k1', 'k2'], traceContext: 'trace' })
  equal(sent.status!.code, Code.OK)
  const id = sent.entries[0]!.messageId
  const { status, messages } = await world.receive('orders', 'g')
  equal(status.code, Code.OK)
  const [message] = messages
  const system = message!.systemProperties!
  deepEqual(message!.topic, resource('orders'))
  deepEqual([...message!.userProperties], [['color', 'blue']])
  equal(message!.body.toString(), 'hello')
  equal(system.bodyDigest!.checksum, '5D41402ABC4B2A76B9719D911017C592')
  deepEqual(
    [system.messageId, system.tag, system.keys, system.traceContext, system.deliveryAttempt],
    [id, 'new', ['k1', 'k2'], 'trace', 1],
  )
  const acked = await world.ack('orders', 'g', message!)
  deepEqual([acked.status!.code, acked.entries[0]!.status!.code], [Code.OK, Code.OK])
  await world.pass(15_000)
  equal((await world.receive('orders', 'g')).status.code, Code.MESSAGE_NOT_FOUND)
})

test('a message that is not acknowledged comes again, and its old handle is dead', async () => {
  const world = await new ProxyWorld(2).start()
  await world.createTopic('orders')
  await world.send('orders')
  const first = await world.receive('orders', 'g')
  await world.pass(11_000)
  const second = await world.receive('orders', 'g')
  deepEqual(textsOf(second.messages), ['hello'])
  equal(second.messages[0]!.systemProperties!.deliveryAttempt, 2)
  const late = await world.ack('orders', 'g', first.messages[0]!)
  equal(late.status!.code, Code.INVALID_RECEIPT_HANDLE)
})

test('routes name the address that the client has used, and the types that the topic takes', async () => {
  const world = await new ProxyWorld(3).start()
  await world.createTopic('orders', 'FIFO', 2)
  const request = encodeQueryRouteRequest({ topic: resource('orders'), endpoints })
  const call = await world.ended(world.call('QueryRoute', request))
  const { status, messageQueues } = call.read(decodeQueryRouteResponse)[0]!
  equal(status!.code, Code.OK)
  deepEqual(
    messageQueues.map(({ id, acceptMessageTypes, broker }) => [
      id,
      acceptMessageTypes,
      broker!.name,
      broker!.endpoints,
    ]),
    [0, 1].map((id) => [id, [MessageType.FIFO], 'broker-1', endpoints]),
  )
  const absent = encodeQueryRouteRequest({ topic: resource('absent'), endpoints })
  const refused = await world.ended(world.call('QueryRoute', absent))
  equal(refused.read(decodeQueryRouteResponse)[0]!.status!.code, Code.TOPIC_NOT_FOUND)
})

test('a route stays in use while no NameServer answers, and until a new one knows the brokers', async () => {
  const world = await new ProxyWorld(6).start()
  await world.createTopic('orders')
  const send = async (): Promise<void> => {
    equal((await world.send('orders')).status!.code, Code.OK)
  }
  await send()
  world.world.host(world.nameServerHosts[0]!).kill()
  for (let turn = 0; turn < 4; turn++) {
    await world.pass(21_000)
    await send()
  }
  await world.pass(21_000)
  await world.startNameServer()
  for (let turn = 0; turn < 5; turn++) {
    await send()
    await world.pass(1_000)
  }
})

test('consumers go on at once when a broker has a master again', async () => {
  const master = { haAllowedPeers: brokerHost(2) }
  const world = await new ProxyWorld(7).start({}, master)
  await world.createTopic('orders')
  await world.startBroker(2, { brokerName: 'broker-1', brokerId: 1, brokerRole: 'SLAVE' })
  await world.pass(15_000)
  const receive = async () => (await world.receive('orders', 'other')).status
  equal((await receive()).code, Code.MESSAGE_NOT_FOUND)
  await world.send('orders')
  const { messages } = await world.receive('orders', 'g', { invisibleDuration: 300_000 })
  const ack = async () => (await world.ack('orders', 'g', ...messages)).status!
  for (const work of [receive, ack]) {
    world.world.host(brokerHost(1)).kill()
    await world.pass(1_000)
    await work()
    await world.pass(1_000)
    // Without a master, the route leads to the slave.
    match((await work()).message, /is a slave/)
    await world.pass(1_000)
    await world.startBroker(1, master)
    match((await work()).message, /is a slave/)
    await world.pass(1_000)
    equal((await work()).code, Code.OK)
  }
})

test('a group shares all queues of a broker, an ordered group reads each of them', async () => {
  const world = await new ProxyWorld(4).start({}, {}, 2)
  await world.createTopic('orders', '', 2)
  await world.createGroup('ordered', { consumeMessageOrderly: true })
  const queuesOf = async (group: string): Promise<string[]> => {
    const request = { topic: resource('orders'), group: resource(group), endpoints }
    const pieces = encodeQueryAssignmentRequest(request)
    const call = await world.ended(world.call('QueryAssignment', pieces))
    const { assignments } = call.read(decodeQueryAssignmentResponse)[0]!
    return assignments.map(({ messageQueue: it }) => `${it!.broker!.name}:${it!.id}`).sort()
  }
  deepEqual(await queuesOf('g'), ['broker-1:-1', 'broker-2:-1'])
  const each = ['broker-1:0', 'broker-1:1', 'broker-2:0', 'broker-2:1']
  deepEqual(await queuesOf('ordered'), each)
})

test('a call without a client id, a malformed one and one to a stopping server are refused', async () => {
  const world = await new ProxyWorld(5).start()
  const request = encodeQueryRouteRequest({ topic: resource('orders'), endpoints })
  const nameless = await world.ended(world.call('QueryRoute', request, ' '))
  const [answer] = nameless.read(decodeQueryRouteResponse)
  equal(answer!.status!.code, Code.CLIENT_ID_REQUIRED)
  const malformed = await world.ended(world.call('QueryRoute', [Buffer.from([0xff, 0xff])]))
  equal(malformed.status, 13)
  await world.settle(world.proxy.close(1_000))
  equal((await world.ended(world.call('QueryRoute', request))).status, 14)
})
