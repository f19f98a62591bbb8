import { InternedText, insert } from '@apogee/base'
import { inspectRecord, isSystemTopic, RECORD_OK, RecordView } from '@apogee/protocol'
import { hasQueue } from '@apogee/store'
import type { QueueRow } from '../snapshot.ts'

/** The end offsets of a queue's last record, and of the last one that the master had dispatched before the snapshot. */
interface QueueEnds {
  last: number
  dispatched: number
}

/**
 * Infers topic deletions from an Apache commit log, which does not record them. Without them, rebuilding the consume
 * queues would bring deleted messages back.
 */
export class TopicDeletions {
  private readonly dispatched: number
  private readonly queues = new Map<string, Map<number, QueueEnds>>()
  private readonly ends = new Map<string, number>()
  private readonly names = new InternedText()
  private readonly view = new RecordView()

  /** See BackupOrigin for `dispatched`. */
  constructor(dispatched: number) {
    this.dispatched = dispatched
  }

  /** Takes the next whole records of the log. A queue that restarts at offset 0 was deleted after its previous record. */
  scan(bytes: Buffer): void {
    const { view } = this
    for (let at = 0; inspectRecord(bytes, at, bytes.length, view) === RECORD_OK; ) {
      at += view.totalSize
      if (!hasQueue(view.sysFlag)) continue
      const topic = this.names.at(bytes, view.topicStart, view.topicEnd)
      const queues = this.queues.get(topic) ?? insert(this.queues, topic, new Map())
      const queue: QueueEnds =
        queues.get(view.queueId) ?? insert(queues, view.queueId, { last: 0, dispatched: 0 })
      if (view.queueOffset === 0) this.add(topic, queue.last)
      queue.last = view.physicalOffset + view.totalSize
      if (queue.last <= this.dispatched) queue.dispatched = queue.last
    }
  }

  /**
   * Returns the log offset of each topic's last deletion. `rows` lists all queues of the master's topics: records were
   * also deleted if their topic is missing there, or their queue has never had a message.
   */
  finish(rows: readonly QueueRow[]): Map<string, number> {
    const listed = new Set(rows.map(([topic]) => topic))
    for (const [topic, queueId, nextOffset] of rows) {
      if (nextOffset === 0) this.add(topic, this.queues.get(topic)?.get(queueId)?.dispatched ?? 0)
    }
    for (const [topic, queues] of this.queues) {
      if (listed.has(topic)) continue
      for (const queue of queues.values()) this.add(topic, queue.dispatched)
    }
    return this.ends
  }

  /** System topics cannot be deleted, and some versions do not list them. */
  private add(topic: string, end: number): void {
    if (end > (this.ends.get(topic) ?? 0) && !isSystemTopic(topic)) this.ends.set(topic, end)
  }
}
