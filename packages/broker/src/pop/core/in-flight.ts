import { insert } from '@apogee/base'
import { type CheckPoint, countBits, PopQueue } from './check-point.ts'
import { DueHeap } from './due-heap.ts'

/** The check points of one revive queue that are not finished, in the order of the queue. */
class ReviveList {
  first: CheckPoint | null = null
  last: CheckPoint | null = null
  /** All records below this queue offset are known here. */
  end = 0
  /**
   * Queue offsets above `end` of records that this broker has written. Other programs have written the records between
   * them.
   */
  readonly own: Set<number> = new Set()

  add(point: CheckPoint): void {
    // Check points are added in the order of their records, except for some whose records other programs have written.
    let before = this.last
    while (before !== null && before.reviveOffset > point.reviveOffset) before = before.before
    point.before = before
    point.after = before === null ? this.first : before.after
    if (point.after === null) this.last = point
    else point.after.before = point
    if (before === null) this.first = point
    else before.after = point
  }

  remove(point: CheckPoint): void {
    if (point.before === null) this.first = point.after
    else point.before.after = point.after
    if (point.after === null) this.last = point.before
    else point.after.before = point.before
    point.before = point.after = null
  }
}

/**
 * The messages that groups have received by POP and not acknowledged yet. They are ordered in three ways: by queue and
 * start offset, to find those of an acknowledgement; by the time at which they become visible again; and by their place
 * in the revive queues, to know from which record on a later start must read. Knows neither clock nor log.
 */
export class InFlight {
  /** Check points that are stored and not finished, the next one that is due first. */
  readonly due: DueHeap = new DueHeap()
  /** Number of check points. */
  size = 0
  /** Number of check points of each group that has any. */
  private readonly sizes = new Map<string, number>()
  /** By topic, group and queue id. */
  private readonly queues = new Map<string, Map<string, Map<number, PopQueue>>>()
  /** By the id of the revive queue, which can be any number: clients may send to the revive topic themselves. */
  private readonly lists = new Map<number, ReviveList>()

  /**
   * Returns the queue, as the group reads it. The object stays the same while something of the queue is in flight, unless
   * the topic is deleted.
   */
  queue(topic: string, group: string, queueId: number): PopQueue {
    const groups = this.queues.get(topic) ?? insert(this.queues, topic, new Map())
    const queues = groups.get(group) ?? insert(groups, group, new Map())
    return queues.get(queueId) ?? insert(queues, queueId, new PopQueue(topic, group, queueId))
  }

  /** Returns the queue if the group has read it. */
  findQueue(topic: string, group: string, queueId: number): PopQueue | undefined {
    return this.queues.get(topic)?.get(group)?.get(queueId)
  }

  *queuesOf(group: string): Generator<PopQueue> {
    for (const groups of this.queues.values()) yield* groups.get(group)?.values() ?? []
  }

  *allQueues(): Generator<PopQueue> {
    for (const groups of this.queues.values()) {
      for (const queues of groups.values()) yield* queues.values()
    }
  }

  /**
   * Ends each message in a check point when a later one holds it alone, and returns the check points that have changed. A
   * new invisible time takes two records, and a crash between them would otherwise leave the message in flight twice.
   */
  finishReplaced(): CheckPoint[] {
    const changed: CheckPoint[] = []
    for (const queue of this.allQueues()) {
      const points = [...queue.allPoints()].filter(({ isOrdered }) => !isOrdered)
      const alone = new Map<number, CheckPoint>()
      for (const point of points.sort((a, b) => b.popTime - a.popTime)) {
        const replaced = point
          .offsetsOf(~point.done)
          .filter((offset) => alone.get(offset)?.epoch === point.epoch)
        for (const offset of replaced) this.done(point, point.bitOf(offset))
        if (replaced.length > 0) changed.push(point)
        else if (point.offsets.length === 1 && !point.isDone) alone.set(point.offsets[0]!, point)
      }
    }
    return changed
  }

  /** Adds a check point whose record is appended. It becomes due after `markStored`. */
  add(point: CheckPoint): void {
    const { points } = point.queue
    point.sameStart = points.get(point.startOffset) ?? null
    points.set(point.startOffset, point)
    this.listOf(point.reviveQueueId).add(point)
    point.isIn = true
    point.queue.messages += point.left
    this.count(point.queue.group, 1)
  }

  /**
   * Whether a group must wait for further messages. Once all groups together have `sizeMax` check points, only those
   * wait that have at least an equal share of that number, so that a group whose messages fail does not stop the
   * others.
   */
  isFull(group: string, sizeMax: number): boolean {
    return this.size >= sizeMax && (this.sizes.get(group) ?? 0) * this.sizes.size >= sizeMax
  }

  /** The record of a check point is stored: from now on its messages may become visible again. */
  markStored(point: CheckPoint): void {
    // Its topic was deleted in the meantime.
    if (!point.isIn) return
    if (point.isDone) this.finish(point)
    else this.due.add(point)
  }

  /** The messages of a check point become visible again at another time. */
  postpone(point: CheckPoint, dueMs: number): void {
    if (point.heapIndex < 0) return
    this.due.remove(point)
    point.dueMs = dueMs
    this.due.add(point)
  }

  /** Marks messages as done. Returns the bits that were not marked before. */
  done(point: CheckPoint, bits: number): number {
    const news = bits & ~point.done
    point.done |= bits
    if (point.isIn) point.queue.messages -= countBits(news)
    if (point.isDone && point.heapIndex >= 0) this.finish(point)
    return news
  }

  /** Forgets a topic that was deleted, with everything that is in flight from it. */
  forget(topic: string): void {
    for (const queues of this.queues.get(topic)?.values() ?? []) {
      for (const queue of queues.values()) this.forgetQueue(queue)
    }
    this.queues.delete(topic)
  }

  /** Ends everything that is in flight from a queue, because of a fence. The group reads on with a new object. */
  fence(queue: PopQueue): void {
    let { voidPopTime } = queue
    for (const { popTime } of queue.allPoints()) voidPopTime = Math.max(voidPopTime, popTime)
    this.forgetQueue(queue)
    if (voidPopTime >= 0)
      this.queue(queue.topic, queue.group, queue.queueId).voidPopTime = voidPopTime
  }

  private forgetQueue(queue: PopQueue): void {
    this.queues.get(queue.topic)?.get(queue.group)?.delete(queue.queueId)
    // A check point that is still being stored must not move the group's offset any more. NaN differs from every epoch.
    queue.epoch = Number.NaN
    for (const point of Array.from(queue.allPoints())) this.finish(point)
  }

  /** Forgets queues from which nothing is in flight. They are made again when they are read. */
  forgetIdle(): void {
    for (const [topic, groups] of this.queues) {
      for (const [group, queues] of groups) {
        for (const [queueId, queue] of queues) if (queue.isIdle) queues.delete(queueId)
        if (queues.size === 0) groups.delete(group)
      }
      if (groups.size === 0) this.queues.delete(topic)
    }
  }

  /**
   * The group was sent to `offset`. The messages that it has received in order do not lock the queue any more. Those from
   * `offset` on are not in flight any more, because the group reads them again.
   */
  rewind(queue: PopQueue, offset: number): void {
    if (queue.order !== null) this.finish(queue.order.point)
    queue.order = null
    queue.epoch++
    queue.next = offset
    for (const point of Array.from(queue.allPoints())) {
      for (const one of point.offsets) if (one >= offset) this.done(point, point.bitOf(one))
    }
  }

  /** Removes a check point, whether its messages are done or not. */
  finish(point: CheckPoint): void {
    if (!point.isIn) return
    point.isIn = false
    const { points } = point.queue
    let other = points.get(point.startOffset) ?? null
    if (other === point) {
      if (point.sameStart === null) points.delete(point.startOffset)
      else points.set(point.startOffset, point.sameStart)
    } else {
      while (other !== null && other.sameStart !== point) other = other.sameStart
      if (other !== null) other.sameStart = point.sameStart
    }
    point.sameStart = null
    point.queue.messages -= point.left
    this.due.remove(point)
    this.listOf(point.reviveQueueId).remove(point)
    this.count(point.queue.group, -1)
  }

  /** The record of a check point was written again, at `reviveOffset`. */
  moved(point: CheckPoint, reviveOffset: number): void {
    if (point.heapIndex < 0) return
    const list = this.listOf(point.reviveQueueId)
    list.remove(point)
    point.reviveOffset = reviveOffset
    list.add(point)
  }

  /** Notes that the records of a revive queue are known up to `end`. */
  known(reviveQueueId: number, end: number): void {
    const list = this.listOf(reviveQueueId)
    list.end = Math.max(list.end, end)
    while (list.own.delete(list.end)) list.end++
  }

  /** Notes a record that this broker has appended to a revive queue. */
  wrote(reviveQueueId: number, queueOffset: number): void {
    const list = this.listOf(reviveQueueId)
    if (queueOffset > list.end) list.own.add(queueOffset)
    else this.known(reviveQueueId, queueOffset + 1)
  }

  /** The ids of the revive queues that were read or written. */
  get reviveQueues(): Iterable<number> {
    return this.lists.keys()
  }

  knownEnd(reviveQueueId: number): number {
    return this.listOf(reviveQueueId).end
  }

  /** The first unfinished check point of a revive queue. */
  firstOf(reviveQueueId: number): CheckPoint | null {
    return this.listOf(reviveQueueId).first
  }

  /** Queue offset of the first record that a later start needs. */
  neededFrom(reviveQueueId: number): number {
    const { end, first } = this.listOf(reviveQueueId)
    return first === null ? end : Math.min(end, first.reviveOffset)
  }

  private count(group: string, change: number): void {
    const size = (this.sizes.get(group) ?? 0) + change
    if (size === 0) this.sizes.delete(group)
    else this.sizes.set(group, size)
    this.size += change
  }

  private listOf(reviveQueueId: number): ReviveList {
    return this.lists.get(reviveQueueId) ?? insert(this.lists, reviveQueueId, new ReviveList())
  }
}
