import type { Logger } from '@apogee/base'
import { type Clock, runInSlices } from '@apogee/env'
import type { Connection } from '@apogee/remoting'
import { MasterClaims } from './core/master-claims.ts'
import { PlaceConflicts } from './core/place-conflicts.ts'
import { RouteTable } from './core/route-table.ts'
import type { RouteDecision, RouteTableOptions } from './core/route-types.ts'
import type { Routes } from './handlers/services.ts'

export type MinBrokerIdNotice = Extract<RouteDecision, { kind: 'notify-min-broker-id' }>
type RouteReport = Extract<RouteDecision, { kind: 'report' }>

interface RouteDriverDeps {
  clock: Clock
  log: Logger
  /** Sends a notice, one way. The route table does not need to know whether it arrives. */
  notify(notice: MinBrokerIdNotice): void
}

/** Passes the time and the loss of connections to the route table, and carries out its decisions. */
export class RouteDriver implements Routes {
  readonly table: RouteTable
  readonly claims: MasterClaims = new MasterClaims()
  readonly conflicts: PlaceConflicts = new PlaceConflicts()
  private readonly deps: RouteDriverDeps
  /** The connections that brokers have registered over. The limit on connections bounds this map, too. */
  private readonly watched = new Map<number, Connection>()
  /** The last registration or unregistration of each connection. */
  private readonly lastRequests = new WeakMap<Connection, Promise<unknown>>()
  private isWorking = false
  private isStopped = false

  constructor(options: RouteTableOptions, deps: RouteDriverDeps) {
    this.table = new RouteTable(options)
    this.deps = deps
  }

  change<T>(input: (table: RouteTable, nowMs: number) => T): T {
    const result = input(this.table, this.deps.clock.monotonicMs())
    for (const decision of this.table.takeDecisions()) this.carryOut(decision)
    if (!this.isWorking && !this.table.work.isIdle) {
      this.isWorking = true
      this.deps.clock.soon(() => this.finishWork())
    }
    return result
  }

  private finishWork(): void {
    runInSlices(this.deps.clock, this.table.work.finish(), () => {
      this.isWorking = false
    })
  }

  applied(): Promise<void> {
    return new Promise((resolve) => this.change(({ work }) => work.after(resolve)))
  }

  inOrder<T>(connection: Connection, request: () => Promise<T>): Promise<T> {
    const result = this.lastRequests.get(connection)?.then(request, request) ?? request()
    this.lastRequests.set(connection, result)
    return result
  }

  isWatched(connection: Connection): boolean {
    return this.watched.has(connection.id)
  }

  watch(connection: Connection): void {
    if (this.watched.has(connection.id)) return
    this.watched.set(connection.id, connection)
    connection.onClose(() => {
      this.watched.delete(connection.id)
      this.conflicts.connectionLost(connection.id)
      if (!this.isStopped) this.change((table) => table.connectionLost(connection.id))
    })
  }

  expire(): void {
    this.change((table, nowMs) => table.expire(nowMs))
  }

  /** To be called before the server closes its connections: that must not count as a loss of brokers. */
  stop(): void {
    this.isStopped = true
  }

  private carryOut(decision: RouteDecision): void {
    switch (decision.kind) {
      case 'notify-min-broker-id':
        this.deps.notify(decision)
        break
      case 'close-connection':
        this.watched.get(decision.connectionId)?.close('broker_expired')
        break
      case 'report':
        this.report(decision)
        break
    }
  }

  private report({ event, brokerName, brokerId, brokerAddr }: RouteReport): void {
    const { log } = this.deps
    const broker = { brokerName, brokerId, brokerAddr }
    switch (event) {
      case 'broker_registered':
        return log.info(
          { event: 'broker_registered', ...broker },
          'A broker registered with the NameServer',
        )
      case 'broker_unregistered':
        return log.info(
          { event: 'broker_unregistered', ...broker },
          'A broker unregistered and was removed from the routes',
        )
      case 'broker_connection_lost':
        return log.warn(
          { event: 'broker_connection_lost', ...broker },
          'The connection of a broker closed; the broker was removed from the routes',
        )
      case 'broker_expired':
        return log.warn(
          { event: 'broker_expired', ...broker },
          'The heartbeats of a broker timed out; the broker was removed from the routes',
        )
      case 'broker_address_replaced':
        return log.warn(
          { event: 'broker_address_replaced', ...broker },
          'A broker was removed from the routes, because a new registration has taken its id or its address',
        )
      case 'broker_register_conflict':
        return log.warn(
          { event: 'broker_register_conflict', ...broker },
          'A broker registration was ignored, because it conflicts with a registered broker of the same name',
        )
    }
  }
}
