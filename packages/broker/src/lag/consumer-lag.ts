import type { Logger } from '@apogee/base'
import { type Clock, TimeSlices, within } from '@apogee/env'
import {
  dlqTopicOf,
  isLiteQueue,
  isRetryTopic,
  isSystemGroup,
  type LagUnknown,
  retryTopicOf,
  SystemTopic,
} from '@apogee/protocol'
import type { MessageStore } from '@apogee/store'
import type { ConsumerManager } from '../clients/consumer-manager.ts'
import type { PullSubscriptions } from '../clients/pull-subscriptions.ts'
import type { DeliveryLimits } from '../limits/receive-limits.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { CheckPoint, PopQueue } from '../pop/core/check-point.ts'
import type { PopService } from '../pop/pop-service.ts'
import { recordInFlight } from '../pop/record-in-flight.ts'
import type { ScheduleMessageService } from '../schedule/schedule-message-service.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import type { Fences } from '../subscription/fences.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import { storeTimeOf } from '../timer/timer-message.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import type { RetryOwners } from '../topic/retry-owners.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import { FirstDeliverable } from './first-deliverable.ts'
import { HeldMessages, heldState, type MessageState } from './held-messages.ts'

/** A question waits this long for state that is being read. Then the figures are marked as unknown. */
const LOADING_WAIT_MS = 1500
/** Longer than a long poll, a rebalance and the commit interval of a Java consumer together. */
const STUCK_MS = 60_000

export interface ConsumerLagDeps extends DeliveryLimits {
  clock: Clock
  log: Logger
  store: MessageStore
  topics: TopicConfigManager
  deleted: DeletedTopics
  groups: SubscriptionGroupManager
  fences: Fences
  retryOwners: RetryOwners
  consumers: ConsumerManager
  subscriptions: PullSubscriptions
  offsets: ConsumerOffsetManager
  stats: BrokerStats
  pop: PopService
  schedule: ScheduleMessageService
  timers: TimerMessageService
}

/** The figures of a group in one queue. `lag` is `ready + inflight + waiting`. docs/reference/lag.md defines them. */
export interface QueueLag {
  readonly topic: string
  readonly queueId: number
  readonly minOffset: number
  readonly maxOffset: number
  /** The offset of the group; −1 when it has none. */
  readonly committed: number
  /** The offset of the first unfinished message; `maxOffset` when there is none. */
  readonly firstUnfinished: number
  readonly lag: number
  readonly ready: number
  readonly inflight: number
  readonly waiting: number
  /** Wall time at which the message that is in flight by POP for longest was received; Infinity when none is. */
  readonly receivedMs: number
  /** Store time of the oldest retry that waits for its delay; Infinity when none does. */
  readonly delayedMs: number
  /** The check point of the first unfinished message, if it has one. */
  readonly firstPoint: CheckPoint | null
  /** Why the figures are not exact; null when they are. */
  readonly unknown: LagUnknown | null
}

export interface Reading {
  readonly group: string
  readonly topic: string
}

/** The state that all queues of a reading share. It is looked up once, because a list can cover a million queues. */
interface ReadingState extends Reading {
  readonly unknown: LagUnknown | null
  readonly isPulled: boolean
}

interface Place {
  readonly minOffset: number
  readonly maxOffset: number
  readonly committed: number
  /** The offset at which the group reads on. */
  readonly next: number
  /** The end of the messages that are at a consumer that pulls. */
  readonly pulled: number
  readonly popQueue: PopQueue | undefined
}

/**
 * Computes how far each group is. Requests of tools, metrics and `startCluster()` all take their figures from here. Java:
 * ConsumerLagCalculator.
 */
export class ConsumerLag {
  /** Only a master knows what is in flight, and what waits for a retry. */
  isMaster = false
  private startedMs = 0
  private expiring: Promise<void> | null = null
  private readonly deps: ConsumerLagDeps
  private readonly deliverable: FirstDeliverable

  constructor(deps: ConsumerLagDeps) {
    this.deps = deps
    this.deliverable = new FirstDeliverable(deps)
  }

  start(): void {
    this.isMaster = true
    this.startedMs = this.deps.clock.monotonicMs()
    // Another master may have served or reset groups in the meantime.
    this.deps.offsets.history.forget(null, null)
  }

  stop(): void {
    this.isMaster = false
  }

  /** Waits briefly until a new master has read its state and expired messages are known. Call it before any query. */
  async whenLoaded(): Promise<void> {
    const { clock, log, pop, schedule } = this.deps
    if (this.deps.expiry.isUsed) {
      this.expiring ??= this.findExpired().finally(() => {
        this.expiring = null
      })
      await within<unknown>(clock, LOADING_WAIT_MS, this.expiring, null)
    }
    if (!this.isMaster || (pop.ready !== null && schedule.knowsRetries)) return
    const loaded = Promise.all([
      new Promise((resolve) => pop.whenReady(resolve)),
      schedule
        .readRetries()
        .catch((err) =>
          log.warn(
            { event: 'delayed_retries_read_failed', err },
            'Pending retries in the delay levels could not be read; the reported lag may not include them',
          ),
        ),
    ])
    await within<unknown>(clock, LOADING_WAIT_MS, loaded, null)
  }

  /** Returns the topics that count for the lag of a group, with their retry topics. */
  topicsOf(group: string): string[] {
    return [...this.eachTopicOf(group)].filter((topic) => topic !== null)
  }

  /** Like `topicsOf`, for a walk in time slices. Null stands for a topic that does not count. */
  *eachTopicOf(group: string): Generator<string | null> {
    const deadLetters = dlqTopicOf(group)
    for (const topic of this.deps.offsets.topicsOf(group)) {
      // The offsets in these two topics are no progress of a consumer.
      const isProgress = topic !== deadLetters && topic !== SystemTopic.GROUP_FENCE
      yield isProgress && this.isRead(group, topic) ? topic : null
      if (!isRetryTopic(topic)) yield* this.unreadRetryTopics(group, topic)
    }
    yield* this.unreadRetryTopics(group, null)
  }

  /** False for a deleted group. Its offsets may be kept for a new group of the same name, but it has no lag. */
  exists(group: string): boolean {
    return this.deps.groups.select(group) !== undefined || isSystemGroup(group)
  }

  /** Yields `eachTopicOf` for all existing groups that have offsets. */
  *readings(): Generator<Reading | null> {
    for (const group of this.deps.offsets.groups()) {
      if (!this.exists(group)) {
        yield null
        continue
      }
      for (const topic of this.eachTopicOf(group)) yield topic === null ? null : { group, topic }
    }
  }

  /**
   * Whether a group reads a topic, as far as the broker knows. A group that is offline may read any topic that it has
   * offsets of. Groups that read by POP have retry topics and lite topics that their heartbeats do not name.
   */
  isRead(group: string, topic: string): boolean {
    const { consumers, subscriptions } = this.deps
    return (
      isRetryTopic(topic) ||
      isLiteQueue(topic) ||
      consumers.subscriptionCount(group) === 0 ||
      subscriptions.find(group, topic) !== undefined
    )
  }

  /** Returns the figures of each readable queue of a topic. */
  queuesOf(group: string, topic: string): QueueLag[] {
    const { offsets, topics } = this.deps
    const count = topics.select(topic)?.readQueueNums
    const reading = this.readingOf(group, topic)
    if (count === undefined) {
      const committed = offsets.queryOffsets(group, topic)?.entries() ?? []
      return committed.map(([queueId]) => this.queueOf(reading, queueId))
    }
    const queues: QueueLag[] = []
    for (let queueId = 0; queueId < count; queueId++) queues.push(this.queueOf(reading, queueId))
    return queues
  }

  /** Returns the store time of the oldest unfinished message of a queue: Infinity when there is none, −1 when not known. */
  async oldestMs(queue: QueueLag): Promise<number> {
    const { store } = this.deps
    const { delayedMs, firstPoint, firstUnfinished, queueId, topic } = queue
    if (queue.unknown !== null && queue.unknown !== 'not-master') return -1
    if (firstUnfinished >= queue.maxOffset) return delayedMs
    if (firstPoint === null || firstUnfinished >= queue.minOffset) {
      return Math.min(delayedMs, await store.storeTime(topic, queueId, firstUnfinished))
    }
    const record = await recordInFlight(store, firstPoint, firstUnfinished).catch(() => null)
    return record === null ? -1 : storeTimeOf(record)
  }

  /**
   * Returns the offset of the first unfinished message that matches the group's filter, or the end of the queue if none
   * matches. Undefined if it is unknown, or if no message can block: with broadcasting and unordered POP.
   */
  async blockingOffset(group: string, queue: QueueLag): Promise<number | undefined> {
    const { consumers, expiry, offsets, subscriptions } = this.deps
    const { committed, firstUnfinished, maxOffset, minOffset, queueId, topic, unknown } = queue
    // A message that has expired in a consumer's hands still blocks it.
    const pulled = this.isPulled(group, topic) ? offsets.queryPullOffset(group, topic, queueId) : -1
    const offset = committed >= minOffset && committed < pulled ? committed : firstUnfinished
    const subscription = subscriptions.find(group, topic)
    const isKnown = unknown === null || (unknown === 'no-offset' && subscription !== undefined)
    if (!isKnown || offset >= maxOffset || isLiteQueue(topic)) return undefined
    if (queue.firstPoint !== null || consumers.get(group)?.isBroadcasting) return undefined
    // Online consumers that have not picked up a reset or skip have not received this message yet.
    if (consumers.get(group) && offsets.hasOffsetReset(topic, group, queueId)) return undefined
    const range = { topic, queueId, offset, maxOffset }
    if (subscription?.filter) return await this.deliverable.matching(range, subscription.filter)
    const mayHaveExpired = expiry.isUsed && isRetryTopic(topic) && offset >= pulled
    return mayHaveExpired ? await this.deliverable.unexpired(range, group) : offset
  }

  /** Whether the group is online, but its offset has not moved for STUCK_MS while a message was waiting. */
  async isStuck(group: string, queue: QueueLag): Promise<boolean> {
    const { clock, consumers, offsets, store } = this.deps
    const { committed, minOffset, queueId, topic } = queue
    const members = consumers.get(group)
    if (!members?.channels.size || members.isBroadcasting || isRetryTopic(topic)) return false
    const movedMs = offsets.queryOffsets(group, topic)?.movedMs?.get(queueId) ?? 0
    if (clock.monotonicMs() - Math.max(movedMs, this.startedMs) < STUCK_MS) return false
    if (committed < 0 && queue.inflight === 0) return false
    if (queue.inflight === 0 && this.deps.receiveLimits.of(group)?.isThrottling) return false
    const next = (await this.blockingOffset(group, queue)) ?? Math.max(committed, minOffset)
    const storedMs = await store.storeTime(topic, queueId, next)
    return storedMs >= 0 && clock.wallMs() - storedMs >= STUCK_MS
  }

  /** Returns the state of the message at one offset, and the wall time at which it ends; null when that is not known. */
  stateOf(
    group: string,
    { queueId, queueOffset, topic }: { topic: string; queueId: number; queueOffset: number },
  ): { state: MessageState; untilMs: number | null } | null {
    const { clock } = this.deps
    const reading = this.readingOf(group, topic)
    if (reading.unknown !== null) return null
    const { next, popQueue, pulled } = this.placeOf(reading, queueId)
    if (queueOffset >= next && queueOffset < pulled) return { state: 'in-flight', untilMs: null }
    const nowMs = clock.monotonicMs()
    const { state, untilMs } = heldState(popQueue, next, queueOffset, nowMs)
    return { state, untilMs: untilMs && Math.round(clock.wallMs() + untilMs - nowMs) }
  }

  /** Raises the floors of the queues in which groups are behind, and counts the messages that they have missed. */
  private async findExpired(): Promise<void> {
    const { clock, expiry, offsets, stats } = this.deps
    const slices = new TimeSlices(clock)
    for (const { group, topic } of offsets.all()) {
      if (slices.isOver()) await slices.next()
      if (expiry.ttlMsOf(topic) === 0 || !this.exists(group) || !this.isRead(group, topic)) continue
      for (const { committed, lag, queueId } of this.queuesOf(group, topic)) {
        if (lag > 0) await expiry.firstLive(topic, queueId, Math.max(0, committed))
        const { maxOffset, ready, unknown } = this.queueOf(
          this.readingOf(group, topic),
          queueId,
          -1,
        )
        if (unknown !== null) continue
        const end = expiry.floorOf(topic, queueId)
        stats.group(topic, group).countExpired(queueId, maxOffset - ready, end, clock.monotonicMs())
        if (slices.isOver(2)) await slices.next()
      }
    }
  }

  /** A group gets its first offset in a retry topic only when it reads there. */
  private unreadRetryTopics(group: string, origin: string | null): string[] {
    const { offsets, retryOwners, topics } = this.deps
    // The common cases need no search for owners.
    if (origin !== null && !topics.retryNames.byGroup.has(group)) return []
    if (origin === null && offsets.queryOffsets(group, retryTopicOf(group))) return []
    const hasLag = ({ lag, unknown }: QueueLag): boolean => lag > 0 || unknown === 'loading'
    return retryOwners
      .of(group, origin)
      .map(({ topicName }) => topicName)
      .filter(
        (name) => !offsets.queryOffsets(group, name) && this.queuesOf(group, name).some(hasLag),
      )
  }

  private readingOf(group: string, topic: string): ReadingState {
    const unknown = this.unknownOf(group, topic)
    return { group, topic, unknown, isPulled: this.isPulled(group, topic) }
  }

  private queueOf(reading: ReadingState, queueId: number, floor?: number): QueueLag {
    const { group, topic } = reading
    let { unknown } = reading
    let place = NOWHERE
    try {
      place = this.placeOf(reading, queueId, floor ?? this.deps.expiry.floorOf(topic, queueId))
    } catch {
      // The queue cannot be loaded from disk. The figures of all other queues are still good.
      unknown = 'unreadable'
    }
    const { committed, maxOffset, minOffset, next, popQueue, pulled } = place
    const held =
      popQueue === undefined
        ? NOTHING_HELD
        : new HeldMessages(popQueue, next, pulled, this.deps.clock.monotonicMs())
    const delayed = this.delayedOf(group, topic, queueId)
    const ready = Math.max(0, maxOffset - pulled - held.ahead)
    const inflight = pulled - next + held.inflight
    const waiting = held.waiting + delayed.count
    return {
      topic,
      queueId,
      minOffset,
      maxOffset,
      committed,
      firstUnfinished: Math.min(next, held.first),
      lag: ready + inflight + waiting,
      ready,
      inflight,
      waiting,
      receivedMs: held.receivedMs,
      delayedMs: delayed.storeMs,
      firstPoint: held.firstPoint,
      unknown,
    }
  }

  private unknownOf(group: string, topic: string): LagUnknown | null {
    const { offsets, pop, schedule } = this.deps
    if (this.isMaster && pop.ready === null) return 'loading'
    if (!isRetryTopic(topic) && offsets.queryOffsets(group, topic) === undefined) return 'no-offset'
    if (!this.isMaster) return 'not-master'
    return !schedule.knowsRetries && topic === retryTopicOf(group) ? 'loading' : null
  }

  /** The messages below `floor` have expired. Throws when the queue cannot be loaded. */
  private placeOf(reading: ReadingState, queueId: number, floor = -1): Place {
    const { offsets, pop, store } = this.deps
    const { group, topic } = reading
    const maxOffset = store.maxOffset(topic, queueId)
    const minOffset = maxOffset === 0 ? 0 : store.minOffset(topic, queueId)
    const committed = offsets.queryOffset(group, topic, queueId)
    const popQueue = pop.ready?.inFlight.findQueue(topic, group, queueId)
    // The offset moves only when a check point is stored, but its messages are in flight from its append on.
    const asked = popQueue !== undefined && popQueue.storing > 0 ? popQueue.next : committed
    const next = Math.min(maxOffset, Math.max(minOffset, asked, floor))
    const isPulled = reading.isPulled && !offsets.hasOffsetReset(topic, group, queueId)
    const pulledTo = isPulled ? offsets.queryPullOffset(group, topic, queueId) : next
    const pulled = Math.min(maxOffset, Math.max(next, pulledTo))
    return { minOffset, maxOffset, committed, next, pulled, popQueue }
  }

  /** Whether a consumer can still have the messages of its last pulls. */
  private isPulled(group: string, topic: string): boolean {
    if (!this.deps.consumers.get(group)?.channels.size) return false
    const counters = this.deps.stats.findGroup(topic, group)
    return counters !== undefined && counters.pulledMs > counters.poppedMs
  }

  /** Counts the messages that consumers have sent back, and that are not in the retry topic yet. Queue 0 stands for all. */
  private delayedOf(
    group: string,
    topic: string,
    queueId: number,
  ): { count: number; storeMs: number } {
    const { deleted, fences, schedule, timers } = this.deps
    const delayed = { count: 0, storeMs: Number.POSITIVE_INFINITY }
    if (queueId !== 0 || !isRetryTopic(topic) || topic !== retryTopicOf(group)) return delayed
    // Retention moves retries with long delays to the timer topic.
    delayed.count = timers.countFor(topic)
    const deletedAt = deleted.endOf(topic) ?? 0
    for (const retries of schedule.retriesOf(topic)) {
      for (const { origin, physicalOffset, storeMs } of retries) {
        const isVoid =
          fences.concerns(group, physicalOffset) &&
          physicalOffset < Math.max(deletedAt, fences.endOf(group, origin.topic, origin.queueId))
        if (isVoid) continue
        delayed.count++
        delayed.storeMs = Math.min(delayed.storeMs, storeMs)
      }
    }
    return delayed
  }
}

const NOTHING_HELD = new HeldMessages(undefined, 0, 0, 0)

const NOWHERE: Place = {
  minOffset: 0,
  maxOffset: 0,
  committed: -1,
  next: 0,
  pulled: 0,
  popQueue: undefined,
}
