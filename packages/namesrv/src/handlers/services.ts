import type { Logger, Malformed } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { ResponseCode } from '@apogee/protocol'
import { type Answer, type Connection, refuse } from '@apogee/remoting'
import type { NamesrvSettings } from '../config/namesrv-settings.ts'
import type { MasterClaims } from '../core/master-claims.ts'
import type { PlaceConflicts } from '../core/place-conflicts.ts'
import type { RouteTable } from '../core/route-table.ts'
import type { KvStore } from '../kv/kv-store.ts'

/** The route table with its driver, which passes the time to the table and carries out its decisions. */
export interface Routes {
  readonly table: RouteTable
  /** Decides between brokers that want to be the master of the same name. */
  readonly claims: MasterClaims
  readonly conflicts: PlaceConflicts
  /** Changes the table, then carries out its decisions. */
  change<T>(input: (table: RouteTable, nowMs: number) => T): T
  /** Watches a connection: when it closes, the brokers that registered over it are removed. */
  watch(connection: Connection): void
  /** Whether a connection that was passed to `watch` is still open. */
  isWatched(connection: Connection): boolean
  /** Resolves when the routes show all changes made so far. */
  applied(): Promise<void>
  /** Starts `request` when the previous one of its connection has ended, so that it cannot overtake a large one. */
  inOrder<T>(connection: Connection, request: () => Promise<T>): Promise<T>
}

/** The parts of a NameServer that its handlers use. Each handler takes only those that it needs. */
export interface NamesrvServices {
  readonly routes: Routes
  readonly kv: KvStore
  readonly settings: NamesrvSettings
  /** Saves configuration changes made at runtime. Resolves to the reason if it fails, else to null. */
  keepSettings(changes: ReadonlyMap<string, string>): Promise<string | null>
  readonly saveRoster: () => Promise<boolean>
  /** Whether a connection has come to externalListenPort, so that its answers name the external addresses of brokers. */
  isExternal(connection: Connection): boolean
  /** Milliseconds since the start of the NameServer. */
  upMs(): number
  /** The paths of the edited files that the NameServer has replaced and kept. */
  rejectedTables(): string[]
  /** Called before responding to a lookup of a topic that has no route. The response waits for a returned promise. */
  readonly onMissingRoute?: ((topic: string) => Promise<void> | null) | undefined
  readonly clock: Clock
  readonly log: Logger
}

/** Refuses a request whose body cannot be decoded. */
export function refuseBody(malformed: Malformed): Answer {
  return refuse(ResponseCode.SYSTEM_ERROR, `bad body: ${malformed.code} ${malformed.detail}`)
}
