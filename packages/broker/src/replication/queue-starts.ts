import type { TopicStatsTable } from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'

/** Topics that are requested in one call of `copy`, so that a large table does not hold up the other tables. */
const TOPICS_AT_ONCE = 200

/** Resolves to the other broker's answer to GET_TOPIC_STATS_INFO (202); null when it does not have the topic. */
export type FetchStats = (topic: string) => Promise<TopicStatsTable | null>

export interface QueueStartsDeps {
  store: Pick<
    MessageStore,
    | 'advanceQueue'
    | 'maxOffset'
    | 'maxPhysicalOffset'
    | 'minPhysicalOffset'
    | 'options'
    | 'queuesOf'
  >
  topics: Pick<TopicConfigManager, 'all' | 'isSystemTopic' | 'select'>
}

/**
 * Copies from another broker with the same log where the queues begin of which this broker has no record. Retention had
 * deleted their records before this broker began to copy. Without their offsets, this broker would begin these queues at 0
 * when it becomes the master. Apache's brokers and all versions of Apogee answer the request.
 */
export class QueueStarts {
  private readonly deps: QueueStartsDeps
  /** The topics that are still to be requested; the last one is next. */
  private left: string[] = []
  /** The state of this broker's log when `left` was filled. */
  private filledWhen: 'never' | 'empty' | 'begun' = 'never'

  constructor(deps: QueueStartsDeps) {
    this.deps = deps
  }

  /**
   * Copies the next topics, and resolves to true when none is left. `logEnd` is the end of the other broker's log, as far
   * as it is known. Rejects when `fetch` does, or with a DiskError; the next call goes on with the same topic.
   */
  async copy(fetch: FetchStats, logEnd: number): Promise<boolean> {
    const { store } = this.deps
    this.fill(logEnd)
    for (let asked = 0; asked < TOPICS_AT_ONCE && this.left.length > 0; asked++) {
      const topic = this.left.at(-1)!
      const stats = this.lacksQueues(topic) ? await fetch(topic) : null
      for (const { key, value } of stats?.offsetTable ?? []) {
        if (value.minOffset > 0) store.advanceQueue(topic, key.queueId, value.minOffset)
      }
      this.left.pop()
    }
    return this.left.length === 0
  }

  /**
   * Lists the topics once while the log is empty, and once more when it has begun, because the other broker may have
   * deleted further files in between. A log that begins at 0 lacks no queue.
   */
  private fill(logEnd: number): void {
    const { store, topics } = this.deps
    const hasBegun = store.minPhysicalOffset > 0
    const mayBeginLater = store.maxPhysicalOffset === 0 && logEnd > store.options.commitLogFileSize
    const state = hasBegun ? 'begun' : mayBeginLater ? 'empty' : this.filledWhen
    if (state === this.filledWhen) return
    this.filledWhen = state
    const names = [...topics.all()].map(({ topicName }) => topicName)
    const isSystem = (name: string): boolean => topics.isSystemTopic(name)
    // System topics are requested first, because messages wait in them.
    this.left = [...names.filter((name) => !isSystem(name)), ...names.filter(isSystem)]
  }

  private lacksQueues(topic: string): boolean {
    const { store, topics } = this.deps
    const { readQueueNums = 0, writeQueueNums = 0 } = topics.select(topic) ?? {}
    const known = store.queuesOf(topic).filter((queueId) => store.maxOffset(topic, queueId) > 0)
    return known.length < Math.max(readQueueNums, writeQueueNums)
  }
}
