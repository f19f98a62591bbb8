import type { Clock } from '@apogee/env'
import { lastingCopy, type RequestMemory } from './request-memory.ts'

/** Two heartbeat intervals. An older heartbeat would keep a client that hangs in its groups. */
const VALID_MS = 60_000
const ENTRIES_MAX = 64

export interface Membership {
  /** A heartbeat or an unregistration, as a one-way frame. */
  readonly frame: Buffer
  readonly receivedMs: number
  /** The groups for which this is the latest heartbeat. Null for an unregistration. */
  readonly groups: Set<string> | null
}

/**
 * The requests that register a client in its groups, to be replayed on each new connection to a broker. They are signed,
 * so they cannot be merged or edited: a group that the client has left is joined and left again.
 */
export class Memberships {
  private readonly clock: Clock
  private readonly memory: RequestMemory
  private entries: Membership[] = []

  constructor(clock: Clock, memory: RequestMemory) {
    this.clock = clock
    this.memory = memory
  }

  /** In the order in which the client has sent them. */
  get frames(): Buffer[] {
    this.prune()
    return this.entries.map(({ frame }) => frame)
  }

  /** Returns null when there is no memory for the heartbeat. A broker then gets the next one, or asks the client. */
  joined(groups: readonly string[], frame: Buffer): Membership | null {
    this.supersede(groups)
    return this.add(frame, new Set(groups))
  }

  left(groups: readonly string[], frame: Buffer): void {
    this.supersede(groups)
    // Without the unregistration, the heartbeats must not be replayed either.
    if (this.entries.length > 0 && this.add(frame, null) === null) this.clear()
  }

  /** Forgets a heartbeat that the brokers have refused. */
  refused(entry: Membership): void {
    entry.groups?.clear()
    this.prune()
  }

  clear(): void {
    for (const { frame } of this.entries) this.memory.release(frame.length)
    this.entries = []
  }

  private supersede(groups: readonly string[]): void {
    for (const entry of this.entries) for (const group of groups) entry.groups?.delete(group)
    this.prune()
  }

  private add(frame: Buffer, groups: Set<string> | null): Membership | null {
    if (this.entries.length >= ENTRIES_MAX) this.memory.release(this.entries.shift()!.frame.length)
    if (!this.memory.reserve(frame.length, true)) return null
    const receivedMs = this.clock.monotonicMs()
    const entry = { frame: lastingCopy(frame, 0, frame.length), groups, receivedMs }
    this.entries.push(entry)
    return entry
  }

  private prune(): void {
    const oldestMs = this.clock.monotonicMs() - VALID_MS
    const kept: Membership[] = []
    for (const entry of this.entries) {
      // An unregistration is needed only after a heartbeat.
      const isNeeded = entry.groups === null ? kept.length > 0 : entry.groups.size > 0
      if (isNeeded && entry.receivedMs >= oldestMs) kept.push(entry)
      else this.memory.release(entry.frame.length)
    }
    this.entries = kept
  }
}
