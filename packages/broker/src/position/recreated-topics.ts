import type { Clock } from '@apogee/env'
import type { DeletedTopics } from '../topic/deleted-topics.ts'

/** For this long after a deletion, every consumer is suspected of having kept its position. */
const RECENT_MS = 600_000
const RECENT_MAX = 100_000

/** Tells whether a consumer may have its position from a deleted topic of the same name. */
export class RecreatedTopics {
  private readonly deleted: DeletedTopics
  private readonly clock: Clock
  /** Monotonic times of the deletions since the start, oldest first. */
  private readonly recent = new Map<string, number>()

  constructor(deleted: DeletedTopics, clock: Clock) {
    this.deleted = deleted
    this.clock = clock
  }

  topicDeleted(topic: string): void {
    this.recent.delete(topic)
    this.recent.set(topic, this.clock.monotonicMs())
    this.expire()
  }

  expire(): void {
    const nowMs = this.clock.monotonicMs()
    for (const [name, atMs] of this.recent) {
      if (nowMs - atMs < RECENT_MS && this.recent.size <= RECENT_MAX) break
      this.recent.delete(name)
    }
  }

  /** Allocates nothing. */
  wasDeleted(topic: string): boolean {
    return this.deleted.endOf(topic) !== undefined || this.isRecent(topic)
  }

  isRecent(topic: string): boolean {
    const atMs = this.recent.get(topic)
    return atMs !== undefined && this.clock.monotonicMs() - atMs < RECENT_MS
  }
}
