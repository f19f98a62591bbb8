import type { Clock, Timer } from '@apogee/env'
import type { Connection } from './connection/connection.ts'

/**
 * Relays that may wait for the leader to accept them. With thousands in its backlog, the leader would spend its time on
 * those that have already timed out.
 */
export const HANDSHAKES_MAX = 128

/**
 * The pending connections to one leader, and the sessions that wait to open one. The newest session goes first,
 * because under overload the oldest would time out during its handshake, and so would each one after it.
 */
export class Handshakes<T extends { advance(): void }> {
  private readonly clock: Clock
  private readonly expired: (session: T) => void
  private readonly pending = new Set<Connection>()
  private readonly waiting: T[] = []
  private readonly timers = new Map<T, Timer>()

  constructor(clock: Clock, expired: (session: T) => void) {
    this.clock = clock
    this.expired = expired
  }

  get hasRoom(): boolean {
    return this.pending.size < HANDSHAKES_MAX
  }

  begin(connection: Connection): void {
    this.pending.add(connection)
    connection.onClose(() => this.end(connection))
  }

  end(connection: Connection): void {
    if (!this.pending.delete(connection)) return
    while (this.hasRoom && this.waiting.length > 0) {
      const session = this.waiting.pop()!
      this.timers.get(session)!.cancel()
      this.timers.delete(session)
      session.advance()
    }
  }

  /** Advances the session when there is room, or reports it as expired after `timeoutMs`. */
  wait(session: T, timeoutMs: number): void {
    if (this.timers.has(session)) return
    const timer = this.clock.after(timeoutMs, () => {
      this.timers.delete(session)
      this.waiting.splice(this.waiting.indexOf(session), 1)
      this.expired(session)
    })
    this.timers.set(session, timer)
    this.waiting.push(session)
  }

  clear(): void {
    for (const timer of this.timers.values()) timer.cancel()
    this.timers.clear()
    this.pending.clear()
    this.waiting.length = 0
  }
}
