import type { Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import {
  type AckSink,
  APPEND_OK,
  isStored,
  type MessageStore,
  NOT_KNOWN,
  TIMER_DELAYS,
  TIMER_RECALLS,
} from '@apogee/store'
import { awaitAppendOutcome } from '../redelivery/late-record.ts'
import type { BatchStore, SystemQueueReader } from '../redelivery/system-queue-reader.ts'
import { isDroppedOnPurpose } from '../schedule/due-message.ts'
import type { TimerProgress } from './core/timer-progress.ts'
import { flagsOfInfo, TimerTable } from './core/timer-table.ts'
import { extraDelayMs, type WaitingTimers } from './core/waiting-timers.ts'
import { DueBatch } from './due-batch.ts'
import { queueOffsetOf, storeTimeOf, type TimerMessage } from './timer-message.ts'
import type { TimerTopics } from './timer-topics.ts'

/** Messages that become due within this time are not written anew, because they are delivered soon. */
const SOON_MS = 30_000
/**
 * Nor are messages that have been due for less than this time. If one is due for longer, the operator holds it back, or
 * it cannot be delivered.
 */
const LATE_MS = 60_000
/**
 * Each search goes through the whole table of waiting messages, which can take a tenth of a second. So one search takes
 * up to TAKEN_MAX messages out of the table. After TAKEN_MS, the messages that are not written yet go back into the
 * table, because some of them may be due soon.
 */
const TAKEN_MAX = 100_000
const TAKEN_MS = 10_000

export interface TimerRollsDeps {
  store: Pick<MessageStore, 'appendAgain' | 'draft' | 'watermarks'> & BatchStore
  clock: Clock
  log: Logger
  message: TimerMessage
  progress: TimerProgress
  topics: TimerTopics
  reader: SystemQueueReader
  waiting: WaitingTimers
  /** Notices when the wall clock was set. */
  detectClockJump: () => void
  /** Called when messages have got a new place. */
  moved: () => void
  /** Called when all messages that have got no new place wait in the table again. */
  ended: () => void
}

/**
 * Writes waiting messages anew at the end of the log, because the file that holds them is about to be deleted, or their
 * time was wrong. The new record comes into the table as any other, and the old one is forgotten once the new one is
 * stored. Java: MAGIC_ROLL.
 */
export class TimerRolls implements AckSink {
  /** The messages that are written at the moment. */
  readonly batch: DueBatch = new DueBatch(0)
  /** Messages that are written next. */
  private readonly taken = new TimerTable()
  private readonly deps: TimerRollsDeps
  private isRunning = false
  private isStopped = false
  private written: () => void = () => {}
  /** How many messages this run has written anew. */
  private rolled = 0
  /** Messages that this run leaves where they are, because their records cannot be read at the moment. */
  private readonly left = new Set<number>()
  /** Messages that must come earlier, and by how many ms, by position. */
  private readonly earlierMs = new Map<number, number>()

  constructor(deps: TimerRollsDeps) {
    this.deps = deps
  }

  /** How many messages were taken from the table of waiting messages and have no new place yet. */
  get open(): number {
    return this.batch.open + this.taken.size
  }

  /** The earliest time of these messages. */
  get firstDueMs(): number {
    return Math.min(this.batch.firstDueMs, this.taken.firstDue)
  }

  /** Begins to write anew what waits in the log below `end`, unless it does so already. */
  roll(end: number): void {
    if (this.isRunning || this.isStopped) return
    this.isRunning = true
    void this.run(end).finally(() => {
      this.isRunning = false
      if (this.earlierMs.size > 0) this.roll(0)
    })
  }

  /**
   * Lets a message come earlier than the table says. Its new record has the new time, so that later starts know it. If the
   * store refuses that record, the new time holds until the broker stops.
   */
  hasten(position: number, byMs: number): void {
    this.earlierMs.set(position, byMs)
    this.roll(0)
  }

  stop(): void {
    this.isStopped = true
    this.putAllBack()
  }

  /** Puts the messages back that are not being written yet. */
  putAllBack(): void {
    const { deps, taken } = this
    taken.forEach((dueMs, position, info) => {
      deps.waiting.putBack(dueMs, position, info)
    })
    taken.clear()
  }

  stored(token: number, outcome: number): void {
    if (outcome === NOT_KNOWN) void this.awaitLateRoll(token)
    else this.onRollOutcome(token, isStored(outcome))
  }

  /**
   * The new record was not confirmed in time, but may still come into the log. The message must not be written once
   * more before that is known.
   */
  private async awaitLateRoll(i: number): Promise<void> {
    this.onRollOutcome(
      i,
      await awaitAppendOutcome(this.deps, this.batch.appendedFor(i), () => this.isStopped),
    )
  }

  private onRollOutcome(i: number, isIn: boolean): void {
    if (isIn) {
      this.deps.waiting.done(this.batch.position[i]!)
      this.rolled++
    } else this.putBack(i)
    if (--this.batch.open === 0) this.written()
  }

  private async run(end: number): Promise<void> {
    const { clock, log, moved, waiting } = this.deps
    const { batch, earlierMs, left, taken } = this
    left.clear()
    this.rolled = 0
    let untilMs = 0
    try {
      while (!this.isStopped) {
        const isHastened = earlierMs.size > 0
        if (isHastened || clock.monotonicMs() >= untilMs) this.putAllBack()
        if (isHastened) batch.fillEarlier(waiting, earlierMs)
        else {
          if (taken.size === 0) {
            this.collectBelow(end)
            untilMs = clock.monotonicMs() + TAKEN_MS
          }
          batch.fillFrom(taken)
          if (batch.count === 0) break
        }
        const isDone = await this.write()
        moved()
        if (!isDone && !isHastened) break
      }
    } catch (error) {
      log.error(
        { event: 'timer_roll_failed', end, err: error },
        'Pending timer messages could not be copied out of an expiring commit log file; the broker retries',
      )
    }
    batch.reset()
    this.putAllBack()
    this.deps.ended()
    if (this.rolled > 0)
      log.info(
        { event: 'timer_messages_rolled', end, count: this.rolled },
        'Pending timer messages were copied out of an expiring commit log file',
      )
  }

  /** Takes out what lies in the log below `end`, except for what is about to be delivered. */
  private collectBelow(end: number): void {
    const { clock, waiting } = this.deps
    const { taken } = this
    const nowMs = clock.wallMs()
    waiting.takeIf((dueMs, position, info) => {
      const isNext = dueMs > nowMs - LATE_MS && dueMs < nowMs + SOON_MS
      if (position >= end || isNext || taken.size === TAKEN_MAX) return false
      if (this.left.has(position)) return false
      taken.add(dueMs, position, info)
      return true
    })
  }

  /** Writes the batch. Returns false when the store has refused some of it. */
  private async write(): Promise<boolean> {
    const { batch } = this
    const written = new Promise<void>((resolve) => {
      this.written = resolve
    })
    let i = 0
    try {
      await batch.read(this.deps.store, this.deps.reader)
      this.deps.detectClockJump()
      while (i < batch.count && !this.isStopped && this.writeOne(i)) i++
    } finally {
      for (let left = i; left < batch.count; left++) this.putBack(left)
      batch.open -= batch.count - i
      // Even after an error, this batch must not be used again before all its answers have come.
      if (batch.open > 0) await written
    }
    return i === batch.count
  }

  private writeOne(i: number): boolean {
    const { log, message, reader, store, topics, waiting } = this.deps
    const { batch } = this
    const record = batch.records[i]
    const position = batch.position[i]!
    if (record === undefined && !reader.isLost(position)) {
      // The other messages are written anew without this one, because their file is about to be deleted.
      this.left.add(position)
      this.putBack(i)
      batch.open--
      return true
    }
    if (!record || !message.fillAgain(store.draft, record, this.dueOf(i, record))) {
      const missing = record === undefined ? 'record_unreadable' : 'damaged'
      const reason = record ? message.problem : missing
      const isRecall = (flagsOfInfo(batch.info[i]!) & TIMER_RECALLS) !== 0
      if (record && !isRecall) topics.add(message.topicOf(record), -1)
      const level = isDroppedOnPurpose(reason) ? 'debug' : 'error'
      log[level](
        { event: 'timer_message_dropped', physicalOffset: position, reason },
        'A timer message was dropped and will not be delivered',
      )
      reader.forget(position)
      waiting.done(position)
      batch.open--
      return true
    }
    if (store.appendAgain(this, i) !== APPEND_OK) return false
    batch.appended(i, store.draft)
    return true
  }

  /**
   * Returns the time for the new record. It must be right, because the new record has a new store time, by which nobody
   * could notice that another clock has computed the time.
   */
  private dueOf(i: number, record: Buffer): number {
    const { clock, message, progress } = this.deps
    const flags = flagsOfInfo(this.batch.info[i]!)
    const dueMs = this.batch.dueMs[i]! - extraDelayMs(flags)
    if ((flags & TIMER_DELAYS) === 0) return dueMs
    const queueOffset = queueOffsetOf(record)
    const aheadMs = progress.aheadMs(queueOffset, storeTimeOf(record), clock.wallMs())
    const ownMs = progress.dueOf(queueOffset, message.codeOf(record))
    return Math.min(dueMs, ownMs - Math.max(0, aheadMs))
  }

  private putBack(i: number): void {
    const { dueMs, info, position } = this.batch
    this.deps.waiting.putBack(dueMs[i]!, position[i]!, info[i]!)
  }
}
