import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import {
  ApogeeRequestCode,
  bodyCrc,
  decodeBody,
  encodeBody,
  encodeRecord,
  MessageConst,
  RequestCode,
  ResolveDeadLetters,
  ResolveResults,
  ResponseCode,
  SystemTopic,
  TRAILER_SIZE,
  writeTrailer,
} from '@apogee/protocol'
import { readMessage } from '../redelivery/read-message.ts'
import { PopConsumer } from '../testing/pop.ts'
import { messagesOf, sendRequest, textsOf } from '../testing/requests.ts'
import { RightsScene } from './testing/rights-scene.ts'

const { NO_PERMISSION, SUCCESS, SYSTEM_ERROR } = ResponseCode
const VIEW = RequestCode.VIEW_MESSAGE_BY_ID
const SEND_BACK = RequestCode.CONSUMER_SEND_MSG_BACK

const PLACES: Record<string, [string, string][]> = {
  ordinary: [[MessageConst.REAL_TOPIC, 'orders']],
  scheduled: [[MessageConst.DELAY_TIME_LEVEL, '10']],
  timer: [[MessageConst.TIMER_DELAY_SEC, '600']],
  half: [[MessageConst.TRANSACTION_PREPARED, 'true']],
}

test('a message is shown by its offset to the users of its real topic, wherever it waits', async () => {
  const it = await RightsScene.start()
  for (const [place, properties] of Object.entries(PLACES)) {
    const { offset } = await it.stored(it.bank, 'payments', ...properties)
    deepEqual(textsOf(await it.request(it.bank, VIEW, { offset })), ['of payments'], place)
    for (const fields of [{ offset }, { offset, topic: 'orders' }, { offset, asWaiting: 'true' }]) {
      equal((await it.request(it.shop, VIEW, fields)).code, NO_PERMISSION, place)
    }
    const track = { consumerGroup: 'g', trackOffset: offset }
    equal((await it.request(it.shop, RequestCode.GET_CONSUME_STATS, track)).code, NO_PERMISSION)
  }
})

test('bytes in a body that read as a record are no message', async () => {
  const it = await RightsScene.start()
  const { store } = it.services
  const { offset } = await it.stored(it.shop, 'orders')
  const first = (await it.settle(store.readRecord(offset, 0, true)))!
  const physicalOffset = store.maxPhysicalOffset + first.indexOf('of orders')
  const inner = encodeRecord({ ...readMessage(first)!, physicalOffset })
  const trailerAt = inner.length - TRAILER_SIZE
  writeTrailer(inner, trailerAt, bodyCrc(inner, 0, trailerAt))
  await it.ask(it.shop, sendRequest({}, inner))
  deepEqual(await it.settle(store.readRecord(physicalOffset, 0, true)), inner)
  const fields = { offset: physicalOffset, group: 'g', delayLevel: -1 }
  for (const code of [VIEW, SEND_BACK]) {
    const refusal = await it.request(it.shop, code, fields)
    deepEqual(
      [refusal.code, refusal.remark],
      [SYSTEM_ERROR, 'no queue has a message at this offset'],
    )
  }
})

test('a consumer sends back its own messages, from the retry topic too, and no others', async () => {
  const it = await RightsScene.start()
  const sendBack = async (offset: number): Promise<number> => {
    const fields = { offset, group: 'g', delayLevel: 1, originTopic: 'orders' }
    return (await it.request(it.shop, SEND_BACK, fields)).code
  }
  equal(await sendBack((await it.stored(it.bank, 'payments')).offset), NO_PERMISSION)
  equal(await sendBack((await it.stored(it.shop, 'orders')).offset), SUCCESS)
  await it.pass(1500)
  const [retry] = messagesOf(await it.pull(it.shop, 'g', '%RETRY%g'))
  equal(await sendBack(retry!.physicalOffset), SUCCESS)
  await it.pass(1500)
  deepEqual(textsOf(await it.pull(it.shop, 'g', '%RETRY%g')), ['of orders', 'of orders'])
  equal((await it.pull(it.bank, 'h', '%RETRY%g')).code, NO_PERMISSION)
  equal((await it.request(it.bank, VIEW, { offset: retry!.physicalOffset })).code, NO_PERMISSION)
})

test('a receipt of a retry counts under both names of the retry topic, for its group only', async () => {
  const it = await RightsScene.start()
  const consumer = new PopConsumer(it, it.shop)
  await it.stored(it.shop, 'orders')
  await consumer.pop({ invisibleTime: 5000 })
  await it.pass(20_000)
  const [again] = await consumer.pop()
  const receipt = { queueId: 0, offset: 0, extraInfo: again!.extraInfo, invisibleTime: 9000 }
  for (const code of [RequestCode.CHANGE_MESSAGE_INVISIBLETIME, RequestCode.ACK_MESSAGE]) {
    const ask = async (client: typeof it.shop, consumerGroup: string, topic: string) =>
      (await it.request(client, code, { ...receipt, consumerGroup, topic })).code
    equal(await ask(it.bank, 'h', '%RETRY%g_orders'), NO_PERMISSION)
    equal(await ask(it.bank, 'h', '%RETRY%g+orders'), NO_PERMISSION)
    equal(await ask(it.shop, 'g', '%RETRY%g_payments'), NO_PERMISSION)
    equal(await ask(it.shop, 'g', '%RETRY%g_orders'), SUCCESS)
  }
})

test('a consumer is handed a stored message of its caller, without the signature', async () => {
  const it = await RightsScene.start()
  const code = RequestCode.CONSUME_MESSAGE_DIRECTLY
  const { client, got } = it.listener('10.0.0.5', 'shop', code)
  await it.heartbeat(client, 'c1', 'g', 'orders')
  const to = { consumerGroup: 'g', clientId: 'c1', topic: 'orders' }
  const { msgId } = await it.stored(it.bank, 'payments')
  equal((await it.request(it.shop, code, { ...to, msgId })).code, NO_PERMISSION)
  equal(got.length, 0)
  equal((await it.request(it.admin, code, { ...to, msgId })).code, SUCCESS)
  const { fields } = got[0]!
  deepEqual(
    [fields.get('msgId'), fields.has('Signature'), fields.has('AccessKey')],
    [msgId, false, false],
  )
})

test('a dead letter is resent to the topic that it names only with the right to send there', async () => {
  const it = await RightsScene.start()
  const states: (string | number)[] = []
  for (const [queueOffset, origin] of ['payments', 'orders'].entries()) {
    // Only a consumer's own copy can name any topic as its origin.
    const { offset } = await it.stored(it.shop, '%RETRY%g', [MessageConst.RETRY_TOPIC, origin])
    await it.request(it.shop, SEND_BACK, { offset, group: 'g', delayLevel: -1 })
    const physicalOffset = it.services.store.positionOf('%DLQ%g', 0, queueOffset)
    const letters = [{ queueOffset, physicalOffset, toQueueId: 0 }]
    const body = encodeBody(ResolveDeadLetters, {
      action: 'TO_TOPIC',
      includesResolved: false,
      version: -1,
      letters,
    })
    const answer = await it.request(
      it.shop,
      ApogeeRequestCode.RESOLVE_DEAD_LETTERS,
      { group: 'g', queueId: 0 },
      body,
    )
    const results = answer.code === SUCCESS ? decodeBody(ResolveResults, answer.body) : {}
    states.push('results' in results ? (results as ResolveResults).results[0]!.state : answer.code)
  }
  deepEqual(states, [NO_PERMISSION, 'DONE'])
  equal(it.services.store.maxOffset('payments', 0), 0)
})

test('a clone of all topics needs each of them, and the source group', async () => {
  const it = await RightsScene.start()
  const { access, offsets } = it.services
  const clone = (fields = {}) =>
    it.request(it.shop, RequestCode.CLONE_GROUP_OFFSET, {
      srcGroup: 'h',
      destGroup: 'g',
      ...fields,
    })
  for (const topic of ['orders', 'payments']) offsets.commitOffset('h', topic, 0, 0)
  match((await clone({ topic: 'orders' })).remark!, /Group:h/)
  access!.table.putRules(
    'shop',
    access!.table.get('bank')!.rules.filter(({ resource }) => resource === 'Group:h'),
  )
  match((await clone()).remark!, /Topic:payments/)
  equal(offsets.queryOffset('g', 'orders', 0), -1)
  equal((await clone({ topic: 'orders' })).code, SUCCESS)
})

test('a timer message does not name a record that it replaces', async () => {
  const it = await RightsScene.start()
  const forged: [string, string][] = [
    ['TIMER_ROLLED_FROM', '0'],
    ['TIMER_FIRST', '1 0'],
  ]
  for (const [place, topic] of [
    ['timer', SystemTopic.TIMER],
    ['half', SystemTopic.TRANS_HALF],
  ]) {
    const { offset } = await it.stored(it.shop, 'orders', ...PLACES[place!]!, ...forged)
    const [message] = messagesOf(await it.request(it.shop, VIEW, { offset }))
    deepEqual(
      [message!.topic, ...forged.map(([name]) => message!.properties.has(name))],
      [topic, false, false],
    )
  }
})
