import {
  Expendable,
  fitProperties,
  isDlqTopic,
  isLiteTopicName,
  isWriteable,
  MessageConst,
  type MessageExt,
  MessageSysFlag,
  originTopicOf,
  receivedTopicOf,
  resentProperties,
  retryTopicOf,
} from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import { retryQueueOf } from '../pop/retry-topics.ts'
import { draftCopy } from '../redelivery/message-drafts.ts'
import { isLite } from '../send/lite-message.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import type { SubscriptionGroupConfig } from '../subscription/subscription-group-config.ts'
import type { LiteTopics } from '../topic/lite-topics.ts'
import type { RetryOwners } from '../topic/retry-owners.ts'
import type { TopicConfig } from '../topic/topic-config.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'

export interface ResentCopiesDeps {
  store: Pick<MessageStore, 'draft'>
  stats: BrokerStats
  topics: TopicConfigManager
  retryOwners: RetryOwners
  offsets: { queryOffsets(group: string, topic: string): unknown }
  liteTopics: LiteTopics
}

/** The topic that counts a drafted copy, or the reason why there is no copy. */
export type Drafted = TopicConfig | string

const NO_ORIGIN = 'its original topic is unknown'

/** Drafts the copies with which dead letters are delivered again: with all attempts, without delay and transaction. */
export class ResentCopies {
  private readonly deps: ResentCopiesDeps

  constructor(deps: ResentCopiesDeps) {
    this.deps = deps
  }

  /** Drafts a copy that only `group` gets: in its retry topic, or in a lite topic with the name of the group. */
  forGroup(letter: MessageExt, group: SubscriptionGroupConfig): Drafted {
    const { retryOwners, topics } = this.deps
    const { groupName, retryQueueNums } = group
    // A group that has failed another group's dead letter subscribes to that dead-letter topic, not to the first topic.
    const received = receivedTopicOf(letter.properties)
    const origin = isDlqTopic(received) ? received : originTopicOf(letter.properties, groupName)
    if (origin === null) return NO_ORIGIN
    const properties = resentProperties(letter.properties).set(MessageConst.ORIGIN_GROUP, groupName)
    const config = topics.select(origin)
    if (config !== undefined && isOfLiteTopic(letter, config))
      return this.toLiteTopic(letter, properties, config)
    const isPulled = this.isPulled(origin, groupName)
    if (config === undefined && !isPulled) return `the broker has no topic ${origin}`
    if (isPulled) properties.set(MessageConst.RETRY_TOPIC, origin)
    const first = letter.properties.get(MessageConst.DLQ_ORIGIN_TOPIC)
    if (isDlqTopic(origin) && first !== undefined)
      properties.set(MessageConst.DLQ_ORIGIN_TOPIC, first)
    const retry = isPulled
      ? retryOwners.createForPull(groupName, Math.max(1, retryQueueNums))
      : retryOwners.createForPop(groupName, origin)
    if (retry === null) return 'the broker has too many topics to create the retry topic'
    fitProperties(properties, Expendable.ORIGIN)
    // Messages without a key share one queue, because their producer may have ordered them in another way.
    return this.fill(letter, properties, retry, retryQueueOf(retry, letter, 0))
  }

  /** Drafts a copy in the dead letter's own topic, which all groups get. */
  forTopic(letter: MessageExt, group: string, queueId: number): Drafted {
    const origin = originTopicOf(letter.properties, group)
    if (origin === null) return NO_ORIGIN
    const config = this.deps.topics.select(origin)
    if (config === undefined) return `the broker has no topic ${origin}`
    if (!isWriteable(config.perm) || this.deps.topics.isSystemTopic(origin))
      return `topic ${origin} is not writable`
    const properties = resentProperties(letter.properties)
    if (isOfLiteTopic(letter, config)) return this.toLiteTopic(letter, properties, config)
    if (queueId < 0 || queueId >= config.writeQueueNums)
      return `topic ${origin} has no queue ${queueId}`
    return this.fill(letter, properties, config, queueId)
  }

  /**
   * Whether the group gets retries by pull. Its last read tells, and after a restart its offsets. If the group comes back
   * in the other way, the RetryMover moves the copies.
   */
  private isPulled(topic: string, group: string): boolean {
    const { offsets, retryOwners, stats, topics } = this.deps
    const { poppedMs = 0, pulledMs = 0 } = stats.findGroup(topic, group) ?? {}
    if (pulledMs !== poppedMs) return pulledMs > poppedMs
    if (retryOwners.hasPopped(group, topic)) return false
    // Java's ordered consumers send a dead letter to any broker with their retry topic, also to one without its topic.
    if (topics.select(topic) === undefined) return topics.select(retryTopicOf(group)) !== undefined
    return offsets.queryOffsets(group, topic) !== undefined
  }

  /** Lite topics have no retry topic, so a copy for one group lies among the messages of all: see `liteFilterOf`. */
  private toLiteTopic(
    letter: MessageExt,
    properties: Map<string, string>,
    config: TopicConfig,
  ): Drafted {
    const { liteTopics, store } = this.deps
    const liteTopic = liteTopics.use(config.topicName, properties.get(MessageConst.LITE_TOPIC)!)
    if (liteTopic === null) return 'maxLmqConsumeQueueNum: there are too many lite topics'
    const { queue, queueBytes, queueName } = liteTopic
    if (properties.has(MessageConst.ORIGIN_GROUP))
      properties.set(MessageConst.RETRY_TOPIC, queueName)
    properties.set(MessageConst.INNER_MULTI_DISPATCH, queueName)
    properties.set(MessageConst.INNER_MULTI_QUEUE_OFFSET, String(queue.nextOffset))
    this.fill(letter, properties, config, 0)
    store.draft.topic = queueName
    store.draft.topicBytes = queueBytes
    return config
  }

  private fill(
    letter: MessageExt,
    properties: ReadonlyMap<string, string>,
    topic: TopicConfig,
    queueId: number,
  ): TopicConfig {
    const { draft } = this.deps.store
    draftCopy(draft, letter, properties)
    draft.sysFlag &= ~MessageSysFlag.TRANSACTION_MASK
    draft.reconsumeTimes = 0
    draft.topic = topic.topicName
    draft.topicBytes = topic.topicBytes
    draft.queueId = queueId
    return topic
  }
}

function isOfLiteTopic({ properties }: MessageExt, config: TopicConfig): boolean {
  return isLite(config) && isLiteTopicName(properties.get(MessageConst.LITE_TOPIC) ?? '')
}
