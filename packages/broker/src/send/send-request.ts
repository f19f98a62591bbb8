import { InternedText } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  dlqTopicOf,
  isDlqTopic,
  isNotAllowedSendTopic,
  isRetryTopic,
  isWriteable,
  MessageSysFlag,
  ownerInRetryTopicV2,
  PermName,
  RETRY_GROUP_TOPIC_PREFIX,
  ResponseCode,
  RetirementStage,
  retryLimitOf,
  SendFields,
  SystemTopic,
  VersionGate,
  validateTopic,
} from '@apogee/protocol'
import type { RebalanceLockManager } from '../clients/rebalance-lock-manager.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Role, WriteRefusal } from '../config/role.ts'
import type { SubscriptionGroupConfig } from '../subscription/subscription-group-config.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import { type TopicConfig, TopicSysFlag } from '../topic/topic-config.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'

const DLQ_NUMS_PER_GROUP = 1
const PERCENT = 0x25

export interface SendServices {
  config: BrokerConfig
  clock: Clock
  topics: TopicConfigManager
  groups: SubscriptionGroupManager
  locks: RebalanceLockManager
  role: Role
}

/** Returns why a master refuses all sends at the moment, whatever their topics; null when it does not. */
function sendStop({
  clock,
  config,
  role,
}: Pick<SendServices, 'clock' | 'config' | 'role'>): WriteRefusal | null {
  const shortage = role.writeRefusal(true)
  if (shortage !== null) return shortage
  const untilMs = config.values.startAcceptSendRequestTimeStamp
  if (untilMs === 0 || clock.wallMs() >= untilMs) return null
  return { code: ResponseCode.SYSTEM_ERROR, remark: `broker unable to service, until ${untilMs}` }
}

/**
 * Checks a send request, and decides to which queue the message goes or why it is refused. One instance serves all
 * requests; the handler decodes each into `fields`. The checks and their responses are those of
 * AbstractSendMessageProcessor.msgCheck and SendMessageProcessor.handleRetryAndDLQ.
 */
export class SendRequest {
  readonly fields: SendFields = new SendFields()
  topic: TopicConfig | null = null
  queueId = 0
  sysFlag = 0
  /** Whether the message goes to the dead-letter topic, see `routeRetry`. It is then not delayed any more. */
  dead = false
  /** Whether the topic is a retry or dead-letter topic, so that the message is a consumer's copy of a failed one. */
  isSendBack = false
  code = 0
  remark = ''
  private readonly services: SendServices
  private readonly names = new InternedText()
  private turn = 0

  constructor(services: SendServices) {
    this.services = services
  }

  get producerGroup(): string {
    const { buffer, producerGroupEnd, producerGroupStart } = this.fields
    return buffer.toString('utf8', producerGroupStart, producerGroupEnd)
  }

  /** Decides where the message goes. Returns false when it is refused; `code` and `remark` then say why. */
  check(version: number, remoteAddress: string): boolean {
    const { fields } = this
    const name = this.names.at(fields.buffer, fields.topicStart, fields.topicEnd)
    this.dead = false
    if (!this.accepting()) return false
    const topic = this.services.topics.select(name) ?? this.createTopic(name, remoteAddress)
    if (topic === null) return false
    this.topic = topic
    if (!this.allowed(topic)) return false
    if (fields.queueId >= Math.max(topic.writeQueueNums, topic.readQueueNums)) {
      return this.refuse(
        ResponseCode.INVALID_PARAMETER,
        `request queueId[${fields.queueId}] is illegal, topic ${name} has ${topic.writeQueueNums} write queues Producer: ${remoteAddress}`,
      )
    }
    this.queueId = fields.queueId < 0 ? this.anyQueue(topic.writeQueueNums) : fields.queueId
    this.sysFlag = fields.sysFlag
    this.isSendBack = name.charCodeAt(0) === PERCENT && (isRetryTopic(name) || isDlqTopic(name))
    if (this.isSendBack && isRetryTopic(name) && !this.routeRetry(name, version)) return false
    if (this.topic.topicFilterType === 'MULTI_TAG') this.sysFlag |= MessageSysFlag.MULTI_TAGS
    return true
  }

  /** Refuses all sends before startAcceptSendRequestTimeStamp, and while there are too few replicas. */
  private accepting(): boolean {
    const stop = sendStop(this.services)
    return stop === null || this.refuse(stop.code, stop.remark)
  }

  /**
   * Creates the topic of a message, if that is allowed; otherwise refuses the message and returns null. Checks the name
   * before all else, as Apache does. The names of existing topics were checked when they were created.
   */
  private createTopic(name: string, remoteAddress: string): TopicConfig | null {
    const illegal = validateTopic(name)
    if (illegal !== null) {
      this.refuse(ResponseCode.INVALID_PARAMETER, illegal.detail)
      return null
    }
    if (!this.mayBeSentTo(name)) return null
    const { fields } = this
    const { topics } = this.services
    const retry = isRetryTopic(name)
    if (retry && this.groupOf(name) === null) return null
    const sysFlag = fields.unitMode ? (retry ? TopicSysFlag.UNIT_SUB : TopicSysFlag.UNIT) : 0
    const defaultTopic = fields.buffer.toString(
      'utf8',
      fields.defaultTopicStart,
      fields.defaultTopicEnd,
    )
    const created =
      topics.createInSend(
        name,
        defaultTopic || SystemTopic.AUTO_CREATE_TOPIC_KEY,
        fields.defaultTopicQueueNums,
        sysFlag,
        remoteAddress,
      ) ??
      (retry ? topics.createInSendBack(name, 1, PermName.READ | PermName.WRITE, sysFlag) : null)
    if (created === null) {
      this.refuse(ResponseCode.TOPIC_NOT_EXIST, `topic[${name}] not exist, apply first please!`)
    }
    return created
  }

  private allowed(topic: TopicConfig): boolean {
    const { brokerPermission, brokerIP1 } = this.services.config.values
    const { retirementStage } = this.services.topics
    const isClosed = retirementStage === RetirementStage.CLOSED && !isRetryTopic(topic.topicName)
    if (isClosed || (!isWriteable(brokerPermission) && topic.order)) {
      return this.refuse(
        ResponseCode.NO_PERMISSION,
        `the broker[${brokerIP1}] sending message is forbidden`,
      )
    }
    return this.mayBeSentTo(topic.topicName)
  }

  private mayBeSentTo(name: string): boolean {
    if (!isNotAllowedSendTopic(name)) return true
    const remark = `Sending message to topic[${name}] is forbidden.`
    return this.refuse(ResponseCode.NO_PERMISSION, remark)
  }

  /**
   * Handles a failed message that its consumer has sent to the group's retry topic. The message goes to the dead-letter
   * topic instead if it has failed too often, or if the group has locked queues, because then it consumes in order.
   */
  private routeRetry(name: string, version: number): boolean {
    const { locks, topics } = this.services
    const { fields } = this
    const config = this.groupOf(name)
    if (config === null) return false
    const group = config.groupName
    const own = fields.maxReconsumeTimes >= 0 && version >= VersionGate.MAX_RECONSUME_TIMES
    const max = own ? fields.maxReconsumeTimes : retryLimitOf(config)
    if (fields.reconsumeTimes <= max && locks.isLockAllExpired(group)) return true
    const dlq = dlqTopicOf(group)
    const topic = topics.createInSendBack(dlq, DLQ_NUMS_PER_GROUP, PermName.READ | PermName.WRITE)
    if (topic === null) return this.refuse(ResponseCode.SYSTEM_ERROR, `topic[${dlq}] not exist`)
    this.topic = topic
    this.queueId = 0
    this.dead = true
    return true
  }

  /** Returns the group to which a retry topic belongs. Refuses the message and returns null when there is no such group. */
  private groupOf(retryTopic: string): SubscriptionGroupConfig | null {
    // Consumers send only to the retry topic that they pull, `%RETRY%group`.
    const group =
      ownerInRetryTopicV2(retryTopic)?.group ?? retryTopic.slice(RETRY_GROUP_TOPIC_PREFIX.length)
    const config = this.services.groups.find(group)
    if (config !== undefined) return config
    const remark = `subscription group not exist, ${group}`
    this.refuse(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, remark)
    return null
  }

  refuse(code: number, remark: string): false {
    this.code = code
    this.remark = remark
    return false
  }

  private anyQueue(queues: number): number {
    this.turn = (this.turn + 1) | 0
    return (this.turn >>> 0) % Math.max(1, queues)
  }
}
