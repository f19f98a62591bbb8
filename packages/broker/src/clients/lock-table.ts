import { GroupTable, insert } from '@apogee/base'

/** Locks by group and queue. A queue is `topic@brokerName@queueId`. */
export class LockTable<Lock> {
  size = 0
  private readonly byGroup = new Map<string, Map<string, Lock>>()
  /** The number of locks that each group has in each topic. */
  private readonly counts = new GroupTable<number>()

  get groups(): ReadonlyMap<string, ReadonlyMap<string, Lock>> {
    return this.byGroup
  }

  groupsOf(topic: string): Iterable<string> {
    return this.counts.topics.get(topic)?.keys() ?? []
  }

  /** The queue must not have a lock yet. */
  add(group: string, queue: string, lock: Lock): void {
    const locks = this.byGroup.get(group) ?? insert(this.byGroup, group, new Map())
    locks.set(queue, lock)
    this.count(group, queue, 1)
  }

  delete(group: string, queues: Iterable<string>): void {
    const locks = this.byGroup.get(group)
    if (locks === undefined) return
    for (const queue of queues) if (locks.delete(queue)) this.count(group, queue, -1)
    if (locks.size === 0) this.byGroup.delete(group)
  }

  private count(group: string, queue: string, change: number): void {
    const topic = queue.slice(0, queue.indexOf('@'))
    const count = (this.counts.get(topic, group) ?? 0) + change
    if (count === 0) this.counts.delete(topic, group)
    else this.counts.set(topic, group, count)
    this.size += change
  }
}
