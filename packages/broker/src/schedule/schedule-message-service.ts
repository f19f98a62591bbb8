import { ApogeeError, isMalformed } from '@apogee/base'
import { type DelayLevels, type MessageExt, parseDelayLevels, SystemTopic } from '@apogee/protocol'
import type { LogReference, LogUser, MessageStore } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import { CopyGate } from '../redelivery/copy-gate.ts'
import type { RedeliveryDeps } from '../redelivery/redelivery-deps.ts'
import type { Fences } from '../subscription/fences.ts'
import { DataVersion, type DataVersionFields } from '../versions/data-version.ts'
import { DelayLevelDelivery, type DeliveryDeps, type TimerTopic } from './delay-level-delivery.ts'
import { DelayedRetries, type DelayedRetry } from './delayed-retries.ts'
import { DueMessage } from './due-message.ts'
import { entriesBelow } from './entries-below.ts'

/** Consumer group under which deliveries are counted in the statistics (Java: MixAll.SCHEDULE_CONSUMER_GROUP). */
const SCHEDULE_GROUP = 'SCHEDULE_CONSUMER'

/**
 * Stands for the delay of a level that is not configured any more, which is not known. It is longer than any delay, so that
 * only the delivery time counts that a message got when it was stored.
 */
const REMOVED_DELAY_MS = 100 * 365 * 24 * 3_600_000

/**
 * Delivers delayed messages. Each delay level is a queue of SCHEDULE_TOPIC_XXXX, which is delivered in order. The service
 * does not save its progress itself: `onChange` tells when delayOffset.json must be written. Java: ScheduleMessageService.
 */
export class ScheduleMessageService {
  readonly levels: DelayLevels
  readonly dataVersion: DataVersion
  readonly gate: CopyGate
  /** Called on all progress, because delayOffset.json must then be written. */
  onChange: () => void = () => {}
  /** The messages that wait. The master moves those of long delays to the timer topic when their file is to be deleted. */
  readonly references: LogUser = {
    release: (end) => this.release(end),
    reference: (end) => this.reference(end),
  }
  private readonly config: BrokerConfig
  private readonly deps: ScheduleDeps
  /** Loaded progress by level. After `start`, only that of levels which have no queue. */
  private readonly loaded = new Map<number, number>()
  private changes = 0
  private readonly deliveries: DelayLevelDelivery[] = []
  /** One for each delivery. */
  private retries: DelayedRetries[] = []

  constructor(config: BrokerConfig, deps: ScheduleDeps) {
    this.levels = deps.levels
    this.config = config
    this.deps = deps
    this.dataVersion = new DataVersion(deps.clock)
    this.gate = new CopyGate(deps.clock, () => this.inFlight > 0)
  }

  /** Parses messageDelayLevel. Throws DELAY_LEVEL_ILLEGAL when it is malformed. */
  static levelsOf(config: BrokerConfig): DelayLevels {
    const levels = parseDelayLevels(config.values.messageDelayLevel)
    if (isMalformed(levels)) throw new ApogeeError(levels.code, levels.detail)
    return levels
  }

  /** Replaces the progress with that of a file or a master. Call it only before `start` or after `stepDown`. */
  load(
    offsets: Iterable<readonly [level: number, offset: number]>,
    version: DataVersionFields | null,
  ): void {
    this.loaded.clear()
    for (const [level, offset] of offsets) this.loaded.set(level, offset)
    if (version !== null) this.dataVersion.assign(version)
  }

  start(): void {
    const due = new DueMessage(this.deps)
    const { store, clock, log, timers } = this.deps
    const { levels } = this
    for (const level of this.usedLevels()) {
      const queue = store.consumeQueue(SystemTopic.SCHEDULE, levels.queueIdOf(level))
      const options = {
        level,
        delayMs: level <= levels.maxLevel ? levels.delayMs(level) : REMOVED_DELAY_MS,
        offset: this.loaded.get(level) ?? 0,
        inFlightMax: () => this.config.values.scheduleInFlightMax,
      }
      const retries = new DelayedRetries(queue, { store, clock, delivered: () => delivery.offset })
      const delivery: DelayLevelDelivery = new DelayLevelDelivery(options, queue, {
        store,
        clock,
        log,
        due,
        timers,
        retries,
        gate: this.gate,
        moved: this.moved,
        delivered: this.delivered,
      })
      this.loaded.delete(level)
      this.deliveries.push(delivery)
      this.retries.push(retries)
      delivery.start()
    }
  }

  /** The configured levels, and those that were removed from the configuration while messages may still wait there. */
  private usedLevels(): Set<number> {
    const { maxLevel } = this.levels
    const queues = this.deps.store.queuesOf(SystemTopic.SCHEDULE)
    const configured = Array.from({ length: maxLevel }, (_, i) => i + 1)
    return new Set([...configured, ...queues.map((queueId) => queueId + 1)])
  }

  stop(): void {
    for (const delivery of this.deliveries) delivery.stop()
  }

  drain(): void {
    this.stop()
  }

  /** Stops all deliveries, because another broker is the master now. Its progress arrives through `load`. */
  stepDown(): void {
    this.stop()
    for (const { level, offset } of this.deliveries.splice(0)) this.loaded.set(level, offset)
    this.retries = []
  }

  /** Whether `retriesOf` is complete. After a start it is not, until `readRetries` has ended. */
  get knowsRetries(): boolean {
    return this.retries.every(({ isComplete }) => isComplete)
  }

  /** Reads which retries wait. Rejects when the disk cannot be read. */
  async readRetries(): Promise<void> {
    await Promise.all(this.retries.map((level) => level.catchUp()))
  }

  /** Returns, for each level, the failed messages that wait there to go to this retry topic. */
  retriesOf(topic: string): (readonly DelayedRetry[])[] {
    return this.retries.map((level) => level.of(topic))
  }

  /** Returns when a message of the schedule topic is due; null when it is delivered. */
  dueOf({ queueId, queueOffset, storeTimestamp }: MessageExt): number | null {
    const { levels } = this
    if (queueOffset < (this.offsets().get(queueId + 1) ?? 0)) return null
    return storeTimestamp + levels.delayMs(Math.min(queueId + 1, levels.maxLevel))
  }

  /** How many copies are appended but not acknowledged yet. */
  get inFlight(): number {
    return this.deliveries.reduce((sum, delivery) => sum + delivery.inFlight, 0)
  }

  /** Returns the progress of each level that has any. */
  offsets(): Map<number, number> {
    const offsets = new Map(this.loaded)
    for (const { level, offset } of this.deliveries) if (offset > 0) offsets.set(level, offset)
    return new Map([...offsets].sort(([a], [b]) => a - b))
  }

  /** Returns `scheduleMessageOffset_<level>` = `delivered,max` for each level with messages, for request code 28. */
  runtimeInfo(): Map<string, string> {
    const info = new Map<string, string>()
    for (const { level, offset, queueOffsetMax } of this.deliveries) {
      if (queueOffsetMax > 0) {
        info.set(`scheduleMessageOffset_${level}`, `${offset},${queueOffsetMax}`)
      }
    }
    return info
  }

  private release(end: number): boolean {
    const { store } = this.deps
    const isFree = this.waiting().every(
      ({ from, queueId, topic }) => store.positionOf(topic, queueId, from) >= end,
    )
    if (!isFree) for (const delivery of this.deliveries) delivery.renewBelow(end)
    return isFree
  }

  private reference(end: number): LogReference {
    const { clock, levels, store } = this.deps
    let count = 0
    let delayMs = 0
    for (const place of this.waiting()) {
      const below = entriesBelow(store, place, end)
      const level = Math.min(place.queueId + 1, levels.maxLevel)
      if (below > 0) delayMs = Math.max(delayMs, levels.delayMs(level))
      count += below
    }
    return { kind: 'messages with a delay level', count, untilMs: clock.wallMs() + delayMs }
  }

  /** Returns, for each queue of a level, the first queue offset that is not delivered. */
  waiting(): { topic: string; queueId: number; from: number }[] {
    const topic = SystemTopic.SCHEDULE
    const offsets = this.offsets()
    const queueIds = this.deps.store.queuesOf(topic)
    return queueIds.map((queueId) => ({ topic, queueId, from: offsets.get(queueId + 1) ?? 0 }))
  }

  private readonly moved = (): void => {
    this.onChange()
    if (++this.changes % this.config.values.delayOffsetUpdateVersionStep === 0) {
      this.dataVersion.next()
    }
  }

  private readonly delivered = (topic: string, bytes: number): void => {
    const { stats, topics } = this.deps
    this.gate.copied()
    stats.messageGot(stats.group(SystemTopic.SCHEDULE, SCHEDULE_GROUP), 1, bytes)
    const config = topics.select(topic)
    if (config !== undefined) stats.messagePut(config, bytes)
  }
}

export interface ScheduleDeps extends RedeliveryDeps {
  store: DeliveryDeps['store'] &
    Pick<
      MessageStore,
      'consumeQueue' | 'maxOffset' | 'minOffset' | 'positionOf' | 'queuesOf' | 'readRecords'
    >
  fences: Fences
  levels: DelayLevels
  timers: TimerTopic
}
