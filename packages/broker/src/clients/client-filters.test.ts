import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { javaHash } from '@apogee/base'
import {
  encodeBatch,
  encodeHeader,
  NotificationRequestHeader,
  PullSysFlag,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import type { RemotingClient, Response } from '@apogee/remoting'
import { BrokerWorld } from '../testing/broker-world.ts'
import { PopConsumer } from '../testing/pop.ts'
import { properties, pullRequest, pullWith, sendWith, textsOf } from '../testing/requests.ts'
import { TestTransactionProducer } from '../testing/transactions.ts'

const TAGS = ['paid', '已支付', 'größe', '🚀', 'other']
const WANTED = TAGS.slice(0, 4)
const EXPRESSION = WANTED.join(' || ')

/** Starts a broker with one message for each tag. The tag is also its body and its property `name`. */
async function setUp(seed: number): Promise<{ world: BrokerWorld; client: RemotingClient }> {
  const world = new BrokerWorld(seed, { enablePropertyFilter: true })
  await world.start()
  const client = world.client('10.0.0.2')
  for (const tag of TAGS) {
    await sendWith(world, client, { properties: properties(['TAGS', tag], ['name', tag]) }, tag)
  }
  return { world, client }
}

/** Sends a heartbeat with these JSON fields of a subscription, and pulls with that subscription. */
async function pullAfterHeartbeat(
  world: BrokerWorld,
  client: RemotingClient,
  group: string,
  fields: object,
): Promise<Response> {
  const subscriptionDataSet = [{ topic: 'orders', subVersion: 1, ...fields }]
  const consumer = { groupName: group, consumeType: 'CONSUME_PASSIVELY', subscriptionDataSet }
  const json = JSON.stringify({ clientID: 'c1', consumerDataSet: [consumer] })
  const beat = await world.ask(client, { code: RequestCode.HEART_BEAT, body: Buffer.from(json) })
  equal(beat.code, ResponseCode.SUCCESS)
  return pullWith(world, client, { consumerGroup: group, sysFlag: 0, subscription: null })
}

/** Go's client hashes the UTF-8 bytes of a tag, and sends the hash as a string. */
function goHash(tag: string): string {
  return String(Buffer.from(tag).reduce((hash, byte) => (Math.imul(hash, 31) + byte) | 0, 0))
}

test('a heartbeat selects by its expression, whatever its tagsSet and codeSet contain', async () => {
  const { world, client } = await setUp(57_001)
  const variants = {
    go: { tagsSet: WANTED, codeSet: WANTED.map(goHash), expressionType: '' },
    missing: {},
    nulls: { tagsSet: null, codeSet: null, expressionType: null },
    inconsistent: { tagsSet: ['other'], codeSet: [javaHash('other')], expressionType: 'TAG' },
  }
  for (const [group, fields] of Object.entries(variants)) {
    const subscription = { subString: EXPRESSION, ...fields }
    deepEqual(textsOf(await pullAfterHeartbeat(world, client, group, subscription)), WANTED, group)
    const known = world.broker!.services!.subscriptions.find(group, 'orders')
    deepEqual(known?.data.codeSet, WANTED.map(javaHash), group)
  }
})

test('heartbeats, pulls, lite pulls and POP read an expression alike', async () => {
  const { world, client } = await setUp(57_002)
  const binary = world.client('10.0.0.3', 1)
  const cases: [expression: string, type: string | null, wanted: string[]][] = [
    [EXPRESSION, null, WANTED],
    ['||\t已支付||  || 🚀\n||', 'TAG', ['已支付', '🚀']],
    ['paid\u3000|| größe', 'TAG', ['paid', 'größe']],
    ['', 'TAG', TAGS],
    ['*', null, TAGS],
    ["name = '已支付' OR TAGS IN ('größe', '🚀')", 'SQL92', ['已支付', 'größe', '🚀']],
    ["(name = 'paid'))", 'SQL92', ['paid']],
  ]
  for (const [index, [subscription, expressionType, wanted]] of cases.entries()) {
    const fields = { subString: subscription, expressionType }
    const header = { subscription, expressionType }
    const pop = new PopConsumer(world, client, `pop${index}`)
    const results = [
      textsOf(await pullAfterHeartbeat(world, client, `push${index}`, fields)),
      textsOf(await pullWith(world, client, header)),
      textsOf(await pullWith(world, binary, header, RequestCode.LITE_PULL_MESSAGE)),
      await pop.texts({ exp: subscription, expType: expressionType }),
    ]
    deepEqual(results, [wanted, wanted, wanted, wanted], subscription)
  }
})

test('accepts a pull whose subVersion is in nanoseconds, as Go sends it', async () => {
  const { world, client } = await setUp(57_003)
  const request = pullRequest({ subscription: EXPRESSION })
  const fields = new Map(request.fields).set('subVersion', '1798675200123456789')
  fields.set('expressionType', '')
  deepEqual(textsOf(await world.ask(client, { ...request, fields })), WANTED)
})

test('refuses a filter that cannot be applied in full, on every path', async () => {
  const { world, client } = await setUp(57_004)
  const cases = [
    [' || ', 'TAG', /no tags/],
    [' ', 'TAG', /no tags/],
    ['paid', 'REGEX', /unsupported filter type/],
    ["name LIKE 'p%'", 'SQL92', /expected the end/],
    ["name = 'paid') OR name = 'other'", 'SQL92', /expected the end/],
  ] as const
  for (const [index, [exp, expType, reason]] of cases.entries()) {
    const subscription = { subString: exp, expressionType: expType }
    const pushed = await pullAfterHeartbeat(world, client, `push${index}`, subscription)
    equal(pushed.code, ResponseCode.FILTER_DATA_NOT_EXIST, exp)
    match(pushed.remark ?? '', reason)
    const header = { consumerGroup: 'g', topic: 'orders', queueId: -1, pollTime: 0, exp, expType }
    const fields = encodeHeader(NotificationRequestHeader, header)
    for (const response of [
      await pullWith(world, client, { subscription: exp, expressionType: expType }),
      await new PopConsumer(world, client).ask({ exp, expType }),
      await world.ask(client, { code: RequestCode.NOTIFICATION, fields }),
    ]) {
      equal(response.code, ResponseCode.SUBSCRIPTION_PARSE_FAILED, exp)
      match(response.remark ?? '', reason)
    }
  }
})

test('delivers despite a class filter, trailing SQL92 text or unknown pull options', async () => {
  const { world, client } = await setUp(57_005)
  const byClass = { subString: 'com.example.Filter', classFilterMode: true }
  equal(textsOf(await pullAfterHeartbeat(world, client, 'push', byClass)).length, TAGS.length)
  const { CLASS_FILTER, SUBSCRIPTION } = PullSysFlag
  for (const changes of [
    { sysFlag: SUBSCRIPTION | CLASS_FILTER },
    { sysFlag: SUBSCRIPTION | 0x20 },
    { requestSource: 1 },
    { subscription: 'a IS NULL b = 2', expressionType: 'SQL92' },
  ]) {
    equal(
      textsOf(await pullWith(world, client, changes)).length,
      TAGS.length,
      JSON.stringify(changes),
    )
  }
})

test('a non-ASCII tag matches after a batch, delay, timer, commit and restart', async () => {
  const { world, client } = await setUp(57_006)
  const tag: [string, string] = ['TAGS', '订单🚀']
  const entry = { flag: 0, body: Buffer.from('batch'), properties: new Map([tag]) }
  await sendWith(world, client, { batch: true }, encodeBatch([entry]))
  await sendWith(world, client, { properties: properties(tag, ['DELAY', '1']) }, 'delay')
  await sendWith(
    world,
    client,
    { properties: properties(tag, ['TIMER_DELAY_MS', '1000']) },
    'timer',
  )
  const producer = new TestTransactionProducer(world, '10.0.0.4')
  const half = await producer.prepared('orders', 'commit', [tag])
  await producer.end(half, 'commit')
  await world.until(() => world.broker!.services!.store.maxOffset('orders', 0) === TAGS.length + 4)
  const pull = async (): Promise<string[]> =>
    textsOf(await pullWith(world, client, { subscription: tag[1] })).sort()
  deepEqual(await pull(), ['batch', 'commit', 'delay', 'timer'])
  await world.stop()
  await world.start()
  deepEqual(await pull(), ['batch', 'commit', 'delay', 'timer'])
})
