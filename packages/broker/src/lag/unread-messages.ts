import { type Logger, mapSteps, type Steps, sortSteps } from '@apogee/base'
import { type Clock, inSlices, runInSlices, TimeSlices } from '@apogee/env'
import {
  dlqTopicOf,
  isRetryTopic,
  isSystemGroup,
  topicOfLiteQueue,
  type UnreadExpiry,
  type UnreadGroup,
  type UnreadReport,
} from '@apogee/protocol'
import type { DeletedRange, FileExpiry, MessageStore } from '@apogee/store'
import type { MessageExpiry } from '../limits/message-expiry.ts'
import type { ConsumerOffsetManager } from '../offset/consumer-offset-manager.ts'
import type { QueueOffsets } from '../offset/queue-offsets.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { RetryOwners } from '../topic/retry-owners.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import type { ConsumerLag } from './consumer-lag.ts'
import { expiredCounter } from './expired-counter.ts'

const DAY_MS = 86_400_000
/** Most pairs of topic and group whose losses are remembered. The pair with the oldest loss is forgotten first. */
const LOSSES_MAX = 10_000
/** Most groups that one report names, and that the log names for one deletion. */
const NAMED_MAX = 20

export interface UnreadMessagesDeps {
  clock: Clock
  log: Logger
  store: MessageStore
  topics: TopicConfigManager
  groups: SubscriptionGroupManager
  retryOwners: RetryOwners
  offsets: ConsumerOffsetManager
  lag: ConsumerLag
  expiry: MessageExpiry
}

interface Pair {
  readonly topic: string
  readonly group: string
}

/** A group's offset in one queue. */
interface Place extends Pair {
  readonly queueId: number
  readonly offset: number
}

export interface UnreadLoss extends Pair {
  count: number
  /** Monotonic time of the last loss. */
  atMs: number
}

/** The outlook of a group in one topic. */
export interface UnreadOutlook extends Pair {
  /** The deletion of the oldest unread message; null when none is in sight. */
  expiry: FileExpiry | null
  /** The number of messages between the group's offsets and the beginnings of their queues, except those lost to damage. */
  behind: number
}

/**
 * Counts the messages that retention deletes before a group has read them, and predicts the next such deletion. A message
 * is unread while it lies at or behind the group's committed offset. Each deletion counts only the part of the log that it
 * has taken, so that no later deletion counts a message again, also after a restart. Only a master counts and predicts.
 */
export class UnreadMessages {
  private readonly deps: UnreadMessagesDeps
  /** By `topic@group`, in the order of the last losses. */
  private readonly lost = new Map<string, UnreadLoss>()
  private surveying: Promise<UnreadOutlook[]> | null = null
  private isMaster = false
  private isStopped = false

  constructor(deps: UnreadMessagesDeps) {
    this.deps = deps
    deps.store.retention.onDeleted = (range, done) => this.count(range, done)
  }

  start(): void {
    this.isMaster = true
  }

  /** A count that has begun goes on. */
  stepDown(): void {
    this.isMaster = false
  }

  stop(): void {
    this.isMaster = false
    this.isStopped = true
  }

  /** Returns the losses since the start, except those of topics and groups that were deleted since. */
  losses(): UnreadLoss[] {
    const { groups, topics } = this.deps
    const isGone = ({ group, topic }: Pair): boolean =>
      topics.select(topic) === undefined || groups.select(group) === undefined
    for (const [key, loss] of this.lost) if (isGone(loss)) this.lost.delete(key)
    return [...this.lost.values()]
  }

  /** Examines all groups, and returns those that have unread messages outside the newest file of the log. */
  survey(): Promise<UnreadOutlook[]> {
    const { store } = this.deps
    const isSafe = !store.retention.hasOldFiles && store.minPhysicalOffset === 0
    if (!this.isMaster || isSafe) return Promise.resolve([])
    this.surveying ??= this.outlooks().finally(() => {
      this.surveying = null
    })
    return this.surveying
  }

  /** Returns the groups that are about to lose messages, have lost some in the last day, or stand before a gap. */
  async report(): Promise<UnreadReport> {
    const all = new Map<string, UnreadGroup>()
    const slices = new TimeSlices(this.deps.clock)
    for (const { behind, expiry, group, topic } of await this.survey()) {
      if (slices.isOver()) await slices.next()
      const near = nearExpiry(expiry)
      if (near === undefined && behind === 0) continue
      all.set(`${topic}@${group}`, { group, topic, deleted: behind, expiry: near })
    }
    for (const { atMs, count, group, topic } of this.losses()) {
      if (this.deps.clock.monotonicMs() - atMs > DAY_MS) continue
      const key = `${topic}@${group}`
      const known = all.get(key)
      all.set(key, { ...known, group, topic, deleted: Math.max(count, known?.deleted ?? 0) })
    }
    const steps = sortSteps(
      [...all.values()],
      (a, b) => (a.expiry?.inMs ?? DAY_MS) - (b.expiry?.inMs ?? DAY_MS) || b.deleted - a.deleted,
    )
    const sorted = await inSlices(this.deps.clock, steps)
    return { groups: sorted.slice(0, NAMED_MAX), more: Math.max(0, sorted.length - NAMED_MAX) }
  }

  /**
   * Returns the log offset of the oldest unconsumed message, or the end of the log. In a
   * topic that no group reads, all messages are unconsumed. So are those of a queue that cannot be read.
   */
  async unconsumedFrom(): Promise<number> {
    const { expiry, store, topics } = this.deps
    // The set is a live view.
    const names = [...store.topicNames()]
    const read = new Set<string>()
    let oldest = store.maxPhysicalOffset
    const examine = ({ offset, queueId, topic }: Place): void => {
      read.add(`${queueId} ${topic}`)
      const first = Math.max(offset, store.minOffset(topic, queueId))
      if (first >= store.maxOffset(topic, queueId)) return
      const before = oldest
      oldest = store.minPhysicalOffset
      oldest = Math.min(before, store.positionOf(topic, queueId, first))
    }
    function* unreadPlaces(): Generator<Place | null> {
      for (const topic of names) {
        yield null
        if (topics.isSystemTopic(topic) || topics.select(topicOfLiteQueue(topic)) === undefined)
          continue
        for (const queueId of store.queuesOf(topic))
          if (!read.has(`${queueId} ${topic}`))
            yield { topic, group: '', queueId, offset: expiry.floorOf(topic, queueId) }
      }
    }
    await this.inTurns(this.places(), examine)
    await this.inTurns(unreadPlaces(), examine)
    return Math.max(oldest, store.minPhysicalOffset)
  }

  private async outlooks(): Promise<UnreadOutlook[]> {
    const { store } = this.deps
    const all = new Map<string, UnreadOutlook>()
    const expired = expiredCounter(store.damageReport.open, store.minPhysicalOffset)
    const examine = ({ group, offset, queueId, topic }: Place): void => {
      if (Math.max(0, offset) >= store.maxOffset(topic, queueId)) return
      const expiry = expiryAt(store, topic, queueId, offset)
      const first = store.minOffset(topic, queueId)
      const behind = offset < 0 ? 0 : expired({ topic, queueId, from: offset, to: first })
      if (expiry === null && behind === 0) return
      const name = topicOfLiteQueue(topic)
      const outlook = all.get(`${name}@${group}`) ?? { topic: name, group, expiry, behind: 0 }
      if (expiry !== null && expiry.inMs < (outlook.expiry?.inMs ?? Infinity))
        outlook.expiry = expiry
      outlook.behind += behind
      all.set(`${name}@${group}`, outlook)
    }
    await this.inTurns(this.places(), examine)
    return [...all.values()]
  }

  private count(range: DeletedRange, done: () => void): void {
    if (!this.isMaster) return done()
    const { clock, offsets, store } = this.deps
    const found = new Map<string, UnreadLoss>()
    const examine = ({ group, offset, queueId, topic }: Place): void => {
      const count = store.retention.countDeleted(topic, queueId, offset, range)
      if (count === 0) return
      const name = topicOfLiteQueue(topic)
      const before = found.get(`${name}@${group}`)?.count ?? 0
      const atMs = clock.monotonicMs()
      found.set(`${name}@${group}`, { topic: name, group, count: before + count, atMs })
    }
    // A consumer that meets the gap moves its offset over it, so the offsets from before its commit are kept.
    const kept = new Map<QueueOffsets, ReadonlyMap<number, number>>()
    offsets.beforeCommit = (changing) => {
      if (!kept.has(changing)) kept.set(changing, new Map(changing.entries()))
    }
    void this.inTurns(this.places(kept), examine, () => {
      offsets.beforeCommit = null
      runInSlices(clock, this.record(found), done)
    })
  }

  private *record(found: ReadonlyMap<string, UnreadLoss>): Steps {
    const losses = yield* mapSteps(found.values(), (loss) => loss)
    const sorted = yield* sortSteps(losses, (a, b) => b.count - a.count)
    for (const loss of losses.slice(-LOSSES_MAX)) {
      const key = `${loss.topic}@${loss.group}`
      const before = this.lost.get(key)?.count ?? 0
      this.lost.delete(key)
      this.lost.set(key, { ...loss, count: before + loss.count })
      if (this.lost.size > LOSSES_MAX) this.lost.delete(this.lost.keys().next().value!)
    }
    for (const { count, group, topic } of sorted.slice(0, NAMED_MAX)) {
      this.deps.log.warn(
        { event: 'unread_messages_deleted', topic, group, count, groups: found.size },
        'Retention has deleted messages that a consumer group had not read',
      )
    }
  }

  /**
   * Yields the offset of each group in each queue of the topics that it reads; −1 where it has none. The offsets in `kept`
   * replace the current ones. Null stands for an entry that is skipped.
   */
  private *places(
    kept: ReadonlyMap<QueueOffsets, ReadonlyMap<number, number>> = new Map(),
  ): Generator<Place | null> {
    const { expiry, lag, offsets, retryOwners, topics } = this.deps
    const withOffsets = new Set<string>()
    for (const { group, offsets: current, topic } of offsets.all()) {
      yield null
      if (isSystemGroup(group) || topic === dlqTopicOf(group) || !lag.isRead(group, topic)) continue
      if (!lag.exists(group) || kept.get(current)?.size === 0) continue
      if (isRetryTopic(topic)) withOffsets.add(`${topic}@${group}`)
      // A lite topic has one queue, and no configuration.
      const count = topics.select(topic)?.readQueueNums ?? 1
      for (let queueId = 0; queueId < count; queueId++) {
        const committed = (kept.get(current) ?? current).get(queueId) ?? -1
        yield { topic, group, queueId, offset: Math.max(committed, expiry.floorOf(topic, queueId)) }
      }
    }
    // A group gets its first offset in a retry topic only when it reads there.
    for (const { readQueueNums, topicName: topic } of topics.all()) {
      yield null
      for (const group of new Set(retryOwners.ownersOf(topic).map((owner) => owner.group))) {
        if (withOffsets.has(`${topic}@${group}`)) continue
        for (let queueId = 0; queueId < readQueueNums; queueId++) {
          yield { topic, group, queueId, offset: -1 }
        }
      }
    }
  }

  /** Examines the places over as many turns of the event loop as they need. With few places, `done` is called at once. */
  private async inTurns(
    places: Iterable<Place | null>,
    examine: (place: Place) => void,
    done?: () => void,
  ): Promise<void> {
    const slices = new TimeSlices(this.deps.clock)
    let isLogged = false
    for (const place of places) {
      if (slices.isOver()) await slices.next()
      if (this.isStopped) break
      if (place === null) continue
      try {
        examine(place)
      } catch (err) {
        if (isLogged) continue
        isLogged = true
        const { queueId, topic } = place
        this.deps.log.warn(
          { event: 'unread_messages_check_failed', topic, queueId, err },
          'A consume queue could not be read; the unread message and retention statistics exclude it',
        )
      }
    }
    done?.()
  }
}

/** Predicts the deletion of the first message of a queue from `offset` on. Throws a DiskError. */
export function expiryAt(
  store: MessageStore,
  topic: string,
  queueId: number,
  offset: number,
): FileExpiry | null {
  if (!store.retention.hasOldFiles || offset >= store.maxOffset(topic, queueId)) return null
  return store.retention.expiryOf(store.positionOf(topic, queueId, offset))
}

/**
 * Returns a deletion that is worth a warning: it comes within a day, and the message has waited for longer than it has
 * left. Without the second condition, a short fileReservedTime would bring warnings about groups that keep up.
 */
export function nearExpiry(expiry: FileExpiry | null): UnreadExpiry | undefined {
  if (expiry === null || expiry.inMs >= DAY_MS || expiry.inMs > expiry.ageMs) return undefined
  return { inMs: expiry.inMs, cause: expiry.cause }
}
