import { TimeSlices } from '@apogee/env'
import { validateTopic } from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import {
  emptyOldQueues,
  holdsFrom,
  queueOf,
  removeQueues,
  type TopicRecoveryDeps,
} from '../../topic/topic-recovery.ts'

/** How often queues are checked when no topic has changed: records of a deleted topic may arrive after its deletion. */
const AGAIN_MS = 30_000

/**
 * Removes the queues of topics that the master has deleted.
 *
 * The topics and the log arrive separately. So when the slave hears of a deletion, more records of the deleted topic may
 * still follow, and behind them records of a new topic with the same name. `logEnd` tells them apart: it is the end of the
 * master's log at a moment when the master did not have the topic. Queues whose records are all below it belong to the
 * deleted topic.
 */
export class QueueCleaning {
  private readonly deps: TopicRecoveryDeps
  private lastMs = 0
  /** Topics made again whose old queues could not be emptied yet, with the end of the log at their deletion. */
  private readonly unfinished = new Map<string, number>()

  constructor(deps: TopicRecoveryDeps) {
    this.deps = deps
  }

  /** Removes the queues of topics whose deletion is recorded. Queues stay when their topic is merely missing. */
  async clean(): Promise<void> {
    this.lastMs = this.deps.clock.monotonicMs()
    const { deleted, store, topics } = this.deps
    const slices = new TimeSlices(this.deps.clock)
    for (const [topic, logEnd] of deleted.entries()) {
      if (slices.isOver()) await slices.next()
      if (!store.topicNames().has(topic) || validateTopic(topic) !== null) continue
      if (topics.select(topic) !== undefined || topics.isSystemTopic(topic)) continue
      const before = headsOf(store, topic)
      if ((await holdsFrom(store, topic, logEnd)) || headsOf(store, topic) !== before) continue
      removeQueues(this.deps, topic, store.maxPhysicalOffset)
    }
  }

  /**
   * Notes which topics the master has deleted and made again. `deletions`: where the master's log ended at each deletion.
   * Returns the topics whose deletion is news to this slave.
   */
  recordDeletions(deletions: ReadonlyMap<string, number>): string[] {
    const { deleted, store, topics } = this.deps
    const news: string[] = []
    for (const [topic, end] of deletions) {
      // When the log has lost all records from before the deletion, `deleted` has lost the deletion, too.
      if (end <= store.minPhysicalOffset || end <= (deleted.endOf(topic) ?? 0)) continue
      if (topics.select(topic) === undefined) continue
      deleted.add(topic, end)
      news.push(topic)
    }
    return news
  }

  /**
   * Removes the messages of a topic that the master deleted when its log ended at `logEnd`, and made again.
   */
  async renew(topic: string, logEnd: number): Promise<void> {
    const { store } = this.deps
    let before: string
    do {
      before = headsOf(store, topic)
      if (await holdsFrom(store, topic, logEnd)) {
        if (!(await emptyOldQueues(this.deps, topic, logEnd))) this.unfinished.set(topic, logEnd)
        return
      }
    } while (headsOf(store, topic) !== before)
    // Even without queues, the store must hear of the deletion: it may still get records of the deleted topic.
    removeQueues(this.deps, topic, logEnd)
  }

  /** Repeats the last cleaning, at most every AGAIN_MS. Called when the topics have not changed since. */
  async again(): Promise<void> {
    const unfinished = [...this.unfinished]
    this.unfinished.clear()
    for (const [topic, logEnd] of unfinished) await this.renew(topic, logEnd)
    if (this.deps.clock.monotonicMs() - this.lastMs >= AGAIN_MS) await this.clean()
  }
}

/** Returns a text that changes with every record that arrives in one of the topic's queues. */
function headsOf(store: MessageStore, topic: string): string {
  return store
    .queuesOf(topic)
    .map((queueId) => queueOf(store, topic, queueId)?.maxOffset)
    .join()
}
