import { type Logger, readInt64 } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import { RECORD_BORN_TIMESTAMP, RECORD_PHYSICAL_OFFSET } from '@apogee/protocol'
import {
  type ConsumeQueue,
  isTimerCode,
  type MessageStore,
  type QueueUnits,
  TIMER_DELAYS,
  TIMER_RECALLS,
  TIMER_ROLLED,
  timerFlags,
} from '@apogee/store'
import type { ClockJumpDetector } from '../redelivery/clock-jump-detector.ts'
import { RetryPause } from '../redelivery/retry-pauses.ts'
import { SkippedRecord, SystemQueueReader } from '../redelivery/system-queue-reader.ts'
import { type Candidate, ReplacedRecords } from './core/replaced-records.ts'
import type { TimerProgress } from './core/timer-progress.ts'
import type { WaitingTimers } from './core/waiting-timers.ts'
import { BATCH_BYTES, BATCH_SIZE } from './due-batch.ts'
import { queueOffsetOf, storeTimeOf, type TimerMessage } from './timer-message.ts'
import type { TimerRolls } from './timer-rolls.ts'
import type { TimerTopics } from './timer-topics.ts'

/** Entries of the queue read at once. */
const UNITS = 2048
/** Clocks of brokers that run well may differ by this much. */
const AHEAD_MIN_MS = 100
/** Entries with one of these flags concern another entry, which only their records name. */
const READ_FLAGS = TIMER_RECALLS | TIMER_ROLLED

interface TimerQueueDeps {
  store: Pick<MessageStore, 'isLogReadable' | 'readRecord' | 'readRecords' | 'storeTime'>
  clock: Clock
  log: Logger
  message: TimerMessage
  progress: TimerProgress
  rolls: TimerRolls
  clockJumps: ClockJumpDetector
  waiting: WaitingTimers
  topics: TimerTopics
  /** Called for each new message that begins to wait. `delayMs`: from its creation to its delivery time. */
  waits: (topic: string, delayMs: number) => void
}

/**
 * Reads the timer queue into the table of waiting messages: first what the queue has, without holding up the broker's other
 * work, then each new entry when it arrives. The entries name their times, so records are read only for recalls, and for
 * entries that Apache's broker has written.
 */
export class TimerQueue {
  /** Queue offset of the first entry that was not read. */
  next = 0
  isLoaded = false
  /** Monotonic time since when the table has lacked entries of the queue. */
  private readsSinceMs: number
  /** Position of the first entry that came into the table by `read`, since the table was complete last. */
  readFrom: number = Number.POSITIVE_INFINITY
  private readonly queue: ConsumeQueue
  private readonly deps: TimerQueueDeps
  private readonly reader: SystemQueueReader
  private readonly replaced = new ReplacedRecords()
  private loaded: () => void = () => {}
  private isStopped = false
  private timer: Timer | null = null

  constructor(queue: ConsumeQueue, deps: TimerQueueDeps) {
    this.queue = queue
    this.deps = deps
    this.reader = new SystemQueueReader(deps, 'loading')
    this.readsSinceMs = deps.clock.monotonicMs()
  }

  /** For how long entries of the queue have been waiting to be read, ms; 0 when the table is complete. */
  get unreadMs(): number {
    return this.isLoaded ? 0 : this.deps.clock.monotonicMs() - this.readsSinceMs
  }

  /** The end of the entries that were stored until now. */
  get end(): number {
    return this.isLoaded ? this.next : this.queue.maxOffset
  }

  /** Reads everything that waits. Calls `loaded` when the table is complete. */
  load(loaded: () => void): void {
    const { progress } = this.deps
    this.loaded = loaded
    progress.truncateTo(this.queue.maxOffset)
    this.next = Math.max(progress.from, this.queue.minOffset())
    this.checkClock().then(this.read, this.failed)
  }

  /**
   * Notices that the clock was set back while the broker was not running: the newest entry then seems to be stored in
   * the future. All waiting delays get earlier times, so that they do not last longer. When only single messages were
   * stored by another clock, `checkDelay` corrects them.
   */
  private async checkClock(): Promise<void> {
    const { clock, progress, store } = this.deps
    const end = this.queue.maxOffset
    if (this.next >= end) return
    const storedMs = await store.storeTime(this.queue.topic, 0, end - 1)
    const behindMs = progress.aheadMs(end - 1, storedMs, clock.wallMs())
    if (behindMs > 0) progress.clockSet(-behindMs, end)
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  /**
   * Takes over an entry that has just come. Returns false when it does not wait, or when `load` will find it. Its record is
   * the `size` bytes at `at` of `buffer`.
   */
  admitEntry(
    queueOffset: number,
    code: number,
    buffer: Uint8Array,
    at: number,
    size: number,
  ): boolean {
    if (!this.isLoaded || queueOffset < this.next) return false
    if (queueOffset > this.next) {
      // Some entries before this one came without a call of `admitEntry`. They are read from the queue.
      this.isLoaded = false
      this.readsSinceMs = this.deps.clock.monotonicMs()
      this.readFrom = Number.POSITIVE_INFINITY
      this.read()
      return false
    }
    this.next++
    const { message, progress, clockJumps, topics, waiting } = this.deps
    const position = readInt64(buffer, at + RECORD_PHYSICAL_OFFSET)
    if (!isTimerCode(code)) {
      this.deps.log.error(
        { event: 'timer_message_dropped', queueOffset, reason: 'no_time' },
        'A timer message has no delivery time and was dropped',
      )
      return false
    }
    const flags = timerFlags(code)
    const isRecall = (flags & TIMER_RECALLS) !== 0
    const isDelay = (flags & TIMER_DELAYS) !== 0
    const isLate = (isDelay || isRecall) && clockJumps.hasJustJumped
    const record = recordIn(buffer, at, size)
    if (isRecall || isLate) {
      if (isRecall) waiting.recalls.add(message.recallOf(record))
      const changes = isLate ? clockJumps.changesSince(storeTimeOf(record)) : 0
      if (changes > 0) progress.clockWasSetAt(this.next, changes)
    }
    const dueMs = progress.dueOf(queueOffset, code)
    waiting.add(queueOffset, dueMs, flags, position, size)
    if ((flags & READ_FLAGS) === 0) {
      const topic = message.topicOf(record)
      topics.add(topic, 1)
      this.deps.waits(topic, dueMs - readInt64(record, RECORD_BORN_TIMESTAMP))
    }
    if (isDelay) this.checkDelay(record)
    return true
  }

  /**
   * Lets a delay end earlier if the message was stored by a clock that was ahead of this one, by which the delay would
   * last too long. The message was stored before this moment. So it waits from now on at most for the time that it
   * still had to wait when it was stored.
   */
  checkDelay(record: Buffer): void {
    const { clock, progress, rolls } = this.deps
    const aheadMs = progress.aheadMs(queueOffsetOf(record), storeTimeOf(record), clock.wallMs())
    if (aheadMs >= AHEAD_MIN_MS) rolls.hasten(readInt64(record, RECORD_PHYSICAL_OFFSET), aheadMs)
  }

  private readonly read = (): void => {
    if (this.isStopped) return
    if (this.next >= this.queue.maxOffset) return this.finish()
    this.loadUnits().then(() => this.deps.clock.soon(this.read), this.failed)
  }

  private finish(): void {
    const { waiting } = this.deps
    const candidates = this.replaced.candidates(waiting)
    if (candidates.length > 0) {
      // Entries can arrive while records are read.
      this.findReplaced(candidates).then(this.read, this.failed)
      return
    }
    this.replaced.forget(waiting)
    this.isLoaded = true
    this.loaded()
  }

  private async findReplaced(candidates: readonly Candidate[]): Promise<void> {
    const { message } = this.deps
    for (const candidate of candidates) {
      const record = await this.readCandidate(candidate)
      if (record !== null) this.replaced.markIfReplaced(candidate, message.originOf(record).key)
    }
  }

  /**
   * Returns null for a record that is damaged or lost. If a newer record has replaced this one, the message is
   * delivered twice.
   */
  private async readCandidate({ position, size }: Candidate): Promise<Buffer | null> {
    const { clock, log, store } = this.deps
    while (!this.isStopped) {
      try {
        const record = await store.readRecord(position, size)
        this.reader.wasRead()
        return record
      } catch (err) {
        const isLost = await this.reader.skips(position, err)
        log.error(
          { event: 'timer_record_read_failed', physicalOffset: position, isLost, err },
          'A timer message could not be read to check whether a newer copy replaces it; it may be delivered twice',
        )
        if (isLost) return null
      }
      await new Promise<void>((resolve) => {
        this.timer = clock.after(RetryPause.READ_FAILED_MS, resolve)
      })
    }
    return null
  }

  private readonly failed = (error: unknown): void => {
    if (this.isStopped) return
    this.deps.log.error(
      { event: 'timer_queue_read_failed', err: error },
      'The queue of timer messages could not be read; the broker retries',
    )
    this.timer = this.deps.clock.after(RetryPause.READ_FAILED_MS, this.read)
  }

  private async loadUnits(): Promise<void> {
    const { progress, waiting } = this.deps
    const units = await this.reader.entries(this.queue, this.next, UNITS)
    // Retention has deleted entries that were about to be read.
    if (units.count === 0) this.next = Math.max(this.next + 1, this.queue.minOffset())
    let batch = new Map<number, Buffer | null>()
    for (let i = 0; i < units.count; i++) {
      const position = units.physicalOffset[i]!
      const size = units.size[i]!
      const queueOffset = units.firstOffset + i
      if (units.hasRecord(i)) {
        this.readFrom = Math.min(this.readFrom, position)
        let code = units.tagsCode[i]!
        const isKnown = isTimerCode(code) && (timerFlags(code) & READ_FLAGS) === 0
        if (!isTimerCode(code) && !batch.has(position)) batch = await this.readBatch(units, i)
        if (!isKnown) code = await this.readCode(queueOffset, position, size, code, batch)
        const dueMs = progress.dueOf(queueOffset, code)
        const isDone = code === 0 || progress.covers(queueOffset, dueMs)
        if (!isDone) waiting.add(queueOffset, dueMs, timerFlags(code), position, size)
      }
      this.next = queueOffset + 1
    }
  }

  /**
   * Reads the records of the next entries that Apache's broker has written, by position. No timer is delivered until all
   * of them are read, and a store can have millions. After an error they are null, and `readCode` handles each by itself.
   */
  private async readBatch(units: QueueUnits, first: number): Promise<Map<number, Buffer | null>> {
    const position: number[] = []
    const size: number[] = []
    const end = Math.min(units.count, first + BATCH_SIZE)
    for (let i = first, bytes = 0; i < end && bytes < BATCH_BYTES; i++) {
      if (!units.hasRecord(i) || isTimerCode(units.tagsCode[i]!)) continue
      position.push(units.physicalOffset[i]!)
      size.push(units.size[i]!)
      bytes += units.size[i]!
    }
    const places = { count: position.length, position, size }
    const records = await this.deps.store.readRecords(places).catch(() => [])
    return new Map(position.map((one, i) => [one, records[i] ?? null]))
  }

  /**
   * Reads the record's time from the record itself, and notes which message it recalls or replaces. Returns 0 when it has
   * no time. `known`: the code in the queue, which serves when the record cannot be read. A recalled message is then
   * delivered, and a replaced one twice.
   */
  private async readCode(
    queueOffset: number,
    position: number,
    size: number,
    known: number,
    batch: ReadonlyMap<number, Buffer | null>,
  ): Promise<number> {
    const { message, progress, waiting } = this.deps
    if (batch.get(position)) this.reader.wasRead()
    const record = batch.get(position) ?? (await this.reader.readInOrder(position, size))
    if (record instanceof SkippedRecord) {
      const isKnown = isTimerCode(known)
      this.deps.log.error(
        {
          event: isKnown ? 'timer_record_read_failed' : 'timer_message_dropped',
          physicalOffset: position,
          reason: 'record_unreadable',
          err: record.error,
        },
        isKnown
          ? 'A timer record could not be read; a message that it recalls or replaces may still be delivered'
          : 'A timer message was dropped and will not be delivered',
      )
      return isKnown ? known : 0
    }
    if (record === null) return 0
    const code = message.codeOf(record)
    const flags = timerFlags(code)
    if ((flags & TIMER_RECALLS) !== 0) waiting.recalls.add(message.recallOf(record))
    if ((flags & TIMER_ROLLED) !== 0) {
      const dueMs = progress.dueOf(queueOffset, code)
      this.replaced.note({ dueMs, position, ...message.originOf(record) })
    }
    return code
  }
}

/** Returns a view of a record; it is valid only as long as the buffer does not change. */
function recordIn(buffer: Uint8Array, at: number, size: number): Buffer {
  return Buffer.from(buffer.buffer, buffer.byteOffset + at, size)
}
