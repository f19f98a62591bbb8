import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { isMalformed } from '@apogee/base'
import {
  type BodyCodec,
  ConsumerConnection,
  ConsumerRunningInfo,
  decodeBody,
  GetConsumerListByGroupResponseBody,
  JsonMap,
  ProducerConnection,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import {
  ClientType,
  encodeNotifyClientTerminationRequest,
  FilterType,
  Language,
  type Settings,
} from '../testing/client-proto.ts'
import { PROXY_HOST, ProxyWorld } from '../testing/proxy-world.ts'

const resource = (name: string) => ({ resourceNamespace: '', name })

function consumerOf(group: string, topic: string, expression = '*'): Partial<Settings> {
  const entry = { topic: resource(topic), expression: { type: FilterType.TAG, expression } }
  return {
    clientType: ClientType.PUSH_CONSUMER,
    subscription: { group: resource(group), subscriptions: [entry] },
    userAgent: { language: Language.NODE_JS, version: '5.2.2', platform: '', hostname: '' },
  }
}

function producerOf(...topics: string[]): Partial<Settings> {
  return {
    publishing: { topics: topics.map(resource), maxBodySize: 0, validateMessageType: false },
  }
}

async function start(seed: number, ...topics: string[]): Promise<ProxyWorld> {
  const world = await new ProxyWorld(seed).start()
  for (const topic of topics) await world.createTopic(topic)
  return world
}

/** Returns what a broker says of a group; null when it knows no member. */
async function ask<B>(
  world: ProxyWorld,
  code: number,
  field: string,
  group: string,
  codec: BodyCodec<B>,
): Promise<B | null> {
  const response = await world.askBroker(code, new Map([[field, group]]))
  if (response.code !== ResponseCode.SUCCESS) return null
  const body = decodeBody(codec, response.body)
  if (isMalformed(body)) throw new Error(body.detail)
  return body
}

function consumers(world: ProxyWorld, group: string): Promise<ConsumerConnection | null> {
  const code = RequestCode.GET_CONSUMER_CONNECTION_LIST
  return ask(world, code, 'consumerGroup', group, ConsumerConnection)
}

async function consumerIds(world: ProxyWorld, group: string): Promise<string[]> {
  const found = await consumers(world, group)
  return found?.connectionSet.map(({ clientId }) => clientId).sort() ?? []
}

async function producerIds(world: ProxyWorld, topic: string): Promise<string[]> {
  const code = RequestCode.GET_PRODUCER_CONNECTION_LIST
  const found = await ask(world, code, 'producerGroup', topic, ProducerConnection)
  return found?.connectionSet.map(({ clientId }) => clientId).sort() ?? []
}

async function terminate(world: ProxyWorld, client: string): Promise<void> {
  const goodBye = encodeNotifyClientTerminationRequest({})
  await world.ended(world.call('NotifyClientTermination', goodBye, client))
  await world.pass(100)
}

test('an operator sees each consumer with its group, until it ends', async () => {
  const world = await start(1, 'orders')
  for (const id of ['a', 'b', 'c']) await world.connect(id, consumerOf('g', 'orders', 'red'))
  await world.pass(1_000)
  const found = await consumers(world, 'g')
  deepEqual(
    found!.connectionSet
      .map((it) => ({ ...it }))
      .sort((one, other) => (one.clientId < other.clientId ? -1 : 1)),
    ['a', 'b', 'c'].map((clientId) => {
      return { clientId, clientAddr: '10.0.3.1:50000', language: 'NODE_JS', version: 457 }
    }),
  )
  equal(found!.messageModel, 'CLUSTERING')
  equal(found!.consumeType, 'CONSUME_PASSIVELY')
  deepEqual(
    [...found!.subscriptionTable].map(([topic, { subString }]) => [topic, subString]),
    [
      ['orders', 'red'],
      ['%RETRY%g', '*'],
    ],
  )
  await terminate(world, 'b')
  deepEqual(await consumerIds(world, 'g'), ['a', 'c'])
  await terminate(world, 'a')
  await terminate(world, 'c')
  equal(await consumers(world, 'g'), null)
})

test('an operator sees producers by their topics', async () => {
  const world = await start(2, 'orders', 'bills')
  const stream = await world.connect('p', producerOf('orders', 'bills'))
  await world.connect('q', producerOf('orders'))
  await world.pass(1_000)
  deepEqual(await producerIds(world, 'orders'), ['p', 'q'])
  deepEqual(await producerIds(world, 'bills'), ['p'])
  stream.cancel()
  await world.connect('p', producerOf('orders'))
  await world.pass(100)
  deepEqual(await producerIds(world, 'bills'), [])
  deepEqual(await producerIds(world, 'orders'), ['p', 'q'])
})

test('clients that die vanish, alone or with their proxy', async () => {
  const world = await start(3, 'orders')
  const dying = await world.connect('dying', consumerOf('g', 'orders'))
  const staying = await world.connect('staying', consumerOf('g', 'orders'))
  await world.pass(1_000)
  deepEqual(await consumerIds(world, 'g'), ['dying', 'staying'])
  dying.cancel()
  await world.pass(60_000)
  equal(staying.open, true)
  deepEqual(await consumerIds(world, 'g'), ['staying'])
  world.world.host(PROXY_HOST).kill()
  await world.pass(1_000)
  deepEqual(await consumerIds(world, 'g'), [])
})

test('a topic can be created after its clients have started', async () => {
  const world = await start(4)
  await world.connect('c', consumerOf('g', 'later'))
  await world.pass(5_000)
  await world.createTopic('later')
  await world.pass(25_000)
  deepEqual(await consumerIds(world, 'g'), ['c'])
})

test('clients are seen again after a restart of the broker, and of the proxy', async () => {
  const world = await start(5, 'orders')
  for (const id of ['a', 'b']) await world.connect(id, consumerOf('g', 'orders'))
  await world.pass(1_000)
  await world.startBroker(1)
  await world.pass(25_000)
  deepEqual(await consumerIds(world, 'g'), ['a', 'b'])
  world.startProxy()
  await world.pass(1_000)
  deepEqual(await consumerIds(world, 'g'), [])
  // Some clients send their settings again only after minutes.
  await world.receive('orders', 'g', { autoRenew: true }, 'a')
  const found = await consumers(world, 'g')
  const [client] = found!.connectionSet
  deepEqual([client!.clientId, client!.language, client!.version], ['a', 'GO', 441])
  equal(found!.subscriptionTable.get('orders')!.subString, '*')
})

test('many clients are told one after the other [full]', async () => {
  const world = await start(8, 'orders')
  const count = 1_200
  for (let i = 0; i < count; i++) await world.connect(`c${i}`, consumerOf('g', 'orders'))
  await world.startBroker(1)
  for (let left = 30; (await consumers(world, 'g')) === null; left--) {
    ok(left > 0, 'the broker hears of nobody')
    await world.pass(1_000)
  }
  await world.pass(500)
  equal((await consumerIds(world, 'g')).length, count)
})

test('members behind a proxy take no queues from the others', async () => {
  const world = await start(6, 'orders')
  await world.connect('a', consumerOf('g', 'orders'))
  await world.pass(1_000)
  const code = RequestCode.GET_CONSUMER_LIST_BY_GROUP
  const field = 'consumerGroup'
  equal(await ask(world, code, field, 'g', GetConsumerListByGroupResponseBody), null)
})

test('a member tells what it reads', async () => {
  const world = await start(7, 'orders')
  await world.connect('a', consumerOf('g', 'orders', 'red || blue'))
  await world.pass(1_000)
  const askMember = (clientId: string) =>
    world.askBroker(
      RequestCode.GET_CONSUMER_RUNNING_INFO,
      new Map([
        ['consumerGroup', 'g'],
        ['clientId', clientId],
      ]),
    )
  const info = decodeBody(ConsumerRunningInfo, (await askMember('a')).body)
  if (!(info instanceof JsonMap)) throw new Error('no running info')
  const properties = info.get('properties') as JsonMap
  equal(properties.get('PROP_CLIENT_VERSION'), '5.2.2')
  const [subscription] = info.get('subscriptionSet') as JsonMap[]
  equal(subscription!.get('subString'), 'red || blue')
  const [queue] = (info.get('mqPopTable') as JsonMap).pairs
  equal((queue!.key as JsonMap).get('queueId'), -1)
  equal((await askMember('nobody')).code, ResponseCode.SYSTEM_ERROR)
})
