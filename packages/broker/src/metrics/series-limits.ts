import { lazyMap } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { ConsumerManager } from '../clients/consumer-manager.ts'
import type { Reading } from '../lag/consumer-lag.ts'
import type { UnreadOutlook } from '../lag/unread-messages.ts'
import type { ReceiveLimits } from '../limits/receive-limits.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import type { GroupCounters } from '../stats/topic-counters.ts'
import type { WindowCounter } from '../stats/window-counter.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import type { TopicConfig } from '../topic/topic-config.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import type { TransactionalMessageService } from '../transaction/transactional-message-service.ts'
import { Shortlist } from './shortlist.ts'

/** A topic has at least 11 series. */
export const TOPICS_MAX = 10_000
/** Groups, or pairs of group and topic. A pair has at least 7 series. */
export const READINGS_MAX = 20_000

export interface SeriesLimitsDeps {
  clock: Clock
  topics: TopicConfigManager
  consumers: ConsumerManager
  receiveLimits: ReceiveLimits
  stats: BrokerStats
  timers: TimerMessageService
  transactions: TransactionalMessageService
}

type Delivery = Reading & { readonly counters: GroupCounters }

/** Chooses the topics and groups that get series, if there are too many. LagNumbers does the same for lag. */
export class SeriesLimits {
  readonly topics: Shortlist<TopicConfig>
  readonly deliveries: Shortlist<Delivery>
  readonly connections: Shortlist<string>
  readonly throttled: Shortlist<string>
  readonly retention: Shortlist<UnreadOutlook>
  private readonly deps: SeriesLimitsDeps
  private openTransactions: ReadonlyMap<string, number> = new Map()

  constructor(deps: SeriesLimitsDeps, outlooks: () => readonly UnreadOutlook[]) {
    const { consumers, receiveLimits, stats, topics } = deps
    this.deps = deps
    this.topics = new Shortlist({
      max: TOPICS_MAX,
      all: () => topics.all(),
      keyOf: ({ topicName }) => topicName,
      rankOf: (topic) => this.rankOfTopic(topic),
    })
    this.deliveries = new Shortlist<Delivery>({
      max: READINGS_MAX,
      all: () => deliveriesOf(stats),
      keyOf: readingKey,
      rankOf: ({ counters: { expired, getNums } }) =>
        getNums.times === 0 && expired === null ? null : activityOf(getNums, stats.tick),
    })
    this.connections = new Shortlist({
      max: READINGS_MAX,
      all: () => consumers.all().keys(),
      keyOf: String,
      rankOf: (group) => consumers.get(group)?.channels.size ?? null,
    })
    this.throttled = new Shortlist({
      max: READINGS_MAX,
      all: () => receiveLimits.limits.keys(),
      keyOf: String,
      rankOf: (group) => receiveLimits.limits.get(group)?.waits ?? null,
    })
    this.retention = new Shortlist<UnreadOutlook>({
      max: READINGS_MAX,
      all: outlooks,
      keyOf: readingKey,
      rankOf: ({ expiry }) => (expiry === null ? null : -expiry.inMs),
    })
  }

  /** Chooses all but `retention`, which depends on the disk. */
  async choose(): Promise<void> {
    this.openTransactions = this.deps.transactions.halfMessages()
    for (const list of [this.topics, this.deliveries, this.connections, this.throttled]) {
      await list.choose(this.deps.clock)
    }
  }

  private rankOfTopic({ counters, dedup, topicName }: TopicConfig): number | null {
    const { stats, timers, transactions } = this.deps
    if (counters.putNums.times > 0) return activityOf(counters.putNums, stats.tick)
    const hasTimers = counters.timers !== null || timers.countFor(topicName) > 0
    const hasTransactions =
      transactions.counters.topics.has(topicName) || this.openTransactions.has(topicName)
    return hasTimers || hasTransactions || dedup !== null ? -1 : null
  }
}

export function readingKey({ group, topic }: Reading): string {
  return `${topic}@${group}`
}

/** Ranks by the rate in the last minute, and idle counters by their totals. */
function activityOf(counter: WindowCounter, tick: number): number {
  return counter.tps(tick) || -1 / (1 + counter.total)
}

function* deliveriesOf(stats: BrokerStats): Generator<Delivery> {
  for (const [topic, groups] of stats.allGroups()) {
    yield* lazyMap(groups, ([group, counters]) => ({ topic, group, counters }))
  }
}
