import type { Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import {
  type AckSink,
  type ConsumeQueue,
  isStored,
  NOT_KNOWN,
  type QueueWaiter,
  TIMER_RECALLS,
} from '@apogee/store'
import { appendCopy } from '../redelivery/append-copy.ts'
import { ClockJumpDetector } from '../redelivery/clock-jump-detector.ts'
import { awaitAppendOutcome } from '../redelivery/late-record.ts'
import type { RedeliveryStore } from '../redelivery/redelivery-deps.ts'
import { RetryPause, verdictOf } from '../redelivery/retry-pauses.ts'
import { SystemQueueReader } from '../redelivery/system-queue-reader.ts'
import { isDroppedOnPurpose } from '../schedule/due-message.ts'
import type { TimerProgress } from './core/timer-progress.ts'
import { flagsOfInfo, TimerTable } from './core/timer-table.ts'
import { WaitingTimers } from './core/waiting-timers.ts'
import { BATCH_SIZE, DueBatch } from './due-batch.ts'
import { queueOffsetOf, type TimerMessage } from './timer-message.ts'
import { TimerQueue } from './timer-queue.ts'
import { TimerReview } from './timer-review.ts'
import { TimerRolls } from './timer-rolls.ts'
import { TimerTopics } from './timer-topics.ts'

/** Batches that are delivered at the same time: while copies of one are acknowledged, the next one is read. */
const BATCHES_MAX = 16
/** The longest sleep while something waits, so that a clock that was set is noticed. */
const SLEEP_MAX_MS = 1000
/** After this long the broker does other work first. */
const SLICE_MS = 4

export interface TimerDeliveryDeps {
  store: RedeliveryStore<
    | 'consumeQueue'
    | 'isLogReadable'
    | 'minPhysicalOffset'
    | 'readAvailableRecords'
    | 'readRecords'
    | 'replication'
    | 'storeTime'
  >
  clock: Clock
  log: Logger
  message: TimerMessage
  /** Whether the operator or a handover holds all messages back. */
  isHeld: () => boolean
  /** Called when the progress has moved. */
  moved: () => void
  /** Called for each entry of the queue that begins to wait. */
  came: () => void
  /** Called for each new message that begins to wait. `delayMs`: from its creation to its delivery time. */
  waits: (topic: string, delayMs: number) => void
  /** Called for each copy that was appended. `lateMs`: how long after its time. */
  delivered: (topic: string, bytes: number, lateMs: number) => void
}

/**
 * Delivers the messages of the timer topic while this broker is the master. Everything that waits is in one table in
 * memory, which is read from the queue at the start. A message counts as delivered when its copy is acknowledged, so a
 * crash before that delivers it again. While no message waits, no timer runs.
 */
export class TimerDelivery implements AckSink, QueueWaiter {
  readonly waiting: WaitingTimers
  readonly rolls: TimerRolls
  readonly topics: TimerTopics
  private readonly deps: TimerDeliveryDeps
  private readonly progress: TimerProgress
  private readonly queue: ConsumeQueue
  private readonly source: TimerQueue
  private readonly review: TimerReview
  private readonly clockJumps: ClockJumpDetector
  private readonly reader: SystemQueueReader
  private readonly batches: DueBatch[] = []
  private readonly free: DueBatch[] = []
  /** Messages whose records cannot be read, or whose copies the store refuses. */
  private readonly stuck = new TimerTable()
  private stuckTimer: Timer | null = null
  private isRunning = false
  private isDelivering = false
  private timer: Timer | null = null
  private wakesAtMs = Number.POSITIVE_INFINITY
  /** When the store has refused a copy, the next one is not tried before this monotonic time. */
  private pausedUntilMs = 0
  /** The message whose copy was acknowledged last. */
  private readonly last = { dueMs: -1, position: -1, queueOffset: -1 }

  constructor(queue: ConsumeQueue, progress: TimerProgress, deps: TimerDeliveryDeps) {
    this.deps = deps
    this.progress = progress
    this.queue = queue
    this.clockJumps = new ClockJumpDetector(deps.clock)
    this.reader = new SystemQueueReader(deps, 'serving')
    this.waiting = new WaitingTimers(deps.store.replication.fileSize)
    const { clockJumps, reader, waiting } = this
    const detectClockJump = (): void => this.detectClockJump()
    const moved = (): void => this.advanceProgress()
    const ended = (): void => this.wake()
    this.topics = new TimerTopics(deps.clock)
    const { topics } = this
    this.rolls = new TimerRolls({
      ...deps,
      ended,
      detectClockJump,
      moved,
      progress,
      reader,
      topics,
      waiting,
    })
    const { rolls } = this
    this.source = new TimerQueue(queue, { ...deps, progress, rolls, clockJumps, topics, waiting })
    const foundDelay = (record: Buffer): void => {
      detectClockJump()
      this.source.checkDelay(record)
    }
    this.review = new TimerReview({ ...deps, foundDelay, reader, topics, waiting })
  }

  /** How many messages and recalls wait, or are being delivered. */
  get size(): number {
    return this.waiting.size + this.inFlight
  }

  /** How many messages were taken from the table and are not acknowledged. */
  get inFlight(): number {
    const others = this.stuck.size + this.rolls.open
    return this.batches.reduce((sum, { open }) => sum + open, others)
  }

  /** Whether a batch is being delivered. The progress does not pass its messages before it ends. */
  get isCopying(): boolean {
    return this.batches.some(({ count }) => count > 0)
  }

  /** How many entries of the queue were not read yet. */
  get unread(): number {
    return Math.max(0, this.queue.maxOffset - this.source.next)
  }

  /** For how long entries of the queue have been waiting to be read, ms. */
  get unreadMs(): number {
    return this.source.unreadMs
  }

  /** How long the next message has been due, ms. */
  get behindMs(): number {
    return Math.max(0, this.deps.clock.wallMs() - this.waiting.nextDue)
  }

  /** The end of what was read from the queue; −1 while not everything was. */
  get readTo(): number {
    return this.source.isLoaded ? this.source.next : -1
  }

  start(): void {
    this.isRunning = true
    this.queue.waiter = this
    this.source.load(() => {
      this.review.begin(this.source.readFrom)
      this.advanceProgress()
      this.work()
    })
  }

  /** Stops appending copies. Acknowledgements that are still on their way count for the progress. */
  stop(): void {
    this.isRunning = false
    this.source.stop()
    this.rolls.stop()
    this.review.stop()
    this.stuckTimer?.cancel()
    this.timer?.cancel()
    this.timer = null
    if (this.queue.waiter === this) this.queue.waiter = null
  }

  /**
   * Whether the log below `end` may be deleted. If messages still wait there, they are written anew at the end of the
   * log, so that a later call returns true.
   */
  release(end: number): boolean {
    if (!this.source.isLoaded) return false
    if (this.waiting.firstPosition >= end) return true
    // Messages that cannot be delivered must not keep the files of the log either.
    this.freeStuck()
    this.rolls.roll(end)
    this.wake()
    return false
  }

  arrived(
    _queue: ConsumeQueue,
    queueOffset: number,
    code: number,
    buffer: Uint8Array,
    at: number,
    size: number,
  ): void {
    this.detectClockJump()
    if (!this.source.admitEntry(queueOffset, code, buffer, at, size)) return
    this.deps.came()
    if (this.waiting.nextDue < this.wakesAtMs) this.wake()
  }

  stored(token: number, outcome: number): void {
    const batch = this.batches[Math.floor(token / BATCH_SIZE)]!
    const i = token % BATCH_SIZE
    if (outcome === NOT_KNOWN) void this.awaitLateCopy(batch, i)
    // The copy is in the log, even if a flush or a replica was late. A second copy would be a duplicate.
    else this.onCopyOutcome(batch, i, isStored(outcome), outcome)
  }

  /** The copy was not confirmed in time, but may still come into the log. Only the log can tell. */
  private async awaitLateCopy(batch: DueBatch, i: number): Promise<void> {
    const isIn = await awaitAppendOutcome(this.deps, batch.appendedFor(i), () => !this.isRunning)
    // After a stop the message counts as one that waits, and the next start looks for it in the queue.
    if (this.isRunning) this.onCopyOutcome(batch, i, isIn, NOT_KNOWN)
  }

  private onCopyOutcome(batch: DueBatch, i: number, isIn: boolean, outcome: number): void {
    if (isIn) {
      this.last.dueMs = batch.dueMs[i]!
      this.last.position = batch.position[i]!
      this.last.queueOffset = queueOffsetOf(batch.records[i]!)
      this.done(batch, i)
    } else {
      this.deps.log.warn(
        { event: 'timer_delivery_failed', outcome },
        'A due timer message was not stored in its topic; the broker retries',
      )
      // The message waits again, so it counts again.
      this.topics.add(this.deps.message.topicOf(batch.records[i]!), 1)
      this.putBack(batch, i, RetryPause.APPEND_FAILED_MS)
    }
    this.finish(batch)
  }

  private done(batch: DueBatch, i: number): void {
    batch.open--
    this.waiting.done(batch.position[i]!)
  }

  private putBack(batch: DueBatch, i: number, pauseMs: number): void {
    batch.open--
    this.waiting.putBack(batch.dueMs[i]!, batch.position[i]!, batch.info[i]!)
    const untilMs = this.deps.clock.monotonicMs() + pauseMs
    this.pausedUntilMs = Math.max(this.pausedUntilMs, untilMs)
  }

  /** Frees the batch if nothing of it is open any more. */
  private finish(batch: DueBatch): void {
    if (batch.open > 0 || batch.count === 0) return
    batch.reset()
    this.free.push(batch)
    this.advanceProgress()
    if (this.timer === null && !this.isDelivering) this.wake()
  }

  /** Writes into the progress what is delivered by now. */
  private advanceProgress(): void {
    const { progress, source, waiting } = this
    if (!source.isLoaded) return
    const { firstOffset } = waiting
    progress.moveTo(firstOffset ?? source.next)
    if (firstOffset !== null) {
      let takenMs = Math.min(this.rolls.firstDueMs, this.stuck.firstDue)
      for (const { firstDueMs } of this.batches) takenMs = Math.min(takenMs, firstDueMs)
      progress.add({ dueMs: Math.min(takenMs, waiting.nextDue) - 1, queueOffset: source.next })
      // Messages with the same time are delivered in the order of the queue, and a stop can come between two of them.
      const { dueMs, position, queueOffset } = this.last
      if (dueMs === waiting.nextDue && dueMs < takenMs && position < waiting.nextPosition)
        progress.add({ dueMs, queueOffset: queueOffset + 1 })
    }
    this.deps.moved()
  }

  /** Keeps a message aside, so that it does not hold up the others. */
  private setAside(batch: DueBatch, i: number, reason: object): void {
    const physicalOffset = batch.position[i]!
    // Only the first message that is set aside is logged. When the whole disk fails, one line for each message would
    // fill the log.
    if (this.stuck.size === 0) {
      this.deps.log.error(
        { event: 'timer_message_stuck', physicalOffset, ...reason },
        'A due timer message could not be delivered; the broker retries it later and delivers the others',
      )
    }
    this.stuck.add(batch.dueMs[i]!, physicalOffset, batch.info[i]!)
    batch.open--
    this.stuckTimer ??= this.deps.clock.after(RetryPause.SET_ASIDE_MS, () => {
      this.freeStuck()
      this.wake()
    })
  }

  private freeStuck(): void {
    const { stuck } = this
    this.stuckTimer?.cancel()
    this.stuckTimer = null
    while (stuck.size > 0) {
      this.waiting.putBack(stuck.firstDue, stuck.firstPosition, stuck.firstInfo)
      stuck.removeFirst()
    }
  }

  /** Notices that the wall clock was set, and lets delays last as long as before. */
  detectClockJump(): void {
    const setMs = this.clockJumps.detectJump()
    if (setMs === 0) return
    this.freeStuck()
    this.rolls.putAllBack()
    this.waiting.clockSet(setMs)
    for (const batch of [...this.batches, this.rolls.batch]) batch.clockSet(setMs)
    this.progress.clockSet(setMs, this.source.end)
    this.deps.moved()
    this.deps.log.info(
      { event: 'timer_clock_jumped', setMs },
      'The system clock jumped; timer messages with a relative delay keep their remaining time',
    )
    this.wake()
  }

  /** Looks for due messages soon. */
  private wake(): void {
    if (!this.isRunning || this.isDelivering) return
    const { clock } = this.deps
    const { nextDue } = this.waiting
    this.timer?.cancel()
    this.timer = null
    this.wakesAtMs = nextDue
    if (nextDue === Number.POSITIVE_INFINITY || !this.source.isLoaded) return
    const pauseMs = this.pausedUntilMs - clock.monotonicMs()
    const delayMs = Math.max(pauseMs, Math.min(SLEEP_MAX_MS, nextDue - clock.wallMs()), 0)
    this.timer = clock.after(delayMs, () => {
      this.timer = null
      this.work()
    })
  }

  private work(): void {
    if (!this.isRunning || this.isDelivering) return
    this.detectClockJump()
    const { clock, isHeld } = this.deps
    if (isHeld()) this.pausedUntilMs = clock.monotonicMs() + SLEEP_MAX_MS
    const isPaused = clock.monotonicMs() < this.pausedUntilMs
    if (isPaused || this.waiting.nextDue > clock.wallMs()) return this.wake()
    const batch = this.free.pop() ?? this.addBatch()
    // The next acknowledgement continues the work.
    if (batch === null) return
    batch.fill(this.waiting, clock.wallMs())
    this.isDelivering = true
    void this.deliver(batch)
  }

  private addBatch(): DueBatch | null {
    if (this.batches.length >= BATCHES_MAX) return null
    const batch = new DueBatch(this.batches.length)
    this.batches.push(batch)
    return batch
  }

  private async deliver(batch: DueBatch): Promise<void> {
    const { clock } = this.deps
    await batch.read(this.deps.store, this.reader)
    let sliceEndMs = clock.monotonicMs() + SLICE_MS
    let i = 0
    while (i < batch.count && this.isRunning) {
      const pauseMs = this.tryOne(batch, i)
      if (pauseMs > 0) {
        this.pausedUntilMs = clock.monotonicMs() + pauseMs
        break
      }
      i++
      if (clock.monotonicMs() < sliceEndMs) continue
      await new Promise<void>((resolve) => clock.soon(resolve))
      sliceEndMs = clock.monotonicMs() + SLICE_MS
    }
    for (; i < batch.count; i++) this.putBack(batch, i, 0)
    this.isDelivering = false
    this.finish(batch)
    this.work()
  }

  private tryOne(batch: DueBatch, i: number): number {
    if (this.deps.isHeld()) return SLEEP_MAX_MS
    try {
      return this.deliverOne(batch, i)
    } catch (err) {
      this.setAside(batch, i, { reason: 'failed', err })
      return 0
    }
  }

  /** The record of a message whose time has come cannot be read. It is tried again, but not for ever. */
  private notRead(batch: DueBatch, i: number): void {
    if (this.reader.isLost(batch.position[i]!)) this.drop(batch, i, 'record_unreadable')
    else this.setAside(batch, i, { reason: 'read_failed' })
  }

  private drop(batch: DueBatch, i: number, reason: string): void {
    const physicalOffset = batch.position[i]!
    const level = isDroppedOnPurpose(reason) ? 'debug' : 'error'
    this.deps.log[level](
      { event: 'timer_message_dropped', physicalOffset, reason },
      'A timer message was dropped and will not be delivered',
    )
    this.reader.forget(physicalOffset)
    this.done(batch, i)
  }

  /** Delivers one message. Returns 0, or how long to wait before it is tried again, ms. */
  private deliverOne(batch: DueBatch, i: number): number {
    const { clock, message, store } = this.deps
    const { draft } = store
    const record = batch.records[i]
    if ((flagsOfInfo(batch.info[i]!) & TIMER_RECALLS) !== 0) {
      if (record) this.waiting.recalls.delete(message.recallOf(record))
      else this.reader.forget(batch.position[i]!)
      this.done(batch, i)
      return 0
    }
    if (record === undefined) {
      this.notRead(batch, i)
      return 0
    }
    const nowMs = clock.wallMs()
    if (record === null || !message.fill(draft, record, nowMs)) {
      const isGone = batch.position[i]! < store.minPhysicalOffset
      const missing = isGone ? 'record_gone' : 'record_damaged'
      if (record !== null) this.topics.add(message.topicOf(record), -1)
      this.drop(batch, i, record === null ? missing : message.problem)
      return 0
    }
    const { recalls } = this.waiting
    if (!recalls.isEmpty && recalls.covers(message.firstOf(record))) {
      this.topics.add(draft.topic, -1)
      this.done(batch, i)
      return 0
    }
    const status = appendCopy(store, this, batch.number * BATCH_SIZE + i)
    const verdict = verdictOf(status)
    if (verdict.kind === 'retry') return verdict.afterMs
    if (verdict.kind === 'refused') {
      this.setAside(batch, i, { reason: 'refused', status })
      return 0
    }
    batch.appended(i, draft)
    this.topics.add(draft.topic, -1)
    this.deps.delivered(draft.topic, draft.size, Math.max(0, nowMs - batch.dueMs[i]!))
    return 0
  }
}
