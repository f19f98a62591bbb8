import { insert } from '@apogee/base'
import type { LoadedOffsets } from '../../offset/consumer-offset-manager.ts'
import type { QueueOffset } from './core/offset-merge.ts'

/**
 * The offsets that clients committed to this slave and that the master does not have yet, saved in
 * config/slaveOffsets.json. Only the last commit for each queue counts. There are at most as many as the slave has offsets
 * (offsetsMax). Java: none; there, the master's older offsets overwrite them.
 */
export class SlaveOffsets {
  /** Called on every change, because config/slaveOffsets.json must then be written. */
  onChange: () => void = () => {}
  /** Whether an earlier version wrote the file, which did not remove offsets once a Raft group had them. */
  mayBeLeftOver: boolean = false
  /** By `topic@group` and queue id. */
  private readonly rows = new Map<string, Map<number, QueueOffset>>()
  private count = 0

  get size(): number {
    return this.count
  }

  *all(): Iterable<QueueOffset> {
    for (const queues of this.rows.values()) yield* queues.values()
  }

  byTopicAndGroup(): ReadonlyMap<string, ReadonlyMap<number, QueueOffset>> {
    return this.rows
  }

  committed(group: string, topic: string, queueId: number, offset: number): void {
    this.put({ group, topic, queueId, offset })
    this.onChange()
  }

  private put(one: QueueOffset): void {
    const key = `${one.topic}@${one.group}`
    const queues = this.rows.get(key) ?? insert(this.rows, key, new Map())
    if (!queues.has(one.queueId)) this.count++
    queues.set(one.queueId, one)
  }

  /** Removes an offset that the master has taken or refused for good. A newer commit for the same queue stays. */
  remove(one: QueueOffset): void {
    const key = `${one.topic}@${one.group}`
    const queues = this.rows.get(key)
    if (queues?.get(one.queueId) !== one) return
    queues.delete(one.queueId)
    if (queues.size === 0) this.rows.delete(key)
    this.count--
    this.onChange()
  }

  /** Removes all offsets in a topic that the master has deleted: they would skip messages of a new topic of that name. */
  forgetTopic(topic: string): void {
    this.forget((one) => one.topic === topic)
  }

  /** Removes all offsets of a group that the master has deleted with its offsets. */
  forgetGroup(group: string): void {
    this.forget((one) => one.group === group)
  }

  private forget(isMeant: (one: QueueOffset) => boolean): void {
    for (const one of this.all()) if (isMeant(one)) this.remove(one)
  }

  /** Returns the offsets of those queues that `entries` name, too. */
  among(entries: Iterable<LoadedOffsets>): QueueOffset[] {
    const found: QueueOffset[] = []
    if (this.count === 0) return found
    for (const { group, offsets, topic } of entries) {
      const queues = this.rows.get(`${topic}@${group}`)
      for (const [queueId] of offsets) {
        const one = queues?.get(queueId)
        if (one !== undefined) found.push(one)
      }
    }
    return found
  }

  /** Removes all offsets, because a broker that starts as a master has no master to send them to. */
  clear(): void {
    if (this.count === 0) return
    this.rows.clear()
    this.count = 0
    this.onChange()
  }

  /**
   * Called when the broker starts in a Raft group. `isMember`: it was in the group before. Then offsets that an earlier
   * version has left in the file are older than those of the group. Otherwise the broker was a slave until now, and its
   * group must get them. The file is written in both cases, because it cannot be told apart at the next start.
   */
  join(isMember: boolean): void {
    if (!this.mayBeLeftOver || this.size === 0) return
    this.mayBeLeftOver = false
    if (isMember) this.clear()
    else this.onChange()
  }

  load(entries: Iterable<LoadedOffsets>): void {
    for (const { topic, group, offsets } of entries) {
      for (const [queueId, offset] of offsets) {
        this.put({ group, topic, queueId, offset })
      }
    }
  }
}
