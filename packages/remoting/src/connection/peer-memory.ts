import type { LimitedLog } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { ConnectionLimits } from '../options.ts'
import { Connection, Pause } from './connection.ts'

/** Paused connections resume once the total is no more than this part of inFlightBytesMax. */
const RESUME_PART = 0.8

/** Part of inFlightBytesMax that incomplete frames and output that peers do not take may fill for long. */
const HELD_PART = 0.5

/**
 * A connection whose memory is counted. Only those of the remoting protocol are ever paused: a peer of HTTP/2 has to be
 * read before its output can leave.
 */
export interface MemoryHolder {
  readonly remoteAddress: string
  /** Bytes of memory that the connection takes. */
  readonly memory: number
  /** The part of `memory` that only the peer can free. */
  readonly heldBytes: number
  readonly heldSinceMs: number
  /** Bytes that `PeerMemory` has counted for this connection. */
  countedBytes: number
  /** Closes the connection. Its memory counts as free from then on. */
  abort(reason: string): void
}

interface Holder {
  readonly connection: MemoryHolder
  readonly bytes: number
  /** Bytes times the time that they have been held. A fast peer holds much memory only briefly, so its cost stays low. */
  readonly cost: number
}

/** The part of a server or client that `PeerMemory` uses when it accounts for a connection. */
export interface MemoryUser {
  readonly limits: Pick<
    ConnectionLimits,
    'inFlightBytesMax' | 'inFlightCloseBytes' | 'inFlightPausedMs'
  > & {
    /** No further connection is closed once the total is down to this. It is for servers that have no pause to end. */
    readonly relievedBytes?: number
  }
  readonly log: LimitedLog
  readonly clock: Clock
  /** See ConnectionHost. */
  readonly pausesPeers: boolean
}

/**
 * Bounds the memory that peers make this process hold: requests that wait, incomplete frames, and answers that the peers do
 * not take. Servers that share a PeerMemory share one bound.
 *
 * - Beyond inFlightBytesMax the connections above the average are paused.
 * - Beyond inFlightCloseBytes, or when that pause lasts longer than inFlightPausedMs, the connections that have held the
 *   most for the longest are closed, until peers hold only half of inFlightBytesMax. Back-pressure alone does not help
 *   against a peer that never goes on: it would keep its memory for ever.
 */
export class PeerMemory {
  private total = 0
  private readonly groups: ReadonlySet<MemoryHolder>[] = []
  private readonly paused = new Set<Connection>()
  /** When `pauseBiggest` last ran. It looks at all connections, so it runs at most once a millisecond. */
  private searchedMs = -1
  /** When `closeHolders` last found nothing to close. It does not look again within the same millisecond. */
  private soughtMs = -1
  /** The time since which connections are paused because of the total; −1 when none is paused. */
  private exceededSinceMs = -1

  /** Bytes counted for all connections. */
  get bytes(): number {
    return this.total
  }

  join(connections: ReadonlySet<MemoryHolder>): void {
    this.groups.push(connections)
  }

  /**
   * Counts the memory that a connection holds, and pauses, closes or resumes connections if the total demands it. A hot
   * path: within the bound this is a sum and a comparison.
   */
  account(connection: MemoryHolder, user: MemoryUser): void {
    const bytes = connection.memory
    this.total += bytes - connection.countedBytes
    connection.countedBytes = bytes
    const { limits } = user
    const { inFlightBytesMax } = limits
    if (this.total <= inFlightBytesMax) {
      if (this.exceededSinceMs >= 0) this.resumePaused(inFlightBytesMax)
      return
    }
    const nowMs = user.clock.monotonicMs()
    if (this.exceededSinceMs < 0) this.exceededSinceMs = nowMs
    const isLong = nowMs - this.exceededSinceMs > limits.inFlightPausedMs
    if (user.pausesPeers && (isLong || this.total > limits.inFlightCloseBytes)) {
      this.closeHolders(user, nowMs)
    }
    if (this.total > inFlightBytesMax) this.pauseBiggest(user, nowMs)
  }

  forget(connection: Connection): void {
    this.paused.delete(connection)
  }

  private *connections(): Iterable<MemoryHolder> {
    for (const group of this.groups) yield* group
  }

  /** Pauses the connections above the average, which cause the shortage. The others may go on. */
  private pauseBiggest(user: MemoryUser, nowMs: number): void {
    if (Math.floor(nowMs) === this.searchedMs) return
    this.searchedMs = Math.floor(nowMs)
    const { total } = this
    const count = this.groups.reduce((sum, group) => sum + group.size, 0)
    let paused = 0
    for (const connection of this.connections()) {
      if (!(connection instanceof Connection)) continue
      if (!connection.open || (connection.pauses & Pause.TOTAL) !== 0) continue
      if (connection.countedBytes < total / count) continue
      this.paused.add(connection)
      connection.pause(Pause.TOTAL)
      paused++
    }
    if (paused > 0)
      user.log.warn(
        'connections_paused',
        { reason: 'total', paused, total },
        'Reading from the busiest connections is paused, because their buffers hold too much memory',
      )
  }

  private resumePaused(inFlightBytesMax: number): void {
    if (this.paused.size > 0 && this.total > inFlightBytesMax * RESUME_PART) return
    this.exceededSinceMs = -1
    for (const connection of this.paused) {
      this.paused.delete(connection)
      connection.resume(Pause.TOTAL)
    }
  }

  /**
   * Closes the connections that have held the most for the longest. The first round counts only the memory that the peers
   * could free (`heldBytes`). If that is not enough, a second round counts all memory.
   */
  private closeHolders({ limits, log }: MemoryUser, nowMs: number): void {
    if (Math.floor(nowMs) === this.soughtMs) return
    const { inFlightBytesMax, inFlightCloseBytes: limit, relievedBytes = -1 } = limits
    const { total } = this
    const held = inFlightBytesMax * HELD_PART
    const closed = this.closeWorst(nowMs, held, relievedBytes, (one) => one.heldBytes)
    if (this.total > limit) {
      closed.push(...this.closeWorst(nowMs, inFlightBytesMax, relievedBytes, (one) => one.memory))
    }
    this.exceededSinceMs = nowMs
    const [worst] = closed
    // No peer is to blame: the memory belongs to requests that this process has yet to handle.
    if (worst === undefined) this.soughtMs = Math.floor(nowMs)
    else {
      const { length: count } = closed
      const peer = worst.connection.remoteAddress
      const fields = { reason: 'memory', closed: count, total, peer, key: 'connectionMemoryMax' }
      log.warn(
        'connections_closed',
        { ...fields, limit, peerBytes: worst.bytes },
        'The connections that held the most memory were closed, because connectionMemoryMax is exceeded',
      )
    }
  }

  /** Closes connections until all of them together hold no more than `enough`, as measured by `bytesOf`. */
  private closeWorst(
    nowMs: number,
    enough: number,
    relievedBytes: number,
    bytesOf: (connection: MemoryHolder) => number,
  ): Holder[] {
    const holders: Holder[] = []
    let left = 0
    for (const connection of this.connections()) {
      const bytes = bytesOf(connection)
      if (bytes === 0) continue
      left += bytes
      holders.push({ connection, bytes, cost: bytes * (nowMs - connection.heldSinceMs) })
    }
    if (left <= enough) return []
    holders.sort((a, b) => b.cost - a.cost)
    const closed: Holder[] = []
    for (const holder of holders) {
      if (left <= enough || this.total <= relievedBytes) break
      const { bytes, connection } = holder
      left -= bytes
      closed.push(holder)
      this.total -= connection.countedBytes
      connection.countedBytes = 0
      connection.abort('memory')
    }
    return closed
  }
}
