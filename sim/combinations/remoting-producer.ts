// Sends the requests of Apache's Java and Go producers on their default settings.
import { deflateSync } from 'node:zlib'
import { isMalformed } from '@apogee/base'
import { Breach } from '@apogee/base/testing/breach'
import { sendRequest } from '@apogee/broker/testing'
import {
  CheckTransactionStateRequestHeader,
  CompressionType,
  decodeRecord,
  encodeBatch,
  formatProperties,
  MessageSysFlag,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import { handler, type Response, success } from '@apogee/remoting'
import type {
  ClientProcess,
  MessageObject,
  Producer,
  ProducerSettings,
  SendCall,
} from './client-process.ts'
import { DELAY_LEVEL, DELAY_MS } from './dimensions.ts'
import { type Language, Link, requestOf } from './link.ts'
import { PROPERTIES_MAX } from './padding.ts'

const COMPRESSED_BYTES = 4096
const DECISIONS = {
  commit: MessageSysFlag.TRANSACTION_COMMIT,
  rollback: MessageSysFlag.TRANSACTION_ROLLBACK,
  unknown: 0,
} as const

export class RemotingProducer implements Producer {
  private readonly link: Link
  private readonly settings: ProducerSettings
  private started: Promise<void> | null = null
  private ids = 0

  constructor(process: ClientProcess, language: Language, settings: ProducerSettings) {
    this.settings = settings
    this.link = new Link(process, language, { producerDataSet: [{ groupName: settings.group }] })
    this.answerCheckBacks()
  }

  async send(messages: readonly MessageObject[], call: SendCall): Promise<string | undefined> {
    const { link } = this
    this.started ??= link.start()
    await this.started
    const last = messages.at(-1)!
    const { properties } = last
    if (call.delay === 'level') properties.set('DELAY', String(DELAY_LEVEL))
    if (call.delay === 'seconds') properties.set('TIMER_DELAY_SEC', String(DELAY_MS / 1000))
    if (call.delay === 'time')
      properties.set('TIMER_DELIVER_MS', String(link.process.nowMs + DELAY_MS))
    if (call.isOrdered === true && link.language === 'go') properties.set('SHARDING_KEY', 'key')
    if (messages.length > 1) return await this.sendBatch(messages)
    if (call.decision !== undefined) {
      if (link.language === 'java') properties.delete('DELAY')
      properties.set('TRAN_MSG', 'true').set('PGROUP', this.settings.group)
    }
    if (!properties.has('UNIQ_KEY')) properties.set('UNIQ_KEY', this.nextId())
    const response = await sendOne(link, this.settings.group, last)
    if (call.decision !== undefined && response.code === ResponseCode.SUCCESS)
      this.endTransaction(last, response, DECISIONS[call.decision])
    return refusalOf(response)
  }

  /** Java gives an ID to each entry and to the batch, and Go to neither. */
  private async sendBatch(messages: readonly MessageObject[]): Promise<string | undefined> {
    const isJava = this.link.language === 'java'
    if (isJava) for (const { properties } of messages) properties.set('UNIQ_KEY', this.nextId())
    if (Buffer.byteLength(formatProperties(messages.at(-1)!.properties)) > PROPERTIES_MAX)
      return 'the properties do not fit into a batch entry'
    const { queueId, topic } = messages[0]!
    const own = isJava ? Object.entries({ UNIQ_KEY: this.nextId(), WAIT: 'true' }) : []
    const header = { ...headerOf(this.link, this.settings.group), topic, queueId, batch: true }
    const body = encodeBatch(messages.map((message) => ({ ...message, flag: 0 })))
    const properties = formatProperties(own)
    const request = sendRequest({ ...header, properties }, body, RequestCode.SEND_BATCH_MESSAGE)
    return refusalOf(await this.link.ask(request))
  }

  private endTransaction(message: MessageObject, { fields }: Response, decision: number): void {
    const transactionId = fields.get('transactionId')
    // The next attempt with this object carries the property.
    if (transactionId !== undefined) message.properties.set('__transactionId__', transactionId)
    this.link.oneway(
      requestOf(RequestCode.END_TRANSACTION, {
        topic: this.link.language === 'java' ? message.topic : undefined,
        producerGroup: this.settings.group,
        tranStateTableOffset: fields.get('queueOffset'),
        commitLogOffset: Number.parseInt(fields.get('msgId')!.slice(-16), 16),
        commitOrRollback: decision,
        fromTransactionCheck: false,
        msgId: message.properties.get('UNIQ_KEY'),
        transactionId,
      }),
    )
  }

  private answerCheckBacks(): void {
    const { link } = this
    const { checkBack, group } = this.settings
    const check = handler({
      code: RequestCode.CHECK_TRANSACTION_STATE,
      lane: 'send',
      header: CheckTransactionStateRequestHeader,
      handle({ body, header }) {
        const half = decodeRecord(body)
        if (isMalformed(half)) link.process.owner!.fail(new Breach(`malformed: ${half.detail}`))
        else if (checkBack !== undefined && half.properties.get('PGROUP') === group) {
          const end = {
            topic: link.language === 'java' ? header.topic : undefined,
            producerGroup: group,
            tranStateTableOffset: header.tranStateTableOffset,
            commitLogOffset: header.commitLogOffset,
            commitOrRollback: DECISIONS[checkBack],
            fromTransactionCheck: true,
            msgId: half.properties.get('UNIQ_KEY'),
            transactionId: header.transactionId,
          }
          link.oneway(requestOf(RequestCode.END_TRANSACTION, end))
        }
        return success()
      },
    })
    link.registry.add(check)
  }

  private nextId(): string {
    const host = Buffer.from(this.link.process.address.split('.').map(Number)).toString('hex')
    return `${host}${String(++this.ids).padStart(24, '0')}`.toUpperCase()
  }
}

/** Both clients derive the flags from the body and the properties, whichever method the application has called. */
function sendOne(
  link: Link,
  group: string,
  { body, properties, queueId, topic }: MessageObject,
  retry: { reconsumeTimes?: number; maxReconsumeTimes?: number } = {},
): Promise<Response> {
  const isJava = link.language === 'java'
  // Go's fallback builds its request itself, without compression.
  const compresses = body.length >= COMPRESSED_BYTES && (isJava || !('reconsumeTimes' in retry))
  let sysFlag = properties.get('TRAN_MSG') === 'true' ? MessageSysFlag.TRANSACTION_PREPARED : 0
  if (compresses) sysFlag |= MessageSysFlag.COMPRESSED | (isJava ? CompressionType.ZLIB << 8 : 0)
  const header = { ...headerOf(link, group), topic, queueId, sysFlag, ...retry }
  return link.ask(
    sendRequest(
      { ...header, properties: formatProperties(properties) },
      compresses ? deflateSync(body, { level: 5 }) : body,
      isJava ? RequestCode.SEND_MESSAGE_V2 : RequestCode.SEND_MESSAGE,
    ),
  )
}

/** A message as a consumer has received it. */
export interface Received extends MessageObject {
  readonly id: string
  reconsumeTimes: number
}

/** Publishes a failed message to the group's retry topic, as the clients do instead of CONSUMER_SEND_MSG_BACK. */
export function sendToRetryTopic(
  link: Link,
  group: string,
  { body, id, properties, reconsumeTimes, topic }: Received,
  maxReconsumeTimes: number,
): Promise<Response> {
  const copy = new Map(properties)
  if (!copy.has('ORIGIN_MESSAGE_ID')) copy.set('ORIGIN_MESSAGE_ID', id)
  copy.set('RETRY_TOPIC', topic).set('DELAY', String(3 + reconsumeTimes))
  copy.delete('TRAN_MSG')
  if (link.language === 'java') {
    // Java moves these two into the header.
    copy.delete('RECONSUME_TIME')
    copy.delete('MAX_RECONSUME_TIMES')
    if (!copy.has('UNIQ_KEY')) copy.set('UNIQ_KEY', id)
  }
  const retry = { topic: `%RETRY%${group}`, queueId: 0, body, properties: copy }
  const counts = { reconsumeTimes: reconsumeTimes + 1, maxReconsumeTimes }
  return sendOne(link, 'CLIENT_INNER_PRODUCER', retry, counts)
}

function headerOf({ language, process }: Link, producerGroup: string) {
  const ofGo = language === 'go' && { maxReconsumeTimes: 0 }
  return { producerGroup, bornTimestamp: process.nowMs, ...ofGo }
}

function refusalOf({ code, remark }: Response): string | undefined {
  if (code === ResponseCode.SUCCESS) return undefined
  if (code === ResponseCode.MESSAGE_ILLEGAL) return remark ?? 'MESSAGE_ILLEGAL'
  throw new Breach(`refused: a send failed with the code ${code}: ${remark}`)
}
