import type { Clock } from '@apogee/env'
import type { Connection } from '@apogee/remoting'
import type { PopPolling, PopWaiter } from './pop-polling.ts'

const MIB = 1024 * 1024
/** An answer of this size gets no messages of further queues. With the largest message on top, it fits into a frame. */
export const ANSWER_BYTES_ENOUGH: number = MIB
/** Messages of one queue that take more than this count as large. */
const LARGE_BYTES = MIB / 2
/** Bytes of a connection's answers at which large messages wait. Others have twice the room, so that they pass them. */
const ROOM_BYTES = 8 * MIB
/** One request is let go in this time, so that its messages are counted before the next one reads. */
const TURN_MS = 1

/**
 * Bounds the answers to POP that one connection has not taken, or that wait for their check points. A proxy asks for all
 * its clients over one connection. Without this bound, many requests for large messages would exceed the limit for output,
 * and the connection would be closed for all of them.
 */
export class AnswerRoom {
  /** Bytes of messages that are being read or are read, and are not yet in the output of the connection. */
  readBytes = 0
  /** The requests that wait for room, in order. They are parked, and new messages do not resume them. */
  readonly waiting: Set<PopWaiter> = new Set()
  private readonly connection: Connection
  private readonly deps: { clock: Clock; polling: PopPolling }
  private isScheduled = false
  private isTurnOfNewest = false

  constructor(connection: Connection, deps: AnswerRoom['deps']) {
    this.connection = connection
    this.deps = deps
  }

  /** Whether messages of this size may be added to an answer now. */
  fits(bytes: number): boolean {
    return this.usedBytes < (bytes > LARGE_BYTES ? ROOM_BYTES : 2 * ROOM_BYTES)
  }

  wait(waiter: PopWaiter): void {
    this.waiting.add(waiter)
    this.schedule()
  }

  private get usedBytes(): number {
    return this.readBytes + this.connection.pendingOutput
  }

  private schedule(): void {
    if (this.isScheduled || this.waiting.size === 0 || !this.connection.open) return
    this.isScheduled = true
    this.deps.clock.after(TURN_MS, () => {
      this.isScheduled = false
      if (this.usedBytes < ROOM_BYTES) this.admitNext()
      this.schedule()
    })
  }

  /** The oldest and the newest request take turns, so that one client's burst does not delay those that come after it. */
  private admitNext(): void {
    let chosen: PopWaiter | undefined
    for (chosen of this.waiting) if (!this.isTurnOfNewest) break
    if (chosen === undefined) return
    this.isTurnOfNewest = !this.isTurnOfNewest
    this.waiting.delete(chosen)
    this.deps.polling.more(chosen.group, chosen.topic)
  }
}
