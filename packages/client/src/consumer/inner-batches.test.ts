import { deepEqual, equal, throws } from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { deflateSync } from 'node:zlib'
import {
  encodeBatch,
  encodeRecord,
  MessageSysFlag,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import type { ClientRequest, Response } from '@apogee/remoting'
import type { ReceivedMessage } from '../api/message.ts'
import { MessagePage, type PulledMessage, readRecords } from '../core/pulled-message.ts'
import { type ConsumerWorld, texts, worldOf } from '../testing/consumer-world.ts'
import { messagesIn } from '../testing/stored-messages.ts'
import { startConsumer, startPullConsumer, startSimpleConsumer } from './start-consumer.ts'

const { COMPRESSED, INNER_BATCH, NEED_UNWRAP } = MessageSysFlag
const WRAPPED = INNER_BATCH | NEED_UNWRAP
const ALL = texts(6)
const OPTIONS = { group: 'G', subscriptions: { T: '*' }, from: 'first' } as const

function record(queueOffset: number, sysFlag: number, body: Buffer): Buffer {
  const host = { address: '10.0.0.1', port: 10911 }
  return encodeRecord({
    version: 1,
    topic: 'T',
    queueId: 0,
    queueOffset,
    physicalOffset: 0,
    flag: 0,
    sysFlag,
    body,
    properties: new Map([['INNER_NUM', '3']]),
    bornTimestamp: 1,
    bornHost: host,
    storeTimestamp: 2,
    storeHost: host,
    reconsumeTimes: 0,
    preparedTransactionOffset: 0,
  })
}

/** Returns the body of a batch with the three messages from `base` on. */
function batchFrom(base: number, encode = (text: string): Buffer => Buffer.from(text)): Buffer {
  const entries = [base, base + 1, base + 2].map((offset) => {
    const properties = new Map([['TAGS', offset % 2 === 0 ? '偶' : 'odd']])
    properties.set('UNIQ_KEY', `id-${offset}`)
    return { flag: offset, body: encode(`m-${offset}`), properties }
  })
  return encodeBatch(entries)
}

function textOf({ body }: ReceivedMessage): string {
  return body.toString()
}

function read(records: Buffer[]): { isWhole: boolean; messages: PulledMessage<Buffer>[] } {
  const queue = { topic: 'T', brokerName: 'b', queueId: 0 }
  const source = { codec: null, topicName: (topic: string) => topic }
  const messages: PulledMessage<Buffer>[] = []
  const page = new MessagePage<Buffer>(Buffer.concat(records), queue, source)
  return { isWhole: readRecords(page, null, messages), messages }
}

/**
 * Answers the reads and receipts of topic T as Apache's broker does for two inner batches, at offsets 0 and 3. The real
 * broker serves all other requests, and has six messages so that it accepts the offsets.
 */
class BatchQueue {
  /** `ack OFFSET POP_TIME` and `change OFFSET POP_TIME`. Each change increments the pop time. */
  readonly receipts: string[] = []
  private readonly batches = [0, 3].map((base) => record(base, WRAPPED, batchFrom(base)))
  private isPopped = false

  answer({ code, fields = new Map() }: ClientRequest): Partial<Response> | null {
    if (fields?.get('topic') !== 'T') return null
    const offset = Number(fields.get('queueOffset') ?? fields.get('offset'))
    if (code === RequestCode.PULL_MESSAGE || code === RequestCode.LITE_PULL_MESSAGE) {
      if (offset >= 6) return null
      const range = { nextBeginOffset: 6, minOffset: 0, maxOffset: 6, suggestWhichBrokerId: 0 }
      return response(range, this.batches.slice(Math.floor(offset / 3)))
    }
    const receipt = { popTime: 1, invisibleTime: 10_000, reviveQid: 0 }
    if (code === RequestCode.POP_MESSAGE) {
      const batches = this.isPopped ? [] : this.batches
      this.isPopped = true
      const found = response({ ...receipt, restNum: 0, startOffsetInfo: '0 0 0' }, batches)
      return batches.length > 0 ? found : { code: ResponseCode.POLLING_TIMEOUT }
    }
    const popTime = Number(fields.get('extraInfo')?.split(' ')[1])
    if (code === RequestCode.ACK_MESSAGE) this.receipts.push(`ack ${offset} ${popTime}`)
    else if (code !== RequestCode.CHANGE_MESSAGE_INVISIBLETIME) return null
    else this.receipts.push(`change ${offset} ${popTime}`)
    return response({ ...receipt, popTime: popTime + 1 }, [])
  }
}

function response(values: object, records: Buffer[]): Partial<Response> {
  const fields = new Map(Object.entries(values).map(([name, value]) => [name, String(value)]))
  return { code: ResponseCode.SUCCESS, fields, body: Buffer.concat(records) }
}

async function setUp(t: TestContext, seed: number) {
  const world = await worldOf(seed)
  await world.send('T', texts(6, 'filler'))
  const client = world.client(1)
  const queue = new BatchQueue()
  const invoke = client.remote.invoke.bind(client.remote)
  t.mock.method(client.remote, 'invoke', (address: string, request: ClientRequest, ms: number) => {
    const isBatchAck = request.code === RequestCode.BATCH_ACK_MESSAGE
    const answer = isBatchAck
      ? { code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED }
      : queue.answer(request)
    return answer === null ? invoke(address, request, ms) : Promise.resolve(answer)
  })
  return { world, client, queue }
}

async function copiesIn(world: ConsumerWorld, topic: string): Promise<string[]> {
  return (await messagesIn(world, world.tool, topic)).map(({ plain }) => plain.toString())
}

test('each entry has its own offset, flag, id, tag and body', () => {
  const { isWhole, messages } = read([
    record(0, WRAPPED, batchFrom(0)),
    record(3, 0, Buffer.from('plain')),
  ])
  equal(isWhole, true)
  const fields = messages.map((one) => [one.queueOffset, one.flag, one.tag, textOf(one)])
  deepEqual(fields, [
    [0, 0, '偶', 'm-0'],
    [1, 1, 'odd', 'm-1'],
    [2, 2, '偶', 'm-2'],
    [3, 0, null, 'plain'],
  ])
  const { messageId, properties, storeTimestamp, topic } = messages[1]!
  deepEqual([messageId, topic, storeTimestamp], ['id-1', 'T', 2])
  equal(properties['INNER_NUM'], undefined)
})

test('decompresses a compressed batch, and compressed entries', () => {
  const whole = record(0, WRAPPED | COMPRESSED, deflateSync(batchFrom(0)))
  const each = record(3, WRAPPED | COMPRESSED, batchFrom(3, deflateSync))
  deepEqual(read([whole, each]).messages.map(textOf), ALL)
})

test('a damaged batch fails with RMQ_CODEC, and does not block later messages', () => {
  const damaged = record(3, WRAPPED, batchFrom(3).subarray(0, -1))
  const { isWhole, messages } = read([damaged, record(6, WRAPPED, batchFrom(0))])
  throws(() => messages[0]!.body, { code: 'RMQ_CODEC' })
  deepEqual([isWhole, messages.slice(1).map(textOf)], [true, ALL.slice(0, 3)])
})

test('a pull consumer filters entries, and commits and seeks inside a batch', async (t) => {
  const { world, client } = await setUp(t, 57_101)
  const options = { ...OPTIONS, subscriptions: { T: '偶' } }
  const consumer = await world.settle(startPullConsumer(client, options))
  deepEqual((await world.settle(consumer.poll({ max: 1 }))).map(textOf), ['m-0'])
  await world.settle(consumer.commit())
  equal(await world.storedOffset('G', 'T'), 2)
  await world.settle(consumer.seek(1))
  deepEqual((await world.settle(consumer.poll())).map(textOf), ['m-2', 'm-4'])
})

for (const mode of ['pull', 'pop'] as const) {
  test(`retries and dead-letters only the failed entry (${mode})`, async (t) => {
    const { world, client, queue } = await setUp(t, 57_102)
    const consumer = await world.settle(startConsumer(client, { ...OPTIONS, mode, maxRetries: 1 }))
    const seen: string[] = []
    const running = consumer.run((message) => {
      seen.push(textOf(message))
      if (message.messageId === 'id-1') throw new Error('failed')
    })
    await world.settle(running)
    await world.until(() => seen.length === 7)
    await world.pass(1_000)
    await world.settle(consumer.close())
    deepEqual(seen, [...ALL, 'm-1'])
    deepEqual(await copiesIn(world, '%DLQ%G'), ['m-1'])
    if (mode === 'pull') equal(await world.storedOffset('G', 'T'), 6)
    else deepEqual(queue.receipts.toSorted(), ['ack 0 1', 'ack 3 1'])
  })
}

test('POP acknowledges a batch after its last entry, with the renewed receipt', async (t) => {
  const { world, client, queue } = await setUp(t, 57_103)
  const consumer = await world.settle(startSimpleConsumer(client, OPTIONS))
  const messages = await world.settle(consumer.receive({ max: 32 }))
  deepEqual(messages.map(textOf), ALL)
  const [first, second, third] = messages
  await world.settle(first!.ack())
  const changes = [second!.extend(20_000), third!.extend(20_000), third!.extend(30_000)]
  await world.settle(Promise.all(changes))
  await world.pass(25_000)
  await world.settle(second!.ack())
  deepEqual(queue.receipts, ['change 0 1', 'change 0 2'])
  await world.settle(third!.ack())
  deepEqual(queue.receipts.slice(2), ['ack 0 3'])
})
