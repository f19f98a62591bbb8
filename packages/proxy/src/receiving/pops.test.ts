import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { deflateSync, gunzipSync } from 'node:zlib'
import { isMalformed, Prng } from '@apogee/base'
import { clientTraits, LanguageCode, MessageSysFlag, RequestCode } from '@apogee/protocol'
import {
  ClientType,
  Code,
  decodeTelemetryCommand,
  Encoding,
  encodeHeartbeatRequest,
  encodeNotifyClientTerminationRequest,
} from '../testing/client-proto.ts'
import { ProxyWorld, received, textsOf } from '../testing/proxy-world.ts'
import { answerWith } from './client-message.ts'

const MIB = 1024 * 1024
const INT_MAX = 0x7fff_ffff
const resource = (name: string) => ({ resourceNamespace: '', name })

async function start(seed: number): Promise<ProxyWorld> {
  const world = await new ProxyWorld(seed).start()
  await world.createTopic('orders', '', 1)
  return world
}

test('retryMaxTimes of -1 and of the highest int mean no limit, and 0 means one delivery', async () => {
  const world = await start(1)
  await world.send('orders')
  for (const consumeMessageOrderly of [false, true]) {
    for (const [retryMaxTimes, maxAttempts] of [
      [-1, INT_MAX],
      [INT_MAX, INT_MAX],
      [0, 1],
    ] as const) {
      const group = `g${retryMaxTimes}${consumeMessageOrderly}`
      await world.createGroup(group, { retryMaxTimes, consumeMessageOrderly })
      const subscription = {
        group: resource(group),
        subscriptions: [{ topic: resource('orders') }],
      }
      const stream = await world.connect(group, { subscription })
      equal(
        stream.read(decodeTelemetryCommand)[0]!.settings!.backoffPolicy!.maxAttempts,
        maxAttempts,
      )
      let deliveries = 0
      for (; deliveries < 20; deliveries++) {
        const [message] = (await world.receive('orders', group)).messages
        if (message === undefined) break
        await world.postpone(group, message, 0)
      }
      equal(deliveries, Math.min(20, maxAttempts), group)
    }
  }
})

test('a push consumer that asks for no delay gets its message once a second after 16 retries', async () => {
  const world = await start(2)
  await world.createGroup('g', { retryMaxTimes: 100 })
  await world.send('orders')
  const startMs = world.nowMs
  for (let attempt = 1; attempt <= 20; attempt++) {
    const { messages } = await world.receive('orders', 'g', { autoRenew: true })
    await world.postpone('g', messages[0]!, 0)
  }
  equal(Math.floor((world.nowMs - startMs) / 1_000), 3)
})

test('a dead letter is delivered to its reader, however often it has failed in its own group', async () => {
  const world = await start(3)
  await world.createGroup('g', { retryMaxTimes: 0 })
  await world.createGroup('undertaker', { retryMaxTimes: 0 })
  await world.send('orders')
  await world.postpone('g', (await world.receive('orders', 'g')).messages[0]!, 0)
  await world.pass(15_000)
  deepEqual(textsOf((await world.receive('%DLQ%g', 'undertaker')).messages), ['hello'])
})

test('a message that a cancelled call has taken loses no attempt', async () => {
  const world = await start(4)
  await world.createGroup('g', { retryMaxTimes: 0 })
  const call = world.receiving('orders', 'g')
  await world.pass(500)
  call.cancel()
  await world.send('orders')
  const { messages } = await world.receive('orders', 'g')
  equal(messages[0]!.systemProperties!.deliveryAttempt, 1)
})

test('a body that is too large for an SDK is sent as gzip, and a damaged one is a dead letter', async () => {
  const world = await start(5)
  const large = Buffer.alloc(5 * MIB, 'x')
  await world.store('orders', 'before')
  for (const body of [deflateSync(large), 'no zlib', Buffer.from([0x1f, 0x8b, 1, 2])]) {
    await world.store('orders', body, 1, MessageSysFlag.COMPRESSED)
  }
  await world.store('orders', 'after')
  const bodies = async (group: string) => (await world.receive('orders', group)).messages
  equal((await bodies('go'))[1]!.body.length, large.length)
  world.headers = { 'x-mq-language': 'HTTP' }
  const { messages } = await world.receive('orders', 'node', {}, 'node')
  const [before, packed, after] = messages
  deepEqual([messages.length, textsOf([before!, after!])], [3, ['after', 'before']])
  equal(packed!.systemProperties!.bodyEncoding, Encoding.GZIP)
  ok(gunzipSync(packed!.body).equals(large))
  world.headers = { 'x-mq-language': 'RUST' }
  const rust = await world.receive('orders', 'rust', {}, 'rust')
  deepEqual(textsOf(rust.messages), ['after', 'before'])
  await world.pass(500)
  for (const [group, count] of Object.entries({ node: '2', rust: '3' })) {
    const place = new Map(Object.entries({ topic: `%DLQ%${group}`, queueId: '0' }))
    equal((await world.askBroker(RequestCode.GET_MAX_OFFSET, place)).fields.get('offset'), count)
  }
})

test('a body of 4 MiB that gzip cannot shrink is refused for an SDK with that limit', () => {
  const random = new Prng(6)
  const block = Buffer.from(Array.from({ length: MIB / 16 }, () => random.below(256)))
  const message = new ProxyWorld(6).message('orders')
  const sized = (size: number) => ({ ...message, body: Buffer.alloc(size, block) })
  ok(Array.isArray(answerWith(sized(4 * MIB - 200), clientTraits(LanguageCode.NODE_JS, 0))))
  const refused = answerWith(sized(4 * MIB), clientTraits(LanguageCode.NODE_JS, 0))
  equal(isMalformed(refused) && refused.code, 'MESSAGE_TOO_LARGE')
})

test('calls that cross the termination of their client do not register it again', async () => {
  const world = await start(7)
  const long = { autoRenew: true, longPollingTimeout: 20_000 }
  const waiting = world.receiving('orders', 'g', long)
  await world.pass(1_500)
  const isListed = async (): Promise<boolean> => {
    const fields = new Map([['consumerGroup', 'g']])
    return (await world.askBroker(RequestCode.GET_CONSUMER_CONNECTION_LIST, fields)).code === 0
  }
  equal(await isListed(), true)
  world.call('NotifyClientTermination', encodeNotifyClientTerminationRequest({}), 'consumer')
  const late = world.receiving('orders', 'g', long)
  world.call(
    'Heartbeat',
    encodeHeartbeatRequest({ clientType: ClientType.PUSH_CONSUMER }),
    'consumer',
  )
  await world.pass(7_000)
  equal(await isListed(), false)
  for (const call of [waiting, late]) equal(received(call).status.code, Code.MESSAGE_NOT_FOUND)
  await world.connect('consumer', { subscription: { group: resource('g'), subscriptions: [] } })
  await world.send('orders')
  deepEqual(textsOf((await world.receive('orders', 'g')).messages), ['hello'])
})
