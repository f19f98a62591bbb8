import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import {
  Code,
  decodeEndTransactionResponse,
  decodeTelemetryCommand,
  encodeEndTransactionRequest,
  encodeNotifyClientTerminationRequest,
  MessageType,
  TransactionResolution,
  TransactionSource,
} from '../testing/client-proto.ts'
import { ProxyWorld, received, textsOf } from '../testing/proxy-world.ts'

const QUICK = { transactionTimeOut: 2_000, transactionCheckInterval: 3_000 }
const TRANSACTION = { messageType: MessageType.TRANSACTION }
const topic = { resourceNamespace: '', name: 'orders' }
const publishing = { topics: [topic], maxBodySize: 0, validateMessageType: false }

async function start(seed: number): Promise<ProxyWorld> {
  const world = await new ProxyWorld(seed).start({}, QUICK)
  await world.createTopic('orders', 'TRANSACTION')
  return world
}

async function end(
  world: ProxyWorld,
  transactionId: string,
  resolution: number,
  source: number = TransactionSource.SOURCE_CLIENT,
): Promise<number> {
  const request = { topic, messageId: '', transactionId, resolution, source, traceContext: '' }
  const pieces = encodeEndTransactionRequest(request)
  const call = await world.ended(world.call('EndTransaction', pieces, 'producer'))
  return call.read(decodeEndTransactionResponse)[0]!.status!.code
}

test('only committed messages reach consumers, also after a restart of the proxy', async () => {
  const world = await start(1)
  const ids: string[] = []
  for (const text of ['kept', 'dropped', 'late']) {
    const sent = await world.send('orders', TRANSACTION, text)
    ids.push(sent.entries[0]!.transactionId)
  }
  equal(await end(world, ids[0]!, TransactionResolution.COMMIT), Code.OK)
  equal(await end(world, ids[1]!, TransactionResolution.ROLLBACK), Code.OK)
  deepEqual(textsOf((await world.receive('orders', 'g')).messages), ['kept'])
  world.startProxy()
  equal(await end(world, ids[2]!, TransactionResolution.COMMIT), Code.OK)
  deepEqual(textsOf((await world.receive('orders', 'g')).messages), ['late'])
})

test('a message whose id has blanks can be committed', async () => {
  const world = await start(6)
  const { entries } = await world.send('orders', { ...TRANSACTION, messageId: 'order 17 a' })
  const { COMMIT } = TransactionResolution
  equal(await end(world, entries[0]!.transactionId, COMMIT), Code.OK)
  deepEqual(textsOf((await world.receive('orders', 'g')).messages), ['hello'])
})

test('a producer of the topic is asked about a transaction that nobody has ended', async () => {
  const world = await start(2)
  await world.send('orders', TRANSACTION, 'open', 'gone')
  const stream = await world.connect('other', { publishing })
  await world.until(() => stream.answers.length > 1, 30_000, 100)
  const command = stream.read(decodeTelemetryCommand)[1]!.recoverOrphanedTransactionCommand!
  equal(command.message!.body.toString(), 'open')
  equal(command.message!.topic!.name, 'orders')
  const { COMMIT } = TransactionResolution
  const { SOURCE_SERVER_CHECK } = TransactionSource
  equal(await end(world, command.transactionId, COMMIT, SOURCE_SERVER_CHECK), Code.OK)
  deepEqual(textsOf((await world.receive('orders', 'g')).messages), ['open'])
})

test('producers are asked after a restart of the broker, too', async () => {
  const world = await start(3)
  const stream = await world.connect('producer', { publishing })
  await world.send('orders', TRANSACTION, 'open')
  await world.startBroker(1, QUICK)
  await world.until(() => stream.answers.length > 1, 60_000, 100)
})

test('the last producer of a topic takes no connection with it', async () => {
  const world = await start(5)
  await world.createTopic('plain')
  await world.send('orders', TRANSACTION, 'open')
  const goodBye = encodeNotifyClientTerminationRequest({})
  await world.ended(world.call('NotifyClientTermination', goodBye, 'producer'))
  for (let seconds = 0; seconds < 300; seconds += 20) {
    const waiting = world.receiving('plain', 'g', { longPollingTimeout: 20_000 })
    equal(received(await world.ended(waiting)).status.code, Code.MESSAGE_NOT_FOUND)
  }
})

test('an id that is not one of a transaction is refused', async () => {
  const world = await start(4)
  const { COMMIT, TRANSACTION_RESOLUTION_UNSPECIFIED: UNKNOWN } = TransactionResolution
  equal(await end(world, 'ID1', COMMIT), Code.INVALID_TRANSACTION_ID)
  equal(await end(world, 'nowhere 1 2 ID1', COMMIT), Code.INVALID_TRANSACTION_ID)
  equal(await end(world, 'broker-1 1 2 ID1', UNKNOWN), Code.OK)
})
