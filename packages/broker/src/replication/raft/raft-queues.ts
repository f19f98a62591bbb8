import type { Logger } from '@apogee/base'
import type { MessageStore } from '@apogee/store'
import type { DeletedTopics } from '../../topic/deleted-topics.ts'
import type { TopicConfigManager } from '../../topic/topic-config-manager.ts'
import { queueOf } from '../../topic/topic-recovery.ts'
import {
  type ControlLog,
  type ControlRecord,
  type ReplicatedTable,
  recordsOf,
} from './control-log.ts'

/** Topics and queues that a snapshot reads before it yields. Each may cost a few reads of the disk. */
const READS_AT_ONCE = 64

type QueueRow = readonly [topic: string, queueId: number, nextOffset: number]

interface Owners {
  store: MessageStore
  topics: TopicConfigManager
  deleted: DeletedTopics
}

/**
 * The next offset of each queue of a Raft group. Only snapshots have them, since each message tells the offset of its own
 * queue. A node whose log begins behind all records of a queue, or lacks the last ones, thus continues the queue where all
 * other nodes do.
 *
 *     queues    the offset that the next record behind this one gets: [["topic",0,17]]
 */
export class RaftQueues implements ReplicatedTable {
  readonly kinds: ReplicatedTable['kinds'] = {
    queues: {
      apply: (record) => (record.isLive ? this.applyQueueOffsets(record) : this.held.push(record)),
    },
  }
  private readonly owners: Owners
  private readonly log: ControlLog
  private readonly logger: Logger
  /** Records found at the start. They wait until it is known which topics were deleted behind them. */
  private readonly held: ControlRecord[] = []

  constructor(owners: Owners, log: ControlLog, logger: Logger) {
    this.owners = owners
    this.log = log
    this.logger = logger
  }

  *snapshot(): Generator<void> {
    const { store, topics } = this.owners
    // A node that has the first file of the log has all records.
    if (this.log.end() < store.replication.fileSize) return
    let rows: QueueRow[] = []
    let reads = 0
    for (const [topic, queueId] of this.queues()) {
      // The topic may have been deleted at the last `yield`.
      const isQueue = queueId >= 0 && topics.select(topic) !== undefined
      const nextOffset = isQueue ? (queueOf(store, topic, queueId)?.nextOffset ?? 0) : 0
      if (nextOffset > 0) rows.push([topic, queueId, nextOffset])
      if (++reads % READS_AT_ONCE !== 0) continue
      this.write(rows)
      rows = []
      yield
    }
    this.write(rows)
  }

  applyDeferred(): boolean {
    const record = this.held.shift()
    if (record !== undefined) this.applyQueueOffsets(record)
    return record !== undefined
  }

  /** Yields each queue of the store, and the id −1 for each topic, because listing its queues costs a read, too. */
  private *queues(): Generator<readonly [topic: string, queueId: number]> {
    const { store, topics } = this.owners
    for (const { topicName: topic } of topics.all()) {
      yield [topic, -1]
      try {
        for (const queueId of store.queuesOf(topic)) yield [topic, queueId]
      } catch (err) {
        this.logger.error(
          { event: 'raft_snapshot_queues_failed', topic, err },
          'The consume queues of a topic could not be listed; the snapshot lacks their offsets',
        )
      }
    }
  }

  private write(rows: readonly QueueRow[]): void {
    for (const { json } of recordsOf(this.log, rows, JSON.stringify)) this.log.write('queues', json)
  }

  private applyQueueOffsets({ end, json }: ControlRecord): void {
    const { deleted, store } = this.owners
    for (const [topic, queueId, offset] of JSON.parse(json.toString()) as QueueRow[]) {
      if ((deleted.endOf(topic) ?? 0) > end) continue
      try {
        store.advanceQueue(topic, queueId, offset, end)
      } catch (err) {
        this.logger.error(
          { event: 'queue_advance_failed', topic, queueId, offset, err },
          'A consume queue could not be advanced to the offset in the snapshot; its offsets may differ from those of the leader',
        )
      }
    }
  }
}
