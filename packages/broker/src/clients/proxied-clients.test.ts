import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import {
  encodeBody,
  encodeHeader,
  GetConsumerStatusRequestHeader,
  HeartbeatData,
  ProxiedHeartbeatRequestHeader,
  RequestCode,
  ResetOffsetRequestHeader,
  ResponseCode,
  UnregisterClientRequestHeader,
} from '@apogee/protocol'
import { BrokerWorld } from '../testing/broker-world.ts'
import { FakeConnection } from '../testing/fake-connection.ts'
import { heartbeatRequest, pullRequest, topicRequest } from '../testing/requests.ts'
import { ProxiedClients } from './proxied-clients.ts'

test('the number of clients behind proxies has a limit, and those that end make room', () => {
  const clients = new ProxiedClients(2)
  const [first, second] = [new FakeConnection(), new FakeConnection()]
  const one = clients.register(first, 'a', '10.0.0.1:1')!
  equal(clients.register(first, 'a', '10.0.0.1:2'), one)
  equal(one.remoteAddress, '10.0.0.1:2')
  clients.register(second, 'a', '10.0.0.1:3')
  equal(clients.register(first, 'b', '10.0.0.1:4'), null)
  const ended: string[] = []
  one.onClose(() => ended.push('a'))
  first.close()
  deepEqual([ended, one.open, clients.find(first, 'a')], [['a'], false, undefined])
  equal(clients.register(second, 'b', '10.0.0.1:4')!.open, true)
})

test('only clients with a connection of their own hear of changes in the group', () => {
  const proxy = new FakeConnection()
  const client = new ProxiedClients().register(proxy, 'a', '10.0.0.1:1')!
  equal(client.oneway(RequestCode.NOTIFY_CONSUMER_IDS_CHANGED, null, null), true)
  equal(proxy.sent.length, 0)
  client.oneway(RequestCode.CHECK_TRANSACTION_STATE, null, null)
  equal(proxy.sent.length, 1)
})

function heartbeatOf(clientID: string): Buffer {
  const consumer = {
    groupName: 'g',
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    subscriptionDataSet: [],
    unitMode: false,
  } as const
  return encodeBody(HeartbeatData, {
    clientID,
    producerDataSet: [{ groupName: 'p' }],
    consumerDataSet: [{ ...consumer, subscriptionDataSet: [] }],
    heartbeatFingerprint: 0,
    withoutSub: false,
  })
}

test('a broker keeps the clients of one connection apart, and forgets silent ones', async () => {
  const world = new BrokerWorld(1, { useServerSideResetOffset: false })
  const broker = await world.start()
  const { consumers, producers } = broker.services!
  const proxy = world.client('10.0.1.1')
  const beat = async (clientID: string, proxiedAddr: string): Promise<number> => {
    const code = RequestCode.HEART_BEAT
    const fields = encodeHeader(ProxiedHeartbeatRequestHeader, { proxiedAddr })
    return (await world.ask(proxy, { code, fields, body: heartbeatOf(clientID) })).code
  }
  const ids = (): string[] =>
    [...(consumers.get('g')?.channels.values() ?? [])].map(({ clientId }) => clientId)
  equal(await beat('a', 'nowhere'), ResponseCode.INVALID_PARAMETER)
  for (const id of ['a', 'b', 'c']) equal(await beat(id, '10.0.3.1:50000'), ResponseCode.SUCCESS)
  deepEqual(ids(), ['a', 'b', 'c'])
  equal(producers.channels('p')!.size, 3)
  const leave = { clientID: 'b', consumerGroup: 'g', producerGroup: 'p' }
  await world.call(proxy, RequestCode.UNREGISTER_CLIENT, UnregisterClientRequestHeader, leave)
  deepEqual(ids(), ['a', 'c'])
  for (let seconds = 0; seconds < 150; seconds += 30) {
    await beat('a', '10.0.3.1:50000')
    await world.pass(30_000)
  }
  deepEqual(ids(), ['a'])
  const [connection] = proxy.connections
  equal(connection!.open, true)
})

test('producers without room of their own can be asked about transactions', async () => {
  const world = new BrokerWorld(3)
  const { consumers, producers, proxied } = (await world.start()).services!
  const another = new FakeConnection()
  for (let i = 0; proxied.register(another, `c${i}`, '10.0.0.1:1') !== null; i++);
  const proxy = world.client('10.0.1.1')
  const fields = encodeHeader(ProxiedHeartbeatRequestHeader, { proxiedAddr: '10.0.3.1:50000' })
  const code = RequestCode.HEART_BEAT
  for (const id of ['a', 'b']) {
    const answer = await world.ask(proxy, { code, fields, body: heartbeatOf(id) })
    equal(answer.code, ResponseCode.SYSTEM_ERROR)
  }
  const [producer] = producers.channels('p')!.values()
  equal(producers.hasChannel('p', 't'), true)
  equal(producer!.connection.oneway(RequestCode.CHECK_TRANSACTION_STATE, null, null), true)
  equal(consumers.get('g'), undefined)
  for (let seconds = 0; seconds < 150; seconds += 30) {
    await world.pass(30_000)
    const leave = { clientID: 'nobody', consumerGroup: null, producerGroup: null }
    await world.call(proxy, RequestCode.UNREGISTER_CLIENT, UnregisterClientRequestHeader, leave)
  }
  equal(producers.hasChannel('p', 't'), false)
  // The connection serves all other clients of the proxy.
  const [connection] = proxy.connections
  equal(connection!.open, true)
  await world.ask(proxy, { code, fields, body: heartbeatOf('a') })
  equal(producers.hasChannel('p', 't'), true)
  connection!.close('')
  await world.pass(1_000)
  equal(producers.hasChannel('p', 't'), false)
})

test('a client without groups takes no room', async () => {
  const world = new BrokerWorld(4)
  const { proxied } = (await world.start()).services!
  const proxy = world.client('10.0.1.1')
  const fields = encodeHeader(ProxiedHeartbeatRequestHeader, { proxiedAddr: '10.0.3.1:50000' })
  const body = encodeBody(HeartbeatData, {
    clientID: 'a',
    producerDataSet: [],
    consumerDataSet: [],
    heartbeatFingerprint: 0,
    withoutSub: false,
  })
  const answer = await world.ask(proxy, { code: RequestCode.HEART_BEAT, fields, body })
  equal(answer.fields.get('IS_SUPPORT_PROXIED_CLIENTS'), 'true')
  equal(proxied.size, 0)
})

test('offsets are not reset at clients that have none', async () => {
  const world = new BrokerWorld(2, { useServerSideResetOffset: false })
  const { offsets, topics } = (await world.start()).services!
  const topic = 'TBW102'
  const queues = topics.select(topic)!.writeQueueNums
  for (let queueId = 0; queueId < queues; queueId++) offsets.commitOffset('g', topic, queueId, 0)
  const proxy = world.client('10.0.1.1')
  const fields = encodeHeader(ProxiedHeartbeatRequestHeader, { proxiedAddr: '10.0.3.1:50000' })
  await world.ask(proxy, { code: RequestCode.HEART_BEAT, fields, body: heartbeatOf('a') })
  const code = RequestCode.INVOKE_BROKER_TO_RESET_OFFSET
  const header = { topic, group: 'g', timestamp: 0, isForce: true }
  const refused = await world.call(proxy, code, ResetOffsetRequestHeader, header)
  equal(refused.code, ResponseCode.CONSUMER_NOT_ONLINE)
})

test('clients that have no offsets are not asked for them', async () => {
  const world = new BrokerWorld(5)
  await world.start()
  const proxy = world.client('10.0.1.1')
  const fields = encodeHeader(ProxiedHeartbeatRequestHeader, { proxiedAddr: '10.0.3.1:50000' })
  await world.ask(proxy, { code: RequestCode.HEART_BEAT, fields, body: heartbeatOf('a') })
  const code = RequestCode.INVOKE_BROKER_TO_GET_CONSUMER_STATUS
  const header = { topic: 'TBW102', group: 'g' }
  const refused = await world.call(proxy, code, GetConsumerStatusRequestHeader, header)
  equal(refused.code, ResponseCode.SYSTEM_ERROR)
  match(refused.remark!, /No Any Consumer online/)
})

test('a consumer goes on pulling a topic that members behind a proxy do not read', async () => {
  const world = new BrokerWorld(3)
  await world.start()
  const [consumer, proxy] = [world.client('10.0.1.1'), world.client('10.0.1.2')]
  await world.ask(consumer, topicRequest('invoices'))
  const own = { clientId: 'c1', topic: 'invoices', heartbeatFingerprint: 7 }
  const beat = async (withoutSub: boolean) => {
    const { fields } = await world.ask(consumer, heartbeatRequest({ ...own, withoutSub }))
    return fields.get('IS_SUB_CHANGE')
  }
  equal(await beat(false), 'false')
  const behind = { clientId: 'c2', topic: 'orders', proxiedAddr: '10.0.3.1:50000' }
  equal((await world.ask(proxy, heartbeatRequest(behind))).code, ResponseCode.SUCCESS)
  const pull = pullRequest({ consumerGroup: 'g', topic: 'invoices', sysFlag: 0 })
  equal((await world.ask(consumer, pull)).code, ResponseCode.PULL_NOT_FOUND)
  equal(await beat(true), 'false', 'the consumer need not repeat its subscriptions')
})
