import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import {
  Code,
  decodeEndTransactionResponse,
  decodeQueryRouteResponse,
  decodeRecallMessageResponse,
  decodeSendMessageResponse,
  decodeTelemetryCommand,
  encodeEndTransactionRequest,
  encodeQueryRouteRequest,
  encodeRecallMessageRequest,
  encodeSendMessageRequest,
  encodeSyncLiteSubscriptionRequest,
  LiteSubscriptionAction,
  MessageType,
  TransactionResolution,
  TransactionSource,
} from '../testing/client-proto.ts'
import { ProxyWorld, textsOf } from '../testing/proxy-world.ts'

const plain = (name: string) => ({ resourceNamespace: '', name })
const live = (name: string) => ({ resourceNamespace: 'live', name })

async function start(seed: number, messageType = ''): Promise<ProxyWorld> {
  const values = {
    transactionTimeOut: 2_000,
    transactionCheckInterval: 3_000,
    recallMessageEnable: true,
  }
  const world = await new ProxyWorld(seed).start({ appliesNamespaces: true }, values)
  await world.createTopic('live%orders', messageType)
  world.headers = { 'x-mq-namespace': 'live' }
  return world
}

test('namespaces separate topics, groups and dead letters, and answers have no prefix', async () => {
  const world = await start(1)
  await world.createTopic('test%orders')
  await world.createGroup('live%g', { retryMaxTimes: 1 })
  const route = await world.ended(
    world.call('QueryRoute', encodeQueryRouteRequest({ topic: live('orders') })),
  )
  deepEqual(route.read(decodeQueryRouteResponse)[0]!.messageQueues[0]!.topic, live('orders'))
  await world.send('orders', {}, 'by header')
  for (const attempt of [1, 2]) {
    const [message] = (await world.receive('orders', 'g')).messages
    deepEqual(
      [message!.topic!.name, message!.systemProperties!.deliveryAttempt],
      ['orders', attempt],
    )
    equal((await world.postpone('g', message!, 0)).status!.code, Code.OK)
  }
  await world.pass(15_000)
  const dead = await world.receive('%DLQ%g', 'undertaker')
  deepEqual(textsOf(dead.messages), ['by header'])
  equal((await world.ack('%DLQ%g', 'undertaker', ...dead.messages)).status!.code, Code.OK)

  world.headers = {}
  const messages = [1, 2].map(() => ({
    ...world.message('', {}, 'by resource'),
    topic: live('orders'),
  }))
  const sent = await world.ended(world.call('SendMessage', encodeSendMessageRequest({ messages })))
  equal(sent.read(decodeSendMessageResponse)[0]!.status!.code, Code.OK)
  equal((await world.receive('live%orders', 'auditor')).messages.length, 3)
  equal((await world.receive('orders', 'g')).status.code, Code.TOPIC_NOT_FOUND)
  world.headers = { 'x-mq-namespace': 'test' }
  equal((await world.receive('orders', 'g')).status.code, Code.MESSAGE_NOT_FOUND)
  equal((await world.send('')).status!.code, Code.ILLEGAL_TOPIC)
  world.headers = { 'x-mq-namespace': 'a%b' }
  equal((await world.send('orders')).status!.code, Code.BAD_REQUEST)
})

test('a producer is asked about a transaction by the name that it knows', async () => {
  const world = await start(2, 'TRANSACTION')
  const publishing = { topics: [live('orders')], maxBodySize: 0, validateMessageType: false }
  const stream = await world.connect('producer', { publishing })
  await world.send('orders', { messageType: MessageType.TRANSACTION })
  await world.until(() => stream.answers.length > 1)
  const { message, transactionId } =
    stream.read(decodeTelemetryCommand)[1]!.recoverOrphanedTransactionCommand!
  deepEqual(message!.topic, live('orders'))
  const end = encodeEndTransactionRequest({
    topic: message!.topic,
    messageId: '',
    transactionId,
    resolution: TransactionResolution.COMMIT,
    source: TransactionSource.SOURCE_SERVER_CHECK,
    traceContext: '',
  })
  const call = await world.ended(world.call('EndTransaction', end))
  equal(call.read(decodeEndTransactionResponse)[0]!.status!.code, Code.OK)
  deepEqual(textsOf((await world.receive('orders', 'g')).messages), ['hello'])
})

test('delayed messages are recalled, and lite topics are read, within the namespace', async () => {
  const world = await start(3, 'DELAY')
  const deliveryTimestamp = world.world.clock.wallMs() + 60_000
  const { entries } = await world.send('orders', { deliveryTimestamp })
  const recall = { topic: plain('orders'), recallHandle: entries[0]!.recallHandle }
  const call = await world.ended(world.call('RecallMessage', encodeRecallMessageRequest(recall)))
  equal(call.read(decodeRecallMessageResponse)[0]!.status!.code, Code.OK)

  await world.createTopic('live%chats', 'LITE')
  await world.createGroup('live%g', { attributes: new Map([['+lite.bind.topic', 'live%chats']]) })
  const action = LiteSubscriptionAction.COMPLETE_ADD
  const wanted = { topic: plain('chats'), group: plain('g'), action, liteTopicSet: ['x'] }
  await world.ended(
    world.call('SyncLiteSubscription', encodeSyncLiteSubscriptionRequest(wanted), 'consumer'),
  )
  await world.send('chats', { liteTopic: 'x' })
  const { messages } = await world.receive('chats', 'g')
  deepEqual(textsOf(messages), ['hello'])
  equal((await world.ack('chats', 'g', ...messages)).status!.code, Code.OK)
})

test('without the key a namespace has no effect, and the log says so once a minute', async () => {
  const world = new ProxyWorld(4)
  const warnings: string[] = []
  world.log = { ...silentLogger, warn: (...line) => void warnings.push(JSON.stringify(line)) }
  await world.start()
  await world.createTopic('orders')
  const ignored = (): string[] => warnings.filter((line) => line.includes('namespace_ignored'))
  await world.send('orders')
  equal(ignored().length, 0)
  world.headers = { 'x-mq-namespace': 'live' }
  await world.send('orders')
  equal((await world.receive('orders', 'g')).messages.length, 2)
  equal(ignored().length, 1)
  match(ignored()[0]!, /"live".*enableGrpcNamespace=true/)
})
