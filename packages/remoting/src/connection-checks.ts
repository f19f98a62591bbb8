import type { Connection } from './connection/connection.ts'

/** So many connections can all be checked, opened or closed in one turn without a noticeable stall. */
export const FEW_CONNECTIONS = 256
/** At the default tick, a round over 16,000 quiet connections takes 12.5 s. */
const QUIET_PER_TICK = 64

/**
 * Selects the connections that a tick checks, so that its cost does not grow with the number of quiet ones. These only
 * have timeouts of many seconds, and take turns. All others are checked in every tick.
 */
export class ConnectionChecks {
  private readonly all: ReadonlySet<Connection>
  private readonly watched = new Set<Connection>()
  /** Null unless it advances in every tick: V8 retains a set's deleted entries for an iterator that stands still. */
  private round: Iterator<Connection, undefined> | null = null

  constructor(all: ReadonlySet<Connection>) {
    this.all = all
  }

  /** Must be called before a connection that is not watched gets input or output. */
  watch(connection: Connection, nowMs: number): void {
    connection.isWatched = true
    this.watched.add(connection)
    // Otherwise new output would seem to be stalled since the last check.
    connection.observeOutput(nowMs)
  }

  forget(connection: Connection): void {
    this.watched.delete(connection)
    // Keeps late output from adding it again.
    connection.isWatched = true
  }

  tick(check: (connection: Connection) => void): void {
    if (this.all.size <= FEW_CONNECTIONS) {
      this.round = null
      for (const connection of this.all) check(connection)
      return
    }
    this.continueRound(check)
    for (const connection of this.watched) {
      check(connection)
      if (!connection.isQuiet) continue
      connection.isWatched = false
      this.watched.delete(connection)
    }
  }

  private continueRound(check: (connection: Connection) => void): void {
    for (let count = 0; count < QUIET_PER_TICK; count++) {
      const connection = this.round?.next().value
      if (connection === undefined) this.round = this.all.values()
      else if (!connection.isWatched) check(connection)
    }
  }
}
