/** Clients can ask about any name, so the table is emptied when it has this many topics. */
const TOPICS_MAX = 500_000
/** Queue ids from this one on share a bit, which is never set. */
const SHARED_BIT = 29

/**
 * Remembers which queues have no folder. Lag figures and metrics ask about every queue of every topic, and a system call
 * for each would take many seconds.
 */
export class AbsentQueues {
  /** By topic: one bit for each absent queue. */
  private readonly topics = new Map<string, number>()
  private readonly withoutFolder = new Set<string>()

  has(topic: string, queueId: number): boolean {
    if (this.withoutFolder.has(topic)) return true
    return ((this.topics.get(topic) ?? 0) & (1 << Math.min(queueId, SHARED_BIT))) !== 0
  }

  /** `hasFolder` tells whether the topic has a folder. It is called only for the first absent queue of a topic. */
  add(topic: string, queueId: number, hasFolder: () => boolean): void {
    if (this.topics.size >= TOPICS_MAX) this.topics.clear()
    if (this.withoutFolder.size >= TOPICS_MAX) this.withoutFolder.clear()
    if (!this.topics.has(topic) && !hasFolder()) {
      this.withoutFolder.add(topic)
      return
    }
    const known = this.topics.get(topic) ?? 0
    const isTracked = queueId >= 0 && queueId < SHARED_BIT
    this.topics.set(topic, isTracked ? known | (1 << queueId) : known)
  }

  /** Call this before a queue of the topic is created. */
  forget(topic: string): void {
    this.topics.delete(topic)
    this.withoutFolder.delete(topic)
  }

  /** No deletion removes the names that never had a folder, such as those of unused retry topics. */
  forgetTopicsWithoutFolder(): void {
    this.withoutFolder.clear()
  }
}
