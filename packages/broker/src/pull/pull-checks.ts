import { assert, InternedText } from '@apogee/base'
import {
  isReadable,
  isSystemGroup,
  PullFields,
  PullSysFlag,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import type { Connection } from '@apogee/remoting'
import type { MessageFilter } from '@apogee/store'
import type { ConsumerManager } from '../clients/consumer-manager.ts'
import { ForbiddenType, type PullSubscriptions } from '../clients/pull-subscriptions.ts'
import type { Subscription } from '../clients/subscription.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Role } from '../config/role.ts'
import { refuseOtherName } from '../peers/addressee.ts'
import type { SubscriptionGroupConfig } from '../subscription/subscription-group-config.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import { bothFilters } from '../topic/retry-filter.ts'
import type { RetryOwners } from '../topic/retry-owners.ts'
import type { TopicConfig } from '../topic/topic-config.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import type { PendingPull } from './pending-pull.ts'

export interface PullServices {
  config: BrokerConfig
  role: Role
  topics: TopicConfigManager
  retryOwners: RetryOwners
  groups: SubscriptionGroupManager
  consumers: ConsumerManager
  subscriptions: PullSubscriptions
}

/** Groups of RocketMQ's own tools, which pull without being members (MixAll.isSysConsumerGroupPullMessage). */
const TOOL_GROUPS: ReadonlySet<string> = new Set([
  'DEFAULT_CONSUMER',
  'TOOLS_CONSUMER',
  'SCHEDULE_CONSUMER',
  'FILTERSRV_CONSUMER',
  '__MONITOR_CONSUMER',
  'SELF_TEST_C_GROUP',
  'CID_ONS-HTTP-PROXY',
  'CID_ONSAPI_PERMISSION',
  'CID_ONSAPI_OWNER',
  'CID_ONSAPI_PULL',
])

/** An Apache slave refuses all pulls with this remark. Clients try again after their delay for errors. */
const SLAVE_NOT_READ = '[REJECTREQUEST]system busy, start flow control for a while'

/**
 * Checks a pull request, in Apache's order (PullMessageProcessor.processRequest). One instance serves all requests; the
 * caller decodes each into `fields`.
 */
export class PullChecks {
  readonly fields: PullFields = new PullFields()
  code = 0
  remark = ''
  /** A ForbiddenType; −1 when the pull is not forbidden. */
  forbiddenType = -1
  /** Whether `check` failed only because the heartbeats lack the subscription, or its newest version. */
  lacksSubscription = false
  private readonly services: PullServices
  private readonly names = new InternedText()
  private foundGroup: SubscriptionGroupConfig | null = null
  private foundTopic: TopicConfig | null = null
  private foundSubscription: Subscription | null = null

  constructor(services: PullServices) {
    this.services = services
  }

  get group(): SubscriptionGroupConfig {
    return found(this.foundGroup)
  }

  get topic(): TopicConfig {
    return found(this.foundTopic)
  }

  get subscription(): Subscription {
    return found(this.foundSubscription)
  }

  /** Whether the pull is allowed. If not, `code`, `remark` and `forbiddenType` say why. */
  check(requestCode: number, connection: Connection): boolean {
    const { fields } = this
    const { buffer } = fields
    this.lacksSubscription = false
    return (
      this.checkBrokerName() &&
      this.checkBroker(requestCode) &&
      this.checkGroup(this.names.at(buffer, fields.consumerGroupStart, fields.consumerGroupEnd)) &&
      this.checkTopic(
        this.names.at(buffer, fields.topicStart, fields.topicEnd),
        fields.queueId,
        connection.remoteAddress,
      ) &&
      this.checkSubscription() &&
      this.checkMember(connection)
    )
  }

  /** Copies into `pull` what the request that has just passed `check` may read, and how long it may wait. */
  describe(pull: PendingPull): void {
    const { fields, topic } = this
    const { query } = pull
    const { values } = this.services.config
    const count = Math.max(1, Math.min(fields.maxMsgNums, values.pullBatchMaxMessageCount))
    const bytes = fields.maxMsgBytes > 0 ? fields.maxMsgBytes : Number.MAX_SAFE_INTEGER
    query.topic = topic.topicName
    query.queueId = fields.queueId
    query.offset = fields.queueOffset
    query.maxCount = Math.min(count, values.maxTransferCountOnMessageInMemory)
    query.maxBytes = Math.min(bytes, values.maxTransferBytesOnMessageInMemory)
    query.diskMaxCount = Math.min(count, values.maxTransferCountOnMessageInDisk)
    query.diskMaxBytes = Math.min(bytes, values.maxTransferBytesOnMessageInDisk)
    query.filter = this.filterOf(query.topic, this.subscription)
    pull.topicSysFlag = topic.topicSysFlag
    pull.isOfGroup = (fields.sysFlag & PullSysFlag.SUBSCRIPTION) === 0
    pull.suspendMs = this.suspendMs()
  }

  /**
   * Checks a pull that has waited once more, as Apache does: an operator may have forbidden it in the meantime. Gives it
   * the current filter of its group. With the old one, the consumer would skip messages that the group has come to want.
   */
  checkAgain(pull: PendingPull): boolean {
    const { query } = pull
    const { subscriptions, topics } = this.services
    if (!this.checkBroker(pull.requestCode) || !this.checkGroup(pull.group)) return false
    const { remoteAddress } = pull.connection
    // The read of a deleted topic tells the consumer where to go on.
    const isDeleted = topics.select(query.topic) === undefined
    if (!isDeleted && !this.checkTopic(query.topic, query.queueId, remoteAddress)) return false
    if (!pull.isOfGroup) return true
    const subscription = subscriptions.fromHeartbeat(this.group, query.topic, 0)
    if (subscription === null) return this.refuse(subscriptions.code, subscriptions.remark)
    query.filter = this.filterOf(query.topic, subscription)
    return true
  }

  /** Returns the filter of the subscription. In its retry topic, the group also skips the messages of other owners. */
  private filterOf(topic: string, { filter }: Subscription): MessageFilter | null {
    const own = this.services.retryOwners.filterOf(topic, this.group.groupName)
    return bothFilters(own, filter)
  }

  private suspendMs(): number {
    const { suspendTimeoutMillis, sysFlag } = this.fields
    if ((sysFlag & PullSysFlag.SUSPEND) === 0) return 0
    const { longPollingEnable, shortPollingTimeMills } = this.services.config.values
    return Math.max(0, longPollingEnable ? suspendTimeoutMillis : shortPollingTimeMills)
  }

  private checkBrokerName(): boolean {
    const { brokerNameEnd: end, brokerNameStart: start, buffer } = this.fields
    const refusal =
      start < 0 ? null : refuseOtherName(this.names.at(buffer, start, end), this.services.config)
    return refusal === null || this.refuse(refusal.code, refusal.remark!)
  }

  private checkBroker(requestCode: number): boolean {
    const { values } = this.services.config
    const { brokerIP1, brokerPermission, litePullMessageEnable } = values
    if (!this.services.role.isMaster && !values.slaveReadEnable) {
      return this.refuse(ResponseCode.SYSTEM_BUSY, SLAVE_NOT_READ)
    }
    if (!isReadable(brokerPermission)) {
      return this.forbid(
        ForbiddenType.BROKER,
        `the broker[${brokerIP1}] pulling message is forbidden`,
      )
    }
    if (requestCode === RequestCode.LITE_PULL_MESSAGE && !litePullMessageEnable) {
      return this.forbid(
        ForbiddenType.BROKER,
        `the broker[${brokerIP1}] for lite pull consumer is forbidden`,
      )
    }
    return true
  }

  private checkGroup(name: string): boolean {
    const group = this.services.groups.find(name)
    if (group === undefined) {
      const remark = `subscription group [${name}] does not exist`
      return this.refuse(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, remark)
    }
    this.foundGroup = group
    if (group.consumeEnable) return true
    return this.forbid(ForbiddenType.GROUP, `subscription group no permission, ${name}`)
  }

  private checkTopic(name: string, queueId: number, remoteAddress: string): boolean {
    const topic = this.services.topics.select(name)
    if (topic === undefined) {
      return this.refuse(
        ResponseCode.TOPIC_NOT_EXIST,
        `topic[${name}] not exist, apply first please!`,
      )
    }
    this.foundTopic = topic
    if (!isReadable(topic.perm)) {
      return this.forbid(ForbiddenType.TOPIC, `the topic[${name}] pulling message is forbidden`)
    }
    if (queueId >= 0 && queueId < topic.readQueueNums) return true
    return this.refuse(
      ResponseCode.INVALID_PARAMETER,
      `queueId[${queueId}] is illegal, topic:[${name}] topicConfig.readQueueNums:[${topic.readQueueNums}] consumer:[${remoteAddress}]`,
    )
  }

  private checkSubscription(): boolean {
    const { fields } = this
    const { subscriptions } = this.services
    const topic = this.topic.topicName
    this.foundSubscription =
      (fields.sysFlag & PullSysFlag.SUBSCRIPTION) !== 0
        ? subscriptions.fromRequest(
            this.group.groupName,
            topic,
            this.text(fields.subscriptionStart, fields.subscriptionEnd),
            this.text(fields.expressionTypeStart, fields.expressionTypeEnd),
            fields.subVersion,
          )
        : subscriptions.fromHeartbeat(this.group, topic, fields.subVersion)
    if (this.foundSubscription !== null) return true
    this.refuse(subscriptions.code, subscriptions.remark)
    this.lacksSubscription =
      this.code === ResponseCode.SUBSCRIPTION_NOT_EXIST ||
      this.code === ResponseCode.SUBSCRIPTION_NOT_LATEST
    if (subscriptions.forbiddenType !== ForbiddenType.NONE)
      this.forbiddenType = subscriptions.forbiddenType
    return false
  }

  /** With rejectPullConsumerEnable, refuses clients that pull without being members of their group. */
  private checkMember(connection: Connection): boolean {
    if (!this.services.config.values.rejectPullConsumerEnable) return true
    const { groupName } = this.group
    const info = this.services.consumers.get(groupName)
    if (info !== undefined) {
      if (info.mode.consumeType !== 'CONSUME_ACTIVELY') return true
      if (info.channels.has(connection)) return true
    }
    if (TOOL_GROUPS.has(groupName) || isSystemGroup(groupName)) return true
    return this.refuse(
      ResponseCode.SUBSCRIPTION_NOT_EXIST,
      "the consumer's group info not exist, or the pull consumer is rejected by server.",
    )
  }

  private text(start: number, end: number): string | null {
    return start < 0 ? null : this.names.at(this.fields.buffer, start, end)
  }

  private forbid(forbiddenType: number, remark: string): false {
    this.refuse(ResponseCode.NO_PERMISSION, remark)
    this.forbiddenType = forbiddenType
    return false
  }

  refuse(code: number, remark: string): false {
    this.code = code
    this.remark = remark
    this.forbiddenType = -1
    return false
  }
}

function found<T>(value: T | null): T {
  assert(value !== null, 'a part of a pull is used only after its check')
  return value
}
