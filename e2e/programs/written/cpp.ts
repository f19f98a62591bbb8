// The requests of rocketmq-client-cpp 2.2.0. It writes 32-bit integers and enums as JSON numbers, 64-bit integers as
// strings, and booleans as "0" and "1".
import { ok } from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { RequestCode } from '@apogee/protocol'
import type { Frame } from '../../harness/frames.ts'
import type { Fields } from '../../harness/raw-client.ts'
import { App, bodies, type Queue, type Reader } from './app.ts'
import { type Link, type Message, propertiesText, sendBody } from './wire.ts'

const FROM = { default: 0, first: 4, timestamp: 5 }
const SUB_VERSION = String(Date.now())

export class Client extends App {
  readonly hasSql = false

  async sendAll(
    { link, topic }: Queue,
    given: readonly Message[],
  ): Promise<Frame & { id: string }> {
    const messages = given.map(({ body, properties }): Message => {
      const UNIQ_KEY = randomBytes(16).toString('hex').toUpperCase()
      return { body, properties: { ...properties, UNIQ_KEY, WAIT: 'true' } }
    })
    const isBatch = messages.length > 1
    const { properties } = messages[0]!
    const target = { a: this.name('producer'), b: topic, c: 'TBW102', d: 4, e: 0 }
    const flags = { f: 'TRAN_MSG' in properties ? 4 : 0, h: 0, j: '0', k: '0', l: 16 }
    const i = propertiesText(isBatch ? { WAIT: 'true' } : properties)
    const fields = { ...target, ...flags, g: String(Date.now()), i, m: isBatch ? '1' : '0' }
    const response = await link.call(RequestCode.SEND_MESSAGE_V2, fields, sendBody(messages))
    return { ...response, id: properties['UNIQ_KEY']! }
  }

  endTransaction(
    queue: Queue,
    { fields, id }: Frame & { id: string },
    outcome: number,
  ): Promise<Frame> {
    const commitLogOffset = String(Number.parseInt(fields['msgId']!.slice(16, 32), 16))
    const half = { commitLogOffset, tranStateTableOffset: fields['queueOffset']!, msgId: id }
    return this.answerCheck(
      queue,
      { ...half, transactionId: '', fromTransactionCheck: '0' },
      outcome,
    )
  }

  answerCheck({ link }: Queue, half: Fields, outcome: number): Promise<Frame> {
    const decision = { producerGroup: this.name('producer'), commitOrRollback: String(outcome) }
    return link.call(RequestCode.END_TRANSACTION, {
      ...decision,
      fromTransactionCheck: '1',
      ...half,
    })
  }

  heartbeat(link: Link, reader?: Reader): Promise<Frame> {
    const producerDataSet = [{ groupName: this.name('producer') }]
    const body = {
      clientID: this.id,
      producerDataSet,
      consumerDataSet: reader && [consumerOf(reader)],
    }
    return link.call(RequestCode.HEART_BEAT, {}, `${JSON.stringify(body)}\n`)
  }

  /** It signs every request, even without credentials. */
  protected header(code: number, opaque: number, fields: Fields): string {
    const extFields = { AccessKey: '', OnsChannel: 'ALIYUN', Signature: 'unchecked', ...fields }
    return `${JSON.stringify({ code, extFields, flag: 0, language: 'CPP', opaque, remark: '', version: 333 })}\n`
  }

  protected async startOffset({ from, group, link, topic }: Reader): Promise<number> {
    const queue = { topic, queueId: 0 }
    const stored = await link.call(RequestCode.QUERY_CONSUMER_OFFSET, {
      ...queue,
      consumerGroup: group,
    })
    if (stored.code === 0) return Number(stored.fields['offset'])
    ok(from !== 'timestamp', 'the client never takes this queue')
    if (from === 'first') return 0
    return Number((await link.call(RequestCode.GET_MAX_OFFSET, queue)).fields['offset'])
  }

  protected pull({ expression, group, link, topic }: Reader, offset: number): Promise<Frame> {
    return link.call(RequestCode.PULL_MESSAGE, {
      consumerGroup: group,
      topic,
      queueId: 0,
      queueOffset: String(offset),
      commitOffset: String(offset),
      maxMsgNums: 32,
      sysFlag: offset > 0 ? 7 : 6,
      subscription: expression,
      subVersion: SUB_VERSION,
      suspendTimeoutMillis: '15000',
    })
  }
}

/** The client sends the numeric value of each tag instead of its hash. */
function consumerOf({ expression, from, group, topic }: Reader): object {
  const tagsSet = expression === '*' ? undefined : expression.split(' || ')
  const tags = { tagsSet, codeSet: tagsSet?.map(() => 0) }
  const subscriptionDataSet = [{ topic, subString: expression, subVersion: SUB_VERSION, ...tags }]
  return {
    groupName: group,
    consumeFromWhere: FROM[from],
    consumeType: 1,
    messageModel: 1,
    subscriptionDataSet,
  }
}

export async function startAtTimestamp(app: App): Promise<void> {
  const queue = await app.topic()
  await app.send(queue, 'old')
  const take = await app.consume(queue, { from: 'timestamp' })
  await app.send(queue, 'new')
  app.observe('received', bodies(await take(2)))
}

export async function retry(app: App): Promise<void> {
  const queue = await app.topic()
  const group = app.name('billing')
  for (const body of ['a', 'b']) await app.send(queue, body)
  await failAll(app, queue, 2, () => queue.link)
  const dead = await app.receive(queue, 2, { group: app.name('audit'), topic: `%DLQ%${group}` })
  app.observe('dead letters', bodies(dead).sort())
}

/** Without a broker name, the client sends a message back to its store host. */
export async function failBacklog(app: App): Promise<void> {
  const queue = await app.queueOf(await app.operator('backlog'))
  await failAll(app, queue, 1, (storeHost) => app.connect(storeHost))
}

async function failAll(
  app: App,
  queue: Queue,
  count: number,
  linkTo: (storeHost: string) => Link,
): Promise<void> {
  const group = app.name('billing')
  const first = await app.consume(queue)
  const retries = await app.consume(queue, { topic: `%RETRY%${group}` })
  const attempts: string[] = []
  for (const take of [first, retries, retries]) {
    for (const { body, physicalOffset, properties, reconsumeTimes, storeHost } of await take(
      count,
    )) {
      attempts.push(`${body} ${reconsumeTimes}`)
      await linkTo(storeHost).call(RequestCode.CONSUMER_SEND_MSG_BACK, {
        group,
        offset: String(physicalOffset),
        delayLevel: 0,
        maxReconsumeTimes: 2,
        unitMode: '0',
        originMsgId: properties['UNIQ_KEY']!,
        originTopic: queue.topic,
      })
    }
  }
  app.observe('attempts', attempts.sort())
}
