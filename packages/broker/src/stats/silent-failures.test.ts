import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { LanguageCode, RequestCode, ResponseCode } from '@apogee/protocol'
import { type ClientRequest, HandlerRegistry, handler, RemotingServer } from '@apogee/remoting'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { BrokerWorld } from '../testing/broker-world.ts'
import { popFields } from '../testing/pop.ts'
import { heartbeatRequest, pullRequest, sendRequest, textsOf } from '../testing/requests.ts'
import { SECURED } from '../testing/secured.ts'
import { invokeAs } from '../testing/versioned-client.ts'
import { RECENT_FAILURES_MAX } from './silent-failures.ts'

function request(code: number, values: Record<string, string | number>): ClientRequest {
  return {
    code,
    fields: new Map(Object.entries(values).map(([name, value]) => [name, `${value}`])),
  }
}

const QUEUE = { consumerGroup: 'g', topic: 'orders', queueId: 0 }
const SEND_BACK = request(RequestCode.CONSUMER_SEND_MSG_BACK, {
  group: 'g',
  offset: 0,
  delayLevel: 1,
})
const COMMIT = request(RequestCode.UPDATE_CONSUMER_OFFSET, { ...QUEUE, commitOffset: 1 })
const ACK = request(RequestCode.ACK_MESSAGE, { ...QUEUE, offset: 0, extraInfo: '0 1 1 0 0 b 0 0' })
const POP = { code: RequestCode.POP_MESSAGE, fields: popFields() }

async function scene(values: Partial<BrokerConfigValues> = {}) {
  const world = new BrokerWorld(7, values)
  const events: unknown[] = []
  world.log = { ...world.log, warn: ({ event }: { event?: unknown }) => void events.push(event) }
  const broker = await world.start()
  const { silentFailures } = broker.services!
  const client = world.client('10.0.0.2')
  const connection = client.connection(world.address)
  const oneway = async (...requests: ClientRequest[]): Promise<void> => {
    for (const { body = null, code, fields = null } of requests)
      connection.oneway(code, fields, body)
    await world.pass(100)
  }
  return {
    broker,
    client,
    oneway,
    silentFailures,
    world,
    asGo: (one: ClientRequest) => invokeAs([LanguageCode.GO, 317], connection, one),
    counts: () => Object.fromEntries(silentFailures.counts),
    kinds: () =>
      silentFailures
        .ofGroup('g')
        .map(({ kind }) => kind)
        .sort(),
    logged: (event = 'request_refused') => events.filter((one) => one === event).length,
  }
}

test('a broker that is closed only to producers stores and delivers a retry', async () => {
  const { asGo, broker, client, counts, world } = await scene()
  await world.send(client, 'orders', 'failed')
  broker.config.update(new Map([['brokerPermission', '4']]))
  equal((await world.settle(asGo(SEND_BACK), 3000))?.code, ResponseCode.SUCCESS)
  await world.pass(2000)
  deepEqual(textsOf(await world.pull(client, 'g', '%RETRY%g')), ['failed'])
  deepEqual(counts(), {})
})

test('withheld send-back refusals are all counted, and logged with a rate limit', async () => {
  const { asGo, broker, counts, kinds, logged, world } = await scene({ brokerPermission: 0 })
  let responses = 0
  for (let i = 0; i < 25; i++) void asGo(SEND_BACK).then(() => responses++)
  await world.pass(1000)
  deepEqual([responses, logged(), kinds()], [0, 1, ['send_back']])
  deepEqual(counts(), { 'send_back NO_PERMISSION': 25 })
  ok(JSON.stringify([...broker.metrics()]).includes('apogee_silent_failures_total'))
})

test('refusals by handlers are reported, unless the application sees them', async () => {
  const { client, counts, kinds, oneway, world } = await scene({
    autoCreateTopicEnable: false,
    autoCreateSubscriptionGroup: false,
  })
  equal((await world.send(client, 'orders', 'visible')).code, ResponseCode.TOPIC_NOT_EXIST)
  await world.ask(client, request(RequestCode.QUERY_CONSUMER_OFFSET, QUEUE))
  deepEqual(counts(), {})
  await oneway(sendRequest({}, 'lost'), COMMIT)
  for (const one of [pullRequest({}), ACK, sendRequest({ topic: '%RETRY%g' }, 'x')])
    await world.ask(client, one)
  equal(counts()['oneway_send TOPIC_NOT_EXIST'], 1)
  deepEqual(kinds(), ['ack', 'offset_commit', 'receive', 'send_back'])
})

test('a refused POP and the refused commit in a pull are reported', async () => {
  const { broker, client, kinds, world } = await scene({ offsetsMax: 1 })
  await world.send(client, 'orders', 'one')
  broker.services!.offsets.commitOffset('other', 'orders', 0, 0)
  await world.ask(client, pullRequest({ sysFlag: 5, commitOffset: 1, queueOffset: 1 }))
  await world.ask(client, POP)
  deepEqual(kinds(), ['offset_commit', 'receive'])
})

test('requests that access control denies are reported', async () => {
  const { client, counts, kinds, logged, oneway, world } = await scene(SECURED)
  await oneway(sendRequest({}, 'lost'), COMMIT, request(RequestCode.END_TRANSACTION, {}))
  const lock = { code: RequestCode.LOCK_BATCH_MQ, body: Buffer.from('{"consumerGroup":"g"}') }
  const trace = sendRequest({ topic: 'RMQ_SYS_TRACE_TOPIC' }, 'x')
  for (const one of [SEND_BACK, ACK, POP, lock, trace, heartbeatRequest({})])
    await world.ask(client, one)
  deepEqual(kinds(), ['ack', 'heartbeat', 'lock', 'offset_commit', 'receive', 'send_back'])
  for (const kind of ['oneway_send', 'trace', 'transaction'])
    equal(counts()[`${kind} NO_PERMISSION`], 1)
  deepEqual([logged(), logged('transaction_decision_rejected')], [8, 1])
})

test('a one-way send that is shed is reported', async () => {
  const { broker, client, counts, world } = await scene()
  const code = RequestCode.SEND_MESSAGE_V2
  const hang = () => new Promise<never>(() => {})
  const registry = new HandlerRegistry().add(
    handler({ code, lane: 'send', header: {}, handle: hang }),
  )
  const deps = { env: world.env!, log: world.log, registry, observe: broker.services!.requests }
  await world.settle(
    new RemotingServer({ host: '10.0.0.1', port: 7000, unansweredMax: 1 }, deps).start(),
  )
  for (let i = 0; i < 2; i++) client.connection('10.0.0.1:7000').oneway(code, null, null)
  await world.pass(100)
  deepEqual(counts(), { 'oneway_send SYSTEM_BUSY': 1 })
})

test('the failures of a group are bounded, and deleted with it', async () => {
  const { broker, kinds, silentFailures } = await scene()
  broker.services!.groups.find('g')
  for (let i = 0; i <= RECENT_FAILURES_MAX; i++) {
    silentFailures.undecodable({ group: 'g', topic: `t${i}`, reason: 'LZ4_CORRUPT', detail: '' })
  }
  equal(kinds().length, RECENT_FAILURES_MAX)
  broker.services!.groups.delete('g')
  deepEqual(kinds(), [])
})
