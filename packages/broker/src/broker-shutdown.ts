import { ApogeeError, type Logger } from '@apogee/base'
import { type Clock, sleep, within } from '@apogee/env'
import { RequestCode } from '@apogee/protocol'
import type { HandlerRegistry, RemotingServer } from '@apogee/remoting'
import type { RaftPorts } from './broker-raft.ts'
import type { BrokerServices } from './broker-services.ts'
import { flushTables } from './broker-tables.ts'
import { stopReplication } from './replication/ha-services.ts'
import { FINISH_MS } from './replication/master-services.ts'
import { StaleRoutes } from './replication/raft/stale-routes.ts'

/** A leaving broker polls for new requests this often, and stops waiting after so many polls in a row without one. */
const LINGER_POLL_MS = 50
const LINGER_QUIET_POLLS = 5
/** The part of its grace period that `stop` does not spend on `handOver`. */
const AFTER_HANDOVER_MS = 5000
/** Time for the leadership transfer, in addition to dLegerStopForwardMillis. */
const TRANSFER_MS = 1000
/** The longest wait for copies in flight, and then for the slaves to fetch the progress. */
const FINISH_MAX_MS = 5000
const FINISH_POLL_MS = 5
const PROGRESS_REQUESTS: readonly number[] = [
  RequestCode.GET_ALL_DELAY_OFFSET,
  RequestCode.GET_TIMER_CHECK_POINT,
]

export interface BrokerShutdownDeps {
  clock: Clock
  /** The handlers of the main port. */
  registry: HandlerRegistry
  /** The servers that listen, kept up to date by the broker. */
  servers: readonly RemotingServer[]
  log: Logger
  /** Null outside a Raft group. */
  raft: () => RaftPorts | null
}

/** Stops a broker whose store is open: sends its clients away, stops the services in order, and writes everything. */
export class BrokerShutdown {
  private readonly services: BrokerServices
  private readonly deps: BrokerShutdownDeps
  private leaving: Promise<void> | null = null
  /** Monotonic time at which `linger` gives up in any case: the end of the grace period of `stop`. */
  private lingerEndMs = Number.POSITIVE_INFINITY
  /** Monotonic time at which `handOver` ends; null until it is called. */
  private handOverEndMs: number | null = null

  constructor(services: BrokerServices, deps: BrokerShutdownDeps) {
    this.services = services
    this.deps = deps
  }

  /** See Broker.leave. */
  leave(): Promise<void> {
    this.leaving ??= this.withdrawFromRoutes()
    return this.leaving
  }

  /** See Broker.handOver. */
  handOver(limitMs: number = Number.POSITIVE_INFINITY): Promise<void> | null {
    const { clock, log, servers } = this.deps
    const { config, ha } = this.services
    const waitMs = Math.min(limitMs, config.values.dLegerStopForwardMillis + TRANSFER_MS)
    this.handOverEndMs = clock.monotonicMs() + waitMs
    if (ha.raft === null || waitMs <= 0) return null
    const routes = new StaleRoutes({ ...this.services, clock, member: ha.raft, servers })
    if (!routes.exist) return null
    log.info(
      { event: 'raft_stop_forwarding', waitMs },
      'The broker forwards requests until its clients have moved to the new leader; a second signal ends the wait',
    )
    void this.leave()
    return routes.outlast(() => this.handOverEndMs!)
  }

  /** See Broker.stop. Call it once. */
  async stop(graceMs: number): Promise<void> {
    const { services } = this
    const { clock } = this.deps
    const untilMs = clock.monotonicMs() + graceMs
    this.lingerEndMs = untilMs
    const moved = this.handOverEndMs === null ? this.handOver(graceMs - AFTER_HANDOVER_MS) : null
    if (moved !== null) await moved
    this.handOverEndMs = 0
    const portClosed = this.deps.raft()?.clientPort?.stop(graceMs)
    if (graceMs > 0) await this.drainClients(untilMs)
    if (portClosed !== undefined) await portClosed
    // Unregister even when the grace period is over; do not wait for the NameServers' replies.
    void services.outer.stop()
    if (graceMs > 0) await this.finishWork(untilMs)
    services.masterServices.drain()
    // Answer parked pulls before the servers stop: a server does not count them as work in flight, and would close their
    // connections unanswered.
    services.longPolling.stop()
    do await new Promise<void>((resolve) => clock.soon(resolve))
    while (services.longPolling.isResuming)
    const leftMs = Math.max(0, untilMs - clock.monotonicMs())
    await Promise.all(this.deps.servers.map((server) => server.stop(leftMs)))
    services.site.stop()
    services.stats.stop()
    services.receiveLimits.stop()
    services.slave?.stop()
    this.deps.raft()?.roles.stop()
    services.spreader.stop()
    await services.masterServices.stop()
    // Replication ends after the clients and everything that appends for them: their acknowledgements may need replicas.
    const { ha } = services
    if (ha.raft === null) await stopReplication(ha, this.services.config, clock, untilMs)
    else {
      // A leader that no member has relieved starts again from the progress in its log.
      ha.raft.tables.appendProgress()
      ha.stop()
    }
    services.site.source.stop()
    if (services.site.exists) await services.siteFile.settled()
    services.claim.stop()
    const unwritten = await writeAll(services)
    await services.client.close()
    if (unwritten.length === 0) return
    const message = `some data could not be written: ${unwritten.map((one) => one.message).join('; ')}`
    throw new ApogeeError('BROKER_STOP_INCOMPLETE', message, { cause: unwritten[0] })
  }

  /** Waits until the progress covers all background copies, and until each slave has fetched it. */
  private async finishWork(untilMs: number): Promise<void> {
    const { clock } = this.deps
    const { ha, masterServices } = this.services
    const limitMs = Math.min(FINISH_MAX_MS, Math.max(FINISH_MS, untilMs - clock.monotonicMs()))
    while (!masterServices.finishWork(limitMs)) await sleep(clock, FINISH_POLL_MS)
    if (ha.raft !== null) return
    // The slaves have fetched older progress already. Apache's slaves ask too seldom to wait for them.
    const endMs = Math.min(untilMs, masterServices.copiedMs + FINISH_MAX_MS)
    const before = this.progressFetches()
    const isFetched = (): boolean => {
      const slaves = ha.master?.peers.filter(({ protocol }) => protocol === 'apogee').length ?? 0
      const standbys = this.services.site.source.peers.length
      return this.progressFetches().every(
        (count, at) => count - before[at]! >= (slaves && slaves + standbys),
      )
    }
    while (clock.monotonicMs() < endMs && !isFetched()) {
      await sleep(clock, FINISH_POLL_MS)
      masterServices.finishWork(limitMs)
    }
  }

  private progressFetches(): number[] {
    const counts = PROGRESS_REQUESTS.map(() => 0)
    for (const { histogram, requestCode } of this.services.requests.latencies()) {
      const at = PROGRESS_REQUESTS.indexOf(requestCode)
      if (at >= 0) counts[at]! += histogram.count
    }
    return counts
  }

  private async withdrawFromRoutes(): Promise<void> {
    const { ha, outer } = this.services
    await ha.raft?.retire()
    if (this.services.config.values.brokerId === 0 && outer.nameServerCount > 0) {
      await outer.retire()
      await this.linger(() => this.requestCount(true))
    }
    await outer.stop()
  }

  /**
   * Gives clients with an outdated route time to move on; their requests are still served. Ends when `count` has not grown
   * for LINGER_QUIET_POLLS polls, which a broker without traffic reaches soon, or when no client is connected.
   */
  private async linger(count: () => number): Promise<void> {
    const { clock } = this.deps
    const lastMs = clock.monotonicMs() + this.services.config.values.drainLingerMillis
    let quiet = 0
    let before = count()
    while (quiet < LINGER_QUIET_POLLS && clock.monotonicMs() < Math.min(lastMs, this.lingerEndMs)) {
      if (this.deps.servers.every((server) => server.connections.size === 0)) return
      await sleep(clock, LINGER_POLL_MS)
      const now = count()
      quiet = now === before ? quiet + 1 : 0
      before = now
    }
  }

  private requestCount(sendsOnly: boolean): number {
    let count = 0
    for (const { histogram, isSend, requestCode } of this.services.requests.latencies()) {
      const isOfClient = !this.deps.registry.get(requestCode)?.polledBySlaves
      if (isSend || (!sendsOnly && isOfClient)) count += histogram.count
    }
    return count
  }

  /** Waits for `leave`, but not beyond `untilMs` when NameServers do not answer, and then for the last requests. */
  private async drainClients(untilMs: number): Promise<void> {
    const { clock } = this.deps
    // Clients learn of other brokers from the NameServers: without any, waiting for clients to move is pointless. `leave`
    // empties the list of NameServers, so a broker that has already left counts as one that had some.
    const hasNameServers = this.services.outer.nameServerCount > 0 || this.leaving !== null
    await within(clock, Math.max(0, untilMs - clock.monotonicMs()), this.leave(), undefined)
    if (hasNameServers) await this.linger(() => this.requestCount(false))
  }
}

/** Writes all tables, then closes the store. Returns an error for each part that could not be written. */
async function writeAll({ files, ha, store, timers, users }: BrokerServices): Promise<Error[]> {
  // A file that was damaged while the broker ran must be rewritten even if its table has not changed.
  await store.configChecksums.verify()
  const unwritten = await flushTables(files)
  await timers.saveForApache().catch((error: Error) => unwritten.push(error))
  if (unwritten.length === 0) ha.raft?.tables.stop()
  const unsaved = await users.stop()
  if (unsaved !== null) unwritten.push(unsaved)
  await store.close().catch((error: Error) => unwritten.push(error))
  return unwritten
}
