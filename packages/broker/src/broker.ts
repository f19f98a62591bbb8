import { type AccessControl, EventLog, RequestGuard } from '@apogee/access'
import { ApogeeError, type MetricSample, type Steps } from '@apogee/base'
import { runInSlices, type Timer } from '@apogee/env'
import {
  type Handler,
  HandlerRegistry,
  PeerMemory,
  RemotingServer,
  type RemotingServerOptions,
  UnsupportedCodes,
} from '@apogee/remoting'
import type { AdvertisedAddress } from './advertised-address.ts'
import { followAdvertised } from './broker-addresses.ts'
import type { BrokerDeps } from './broker-deps.ts'
import { allHandlers } from './broker-handlers.ts'
import { type MemoryServices, memoryServices } from './broker-memory.ts'
import {
  fastPort,
  runtimeServerOptions,
  runtimeStoreOptions,
  serverOptions,
} from './broker-options.ts'
import { type RaftPorts, type RaftPortsDeps, raftPorts } from './broker-raft.ts'
import { Recorder } from './broker-recorder.ts'
import { enforceRevocations } from './broker-revocations.ts'
import { type BrokerServices, storeServices } from './broker-services.ts'
import { BrokerShutdown } from './broker-shutdown.ts'
import { proxyConnectionHandler } from './clients/proxy-connection.ts'
import { bindFailure } from './config/bind-failure.ts'
import type { BrokerConfig } from './config/broker-config.ts'
import { checkRole } from './config/start-refusals.ts'
import { MasterAdmission } from './name-servers/master-admission.ts'
import type { BrokerAddresses } from './name-servers/registration.ts'
import { refuseMisdirected } from './peers/addressee.ts'
import { replicationHost } from './peers/replication-host.ts'
import { FileSizeFollower } from './replication/file-size-follower.ts'
import { observeSlaves, startReplication } from './replication/ha-services.ts'
import {
  forRole,
  forStandby,
  forSwitching,
  forUnadmitted,
  install,
} from './replication/master-only.ts'
import type { Shortening } from './replication/shortening/plan-shortening.ts'
import { shortenLog } from './replication/shortening/shorten-log.ts'

/** The ports that a started broker listens on. */
export interface BrokerPorts {
  readonly port: number
  /** For clients that avoid the main port, where pulls are served (vipChannelEnabled), and for slaves. */
  readonly fastPort: number
  /** The port from which slaves copy the log; 0 on a slave and in a Raft group, which do not listen for slaves. */
  readonly haPort: number
}

/** Grace period for requests in flight when a broker stops itself in order to truncate its log. */
const TRUNCATE_GRACE_MS = 2000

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
  private readonly events: EventLog
  private recorder: Recorder | null = null
  private open: BrokerServices | null = null
  private readonly servers: RemotingServer[] = []
  /** Shared by both ports, so that the connections of both count towards one memory limit. */
  private readonly peerMemory = new PeerMemory()
  private readonly unsupported: UnsupportedCodes
  private timer: Timer | null = null
  private fileSizes: FileSizeFollower | null = null
  /** Null unless the broker belongs to a Raft group. */
  private raft: RaftPorts | null = null
  /** Null unless the broker is a master outside a Raft group. */
  private admission: MasterAdmission | null = null
  /** Null until the store is open. */
  private shutdown: BrokerShutdown | null = null
  private isRestarting = false
  private leaving: Promise<void> | null = null
  private stopping: Promise<void> | null = null
  /** The fast port in use; null until the broker listens there. */
  private openFastPort: number | null = null
  private readonly failureListeners: ((error: ApogeeError) => void)[] = []
  private readonly restartListeners: (() => void)[] = []

  /** Throws BROKER_ROLE_UNSUPPORTED, BROKER_FEATURE_UNSUPPORTED, BROKER_ROLE_INVALID, and the codes of checkRehearsal. */
  constructor(config: BrokerConfig, deps: BrokerDeps) {
    checkRole(config, deps.env.disk)
    this.config = config
    this.events = new EventLog(deps)
    this.deps = { ...deps, log: this.events.log }
    this.unsupported = new UnsupportedCodes(deps.log)
    this.memory = memoryServices(config, this.deps)
    this.registry.screen = (fields) => refuseMisdirected(fields, this.memory)
    this.registry.guard = this.memory.access && new RequestGuard(this.memory.access)
  }

  /** Null while access control is off. */
  get access(): AccessControl | null {
    return this.memory.access
  }

  /** Its port is known once `start` has been called. */
  get advertised(): AdvertisedAddress {
    return this.memory.advertised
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
   * and has truncated, emptied or repaired its log, or is ready to take a slave's longer one. The listener must start a new
   * broker with the same configuration and ports. Without a listener this counts as a failure (HA_RESTART_NEEDED), like a
   * log that could not be truncated (HA_LOG_NOT_CUT).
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
      const port = early || asked
      this.advertised.listensOn(port)
      const services = await this.openServices(asked)
      const { ha, role, site, store } = services
      if (services.startTruncation !== null) {
        this.restart(services.startTruncation)
        return { port, fastPort: 0, haPort: 0 }
      }
      if (site.exists) await site.start()
      const haPort = ha.raft ? 0 : await startReplication(ha, this.config, store.replication)
      site.source.share(haPort)
      const { env, keepConfig, log, machine = {} } = this.deps
      const handlerDeps = { env, log, machine, fastPort: () => this.openFastPort, keepConfig }
      enforceRevocations(services, env.clock)
      const handlers = allHandlers(services, handlerDeps)
      const proxying = { config: this.config, env, role, server: () => this.servers[0]! }
      handlers.push(this.events.handler, this.recorder!.handler, proxyConnectionHandler(proxying))
      const isMaster = ha.raft === null && this.config.values.brokerRole !== 'SLAVE'
      const first = isMaster
        ? forUnadmitted(handlers, this.config, null)
        : (services.siteFile.isStandby ? forStandby : forRole)(handlers, this.config)
      this.registry.add(...first)
      if (early === 0) await this.listen(asked, this.registry)
      const mainPortOnly = handlers.filter((one) => one.mainPortOnly).map(({ code }) => code)
      const fastRegistry = this.registry.without(mainPortOnly)
      const registries = [this.registry, fastRegistry]
      this.openFastPort = await this.listen(
        this.deps.fastPort ?? fastPort(port, asked),
        fastRegistry,
      ).catch(bindFailure('the VIP channel'))
      const addresses = this.advertised.registered(haPort || this.config.values.haListenPort)
      this.run(services)
      if (isMaster) await this.admit(services, addresses, handlers, registries)
      else if (ha.raft === null) services.outer.start(addresses)
      else await this.joinRaftGroup({ services, member: ha, handlers, registries, addresses, log })
      site.started()
      return { port, fastPort: this.openFastPort, haPort }
    } catch (error) {
      await this.stopAndLog(0)
      throw error
    }
  }

  /**
   * Sends clients to other brokers while this one goes on serving. The NameServers first hear that no topic is writable
   * here, so that producers leave. Once no send arrives any more, after drainLingerMillis at most, the broker unregisters,
   * so that consumers leave too. Resolves when each NameServer has answered or its time is up.
   */
  leave(): Promise<void> {
    if (this.leaving === null) {
      this.admission?.stop()
      this.leaving = this.shutdown?.leave() ?? Promise.resolve()
    }
    return this.leaving
  }

  /**
   * Prepares the stop of a Raft leader whose clients keep their route: leaves, and forwards their requests until they have
   * moved, for dLegerStopForwardMillis at most. `stop` ends the wait. Returns null when there is no such client.
   */
  handOver(): Promise<void> | null {
    const moved = this.shutdown?.handOver() ?? null
    if (moved !== null) void this.leave()
    return moved
  }

  /**
   * Leaves as `leave` does, and goes on serving clients that have not heard of it yet, for drainLingerMillis at most. Then
   * answers the requests in flight, writes offsets and progress, and closes the store. Everything except the writes happens
   * within `graceMs`. Resolves when all data is on disk; rejects with BROKER_STOP_INCOMPLETE when the broker is closed but
   * something could not be written.
   */
  stop(graceMs: number): Promise<void> {
    this.stopping ??= this.shutDown(graceMs).finally((): unknown => this.recorder?.stop())
    return this.stopping
  }

  /** Reads the metrics that need the disk (ages of messages), which `metrics` cannot do; call it before a scrape. */
  async refreshMetrics(): Promise<void> {
    await this.open?.metrics.refresh()
  }

  /** The current metrics of the broker; none before it has started. */
  *metrics(): Generator<MetricSample> {
    const isServing =
      (this.leaving ?? this.stopping) === null && this.raft?.roles.isServing !== false
    if (this.open !== null) yield* this.open.metrics.collect(isServing)
  }

  private async openServices(asked: number): Promise<BrokerServices> {
    const services = await storeServices(this.memory, {
      ...this.deps,
      restart: this.restart,
      failed: (err) => {
        this.deps.log.error(
          { event: 'raft_failed', code: err.code, err },
          'The Raft node of this broker failed; the broker no longer acknowledges writes and must be restarted',
        )
        this.failed(err)
      },
      answer: (registry) => this.answerEarly(asked, registry),
    })
    this.open = services
    this.recorder = new Recorder(services, this.deps.env.clock, this.events)
    if (this.deps.keepsHistory) this.recorder.start()
    followAdvertised(services, this.deps.log)
    this.shutdown = new BrokerShutdown(services, {
      clock: this.deps.env.clock,
      registry: this.registry,
      servers: this.servers,
      log: this.deps.log,
      raft: () => this.raft,
    })
    return services
  }

  private async listen(port: number, registry: HandlerRegistry, isEarly = false): Promise<number> {
    const server = this.newServer(port, registry, {}, isEarly)
    const realPort = await server.start()
    this.servers.push(server)
    return realPort
  }

  private newServer(
    port: number,
    registry: HandlerRegistry,
    more: Partial<RemotingServerOptions>,
    isEarly = false,
  ): RemotingServer {
    const { env, log, tls } = this.deps
    const observe = this.memory.requests
    const options = { ...serverOptions(this.config.values, port), ...(tls ? { tls } : {}), ...more }
    return new RemotingServer(options, {
      env,
      registry,
      log,
      observe,
      memory: this.peerMemory,
      // An early server refuses codes that the broker will serve.
      unsupported: isEarly ? undefined : this.unsupported,
    })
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
    registry.guard = this.registry.guard
    registry.screen = this.registry.screen
    await this.listen(port, registry, true)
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
    const { writes } = services.site
    writes.onChange = () => {
      if (isServing)
        install(registries, writes.isStopped ? forSwitching(handlers, this.config) : handlers)
    }
    const serve = (): void => {
      isServing = true
      services.masterServices.start()
      writes.onChange()
    }
    const fenceMaster = (by: string): void => {
      install(registries, forUnadmitted(handlers, this.config, by))
      if (isServing) services.masterServices.stepDown()
      isServing = false
    }
    const restart = (): boolean => {
      if (this.restartListeners.length === 0) return false
      this.restart()
      return true
    }
    const deps = { ...services, env, log, addresses, serve, fenceMaster, restart }
    services.missingLog.whenReturned(() => env.clock.soon(restart))
    this.admission = new MasterAdmission(this.config, deps)
    return this.admission.start()
  }

  /** Starts the Raft node. From then on, the broker's handlers follow its role in the group. */
  private async joinRaftGroup(
    deps: Omit<RaftPortsDeps, 'newServer' | 'registry' | 'server'>,
  ): Promise<void> {
    const { registry, servers } = this
    const newServer: RaftPortsDeps['newServer'] = (port, options) => {
      const server = this.newServer(port, registry, options)
      servers.push(server)
      return server
    }
    this.raft = raftPorts({ ...deps, newServer, registry, server: servers[0]! }, this.deps)
    await this.raft.clientPort?.start()
    await deps.member.node.start()
  }

  private run(services: BrokerServices): void {
    services.client.otherHost = (address) => replicationHost(services, address)
    services.store.onFailure((err) => {
      this.deps.log.error(
        { event: 'store_failed', code: err.code, err },
        'The store could not write or sync the commit log; the broker no longer acknowledges writes and must be restarted',
      )
      this.failed(err)
    })
    this.config.onChange((keys) => {
      Object.assign(services.store.options, runtimeStoreOptions(this.config))
      for (const server of this.servers) server.update(runtimeServerOptions(this.config.values))
      // NameServers get the permission with the topics: register again.
      if (keys.includes('brokerPermission')) services.topics.touch()
    })
    services.stats.start()
    services.slave?.start()
    const { advertised, client, ha, store } = services
    this.fileSizes = new FileSizeFollower(this.config, {
      advertised,
      client,
      clock: this.deps.env.clock,
      ha,
      replication: store.replication,
      restart: this.restart,
    })
    this.fileSizes.start()
    // A Raft member that has just started is a slave, too.
    if (this.deps.watchesDisk && ha.slave !== null) services.diskWatch.start()
    this.housekeep(services)
  }

  private failed(error: ApogeeError): void {
    for (const listener of this.failureListeners) listener(error)
  }

  private readonly restart = (shortening?: Shortening): void => {
    // A broker that is already stopping repairs nothing: its next start finds the divergence again.
    if (this.stopping === null && !this.isRestarting) void this.restartInPlace(shortening)
  }

  private async restartInPlace(shortening: Shortening | undefined): Promise<void> {
    const services = this.open!
    const { copies, site, siteFile, store } = services
    const isRaft = this.config.values.enableDLegerCommitLog
    this.isRestarting = true
    const mayBeDamage = shortening?.cause === 'diverged' && !isRaft && !siteFile.isStandby
    const isRepaired = mayBeDamage && (await copies.agreesAfterRepair(store, shortening.at))
    if (this.stopping !== null) return
    // A master must not take another send, which would make its log differ from the slave's.
    const isMaster = !isRaft && this.config.values.brokerRole !== 'SLAVE'
    const hasNoClients = siteFile.isStandby || site.writes.isStopped
    const stop = (): Promise<void> =>
      this.stopAndLog(isMaster || hasNoClients ? 0 : TRUNCATE_GRACE_MS)
    const { env, log } = this.deps
    try {
      if (shortening === undefined || isRepaired) await stop()
      else await shortenLog(shortening, { ...services, env, log, stop })
    } catch (error) {
      const err = error as ApogeeError
      this.deps.log.error(
        { event: 'log_truncation_failed', code: err.code, err },
        'The diverged part of the commit log could not be truncated; the broker has stopped',
      )
      this.failed(err)
      return
    }
    if (this.restartListeners.length > 0) {
      for (const listener of this.restartListeners) listener()
      return
    }
    const message =
      'the commit log must be reconciled with that of a replica: start the broker again'
    const err = new ApogeeError('HA_RESTART_NEEDED', message)
    this.deps.log.error(
      { event: 'restart_needed', code: err.code, err },
      'The broker has stopped to reconcile its commit log with a replica, and must be started again',
    )
    this.failed(err)
  }

  private stopAndLog(graceMs: number): Promise<void> {
    return this.stop(graceMs).catch((err: unknown) => {
      this.deps.log.error(
        { event: 'broker_stop_failed', err },
        'The broker could not flush all data during shutdown; the store will be recovered at the next start',
      )
    })
  }

  private housekeep(services: BrokerServices): void {
    this.timer = this.deps.env.clock.after(HOUSEKEEPING_MS, () => {
      runInSlices(this.deps.env.clock, scanClients(services), () => {})
      services.expiry.ages.detectStep()
      observeSlaves(services)
      this.housekeep(services)
    })
  }

  private async shutDown(graceMs: number): Promise<void> {
    this.open?.diskWatch.stop()
    this.timer?.cancel()
    this.fileSizes?.stop()
    this.admission?.stop()
    if (this.shutdown !== null) await this.shutdown.stop(graceMs)
    else await Promise.all(this.servers.map((server) => server.stop(0)))
  }
}

function* scanClients(services: BrokerServices): Steps {
  yield* services.consumers.removeExpired()
  yield* services.consumers.reportDuplicates()
  yield* services.producers.removeExpired()
  yield* services.recentProducers.removeExpired()
  yield* services.subscriptions.removeExpired()
  yield* services.locks.removeExpired()
  yield* services.silentFailures.removeExpired()
}
