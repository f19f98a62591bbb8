// Fills a store with every kind of message and table entry, and records them in the ledger.
import { Breach } from '@apogee/base/testing/breach'
import {
  ackHeader,
  credentialsFor,
  type Popped,
  popFields,
  poppedFrom,
  sendRequest,
  topicRequest,
} from '@apogee/broker/testing'
import {
  defaultGroup,
  encodeBody,
  formatProperties,
  MessageSysFlag,
  RequestCode,
  ResponseCode,
  SubscriptionGroupConfig,
} from '@apogee/protocol'
import type { ClientRequest } from '@apogee/remoting'
import { requestOf } from '../combinations/link.ts'
import { contentOf, groupOf, isDirect, type Ledger, type Sent, type Stream } from './ledger.ts'
import { type Session, USER } from './session.ts'
import type { Member } from './site.ts'

export const TAGS = ['red', 'blue'] as const
export const PRODUCER_GROUP = 'producers'
/** The group that commits an offset in every plain topic. */
export const COMMITTER = 'committer'
export const DELETED_TOPIC = 'deleted'
/** A plain topic whose large messages spread the others over several log files. */
export const FILLER: Stream = { topic: 'filler', kind: 'plain' }

const ROUNDS = 5
/** The bodies are zeros, so that damage which is weighted to bytes in use mostly hits other records. */
const FILLER_BYTES = 15_000
const DAY_MS = 86_400_000

/** Returns the value of messageDelayLevel for messages that wait for `waitMs`. */
export function delayLevels(waitMs: number): string {
  return `1s${` ${Math.ceil(waitMs / 1000)}s`.repeat(17)}`
}

export function endTransaction({ delivery, logOffset, name, queueOffset }: Sent): ClientRequest {
  const { TRANSACTION_COMMIT, TRANSACTION_ROLLBACK } = MessageSysFlag
  return requestOf(RequestCode.END_TRANSACTION, {
    producerGroup: PRODUCER_GROUP,
    tranStateTableOffset: queueOffset,
    commitLogOffset: logOffset,
    commitOrRollback: delivery === 'required' ? TRANSACTION_COMMIT : TRANSACTION_ROLLBACK,
    fromTransactionCheck: false,
    msgId: name,
  })
}

export class Workload {
  private readonly session: Session
  private readonly ledger: Ledger
  private readonly master: Member

  constructor(session: Session, ledger: Ledger, master: Member) {
    this.session = session
    this.ledger = ledger
    this.master = master
  }

  /** Creates the tables and the first half of the messages. Its deferred messages wait for a second. */
  async begin(): Promise<void> {
    const { streams } = this.ledger
    await this.createTopic(DELETED_TOPIC)
    await Promise.all(streams.map(({ topic }) => this.createTopic(topic)))
    const readers = streams.filter(({ kind }) => kind === 'pop' || kind === 'retried')
    for (const group of [COMMITTER, ...readers.map(groupOf)]) await this.createGroup(group, 5)
    await this.setUser(RequestCode.AUTH_CREATE_USER, 'an-earlier-password')
    await this.sendPlain(1)
    await Promise.all(streams.map((stream) => this.sendDeferred(stream, 1000)))
  }

  /** Changes every table, and adds the other messages. Its deferred messages wait for `waitMs`. */
  async finish(waitMs: number): Promise<void> {
    const { sent, streams } = this.ledger
    await this.deleteTopic(DELETED_TOPIC)
    for (const { topic } of streams.filter(({ kind }) => kind === 'recreated')) {
      await this.deleteTopic(topic)
      await this.createTopic(topic)
      for (const message of sent) if (message.topic === topic) message.delivery = 'never'
    }
    await this.createGroup(COMMITTER, 7)
    await this.setUser(RequestCode.AUTH_UPDATE_USER, credentialsFor(USER).secretKey)
    const entry = { resource: `Topic:${FILLER.topic}`, actions: ['Sub'], decision: 'Allow' }
    const subject = `User:${USER}`
    const rules = { subject, policies: [{ policyType: 'Custom', entries: [entry] }] }
    await this.call({ ...requestOf(RequestCode.AUTH_CREATE_ACL, { subject }), body: json(rules) })
    await this.sendPlain(2)
    await Promise.all(streams.map((stream) => this.sendDeferred(stream, waitMs)))
  }

  /** Sends a message. Also returns whether an attempt has failed, which may have stored a duplicate. */
  async send(
    { topic }: Stream,
    system: Readonly<Record<string, string>> = {},
    bytes = 0,
  ): Promise<{ message: Sent; isRetried: boolean }> {
    const { ledger, master, session } = this
    const number = ledger.sent.filter((one) => one.topic === topic).length
    const name = `${topic}.${number}`
    const tag = TAGS[number % TAGS.length]!
    const body = Buffer.concat([Buffer.from(`${name} body`), Buffer.alloc(bytes)])
    const own = { UNIQ_KEY: name, TAGS: tag, KEYS: `key-of-${topic}`, amount: '100' }
    const properties = new Map(Object.entries({ ...own, ...system }))
    const fields = { flag: 1 + number, bornTimestamp: session.site.env.clock.wallMs() }
    const sysFlag = 'TRAN_MSG' in system ? MessageSysFlag.TRANSACTION_PREPARED : 0
    const header = { ...fields, topic, sysFlag, producerGroup: PRODUCER_GROUP }
    const request = sendRequest({ ...header, properties: formatProperties(properties) }, body)
    let isRetried = false
    const onRetry = (): void => {
      isRetried = true
    }
    const response = await session.ask(master, request, { onRetry })
    if (!response.fields.has('msgId'))
      throw new Breach(`the send of ${name} fails: ${response.code} ${response.remark}`)
    // The slave of a master that has just started may not be connected yet.
    if (response.code !== ResponseCode.SUCCESS) await session.untilReplicated()
    const message: Sent = {
      topic,
      name,
      tag,
      content: contentOf({ ...fields, body, properties }),
      delivery: 'required',
      queueOffset: Number(response.fields.get('queueOffset')),
      logOffset: Number.parseInt(response.fields.get('msgId')!.slice(-16), 16),
    }
    ledger.sent.push(message)
    return { message, isRetried }
  }

  private async sendPlain(commitOffset: number): Promise<void> {
    const direct = this.ledger.streams.filter(isDirect)
    for (let round = 0; round < ROUNDS; round++) {
      const bytesOf = ({ topic }: Stream): number => (topic === FILLER.topic ? FILLER_BYTES : 0)
      await Promise.all(direct.map((stream) => this.send(stream, {}, bytesOf(stream))))
    }
    const commit = ({ topic }: Stream): Promise<void> => {
      const header = { consumerGroup: COMMITTER, topic, queueId: 0, commitOffset }
      return this.call(requestOf(RequestCode.UPDATE_CONSUMER_OFFSET, header))
    }
    await Promise.all(direct.map(commit))
  }

  private async sendDeferred(stream: Stream, waitMs: number): Promise<void> {
    const send = async (system = {}): Promise<Sent> => (await this.send(stream, system)).message
    const delayLevel = waitMs > 1000 ? 2 : 1
    if (isDirect(stream)) return
    if (stream.kind === 'pop') return await this.leaveInFlight(stream, waitMs)
    if (stream.kind === 'transaction') return await this.sendTransactions(stream)
    for (let count = 0; count < 3; count++) {
      if (stream.kind === 'delayed') await send({ DELAY: String(delayLevel) })
      else if (stream.kind === 'timer') await send({ TIMER_DELAY_MS: String(waitMs) })
      else {
        const { logOffset: offset, name: originMsgId, topic: originTopic } = await send()
        const header = { group: groupOf(stream), offset, delayLevel, originMsgId, originTopic }
        await this.call(requestOf(RequestCode.CONSUMER_SEND_MSG_BACK, header))
      }
    }
    if (stream.kind === 'timer') (await send({ TIMER_DELAY_MS: String(DAY_MS) })).delivery = 'never'
  }

  /** Commits one, rolls back one, and leaves one of each to a check-back after the damage. */
  private async sendTransactions(stream: Stream): Promise<void> {
    for (const isEnded of [true, false]) {
      for (const delivery of ['never', 'required'] as const) {
        const { message } = await this.send(stream, { TRAN_MSG: 'true', PGROUP: PRODUCER_GROUP })
        message.delivery = delivery
        if (isEnded) await this.call(endTransaction(message))
      }
    }
  }

  /** Sends four messages, receives up to three, and acknowledges one of those. */
  private async leaveInFlight(stream: Stream, waitMs: number): Promise<void> {
    for (let count = 0; count < 4; count++) await this.send(stream)
    const { clock } = this.session.site.env
    const visibleMs = clock.monotonicMs() + waitMs
    const [first] = await this.pop(stream, 3, waitMs)
    if (first === undefined) throw new Breach(`POP returns no message of ${stream.topic}`)
    await this.acknowledge(stream, first)
    const content = contentOf(first.message)
    // On a busy machine, the acknowledgment can come too late.
    const delivery = clock.monotonicMs() < visibleMs ? 'never' : 'possible'
    this.ledger.sent.find((one) => one.content === content)!.delivery = delivery
  }

  async pop(stream: Stream, maxMsgNums: number, invisibleTime: number): Promise<Popped[]> {
    const { topic } = stream
    const bornTime = this.session.site.env.clock.wallMs()
    const header = { consumerGroup: groupOf(stream), topic, maxMsgNums, invisibleTime, bornTime }
    const request = { code: RequestCode.POP_MESSAGE, fields: popFields(header) }
    return poppedFrom(await this.session.ask(this.master, request), topic)
  }

  acknowledge(stream: Stream, popped: Popped): Promise<void> {
    return this.call(requestOf(RequestCode.ACK_MESSAGE, ackHeader(popped, groupOf(stream))))
  }

  private createTopic(topic: string): Promise<void> {
    const { code, fields } = topicRequest(topic, 1)
    return this.call({ code, fields: new Map(fields).set('attributes', '+max.send.tps=50000') })
  }

  private deleteTopic(topic: string): Promise<void> {
    return this.call(requestOf(RequestCode.DELETE_TOPIC_IN_BROKER, { topic }))
  }

  private createGroup(name: string, retryMaxTimes: number): Promise<void> {
    const body = encodeBody(SubscriptionGroupConfig, { ...defaultGroup(name), retryMaxTimes })
    return this.call({ code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
  }

  private setUser(code: number, password: string): Promise<void> {
    const body = json({ username: USER, password })
    return this.call({ ...requestOf(code, { username: USER }), body })
  }

  private async call(request: ClientRequest): Promise<void> {
    await this.session.call(this.master, request)
  }
}

function json(value: object): Buffer {
  return Buffer.from(JSON.stringify(value))
}
