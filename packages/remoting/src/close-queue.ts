import { RingQueue } from '@apogee/base'
import type { Clock } from '@apogee/env'

const CLOSES_PER_TURN = 32

/**
 * Spreads the cleanup after closed sockets over turns. When a load balancer or a host of many clients goes away, the
 * event loop reports thousands of them at once.
 */
export class CloseQueue {
  private readonly clock: Clock
  private readonly waiting = new RingQueue<() => void>()
  private doneInTurn = 0

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** Runs `cleanUp` at once, or in a later turn if this one has had its share. */
  add(cleanUp: () => void): void {
    if (this.doneInTurn === CLOSES_PER_TURN) {
      this.waiting.push(cleanUp)
      return
    }
    if (this.doneInTurn++ === 0) this.clock.soon(() => this.nextTurn())
    cleanUp()
  }

  private nextTurn(): void {
    this.doneInTurn = 0
    while (this.waiting.size > 0 && this.doneInTurn < CLOSES_PER_TURN) {
      this.add(this.waiting.shift()!)
    }
  }
}
