import {
  encodeHeader,
  formatProperties,
  MessageConst,
  MessageSysFlag,
  propertiesKeptBy,
  RequestCode,
  retryTopicOf,
  SendMessageRequestHeaderV2,
  SystemTopic,
  withNamespace,
  withoutNamespace,
} from '@apogee/protocol'
import { ErrorCode, RocketMQError } from '../api/errors.ts'
import type { MessageQueue } from '../api/message.ts'
import { MASTER_ID } from '../core/pull-source.ts'
import type { PulledMessage } from '../core/pulled-message.ts'
import {
  deadLetterReasonOf,
  isLastFailure,
  maxReconsumeTimes,
  type RetryDelay,
  type RetryMessageFields,
  retryMessageFields,
  SEND_BACK_TIMEOUT_MS,
} from '../core/retry-policy.ts'
import type { SendBackContext } from '../observe/channels.ts'
import { BrokerRequests } from './broker-requests.ts'
import type { ConsumerContext } from './consumer-context.ts'

/** Producer group for messages that consumers send, as in Java. */
const INNER_PRODUCER_GROUP = 'CLIENT_INNER_PRODUCER'
/** Number of brokers to which an ordinary message to the retry topic is sent before giving up. */
const RETRY_TOPIC_ATTEMPTS = 3
const RETRY_TOPIC_QUEUES = 1
const KEPT_SYS_FLAGS = MessageSysFlag.COMPRESSED | MessageSysFlag.COMPRESSION_MASK

/**
 * Sends messages that could not be handled back to a broker, which delivers them again later or moves them to the dead
 * letters.
 */
export class SendBack<T> {
  protected readonly context: ConsumerContext<T>
  private readonly requests: BrokerRequests

  constructor(context: ConsumerContext<T>) {
    this.context = context
    this.requests = new BrokerRequests(context.client)
  }

  /**
   * Sends a message back. It asks the master that stores the message to do so (CONSUMER_SEND_MSG_BACK, 36). If that
   * fails, it sends a copy to the retry topic of the group, as an ordinary message to any broker. Resolves once a
   * broker has confirmed. Rejects when none did: the caller must then keep the message. `failure` is the handler's error.
   */
  send(message: PulledMessage<T>, delay: RetryDelay, failure?: unknown): Promise<void> {
    const { channels, group } = this.context
    if (!channels.ack.hasSubscribers) return this.sendUntraced(message, delay, failure)
    const { queue, queueOffset } = message
    const { delayLevel } = delay
    const context: SendBackContext = { group, queue, queueOffset, delayLevel }
    return channels.ack.tracePromise(() => this.sendUntraced(message, delay, failure), context)
  }

  protected async sendUntraced(
    message: PulledMessage<T>,
    delay: RetryDelay,
    failure?: unknown,
  ): Promise<void> {
    const { settings } = this.context
    const { delayLevel } = delay
    const maxTimes = maxReconsumeTimes(settings.maxRetries, settings.isOrdered)
    const isLast = isLastFailure(delay, message.reconsumeTimes, maxTimes)
    const reason = isLast ? deadLetterReasonOf(failure) : null
    // The broker finds a message by its physical offset, where it would find the whole batch of an entry.
    const isSentBack =
      !message.isBatchEntry && (await this.trySendBack(message, delayLevel, maxTimes, reason))
    if (!isSentBack) {
      const fields = retryMessageFields(message.reconsumeTimes, maxTimes, delayLevel)
      await this.sendToRetryTopic(message, fields)
    }
    if (isLast) this.report(message)
  }

  private report(message: PulledMessage<T>): void {
    const { client } = this.context
    const { messageId, topic, queue, queueOffset, reconsumeTimes } = message
    const group = withoutNamespace(client.namespace, this.context.group)
    const fields = { group, messageId, topic, queue, queueOffset, reconsumeTimes }
    client.log.warn({ event: 'dead_letter', ...fields })
    client.status.emit({ type: 'dead-letter', group, messageId })
  }

  private async trySendBack(
    message: PulledMessage<T>,
    delayLevel: number,
    maxTimes: number,
    reason: string | null,
  ): Promise<boolean> {
    const { client, group } = this.context
    try {
      await this.sendBack(message, delayLevel, maxTimes, reason)
      return true
    } catch (error) {
      const { messageId, queue } = message
      client.log.warn({ event: 'send_back_failed', group, messageId, queue, err: error })
      return false
    }
  }

  private async sendBack(
    message: PulledMessage<T>,
    delayLevel: number,
    maxTimes: number,
    reason: string | null,
  ): Promise<void> {
    const { client, group } = this.context
    const { brokerName } = message.queue
    const address = client.routes.brokerAddress(brokerName, MASTER_ID)
    if (address === null) throw unreachable(`no route to the master of ${brokerName}`, brokerName)
    const header = {
      offset: message.physicalOffset,
      group,
      delayLevel,
      originMsgId: message.messageId,
      originTopic: withNamespace(client.namespace, message.topic),
      unitMode: client.unitName !== null,
      maxReconsumeTimes: maxTimes,
      deadLetterReason: reason,
    }
    await this.requests.sendBack(address, brokerName, header, SEND_BACK_TIMEOUT_MS)
  }

  private async sendToRetryTopic(
    message: PulledMessage<T>,
    fields: RetryMessageFields,
  ): Promise<void> {
    const { client, group } = this.context
    const topic = retryTopicOf(group)
    const { publishQueues } = await client.routes.get(topic)
    let failure: unknown = null
    for (const { address, queue } of this.retryPlaces(publishQueues)) {
      try {
        await this.sendTo(address, queue, message, fields)
        return
      } catch (error) {
        failure = error
      }
    }
    throw failure ?? unreachable(`no broker accepts messages for ${topic}`, null)
  }

  /**
   * Returns a random queue of up to RETRY_TOPIC_ATTEMPTS brokers, beginning with a random one. Brokers whose connection
   * is broken come last.
   */
  private retryPlaces(queues: readonly MessageQueue[]): { address: string; queue: MessageQueue }[] {
    const { routes, remote, env } = this.context.client
    const byBroker = [...Map.groupBy(queues, ({ brokerName }) => brokerName)]
    const start = env.random.below(Math.max(1, byBroker.length))
    const turn = [...byBroker.slice(start), ...byBroker.slice(0, start)]
    const places = turn.flatMap(([brokerName, some]) => {
      const address = routes.brokerAddress(brokerName, MASTER_ID)
      const queue = some[env.random.below(some.length)]
      return address === null || queue === undefined ? [] : [{ address, queue }]
    })
    places.sort((a, b) => Number(remote.isDown(a.address)) - Number(remote.isDown(b.address)))
    return places.slice(0, RETRY_TOPIC_ATTEMPTS)
  }

  private async sendTo(
    address: string,
    queue: MessageQueue,
    message: PulledMessage<T>,
    fields: RetryMessageFields,
  ): Promise<void> {
    const { client } = this.context
    const header = encodeHeader(SendMessageRequestHeaderV2, {
      producerGroup: INNER_PRODUCER_GROUP,
      topic: queue.topic,
      defaultTopic: SystemTopic.AUTO_CREATE_TOPIC_KEY,
      defaultTopicQueueNums: RETRY_TOPIC_QUEUES,
      queueId: queue.queueId,
      sysFlag: message.sysFlag & KEPT_SYS_FLAGS,
      bornTimestamp: client.env.clock.wallMs(),
      flag: message.flag,
      properties: formatProperties(this.propertiesOf(message, fields)),
      reconsumeTimes: fields.reconsumeTimes,
      unitMode: client.unitName !== null,
      maxReconsumeTimes: fields.maxReconsumeTimes,
      batch: false,
      brokerName: queue.brokerName,
    })
    const request = {
      code: RequestCode.SEND_MESSAGE_V2,
      fields: header,
      body: message.storedBody,
    }
    await client.remote.call(address, request, SEND_BACK_TIMEOUT_MS)
  }

  private propertiesOf(message: PulledMessage<T>, fields: RetryMessageFields): Map<string, string> {
    const properties = propertiesKeptBy('wait', Object.entries(message.properties))
    // The request's header has these.
    properties.delete(MessageConst.RECONSUME_TIME)
    properties.delete(MessageConst.MAX_RECONSUME_TIMES)
    if (!properties.has(MessageConst.ORIGIN_MESSAGE_ID)) {
      properties.set(MessageConst.ORIGIN_MESSAGE_ID, message.offsetMessageId)
    }
    properties.set(
      MessageConst.RETRY_TOPIC,
      withNamespace(this.context.client.namespace, message.topic),
    )
    properties.set(MessageConst.DELAY_TIME_LEVEL, String(fields.delayLevel))
    return properties
  }
}

function unreachable(text: string, broker: string | null): RocketMQError {
  const details = broker === null ? { retriable: true } : { broker, retriable: true }
  return new RocketMQError(ErrorCode.BROKER_UNREACHABLE, text, details)
}
