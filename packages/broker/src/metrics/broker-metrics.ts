import { accessMetrics, type UserService } from '@apogee/access'
import type { MetricSample } from '@apogee/base'
import { within } from '@apogee/env'
import {
  isSystemGroup,
  isSystemTopic,
  languageName,
  requestCodeName,
  responseCodeName,
} from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import type { ConsumerManager } from '../clients/consumer-manager.ts'
import type { ProducerManager } from '../clients/producer-manager.ts'
import type { UnreadMessages, UnreadOutlook } from '../lag/unread-messages.ts'
import type { ReceiveLimits } from '../limits/receive-limits.ts'
import type { PopService } from '../pop/pop-service.ts'
import type { LongPolling } from '../pull/long-polling.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import { LatencyHistogram } from '../stats/latency-histogram.ts'
import type { RequestMetrics } from '../stats/request-metrics.ts'
import type { SilentFailures } from '../stats/silent-failures.ts'
import { MESSAGE_SIZE_BOUNDS } from '../stats/topic-counters.ts'
import type { SubscriptionGroupManager } from '../subscription/subscription-group-manager.ts'
import type { TimerMessageService } from '../timer/timer-message-service.ts'
import type { DeletedTopics } from '../topic/deleted-topics.ts'
import type { TopicConfigManager } from '../topic/topic-config-manager.ts'
import type { TransactionalMessageService } from '../transaction/transactional-message-service.ts'
import { diskNumbers } from './disk-numbers.ts'
import { actsAsMaster, type HealthDeps, healthNumbers } from './health-numbers.ts'
import { integrityNumbers } from './integrity-numbers.ts'
import { groupLabels, LagNumbers } from './lag-numbers.ts'
import { popNumbers } from './pop-numbers.ts'
import { type ReplicationNumbersDeps, replicationNumbers } from './replication-numbers.ts'
import { versionDesc } from './runtime-info.ts'
import { SeriesLimits } from './series-limits.ts'
import { probeStableAddress } from './stable-address-probe.ts'
import { unreadNumbers } from './unread-numbers.ts'

export interface BrokerMetricsDeps extends HealthDeps, ReplicationNumbersDeps {
  client: RemotingClient
  topics: TopicConfigManager
  groups: SubscriptionGroupManager
  consumers: ConsumerManager
  producers: ProducerManager
  deleted: DeletedTopics
  unread: UnreadMessages
  receiveLimits: ReceiveLimits
  longPolling: LongPolling
  stats: BrokerStats
  requests: RequestMetrics
  silentFailures: SilentFailures
  transactions: TransactionalMessageService
  pop: PopService
  recentSends: { readonly table: { readonly evictedMs: number } }
  timers: TimerMessageService
  users: { readonly service: UserService | null }
  countOpenTails: () => number
}

type Labels = Record<string, string>

/** Apache's broker has these labels on all metrics of its store, and on those of the timer. */
const STORAGE: Labels = { storage_type: 'local', storage_medium: 'disk' }

/** A scrape waits this long for the choice of its series, and then uses the previous choice. */
const CHOOSE_MS = 4000
/** A scrape waits for the disk for so long at most. */
const REFRESH_MS = 4000
/** A refresh begins no read of a message after this time. The next refresh goes on with the others. */
const READS_MS = 3000
const READ_BOUNDS_S = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1, 5,
]
const SYNC_BOUNDS_S = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10]

/**
 * The broker's metrics, under the names that RocketMQ 5.x has for them. Most values are computed only when they are
 * collected, from counters that the broker keeps anyway. Java: BrokerMetricsManager, RemotingMetricsManager,
 * DefaultStoreMetricsManager.
 */
export class BrokerMetrics {
  private readonly deps: BrokerMetricsDeps
  private readonly common: Labels
  /** Consecutive samples with the same labels share one object, which is then formatted only once. */
  private last: { labels: Labels; all: Labels } = { labels: {}, all: {} }
  private readonly lag: LagNumbers
  private readonly limits: SeriesLimits
  private readonly syncs = new LatencyHistogram(SYNC_BOUNDS_S)
  private readonly reads = new LatencyHistogram(READ_BOUNDS_S)
  /** Read from disk by `refresh`. */
  private earliestStoreTime = -1
  private openTails: number | null = null
  private outlooks: readonly UnreadOutlook[] = []
  private choosing: Promise<boolean> | null = null
  private refreshing: Promise<boolean> | null = null
  private refreshFailures = 0
  private probing: Promise<void> | null = null
  private isAddressUp: boolean | null = null

  constructor(deps: BrokerMetricsDeps) {
    const { brokerClusterName, brokerName } = deps.config.values
    this.deps = deps
    this.lag = new LagNumbers(deps)
    this.limits = new SeriesLimits(deps, () => this.outlooks)
    this.common = { cluster: brokerClusterName, node_type: 'broker', node_id: brokerName }
    deps.store.commitLog.onSynced = (tookMs) => this.syncs.add(tookMs / 1000)
    deps.store.diskLoad.onRead = (tookMs) => this.reads.add(tookMs / 1000)
  }

  /**
   * Reads the values that need the disk: the age of the oldest message, and of the oldest one that each group has not
   * finished. Call it before each `collect`. Ages that could not be read are left out.
   */
  async refresh(): Promise<void> {
    // A scrape does not wait for the network, so it reports the previous probe.
    this.probing ??= probeStableAddress(this.deps.config, this.deps.client).then((isUp) => {
      this.isAddressUp = isUp
      this.probing = null
    })
    this.choosing ??= this.choose().finally(() => {
      this.choosing = null
    })
    if (!(await within(this.deps.clock, CHOOSE_MS, this.choosing, false))) this.refreshFailures++
    this.refreshing ??= this.read().finally(() => {
      this.refreshing = null
    })
    if (await within(this.deps.clock, REFRESH_MS, this.refreshing, false)) return
    this.refreshFailures++
    this.lag.forgetAges()
  }

  /**
   * The current metrics. Values that need the disk are as old as the last `refresh`. `isServing` is false while the broker
   * sends producers to other brokers. The caller may let the event loop run between two values.
   */
  *collect(isServing: boolean): Generator<MetricSample> {
    for (const [name, value] of healthNumbers(this.deps, isServing)) {
      yield this.one(name, 'gauge', {}, value)
    }
    for (const { labels, name, value } of this.lag.collect()) {
      yield this.one(name, 'gauge', labels, value)
    }
    yield* this.retention()
    yield* this.broker()
    yield* this.traffic()
    yield* this.sizes()
    yield* this.connections()
    yield* this.transactions()
    for (const { name, type, value } of popNumbers(this.deps, actsAsMaster(this.deps)))
      yield this.one(name, type, {}, value)
    yield* this.timers()
    yield* this.deduplication()
    yield* this.storage()
    yield* this.diskLoad()
    for (const { labels, name, type, value } of integrityNumbers(this.deps))
      yield this.one(name, type, labels, value)
    yield* this.replication()
    yield* this.rpc()
    yield* this.leftOut()
    for (const sample of this.deps.users.service?.metrics() ?? accessMetrics(null)) {
      yield this.one(sample.name, sample.type, sample.labels, sample.value)
    }
  }

  private async choose(): Promise<boolean> {
    await this.limits.choose()
    await this.lag.readings.choose(this.deps.clock)
    return true
  }

  /** Resolves to whether everything could be read. */
  private async read(): Promise<boolean> {
    const { clock, store, transactions } = this.deps
    const endMs = clock.monotonicMs() + READS_MS
    try {
      this.openTails = this.deps.countOpenTails()
      this.earliestStoreTime = await store.earliestStoreTime()
      await transactions.refresh()
      await this.lag.refresh(endMs)
      this.outlooks = await this.deps.unread.survey()
      await this.limits.retention.choose(clock)
      return true
    } catch {
      return false
    }
  }

  private *retention(): Generator<MetricSample> {
    const outlooks = actsAsMaster(this.deps) ? this.limits.retention.entries() : []
    for (const { labels, name, type, value } of unreadNumbers(this.deps.unread, outlooks)) {
      yield this.one(name, type, labels, value)
    }
  }

  private *leftOut(): Generator<MetricSample> {
    const { connections, deliveries, retention, throttled, topics } = this.limits
    const lists = { topics, lag: this.lag.readings, deliveries, connections, throttled, retention }
    for (const [kind, { leftOut }] of Object.entries(lists)) {
      yield this.one('apogee_metrics_left_out', 'gauge', { kind }, leftOut)
    }
  }

  private *broker(): Generator<MetricSample> {
    const { config, groups, longPolling, requests, stats, topics } = this.deps
    yield this.one('rocketmq_broker_permission', 'gauge', {}, config.values.brokerPermission)
    yield this.one('rocketmq_topic_number', 'gauge', {}, topics.size)
    yield this.one('rocketmq_consumer_group_number', 'gauge', {}, groups.size)
    // Requests do not wait for a thread here as they do in Java: parked pulls are the only queue there is to report.
    const labels = { processor: 'pull' }
    yield this.one('rocketmq_processor_watermark', 'gauge', labels, longPolling.size)
    const failures = this.refreshFailures + this.lag.failures
    yield this.one('apogee_metrics_refresh_failures_total', 'counter', {}, failures)
    yield this.one('rocketmq_send_to_dlq_messages_total', 'counter', {}, stats.sentToDlq)
    const utilization = stats.mainThread.lastMinute ?? 0
    yield this.one('apogee_broker_main_thread_utilization', 'gauge', {}, utilization)
    for (const [key, count] of requests.shedCounts) {
      const [lane = '', reason = ''] = key.split(' ')
      yield this.one('apogee_requests_shed_total', 'counter', { lane, reason }, count)
    }
    for (const [key, count] of this.deps.silentFailures.counts) {
      const [kind = '', reason = ''] = key.split(' ')
      yield this.one('apogee_silent_failures_total', 'counter', { kind, reason }, count)
    }
  }

  private *traffic(): Generator<MetricSample> {
    for (const { counters, maxSendTps, topicName: topic } of this.limits.topics.entries()) {
      if (counters.putNums.times === 0) continue
      const labels = { topic, is_system: String(isSystemTopic(topic)) }
      yield this.one('rocketmq_messages_in_total', 'counter', labels, counters.putNums.total)
      yield this.one('rocketmq_throughput_in_total', 'counter', labels, counters.putSize.total)
      if (maxSendTps === 0 && counters.throttled === 0) continue
      yield this.one('apogee_send_throttled_messages_total', 'counter', labels, counters.throttled)
    }
    for (const consumer_group of this.limits.throttled.entries()) {
      const waits = this.deps.receiveLimits.limits.get(consumer_group)?.waits
      if (waits === undefined) continue
      yield this.one('apogee_consumer_throttled_total', 'counter', { consumer_group }, waits)
    }
    for (const { counters, group, topic } of this.limits.deliveries.entries()) {
      const { expired, getNums, getSize } = counters
      const labels = groupLabels(topic, group)
      if (expired !== null) {
        const total = [...expired.values()].reduce((sum, { count }) => sum + count, 0)
        yield this.one('apogee_consumer_expired_messages_total', 'counter', labels, total)
      }
      if (getNums.times === 0) continue
      yield this.one('rocketmq_messages_out_total', 'counter', labels, getNums.total)
      yield this.one('rocketmq_throughput_out_total', 'counter', labels, getSize.total)
    }
  }

  private *sizes(): Generator<MetricSample> {
    for (const { counters, topicName: topic } of this.limits.topics.entries()) {
      if (counters.sizes === null) continue
      const labels = { topic, is_system: String(isSystemTopic(topic)) }
      const sum = counters.putSize.total
      yield* this.histogram(
        'rocketmq_message_size',
        labels,
        MESSAGE_SIZE_BOUNDS,
        counters.sizes,
        sum,
      )
    }
  }

  private *connections(): Generator<MetricSample> {
    const producers = new Tally()
    for (const channels of this.deps.producers.all().values()) {
      for (const { language, version } of channels.values()) {
        producers.add(clientLabels(language, version))
      }
    }
    for (const [labels, count] of producers.entries()) {
      yield this.one('rocketmq_producer_connections', 'gauge', labels, count)
    }
    for (const group of this.limits.connections.entries()) {
      const info = this.deps.consumers.get(group)
      if (info === undefined) continue
      const consumers = new Tally()
      const mode = info.mode.consumeType === 'CONSUME_ACTIVELY' ? 'pull' : 'push'
      const is_system = String(isSystemGroup(group))
      for (const { language, version } of info.channels.values()) {
        const client = clientLabels(language, version)
        consumers.add({ ...client, consumer_group: group, consume_mode: mode, is_system })
      }
      for (const [labels, count] of consumers.entries()) {
        yield this.one('rocketmq_consumer_connections', 'gauge', labels, count)
      }
    }
  }

  private *transactions(): Generator<MetricSample> {
    const { transactions } = this.deps
    for (const [topic, counts] of this.ofListedTopics(transactions.counters.topics)) {
      const { committed, finish, rolledBack } = counts
      const labels = { topic }
      yield this.one('rocketmq_commit_messages_total', 'counter', labels, committed)
      yield this.one('rocketmq_rollback_messages_total', 'counter', labels, rolledBack)
      const { bounds, sum } = finish
      // The values are seconds, as in Apache's broker, although the name says milliseconds.
      const name = 'rocketmq_finish_message_latency_milliseconds'
      yield* this.histogram(name, labels, bounds, finish.counts, sum)
    }
    for (const [topic, count] of actsAsMaster(this.deps)
      ? this.ofListedTopics(transactions.halfMessages())
      : []) {
      yield this.one('rocketmq_half_messages', 'gauge', { topic }, count)
    }
    const { checksSent, discarded } = transactions.counters
    yield this.one('apogee_transaction_checks_total', 'counter', {}, checksSent)
    yield this.one('apogee_transactions_given_up_total', 'counter', {}, discarded)
  }

  private *timers(): Generator<MetricSample> {
    const timers = actsAsMaster(this.deps) ? this.deps.timers : noTimers(this.deps.timers)
    for (const [topic, { count }] of this.ofListedTopics(timers.topics)) {
      const labels = { ...STORAGE, topic }
      yield this.one('rocketmq_timing_messages', 'gauge', labels, Math.max(0, count))
    }
    for (const [seconds, count] of timers.next()) {
      const labels = { ...STORAGE, timer_bound_s: String(seconds) }
      yield this.one('rocketmq_timer_message_snapshot', 'gauge', labels, count)
    }
    yield* this.timersOfTopics()
    const { behindMs, unread, unreadMs } = timers.lag
    const waiting = timers.count
    yield this.one('rocketmq_timer_enqueue_lag', 'gauge', STORAGE, unread)
    yield this.one('rocketmq_timer_enqueue_latency_milliseconds', 'gauge', STORAGE, unreadMs)
    // Apache's broker counts all waiting messages here, not only those that are due.
    yield this.one('rocketmq_timer_dequeue_lag', 'gauge', STORAGE, waiting)
    yield this.one('rocketmq_timer_dequeue_latency_milliseconds', 'gauge', STORAGE, behindMs)
    // Dashboards for Apogee may use this name, which lacks the unit that Apache's broker adds for Prometheus.
    yield this.one('rocketmq_timer_dequeue_latency', 'gauge', STORAGE, behindMs)
    yield this.one('apogee_timer_messages', 'gauge', {}, waiting)
    const { bounds, counts, sum } = this.deps.timers.late
    yield* this.histogram('apogee_timer_late_milliseconds', {}, bounds, counts, sum)
  }

  /** Yields the entries of the topics that get series. Timers and transactions can outlive a deleted topic. */
  private *ofListedTopics<T>(byTopic: ReadonlyMap<string, T>): Generator<[string, T]> {
    if (byTopic.size === 0) return
    for (const { topicName } of this.limits.topics.entries()) {
      const value = byTopic.get(topicName)
      if (value !== undefined) yield [topicName, value]
    }
  }

  private *timersOfTopics(): Generator<MetricSample> {
    for (const { counters, topicName: topic } of this.limits.topics.entries()) {
      if (counters.timers === null) continue
      const { delays, delivered, stored } = counters.timers
      const labels = { ...STORAGE, topic }
      yield this.one('rocketmq_timer_enqueue_total', 'counter', labels, stored)
      yield this.one('rocketmq_timer_dequeue_total', 'counter', labels, delivered)
      const name = 'rocketmq_delay_message_latency_seconds'
      yield* this.histogram(name, labels, delays.bounds, delays.counts, delays.sum)
    }
  }

  private *deduplication(): Generator<MetricSample> {
    const { clock, recentSends } = this.deps
    for (const { counters, dedup, topicName: topic } of this.limits.topics.entries()) {
      if (dedup === null) continue
      const windowMs = Math.min(dedup.windowMs, clock.monotonicMs() - recentSends.table.evictedMs)
      yield this.one('apogee_dedup_duplicates_total', 'counter', { topic }, counters.duplicates!)
      yield this.one('apogee_dedup_window_seconds', 'gauge', { topic }, windowMs / 1000)
    }
  }

  private *storage(): Generator<MetricSample> {
    const { store } = this.deps
    const { appended, flushed, dispatched } = store.watermarks
    const labels = STORAGE
    const size = appended - store.minPhysicalOffset
    yield this.one('rocketmq_storage_size_bytes', 'gauge', labels, size)
    const earliest = this.earliestStoreTime
    const reserved = earliest > 0 ? this.deps.clock.wallMs() - earliest : 0
    const reserveTime = 'rocketmq_storage_message_reserve_time_milliseconds'
    yield this.one(reserveTime, 'gauge', labels, reserved)
    const { found, repaired } = store.damage
    yield this.one('apogee_storage_damaged_records_total', 'counter', labels, found)
    yield this.one('apogee_storage_mended_records_total', 'counter', labels, repaired)
    yield this.one('rocketmq_storage_flush_behind_bytes', 'gauge', labels, appended - flushed)
    yield this.one('rocketmq_storage_dispatch_behind_bytes', 'gauge', labels, appended - dispatched)
    const { bounds, counts, sum } = this.syncs
    yield* this.histogram('apogee_storage_sync_duration_seconds', {}, bounds, counts, sum)
  }

  private *diskLoad(): Generator<MetricSample> {
    for (const { labels, name, type, value } of diskNumbers(this.deps.store))
      yield this.one(name, type, labels, value)
    const { bounds, counts, sum } = this.reads
    yield* this.histogram('apogee_storage_read_duration_seconds', {}, bounds, counts, sum)
  }

  private *replication(): Generator<MetricSample> {
    for (const { labels, name, value } of replicationNumbers(this.deps)) {
      yield this.one(name, 'gauge', labels, value)
    }
    if (this.openTails !== null)
      yield this.one('apogee_standby_unreplicated_ranges', 'gauge', {}, this.openTails)
    const { raft } = this.deps.ha
    if (raft === null) return
    if (this.isAddressUp !== null)
      yield this.one('apogee_raft_client_address_up', 'gauge', {}, Number(this.isAddressUp))
    const { elections, leaderChanges } = raft.node
    yield this.one('apogee_raft_elections_total', 'counter', {}, elections)
    yield this.one('apogee_raft_leader_changes_total', 'counter', {}, leaderChanges)
    const forwarded = raft.forwardedRequests
    yield this.one('apogee_raft_forwarded_requests_total', 'counter', {}, forwarded)
    const { bounds, counts, sum } = raft.commits
    yield* this.histogram('apogee_raft_commit_latency_milliseconds', {}, bounds, counts, sum)
  }

  private *rpc(): Generator<MetricSample> {
    for (const latency of this.deps.requests.latencies()) {
      const { requestCode, responseCode, isLongPolling, histogram } = latency
      const labels = {
        protocol_type: 'remoting',
        request_code: requestCodeName(requestCode).toLowerCase(),
        response_code: responseCodeName(responseCode).toLowerCase(),
        is_long_polling: String(isLongPolling),
        result: 'success',
      }
      const { bounds, counts, sum } = histogram
      yield* this.histogram('rocketmq_rpc_latency_milliseconds', labels, bounds, counts, sum)
    }
  }

  private *histogram(
    name: string,
    labels: Labels,
    bounds: readonly number[],
    counts: Float64Array,
    sum: number,
  ): Generator<MetricSample> {
    let count = 0
    for (const [place, added] of counts.slice().entries()) {
      count += added
      const le = place < bounds.length ? String(bounds[place]) : '+Inf'
      yield this.one(`${name}_bucket`, 'histogram', { ...labels, le }, count)
    }
    yield this.one(`${name}_sum`, 'histogram', labels, sum)
    yield this.one(`${name}_count`, 'histogram', labels, count)
  }

  private one(
    name: string,
    type: MetricSample['type'],
    labels: Labels,
    value: number,
  ): MetricSample {
    if (labels !== this.last.labels) this.last = { labels, all: { ...this.common, ...labels } }
    return { name, type, labels: this.last.all, value }
  }
}

/** The figures of a broker whose timers are reported by the master. */
function noTimers(
  timers: TimerMessageService,
): Pick<TimerMessageService, 'count' | 'lag' | 'next' | 'topics'> {
  const next = (): Map<number, number> =>
    new Map(Array.from(timers.next().keys(), (bound) => [bound, 0]))
  return { count: 0, lag: { behindMs: 0, unread: 0, unreadMs: 0 }, next, topics: new Map() }
}

function clientLabels(language: number, version: number): Labels {
  return {
    language: languageName(language).toLowerCase(),
    version: versionDesc(version).toLowerCase(),
    protocol_type: 'remoting',
  }
}

/** Counts equal label sets. */
class Tally {
  private readonly counts = new Map<string, [Labels, number]>()

  add(labels: Labels): void {
    const key = JSON.stringify(labels)
    const entry = this.counts.get(key)
    if (entry === undefined) this.counts.set(key, [labels, 1])
    else entry[1]++
  }

  entries(): IterableIterator<[Labels, number]> {
    return this.counts.values()
  }
}
