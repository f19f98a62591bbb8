import { GroupTable, type Steps } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import { RatePeriod } from './rate-period.ts'
import { RateRing } from './rate-ring.ts'
import { ThreadUtilization } from './thread-utilization.ts'
import { GroupCounters, type TopicCounters } from './topic-counters.ts'
import { MINUTE_TICKS, TICK_SECONDS, WindowCounter } from './window-counter.ts'

const ORIGINALS_MAX = 10_000

export interface BrokerStatsOptions {
  /**
   * How many pairs of topic and group have counters of their own; all further pairs share one set. The same limit holds for
   * the queues whose latency is counted. Default 200,000.
   */
  groupCountersMax?: number
  /** Returns the number of the day of a wall-clock time, for the totals of today and yesterday. Default: days in UTC. */
  dayOf?: (wallMs: number) => number
}

/** The parts of a topic that the statistics read. */
interface CountedTopic {
  readonly counters: TopicCounters
  readonly isSystem: boolean
}

/**
 * The statistics of a broker. Hot paths call `messagePut` and `messageGot`, which only add numbers. A timer moves the
 * windows every 10 s. Java: BrokerStatsManager, StoreStatsService, BrokerStats.
 */
export class BrokerStats {
  /** The current time in steps of 10 s, by the monotonic clock. */
  tick = 0
  readonly startedMs: number
  /** The number of dropped duplicates by the log offset of their original, for the latest originals. */
  readonly duplicates: Map<number, number> = new Map()
  /** Messages that were stored. */
  readonly put: RateRing = new RateRing()
  /** Messages that consumers have pulled. */
  readonly transferred: RateRing = new RateRing()
  /** Pulls that found messages. */
  readonly found: RateRing = new RateRing()
  /** Pulls that found none. */
  readonly miss: RateRing = new RateRing()
  /** Messages that have begun to wait for their delivery time, and those whose time has come. */
  readonly timersStored: RateRing = new RateRing()
  readonly timersDelivered: RateRing = new RateRing()
  putBytes = 0
  putFailed = 0
  sentToDlq = 0
  /** Messages stored in the last minute, hour and day, without those of system topics. */
  readonly brokerPut: WindowCounter = new WindowCounter()
  /** Messages pulled in the last minute, hour and day. */
  readonly brokerGet: WindowCounter = new WindowCounter()
  readonly totals: DayTotals = { yesterday: [0, 0], today: [0, 0] }
  readonly mainThread: ThreadUtilization
  private readonly clock: Clock
  private readonly dayOf: (wallMs: number) => number
  private readonly groupCountersMax: number
  private readonly groups = new GroupTable<GroupCounters>()
  private readonly overflow = new GroupCounters()
  private queueCount = 0
  private day: number
  private period: RatePeriod | null = null
  /** Each period begins with a tick of its own, which separates its counts from earlier ones. */
  private extraTicks = 0
  private timer: Timer | null = null

  constructor(options: BrokerStatsOptions, deps: { clock: Clock }) {
    this.clock = deps.clock
    this.mainThread = new ThreadUtilization(deps.clock)
    this.dayOf = options.dayOf ?? ((wallMs) => Math.floor(wallMs / 86_400_000))
    this.groupCountersMax = options.groupCountersMax ?? 200_000
    this.startedMs = deps.clock.wallMs()
    this.day = this.dayOf(this.startedMs)
    this.tick = this.currentTick()
  }

  start(): void {
    this.sample()
  }

  stop(): void {
    this.timer?.cancel()
    this.timer = null
  }

  /** Excludes the past from all rates. The time as a follower would otherwise lower the rates of a new leader. */
  restartRates(): void {
    this.extraTicks++
    this.tick++
    this.period = new RatePeriod(this.clock, this.tick)
    for (const ring of this.rings()) ring.restart(this.period)
  }

  /** Returns a counter's rate over the last minute, or since `restartRates` if that is more recent. */
  perSecond(counter: WindowCounter | undefined): number {
    if (counter === undefined) return 0
    const { period, tick } = this
    if (period === null || tick - period.firstTick > MINUTE_TICKS) return counter.tps(tick)
    return period.perSecond(counter.sumSince(period.firstTick, tick))
  }

  duplicateDropped({ counters }: CountedTopic, originalOffset: number): void {
    const { duplicates } = this
    counters.duplicates!++
    duplicates.set(originalOffset, (duplicates.get(originalOffset) ?? 0) + 1)
    if (duplicates.size > ORIGINALS_MAX) duplicates.delete(duplicates.keys().next().value!)
  }

  /** Counts a message that was appended to a topic. `bytes` is the size of its record. */
  messagePut(topic: CountedTopic, bytes: number): void {
    topic.counters.addSize(bytes)
    this.batchPut(topic, 1, bytes)
  }

  /** Counts `count` messages with records of `bytes` in total. The caller adds each size to the topic's histogram. */
  batchPut(topic: CountedTopic, count: number, bytes: number): void {
    const { tick } = this
    this.put.total += count
    this.putBytes += bytes
    topic.counters.putNums.add(count, tick, count)
    topic.counters.putSize.add(bytes, tick, count)
    if (!topic.isSystem) this.brokerPut.add(count, tick, count)
  }

  /**
   * Counts a pull by a group that returned `count` messages; 0 for a pull that found none. The delivery of a delayed
   * message counts as a pull by SCHEDULE_CONSUMER.
   */
  messageGot(counters: GroupCounters, count: number, bytes: number): void {
    if (count === 0) {
      this.miss.total++
      return
    }
    const { tick } = this
    this.found.total++
    this.transferred.total += count
    counters.getNums.add(count, tick)
    counters.getSize.add(bytes, tick)
    this.brokerGet.add(count, tick)
  }

  /** Counts the time that a pull by a group took to return messages of a queue. */
  messageLatency(counters: GroupCounters, queueId: number, ms: number): void {
    let counter = counters.getLatency.get(queueId)
    if (counter === undefined) {
      if (this.queueCount >= this.groupCountersMax) return
      this.queueCount++
      counter = new WindowCounter()
      counters.getLatency.set(queueId, counter)
    }
    counter.add(ms, this.tick)
  }

  messageSentBack(topic: string, group: string): void {
    this.group(topic, group).sendBackNums.add(1, this.tick)
  }

  /** Returns the counters of a group on a topic. The object stays the same until the group or the topic is deleted. */
  group(topic: string, group: string): GroupCounters {
    const known = this.groups.get(topic, group)
    if (known !== undefined) return known
    if (this.groups.size >= this.groupCountersMax) return this.overflow
    return this.groups.set(topic, group, new GroupCounters())
  }

  /** Returns the counters of a group on a topic if they exist. Never creates them. */
  findGroup(topic: string, group: string): GroupCounters | undefined {
    return this.groups.get(topic, group)
  }

  /** Returns the groups that have received messages of any topic by POP since this monotonic time. */
  *groupsOfPop(sinceMs: number): Steps<Set<string>> {
    const found = new Set<string>()
    for (const groups of this.groups.topics.values()) {
      for (const [group, { poppedMs }] of groups) {
        if (poppedMs > sinceMs) found.add(group)
        yield
      }
    }
    return found
  }

  /** Returns the counters of all groups: topic → group → counters. */
  allGroups(): ReadonlyMap<string, ReadonlyMap<string, GroupCounters>> {
    return this.groups.topics
  }

  topicDeleted(topic: string): void {
    for (const counters of this.groups.topics.get(topic)?.values() ?? []) this.forget(counters)
    this.groups.delete(topic, null)
  }

  groupDeleted(group: string): void {
    for (const topic of this.groups.topicsOf(group)) this.forget(this.groups.get(topic, group)!)
    this.groups.delete(null, group)
  }

  forgetGroupOnTopic(topic: string, group: string): void {
    const counters = this.groups.get(topic, group)
    if (counters !== undefined) this.forget(counters)
    this.groups.delete(topic, group)
  }

  private forget(counters: GroupCounters): void {
    counters.isForgotten = true
    this.queueCount -= counters.getLatency.size
  }

  private rings(): RateRing[] {
    const { found, miss, put, timersDelivered, timersStored, transferred } = this
    return [put, transferred, found, miss, timersStored, timersDelivered]
  }

  private sample(): void {
    const nowMs = this.clock.monotonicMs()
    this.tick = this.currentTick()
    for (const ring of this.rings()) ring.sample(nowMs)
    this.mainThread.sample(nowMs)
    const day = this.dayOf(this.clock.wallMs())
    if (day !== this.day) {
      this.day = day
      this.totals.yesterday = this.totals.today
      this.totals.today = [this.put.total, this.transferred.total]
    }
    this.timer = this.clock.after(TICK_SECONDS * 1000, () => this.sample())
  }

  private currentTick(): number {
    return this.extraTicks + Math.floor(this.clock.monotonicMs() / (TICK_SECONDS * 1000))
  }
}

/** How many messages had been stored and pulled in total at the last two midnights. */
export interface DayTotals {
  yesterday: readonly [put: number, got: number]
  today: readonly [put: number, got: number]
}
