import { javaHash } from '@apogee/base'
import {
  dlqTopicOf,
  MessageConst,
  type MessageExt,
  offsetMsgIdOf,
  PermName,
} from '@apogee/protocol'
import type { RecordDraft } from '@apogee/store'
import { placeCopy } from '../redelivery/failed-copy.ts'
import { draftContent } from '../redelivery/message-drafts.ts'
import { noteSourceTopics } from '../rights/source-topics.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import { originOfRetry } from '../subscription/fences.ts'
import type { SubscriptionGroupConfig } from '../subscription/subscription-group-config.ts'
import type { RetryOwners } from '../topic/retry-owners.ts'
import type { TopicConfig } from '../topic/topic-config.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import type { PopQueue } from './core/check-point.ts'

const READ_WRITE = PermName.READ | PermName.WRITE

/** The place where a group gets a message again. */
export interface RetryPlace {
  readonly topic: TopicConfig
  readonly queueId: number
  /** The topic to which the message was sent. */
  readonly normal: string
  /** Whether `topic` takes messages of all topics of the group. */
  readonly isShared: boolean
}

/**
 * Chooses the topic in which a group gets a message again. By POP it reads a retry topic for each topic,
 * `%RETRY%group+topic`, and by pull a single one, `%RETRY%group`. The way in which the group has read the topic last
 * counts.
 */
export class RetryTopics {
  private readonly topics: TopicConfigManager
  private readonly owners: RetryOwners
  private readonly stats: BrokerStats
  private turn = 0

  constructor(deps: { stats: BrokerStats; topics: TopicConfigManager; retryOwners: RetryOwners }) {
    this.stats = deps.stats
    this.topics = deps.topics
    this.owners = deps.retryOwners
  }

  /** Whether the group reads the topic by pull. */
  isPulled(topic: string, group: string): boolean {
    const counters = this.stats.findGroup(topic, group)
    return counters !== undefined && counters.pulledMs > counters.poppedMs
  }

  /** Whether a record in flight belongs to another owner of its retry topic. Earlier versions gave out such messages. */
  isForeign({ group, topic }: PopQueue, record: Buffer): boolean {
    return this.owners.filterOf(topic, group)?.matchesRecord(record, 0, record.length) === false
  }

  /** Returns null when the topic is missing and a limit forbids to create it. */
  next(queue: PopQueue, message: MessageExt, group: SubscriptionGroupConfig): RetryPlace | null {
    const normal = normalOf(queue, message)
    const isShared = this.isPulled(normal, group.groupName)
    const queues = Math.max(1, group.retryQueueNums)
    const topic = isShared
      ? this.owners.createForPull(group.groupName, queues)
      : this.owners.createForPop(group.groupName, normal)
    if (topic === null) return null
    return { topic, queueId: retryQueueOf(topic, message, this.turn++), normal, isShared }
  }

  /** The place for a message that was received as often as its group allows. */
  dead(queue: PopQueue, message: MessageExt): RetryPlace | null {
    const topic = this.topics.createInSendBack(dlqTopicOf(queue.group), 1, READ_WRITE)
    const normal = normalOf(queue, message)
    return topic === null ? null : { topic, queueId: 0, normal, isShared: true }
  }
}

/** Fills the draft with a copy of `message` for a group. Adds to `properties`, which the copy gets. */
export function draftRetry(
  draft: RecordDraft,
  message: MessageExt,
  properties: Map<string, string>,
  group: string,
  to: RetryPlace,
): void {
  // Apache's broker wakes the requests of this group.
  properties.set(MessageConst.ORIGIN_GROUP, group)
  // Consumers that pull, and readers of dead letters, find the message's own topic here.
  if (to.isShared && !properties.has(MessageConst.RETRY_TOPIC)) {
    properties.set(MessageConst.RETRY_TOPIC, to.normal)
  }
  if (to.isShared && !properties.has(MessageConst.ORIGIN_MESSAGE_ID)) {
    properties.set(MessageConst.ORIGIN_MESSAGE_ID, offsetMsgIdOf(message))
  }
  noteSourceTopics(properties, message)
  draftContent(draft, message)
  placeCopy(draft, properties, to)
}

/** Returns the queue of a retry topic for a message. The messages of a message group share one, which keeps their order. */
export function retryQueueOf(topic: TopicConfig, { properties }: MessageExt, turn: number): number {
  const key = properties.get(MessageConst.SHARDING_KEY)
  const queues = Math.max(1, Math.min(topic.readQueueNums, topic.writeQueueNums))
  return Math.abs((key === undefined ? turn : javaHash(key)) % queues)
}

function normalOf({ group, topic }: PopQueue, message: MessageExt): string {
  return originOfRetry(group, topic, message.properties).topic || topic
}
