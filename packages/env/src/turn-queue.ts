import { RingQueue } from '@apogee/base'
import type { Clock } from './ports.ts'

/**
 * Spreads tasks over turns. The event loop reports all sockets that are ready at once, which can be thousands when a load
 * balancer or a host of many clients comes or goes.
 */
export class TurnQueue {
  private readonly clock: Clock
  private readonly tasksPerTurn: number
  private readonly waiting = new RingQueue<() => void>()
  private doneInTurn = 0

  constructor(clock: Clock, tasksPerTurn: number) {
    this.clock = clock
    this.tasksPerTurn = tasksPerTurn
  }

  /** Counts a task that the caller runs at once. Returns false when this turn has had its share: use `defer` then. */
  admit(): boolean {
    if (this.doneInTurn === this.tasksPerTurn) return false
    if (this.doneInTurn++ === 0) this.clock.soon(() => this.nextTurn())
    return true
  }

  defer(task: () => void): void {
    this.waiting.push(task)
  }

  private nextTurn(): void {
    this.doneInTurn = 0
    while (this.waiting.size > 0 && this.admit()) this.waiting.shift()!()
  }
}
