/** Most messages of one check point: their acknowledgements are the bits of an int. */
export const POINT_MESSAGES_MAX = 32

/** A queue of a topic, as one group receives its messages by POP. */
export class PopQueue {
  readonly topic: string
  readonly group: string
  readonly queueId: number
  /** Check points in flight by start offset. Those with the same start offset are linked by `sameStart`. */
  readonly points: Map<number, CheckPoint> = new Map()
  /** Check points that are appended but not stored yet. While there are any, the group reads on at `next`. */
  storing = 0
  next = 0
  /** Changes when the group is sent to another offset. Check points of an earlier epoch then do not move its offset. */
  epoch = 0
  /** The latest pop time among the check points that a fence has made void; −1 for none. */
  voidPopTime = -1
  /** The messages that were received last, if that was in order. */
  order: OrderLock | null = null
  /** Number of messages that are in flight. */
  messages = 0
  /** Whether the group is known to receive by POP. */
  isMarked = false
  /** A read of the queue is under way. The next read must wait, because it begins where this one ends. */
  isReading = false
  /** The queue is not read before this monotonic time: a read has failed, or its oldest file is being deleted. */
  unreadableUntilMs = 0

  constructor(topic: string, group: string, queueId: number) {
    this.topic = topic
    this.group = group
    this.queueId = queueId
  }

  /**
   * Whether nothing of the queue is in flight. This object can then be dropped, and made anew when the queue is read.
   */
  get isIdle(): boolean {
    return this.points.size === 0 && this.storing === 0 && !this.isReading
  }

  /**
   * The record of a check point did not come into the log, so the group gets its messages again. Later check points do
   * not move the group's offset any more, but earlier ones still do.
   */
  rollBack(lost: CheckPoint): void {
    // An operator has sent the group elsewhere since. In ordered consumption the offset has not moved.
    if (lost.isOrdered || lost.epoch !== this.epoch) return
    this.epoch++
    this.next = lost.startOffset
    for (const first of this.points.values()) {
      for (let point: CheckPoint | null = first; point !== null; point = point.sameStart) {
        const isEarlier = point.epoch === lost.epoch && point.end <= lost.startOffset
        if (isEarlier) point.epoch = this.epoch
      }
    }
  }

  *allPoints(): Generator<CheckPoint> {
    for (const first of this.points.values()) {
      for (let point: CheckPoint | null = first; point !== null; point = point.sameStart)
        yield point
    }
  }

  /** Returns the check point with this start and pop time. */
  find(startOffset: number, popTime: number): CheckPoint | null {
    let point = this.points.get(startOffset) ?? null
    while (point !== null && point.popTime !== popTime) point = point.sameStart
    return point
  }
}

/** Messages of a check point that stay invisible while their consumer is alive; see Leases. */
export interface Lease {
  readonly clientId: string
  /** Bits of the messages. */
  readonly bits: number
  /** The lease ends this long after the pop time, even if the consumer is alive. */
  readonly maxMs: number
}

/**
 * Messages that a group has received from one queue with one request, until each of them is done. Java: PopCheckPoint.
 */
export class CheckPoint {
  readonly queue: PopQueue
  readonly startOffset: number
  /** Time of the request, ms. It is part of the receipts that consumers send back. */
  readonly popTime: number
  readonly invisibleMs: number
  /** Queue offsets of the messages. */
  readonly offsets: readonly number[]
  /** Monotonic time at which the messages become visible again. */
  dueMs: number
  /** Bits of the messages that are done: acknowledged, or copied to another topic. */
  done = 0
  /** Bits of the messages for which the log has a record that they are done. */
  logged = 0
  /** Bits of the messages that are being moved to another check point. They may neither be revived nor moved again. */
  moving = 0
  /** The epoch of the queue to which the messages belong. */
  epoch: number
  /** The revive queue that holds the record of this check point, and the record's queue offset. */
  reviveQueueId = 0
  reviveOffset = -1
  /** Whether the messages are received in order: then they stay where they are until they are acknowledged. */
  isOrdered = false

  /**
   * Whether the messages come again without counting as one more attempt: their consumer has put them off, or the
   * broker only moves them to another retry topic.
   */
  isSuspended = false
  /** Whether the consumer has given the messages back, so that they wait for their retry. */
  isFailed = false
  /** Wall time at which the consumer got the messages. A new invisible time changes `popTime`, but not this time. */
  receivedMs: number
  /** The places in the log of the copies that stand for renewed messages, by queue offset; see PopRenewals. */
  copies: ReadonlyMap<number, number> | null = null
  lease: Lease | null = null
  /** Whether the check point is in flight. */
  isIn = false

  // Places in the structures of InFlight.
  sameStart: CheckPoint | null = null
  heapIndex = -1
  before: CheckPoint | null = null
  after: CheckPoint | null = null

  constructor(
    queue: PopQueue,
    startOffset: number,
    offsets: readonly number[],
    times: { popTime: number; invisibleMs: number; dueMs: number },
  ) {
    this.queue = queue
    this.startOffset = startOffset
    this.offsets = offsets
    this.popTime = times.popTime
    this.receivedMs = times.popTime
    this.invisibleMs = times.invisibleMs
    this.dueMs = times.dueMs
    this.epoch = queue.epoch
  }

  get isDone(): boolean {
    return this.done === allBits(this.offsets.length)
  }

  /** Bits of the messages that are leased and not done. */
  get leased(): number {
    return this.lease === null ? 0 : this.lease.bits & ~this.done
  }

  /** Number of messages that are not done. */
  get left(): number {
    return this.offsets.length - countBits(this.done)
  }

  /** The queue offset behind the last message. */
  get end(): number {
    return this.offsets.length === 0 ? this.startOffset : this.offsets.at(-1)! + 1
  }

  /** Returns the bit of a message; 0 when it does not belong to this check point. */
  bitOf(queueOffset: number): number {
    const index = this.offsets.indexOf(queueOffset)
    return index < 0 ? 0 : 1 << index
  }

  /** Returns the queue offsets of the messages whose bits are set. */
  offsetsOf(bits: number): number[] {
    return this.offsets.filter((_, index) => (bits & (1 << index)) !== 0)
  }
}

/**
 * The messages that a group has received last from a queue, in order. Until they are acknowledged or their invisible
 * time is over, the group gets no further messages of the queue. Its offset stays at the first message that is not
 * acknowledged. Java: ConsumerOrderInfoManager.OrderInfo.
 */
export class OrderLock {
  readonly point: CheckPoint
  /** The request that received the messages; empty when it had no id. */
  readonly attemptId: string
  /** How often each message has failed before, by queue offset, or NOT_DELIVERED; see `orderedBatch`. 0 is left out. */
  readonly times: ReadonlyMap<number, number>
  /** Monotonic times at which the messages become visible again, by their places in the check point. */
  readonly visibleMs: number[]
  /** Bits of the messages whose consumer has changed their invisible time. They cannot be leased any more. */
  changed = 0

  constructor(point: CheckPoint, attemptId: string, times: ReadonlyMap<number, number>) {
    this.point = point
    this.attemptId = attemptId
    this.times = times
    this.visibleMs = point.offsets.map(() => point.dueMs)
  }

  /** Whether a request must wait. A request that is repeated with the same id gets the same messages again. */
  blocks(attemptId: string | null, nowMs: number): boolean {
    if (attemptId !== null && attemptId !== '' && attemptId === this.attemptId) return false
    return this.freeMs > nowMs || this.point.leased !== 0
  }

  /** Whether the consumer still has the message with this bit, and has not given it back. */
  isUntouched(bit: number, nowMs: number): boolean {
    return (this.changed & bit) === 0 && this.visibleMs[31 - Math.clz32(bit)]! > nowMs
  }

  /** The consumer has given a message back, or needs it for another time. This ends the lease of the message. */
  change(index: number, visibleMs: number): void {
    const { point } = this
    this.visibleMs[index] = visibleMs
    this.changed |= 1 << index
    point.lease &&= { ...point.lease, bits: point.lease.bits & ~this.changed }
  }

  /** Monotonic time from which on the queue is free, if no message is acknowledged until then. */
  get freeMs(): number {
    const { point, visibleMs } = this
    let freeMs = 0
    for (const [index, ms] of visibleMs.entries()) {
      if ((point.done & (1 << index)) === 0 && ms > freeMs) freeMs = ms
    }
    return freeMs
  }

  /**
   * The offset at which the group goes on: that of the first message that is not acknowledged, or the one after the
   * last message.
   */
  get nextOffset(): number {
    const { point } = this
    return point.offsets.find((_, index) => (point.done & (1 << index)) === 0) ?? point.end
  }
}

export function countBits(bits: number): number {
  let count = 0
  for (let left = bits; left !== 0; left &= left - 1) count++
  return count
}

function allBits(count: number): number {
  return count >= 32 ? -1 : ~(-1 << count)
}
