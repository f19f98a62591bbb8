import type { Steps } from '@apogee/base'
import { readInt64 } from '@apogee/base'
import type { Disk } from '@apogee/env'
import { RECORD_PHYSICAL_OFFSET, SystemTopic } from '@apogee/protocol'
import {
  type LogReference,
  type LogUser,
  type MessageStore,
  type RecordDraft,
  TIMER_RECALLS,
  timerFlags,
} from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import { CopyGate } from '../redelivery/copy-gate.ts'
import type { RedeliveryDeps } from '../redelivery/redelivery-deps.ts'
import { entriesBelow } from '../schedule/entries-below.ts'
import { LatencyHistogram } from '../stats/latency-histogram.ts'
import { TimerCounters } from '../stats/topic-counters.ts'
import type { Fences } from '../subscription/fences.ts'
import { DataVersion } from '../versions/data-version.ts'
import { ApacheTimers } from './apache-timers.ts'
import { Recalls } from './core/recalls.ts'
import { type Delivered, TimerProgress } from './core/timer-progress.ts'
import { encodeCheckpoint } from './timer-checkpoint.ts'
import { TimerDelivery, type TimerDeliveryDeps } from './timer-delivery.ts'
import { queueOffsetOf, TimerMessage } from './timer-message.ts'
import { dueOfOut } from './timer-time.ts'

const LATE_BOUNDS_MS = [5, 10, 20, 50, 100, 200, 500, 1000, 5000, 60_000]
/** Apache's broker counts the messages that are due within these times, s. */
const NEXT_SECONDS = [5, 60, 300, 900, 3600, 14_400, 28_800, 86_400]

export interface TimerServiceDeps extends RedeliveryDeps {
  store: TimerDeliveryDeps['store'] & Pick<MessageStore, 'maxOffset' | 'minOffset' | 'positionOf'>
  disk: Disk
  fences: Fences
}

/**
 * Delivers messages at their delivery time, which their producers have named with TIMER_DELAY_SEC, TIMER_DELAY_MS or
 * TIMER_DELIVER_MS. Until then they wait in queue 0 of the topic rmq_sys_wheel_timer. The service does not save its
 * progress itself: `onChange` tells when that is necessary. Java: TimerMessageStore.
 */
export class TimerMessageService {
  readonly progress: TimerProgress = new TimerProgress()
  readonly dataVersion: DataVersion
  readonly gate: CopyGate
  /** Called when the progress has moved. */
  onChange: () => void = () => {}
  /** How long after their time messages were delivered, ms. */
  readonly late: LatencyHistogram = new LatencyHistogram(LATE_BOUNDS_MS)
  /** The messages that wait. */
  readonly references: LogUser = {
    release: (end) => this.release(end),
    reference: (end) => this.reference(end),
  }
  private readonly config: BrokerConfig
  private readonly deps: TimerServiceDeps
  private readonly apache: ApacheTimers
  private readonly postponed: TimerMessage
  private delivery: TimerDelivery | null = null
  /**
   * False while this broker follows a master that does not tell which messages wait: Apache's broker writes them anew every
   * two days, and an Apogee without timers delivers none.
   */
  keepsWaiting = true

  constructor(config: BrokerConfig, deps: TimerServiceDeps) {
    this.config = config
    this.deps = deps
    this.dataVersion = new DataVersion(deps.clock)
    this.gate = new CopyGate(deps.clock, () => this.delivery?.isCopying === true)
    this.postponed = new TimerMessage(deps)
    this.apache = new ApacheTimers(config.values.storePathRootDir, deps.disk)
  }

  /** How many messages wait, with the recalls of some of them; 0 on a broker that is not the master. */
  get size(): number {
    return this.delivery?.size ?? 0
  }

  /** How many messages will be delivered: `size` without recalls and recalled messages. */
  get count(): number {
    let count = this.size - (this.delivery?.waiting.recallCount ?? 0)
    this.forEachRecalled(() => count--)
    return Math.max(0, count)
  }

  /** How many messages will be delivered to each topic, see TimerTopics. */
  get topics(): ReadonlyMap<string, { count: number; timeStamp: number }> {
    const counts = new Map<string, { count: number; timeStamp: number }>()
    for (const [topic, one] of this.delivery?.topics.counts ?? []) counts.set(topic, { ...one })
    this.forEachRecalled((topic) => {
      const known = counts.get(topic)
      if (known !== undefined && known.count > 0) known.count--
    })
    return counts
  }

  /** Drops the counts of deleted topics that have no pending messages. */
  *forgetDeletedTopics(): Steps {
    if (this.delivery === null) return
    const { counts } = this.delivery.topics
    for (const [topic, { count }] of counts) {
      if (count === 0 && this.deps.topics.select(topic) === undefined) counts.delete(topic)
      yield
    }
  }

  /** How many messages wait for a topic whose messages cannot be recalled, such as a retry topic. */
  countFor(topic: string): number {
    return Math.max(0, this.delivery?.topics.counts.get(topic)?.count ?? 0)
  }

  /** Calls `each` with the offset in the log of every record that waits. A broker that is not the master knows none. */
  forEachPosition(each: (position: number) => void): void {
    this.delivery?.waiting.forEach((_dueMs, _flags, position) => {
      each(position)
    })
  }

  /**
   * Returns when the message of a record of the timer topic is due. Null when it is delivered, recalled or renewed, or when
   * the record is a recall. `later` are the later records with its unique key, by which a slave can tell that, too.
   */
  dueOf(record: Buffer, later: readonly Buffer[]): number | null {
    const { postponed: message, progress } = this
    const isRecall = (one: Buffer): boolean =>
      (timerFlags(message.codeOf(one)) & TIMER_RECALLS) !== 0
    const code = message.codeOf(record)
    if (code === 0 || isRecall(record)) return null
    const position = readInt64(record, RECORD_PHYSICAL_OFFSET)
    if (later.some((one) => message.originOf(one).replaces === position)) return null
    const recalls = new Recalls()
    for (const one of later.filter(isRecall)) recalls.add(message.recallOf(one))
    const first = message.firstOf(record)
    if (recalls.covers(first) || this.delivery?.waiting.recalls.covers(first) === true) return null
    const dueMs = progress.dueOf(queueOffsetOf(record), code)
    return progress.covers(queueOffsetOf(record), dueMs) ? null : dueMs
  }

  /**
   * How far the delivery is behind: how many entries of the queue were not read, for how long they have been waiting to be
   * read, and for how long the next message has been due.
   */
  get lag(): { unread: number; unreadMs: number; behindMs: number } {
    const { behindMs = 0, unread = 0, unreadMs = 0 } = this.delivery ?? {}
    return { behindMs, unread, unreadMs }
  }

  /** Counts the messages that are due within 5 s, a minute and so on, each in the first time that fits. */
  next(): Map<number, number> {
    const nowMs = this.deps.clock.wallMs()
    const bounds = NEXT_SECONDS.map((seconds) => seconds * 1000)
    const left = new LatencyHistogram(bounds)
    const recalled = new LatencyHistogram(bounds)
    this.delivery?.waiting.forEach((dueMs, flags) => {
      if ((flags & TIMER_RECALLS) === 0) left.add(dueMs - nowMs)
    })
    this.forEachRecalled((_, dueMs) => recalled.add(dueMs - nowMs))
    const countAt = (place: number): number => left.counts[place]! - recalled.counts[place]!
    return new Map(NEXT_SECONDS.map((seconds, place) => [seconds, Math.max(0, countAt(place))]))
  }

  /** Takes over the progress of this broker's master: all of it, or only a checkpoint when `text` is null. */
  follow(text: string | null, checkpoint: Delivered): void {
    if (text === null) this.progress.add(checkpoint)
    else this.progress.load(text)
    this.onChange()
  }

  start(): void {
    const { clock, log, stats, store } = this.deps
    const queue = store.consumeQueue(SystemTopic.TIMER, 0)
    if (!this.config.values.timerWheelEnable) {
      if (queue.maxOffset > this.progress.from) {
        log.warn(
          { event: 'timer_messages_waiting', from: this.progress.from },
          'The store has timer messages, but timerWheelEnable=false; they are not delivered and expire with their commit log files',
        )
      }
      return
    }
    if (this.delivery !== null) return
    this.delivery = new TimerDelivery(queue, this.progress, {
      store,
      clock,
      log,
      message: new TimerMessage(this.deps),
      isHeld: () => this.config.values.timerStopDequeue || this.gate.isClosed,
      moved: this.moved,
      came: () => stats.timersStored.total++,
      waits: this.waits,
      delivered: this.delivered,
    })
    this.delivery.start()
  }

  stop(): void {
    this.delivery?.stop()
  }

  drain(): void {
    this.stop()
  }

  /** Stops the delivery, because another broker is the master now. Its progress arrives in `progress`. */
  stepDown(): void {
    this.stop()
    this.delivery = null
  }

  /**
   * Returns the wall time from which the delay of a new message counts. When the clock was set just before, and is set back
   * before the message is in its queue, nothing else would show that its time is not right.
   */
  nowMs(): number {
    this.delivery?.detectClockJump()
    return this.deps.clock.wallMs()
  }

  /** Call this before appending a record: the clock that stores it must be known, even if it is set again meanwhile. */
  detectClockJump(): void {
    this.delivery?.detectClockJump()
  }

  /** Returns why no further message may wait; null when one may. */
  refusal(): string | null {
    const { timerMessagesMax } = this.config.values
    return this.size < timerMessagesMax
      ? null
      : `timer message is under flow control, ${timerMessagesMax} messages are already pending (timerMessagesMax)`
  }

  /** See TimerTopic. */
  get isOpen(): boolean {
    return this.delivery !== null && !this.config.values.timerStopDequeue && this.refusal() === null
  }

  /** See TimerTopic. */
  postpone(draft: RecordDraft, waitMs: number): boolean {
    return this.postponed.postpone(draft, this.nowMs(), Math.ceil(waitMs))
  }

  /** Returns the progress in the form of Apache's brokers, see timer-checkpoint.ts. */
  checkpoint(): Buffer {
    const { delivered, from } = this.progress
    const nowMs = this.deps.clock.wallMs()
    const last = delivered.at(-1) ?? { dueMs: nowMs, queueOffset: from }
    // With a time in the future, the next broker would not deliver messages that are stored later and are due before
    // that time.
    const dueMs = Math.min(nowMs, last.dueMs)
    return this.encode({ dueMs, queueOffset: last.queueOffset })
  }

  /**
   * Adds to the progress what Apache's broker has delivered, if it has run on this store. What still waits is in the
   * queue of the timer topic.
   */
  addApacheProgress(): void {
    try {
      const checkpoint = this.apache.checkpoint()
      if (checkpoint === null) return
      this.progress.add(checkpoint)
      this.moved()
    } catch (err) {
      // Messages that Apache's broker has delivered come once more. None is lost.
      this.deps.log.warn(
        { event: 'timer_checkpoint_read_failed', err },
        "The Apache broker's timer checkpoint could not be read; timer messages that it already delivered may be redelivered",
      )
    }
  }

  /** Makes the files of Apache's broker invalid, which do not change while this broker runs. Throws a DiskError. */
  forgetApacheFiles(): void {
    const { from: queueOffset } = this.progress
    this.apache.forget(this.encode({ dueMs: this.deps.clock.wallMs(), queueOffset }))
  }

  /** Writes what waits for Apache's broker, in case it gets the store next. Call this after `stop`. Throws a DiskError. */
  async saveForApache(): Promise<void> {
    const { delivery } = this
    const readTo = delivery?.readTo ?? -1
    // Without the whole table, Apache's broker reads the queue again from the first message that waits.
    if (delivery === null || readTo < 0 || delivery.inFlight > 0) return this.forgetApacheFiles()
    const { clock, store } = this.deps
    const nowMs = clock.wallMs()
    const dueMs = Math.min(nowMs, delivery.waiting.nextDue - 1)
    const checkpoint = this.encode({ dueMs, queueOffset: readTo })
    if (delivery.waiting.size === 0) return this.apache.forget(checkpoint)
    const position = store.positionOf(SystemTopic.TIMER, 0, readTo - 1)
    const last = await store.readRecord(position, 0, true).catch(() => null)
    if (last === null) return this.forgetApacheFiles()
    this.forgetApacheFiles()
    const { mappedFileSizeTimerLog: fileSize, timerPrecisionMs: precisionMs } = this.config.values
    const options = { fileSize, precisionMs, nowMs }
    const place = { position, size: last.length }
    this.apache.save((each) => delivery.waiting.forEach(each), place, options, checkpoint)
  }

  /** Whether nothing in the log below `end` waits any more, so that it may be deleted; see LogUser.release. */
  release(end: number): boolean {
    const { delivery } = this
    if (delivery !== null) return delivery.release(end)
    const { log, store } = this.deps
    if (!this.config.values.timerWheelEnable || !this.keepsWaiting) return true
    try {
      // A master writes waiting messages anew before it deletes their file. This broker keeps the file until it has the
      // new records.
      return store.positionOf(SystemTopic.TIMER, 0, this.progress.from) >= end
    } catch (err) {
      log.error(
        { event: 'timer_queue_read_failed', err },
        'The queue of timer messages could not be read; the deletion of old commit log files is postponed',
      )
      return false
    }
  }

  /**
   * Calls `each` for the recalled messages that are still in the table. They leave it at their time, before their
   * recalls.
   */
  private forEachRecalled(each: (topic: string, dueMs: number) => void): void {
    const waiting = this.delivery?.waiting
    waiting?.recalls.forEachRecalled((key, outMs) => {
      const dueMs = dueOfOut(outMs)
      if (dueMs >= waiting.nextDue) each(key.slice(0, key.indexOf('+')), dueMs)
    })
  }

  /** Apache's broker rebuilds its wheel only from one file before `logEnd`, so 0 makes it read the whole timer log. */
  private encode(delivered: Delivered): Buffer {
    const { timerPrecisionMs } = this.config.values
    return encodeCheckpoint({ ...delivered, logEnd: 0 }, this.dataVersion, timerPrecisionMs)
  }

  private reference(end: number): LogReference {
    const kind = 'messages with a delivery time'
    if (this.delivery === null) {
      const place = { topic: SystemTopic.TIMER, queueId: 0, from: this.progress.from }
      return { kind, count: entriesBelow(this.deps.store, place, end), untilMs: null }
    }
    let count = 0
    let untilMs = 0
    this.delivery.waiting.forEach((dueMs, _flags, position) => {
      if (position >= end) return
      count++
      untilMs = Math.max(untilMs, dueMs)
    })
    return { kind, count, untilMs: count === 0 ? null : untilMs }
  }

  private readonly moved = (): void => {
    this.dataVersion.next()
    this.onChange()
  }

  private readonly waits = (topic: string, delayMs: number): void => {
    const counters = this.deps.topics.select(topic)?.counters
    if (counters === undefined) return
    counters.timers ??= new TimerCounters()
    counters.timers.stored++
    counters.timers.delays.add(Math.max(0, Math.floor(delayMs / 1000)))
  }

  private readonly delivered = (topic: string, bytes: number, lateMs: number): void => {
    const { stats, topics } = this.deps
    this.gate.copied()
    this.late.add(lateMs)
    stats.timersDelivered.total++
    const config = topics.select(topic)
    if (config === undefined) return
    stats.messagePut(config, bytes)
    config.counters.timers ??= new TimerCounters()
    config.counters.timers.delivered++
  }
}
