import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import {
  EndTransactionRequestHeader,
  encodeBody,
  encodeHeader,
  LockBatchRequestBody,
  MessageSysFlag,
  parseOffsetMsgId,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import { type ClientRequest, RemotingClient, type Response } from '@apogee/remoting'
import { PopConsumer } from '../../testing/pop.ts'
import { messagesOf, pullRequest, sendRequest } from '../../testing/requests.ts'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { RaftBrokers } from './testing/raft-brokers.ts'

const SEED = 14_000
const CLIENT_HOST = '10.0.8.7'

/** Makes another broker the master. */
async function change(group: RaftBrokers, next: BrokerNode): Promise<void> {
  const id = next.services.config.values.dLegerSelfId
  for (const { services } of group.nodes) {
    services.config.update(new Map([['preferredLeaderId', id]]))
  }
  await group.leader([next])
}

/** A client on a machine of its own, which sends to one broker only, as clients do until they ask for the route again. */
function clientOf({ cluster }: RaftBrokers): RemotingClient {
  const env = cluster.world.host(CLIENT_HOST).boot()
  return new RemotingClient({}, { env, log: silentLogger })
}

async function start(seed: number): Promise<{ group: RaftBrokers; first: BrokerNode }> {
  const group = await new RaftBrokers(seed).start()
  const first = await group.leader()
  equal((await group.cluster.createTopic(first, 'orders')).code, ResponseCode.SUCCESS)
  await group.untilSame()
  return { group, first }
}

const others = ({ nodes }: RaftBrokers, ...without: BrokerNode[]): BrokerNode[] =>
  nodes.filter((node) => !without.includes(node))

function texts(response: Response): string[] {
  return messagesOf(response).map(({ body }) => Buffer.from(body ?? []).toString())
}

async function shown(group: RaftBrokers, node: BrokerNode): Promise<string[]> {
  return await group.cluster.allTexts(node, 'orders')
}

test('a client that always sends to the old master succeeds through planned changes, in order and once', async () => {
  const { first, group } = await start(SEED)
  const { cluster } = group
  const client = clientOf(group)
  const answers: Promise<Response>[] = []
  const sent: string[] = []
  let isOver = false
  // The client sends without waiting for answers, as asynchronous sends do.
  const send = (): void => {
    if (isOver) return
    const text = `m${sent.length}`
    sent.push(text)
    answers.push(client.invoke(first.address, sendRequest({ topic: 'orders' }, text), 3000))
    cluster.world.clock.after(3, send)
  }
  send()
  const [second, third] = others(group, first) as [BrokerNode, BrokerNode]
  for (const next of [second, third, first, third]) {
    await cluster.pass(200)
    await change(group, next)
  }
  await cluster.pass(200)
  isOver = true
  const codes = (await cluster.settle(Promise.all(answers))).map(({ code }) => code)
  deepEqual(new Set(codes), new Set([ResponseCode.SUCCESS]))
  ok(sent.length > 200, `${sent.length}`)
  deepEqual(await shown(group, third), sent)
  const metrics = [...first.broker!.metrics()]
  const forwarded = metrics.find(({ name }) => name === 'apogee_raft_forwarded_requests_total')
  ok(forwarded!.value > 50, `${forwarded?.value}`)
  await group.stop()
})

test('a message that was passed on has the host of its client as born host', async () => {
  const { first, group } = await start(SEED + 1)
  const [second] = others(group, first) as [BrokerNode]
  await change(group, second)
  const client = clientOf(group)
  const request = sendRequest({ topic: 'orders' }, 'a')
  const { code } = await group.cluster.settle(client.invoke(first.address, request, 3000))
  equal(code, ResponseCode.SUCCESS)
  const pulled = await group.cluster.ask(second.address, pullRequest({ topic: 'orders' }))
  deepEqual(texts(pulled), ['a'])
  const { bornHost } = messagesOf(pulled)[0]!
  equal(bornHost.address, CLIENT_HOST)
  equal(bornHost.port, Number([...client.connections][0]!.localAddress.split(':')[1]))
  await group.stop()
})

test('a send survives the election after the master was killed, and its return as a follower', async () => {
  const { first, group } = await start(SEED + 2)
  const { cluster } = group
  const [second, third] = others(group, first) as [BrokerNode, BrokerNode]
  first.kill()
  const client = clientOf(group)
  const answers: Promise<Response>[] = []
  const send = (to: BrokerNode): void => {
    const request = sendRequest({ topic: 'orders' }, `m${answers.length}`)
    answers.push(client.invoke(to.address, request, 3000))
  }
  for (let i = 0; i < 30; i++) {
    send(second)
    await cluster.pass(50)
  }
  await group.leader([second, third])
  await first.start()
  for (let i = 0; i < 10; i++) {
    send(first)
    await cluster.pass(50)
  }
  const codes = (await cluster.settle(Promise.all(answers))).map(({ code }) => code)
  deepEqual(new Set(codes), new Set([ResponseCode.SUCCESS]))
  const sent = answers.map((_, i) => `m${i}`)
  deepEqual(await shown(group, await group.leader()), sent)
  await group.stop()
})

test('a follower passes on all requests of producers and ordered consumers, one-way ones too', async () => {
  const { first, group } = await start(SEED + 3)
  const { cluster } = group
  const [second] = others(group, first) as [BrokerNode]
  await change(group, second)
  await group.untilSame()
  const client = clientOf(group)
  const ask = (request: ClientRequest): Promise<Response> =>
    cluster.settle(client.invoke(first.address, request, 3000))
  await cluster.settle(client.oneway(first.address, sendRequest({ topic: 'orders' }, 'a')))
  await cluster.pass(100)
  deepEqual(await shown(group, second), ['a'])

  const mqSet = [{ topic: 'orders', brokerName: 'broker-a', queueId: 0 }]
  const lock = { consumerGroup: 'g', clientId: 'c', onlyThisBroker: false, mqSet }
  const body = encodeBody(LockBatchRequestBody, lock)
  equal((await ask({ code: RequestCode.LOCK_BATCH_MQ, body })).code, ResponseCode.SUCCESS)
  const { locks } = second.services
  equal(locks.isLockAllExpired('g'), false)

  const prepared = sendRequest(
    { topic: 'orders', sysFlag: MessageSysFlag.TRANSACTION_PREPARED },
    'b',
  )
  const half = await ask(prepared)
  equal(half.code, ResponseCode.SUCCESS)
  const place = parseOffsetMsgId(half.fields.get('msgId')!) as { physicalOffset: number }
  const fields = encodeHeader(EndTransactionRequestHeader, {
    producerGroup: 'p',
    tranStateTableOffset: Number(half.fields.get('queueOffset')),
    commitLogOffset: place.physicalOffset,
    commitOrRollback: MessageSysFlag.TRANSACTION_COMMIT,
    fromTransactionCheck: false,
    msgId: half.fields.get('transactionId')!,
  })
  const end = { code: RequestCode.END_TRANSACTION, fields }
  await cluster.settle(client.oneway(first.address, end))
  await cluster.pass(100)
  deepEqual(await shown(group, second), ['a', 'b'])
  await group.stop()
})

test('messages that were received by POP from the old master can be acknowledged there', async () => {
  const { first, group } = await start(SEED + 4)
  const { cluster } = group
  for (const text of ['a', 'b', 'c']) await cluster.send(first, 'orders', text)
  let asked = first
  const ask = (client: RemotingClient, request: ClientRequest): Promise<Response> =>
    cluster.settle(client.invoke(asked.address, request, 3000))
  const consumer = new PopConsumer({ ask }, clientOf(group))
  const popped = await consumer.pop()
  deepEqual(
    popped.map(({ text }) => text),
    ['a', 'b', 'c'],
  )
  const [second] = others(group, first) as [BrokerNode]
  await change(group, second)
  equal((await consumer.ack(popped[0]!)).code, ResponseCode.SUCCESS)
  const later = await consumer.change(popped[1]!, 60_000)
  ok('text' in later)
  asked = second
  await cluster.pass(20_000)
  deepEqual(await consumer.texts(), ['c'])
  await group.stop()
})
