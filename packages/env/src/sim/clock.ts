import { EventQueue, EventTimer } from '../memory/event-queue.ts'
import type { Clock, Timer } from '../ports.ts'

export interface SimClockOptions {
  /** Wall time at the start. Default 2024-01-01T00:00:00Z. */
  wallStartMs?: number
  /** Limit of events in one run; more mean that the code loops without rest. Default 50,000,000. */
  eventsMax?: number
}

const WALL_START_MS = 1_704_067_200_000
/** Simulated time that `settle` waits for a promise by default. */
const SETTLE_LIMIT_MS = 120_000
const RANK_EVENT = 0
const RANK_SOON = 1

/**
 * Virtual time, and the one queue that orders all events of a simulation. Time stands still until a test runs the clock;
 * it then jumps from event to event. The same calls give the same order every time.
 */
export class SimClock implements Clock {
  private readonly queue = new EventQueue()
  private readonly eventsMax: number
  private wallOffsetMs: number
  private nowMs = 0
  private handled = 0

  constructor(options: SimClockOptions = {}) {
    this.wallOffsetMs = options.wallStartMs ?? WALL_START_MS
    this.eventsMax = options.eventsMax ?? 50_000_000
  }

  monotonicMs(): number {
    return this.nowMs
  }

  wallMs(): number {
    return Math.floor(this.wallOffsetMs + this.nowMs)
  }

  after(delayMs: number, task: () => void): Timer {
    return new EventTimer(this.queue.add(this.nowMs + Math.max(0, delayMs), RANK_EVENT, task))
  }

  soon(task: () => void): void {
    this.queue.add(this.nowMs, RANK_SOON, task)
  }

  endOfEvent(task: () => void): void {
    this.soon(task)
  }

  /** Changes the wall clock by `byMs`, as an operator or NTP does. Monotonic time is not affected. */
  jumpWall(byMs: number): void {
    this.wallOffsetMs += byMs
  }

  /** Advances time without handling events, as if all machines were suspended. The events that fall due run late. */
  skip(durationMs: number): void {
    this.nowMs += durationMs
  }

  /** Number of events handled since the start. Two runs of the same seed must agree on it. */
  get eventCount(): number {
    return this.handled
  }

  /** Number of pending timers and events under way. A test for leaks checks that it does not grow over time. */
  get pendingCount(): number {
    return this.queue.count((event) => event.task !== null)
  }

  /** True when no event is left. */
  get isIdle(): boolean {
    this.skipCancelled()
    return this.queue.size === 0
  }

  /** Handles the next event; returns false when there is none. */
  step(): boolean {
    this.skipCancelled()
    const event = this.queue.take()
    const task = event?.task
    if (event === undefined || task === undefined || task === null) return false
    this.nowMs = Math.max(this.nowMs, event.atMs)
    this.handled++
    event.task = null
    task()
    return true
  }

  /** Lets `durationMs` pass. */
  runFor(durationMs: number): void {
    const endMs = this.nowMs + durationMs
    this.run(() => false, endMs)
    this.nowMs = Math.max(this.nowMs, endMs)
  }

  /**
   * Runs until `reached` returns true; it is called after each event. Returns false when `timeoutMs` pass or no event is
   * left before that.
   */
  runUntil(reached: () => boolean, timeoutMs = 60_000): boolean {
    return reached() || this.run(reached, this.nowMs + timeoutMs)
  }

  /** Runs until no event is left; returns false when `timeoutMs` pass before that. */
  runUntilIdle(timeoutMs = 60_000): boolean {
    this.run(() => false, this.nowMs + timeoutMs)
    return this.isIdle
  }

  /**
   * Lets `durationMs` pass for code that uses promises. After each event it awaits `drain`, which must let all promises
   * continue; pass `drainPromises`.
   */
  async runForAsync(durationMs: number, drain: () => Promise<void>): Promise<void> {
    const endMs = this.nowMs + durationMs
    await drain()
    while (this.nextBefore(endMs)) {
      this.step()
      await drain()
    }
    this.nowMs = Math.max(this.nowMs, endMs)
  }

  /**
   * Lets time pass in steps of 1 ms until `promise` settles, and returns its result. Rejects after `limitMs`, so that a
   * test fails instead of hanging. For `drain` see runForAsync; a step without events does not await it.
   */
  async settle<T>(
    promise: Promise<T>,
    drain: () => Promise<void>,
    limitMs: number = SETTLE_LIMIT_MS,
  ): Promise<T> {
    let isDone = false
    const end = (): void => {
      isDone = true
    }
    promise.then(end, end)
    await drain()
    // The first step always passes, even if the promise has already settled.
    for (let passed = 0; (passed === 0 || !isDone) && passed < limitMs; passed++) {
      const endMs = this.nowMs + 1
      while (this.nextBefore(endMs)) {
        this.step()
        await drain()
      }
      this.nowMs = Math.max(this.nowMs, endMs)
    }
    if (!isDone) throw new Error(`not settled within ${limitMs} ms`)
    return promise
  }

  private run(reached: () => boolean, endMs: number): boolean {
    const limit = this.handled + this.eventsMax
    while (this.nextBefore(endMs)) {
      if (this.handled >= limit) throw new Error(`no rest after ${this.eventsMax} events`)
      this.step()
      if (reached()) return true
    }
    return false
  }

  private nextBefore(endMs: number): boolean {
    this.skipCancelled()
    const next = this.queue.peek()
    return next !== undefined && next.atMs <= endMs
  }

  private skipCancelled(): void {
    while (this.queue.peek()?.task === null) this.queue.take()
  }
}
