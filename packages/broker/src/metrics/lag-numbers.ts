import { type Clock, TimeSlices } from '@apogee/env'
import { isRetryTopic, isSystemGroup, isSystemTopic } from '@apogee/protocol'
import type { ConsumerLag, QueueLag, Reading } from '../lag/consumer-lag.ts'
import type { HaServices } from '../replication/ha-services.ts'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import { actsAsMaster } from './health-numbers.ts'
import { READINGS_MAX, readingKey } from './series-limits.ts'
import { Shortlist } from './shortlist.ts'

/** Most series of single queues in one scrape. A broker can have offsets for a million queues. */
const QUEUE_SERIES_MAX = 10_000

interface LagNumbersDeps {
  clock: Clock
  deleted: DeletedTopics
  ha: HaServices
  lag: ConsumerLag
}

export interface LagNumber {
  readonly name: string
  readonly labels: Record<string, string>
  readonly value: number
}

/**
 * The metrics about the lag of groups. Only a master has them, so that a sum over all brokers counts each message once. A
 * figure that is not known has no series.
 */
export class LagNumbers {
  /** How often a queue could not be loaded. */
  failures = 0
  /** If there are too many pairs of group and topic, those with the largest lags. */
  readonly readings: Shortlist<Reading>
  private readonly lag: ConsumerLag
  private readonly isMaster: () => boolean
  private readonly clock: Clock
  private readonly deleted: DeletedTopics
  /** By `topic@group`: the store time of the oldest unfinished message at the last `refresh`; see ConsumerLag.oldestMs. */
  private oldestMs = new Map<string, number>()
  /** The store times that the last `refresh` has read, by the place of their messages. */
  private storeTimes = new Map<string, number>()

  constructor({ clock, deleted, ha, lag }: LagNumbersDeps) {
    this.isMaster = () => actsAsMaster({ ha, lag })
    this.deleted = deleted
    this.lag = lag
    this.clock = clock
    this.readings = new Shortlist({
      max: READINGS_MAX,
      all: () => (this.isMaster() ? lag.readings() : []),
      keyOf: readingKey,
      rankOf: ({ group, topic }) => rankOf(lag.queuesOf(group, topic)),
    })
  }

  /** Reads the ages of the oldest unfinished messages. It begins no read after the monotonic time `endMs`. */
  async refresh(endMs: number): Promise<void> {
    await this.lag.whenLoaded()
    const oldestMs = new Map<string, number>()
    const storeTimes = new Map<string, number>()
    const slices = new TimeSlices(this.clock)
    for (const { group, queues, topic } of this.all()) {
      const behind = queues.filter(({ lag }) => lag > 0)
      if (behind.length > 0) {
        const times = await Promise.all(behind.map((one) => this.oldestOf(one, storeTimes, endMs)))
        oldestMs.set(
          `${topic}@${group}`,
          times.reduce((a, b) => Math.min(a, b)),
        )
      }
      if (slices.isOver(1 + queues.length)) await slices.next()
    }
    // Metrics can be collected while this method waits for the disk.
    this.oldestMs = oldestMs
    this.storeTimes = storeTimes
  }

  /** Drops the ages of the last `refresh`, because a newer one has not ended in time. */
  forgetAges(): void {
    this.oldestMs = new Map()
  }

  *collect(): Generator<LagNumber> {
    let series = 0
    for (const { group, queues, topic } of this.all()) {
      yield* this.ofTopic(group, topic, queues)
      for (const { lag, queueId, unknown } of queues) {
        if (unknown !== null || lag === 0 || ++series > QUEUE_SERIES_MAX) continue
        const labels = { topic, consumer_group: group, queue_id: String(queueId) }
        yield { name: 'apogee_consumer_queue_lag_messages', labels, value: lag }
      }
    }
    const value = Math.max(0, series - QUEUE_SERIES_MAX)
    yield { name: 'apogee_consumer_queue_lag_left_out', labels: {}, value }
  }

  private *all(): Generator<{ group: string; topic: string; queues: QueueLag[] }> {
    if (!this.isMaster()) return
    for (const { group, topic } of this.readings.entries()) {
      // The event loop runs between two steps, so the role can change.
      if (!this.isMaster()) return
      if (this.lag.exists(group)) yield { group, topic, queues: this.lag.queuesOf(group, topic) }
    }
  }

  private *ofTopic(group: string, topic: string, queues: QueueLag[]): Generator<LagNumber> {
    const labels = { ...groupLabels(topic, group), is_retry: String(isRetryTopic(topic)) }
    const reason = queues.find(({ unknown }) => unknown !== null)?.unknown
    if (reason) {
      if (reason === 'unreadable') this.failures++
      yield { name: 'apogee_consumer_lag_unknown', labels: { ...labels, reason }, value: 1 }
      return
    }
    const sum = (figure: 'lag' | 'inflight' | 'ready' | 'waiting'): number =>
      queues.reduce((total, queue) => total + queue[figure], 0)
    yield { name: 'rocketmq_consumer_lag_messages', labels, value: sum('lag') }
    yield { name: 'rocketmq_consumer_inflight_messages', labels, value: sum('inflight') }
    yield { name: 'rocketmq_consumer_ready_messages', labels, value: sum('ready') }
    yield { name: 'apogee_consumer_retry_waiting_messages', labels, value: sum('waiting') }
    const oldestMs =
      sum('lag') === 0 ? Number.POSITIVE_INFINITY : (this.oldestMs.get(`${topic}@${group}`) ?? -1)
    if (oldestMs < 0) return
    const value = Math.max(0, this.clock.wallMs() - oldestMs)
    yield { name: 'rocketmq_consumer_lag_latency_milliseconds', labels, value }
  }

  /** A message is read once, however many groups stand before it, and for however many scrapes. */
  private async oldestOf(
    queue: QueueLag,
    read: Map<string, number>,
    endMs: number,
  ): Promise<number> {
    const { firstUnfinished, maxOffset, queueId, topic } = queue
    if (queue.unknown !== null || firstUnfinished >= maxOffset) return this.lag.oldestMs(queue)
    // A new topic of the same name has other messages at the same offsets.
    const deletedAt = this.deleted.endOf(topic)
    const key = `${topic} ${queueId} ${firstUnfinished} ${queue.delayedMs} ${deletedAt}`
    const isLate = this.clock.monotonicMs() > endMs
    const known = read.get(key) ?? this.storeTimes.get(key)
    const oldestMs = known ?? (isLate ? -1 : await this.lag.oldestMs(queue))
    if (oldestMs >= 0) read.set(key, oldestMs)
    return oldestMs
  }
}

/** An unknown lag matters more than none, and less than any that is known. */
function rankOf(queues: readonly QueueLag[]): number {
  if (queues.some(({ unknown }) => unknown !== null)) return 0.5
  return queues.reduce((sum, { lag }) => sum + lag, 0)
}

export function groupLabels(topic: string, group: string): Record<string, string> {
  const isSystem = isSystemTopic(topic) || isSystemGroup(group)
  return { topic, consumer_group: group, is_system: String(isSystem) }
}
