import { ApogeeError } from '@apogee/base'
import type { Timer } from '@apogee/env'
import {
  type Handler,
  HandlerRegistry,
  hostAndPort,
  PeerMemory,
  RemotingServer,
} from '@apogee/remoting'
import { allHandlers } from './broker-handlers.ts'
import {
  fastPort,
  runtimeServerOptions,
  runtimeStoreOptions,
  serverOptions,
} from './broker-options.ts'
import { checkRole } from './broker-role.ts'
import {
  type BrokerDeps,
  type BrokerServices,
  type MemoryServices,
  memoryServices,
  storeServices,
} from './broker-services.ts'
import { flushTables } from './broker-tables.ts'
import type { BrokerConfig } from './config/broker-config.ts'
import type { Metric } from './metrics/broker-metrics.ts'
import { MasterAdmission } from './name-servers/master-admission.ts'
import type { BrokerAddresses } from './name-servers/registration.ts'
import { refuseMisdirected } from './peers/addressee.ts'
import { replicationHost } from './peers/replication-host.ts'
import { RequestForwarder } from './replication/group/request-forwarder.ts'
import { RoleChanges } from './replication/group/role-changes.ts'
import { startReplication, stopReplication } from './replication/ha-services.ts'
import { forRole, forUnadmitted, install } from './replication/master-only.ts'
import { keptTailPath, type LogCut, logCut, mendLog, restartOf } from './replication/mend-log.ts'

/** The ports that a started broker listens on. */
export interface BrokerPorts {
  readonly port: number
  /** For clients that avoid the main port, where pulls are served (vipChannelEnabled), and for slaves. */
  readonly fastPort: number
  /** The port from which slaves copy the log; 0 on a slave and in a Raft group, which do not listen for slaves. */
  readonly haPort: number
}

/** A leaving broker looks for new requests this often, and stops waiting after so many looks in a row without one. */
const LINGER_LOOK_MS = 50
const LINGER_QUIET_LOOKS = 5

/** Grace period for requests in flight when a broker stops itself in order to cut its log. */
const MEND_GRACE_MS = 2000

/** How often expired clients, subscriptions and locks are dropped (Java: ClientHousekeepingService). */
const HOUSEKEEPING_MS = 10_000

/**
 * One broker: its services, its handlers and its two ports. This class only connects and starts them; the work is done in
 * the services. `start` opens the store and serves; `stop` loses nothing that was acknowledged or committed. Java:
 * BrokerController.
 */
export class Broker {
  readonly config: BrokerConfig
  /** The handlers of the main port, by request code. */
  readonly registry: HandlerRegistry = new HandlerRegistry()
  private readonly deps: BrokerDeps
  private readonly memory: MemoryServices
  private open: BrokerServices | null = null
  private servers: RemotingServer[] = []
  /** Shared by both ports, so that the connections of both count towards one memory limit. */
  private readonly peerMemory = new PeerMemory()
  private timer: Timer | null = null
  /** Null unless the broker belongs to a Raft group. */
  private roles: RoleChanges | null = null
  /** Null unless the broker is a master outside a Raft group. */
  private admission: MasterAdmission | null = null
  private leaving: Promise<void> | null = null
  private stopping: Promise<void> | null = null
  /** The fast port in use; null until the broker listens there. */
  private openFastPort: number | null = null
  /** Monotonic time at which `linger` gives up in any case: the end of the grace period of `stop`. */
  private lingerEndMs = Number.POSITIVE_INFINITY
  private readonly failureListeners: ((error: ApogeeError) => void)[] = []
  private readonly restartListeners: (() => void)[] = []

  /** Throws BROKER_ROLE_UNSUPPORTED, BROKER_FEATURE_UNSUPPORTED, BROKER_ROLE_INVALID. */
  constructor(config: BrokerConfig, deps: BrokerDeps) {
    checkRole(config)
    this.config = config
    this.deps = deps
    this.memory = memoryServices(config, deps)
    this.registry.screen = (fields) => refuseMisdirected(fields, this.memory)
  }

  /** All parts of the broker; null until `start` has opened the store. For embedding, metrics and tests. */
  get services(): BrokerServices | null {
    return this.open
  }

  /**
   * Calls `listener` when the broker cannot go on: its store or its Raft node has failed, or it needs a restart that nobody
   * provides (see `onRestartNeeded`). Nothing is acknowledged any more, and the process should end with an error.
   */
  onFailure(listener: (error: ApogeeError) => void): void {
    this.failureListeners.push(listener)
  }

  /**
   * Calls `listener` when this broker's log did not fit that of its master or slave. The broker has then stopped by itself,
   * and has cut, emptied or repaired its log, or is ready to take a slave's longer one. The listener must start a new
   * broker with the same configuration and ports. Without a listener this counts as a failure (HA_RESTART_NEEDED), like a
   * log that could not be cut (HA_LOG_NOT_CUT).
   */
  onRestartNeeded(listener: () => void): void {
    this.restartListeners.push(listener)
  }

  /**
   * Recovers the store, listens, and registers with the NameServers. Rejects with the codes of MessageStore.open,
   * CONFIG_FILE_DAMAGED, DELAY_LEVEL_ILLEGAL, REMOTING_BIND_FAILED; everything is closed again by then.
   */
  async start(): Promise<BrokerPorts> {
    try {
      const asked = this.config.values.listenPort
      // Records contain the main port. With listenPort=0 the system chooses it, so listen before the store opens.
      const early = asked === 0 ? await this.listen(asked, this.registry) : 0
      const services = await storeServices(this.memory, this.deps, early || asked, {
        diverged: this.diverged,
        failed: (error) => this.failed('raft_failed', error),
        answer: (registry) => this.answerEarly(asked, registry),
      })
      this.open = services
      const { ha, store } = services
      if (services.startCut !== null) {
        this.diverged(services.startCut)
        return { port: early || asked, fastPort: 0, haPort: 0 }
      }
      const haPort = ha.group ? 0 : await startReplication(ha, this.config, store.replication)
      const port = early || asked
      const brokerAddr = hostAndPort(this.config.values.brokerIP1, port)
      const { env, keepConfig, log, machine = {} } = this.deps
      const ports = { port, fastPort: () => this.openFastPort }
      const handlerDeps = { env, log, machine, ...ports, brokerAddr, keepConfig }
      const handlers = allHandlers(services, handlerDeps)
      const isMaster = ha.group === null && this.config.values.brokerRole !== 'SLAVE'
      const first = isMaster
        ? forUnadmitted(handlers, this.config, null)
        : forRole(handlers, this.config)
      this.registry.add(...first)
      if (early === 0) await this.listen(asked, this.registry)
      const mainPortOnly = handlers.filter((one) => one.mainPortOnly).map(({ code }) => code)
      const fastRegistry = this.registry.without(mainPortOnly)
      const registries = [this.registry, fastRegistry]
      this.openFastPort = await this.listen(fastPort(port, asked), fastRegistry)
      const haServerAddr = hostAndPort(
        this.config.values.brokerIP2,
        haPort || this.config.values.haListenPort,
      )
      const addresses = { brokerAddr, haServerAddr }
      this.run(services)
      if (isMaster) await this.admit(services, addresses, handlers, registries)
      else if (ha.group === null) services.outer.start(addresses)
      else {
        const forwarding = { ...services, clock: env.clock, log, member: ha, handlers }
        const forwarder = new RequestForwarder(this.config, forwarding)
        this.registry.add(forwarder.handler)
        const deps = { services, member: ha, forwarder, handlers, registries, addresses, log }
        this.roles = new RoleChanges(deps)
        ha.changed = () => this.roles?.look()
        await ha.node.start()
      }
      return { port, fastPort: this.openFastPort, haPort }
    } catch (error) {
      await this.stop(0).catch((err: unknown) => this.deps.log.error({ event: 'stop_failed', err }))
      throw error
    }
  }

  /**
   * Sends clients to other brokers while this one goes on serving. The NameServers first hear that no topic is writable
   * here, so that producers leave. Once no send arrives any more, after drainLingerMillis at most, the broker unregisters,
   * so that consumers leave too. Resolves when each NameServer has answered or its time is up.
   */
  leave(): Promise<void> {
    this.leaving ??= this.open === null ? Promise.resolve() : this.sendClientsAway(this.open)
    return this.leaving
  }

  /**
   * Leaves as `leave` does, and goes on serving clients that have not heard of it yet, for drainLingerMillis at most. Then
   * answers the requests in flight, writes offsets and progress, and closes the store. Everything except the writes happens
   * within `graceMs`. Resolves when all data is on disk; rejects with BROKER_STOP_INCOMPLETE when the broker is closed but
   * something could not be written.
   */
  stop(graceMs: number): Promise<void> {
    this.stopping ??= this.shutDown(graceMs)
    return this.stopping
  }

  /** Reads the metrics that need the disk (ages of messages), which `metrics` cannot do; call it before a scrape. */
  async refreshMetrics(): Promise<void> {
    await this.open?.metrics.refresh()
  }

  /** The current metrics of the broker; none before it has started. */
  *metrics(): Generator<Metric> {
    if (this.open !== null) yield* this.open.metrics.collect()
  }

  private async listen(port: number, registry: HandlerRegistry): Promise<number> {
    const { env, log, tls } = this.deps
    const observe = this.memory.requests
    const options = { ...serverOptions(this.config.values, port), ...(tls ? { tls } : {}) }
    const server = new RemotingServer(options, {
      env,
      registry,
      log,
      observe,
      memory: this.peerMemory,
    })
    const realPort = await server.start()
    this.servers.push(server)
    return realPort
  }

  /**
   * Serves `registry` on the main port while the broker cannot serve there yet; the result ends that. With `port` 0 the
   * broker listens already.
   */
  private async answerEarly(port: number, registry: HandlerRegistry): Promise<() => Promise<void>> {
    if (port === 0) {
      this.registry.add(...registry.list())
      return () => Promise.resolve(this.registry.clear())
    }
    await this.listen(port, registry)
    const server = this.servers.pop()!
    return () => server.stop(0)
  }

  /** Makes a master outside a Raft group serve for as long as no other broker has the better claim to its name. */
  private admit(
    services: BrokerServices,
    addresses: BrokerAddresses,
    handlers: readonly Handler[],
    registries: readonly HandlerRegistry[],
  ): Promise<void> {
    const { env, log } = this.deps
    let isServing = false
    const serve = (): void => {
      isServing = true
      services.masterServices.start()
      install(registries, handlers)
    }
    const giveWay = (by: string): void => {
      install(registries, forUnadmitted(handlers, this.config, by))
      if (isServing) services.masterServices.stepDown()
      isServing = false
    }
    const restart = (): boolean => {
      if (this.restartListeners.length === 0) return false
      this.diverged(restartOf(services.store.replication))
      return true
    }
    const deps = { ...services, env, log, addresses, serve, giveWay, restart }
    this.admission = new MasterAdmission(this.config, deps)
    return this.admission.start()
  }

  private run(services: BrokerServices): void {
    services.client.otherHost = (address) => replicationHost(services, address)
    services.store.onFailure((error) => {
      this.failed('store_failed', error)
    })
    this.config.onChange((keys) => {
      Object.assign(services.store.options, runtimeStoreOptions(this.config.values))
      for (const server of this.servers) server.update(runtimeServerOptions(this.config.values))
      // NameServers get the permission with the topics: register again.
      if (keys.includes('brokerPermission')) services.topics.touch()
    })
    services.stats.start()
    services.slave?.start()
    this.housekeep(services)
  }

  private failed(event: string, error: ApogeeError): void {
    this.deps.log.error({ event, code: error.code, err: error })
    for (const listener of this.failureListeners) listener(error)
  }

  private readonly diverged = (cut: LogCut): void => {
    // A broker that is already stopping mends nothing: its next start finds the divergence again.
    if (this.stopping === null) void this.mend(cut)
  }

  private async mend(cut: LogCut): Promise<void> {
    const { copies, store } = this.open!
    const isGroup = this.config.values.enableDLegerCommitLog
    const mayBeDamage = !isGroup && cut.keeps === undefined
    const isWhole = mayBeDamage && (await copies.isWholeAgain(store, cut.at))
    if (this.stopping !== null) return
    const { clock } = this.deps.env
    const keep = keptTailPath(this.config.values.storePathRootDir, cut, clock.wallMs())
    if (!isWhole) logCut(this.deps.log, cut, keep)
    // A master must not take another send, which would make its log differ from the slave's.
    const isMaster = !isGroup && this.config.values.brokerRole !== 'SLAVE'
    await this.stop(isMaster ? 0 : MEND_GRACE_MS).catch((err: unknown) => {
      this.deps.log.error({ event: 'stop_failed', err })
    })
    try {
      if (!isWhole) await mendLog(store, this.deps, cut, keep)
    } catch (error) {
      this.failed('log_not_cut', error as ApogeeError)
      return
    }
    if (this.restartListeners.length > 0) {
      for (const listener of this.restartListeners) listener()
      return
    }
    const message =
      'the log must be brought together with that of a replica: start the broker again'
    this.failed('restart_needed', new ApogeeError('HA_RESTART_NEEDED', message))
  }

  private housekeep(services: BrokerServices): void {
    this.timer = this.deps.env.clock.after(HOUSEKEEPING_MS, () => {
      services.consumers.removeExpired()
      services.producers.removeExpired()
      services.subscriptions.removeExpired()
      services.locks.removeExpired()
      this.housekeep(services)
    })
  }

  private async sendClientsAway(services: BrokerServices): Promise<void> {
    const { ha, outer } = services
    this.admission?.stop()
    await ha.group?.retire()
    if (this.config.values.brokerId === 0 && outer.nameServerCount > 0) {
      await outer.retire()
      await this.linger(() => this.requestCount(true))
    }
    await outer.stop()
  }

  /**
   * Gives clients with an outdated route time to move on; their requests are still served. Ends when `count` has not grown
   * for LINGER_QUIET_LOOKS looks, which a broker without traffic reaches soon, or when no client is connected.
   */
  private async linger(count: () => number): Promise<void> {
    const { clock } = this.deps.env
    const lastMs = clock.monotonicMs() + this.config.values.drainLingerMillis
    let quiet = 0
    let before = count()
    while (quiet < LINGER_QUIET_LOOKS && clock.monotonicMs() < Math.min(lastMs, this.lingerEndMs)) {
      if (this.servers.every((server) => server.connections.size === 0)) return
      await new Promise<void>((resolve) => clock.after(LINGER_LOOK_MS, resolve))
      const now = count()
      quiet = now === before ? quiet + 1 : 0
      before = now
    }
  }

  private requestCount(sendsOnly: boolean): number {
    let count = 0
    for (const { histogram, isSend, requestCode } of this.memory.requests.latencies()) {
      const isOfClient = !this.registry.get(requestCode)?.polledBySlaves
      if (isSend || (!sendsOnly && isOfClient)) count += histogram.count
    }
    return count
  }

  /** Waits for `leave`, but not beyond `untilMs` when NameServers do not answer, and then for the last requests. */
  private async seeClientsOff(services: BrokerServices, untilMs: number): Promise<void> {
    const { clock } = this.deps.env
    // Clients learn of other brokers from the NameServers: without any, waiting for clients to move is pointless. `leave`
    // empties the list of NameServers, so a broker that has already left counts as one that had some.
    const hasNameServers = services.outer.nameServerCount > 0 || this.leaving !== null
    await new Promise<void>((resolve) => {
      const limit = clock.after(Math.max(0, untilMs - clock.monotonicMs()), resolve)
      void this.leave().then(() => {
        limit.cancel()
        resolve()
      })
    })
    if (hasNameServers) await this.linger(() => this.requestCount(false))
  }

  private async shutDown(graceMs: number): Promise<void> {
    this.timer?.cancel()
    this.admission?.stop()
    const services = this.open
    if (services === null) {
      await Promise.all(this.servers.map((server) => server.stop(0)))
      return
    }
    const { clock } = this.deps.env
    const untilMs = clock.monotonicMs() + graceMs
    this.lingerEndMs = untilMs
    if (graceMs > 0) await this.seeClientsOff(services, untilMs)
    // Unregister even when the grace period is over; do not wait for the NameServers' replies.
    void services.outer.stop()
    services.masterServices.drain()
    // Answer parked pulls before the servers stop: a server does not count them as work in flight, and would close their
    // connections unanswered.
    services.longPolling.stop()
    await new Promise<void>((resolve) => clock.soon(resolve))
    const leftMs = Math.max(0, untilMs - clock.monotonicMs())
    await Promise.all(this.servers.map((server) => server.stop(leftMs)))
    services.stats.stop()
    services.slave?.stop()
    this.roles?.stop()
    services.spreader.stop()
    await services.masterServices.stop()
    // Replication ends after the clients and everything that appends for them: their acknowledgements may need replicas.
    const { ha } = services
    if (ha.group === null) await stopReplication(ha, this.config, clock, untilMs)
    else ha.stop()
    services.claim.stop()
    const unwritten = await writeAll(services)
    await services.client.close()
    if (unwritten.length === 0) return
    const message = `not everything was written: ${unwritten.map((one) => one.message).join('; ')}`
    throw new ApogeeError('BROKER_STOP_INCOMPLETE', message, { cause: unwritten[0] })
  }
}

/** Writes all tables, then closes the store. Returns an error for each part that could not be written. */
async function writeAll({ files, ha, store, timers }: BrokerServices): Promise<Error[]> {
  const unwritten = await flushTables(files)
  await timers.saveForApache().catch((error: Error) => unwritten.push(error))
  if (unwritten.length === 0) ha.group?.tables.stop()
  await store.close().catch((error: Error) => unwritten.push(error))
  return unwritten
}
