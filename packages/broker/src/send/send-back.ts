import type { Clock } from '@apogee/env'
import {
  ConsumerSendMsgBackRequestHeader,
  clientTraits,
  type DelayLevels,
  dlqTopicOf,
  isWriteable,
  MessageConst,
  type MessageExt,
  PermName,
  RequestCode,
  ResponseCode,
  retryLimitOf,
  retryTopicOf,
  SystemTopic,
  truncateReason,
  VersionGate,
} from '@apogee/protocol'
import {
  Action,
  type Answer,
  type Handler,
  handler,
  needs,
  type Request,
  refuse,
  success,
} from '@apogee/remoting'
import { APPEND_OK, type MessageStore, ReadFor } from '@apogee/store'
import type { ConsumerManager } from '../clients/consumer-manager.ts'
import { afterLease } from '../config/after-lease.ts'
import { AT_MASTER } from '../config/at-master.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Role } from '../config/role.ts'
import { noteOrigin } from '../redelivery/copy-origin.ts'
import { failedProperties, placeCopy } from '../redelivery/failed-copy.ts'
import { draftContent } from '../redelivery/message-drafts.ts'
import { readMessage } from '../redelivery/read-message.ts'
import { appendUntilKnown } from '../redelivery/stored-appends.ts'
import { refusalOfStored } from '../rights/stored-rights.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import type { SubscriptionGroupConfig } from '../subscription/subscription-group-config.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { RetryOwners } from '../topic/retry-owners.ts'
import { type TopicConfig, TopicSysFlag } from '../topic/topic-config.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import { isVoidSendBack, type LateSendBackDeps } from './late-send-back.ts'
import { RecentSendBacks } from './recent-send-backs.ts'

export interface SendBackDeps extends LateSendBackDeps {
  config: BrokerConfig
  consumers: ConsumerManager
  topics: TopicConfigManager
  retryOwners: RetryOwners
  groups: SubscriptionGroupManager
  store: MessageStore
  clock: Clock
  stats: BrokerStats
  role: Role
  delayLevels: DelayLevels
}

/** Delay level of the first retry; each further one has the next level. */
const FIRST_RETRY_LEVEL = 3
const DLQ_QUEUES = 1
/** Consumers wait this long for the answer. Then they send the message to the retry topic themselves. */
const ANSWER_MS = 5000
const READ_WRITE = PermName.READ | PermName.WRITE

/**
 * CONSUMER_SEND_MSG_BACK (36): a consumer could not process a message. The group gets the message again through its retry
 * topic, after a delay that grows with each failure. After too many failures the message goes to the group's dead-letter
 * topic. The request is answered once the copy is as safe as a message that was sent. Java:
 * AbstractSendMessageProcessor.consumerSendMsgBack.
 */
export function sendBackHandlers(deps: SendBackDeps): Handler[] {
  const sender = new SendBack(deps)
  return [
    handler({
      code: RequestCode.CONSUMER_SEND_MSG_BACK,
      lane: 'send',
      access: [needs.group(Action.Sub, 'group'), needs.inHandler('Topic', Action.Sub)],
      masterOnly: AT_MASTER.send,
      forwarded: true,
      header: ConsumerSendMsgBackRequestHeader,
      handle: (request) => sender.handle(request),
    }),
  ]
}

/** The place where a copy of the failed message is stored. */
interface Destination {
  topic: TopicConfig
  queueId: number
  /** 0 for dead letters. */
  delayLevel: number
  isDead: boolean
}

class SendBack {
  private readonly deps: SendBackDeps
  private readonly recent: RecentSendBacks
  private turn = 0

  constructor(deps: SendBackDeps) {
    this.deps = deps
    this.recent = new RecentSendBacks(deps)
  }

  async handle(request: Request<ConsumerSendMsgBackRequestHeader>): Promise<Answer> {
    const { caller, header, version } = request
    const { fences, groups, role } = this.deps
    // The message was received before its group was deleted, and must not bring the group back.
    const isGone = groups.select(header.group) === undefined
    if (isGone && fences.deletedAt(header.group) > header.offset) return success()
    const group = groups.find(header.group)
    const refusal = this.check(header.group, group)
    if (refusal !== null || group === undefined) return refusal!
    // A group without retry queues wants no retries.
    if (group.retryQueueNums <= 0) return afterLease(role, success())
    const message = readMessage(
      await this.deps.store.readRecord(header.offset, 0, false, ReadFor.write),
    )
    // No consumer can have got a half message, because its producer has not committed it yet.
    if (message === null || message.topic === SystemTopic.TRANS_HALF) {
      const remark = `look message by offset failed, ${header.offset}`
      return refuse(ResponseCode.SYSTEM_ERROR, remark)
    }
    const forbidden = refusalOfStored(this.deps.store, caller, message, Action.Sub)
    if (forbidden !== null) return forbidden
    if (this.isVoid(header, message)) return afterLease(role, success())
    const to = this.destination(header, version, group, message)
    if ('code' in to) return to
    if (isResend(header, message)) return this.append(message, to, request)
    const one = { group: header.group, delayLevel: header.delayLevel, message, to }
    return this.recent.inTurn(one, async () => {
      const isNeedless = this.recent.isRepeated(one) || this.isVoid(header, message)
      if (isNeedless) return afterLease(role, success())
      return role.writeRefusal() ?? this.append(message, to, request)
    })
  }

  /** A consumer that asks for the dead letters has finished with the message, whatever has happened to its group. */
  private isVoid(header: ConsumerSendMsgBackRequestHeader, message: MessageExt): boolean {
    return header.delayLevel >= 0 && isVoidSendBack(this.deps, header.group, message)
  }

  private check(name: string, group: SubscriptionGroupConfig | undefined): Answer | null {
    if (group === undefined) {
      const remark = `subscription group not exist, ${name}`
      return refuse(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, remark)
    }
    const { config, role } = this.deps
    const { brokerPermission, brokerIP1 } = config.values
    const shortage = role.writeRefusal()
    if (shortage !== null) return shortage
    // A broker that is closed only to producers still delivers messages, so it must store their retries.
    if ((brokerPermission & READ_WRITE) !== 0) return null
    const remark = `the broker[${brokerIP1}] sending message is forbidden`
    return refuse(ResponseCode.NO_PERMISSION, remark)
  }

  private destination(
    header: ConsumerSendMsgBackRequestHeader,
    version: number,
    group: SubscriptionGroupConfig,
    message: MessageExt,
  ): Destination | Answer {
    const { delayLevel, maxReconsumeTimes, unitMode } = header
    const own = version >= VersionGate.MAX_RECONSUME_TIMES ? maxReconsumeTimes : null
    const max = own !== null && own >= 0 ? own : retryLimitOf(group)
    const isDead = message.reconsumeTimes >= max || delayLevel < 0
    const name = isDead ? dlqTopicOf(group.groupName) : retryTopicOf(group.groupName)
    const { retryOwners, topics } = this.deps
    const topic = isDead
      ? topics.createInSendBack(name, DLQ_QUEUES, READ_WRITE)
      : retryOwners.createForPull(
          group.groupName,
          group.retryQueueNums,
          unitMode ? TopicSysFlag.UNIT_SUB : 0,
        )
    if (topic === null) return refuse(ResponseCode.SYSTEM_ERROR, `topic[${name}] not exist`)
    if (!isDead && !isWriteable(topic.perm)) {
      const remark = `the topic[${name}] sending message is forbidden`
      return refuse(ResponseCode.NO_PERMISSION, remark)
    }
    const level = delayLevel === 0 ? FIRST_RETRY_LEVEL + message.reconsumeTimes : delayLevel
    // Consumers read the queues that the topic has, even if the group's retryQueueNums is another number.
    const queues = Math.min(topic.readQueueNums, topic.writeQueueNums)
    const queueId = this.turn++ % Math.max(1, queues)
    return { topic, queueId, delayLevel: isDead ? 0 : level, isDead }
  }

  private async append(
    message: MessageExt,
    to: Destination,
    { header, language, version }: Request<ConsumerSendMsgBackRequestHeader>,
  ): Promise<Answer> {
    const { group } = header
    const { selectsHandlerByRetryTopic } = clientTraits(language, version)
    const properties = failedProperties(message, to, selectsHandlerByRetryTopic)
    if (isResend(header, message)) {
      properties.set(MessageConst.RETRY_TOPIC, header.originTopic!)
      properties.delete(MessageConst.ORIGIN_QUEUE)
      const received = message.properties.get(MessageConst.RECEIVED_FROM)
      if (received === undefined) properties.delete(MessageConst.RECEIVED_FROM)
      else properties.set(MessageConst.RECEIVED_FROM, received)
    }
    const originTopic = noteOrigin(properties, message, group)
    if (to.isDead) properties.set(MessageConst.DELAY_TIME_LEVEL, '0')
    if (to.isDead && header.deadLetterReason)
      properties.set(MessageConst.DEAD_LETTER_REASON, truncateReason(header.deadLetterReason))
    const { draft } = this.deps.store
    draftContent(draft, message)
    const { clock, delayLevels } = this.deps
    const level = Math.min(to.delayLevel, delayLevels.maxLevel)
    placeCopy(draft, properties, to, level)
    draft.reconsumeTimes++
    const delayMs = draft.topic === to.topic.topicName ? 0 : delayLevels.delayMs(level)
    const endMs = clock.monotonicMs() + ANSWER_MS
    // The copy may be in the log and less safe than it should be. A refusal would make the consumer send another one.
    const outcome = await appendUntilKnown(this.deps, () => clock.monotonicMs() >= endMs)
    const { isStored, physicalOffset, size, status, storeTimestamp } = outcome
    if (status !== APPEND_OK) {
      return refuse(ResponseCode.SYSTEM_ERROR, `the message was not stored, status ${status}`)
    }
    this.count(originTopic, group, to, size)
    if (!isStored) return refuse(ResponseCode.SYSTEM_ERROR, 'the message was not stored in time')
    const sentBack = { group, delayLevel: header.delayLevel, message, to }
    this.recent.stored(sentBack, { physicalOffset, dueMs: storeTimestamp + delayMs })
    return success()
  }

  private count(originTopic: string, group: string, to: Destination, size: number): void {
    const { stats } = this.deps
    stats.messageSentBack(originTopic, group)
    if (to.isDead) {
      stats.sentToDlq++
      stats.messagePut(to.topic, size)
    }
  }
}

/** Tools resend a dead letter to its group with this request. Unlike its consumers, they name its first topic. */
function isResend(
  { group, originTopic }: ConsumerSendMsgBackRequestHeader,
  { properties, topic }: MessageExt,
): boolean {
  return topic === dlqTopicOf(group) && properties.get(MessageConst.RETRY_TOPIC) === originTopic
}
