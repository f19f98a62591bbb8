import type { Logger } from '@apogee/base'
import type { Env } from '@apogee/env'
import { isLiteQueue } from '@apogee/protocol'
import { type ApacheQueues, type MessageStore, markLock } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { TableFile } from '../persist/table-file.ts'
import type { TableRepairs } from '../persist/table-repairs.ts'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'

interface Owners {
  config: BrokerConfig
  deleted: DeletedTopics
  files: { readonly deleted: TableFile; readonly topics: TableFile }
  identity: { readonly storeId: string }
  offsets: ConsumerOffsetManager
  repairs: Pick<TableRepairs, 'stateOf'>
  store: MessageStore
  topics: TopicConfigManager
}

/**
 * Records the topics that Apache's broker has deleted since a rollback, so that neither recovery nor a replica restores
 * their messages. If lost files could explain the missing queues, the messages are kept. Call this before `recoverTopics`.
 * The store must still have the evidence that Apache's broker ran. It is removed once the deletions are saved.
 */
export async function recordApacheDeletions(
  left: ApacheQueues,
  owners: Owners,
  { env, log }: { env: Pick<Env, 'disk'>; log: Logger },
): Promise<void> {
  const { files, store } = owners
  if (addDeletions(left, owners, log) > 0) {
    await files.deleted.saveSoon()
    await files.topics.saveSoon()
  }
  markLock(env.disk, store.options.root)
}

/** Returns the number of deletions added. */
function addDeletions(left: ApacheQueues, owners: Owners, log: Logger): number {
  const { config, deleted, identity, offsets, repairs, store, topics } = owners
  // A missing identity means that Apache's broker was started with an empty config/.
  const isSaved =
    ['advanced', 'rewritten'].includes(repairs.stateOf('topics')) && identity.storeId !== ''
  // Apache's slave keeps the queues of deleted topics. It learns of the deletions from its master's records.
  if (!isSaved || config.values.brokerRole === 'SLAVE') return 0
  let count = 0
  const isConsumed = (topic: string): boolean =>
    offsets
      .whichGroupByTopic(topic)
      .flatMap((group) => offsets.entryOf(group, topic))
      .some((entry) => [...entry.offsets].some(([, offset]) => offset > 0))
  for (const topic of new Set([...left.topics, ...store.topicNames()])) {
    if (!left.lacksQueues(topic) || topics.isSystemTopic(topic) || isLiteQueue(topic)) continue
    const isListed = topics.select(topic) !== undefined
    if (isListed && !left.wasDeleted(topic, isConsumed(topic))) continue
    count++
    deleted.add(topic, store.maxPhysicalOffset)
    if (!isListed) offsets.cleanOffsetByTopic(topic)
    log.info(
      { event: 'topic_deleted_by_apache', topic, isRecreated: isListed },
      "Apache's broker has deleted a topic; its earlier messages in the commit log are not served",
    )
  }
  return count
}
