import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import {
  formatOffsetMsgId,
  type LiteSubscription,
  LiteSubscriptionCtlRequestBody,
  MessageConst,
  MessageSysFlag,
  RequestCode,
  ResponseCode,
  SystemTopic,
} from '@apogee/protocol'
import { type RemotingClient, ServerSigner } from '@apogee/remoting'
import { properties, sendRequest, textsOf, topicUpdate } from '../testing/requests.ts'
import { addUser, credentialsFor, signedClient } from '../testing/secured.ts'
import { TestTransactionProducer } from '../testing/transactions.ts'
import { RightsScene } from './testing/rights-scene.ts'

const { MESSAGE_ILLEGAL, NO_PERMISSION, SUCCESS } = ResponseCode
const OFTEN = { transactionCheckInterval: 1000, transactionTimeOut: 1000 }

function producerOf(it: RightsScene, host: string, user: string): TestTransactionProducer {
  return new TestTransactionProducer(it, host, new ServerSigner(credentialsFor(user)))
}

test('a transaction is ended and resumed only by users of its topic', async () => {
  const it = await RightsScene.start()
  const shop = producerOf(it, '10.0.0.5', 'shop')
  const bank = producerOf(it, '10.0.0.6', 'bank')
  const [kept, dropped] = [await shop.prepared('orders', 'A'), await shop.prepared('orders', 'B')]
  equal((await bank.end(kept, 'rollback')).code, NO_PERMISSION)
  equal((await bank.end(dropped, 'commit', { topic: 'payments' })).code, NO_PERMISSION)
  const msgId = formatOffsetMsgId({ address: '10.0.0.1', port: 1 }, kept.physicalOffset)
  const resume = RequestCode.RESUME_CHECK_HALF_MESSAGE
  equal((await it.request(it.bank, resume, { msgId, topic: 'payments' })).code, NO_PERMISSION)
  equal((await shop.end(kept, 'commit')).code, SUCCESS)
  equal((await shop.end(dropped, 'rollback', { topic: 'orders' })).code, SUCCESS)
  deepEqual(textsOf(await it.pull(it.shop, 'g', 'orders')), ['A'])
  equal((await it.request(it.shop, resume, { msgId })).code, SUCCESS)
})

test('only a producer that may send to the topic is asked, and its answer counts', async () => {
  const it = await RightsScene.start(OFTEN)
  const shop = producerOf(it, '10.0.0.5', 'shop')
  const bank = producerOf(it, '10.0.0.6', 'bank')
  await bank.beat('other')
  await shop.prepared('orders', 'A')
  await it.pass(20_000)
  await shop.beat()
  await it.until(() => shop.checks.length === 2)
  equal(bank.checks.length, 0)
  equal(shop.checks[0]!.message.properties.get(MessageConst.TRANSACTION_CHECK_TIMES), '1')
  const answer = { topic: SystemTopic.TRANS_HALF, fromTransactionCheck: true }
  equal((await shop.end(shop.checks[1]!, 'commit', answer)).code, SUCCESS)
  deepEqual(textsOf(await it.pull(it.shop, 'g', 'orders')), ['A'])
})

test('a producer that has joined a dry run unsigned is not asked once rights are enforced', async () => {
  const it = await RightsScene.start({ ...OFTEN, accessControlDryRun: true })
  const stranger = new TestTransactionProducer(it, '10.0.0.5')
  await stranger.beat()
  await stranger.prepared('orders', 'A')
  await it.until(() => stranger.checks.length === 1)
  it.services.config.update(new Map([['accessControlDryRun', 'false']]))
  await it.pass(5000)
  equal(stranger.checks.length, 1)
})

test('a producer group cannot bring further properties into a half message', async () => {
  const it = await RightsScene.start()
  const producerGroup = `p\x02${MessageConst.REAL_TOPIC}\x01payments`
  const request = sendRequest({ producerGroup, sysFlag: MessageSysFlag.TRANSACTION_PREPARED }, 'x')
  equal((await it.ask(it.shop, request)).code, MESSAGE_ILLEGAL)
})

test('replies stay with the user that is connected with a client id', async () => {
  const it = await RightsScene.start()
  const push = RequestCode.PUSH_REPLY_MESSAGE_TO_CLIENT
  const first = it.listener('10.0.0.5', 'bank', push)
  const other = it.listener('10.0.0.6', 'shop', push)
  const again = it.listener('10.0.0.7', 'bank', push)
  const to = properties([MessageConst.MESSAGE_REPLY_TO_CLIENT, 'id'])
  const reply = sendRequest(
    { topic: 'payments', properties: to },
    'x',
    RequestCode.SEND_REPLY_MESSAGE_V2,
  )
  await it.heartbeat(first.client, 'id', 'h', 'payments')
  await it.heartbeat(other.client, 'id', 'g', 'orders')
  equal((await it.ask(it.shop, reply)).code, NO_PERMISSION)
  equal((await it.ask(it.bank, reply)).code, NO_PERMISSION, 'without a right to the reply topic')
  addUser(it.services.access!, 'bank', 'Topic:DefaultCluster_REPLY_TOPIC=Pub')
  equal((await it.ask(it.bank, reply)).code, SUCCESS)
  await it.heartbeat(again.client, 'id', 'h', 'payments')
  equal((await it.ask(it.bank, reply)).code, SUCCESS)
  deepEqual(
    [first, other, again].map(({ got }) => got.length),
    [1, 0, 1],
  )
})

test('a client id reaches no lite subscriptions of another group', async () => {
  const it = await RightsScene.start()
  const { access, groups, topics } = it.services
  const [mine, theirs] = ['mine', 'theirs'].map((name, i) => {
    topics.update([topicUpdate(name, { attributes: new Map([['+message.type', 'LITE']]) })])
    groups.update([{ ...groups.find(name)!, attributes: new Map([['+lite.bind.topic', name]]) }])
    addUser(access!, name, `Topic:${name}=Pub,Sub`, `Group:${name}=Sub`)
    return signedClient(it, `10.0.0.${5 + i}`, name)
  })
  const change = (client: RemotingClient, name: string, action: LiteSubscription['action']) => {
    const one = { action, clientId: 'id', group: name, topic: name, liteTopicSet: ['a'] }
    const subscriptionSet = [{ ...one, offsetOption: null, version: 0 }]
    const code = RequestCode.LITE_SUBSCRIPTION_CTL
    return it.callBody(client, code, LiteSubscriptionCtlRequestBody, { subscriptionSet })
  }
  const receive = async (client: RemotingClient, name: string): Promise<string[]> => {
    const reader = { clientId: 'id', consumerGroup: name, topic: name }
    const fields = { ...reader, maxMsgNum: 8, invisibleTime: 60_000, pollTime: 0 }
    return textsOf(await it.request(client, RequestCode.POP_LITE_MESSAGE, fields))
  }
  equal((await change(mine!, 'theirs', 'PARTIAL_ADD')).code, NO_PERMISSION)
  await change(theirs!, 'theirs', 'PARTIAL_ADD')
  await it.stored(theirs!, 'theirs', [MessageConst.LITE_TOPIC, 'a'])
  deepEqual(await receive(mine!, 'mine'), [])
  equal((await change(mine!, 'mine', 'COMPLETE_REMOVE')).code, SUCCESS)
  deepEqual(await receive(theirs!, 'theirs'), ['of theirs'])
})

test('each name in a body or a list needs its right', async () => {
  const it = await RightsScene.start()
  match((await it.heartbeat(it.shop, 'c', 'g', 'payments')).remark!, /Topic:payments/)
  match((await it.heartbeat(it.shop, 'c', 'h', 'orders')).remark!, /Group:h/)
  equal((await it.heartbeat(it.shop, 'c', 'g', '%RETRY%g')).code, SUCCESS)
  const acks = [
    { c: 'g', t: 'orders' },
    { c: 'g', t: 'payments' },
  ]
  const batch = Buffer.from(JSON.stringify({ acks }))
  match(
    (await it.request(it.shop, RequestCode.BATCH_ACK_MESSAGE, {}, batch)).remark!,
    /Topic:payments/,
  )
  const stats = { consumerGroup: 'g', topicList: 'orders;payments' }
  match((await it.request(it.shop, RequestCode.GET_CONSUME_STATS, stats)).remark!, /Topic:payments/)
  const send = sendRequest({}, 'x')
  send.fields!.set('topic', 'payments')
  match((await it.ask(it.shop, send)).remark!, /Topic:payments/)
})
