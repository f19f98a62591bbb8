import {
  AccessControl,
  accessHandlers,
  accessMetrics,
  EventLog,
  RequestGuard,
  UserService,
} from '@apogee/access'
import { isMalformed, type Logger, type Malformed, type MetricSample } from '@apogee/base'
import type { ConnectOptions, Env, Timer, TlsIdentity } from '@apogee/env'
import {
  type AccessFacts,
  encodeHeader,
  NotifyMinBrokerIdChangeRequestHeader,
  RequestCode,
} from '@apogee/protocol'
import {
  type HandlerRegistry,
  idleLimits,
  isLoopbackHost,
  PeerMemory,
  RemotingClient,
  RemotingServer,
  type RemotingServerOptions,
  remotingServerDefaults,
  serverLimits,
  UnsupportedCodes,
} from '@apogee/remoting'
import { ConfigChecksums, ConfigFile } from '@apogee/store'
import type { NamesrvConfig } from './config/namesrv-keys.ts'
import { NamesrvSettings } from './config/namesrv-settings.ts'
import { SettingsFile } from './config/settings-file.ts'
import { namesrvRegistry } from './handlers/registry.ts'
import type { NamesrvServices } from './handlers/services.ts'
import { KvStore } from './kv/kv-store.ts'
import { RequestCounts, routeSamples } from './namesrv-metrics.ts'
import { openRoster } from './roster-file.ts'
import { type MinBrokerIdNotice, RouteDriver } from './route-driver.ts'
import { stemOf, userPathsBeside } from './user-files.ts'

/** Time to connect to a broker that is notified of the new lowest id of its replica set, as in Apache's NameServer. */
const NOTICE_CONNECT_TIMEOUT_MS = 300

/** While the notices of this many changes are being sent, those of further changes are dropped. */
const NOTICES_MAX = 1_000

/** When the first search for silent brokers takes place. The next ones follow every scanNotActiveBrokerInterval. */
const FIRST_SCAN_MS = 5_000

/** A search that is later than this waits for as long once more, so that registrations are read first. */
const SCAN_LATE_MS = 1_000

/**
 * Apache's brokers send only every 30 s and stay registered for 120 s. TCP keep-alive finds within about 15 s that the
 * machine of such a broker has vanished, and leaves a broker alone that is only paused.
 */
const KEEP_ALIVE_MS = 3_000

/** A NameServer without a file of users waits this long for those of a broker. Brokers try to reach it each second. */
const USERS_WAIT_MS = 5_000

interface NameServerDeps {
  env: Env
  log: Logger
  /** See `RemotingServerOptions.tls`. */
  tls?: () => TlsIdentity | null
  /** TLS for the connections to brokers, over which notices are sent. */
  clientTls?: NonNullable<ConnectOptions['tls']>
  /** Saves changes made at runtime, in place of the file of `configStorePath`. Resolves to null, or to why it failed. */
  keepConfig?: (changes: ReadonlyMap<string, string>) => Promise<string | null>
  /** The facts for GET_ACCESS_STATUS that only the process knows. */
  accessFacts?: () => Partial<AccessFacts>
  /** The configured settings that have no effect, which GET_NAMESRV_CONFIG also reports. */
  unsupported?: ReadonlyMap<string, string>
  /** Records events in files beside the KV config. */
  keepsHistory?: boolean
  onMissingRoute?: NamesrvServices['onMissingRoute']
  /** Options of the listener that override the configuration. */
  remoting?: Partial<RemotingServerOptions>
}

/**
 * A NameServer (Java: NamesrvController): brokers register here, and clients ask here which brokers have a topic.
 * NameServers do not know each other. KV config, settings, broker names, users, events and the audit log are on disk.
 * Routes are in memory: brokers repeat them every 30 s.
 */
export class NameServer {
  /** The handlers of all request codes. */
  readonly registry: HandlerRegistry
  /** Null while access control is off. */
  readonly access: AccessControl | null
  private readonly users: UserService | null
  private readonly settings: NamesrvSettings
  private readonly deps: NameServerDeps
  private readonly routes: RouteDriver
  private readonly events: EventLog
  private readonly kv: KvStore
  private readonly settingsFile: SettingsFile
  private readonly server: RemotingServer
  /** The server on externalListenPort; null when there is none. */
  private readonly external: RemotingServer | null
  private readonly client: RemotingClient
  private readonly requests = new RequestCounts()
  /** Undefined for a NameServer that writes no files. */
  private readonly checksums: ConfigChecksums | undefined
  private saveRoster = async (): Promise<boolean> => true
  private startedMs = 0
  private scan: Timer | null = null
  private stopping: Promise<void> | null = null
  private noticesUnderWay = 0

  /** Throws CONFIG_UNKNOWN_KEY or CONFIG_BAD_VALUE. */
  constructor(config: Partial<NamesrvConfig>, deps: NameServerDeps) {
    const { env, log } = deps
    this.deps = deps
    this.events = new EventLog(deps)
    this.settings = new NamesrvSettings(config, deps.unsupported)
    const { values } = this.settings
    this.routes = new RouteDriver(values, {
      clock: env.clock,
      log: this.events.log,
      notify: (notice) => void this.notify(notice),
    })
    const kvOptions = { path: values.kvConfigPath, bytesMax: values.kvConfigBytesMax }
    const stem = stemOf(values.kvConfigPath)
    const checksums =
      stem === '' ? undefined : new ConfigChecksums(`${stem}.checksums`, { ...env, log })
    this.checksums = checksums
    this.kv = new KvStore(kvOptions, { env, log, checksums })
    this.settingsFile = new SettingsFile(values.configStorePath, env)
    const clusterNames = (): string[] => this.clusterNames()
    this.access = values.authenticationEnabled
      ? new AccessControl(values, { clock: env.clock, log, clusterNames })
      : null
    const paths = userPathsBeside(values.kvConfigPath)
    this.users =
      this.access &&
      new UserService(this.access, paths, {
        ...env,
        openFile: (path, options) => new ConfigFile(path, { ...options, checksums }),
      })
    this.registry = namesrvRegistry(this.services())
    this.registry.add(...accessHandlers({ users: this.users, facts: () => this.accessFacts() }))
    this.registry.add(this.events.handler)
    this.registry.guard = this.access && new RequestGuard(this.access)
    const shared = { memory: new PeerMemory(), unsupported: new UnsupportedCodes(log) }
    const { externalListenPort, listenPort } = values
    this.server = this.createServer(listenPort, shared)
    this.external = externalListenPort < 0 ? null : this.createServer(externalListenPort, shared)
    this.settings.onChange = () => {
      this.access?.revocations.check()
      const options = { ...runtimeServerOptions(values), ...deps.remoting }
      this.server.update(options)
      this.external?.update(options)
    }
    const { clientTls } = deps
    const clientOptions = {
      connectTimeoutMs: NOTICE_CONNECT_TIMEOUT_MS,
      ...(clientTls === undefined ? {} : { tls: clientTls }),
    }
    this.client = new RemotingClient(clientOptions, {
      env,
      log,
      signer: this.access?.signer ?? null,
    })
  }

  /** Returns the clusters that are registered. Without any, only the right to all clusters is enough. */
  private clusterNames(): string[] {
    const names = [...this.routes.table.brokers.allClusters().keys()]
    return names.length > 0 ? names : ['']
  }

  private accessFacts(): Partial<AccessFacts> {
    const listensBeyondLoopback = !isLoopbackHost(this.settings.values.bindAddress)
    return { listensBeyondLoopback, ...this.deps.accessFacts?.() }
  }

  private createServer(
    port: number,
    shared: { memory: PeerMemory; unsupported: UnsupportedCodes },
  ): RemotingServer {
    const { env, log, tls, remoting } = this.deps
    const { bindAddress } = this.settings.values
    return new RemotingServer(
      {
        ...runtimeServerOptions(this.settings.values),
        ...(tls === undefined ? {} : { tls }),
        keepAliveMs: KEEP_ALIVE_MS,
        ...remoting,
        host: bindAddress,
        port,
      },
      {
        env,
        registry: this.registry,
        log,
        ...shared,
        observe: this.requests,
      },
    )
  }

  private services(): NamesrvServices {
    return {
      routes: this.routes,
      kv: this.kv,
      settings: this.settings,
      keepSettings: this.deps.keepConfig ?? ((changes) => this.settingsFile.save(changes)),
      saveRoster: () => this.saveRoster(),
      isExternal: (connection) => this.external?.connections.has(connection) === true,
      rejectedTables: () => this.checksums?.kept.rejected ?? [],
      upMs: () => this.deps.env.clock.monotonicMs() - this.startedMs,
      onMissingRoute: this.deps.onMissingRoute,
      clock: this.deps.env.clock,
      log: this.deps.log,
    }
  }

  /** The metrics of the routes, of the requests and of access control. */
  *metrics(): Generator<MetricSample> {
    yield* routeSamples(this.routes.table)
    yield* this.requests.samples()
    yield* this.users?.metrics() ?? accessMetrics(null)
  }

  /** Whether the broker at this address is registered as the master of its broker name. */
  hasMaster(brokerName: string, brokerAddr: string): boolean {
    return this.routes.table.brokers.member(brokerName, brokerAddr)?.brokerId === 0
  }

  get config(): Readonly<NamesrvConfig> {
    return this.settings.values
  }

  /**
   * Changes values of the running server, of the same keys as UPDATE_NAMESRV_CONFIG (318). Applies all of them, or none and
   * returns what is wrong (CONFIG_NOT_RELOADABLE, CONFIG_BAD_VALUE).
   */
  updateConfig(entries: ReadonlyMap<string, string>): Malformed | null {
    const changes = this.settings.check(entries)
    if (isMalformed(changes)) return changes
    this.settings.apply(changes)
    return null
  }

  /**
   * Loads the KV config and listens. Rejects with CONFIG_FILE_DAMAGED (kvConfig.json and its backup
   * are unreadable), USER_FILE_DAMAGED, REMOTING_BIND_FAILED, or a DiskError.
   */
  async start(): Promise<{ port: number }> {
    this.kv.load()
    const { roster } = this.routes.table
    const { kvConfigPath } = this.config
    if (kvConfigPath !== '')
      this.saveRoster = openRoster(roster, kvConfigPath, {
        ...this.deps,
        checksums: this.checksums,
      })
    roster.onChange = () => void this.saveRoster()
    const lacksUsers = this.users?.load() === false
    this.checksums?.open()
    if (!lacksUsers) this.users?.watchSources()
    if (lacksUsers && this.access?.innerUser !== null) this.users?.awaitUsers(USERS_WAIT_MS)
    else await this.users?.save()
    const port = await this.server.start()
    this.settings.values.listenPort = port
    try {
      this.settings.values.externalListenPort = (await this.external?.start()) ?? -1
    } catch (error) {
      await this.stop(0)
      throw error
    }
    const stem = stemOf(this.config.kvConfigPath)
    if (this.deps.keepsHistory && stem !== '') this.events.open('The NameServer', `${stem}.events`)
    this.startedMs = this.deps.env.clock.monotonicMs()
    this.scanAfter(FIRST_SCAN_MS)
    return { port }
  }

  /** Stops accepting, answers requests in flight for up to `graceMs`, then closes. A second call waits for the first. */
  stop(graceMs: number): Promise<void> {
    this.stopping ??= this.shutDown(graceMs)
    return this.stopping
  }

  private async shutDown(graceMs: number): Promise<void> {
    this.scan?.cancel()
    this.routes.stop()
    await Promise.all([this.server.stop(graceMs), this.external?.stop(graceMs)])
    await this.client.close()
    await this.checksums?.verify()
    await this.users?.close()
    await this.kv.settled()
    if (this.routes.table.roster.known.size > 0) await this.saveRoster()
    await this.checksums?.close()
    await this.settingsFile.settled()
    await this.events.close()
  }

  private scanAfter(delayMs: number): void {
    const { clock } = this.deps.env
    const dueMs = clock.monotonicMs() + delayMs
    this.scan = clock.after(delayMs, () => {
      // When this process has stood still, the registrations that came meanwhile are still unread.
      if (clock.monotonicMs() - dueMs > SCAN_LATE_MS) {
        this.scanAfter(SCAN_LATE_MS)
        return
      }
      this.routes.expire()
      this.scanAfter(this.settings.values.scanNotActiveBrokerInterval)
    })
  }

  /** Sends a notice to its brokers. A failure is only logged, because brokers also ask for the members themselves. */
  private async notify(notice: MinBrokerIdNotice): Promise<void> {
    if (this.noticesUnderWay >= NOTICES_MAX) {
      this.deps.log.warn(
        { event: 'min_broker_id_notice_dropped', noticesMax: NOTICES_MAX },
        'Brokers were not notified of a new lowest broker id, because too many notifications are in flight',
      )
      return
    }
    this.noticesUnderWay++
    for (const brokerAddr of notice.to) await this.notifyOne(brokerAddr, notice)
    this.noticesUnderWay--
  }

  private async notifyOne(brokerAddr: string, notice: MinBrokerIdNotice): Promise<void> {
    const { minBrokerId, minBrokerAddr, offlineBrokerAddr, haBrokerAddr } = notice
    const header = { minBrokerId, minBrokerAddr, offlineBrokerAddr, haBrokerAddr }
    const fields = encodeHeader(NotifyMinBrokerIdChangeRequestHeader, header)
    const code = RequestCode.NOTIFY_MIN_BROKER_ID_CHANGE
    try {
      await this.client.oneway(brokerAddr, { code, fields })
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error)
      this.deps.log.warn(
        { event: 'min_broker_id_notice_failed', brokerAddr, reason },
        'A broker could not be notified of a new lowest broker id',
      )
    }
  }
}

/** The options of the listener that follow changes of the configuration at runtime. */
export function runtimeServerOptions(values: NamesrvConfig): Partial<RemotingServerOptions> {
  const { requestWaitMaxMs: waitMs, serverChannelMaxIdleTimeSeconds: idleSeconds } = values
  const lanes = remotingServerDefaults.laneAgeLimitMs
  const heartbeat = Math.max(lanes.heartbeat, waitMs)
  const laneAgeLimitMs = { ...lanes, heartbeat, route: waitMs, admin: waitMs }
  return { ...serverLimits(values), ...idleLimits(idleSeconds * 1_000), laneAgeLimitMs }
}
