import { deepEqual, equal, match } from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { encodeBatch, formatProperties, RequestCode, ResponseCode } from '@apogee/protocol'
import { Application, type Properties } from '../testing/application.ts'
import { pullRequest, sendRequest } from '../testing/requests.ts'

let app: Application
const logEnd = (): number => app.world.broker!.services!.store.maxPhysicalOffset

before(async () => {
  app = await Application.start()
  await app.configure('lite', '+message.type=LITE')
})

after(() => app.world.stop())

function sendBatch(topic: string, messages: Properties[], shared: Properties = {}) {
  const entries = messages.map((one) => {
    return { flag: 0, body: Buffer.from('x'), properties: new Map(Object.entries(one)) }
  })
  const header = { topic, batch: true, properties: formatProperties(Object.entries(shared)) }
  return app.world.ask(
    app.client,
    sendRequest(header, encodeBatch(entries), RequestCode.SEND_BATCH_MESSAGE),
  )
}

async function receivedValues(...names: string[]): Promise<string[]> {
  const messages = await app.receive('orders')
  return messages.map(({ properties }) => names.map((name) => properties.get(name)).join())
}

const NEVER_HONORED: [Properties, RegExp][] = [
  [{ DELAY: 'soon' }, /delay level must be a number/],
  [{ TIMER_DELIVER_MS: 'soon' }, /timer message illegal/],
  [{ TIMER_DEL_UNIQKEY: 'id', TIMER_DELIVER_MS: '1' }, /timer message illegal/],
  [{ __LITE_TOPIC: 'a', DELAY: '1' }, /lite topic cannot be delayed/],
  [{ __LITE_TOPIC: 'a', TRAN_MSG: 'true' }, /lite topic cannot be delayed or part of/],
  [{ INNER_NUM: '2' }, /inner batches/],
]

const NOT_IN_A_BATCH: [Properties, RegExp][] = [
  [{ TIMER_DELAY_MS: '500' }, /cannot be delayed/],
  [{ __LITE_TOPIC: 'a' }, /lite topic cannot be sent in a batch/],
]

const WITHOUT_EFFECT: Properties[] = [
  { __STARTDELIVERTIME: 'soon' },
  { __STARTDELIVERTIME: '9999999999999' },
  { __STARTDELIVERTIME: 'soon', TRAN_MSG: 'true' },
  { TIMER_DEL_UNIQKEY: 'id' },
  { _SYS_MSG_PRIORITY_: 'high' },
  { _SYS_MSG_PRIORITY_: '1', __SHARDINGKEY: 'k' },
  { INNER_MULTI_DISPATCH: '%LMQ%a' },
]

for (const [properties, remark] of NEVER_HONORED) {
  test(`a message with ${JSON.stringify(properties)} is refused`, async () => {
    const end = logEnd()
    const response = await app.send('lite', properties)
    deepEqual([response.code, logEnd()], [ResponseCode.MESSAGE_ILLEGAL, end])
    match(response.remark!, remark)
  })
}

for (const [properties, remark] of NOT_IN_A_BATCH) {
  test(`a batch whose last message has ${JSON.stringify(properties)} is refused whole`, async () => {
    const end = logEnd()
    const response = await sendBatch('lite', [{}, properties])
    deepEqual([response.code, logEnd()], [ResponseCode.MESSAGE_ILLEGAL, end])
    match(response.remark!, remark)
  })
}

test('options that ask for nothing are stored as they are', async () => {
  const options = { DELAY: '0', TIMER_DELIVER_MS: '1', TRAN_MSG: 'false', __STARTDELIVERTIME: '0' }
  await app.publish('orders', options)
  const { properties } = await app.receiveOne('orders')
  for (const [name, value] of Object.entries(options)) equal(properties.get(name), value)
})

for (const properties of WITHOUT_EFFECT) {
  test(`a message with ${JSON.stringify(properties)} is delivered at once`, async () => {
    await app.publish('orders', properties)
    await app.receiveOne('orders')
  })
}

test('the messages of a batch are delivered at once despite a level, a priority or a transaction mark', async () => {
  const __STARTDELIVERTIME = String(Math.floor(app.world.world.clock.wallMs()) + 5000)
  const messages = [
    ...WITHOUT_EFFECT,
    { DELAY: '1' },
    { _SYS_MSG_PRIORITY_: '1' },
    { __STARTDELIVERTIME },
  ]
  equal((await sendBatch('orders', messages)).code, 0)
  equal((await app.receive('orders')).length, messages.length)
})

test('the messages of a batch inherit its properties, and keep their own', async () => {
  const messages = [{ UNIQ_KEY: 'a' }, { UNIQ_KEY: 'b', tenant: 'own', TAGS: 'own' }, {}]
  await sendBatch('orders', messages, { UNIQ_KEY: 'batch', tenant: '东', TAGS: 't', KEYS: 'k' })
  await sendBatch('orders', [{ UNIQ_KEY: 'c' }])
  deepEqual(await receivedValues('UNIQ_KEY', 'tenant', 'TAGS', 'KEYS'), [
    'a,东,t,k',
    'b,own,own,k',
    ',东,t,k',
    'c,,,',
  ])
})

test("a message does not inherit another message's properties through the batch", async () => {
  const first = { UNIQ_KEY: 'a', KEYS: 'k', tenant: 'x' }
  for (const shared of [first, { UNIQ_KEY: 'batch', KEYS: 'k' }]) {
    await sendBatch('orders', [first, { UNIQ_KEY: 'b' }], shared)
    deepEqual(await receivedValues('KEYS', 'tenant'), ['k,x', ','])
  }
})

test('a batch whose inherited properties exceed a size limit is refused whole', async () => {
  const long = 'x'.repeat(20_000)
  for (const messages of [[{}, { own: long }], Array.from({ length: 300 }, () => ({}))]) {
    const end = logEnd()
    const { code } = await sendBatch('orders', messages, { long })
    deepEqual([code, logEnd()], [ResponseCode.MESSAGE_ILLEGAL, end])
  }
})

test('a send with empty fields for the default topic is stored, and creates its topic', async () => {
  const request = sendRequest({ topic: 'created' }, 'x')
  const fields = new Map(request.fields).set('c', '').set('d', '').set('l', '')
  for (let i = 0; i < 2; i++)
    equal((await app.world.ask(app.client, { ...request, fields })).code, 0)
  equal(app.world.broker!.services!.topics.select('created')?.writeQueueNums, 4)
})

test('the error for an empty body names the cause', async () => {
  match((await app.send('orders', {}, {}, '')).remark!, /body is empty/)
})

test('an option or SQL92 text without effect is logged, but not for every request', async (t) => {
  const own = await Application.start({ enablePropertyFilter: true })
  t.after(() => own.world.stop())
  const warn = t.mock.method(silentLogger, 'warn')
  for (let i = 0; i < 3; i++) {
    await own.publish('orders', { _SYS_MSG_PRIORITY_: 'high' })
    await own.world.ask(
      own.client,
      pullRequest({ subscription: 'a = 1 b = 2', expressionType: 'SQL92' }),
    )
  }
  deepEqual(
    warn.mock.calls.map((call) => Reflect.get(call.arguments[0], 'event')),
    ['send_option_ignored', 'filter_text_ignored'],
  )
})
