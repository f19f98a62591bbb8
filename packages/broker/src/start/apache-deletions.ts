import type { Logger } from '@apogee/base'
import { isLiteQueue } from '@apogee/protocol'
import type { ApacheQueues, MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { TableRepairs } from '../persist/table-repairs.ts'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'

interface Owners {
  config: BrokerConfig
  deleted: DeletedTopics
  identity: { readonly storeId: string }
  offsets: ConsumerOffsetManager
  repairs: Pick<TableRepairs, 'stateOf'>
  store: MessageStore
  topics: TopicConfigManager
}

/**
 * Records the topics that Apache's broker has deleted since a rollback, so that neither recovery nor a replica restores
 * their messages. If lost files could explain the missing queues, the messages stay. Call this before `recoverTopics`.
 */
export function recordApacheDeletions(left: ApacheQueues, owners: Owners, log: Logger): void {
  const { config, deleted, identity, offsets, repairs, store, topics } = owners
  // Without the identity, Apache's broker has started with an empty config/.
  const isSaved =
    ['advanced', 'rewritten'].includes(repairs.stateOf('topics')) && identity.storeId !== ''
  // Apache's slave keeps the queues of deleted topics. It learns of the deletions from its master's records.
  if (!isSaved || config.values.brokerRole === 'SLAVE') return
  const isConsumed = (topic: string): boolean =>
    offsets
      .whichGroupByTopic(topic)
      .flatMap((group) => offsets.entryOf(group, topic))
      .some((entry) => [...entry.offsets].some(([, offset]) => offset > 0))
  for (const topic of new Set([...left.topics, ...store.topicNames()])) {
    if (!left.lacksQueues(topic) || topics.isSystemTopic(topic) || isLiteQueue(topic)) continue
    const isListed = topics.select(topic) !== undefined
    if (isListed && !left.wasDeleted(topic, isConsumed(topic))) continue
    deleted.add(topic, store.maxPhysicalOffset)
    if (!isListed) offsets.cleanOffsetByTopic(topic)
    log.info(
      { event: 'topic_deleted_by_apache', topic, isRecreated: isListed },
      "Apache's broker has deleted a topic; its earlier messages in the commit log are not served",
    )
  }
}
