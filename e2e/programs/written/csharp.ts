// The requests of NewLife.RocketMQ 3.1. It capitalizes the keys of JSON bodies, and gives its messages no unique key.
import { ok } from 'node:assert/strict'
import { RequestCode } from '@apogee/protocol'
import type { Frame } from '../../harness/frames.ts'
import type { Fields } from '../../harness/raw-client.ts'
import { App, type Queue, type Reader } from './app.ts'
import { type Link, type Message, propertiesText, sendBody } from './wire.ts'

/** A .NET timestamp, in units of 100 ns. */
const TICKS = 639e15

export class Client extends App {
  readonly hasSql = true

  async sendAll(
    { brokerName, link, topic }: Queue,
    messages: readonly Message[],
  ): Promise<Frame & { id: string }> {
    const isBatch = messages.length > 1
    const { properties } = messages[0]!
    const target = { a: this.name('producer'), b: topic, c: 'TBW102', d: 4, e: 0, n: brokerName }
    const flags = { f: 'TRAN_MSG' in properties ? 4 : 0, h: 0, j: 0, k: false, l: 0, m: isBatch }
    const fields = { ...target, ...flags, g: Date.now(), i: propertiesText(properties) }
    const code = isBatch ? RequestCode.SEND_BATCH_MESSAGE : RequestCode.SEND_MESSAGE_V2
    const response = await link.call(code, fields, sendBody(messages))
    return { ...response, id: response.fields['msgId']! }
  }

  /** The client takes the log offset from a response field that no broker sends. */
  endTransaction(
    queue: Queue,
    { fields, id }: Frame & { id: string },
    outcome: number,
  ): Promise<Frame> {
    const half = { commitLogOffset: 0, tranStateTableOffset: fields['queueOffset']!, msgId: id }
    const transactionId = fields['transactionId'] ?? ''
    return this.answerCheck(queue, { ...half, transactionId, fromTransactionCheck: false }, outcome)
  }

  answerCheck({ link }: Queue, half: Fields, outcome: number): Promise<Frame> {
    const decision = { producerGroup: this.name('producer'), commitOrRollback: outcome }
    return link.call(RequestCode.END_TRANSACTION, {
      ...decision,
      fromTransactionCheck: true,
      ...half,
    })
  }

  heartbeat(link: Link, reader?: Reader): Promise<Frame> {
    const body = {
      ClientID: this.id,
      ConsumerDataSet: reader === undefined ? [] : [consumerOf(reader)],
      ProducerDataSet: [
        { GroupName: reader === undefined ? this.name('producer') : 'CLIENT_INNER_PRODUCER' },
      ],
    }
    return link.call(RequestCode.HEART_BEAT, {}, JSON.stringify(body))
  }

  protected header(code: number, opaque: number, fields: Fields): string {
    const extFields = Object.fromEntries(
      Object.entries(fields).map(([name, value]) => [name, String(value)]),
    )
    return JSON.stringify({
      code,
      extFields,
      language: 'DOTNET',
      opaque,
      serializeTypeCurrentRPC: 'JSON',
      version: 407,
    })
  }

  /** The client splits the statistics at their braces, so a key and its value must each be a flat object. */
  protected async startOffset({ group, link, topic }: Reader): Promise<number> {
    const queue = { consumerGroup: group, topic, queueId: 0 }
    const { body } = await link.call(RequestCode.GET_CONSUME_STATS, { consumerGroup: group, topic })
    const row = /^\{[^{}]*\{\{[^{}]*\}:(\{[^{}]*\})\}[^{}]*\}$/.exec(String(body))
    ok(row !== null, String(body))
    const { consumerOffset } = JSON.parse(row[1]!) as { consumerOffset: number }
    if (consumerOffset > 0) return consumerOffset
    const commitOffset = Number(
      (await link.call(RequestCode.GET_MIN_OFFSET, queue)).fields['offset'],
    )
    await link.call(RequestCode.UPDATE_CONSUMER_OFFSET, { ...queue, commitOffset })
    return commitOffset
  }

  protected pull(
    { expression, expressionType, group, link, topic }: Reader,
    offset: number,
  ): Promise<Frame> {
    return link.call(RequestCode.PULL_MESSAGE, {
      consumerGroup: group,
      topic,
      queueId: 0,
      queueOffset: offset,
      commitOffset: 0,
      maxMsgNums: 32,
      sysFlag: 6,
      subscription: expression,
      expressionType,
      subVersion: Date.now(),
      suspendTimeoutMillis: 15_000,
    })
  }
}

/** Only pulls contain the filter. */
function consumerOf({ group, topic }: Reader): object {
  return {
    ConsumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
    ConsumeType: 'CONSUME_PASSIVELY',
    GroupName: group,
    MessageModel: 'CLUSTERING',
    SubscriptionDataSet: [
      { Topic: topic, ExpressionType: 'TAG', SubString: '*', SubVersion: TICKS },
    ],
  }
}

/** The client repeats a failed message itself, and connects only to the brokers in its route. */
export async function failBacklog(app: App): Promise<void> {
  const received = await app.receive(await app.queueOf(await app.operator('backlog')), 1)
  app.observe(
    'attempts',
    received.map(({ body, reconsumeTimes }) => `${body} ${reconsumeTimes}`),
  )
}
