import type { CheckPoint, OrderLock, PopQueue } from '../pop/core/check-point.ts'

/** The state of one message of a queue for one group. */
export type MessageState = 'ready' | 'in-flight' | 'waiting' | 'finished'

/** The messages of a queue whose state differs from what the group's offset says, because the group receives by POP. */
export class HeldMessages {
  inflight = 0
  /** Failed messages that wait for their retry. */
  waiting = 0
  /** Messages at or behind the group's offset that are not ready: received in order, and in flight or acknowledged. */
  ahead = 0
  /** The lowest queue offset of an unfinished message before the group's offset, and its check point. */
  first: number = Number.POSITIVE_INFINITY
  firstPoint: CheckPoint | null = null
  /** Wall time at which the message that is in flight for longest was received; Infinity when none is. */
  receivedMs: number = Number.POSITIVE_INFINITY

  /**
   * `next`: the offset at which the group reads on. The messages from there to `pulled` are at a consumer that pulls, and
   * do not count here. `nowMs` is monotonic.
   */
  constructor(queue: PopQueue | undefined, next: number, pulled: number, nowMs: number) {
    if (queue === undefined) return
    for (const first of queue.points.values()) {
      for (let point: CheckPoint | null = first; point !== null; point = point.sameStart) {
        if (!point.isOrdered) this.addPoint(point, next, nowMs)
      }
    }
    const lock = lockOf(queue)
    if (lock !== null) this.addLock(lock, pulled, nowMs)
  }

  private addPoint(point: CheckPoint, next: number, nowMs: number): void {
    const { offsets } = point
    const isWaiting = waits(point, nowMs)
    for (let index = 0; index < offsets.length; index++) {
      const offset = offsets[index]!
      // A message at or behind `next` is ready, because the group was sent back.
      if (!holds(point, 1 << index) || offset >= next) continue
      if (isWaiting) this.waiting++
      else this.addInFlight(point)
      if (offset >= this.first) continue
      this.first = offset
      this.firstPoint = point
    }
  }

  private addLock(lock: OrderLock, from: number, nowMs: number): void {
    for (const [index, offset] of lock.point.offsets.entries()) {
      const state = offset < from ? 'ready' : stateInLock(lock, index, nowMs)
      if (state !== 'ready') this.ahead++
      if (state === 'in-flight') this.addInFlight(lock.point)
    }
  }

  private addInFlight(point: CheckPoint): void {
    this.inflight++
    this.receivedMs = Math.min(this.receivedMs, point.receivedMs)
  }
}

/** Returns the state of one message by the rules of HeldMessages, and the monotonic time at which this state ends. */
export function heldState(
  queue: PopQueue | undefined,
  next: number,
  offset: number,
  nowMs: number,
): { state: MessageState; untilMs: number | null } {
  if (offset >= next) {
    const lock = queue === undefined ? null : lockOf(queue)
    const index = lock?.point.offsets.indexOf(offset) ?? -1
    if (lock === null || index < 0) return { state: 'ready', untilMs: null }
    const state = stateInLock(lock, index, nowMs)
    return { state, untilMs: state === 'in-flight' ? lock.visibleMs[index]! : null }
  }
  for (const point of queue?.allPoints() ?? []) {
    if (point.isOrdered || !holds(point, point.bitOf(offset))) continue
    return { state: waits(point, nowMs) ? 'waiting' : 'in-flight', untilMs: point.dueMs }
  }
  return { state: 'finished', untilMs: null }
}

/** A message that is being moved counts in its new check point. */
function holds({ done, moving }: CheckPoint, bit: number): boolean {
  return (bit & ~(done | moving)) !== 0
}

/** A leased check point is postponed only once it is due. */
function waits({ dueMs, isFailed, lease }: CheckPoint, nowMs: number): boolean {
  return isFailed || (dueMs <= nowMs && lease === null)
}

/** Returns the lock of the queue, unless the group was sent to another offset since. */
function lockOf({ epoch, order }: PopQueue): OrderLock | null {
  return order?.point.isIn === true && order.point.epoch === epoch ? order : null
}

function stateInLock({ point, visibleMs }: OrderLock, index: number, nowMs: number): MessageState {
  if ((point.done & (1 << index)) !== 0) return 'finished'
  return visibleMs[index]! > nowMs ? 'in-flight' : 'ready'
}
