import type { Clock, Timer } from '../ports.ts'

/**
 * The clock of one simulated process: a view of the shared clock, with its own offset of the wall time. It can be paused
 * as by SIGSTOP (the events that fall due meanwhile all run at the resume) and stopped for good.
 */
export class HostClock implements Clock {
  private readonly clock: Clock
  private readonly onTask: (() => void) | undefined
  private wallSkewMs: number
  private paused = false
  private stopped = false
  private late: (() => void)[] = []

  constructor(clock: Clock, options: { wallSkewMs?: number; onTask?: () => void } = {}) {
    this.clock = clock
    this.onTask = options.onTask
    this.wallSkewMs = options.wallSkewMs ?? 0
  }

  monotonicMs(): number {
    return this.clock.monotonicMs()
  }

  wallMs(): number {
    return Math.floor(this.clock.wallMs() + this.wallSkewMs)
  }

  after(delayMs: number, task: () => void): Timer {
    let cancelled = false
    const timer = this.clock.after(delayMs, () => {
      this.run(() => {
        if (!cancelled) task()
      })
    })
    return {
      cancel(): void {
        cancelled = true
        timer.cancel()
      },
    }
  }

  soon(task: () => void): void {
    this.clock.soon(() => this.run(task))
  }

  endOfEvent(task: () => void): void {
    this.soon(task)
  }

  jumpWall(byMs: number): void {
    this.wallSkewMs += byMs
  }

  pause(): void {
    this.paused = true
  }

  resume(): void {
    // Resume as an event of its own. Events due at the same moment still find the clock paused and queue behind those
    // that have waited, so the order is kept.
    this.clock.after(0, () => {
      this.paused = false
      const late = this.late
      this.late = []
      for (const task of late) this.run(task)
    })
  }

  /** Ends the process: none of its events runs any more. */
  stop(): void {
    this.stopped = true
    this.late = []
  }

  get isStopped(): boolean {
    return this.stopped
  }

  private run(task: () => void): void {
    if (this.stopped) return
    if (this.paused) {
      this.late.push(task)
      return
    }
    this.onTask?.()
    task()
  }
}
