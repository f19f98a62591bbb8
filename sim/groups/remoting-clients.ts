import { isMalformed, silentLogger } from '@apogee/base'
import { Breach } from '@apogee/base/testing/breach'
import {
  ackHeader,
  messagesOf,
  popFields,
  poppedFrom,
  pullRequest,
  sendRequest,
} from '@apogee/broker/testing'
import type { Env } from '@apogee/env'
import {
  AckMessageRequestHeader,
  buildSubscription,
  ChangeInvisibleTimeRequestHeader,
  ConsumerSendMsgBackRequestHeader,
  encodeBody,
  encodeHeader,
  formatPopExtraInfo,
  formatProperties,
  HeartbeatData,
  MessageConst,
  type MessageExt,
  parsePopExtraInfo,
  QueryConsumerOffsetRequestHeader,
  RequestCode,
  ResponseCode,
  retryTopicOf,
  type SubscriptionData,
  UpdateConsumerOffsetRequestHeader,
} from '@apogee/protocol'
import { type ClientRequest, RemotingClient, type Response } from '@apogee/remoting'
import { type Delivery, idOf, isOfRetry, nameOf, type Poll, type Receipts } from './delivery.ts'
import type { Message } from './model/terms.ts'

const TIMEOUT_MS = 5000
const TO_DEAD_LETTERS = -1
const { SUCCESS } = ResponseCode

/** The offset up to which a consumer has pulled a queue. */
export interface Progress {
  readonly brokerName: string
  readonly consumerGroup: string
  readonly topic: string
  readonly queueId: number
  readonly commitOffset: number
}

/** Sends the requests that Java's consumers send, by pull and by POP, one at a time. */
export class RemotingClients implements Receipts {
  private readonly client: RemotingClient
  private readonly env: Env
  private readonly addressOf: (brokerName: string) => string

  constructor(env: Env, addressOf: (brokerName: string) => string) {
    this.env = env
    this.addressOf = addressOf
    this.client = new RemotingClient({}, { env, log: silentLogger })
  }

  async sendDelayed(brokerName: string, message: Message, level: number): Promise<void> {
    const properties = formatProperties([
      [MessageConst.TAGS, message.tag],
      [MessageConst.KEYS, nameOf(message)],
      [MessageConst.UNIQ_KEY, `ID${message.id}`],
      [MessageConst.DELAY_TIME_LEVEL, String(level)],
    ])
    const request = sendRequest({ topic: message.topic, properties }, nameOf(message))
    expect(await this.ask(brokerName, request), `the send of m${message.id}`)
  }

  /** Registers a consumer. Also one that receives by POP subscribes to the retry topic of its group. */
  async heartbeat(
    { brokerName, group, tag }: Omit<Poll, 'topic'>,
    topics: readonly string[],
  ): Promise<void> {
    const version = this.env.clock.wallMs()
    const subscriptionDataSet = [
      ...topics.map((topic) => buildSubscription(topic, tag, 'TAG', version)),
      buildSubscription(retryTopicOf(group), '*', 'TAG', version),
    ] as SubscriptionData[]
    const consumer = {
      groupName: group,
      consumeType: 'CONSUME_PASSIVELY',
      messageModel: 'CLUSTERING',
      consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
      unitMode: false,
      subscriptionDataSet,
    } as const
    const client = { clientID: 'consumer', heartbeatFingerprint: 0, withoutSub: false }
    const body = encodeBody(HeartbeatData, {
      ...client,
      producerDataSet: [],
      consumerDataSet: [consumer],
    })
    expect(await this.ask(brokerName, { code: RequestCode.HEART_BEAT, body }), 'a heartbeat')
  }

  /** Pulls a queue from the committed offset to its end, and commits nothing. */
  async pull(poll: Poll, queueId: number): Promise<{ deliveries: Delivery[]; progress: Progress }> {
    const { batch: maxMsgNums, brokerName, group: consumerGroup, tag: subscription, topic } = poll
    const queue = { consumerGroup, topic, queueId }
    const fields = encodeHeader(QueryConsumerOffsetRequestHeader, queue)
    const known = await this.ask(brokerName, { code: RequestCode.QUERY_CONSUMER_OFFSET, fields })
    let queueOffset = Number(known.fields.get('offset') ?? 0)
    const deliveries: Delivery[] = []
    for (;;) {
      const subVersion = this.env.clock.wallMs()
      const answer = await this.ask(
        brokerName,
        pullRequest({ ...queue, queueOffset, maxMsgNums, subscription, subVersion }),
      )
      const { PULL_NOT_FOUND, PULL_OFFSET_MOVED, PULL_RETRY_IMMEDIATELY } = ResponseCode
      expect(
        answer,
        `a pull of ${topic} by ${consumerGroup}`,
        PULL_NOT_FOUND,
        PULL_OFFSET_MOVED,
        PULL_RETRY_IMMEDIATELY,
      )
      for (const message of answer.code === SUCCESS ? messagesOf(answer) : []) {
        const isRetry = topic === retryTopicOf(consumerGroup)
        const shown = isRetry ? (message.properties.get(MessageConst.RETRY_TOPIC) ?? topic) : topic
        deliveries.push({ ...deliveryOf(poll, message), way: 'pull', isRetry, topic: shown })
      }
      queueOffset = Number(answer.fields.get('nextBeginOffset'))
      if (answer.code === PULL_NOT_FOUND) break
    }
    return { deliveries, progress: { brokerName, ...queue, commitOffset: queueOffset } }
  }

  commit({ brokerName, ...header }: Progress): Promise<boolean> {
    const fields = encodeHeader(UpdateConsumerOffsetRequestHeader, header)
    return this.succeeds(brokerName, { code: RequestCode.UPDATE_CONSUMER_OFFSET, fields })
  }

  sendBack(
    { brokerName, group, record }: Delivery,
    delayLevel: number = TO_DEAD_LETTERS,
  ): Promise<boolean> {
    const fields = encodeHeader(ConsumerSendMsgBackRequestHeader, {
      offset: record!.physicalOffset,
      group,
      delayLevel,
    })
    return this.succeeds(brokerName, { code: RequestCode.CONSUMER_SEND_MSG_BACK, fields })
  }

  async receive(poll: Poll): Promise<Delivery[]> {
    const { batch, brokerName, group, invisibleMs, isFifo, tag, topic } = poll
    const fields = popFields({
      consumerGroup: group,
      topic,
      maxMsgNums: batch,
      invisibleTime: invisibleMs,
      bornTime: this.env.clock.wallMs(),
      expType: 'TAG',
      exp: tag,
      order: isFifo,
    })
    const answer = await this.ask(brokerName, { code: RequestCode.POP_MESSAGE, fields })
    expect(answer, `a receive of ${group} from ${topic}`, ResponseCode.POLLING_TIMEOUT)
    return poppedFrom(answer, topic, brokerName).map(({ extraInfo, message, times }) => ({
      ...deliveryOf(poll, message),
      handle: extraInfo,
      isRetry: isOfRetry(extraInfo),
      // The attempts of messages in order are not in their records.
      failures: isFifo ? null : times,
    }))
  }

  ack(delivery: Delivery): Promise<boolean> {
    const fields = encodeHeader(AckMessageRequestHeader, receiptOf(delivery))
    return this.succeeds(delivery.brokerName, { code: RequestCode.ACK_MESSAGE, fields })
  }

  async hide(delivery: Delivery, invisibleTime: number): Promise<boolean> {
    const fields = encodeHeader(ChangeInvisibleTimeRequestHeader, {
      ...receiptOf(delivery),
      invisibleTime,
    })
    const answer = await this.ask(delivery.brokerName, {
      code: RequestCode.CHANGE_MESSAGE_INVISIBLETIME,
      fields,
    })
    const info = parsePopExtraInfo(delivery.handle)
    if (answer.code !== SUCCESS || isMalformed(info)) return false
    const numberOf = (name: string): number => Number(answer.fields.get(name))
    delivery.handle = formatPopExtraInfo({
      ...info,
      startOffset: info.queueOffset,
      popTime: numberOf('popTime'),
      invisibleTime: numberOf('invisibleTime'),
      reviveQid: numberOf('reviveQid'),
    })
    return true
  }

  async giveUp(delivery: Delivery): Promise<boolean> {
    return (await this.sendBack(delivery)) && (await this.ack(delivery))
  }

  private async succeeds(brokerName: string, request: ClientRequest): Promise<boolean> {
    return (await this.ask(brokerName, request)).code === SUCCESS
  }

  private ask(brokerName: string, request: ClientRequest): Promise<Response> {
    return this.client.invoke(this.addressOf(brokerName), request, TIMEOUT_MS)
  }
}

function expect({ code, remark }: Response, what: string, ...others: number[]): void {
  if (code !== SUCCESS && !others.includes(code))
    throw new Breach(`refused: ${what}: ${code} ${remark}`)
}

function deliveryOf({ brokerName, group, topic }: Poll, message: MessageExt): Delivery {
  const { body, reconsumeTimes: failures } = message
  return {
    way: 'pop',
    id: idOf(Buffer.from(body).toString()),
    group,
    topic,
    brokerName,
    failures,
    isRetry: false,
    messageId: '',
    handle: '',
    record: message,
  }
}

function receiptOf({ group, handle, record }: Delivery): AckMessageRequestHeader {
  return ackHeader({ extraInfo: handle, message: record!, text: '', times: 0 }, group)
}
