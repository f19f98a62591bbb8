import { javaHash, LimitedLog, type Logger, readInt32, readInt64 } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  inspectRecord,
  isRetryTopic,
  MessageConst,
  PropertyBytesLookup,
  RECORD_OK,
  RECORD_QUEUE_OFFSET,
  RecordView,
  retryLimitOf,
} from '@apogee/protocol'
import type { MessageFilter } from '@apogee/store'
import type { Subscription } from '../../clients/subscription.ts'
import type { ReadResult } from '../../delivery/read-result.ts'
import type { SubscriptionGroupManager } from '../../subscription/subscription-group-manager.ts'
import type { OrderLock, PopQueue } from '../core/check-point.ts'
import type { Reviver } from '../reviver.ts'
import type { PopOffsets } from './pop-offsets.ts'
import type { PopPolling } from './pop-polling.ts'

/** For each of its attempts, a failed message waits this long for a member that wants it. */
const HOLD_MS = 5_000
/** After so many attempts, an unwanted message is hidden for longer each time, and an ordered one is a dead letter. */
const QUICK_ATTEMPTS = 17
const HIDDEN_MAX_MS = 600_000
/** Different filters that may ask for one held message. Further ones wait until the hold is over. */
const FILTERS_MAX = 256
const WARNING_MS = 10_000

/** The records that a request takes from a queue. */
export interface Selected extends Pick<ReadResult, 'body' | 'bytes' | 'count' | 'nextBeginOffset'> {
  /**
   * When present, the request does not answer with the messages. They come again after this time; unordered ones lose
   * an attempt.
   */
  readonly hiddenMs?: number
}

/** A request for messages. */
interface PopRequester {
  readonly topic: string
  readonly isOrdered: boolean
  readonly expression: string
  readonly subscription: Subscription
}

/** The time in which the next message of a queue waits for another member. */
interface Hold {
  /** The group's offset and its lock. The hold is void when one of them changes. */
  readonly startOffset: number
  readonly lock: OrderLock | null
  readonly untilMs: number
  /** The end of the queue when the hold began. */
  readonly end: number
  /** The subscriptions that do not want the message, by their expressions. */
  readonly askers: Map<string, Subscription>
}

interface UnwantedRetriesDeps {
  readonly clock: Clock
  readonly log: Logger
  readonly groups: SubscriptionGroupManager
  readonly offsets: PopOffsets
  readonly polling: PopPolling
  readonly reviver: Reviver
}

/**
 * Gives a failed message to a member whose filter wants it. Members of a group can have different filters, and clients
 * acknowledge a message with another tag, so it would be lost at any other member.
 *
 * A request leaves a queue alone whose next message it does not want. When no other member has taken the message after
 * HOLD_MS, it goes to the end of the retry topic as one more attempt, and so to the dead letters at last. An ordered
 * message cannot step back: it waits for the time of all its attempts, and is then a dead letter.
 */
export class UnwantedRetries {
  private readonly deps: UnwantedRetriesDeps
  private readonly limited: LimitedLog
  private readonly holds = new WeakMap<PopQueue, Hold>()
  /** The last hold that nobody has ended. The messages that were there during it need no hold of their own. */
  private readonly expired = new WeakMap<PopQueue, Hold>()
  /** The queues whose ordered messages are being copied to the dead letters. No request may receive them meanwhile. */
  private readonly moving = new Set<PopQueue>()
  /** Monotonic time at which all holds are over. */
  private untilMs = 0
  private readonly view = new RecordView()
  private readonly lookup = new PropertyBytesLookup()

  constructor(deps: UnwantedRetriesDeps) {
    this.deps = deps
    this.limited = new LimitedLog(deps.log, () => deps.clock.monotonicMs(), WARNING_MS)
  }

  /** Whether the next message of a queue waits for a member with another filter. */
  blocks(queue: PopQueue, expression: string, nowMs: number): boolean {
    if (this.moving.size > 0 && this.moving.has(queue)) return true
    const hold = nowMs < this.untilMs ? this.holdOf(queue) : null
    if (hold === null || hold.untilMs <= nowMs) return false
    return hold.askers.has(expression) || hold.askers.size >= FILTERS_MAX
  }

  /** Returns the filter for a read of a normal topic. It must not skip the unacknowledged messages of an ordered batch. */
  filterOf(queue: PopQueue, { filter }: Subscription, startOffset: number): MessageFilter | null {
    if (filter === null || queue.order === null || queue.order.point.isDone) return filter
    const open = openOffsetsOf(queue)
    if (!open.some((offset) => offset >= startOffset)) return filter
    return {
      needsRecord: true,
      matchesTags: () => true,
      matchesRecord: (bytes, at, size) => {
        if (open.includes(readInt64(bytes, at + RECORD_QUEUE_OFFSET))) return true
        if (filter.needsRecord) return filter.matchesRecord(bytes, at, size)
        return filter.matchesTags(javaHash(this.tagOf(bytes, at) ?? ''))
      },
    }
  }

  /** Returns the part of the messages that a request takes. Returns null when it has to leave the queue alone. */
  select(queue: PopQueue, asker: PopRequester, result: ReadResult): Selected | null {
    const { subscription } = asker
    if (subscription.filter === null) return result
    const isRetry = isRetryTopic(queue.topic)
    if (!isRetry && (queue.order === null || queue.order.point.isDone)) return result
    const body = result.body!
    const starts = startsIn(body)
    const unwanted = starts.filter((at) => !this.wants(subscription, body, at))
    const open = openOffsetsOf(queue)
    const stuck = unwanted.map((at) => offsetAt(body, at)).filter((one) => open.includes(one))
    if (stuck.length > 0) return this.holdOrdered(queue, asker, stuck)
    if (!isRetry || unwanted.length === 0) return partOf(result, body, starts, starts.length)
    const wanted = starts.indexOf(unwanted[0]!)
    if (wanted > 0) return partOf(result, body, starts, wanted)
    // Ordered messages must keep their places. Under a lock they wait like those that have failed there.
    if (asker.isOrdered) return { ...partOf(result, body, starts, starts.length), hiddenMs: 0 }
    const count = this.overdueCount(queue, subscription, body, starts)
    if (count === 0) return this.hold(queue, asker, HOLD_MS)
    this.warn(queue, asker)
    inspectRecord(body, 0, body.length, this.view)
    const attempts = this.view.reconsumeTimes + 1
    const grownMs = Math.min(HIDDEN_MAX_MS, HOLD_MS * 2 ** (attempts - QUICK_ATTEMPTS))
    const hiddenMs = attempts > QUICK_ATTEMPTS ? grownMs : 0
    return { ...partOf(result, body, starts, count), hiddenMs }
  }

  /** Returns how many of the first messages have waited in vain, because no member that has asked wants them. */
  private overdueCount(
    queue: PopQueue,
    subscription: Subscription,
    body: Buffer,
    starts: readonly number[],
  ): number {
    const hold = this.holdOf(queue)
    if (hold !== null && hold.untilMs <= this.deps.clock.monotonicMs())
      this.expired.set(queue, hold)
    const expired = this.expired.get(queue)
    if (expired === undefined) return 0
    const askers = [subscription, ...expired.askers.values()]
    const count = starts.findIndex((at) => {
      const offset = offsetAt(body, at)
      if (offset < expired.startOffset || offset >= expired.end) return true
      return askers.some((one) => this.wants(one, body, at))
    })
    return count < 0 ? starts.length : count
  }

  private holdOrdered(queue: PopQueue, asker: PopRequester, stuck: readonly number[]): null {
    const { clock, groups, offsets, polling, reviver } = this.deps
    const hold = this.holdOf(queue)
    if (hold === null || hold.untilMs > clock.monotonicMs()) {
      const group = groups.select(queue.group)
      const attempts = group === undefined ? 1 : Math.min(retryLimitOf(group) + 1, QUICK_ATTEMPTS)
      return this.hold(queue, asker, attempts * HOLD_MS)
    }
    this.warn(queue, asker)
    const lock = queue.order!
    this.moving.add(queue)
    void reviver.deadLetter(lock.point, stuck).then((isMoved) => {
      this.moving.delete(queue)
      const isCurrent = queue.order === lock && lock.point.epoch === queue.epoch
      if (isCurrent && lock.nextOffset > offsets.next(queue))
        offsets.advance(queue, lock.nextOffset)
      if (!isMoved) this.holds.delete(queue)
      polling.more(queue.group, asker.topic)
    })
    return null
  }

  private hold(
    queue: PopQueue,
    { expression, subscription, topic }: PopRequester,
    holdMs: number,
  ): null {
    const { clock, offsets, polling } = this.deps
    let hold = this.holdOf(queue)
    if (hold === null || hold.untilMs <= clock.monotonicMs()) {
      const startOffset = offsets.next(queue)
      const untilMs = clock.monotonicMs() + holdMs
      const end = startOffset + offsets.remainingCount(queue)
      hold = { startOffset, lock: queue.order, untilMs, end, askers: new Map() }
      this.holds.set(queue, hold)
      this.untilMs = Math.max(this.untilMs, untilMs)
      clock.after(holdMs + 1, () => polling.more(queue.group, topic))
    }
    hold.askers.set(expression, subscription)
    polling.more(queue.group, topic)
    return null
  }

  private holdOf(queue: PopQueue): Hold | null {
    const hold = this.holds.get(queue)
    if (hold === undefined || hold.lock !== queue.order) return null
    return hold.startOffset === this.deps.offsets.next(queue) ? hold : null
  }

  /** Compares tags by their text, as clients do. */
  private wants({ data, filter }: Subscription, body: Buffer, at: number): boolean {
    if (filter === null) return true
    if (filter.needsRecord) return filter.matchesRecord(body, at, readInt32(body, at))
    return data.tagsSet.includes(this.tagOf(body, at) ?? '')
  }

  private tagOf(bytes: Uint8Array, at: number): string | null {
    const { lookup, view } = this
    if (inspectRecord(bytes, at, at + readInt32(bytes, at), view) !== RECORD_OK) return null
    lookup.reset(bytes, view.propertiesStart, view.propertiesEnd)
    return lookup.get(MessageConst.TAGS)
  }

  private warn({ group }: PopQueue, { expression, topic }: PopRequester): void {
    const filter = expression.slice(0, 200)
    this.limited.warn(
      'pop_retry_unwanted',
      { group, topic, filter },
      'A retried message does not match the filter of any polling consumer; it is dead-lettered unless a consumer with a matching filter polls',
    )
  }
}

/** Returns the queue offsets of the messages that a consumer has received in order, and has not acknowledged. */
function openOffsetsOf({ epoch, order }: PopQueue): number[] {
  if (order === null || !order.point.isIn || order.point.epoch !== epoch) return []
  return order.point.offsetsOf(~order.point.done)
}

function startsIn(body: Buffer): number[] {
  const starts: number[] = []
  for (let at = 0; at < body.length; at += readInt32(body, at)) starts.push(at)
  return starts
}

function offsetAt(body: Buffer, at: number): number {
  return readInt64(body, at + RECORD_QUEUE_OFFSET)
}

/** Returns the first `count` records of a read. */
function partOf(
  result: ReadResult,
  body: Buffer,
  starts: readonly number[],
  count: number,
): Selected {
  const bytes = starts[count] ?? body.length
  const nextBeginOffset = bytes < body.length ? offsetAt(body, bytes) : result.nextBeginOffset
  return { body: body.subarray(0, bytes), bytes, count, nextBeginOffset }
}
