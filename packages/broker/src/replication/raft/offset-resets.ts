import { MultiMap } from '@apogee/base'
import { topicOfLiteQueue } from '@apogee/protocol'

/** Offsets by `topic@group` and queue id. */
type Rows = ReadonlyMap<string, ReadonlyMap<number, number>>

/**
 * The offsets that were reset and that no consumer has picked up yet, according to the log of a Raft group, saved in
 * config/offsetResets.json. There are at most as many as the group has offsets (offsetsMax). Java: none; there, a new
 * master knows no resets.
 */
export class OffsetResets {
  /** Called on every change, because config/offsetResets.json must then be written. */
  onChange: () => void = () => {}
  private readonly rows = new Map<string, Map<number, number>>()
  private readonly keysByTopic = new MultiMap<string>()

  all(): Rows {
    return this.rows
  }

  /** Takes over some entries; a negative offset means that a consumer has picked up the reset. */
  apply(table: Rows): void {
    for (const [key, changes] of table) {
      const queues = this.rows.get(key) ?? new Map<number, number>()
      for (const [queueId, offset] of changes) {
        if (offset < 0) queues.delete(queueId)
        else queues.set(queueId, offset)
      }
      if (queues.size === 0) this.forget(key)
      else {
        this.rows.set(key, queues)
        this.keysByTopic.add(topicOf(key), key)
      }
    }
    this.onChange()
  }

  forget(key: string): void {
    if (!this.rows.delete(key)) return
    this.keysByTopic.delete(topicOf(key), key)
    this.onChange()
  }

  /** Forgets the resets in these topics and in their lite topics. */
  forgetTopics(topics: ReadonlySet<string>): void {
    for (const topic of topics) for (const key of this.keysByTopic.get(topic)) this.forget(key)
  }

  clear(): void {
    if (this.rows.size === 0) return
    this.rows.clear()
    this.keysByTopic.clear()
    this.onChange()
  }
}

function topicOf(key: string): string {
  return topicOfLiteQueue(key.slice(0, key.indexOf('@')))
}
