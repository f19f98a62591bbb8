import type { Clock } from '@apogee/env'
import type { Caller, Connection } from '@apogee/remoting'

/** A client sends its next heartbeat within this time: the default interval of Java and Go, with a margin. */
export const HEARTBEAT_DUE_MS = 35_000

/** The part of a connection that the services for clients use. */
export type ClientConnection = Pick<
  Connection,
  'id' | 'remoteAddress' | 'open' | 'oneway' | 'request' | 'onClose' | 'close'
> & { readonly localAddress?: string }

/** A client of a group on its connection (Java: ClientChannelInfo). */
export interface ClientChannel {
  readonly connection: ClientConnection
  readonly clientId: string
  /** Consumers only: `clientId` is a placeholder until the first heartbeat; see ReturningConsumers. */
  readonly isAnonymous?: boolean
  /** LanguageCode. */
  readonly language: number
  /** Ordinal of MQVersion. */
  readonly version: number
  /** Wall time of the last heartbeat, to be shown to people. */
  lastUpdateTimestamp: number
  /** The same on the monotonic clock. Clients expire by this one: a jump of the wall clock must not end them all. */
  heardMs: number
  /** Consumers only: the sender of the last heartbeat, and the topics that it must be permitted to read. */
  grant?: { readonly caller: Caller; readonly topics: readonly string[] } | undefined
  /** Consumers only: monotonic time of the first heartbeat. */
  readonly sinceMs?: number
  /** Consumers only: the latest subscription versions, with the times of the first and last heartbeat that had them. */
  versions?: { readonly text: string; readonly sinceMs: number; readonly heardMs: number }
}

/** The sender of a heartbeat: a channel without the times of its heartbeats. */
export type ClientIdentity = Omit<ClientChannel, keyof HeardAt>

/** The time of a heartbeat, on both clocks. */
export type HeardAt = Pick<ClientChannel, 'lastUpdateTimestamp' | 'heardMs'>

export function heardNow(clock: Clock): HeardAt {
  return { lastUpdateTimestamp: clock.wallMs(), heardMs: clock.monotonicMs() }
}

/** The groups that each connection has joined, so that the end of a connection removes it from all of them at once. */
export class ConnectionGroups {
  private readonly groups = new Map<ClientConnection, Set<string>>()
  private readonly closed: (connection: ClientConnection, groups: ReadonlySet<string>) => void

  constructor(closed: (connection: ClientConnection, groups: ReadonlySet<string>) => void) {
    this.closed = closed
  }

  /** Number of groups that a connection has joined. */
  count(connection: ClientConnection): number {
    return this.groups.get(connection)?.size ?? 0
  }

  join(connection: ClientConnection, group: string): void {
    let groups = this.groups.get(connection)
    if (groups === undefined) {
      groups = new Set()
      this.groups.set(connection, groups)
      connection.onClose(() => this.finish(connection))
    }
    groups.add(group)
  }

  leave(connection: ClientConnection, group: string): void {
    // An empty set stays until the connection closes, because `join` adds a close listener together with each new set.
    this.groups.get(connection)?.delete(group)
  }

  private finish(connection: ClientConnection): void {
    const groups = this.groups.get(connection)
    if (groups === undefined) return
    this.groups.delete(connection)
    if (groups.size > 0) this.closed(connection, groups)
  }
}
