import type { Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { Connection } from '@apogee/remoting'
import { MasterClaims } from './core/master-claims.ts'
import { PlaceConflicts } from './core/place-conflicts.ts'
import { RouteTable } from './core/route-table.ts'
import type { RouteDecision, RouteTableOptions } from './core/route-types.ts'
import type { Routes } from './handlers/services.ts'

export type MinBrokerIdNotice = Extract<RouteDecision, { kind: 'notify-min-broker-id' }>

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
  private isStopped = false

  constructor(options: RouteTableOptions, deps: RouteDriverDeps) {
    this.table = new RouteTable(options)
    this.deps = deps
  }

  change<T>(input: (table: RouteTable, nowMs: number) => T): T {
    const result = input(this.table, this.deps.clock.monotonicMs())
    for (const decision of this.table.takeDecisions()) this.carryOut(decision)
    return result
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
      case 'report': {
        const { kind: _, ...fields } = decision
        const isExpected = isExpectedEvent(decision.event)
        if (isExpected) this.deps.log.info(fields)
        else this.deps.log.warn(fields)
        break
      }
    }
  }
}

function isExpectedEvent(event: string): boolean {
  return event === 'broker_registered' || event === 'broker_unregistered'
}
