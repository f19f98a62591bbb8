import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import {
  ApogeeRequestCode,
  ConsumerSendMsgBackRequestHeader,
  encodeBody,
  LanguageCode,
  type MessageExt,
  MessageSysFlag,
  RequestCode,
  ResolveDeadLetters,
  ResponseCode,
} from '@apogee/protocol'
import { RemotingClient } from '@apogee/remoting'
import { Application, type Properties, propertiesOf } from '../testing/application.ts'
import { PopConsumer } from '../testing/pop.ts'

const KINDS: Record<string, Properties> = {
  plain: {},
  'delay level': { DELAY: '1' },
  timer: { TIMER_DELAY_SEC: '1' },
  transaction: { TRAN_MSG: 'true', PGROUP: 'p' },
  'transaction with a timer': { TRAN_MSG: 'true', PGROUP: 'p', TIMER_DELAY_SEC: '1' },
}
const GROUP = 'g'.repeat(100)

/** Returns the longest property value that a send with these options accepts. */
async function longestValue(app: Application, options: Properties): Promise<string> {
  let [low, high] = [32_000, 33_000]
  while (low + 1 < high) {
    const middle = (low + high) >> 1
    const { code } = await app.send('probe1', { ...options, big: 'x'.repeat(middle) })
    if (code === 0) low = middle
    else high = middle
  }
  return 'x'.repeat(low)
}

/** Each fails a message of `orders` twice, and returns the retry between the failures. */
const FAILURES: Record<string, (app: Application) => Promise<MessageExt>> = {
  'send-back': async (app) => {
    await app.fail(await app.receiveOne('orders', 1100, GROUP), 1, GROUP)
    const retry = await app.receiveOne(`%RETRY%${GROUP}`, 1100, GROUP)
    await app.fail(retry, -1, GROUP)
    return retry
  },
  "client's own copy": async (app) => {
    await app.failByItself(await app.receiveOne('orders', 1100, GROUP), 'orders', GROUP, 1)
    const retry = await app.receiveOne(`%RETRY%${GROUP}`, 1100, GROUP)
    await app.failByItself(retry, 'orders', GROUP, 0)
    return retry
  },
  POP: async (app) => {
    const consumer = new PopConsumer(app.world, app.client, GROUP)
    const { groups } = app.world.broker!.services!
    groups.update([{ ...groups.find(GROUP)!, retryMaxTimes: 1 }])
    const popLater = async () => {
      await app.world.pass(1500)
      return consumer.pop({ invisibleTime: 1000 })
    }
    await popLater()
    const [retry] = await popLater()
    deepEqual(await popLater(), [])
    return retry!.message
  },
}

for (const [kind, options] of Object.entries(KINDS)) {
  for (const [failure, fail] of Object.entries(FAILURES)) {
    test(`a ${kind} with the largest properties is retried and dead-lettered by ${failure}`, async (t) => {
      const app = await Application.start({ mappedFileSizeCommitLog: 1 << 22 })
      t.after(() => app.world.stop())
      const big = await longestValue(app, options)
      await app.publish('orders', { ...options, big })
      const retry = await fail(app)
      deepEqual([retry.properties.get('big') === big, retry.reconsumeTimes], [true, 1])
      const { properties } = await app.receiveOne(`%DLQ%${GROUP}`)
      deepEqual([properties.get('big') === big, properties.get('RETRY_TOPIC')], [true, 'orders'])
    })
  }
}

test('no size near the limit keeps a retry from being delivered', async (t) => {
  const app = await Application.start({ mappedFileSizeCommitLog: 1 << 22 })
  t.after(() => app.world.stop())
  const big = await longestValue(app, {})
  for (let less = 0; less < 160; less++) {
    await app.publish('orders', { big: big.slice(less) })
    await app.fail(await app.receiveOne('orders'), 1)
    await app.receiveOne('%RETRY%g', 1100)
  }
})

test("a consumer's compressed copy may exceed maxMessageSize by what compression adds", async (t) => {
  const app = await Application.start({ maxMessageSize: 100_000 })
  t.after(() => app.world.stop())
  const header = { sysFlag: MessageSysFlag.COMPRESSED, reconsumeTimes: 17 }
  const send = async (topic: string, size: number) =>
    (await app.send(topic, {}, header, Buffer.alloc(size))).code
  equal(await send('orders', 100_100), ResponseCode.MESSAGE_ILLEGAL)
  equal(await send('%RETRY%g', 102_000), ResponseCode.MESSAGE_ILLEGAL)
  equal(await send('%RETRY%g', 100_100), 0)
  equal((await app.receiveOne('%DLQ%g')).body.length, 100_100)
})

async function expiredDeadLetter(): Promise<{ app: Application; letter: MessageExt }> {
  const app = await Application.start()
  await app.configure('quotes', '+message.ttl=2')
  await app.publish('quotes', {})
  await app.fail(await app.receiveOne('quotes'), 1)
  await app.fail(await app.receiveOne('%RETRY%g', 1100), -1)
  return { app, letter: await app.receiveOne('%DLQ%g', 5000, 'h') }
}

test("the retries of a dead letter do not expire under its first topic's TTL", async (t) => {
  const { app, letter } = await expiredDeadLetter()
  t.after(() => app.world.stop())
  await app.fail(letter, 1, 'h')
  const retry = await app.receiveOne('%RETRY%h', 5000, 'h')
  const origins = ['RETRY_TOPIC', 'DLQ_ORIGIN_TOPIC'].map((name) => retry.properties.get(name))
  deepEqual(origins, ['quotes', 'quotes'])
  await app.failByItself(retry, 'quotes', 'h')
  await app.fail(await app.receiveOne('%RETRY%h', 5000, 'h'), 1, 'h')
  await app.receiveOne('%RETRY%h', 5000, 'h')
})

test('a tool that sends a dead letter back to its group returns it under its first topic', async (t) => {
  const { app, letter } = await expiredDeadLetter()
  t.after(() => app.world.stop())
  const header = { offset: letter.physicalOffset, group: 'g', delayLevel: 1, originTopic: 'quotes' }
  const code = RequestCode.CONSUMER_SEND_MSG_BACK
  await app.world.call(app.client, code, ConsumerSendMsgBackRequestHeader, header)
  equal((await app.receiveOne('%RETRY%g', 1100)).properties.get('RETRY_TOPIC'), 'quotes')
})

test('a failed dead letter that dies again is resent under the topic from which its group received it', async (t) => {
  const { app, letter } = await expiredDeadLetter()
  t.after(() => app.world.stop())
  await app.fail(letter, -1, 'h')
  const { physicalOffset } = await app.receiveOne('%DLQ%h')
  const letters = [{ queueOffset: 0, physicalOffset, toQueueId: 0 }]
  const resolve = { action: 'TO_GROUP' as const, includesResolved: false, version: -1, letters }
  const fields = new Map(Object.entries({ group: 'h', queueId: '0' }))
  const body = encodeBody(ResolveDeadLetters, resolve)
  await app.world.ask(app.client, { code: ApogeeRequestCode.RESOLVE_DEAD_LETTERS, fields, body })
  equal((await app.receiveOne('%RETRY%h', 5000, 'h')).properties.get('RETRY_TOPIC'), '%DLQ%g')
})

test('the retry of a dead letter expires under the TTL of the dead-letter topic', async (t) => {
  const { app, letter } = await expiredDeadLetter()
  t.after(() => app.world.stop())
  await app.configure('%DLQ%g', '+message.ttl=6')
  await app.fail(letter, 2, 'h')
  await app.world.pass(2100)
  deepEqual(await app.receive('%RETRY%h', 'h'), [])
})

test("a client's own retry does not expire with a place that it names, which may be another broker's", async (t) => {
  const app = await Application.start()
  t.after(() => app.world.stop())
  await app.configure('quotes', '+message.ttl=2')
  await app.publish('quotes', {})
  await app.world.pass(5000)
  const copy = { RETRY_TOPIC: 'quotes', ORIGIN_QUEUE: '0:0', DELAY: '1' }
  await app.send('%RETRY%g', copy, { reconsumeTimes: 2 })
  await app.receiveOne('%RETRY%g', 1100)
})

test("Go's retry of a dead letter names the dead-letter topic, and does not loop if it is sent there", async (t) => {
  const { app, letter } = await expiredDeadLetter()
  t.after(() => app.world.stop())
  const env = app.world.world.host('10.0.0.7').boot()
  const go = new RemotingClient({ language: LanguageCode.GO }, { env, log: silentLogger })
  const header = { offset: letter.physicalOffset, group: 'h', delayLevel: 1 }
  await app.world.call(
    go,
    RequestCode.CONSUMER_SEND_MSG_BACK,
    ConsumerSendMsgBackRequestHeader,
    header,
  )
  const retry = await app.receiveOne('%RETRY%h', 5000, 'h')
  equal(retry.properties.get('RETRY_TOPIC'), '%DLQ%g')
  await app.send('%DLQ%g', propertiesOf(retry))
  await app.world.pass(1100)
  const letters = await app.receive('%DLQ%g', 'audit')
  deepEqual(
    letters.map(({ properties }) => properties.get('RETRY_TOPIC')),
    ['quotes', 'quotes'],
  )
})

test('a retry in the format of 0.7.0 gets its first topic back when it fails again', async (t) => {
  const { app } = await expiredDeadLetter()
  t.after(() => app.world.stop())
  await app.send(
    '%RETRY%h',
    { RETRY_TOPIC: '%DLQ%g', DLQ_ORIGIN_TOPIC: 'quotes' },
    { defaultTopicQueueNums: 1 },
  )
  await app.fail(await app.receiveOne('%RETRY%h', 5000, 'h'), 1, 'h')
  equal((await app.receiveOne('%RETRY%h', 5000, 'h')).properties.get('RETRY_TOPIC'), 'quotes')
})
