import type { Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import {
  type AckSink,
  type ConsumeQueue,
  isStored,
  NOT_KNOWN,
  type QueueUnits,
  type QueueWaiter,
  type RecordDraft,
} from '@apogee/store'
import { appendCopy } from '../redelivery/append-copy.ts'
import type { CopyGate } from '../redelivery/copy-gate.ts'
import { awaitAppendOutcome } from '../redelivery/late-record.ts'
import type { RedeliveryStore } from '../redelivery/redelivery-deps.ts'
import { RetryPause, verdictOf } from '../redelivery/retry-pauses.ts'
import { SkippedRecord, SystemQueueReader } from '../redelivery/system-queue-reader.ts'
import type { DelayedRetries } from './delayed-retries.ts'
import { type DueMessage, isDroppedOnPurpose } from './due-message.ts'
import { LevelClock } from './level-clock.ts'
import { LevelCopies } from './level-copies.ts'

/** Entries of the queue read at once. */
const UNITS = 64
/** The longest sleep. LevelClock must look at the clock at least once a second, to notice when it is set. */
const SLEEP_MAX_MS = 1000
/** Pause when the entries must be read again. */
const RETRY_MS = 100

/** Levels with no longer a delay than this keep their files until their messages are delivered. */
const SOON_MS = 30_000

/** The timer topic, in which the messages of a level go on waiting when their file is about to be deleted. */
export interface TimerTopic {
  /** Whether the topic takes further messages and delivers them. */
  readonly isOpen: boolean
  /** Turns the draft of a due message into one that waits for `waitMs`. Returns false when that is not possible. */
  postpone(draft: RecordDraft, waitMs: number): boolean
}

export interface DeliveryDeps {
  store: RedeliveryStore<'isBusyForCopy' | 'isLogReadable' | 'minPhysicalOffset'>
  clock: Clock
  log: Logger
  due: DueMessage
  timers?: TimerTopic
  retries?: DelayedRetries
  gate?: CopyGate
  /** Called when `offset` has moved. */
  moved: () => void
  /** Called for each copy that was appended. */
  delivered: (topic: string, bytes: number) => void
}

/**
 * Delivers the messages of one delay level. All of them wait equally long, so the queue is in order of delivery time, and
 * only its head matters.
 *
 *   queue   … delivered │ copies appended, not all acknowledged │ still waiting …
 *                     offset                                   next
 *
 * Entries are read when they are due. Their copies are appended without waiting for each other's acknowledgement, but
 * `offset` moves over them in order. A copy that is not confirmed in time is appended again only when the log has lost it.
 * After a crash, everything from `offset` on is delivered, some of it for the second time. An idle level has no timer.
 */
export class DelayLevelDelivery implements AckSink, QueueWaiter {
  readonly level: number
  readonly delayMs: number
  private readonly levelClock: LevelClock
  private readonly inFlightMax: () => number
  private readonly queue: ConsumeQueue
  private readonly deps: DeliveryDeps
  private readonly reader: SystemQueueReader
  private readonly copies: LevelCopies
  /** The log below this offset is about to be deleted. */
  private renewsBelow = 0
  private busy = false
  private running = false
  /** Whether `awaitLateCopies` runs. */
  private isSettling = false
  private timer: Timer | null = null

  constructor(
    options: { level: number; delayMs: number; offset: number; inFlightMax: () => number },
    queue: ConsumeQueue,
    deps: DeliveryDeps,
  ) {
    this.level = options.level
    this.delayMs = options.delayMs
    this.levelClock = new LevelClock(deps.clock, options.delayMs)
    this.inFlightMax = options.inFlightMax
    this.copies = new LevelCopies(options.offset)
    this.queue = queue
    this.deps = deps
    this.reader = new SystemQueueReader(deps, 'serving')
  }

  /** All entries below this queue offset are delivered. delayOffset.json holds this value. */
  get offset(): number {
    return this.copies.first
  }

  /** How many copies are not acknowledged yet. */
  get inFlight(): number {
    return this.copies.count
  }

  get queueOffsetMax(): number {
    return this.queue.maxOffset
  }

  start(): void {
    this.running = true
    this.queue.waiter = this
    this.work()
  }

  /** Stops appending copies. Acknowledgements that are still on their way move `offset`. */
  stop(): void {
    this.running = false
    this.timer?.cancel()
    this.timer = null
    if (this.queue.waiter === this) this.queue.waiter = null
  }

  /** Moves the messages that wait in the log below `end` to the timer topic, unless they are due soon anyway. */
  renewBelow(end: number): void {
    if (end <= this.renewsBelow) return
    this.renewsBelow = end
    if (!this.busy) this.sleep(0)
  }

  arrived(
    _queue: ConsumeQueue,
    queueOffset: number,
    _code: number,
    buffer: Uint8Array,
    at: number,
    size: number,
  ): void {
    this.deps.retries?.arrived(queueOffset, buffer, at, size)
    if (this.timer === null && !this.busy) this.sleep(0)
  }

  stored(token: number, outcome: number): void {
    // The copy is in the log, even if a flush or a replica was late. A second copy would be a duplicate.
    if (isStored(outcome)) {
      if (this.copies.stored(token)) this.moved()
    } else if (outcome === NOT_KNOWN) {
      this.copies.markLate(token)
      if (!this.isSettling) void this.awaitLateCopies()
    } else this.redeliverFrom(token, outcome)
  }

  /** Waits for copies that were not confirmed in time, one after the other: only the log can tell whether it has them. */
  private async awaitLateCopies(): Promise<void> {
    const { copies, deps } = this
    this.isSettling = true
    while (this.running && copies.isFirstLate) {
      const { first, firstCopy } = copies
      const isOver = (): boolean => !this.running || copies.first !== first
      const isIn = await awaitAppendOutcome(deps, firstCopy, isOver)
      if (isOver()) continue
      if (!isIn) this.redeliverFrom(first, NOT_KNOWN)
      else if (copies.stored(first)) this.moved()
    }
    this.isSettling = false
  }

  /**
   * Call this when the log has lost the copy of a message. The later copies do not count either: all these messages are
   * read again, and delivered after a pause.
   */
  private redeliverFrom(queueOffset: number, outcome: number): void {
    if (queueOffset >= this.copies.next) return
    this.copies.truncateFrom(queueOffset)
    this.deps.log.warn(
      { event: 'delayed_delivery_failed', delayLevel: this.level, outcome },
      'A due delayed message was not stored in its topic; the broker redelivers it and the later messages of its level',
    )
    this.sleep(RetryPause.APPEND_FAILED_MS)
  }

  private moved(): void {
    this.deps.moved()
    if (this.timer === null && !this.busy && this.copies.next < this.queue.maxOffset) this.sleep(0)
  }

  private sleep(delayMs: number): void {
    if (!this.running) return
    this.timer?.cancel()
    this.timer = this.deps.clock.after(delayMs, () => {
      this.timer = null
      this.work()
    })
  }

  private work(): void {
    if (!this.running || this.busy) return
    this.correctOffset()
    const { next } = this.copies
    if (next >= this.queue.maxOffset) return this.levelClock.reset()
    this.levelClock.detectClockJump(next, this.queue.maxOffset)
    const room = this.inFlightMax() - this.inFlight
    if (room <= 0) return
    this.busy = true
    void this.deliverUnits(next, Math.min(UNITS, room))
  }

  /**
   * Moves `offset` into the queue's range. `offset` is too low when retention has deleted messages that were not delivered
   * yet, and too high when the file with the progress does not fit the queue.
   */
  private correctOffset(): void {
    const minOffset = this.queue.minOffset()
    const { maxOffset } = this.queue
    const target = this.offset < minOffset ? minOffset : Math.min(this.offset, maxOffset)
    if (target === this.offset) return
    const { level: delayLevel, offset: from } = this
    this.deps.log.error(
      { event: 'delay_offset_corrected', delayLevel, from, to: target },
      'The saved offset of a delay level was outside its queue, and was moved to the nearest end',
    )
    this.copies.moveTo(target)
    this.deps.moved()
  }

  private async deliverUnits(from: number, count: number): Promise<void> {
    try {
      const sleepMs = await this.deliverDue(await this.reader.entries(this.queue, from, count))
      this.busy = false
      if (sleepMs >= 0) this.sleep(sleepMs)
    } catch (error) {
      this.failed(error)
    }
  }

  /**
   * Delivers the entries that are due. Returns how long to sleep, ms; −1 when no timer is needed, because a new entry or an
   * acknowledgement continues the work.
   */
  private async deliverDue(units: QueueUnits): Promise<number> {
    for (let i = 0; i < units.count; i++) {
      const queueOffset = units.firstOffset + i
      // A lost copy has moved `next` back, so the entries that were read are not the next ones any more.
      if (!this.running || queueOffset !== this.copies.next) return RETRY_MS
      const waitMs = this.levelClock.waitMs(queueOffset, units.tagsCode[i]!)
      const position = units.physicalOffset[i]!
      if (waitMs > 0 && !this.isRenewed(position)) return Math.min(waitMs, SLEEP_MAX_MS)
      const retryMs = await this.deliver(queueOffset, position, units.size[i]!, waitMs)
      if (retryMs > 0) return retryMs
    }
    if (this.copies.next < this.queue.maxOffset) return this.inFlight < this.inFlightMax() ? 0 : -1
    this.levelClock.reset()
    return -1
  }

  private isRenewed(position: number): boolean {
    return (
      position < this.renewsBelow && this.delayMs > SOON_MS && this.deps.timers?.isOpen === true
    )
  }

  /**
   * Delivers one entry, or moves it to the timer topic if it must wait for `waitMs` more. Returns 0, or how long to wait
   * before this entry is tried again, ms. Rejects when its record cannot be read at the moment.
   */
  private async deliver(
    queueOffset: number,
    physicalOffset: number,
    size: number,
    waitMs: number,
  ): Promise<number> {
    const { store, due, log, timers } = this.deps
    if (store.isBusyForCopy(size)) return RetryPause.STORE_BUSY_MS
    const record = await this.reader.readInOrder(physicalOffset, size)
    if (!this.running || queueOffset !== this.copies.next) return RETRY_MS
    if (this.deps.gate?.isClosed) return RETRY_MS
    if (record === null || record instanceof SkippedRecord || !due.fill(store.draft, record)) {
      this.drop(queueOffset, physicalOffset, record)
      return 0
    }
    due.markLevel(store.draft, record)
    const isDue = waitMs <= 0
    if (!isDue && !timers?.postpone(store.draft, waitMs)) return Math.min(waitMs, SLEEP_MAX_MS)
    const status =
      physicalOffset < this.renewsBelow
        ? store.appendAgain(this, queueOffset)
        : appendCopy(store, this, queueOffset)
    const verdict = verdictOf(status)
    if (verdict.kind === 'refused') {
      // The message would be lost if it were skipped, so the level waits.
      log.error(
        { event: 'delayed_copy_refused', delayLevel: this.level, queueOffset, status },
        'The store rejected a due delayed message; its delay level waits while the broker retries',
      )
    }
    if (verdict.kind !== 'done') return verdict.afterMs
    this.copies.appended(store.draft)
    if (isDue) this.deps.delivered(store.draft.topic, store.draft.size)
    return 0
  }

  /** `record`: null when it is gone or damaged. */
  private drop(
    queueOffset: number,
    physicalOffset: number,
    record: Buffer | SkippedRecord | null,
  ): void {
    const { level } = this
    const { due, log, store } = this.deps
    let reason: string = due.problem
    if (record instanceof SkippedRecord) reason = 'record_unreadable'
    else if (record === null) {
      reason = physicalOffset < store.minPhysicalOffset ? 'record_gone' : 'record_damaged'
    }
    const severity = isDroppedOnPurpose(reason) ? 'debug' : 'error'
    log[severity](
      { event: 'delayed_message_dropped', delayLevel: level, queueOffset, physicalOffset, reason },
      'A delayed message was dropped and will not be delivered',
    )
    if (this.copies.skipNext()) this.moved()
  }

  private failed(error: unknown): void {
    this.busy = false
    this.deps.log.error(
      { event: 'delayed_message_read_failed', delayLevel: this.level, err: error },
      'The messages of a delay level could not be read; the level waits while the broker retries',
    )
    this.sleep(RetryPause.READ_FAILED_MS)
  }
}
