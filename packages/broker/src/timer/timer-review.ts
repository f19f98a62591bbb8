import type { Clock, Timer } from '@apogee/env'
import { TIMER_DELAYS, TIMER_RECALLS, TIMER_ROLLED, timerFlags } from '@apogee/store'
import { RetryPause } from '../redelivery/retry-pauses.ts'
import type { BatchStore, SystemQueueReader } from '../redelivery/system-queue-reader.ts'
import type { WaitingTimers } from './core/waiting-timers.ts'
import { BATCH_BYTES, BATCH_SIZE } from './due-batch.ts'
import type { TimerMessage } from './timer-message.ts'
import type { TimerTopics } from './timer-topics.ts'

/** Pause between two reads, so that other work goes first. */
const PAUSE_MS = 5

export interface TimerReviewDeps {
  store: BatchStore
  clock: Clock
  message: TimerMessage
  topics: TimerTopics
  reader: SystemQueueReader
  waiting: WaitingTimers
  /** Called for each message that waits for a delay. */
  foundDelay: (record: Buffer) => void
}

/**
 * Reads the records of waiting messages after a start, little by little. The table of these messages was read from the
 * queue, which tells neither their topics nor when they were stored.
 */
export class TimerReview {
  private readonly deps: TimerReviewDeps
  private timer: Timer | null = null
  private isStopped = false
  private isFirst = true

  constructor(deps: TimerReviewDeps) {
    this.deps = deps
  }

  /** Reads what waits in the log from `start` on. */
  begin(start: number): void {
    const { waiting } = this.deps
    const position = new Float64Array(waiting.size)
    const size = new Int32Array(waiting.size)
    let count = 0
    waiting.forEach((_, flags, at, bytes) => {
      if ((flags & TIMER_RECALLS) !== 0 || at < start) return
      position[count] = at
      size[count++] = bytes
    })
    // A message that is written anew while the broker runs is counted already.
    const uncounted = this.isFirst ? 0 : TIMER_ROLLED
    this.isFirst = false
    if (count > 0) void this.read(position.subarray(0, count), size, uncounted)
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
  }

  private async read(position: Float64Array, size: Int32Array, uncounted: number): Promise<void> {
    const { message, reader, store, topics } = this.deps
    let left = 0
    for (let from = 0, to = 0; from < position.length; from = to) {
      const toMax = Math.min(position.length, from + BATCH_SIZE)
      for (let bytes = 0; to < toMax && bytes < BATCH_BYTES; to++) bytes += size[to]!
      const places = {
        count: to - from,
        position: position.subarray(from, to),
        size: size.subarray(from, to),
      }
      const records = await reader.readBatch(store, places)
      if (this.isStopped) return
      for (const [i, record] of records.entries()) {
        if (record === undefined && !reader.isLost(position[from + i]!)) {
          position[left] = position[from + i]!
          size[left++] = size[from + i]!
        }
        // A damaged message is dropped when it is due.
        if (record === undefined || record === null) continue
        const flags = timerFlags(message.codeOf(record))
        if ((flags & uncounted) === 0) topics.add(message.topicOf(record), 1)
        if ((flags & TIMER_DELAYS) !== 0) this.deps.foundDelay(record)
      }
      await this.pause(PAUSE_MS)
    }
    if (left === 0) return
    await this.pause(RetryPause.SET_ASIDE_MS)
    await this.read(position.subarray(0, left), size, uncounted)
  }

  private pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.timer = this.deps.clock.after(ms, resolve)
    })
  }
}
