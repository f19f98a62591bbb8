import {
  AckMessageRequestHeader,
  type BatchAck,
  BatchAckMessageRequestBody,
  ChangeInvisibleTimeRequestHeader,
  ChangeInvisibleTimeResponseHeader,
  ConsumeInitMode,
  encodeBody,
  encodeHeader,
  formatPopExtraInfo,
  NotificationRequestHeader,
  PopMessageRequestHeader,
  PopMessageResponseHeader,
  PopTopicKind,
  popTopicKindOf,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import type { Response } from '@apogee/remoting'
import { ErrorCode, RocketMQError } from '../../api/errors.ts'
import type { MessageQueue, ReceivedMessage } from '../../api/message.ts'
import { MASTER_ID } from '../../core/pull-source.ts'
import type { Client } from '../../remote/contract.ts'
import { errorOfResponse } from '../../remote/errors.ts'
import { forBroker } from '../../remote/named-broker.ts'
import { headerOf, malformed } from '../broker-requests.ts'
import type { StartFrom } from '../offsets/start-offset.ts'
import type { Subscribed } from '../subscription-table.ts'
import type { PopAnswer, PopPoint, Popped } from './pop-answer.ts'

/** Largest number of messages that a broker gives with one answer. Apache's brokers refuse to give more. */
export const POP_BATCH_MAX = 32
/** Time that a broker has for its answer, beyond the time for which it may wait for messages. */
const ANSWER_MS = 10_000
/**
 * Invisible time of messages that this member gives back without having handled them. It is short, so that another
 * member gets them soon.
 */
export const GIVE_BACK_MS = 1_000
/** The queue id that stands for all queues of a broker, and the retry topics of the group. */
export const ANY_QUEUE = -1

interface PopCall {
  /** The topic and the broker. */
  readonly place: MessageQueue
  readonly subscription: Pick<Subscribed, 'data'>
  readonly max: number
  readonly invisibleMs: number
  /** How long the broker may wait for messages. */
  readonly pollMs: number
  readonly from: StartFrom
  /** Null in concurrent consumption. A repeated request with the same id gets the same messages again. */
  readonly attemptId: string | null
}

interface Answer {
  readonly address: string
  readonly response: Response
}

/** The requests of POP consumption. They go to masters, and reject with the same errors as `Remote`. */
export class PopCalls {
  private readonly client: Client
  private readonly group: string
  /** Brokers that do not know BATCH_ACK_MESSAGE, which is younger than the other requests. */
  private readonly singleAckers = new Set<string>()

  constructor(client: Client, group: string) {
    this.client = client
    this.group = group
  }

  /** Asks a broker for messages with POP_MESSAGE (200050). Returns null when it has none. */
  async pop(call: PopCall): Promise<PopAnswer | null> {
    const { attemptId, place, subscription } = call
    const header = {
      consumerGroup: this.group,
      topic: place.topic,
      queueId: ANY_QUEUE,
      maxMsgNums: call.max,
      invisibleTime: call.invisibleMs,
      // Clocks have fractions of a ms, and headers have none.
      pollTime: Math.ceil(call.pollMs),
      // The broker takes its own time in place of 0. With ours, it would refuse clients whose clock is slow.
      bornTime: 0,
      initMode: call.from === 'first' ? ConsumeInitMode.MIN : ConsumeInitMode.MAX,
      expType: subscription.data.expressionType,
      exp: subscription.data.subString,
      order: attemptId !== null,
      attemptId,
    }
    const code = RequestCode.POP_MESSAGE
    const fields = encodeHeader(PopMessageRequestHeader, header)
    const { address, response } = await this.ask(place.brokerName, code, fields, call.pollMs)
    switch (response.code) {
      case ResponseCode.SUCCESS:
        return popAnswer(address, response)
      case ResponseCode.PULL_NOT_FOUND:
      case ResponseCode.POLLING_TIMEOUT:
      case ResponseCode.POLLING_FULL:
        return null
      default:
        throw refusal(code, response, place.brokerName, address)
    }
  }

  /** Resolves when a broker has messages for the group, or after `pollMs`, with NOTIFICATION (200054). */
  async whenArrived(
    place: MessageQueue,
    subscription: Pick<Subscribed, 'data'>,
    pollMs: number,
  ): Promise<void> {
    const code = RequestCode.NOTIFICATION
    const fields = encodeHeader(NotificationRequestHeader, {
      consumerGroup: this.group,
      topic: place.topic,
      queueId: ANY_QUEUE,
      pollTime: Math.ceil(pollMs),
      bornTime: 0,
      expType: subscription.data.expressionType,
      exp: subscription.data.subString,
    })
    await this.demand(place.brokerName, code, fields, pollMs)
  }

  /**
   * Acknowledges messages of one broker with BATCH_ACK_MESSAGE (200151), or one by one when the broker does not know
   * this request or there is only one message.
   */
  async ack(brokerName: string, consumed: readonly Popped[]): Promise<void> {
    const hasEntries = consumed.some(({ batch }) => batch !== null)
    const messages = hasEntries ? await withCompleteBatches(consumed) : consumed
    if (messages.length === 0) return
    if (messages.length === 1 || this.singleAckers.has(brokerName)) {
      await Promise.all(messages.map((message) => this.ackOne(message)))
      return
    }
    const code = RequestCode.BATCH_ACK_MESSAGE
    const body = encodeBody(BatchAckMessageRequestBody, {
      brokerName,
      acks: batchAcks(this.group, messages),
    })
    const { address, response } = await this.ask(brokerName, code, new Map(), 0, body)
    if (response.code === ResponseCode.REQUEST_CODE_NOT_SUPPORTED) {
      this.singleAckers.add(brokerName)
      await this.ack(brokerName, messages)
    } else if (response.code !== ResponseCode.SUCCESS) {
      throw refusal(code, response, brokerName, address)
    }
  }

  /**
   * Makes a message visible after `invisibleMs` from now on, with CHANGE_MESSAGE_INVISIBLETIME (200053). The message
   * gets the new check point. With `suspend`, its next delivery does not count as a retry; Apache's brokers before 5.5
   * count it all the same. With `failed`, Apogee's brokers count the message as one that waits for its retry.
   */
  async changeInvisibleTime(
    message: Popped,
    invisibleMs: number,
    { failed = false, suspend = false }: { failed?: boolean; suspend?: boolean } = {},
  ): Promise<void> {
    const { batch, queueOffset, point } = message
    if (batch !== null) {
      const send = (): Promise<void> =>
        this.changeInvisibleTime(batch, invisibleMs, { failed, suspend })
      await batch.change(invisibleMs, send)
      return
    }
    const { brokerName } = point.queue
    const code = RequestCode.CHANGE_MESSAGE_INVISIBLETIME
    // Not every broker accepts 0.
    const invisibleTime = Math.max(1, invisibleMs)
    const header = { ...this.receiptOf(message), invisibleTime, suspend, failed: failed || null }
    const fields = encodeHeader(ChangeInvisibleTimeRequestHeader, header)
    const { address, response } = await this.demand(brokerName, code, fields)
    const changed = headerOf(address, response, ChangeInvisibleTimeResponseHeader)
    message.point = { queue: point.queue, startOffset: queueOffset, ...changed }
    message.hiddenUntilMs = this.client.env.clock.monotonicMs() + invisibleMs
  }

  /** Like `changeInvisibleTime`, but never rejects. After a failure, the message comes again when its old time is over. */
  async hide(
    message: Popped & Pick<ReceivedMessage, 'messageId' | 'queue'>,
    invisibleMs: number,
    suspend = false,
  ): Promise<void> {
    try {
      await this.changeInvisibleTime(message, invisibleMs, { suspend })
    } catch (err) {
      const { messageId, queue } = message
      const { client, group } = this
      client.log.debug({ event: 'invisible_time_kept', group, messageId, queue, err })
    }
  }

  private async ackOne(message: Popped): Promise<void> {
    const { brokerName } = message.point.queue
    const code = RequestCode.ACK_MESSAGE
    const fields = encodeHeader(AckMessageRequestHeader, this.receiptOf(message))
    await this.demand(brokerName, code, fields)
  }

  private receiptOf({ point, queueOffset }: Popped): AckMessageRequestHeader {
    const { brokerName, queueId, topic } = point.queue
    const kind = popTopicKindOf(topic)
    return {
      consumerGroup: this.group,
      topic,
      queueId,
      extraInfo: formatPopExtraInfo({ ...point, kind, brokerName, queueId, queueOffset }),
      offset: queueOffset,
    }
  }

  /** Sends a request, and rejects unless its answer is SUCCESS. */
  private async demand(
    brokerName: string,
    code: number,
    fields: ReturnType<typeof encodeHeader>,
    pollMs = 0,
  ): Promise<Answer> {
    const answer = await this.ask(brokerName, code, fields, pollMs)
    const { address, response } = answer
    if (response.code === ResponseCode.SUCCESS) return answer
    throw refusal(code, response, brokerName, address)
  }

  private async ask(
    brokerName: string,
    code: number,
    fields: ReturnType<typeof encodeHeader>,
    pollMs: number,
    body?: Buffer,
  ): Promise<Answer> {
    const { remote, requestTimeoutMs, routes } = this.client
    const address = routes.brokerAddress(brokerName, MASTER_ID)
    if (address === null) {
      const details = { broker: brokerName, retriable: true }
      const text = `no route to the master of ${brokerName}`
      throw new RocketMQError(ErrorCode.BROKER_UNREACHABLE, text, details)
    }
    const request = { code, fields: forBroker(brokerName, fields), ...(body && { body }) }
    const timeoutMs = pollMs === 0 ? requestTimeoutMs : pollMs + ANSWER_MS
    return { address, response: await remote.invoke(address, request, timeoutMs) }
  }
}

/** Replaces the entries of inner batches with the batches whose last entries are among them. */
async function withCompleteBatches(consumed: readonly Popped[]): Promise<Popped[]> {
  const messages = new Set<Popped>()
  for (const message of consumed) {
    const { batch } = message
    if (batch === null) messages.add(message)
    else if (await batch.acknowledge(message)) messages.add(batch)
  }
  return [...messages]
}

/** Makes the error for a refusal. A broker without POP gets a text that says what to do. */
function refusal(
  code: number,
  response: Response,
  brokerName: string,
  address: string,
): RocketMQError {
  if (response.code !== ResponseCode.REQUEST_CODE_NOT_SUPPORTED) {
    return errorOfResponse(code, response, address)
  }
  const text = `${brokerName} (${address}) does not support POP consumption, which requires RocketMQ 5.0 or later. Upgrade the broker, or use a consumer without \`mode: 'pop'\`.`
  const details = { responseCode: response.code, broker: brokerName }
  return new RocketMQError(ErrorCode.POP_NOT_SUPPORTED, text, details)
}

function popAnswer(address: string, response: Response): PopAnswer {
  const header = headerOf(address, response, PopMessageResponseHeader)
  return {
    header,
    startOffsets: countsOf(address, header.startOffsetInfo),
    orderCounts: countsOf(address, header.orderCountInfo),
    body: response.body,
  }
}

/** Reads `kind key value;…`. The keys of the result are `kind@key`. */
function countsOf(address: string, text: string | null): Map<string, number> {
  const counts = new Map<string, number>()
  if (text === null || text === '') return counts
  for (const part of text.split(';')) {
    const [kind, key, value] = part.split(' ')
    if (value === undefined || !Number.isSafeInteger(Number(value))) {
      throw malformed(address, `${JSON.stringify(part.slice(0, 80))} is not a valid queue offset`)
    }
    counts.set(`${kind}@${key}`, Number(value))
  }
  return counts
}

/** Groups messages by their check points, as the body of BATCH_ACK_MESSAGE has them. */
function batchAcks(group: string, messages: readonly Popped[]): BatchAck[] {
  const acks = new Map<PopPoint, BatchAck>()
  for (const { point, queueOffset } of messages) {
    let ack = acks.get(point)
    if (ack === undefined) {
      const { invisibleTime, popTime, queue, reviveQid, startOffset } = point
      ack = {
        c: group,
        // The stored topic is named as it is, so that it needs no mark of a retry topic.
        t: queue.topic,
        r: PopTopicKind.NORMAL,
        so: startOffset,
        q: queue.queueId,
        rq: reviveQid,
        pt: popTime,
        it: invisibleTime,
        b: [],
      }
      acks.set(point, ack)
    }
    ack.b.push(queueOffset - ack.so)
  }
  return [...acks.values()]
}
