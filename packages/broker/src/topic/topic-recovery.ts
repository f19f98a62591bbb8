import type { Logger } from '@apogee/base'
import { type Clock, TimeSlices } from '@apogee/env'
import { PermName, RESOLUTION_QUEUE_ID, validateTopic } from '@apogee/protocol'
import { type ConsumeQueue, type MessageStore, QueueUnits } from '@apogee/store'
import type { DeletedTopics } from './deleted-topics.ts'
import { defaultTopicSettings } from './topic-config.ts'
import type { TopicConfigManager } from './topic-config-manager.ts'

export interface TopicRecoveryDeps {
  topics: TopicConfigManager
  deleted: DeletedTopics
  /** See MissingLog. */
  missingLog?: { formerStart(logStart: number): number }
  store: MessageStore
  log: Logger
  clock: Clock
}

/**
 * Creates the topics that have queues in the store but are missing in the topic table. A send that creates a topic does not
 * wait until topics.json is written, so a crash can leave messages whose topic is not in the file. The topic gets as many
 * queues as the store has.
 *
 * Queues that hold only messages of a deleted topic are removed instead. Java: none; Apache would not serve such queues.
 * Resolves to the topics whose queues were removed.
 */
export async function recoverTopics(deps: TopicRecoveryDeps): Promise<string[]> {
  const { deleted, missingLog, store, topics } = deps
  const logStart = missingLog?.formerStart(store.minPhysicalOffset) ?? store.minPhysicalOffset
  deleted.fit(Math.min(logStart, store.expiredBelow), store.maxPhysicalOffset)
  const slices = new TimeSlices(deps.clock)
  const removed: string[] = []
  for (const topic of store.topicNames()) {
    if (slices.isOver()) await slices.next()
    const end = deleted.endOf(topic) ?? 0
    const deletedEnd = end > store.minPhysicalOffset ? end : undefined
    if (deletedEnd === undefined && topics.select(topic) !== undefined) continue
    if (store.queuesOf(topic).length === 0) continue
    if (deletedEnd === undefined || (await holdsFrom(store, topic, deletedEnd))) {
      if (deletedEnd !== undefined) await emptyOldQueues(deps, topic, deletedEnd)
      if (topics.select(topic) !== undefined || topics.isSystemTopic(topic)) continue
      if (validateTopic(topic) === null) recover(deps, topic)
      continue
    }
    // Remove them even if the name is in use again: messages of the deleted topic must not appear in the new one.
    // Pass the deletion's offset, because a repair can still restore later records, which belong to the new topic.
    removeQueues(deps, topic, deletedEnd)
    removed.push(topic)
  }
  return removed
}

/**
 * Raises a topic's number of read queues to include every queue that has messages. Call it for an outdated topic table,
 * which lacks the queues that were added after it was saved.
 */
export function recoverQueues({
  log,
  store,
  topics,
}: Pick<TopicRecoveryDeps, 'log' | 'store' | 'topics'>): void {
  for (const topic of store.topicNames()) {
    const config = topics.select(topic)
    if (config === undefined || topics.isSystemTopic(topic)) continue
    const isHidden = (id: number): boolean =>
      id >= config.readQueueNums &&
      id !== RESOLUTION_QUEUE_ID &&
      store.minOffset(topic, id) < store.maxOffset(topic, id)
    const queues = Math.max(-1, ...store.queuesOf(topic).filter(isHidden)) + 1
    if (queues === 0) continue
    const { order, perm, topicFilterType, topicSysFlag, writeQueueNums } = config
    const kept = { order, perm, topicFilterType, topicSysFlag, writeQueueNums }
    const problem = topics.update([
      { ...kept, topicName: topic, readQueueNums: queues, attributes: new Map() },
    ])
    log.warn(
      {
        event: 'topic_queues_recovered',
        topic,
        queues,
        ...(problem && { detail: problem.detail }),
      },
      'An outdated topic table lacked queues that have messages; the broker raises the number of read queues',
    )
  }
}

/** Removes the queues of a topic. Records below `logEnd` that are still to come belong to the deleted topic, too. */
export function removeQueues(
  { log, store }: Pick<TopicRecoveryDeps, 'log' | 'store'>,
  topic: string,
  logEnd?: number,
): void {
  try {
    store.deleteTopic(topic, logEnd)
    log.info(
      { event: 'deleted_topic_cleaned', topic },
      'The remaining queues of a deleted topic were removed',
    )
  } catch (error) {
    log.warn(
      { event: 'deleted_topic_cleanup_failed', topic, err: error },
      'The remaining queues of a deleted topic could not be removed',
    )
  }
}

function recover({ log, store, topics }: TopicRecoveryDeps, topicName: string): void {
  const queues =
    Math.max(0, ...store.queuesOf(topicName).filter((id) => id !== RESOLUTION_QUEUE_ID)) + 1
  // The permission that normal, retry and dead-letter topics get when they are created automatically.
  const perm = PermName.READ | PermName.WRITE
  const settings = { ...defaultTopicSettings, readQueueNums: queues, writeQueueNums: queues, perm }
  const problem = topics.update([{ topicName, ...settings, attributes: new Map() }])
  if (problem === null)
    log.warn(
      { event: 'topic_recovered', topic: topicName, queues, perm },
      'A topic had messages in the store but no configuration, and was recreated with default settings',
    )
  else {
    const { code, detail } = problem
    log.error(
      { event: 'topic_recreation_failed', topic: topicName, queues, code, detail },
      'A topic has messages in the store but no configuration, and could not be recreated; its messages are not served',
    )
  }
}

/**
 * Whether the topic has a message at `logOffset` of the log or above. Returns true when that cannot be read, because
 * callers remove the queues otherwise.
 */
export async function holdsFrom(
  store: MessageStore,
  topic: string,
  logOffset: number,
  queueIds: readonly number[] = store.queuesOf(topic),
): Promise<boolean> {
  for (const queueId of queueIds) {
    const queue = queueOf(store, topic, queueId)
    if (queue === null) return true
    if (queue.maxOffset <= queue.minOffset()) continue
    if (queue.lastPosition >= logOffset) return true
    if (queue.lastPosition >= 0) continue
    const newest = await new Promise<number>((resolve) => {
      const units = new QueueUnits(1)
      queue.read(queue.maxOffset - 1, 1, units, (error) => {
        const isRead = error === null && units.count > 0
        resolve(isRead ? units.physicalOffset[0]! : Number.MAX_SAFE_INTEGER)
      })
    })
    if (newest >= logOffset) return true
  }
  return false
}

/**
 * Empties those queues of a topic made again that hold only messages of the deleted topic, whose records end at `logEnd`.
 * Another queue must hold a newer message: then no record of the deleted topic is still to come. Returns false when a queue
 * could not be emptied now.
 */
export async function emptyOldQueues(
  { log, store }: Pick<TopicRecoveryDeps, 'log' | 'store'>,
  topic: string,
  logEnd: number,
): Promise<boolean> {
  let isDone = true
  for (const queueId of store.queuesOf(topic)) {
    const end = queueOf(store, topic, queueId)?.maxOffset ?? 0
    if (end === 0 || (await holdsFrom(store, topic, logEnd, [queueId]))) continue
    // A new message has come meanwhile, and has begun the queue anew.
    if (queueOf(store, topic, queueId)?.maxOffset !== end) continue
    try {
      store.emptyQueue(topic, queueId)
      log.info(
        { event: 'deleted_queue_cleaned', topic, queueId },
        'A queue held only messages of a deleted topic of the same name, and was emptied',
      )
    } catch (error) {
      isDone = false
      log.warn(
        { event: 'deleted_queue_cleanup_failed', topic, queueId, err: error },
        'A queue holds only messages of a deleted topic of the same name, and could not be emptied',
      )
    }
  }
  return isDone
}

/** Returns null when the queue cannot be loaded from disk. */
export function queueOf(store: MessageStore, topic: string, queueId: number): ConsumeQueue | null {
  try {
    return store.consumeQueue(topic, queueId)
  } catch {
    return null
  }
}
