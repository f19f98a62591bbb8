import type { AccessControl } from '@apogee/access'
import { ApogeeError, type Logger } from '@apogee/base'
import {
  Broker,
  type BrokerConfig,
  type BrokerConfigValues,
  type BrokerPorts,
  configKey,
} from '@apogee/broker'
import type { Env } from '@apogee/env'
import type { NameServer } from '@apogee/namesrv'
import type { AclFiles } from '../acl/acl-files.ts'
import { NameServerPoller } from '../address-server/name-server-poller.ts'
import { BrokerConfWriter, DRY_RUN } from '../config/broker-conf-writer.ts'
import {
  type BrokerSettings,
  type BrokerSources,
  brokerSettings,
  firstAddress,
} from '../config/broker-settings.ts'
import { usableMemoryBytes } from '../config/place-defaults.ts'
import { ConfigReload } from '../config/reload.ts'
import { programBuild } from '../own-package.ts'
import { advertisedHost } from './advertised-host.ts'
import { openAclFiles } from './broker-acl.ts'
import { brokerNotReady } from './broker-readiness.ts'
import { checkOpenFiles } from './open-files.ts'
import { fillOwnCredentials, logOwnCredentials } from './own-credentials.ts'
import { withReplicationAddress } from './replication-address.ts'
import type { Part, PartDeps } from './server-process.ts'
import type { Shutdown } from './shutdown.ts'

/** How long a start waits for the first answer of a NameServer before it says that it serves. */
const REGISTERED_MS = 500
const POLL_MS = 3
const ALIVE_MS = 3_600_000
const LARGE_LOG_BYTES = 32 * 1024 * 1024
const ANYWHERE = '0.0.0.0'

export interface BrokerPartDeps extends PartDeps {
  shutdown: Shutdown
  /** Called when the store has failed, after which the broker must end. */
  failed: () => void
  /** The NameServer of the same process, whose access control follows that of the broker. */
  nameServer?: NameServer
}

/** A broker of this process. */
export interface BrokerPart extends Part {
  /** The configuration as it is now. */
  readonly values: BrokerConfigValues
  readonly advertised: Broker['advertised']
  readonly access: AccessControl | null
  readonly nameservers: readonly string[]
}

/**
 * Starts a broker. Settings that are changed at runtime are written to the file of `sources`, and SIGHUP reads this
 * file again. Rejects with the codes of Broker.start (STORE_LOCKED, STORE_CORRUPT, REMOTING_BIND_FAILED, …), and with
 * RAFT_BIND_FAILED when the port in dLegerPeers cannot be opened.
 */
export async function startBroker(
  settings: BrokerSettings,
  sources: BrokerSources,
  deps: BrokerPartDeps,
): Promise<BrokerPart> {
  const { shutdown } = deps
  const { values } = settings.config
  const isWritten = sources.path !== undefined || values.authenticationEnabled
  const file = isWritten ? new BrokerConfWriter(sources.path, settings, deps) : null
  const acl = await openAclFiles(values, sources, deps.log)
  logListening(settings, deps.log)
  if (fillOwnCredentials(values)) logOwnCredentials(deps.log, deps.nameServer !== undefined)
  checkOpenFiles(values.connectionsMax, deps.log)
  const hostAddress = await advertisedHost(values.brokerIP1, firstAddress(), deps.log)
  const net = await withReplicationAddress(values, deps.env.net, deps.log)
  const env = { ...deps.env, net }
  const running = new RunningBroker(settings.config, file, hostAddress, { ...deps, env, acl })
  const poller = await pollAddressServer(running, deps)
  const ports = await running.start().catch((error: unknown) => {
    poller?.stop()
    throw withCode(error)
  })
  shutdown.onReload(reloader(() => running.broker.config, settings.entries, sources, deps))
  shutdown.onReload(() => acl?.reload())
  await waitForRegistration(running, shutdown)
  return {
    get values() {
      return running.broker.config.values
    },
    get advertised() {
      return running.broker.advertised
    },
    get access() {
      return running.broker.access
    },
    get nameservers() {
      return running.broker.config.nameServers
    },
    name: `broker ${values.brokerName}`,
    addresses: brokerAddresses(running.broker),
    startLine: startLine(running.broker),
    host: values.bindAddress,
    ports: { broker: ports.port, fast: ports.fastPort, ...haPort(ports) },
    store: values.storePathRootDir,
    notReady: () => running.notReady(),
    refreshMetrics: () => running.broker.refreshMetrics(),
    metrics: () => running.broker.metrics(),
    isIdle: () => [...(running.broker.services?.requests.latencies() ?? [])].length === 0,
    leave: () => void running.broker.leave(),
    handOver: () => running.broker.handOver(),
    stop: async (graceMs) => {
      poller?.stop()
      await running.stop(graceMs)
      await file?.settled()
    },
  }
}

/** Waits for the first request, because a starting broker asks the NameServers for its replicas, rivals and users. */
async function pollAddressServer(
  running: RunningBroker,
  { env: { clock }, log }: PartDeps,
): Promise<NameServerPoller | null> {
  const { addressServer: url, values } = running.broker.config
  if (url === null) return null
  const poller = new NameServerPoller(url, { clock, log }, values.fetchNamesrvAddrInterval)
  poller.onChange = (addresses) => running.broker.config.setFetchedNameServers(addresses)
  poller.isUsable = (addresses) => running.broker.services?.outer.isRegisteredAt(addresses) === true
  await poller.start()
  return poller
}

function startLine({ advertised, config: { values } }: Broker): string {
  const nameServers = values.namesrvAddr === '' ? '' : ` and name server is ${values.namesrvAddr}`
  return `The broker[${values.brokerName}, ${advertised.brokerAddr}] boot success. serializeType=JSON${nameServers}`
}

function brokerAddresses({ advertised, config }: Broker): Part['addresses'] {
  const { externalAddress } = config.values
  const external =
    externalAddress === '' ? [] : [{ what: 'brokerExternal', address: externalAddress }]
  return [{ what: 'broker', address: advertised.brokerAddr }, ...external]
}

function logListening({ config: { values }, entries }: BrokerSettings, log: Logger): void {
  if (values.bindAddress !== ANYWHERE || entries.has('bindAddress')) return
  log.info(
    { event: 'listens_everywhere', brokerIP1: values.brokerIP1 },
    'The broker listens on all addresses, because bindAddress is not set and it advertises a non-loopback address',
  )
}

/** Gives the error of a Raft group's port a code: it comes as the system has made it. */
export function withCode(error: unknown): unknown {
  const { message, syscall } = error as NodeJS.ErrnoException
  if (syscall !== 'listen') return error
  const text = `the port in dLegerPeers cannot be opened: ${message}`
  return new ApogeeError('RAFT_BIND_FAILED', text, { cause: error })
}

/** The replication port; a slave has none. */
function haPort({ haPort: port }: BrokerPorts): { ha?: number } {
  return port === 0 ? {} : { ha: port }
}

/**
 * The broker of this process. When its log was cut, a new Broker with the same configuration and ports replaces the old
 * one.
 */
class RunningBroker {
  broker: Broker
  private readonly file: BrokerConfWriter | null
  private hostAddress: string | undefined
  private readonly deps: BrokerPartDeps & { acl: AclFiles | null }
  private starting: Promise<BrokerPorts> | null = null
  /** Keeps the process alive during a restart in place, when no port is open and the broker may wait only for timers. */
  private alive: NodeJS.Timeout | undefined

  constructor(
    config: BrokerConfig,
    file: BrokerConfWriter | null,
    hostAddress: string | undefined,
    deps: RunningBroker['deps'],
  ) {
    this.file = file
    this.hostAddress = hostAddress
    this.deps = deps
    this.broker = this.make(config)
    const { acl, env, nameServer } = deps
    if (nameServer?.access) acl?.serve('namesrv', nameServer.access)
    acl?.watch(env.clock)
  }

  start(): Promise<BrokerPorts> {
    const { env, whileBlocked } = this.deps
    const { broker } = this
    this.starting = hasLargeLog(env, broker.config.values.storePathCommitLog)
      ? whileBlocked('starting', () => broker.start())
      : broker.start()
    return this.starting.then((ports) => {
      if (broker.access !== null) this.deps.acl?.migrate(broker.access)
      this.alive ??= setInterval(() => {}, ALIVE_MS)
      return ports
    })
  }

  async stop(graceMs: number): Promise<void> {
    this.deps.acl?.stop()
    // A broker cannot be stopped while it starts. When its start fails, the caller of `start` reports the error.
    await this.starting?.catch(() => undefined)
    await this.broker.stop(graceMs).finally(() => clearInterval(this.alive))
  }

  /** Returns why the broker does not serve; null when it does. */
  notReady(): string | null {
    return brokerNotReady(this.broker)
  }

  private make(config: BrokerConfig, fastPort?: number): Broker {
    const { file, hostAddress } = this
    const { clientTls, env, failed, log, tls } = this.deps
    const zoneOffsetMs = -new Date().getTimezoneOffset() * 60_000
    const broker = new Broker(config, {
      env,
      log,
      machine: {
        processId: process.pid,
        zoneOffsetMs,
        memoryBytes: usableMemoryBytes(),
        build: programBuild(),
        ...(hostAddress === undefined ? {} : { hostAddress }),
      },
      fastPort,
      hasOwnNameServer: this.deps.nameServer !== undefined,
      keepsHistory: true,
      fitsVolume: true,
      watchesDisk: true,
      accessFacts: () => ({ tls: this.deps.tlsStatus() }),
      ...(tls === undefined ? {} : { tls }),
      ...(clientTls === undefined ? {} : { clientTls }),
      ...(file === null ? {} : { keepConfig: (changes) => file.keep(changes) }),
    })
    if (broker.access !== null) this.deps.acl?.serve('broker', broker.access)
    config.onChange((keys) => {
      if (!keys.includes(DRY_RUN)) return
      this.deps.nameServer?.updateConfig(new Map([[DRY_RUN, String(config.values[DRY_RUN])]]))
    })
    broker.onFailure(failed)
    broker.onRestartNeeded(() => void this.restart())
    return broker
  }

  private async restart(): Promise<void> {
    const { failed, log, shutdown } = this.deps
    if (shutdown.stopping) return
    const { fastPort, port } = await this.starting!
    log.warn(
      { event: 'broker_restart', port },
      'The broker is restarting in-process to reconcile its commit log with a replica',
    )
    // Use the current values and do not read the file again: what was changed at runtime stays, and what needs a
    // restart of the process still waits for it.
    const { values } = this.broker.config
    this.hostAddress = this.broker.advertised.storeHost.address
    // A start that ends with a truncation has not opened its VIP port, and reports 0.
    const keptPort = fastPort !== 0 || values.listenPort === 0 ? fastPort : undefined
    this.broker = this.make(this.broker.config.forRestart(port), keptPort)
    try {
      await this.start()
      log.info({ event: 'broker_restarted', port }, 'The broker restarted in-process')
    } catch (err) {
      log.error(
        { event: 'broker_restart_failed', err },
        'The broker could not restart, so the process exits',
      )
      failed()
    }
  }
}

export function reloader(
  config: () => BrokerConfig,
  entries: BrokerSettings['entries'],
  sources: BrokerSources,
  { log }: BrokerPartDeps,
): () => void {
  const target = {
    name: 'broker',
    read: () => {
      const fresh = brokerSettings(sources)
      return { ...fresh, values: fresh.config.dump() }
    },
    isReloadable: (key: string) => configKey(key)?.reloadable === true,
    update: (changes: ReadonlyMap<string, string>) => {
      const [problem] = config().update(changes)
      return problem === undefined ? null : `${problem.key}: ${problem.message}`
    },
  }
  const reload = new ConfigReload(target, entries, log)
  return () => reload.reload()
}

/** Whether the log is so large that its recovery, which blocks the event loop, can outlast a liveness probe. */
function hasLargeLog({ disk }: Env, folder: string): boolean {
  let bytes = 0
  for (const name of disk.list(folder)) {
    bytes += disk.stat(`${folder}/${name}`)?.allocated ?? 0
    if (bytes >= LARGE_LOG_BYTES) return true
  }
  return false
}

/**
 * Waits until the broker serves, for REGISTERED_MS at most. Scripts that wait for `boot success` want to send at once,
 * but no client finds the broker before a NameServer knows it.
 */
async function waitForRegistration(running: RunningBroker, shutdown: Shutdown): Promise<void> {
  const endMs = performance.now() + REGISTERED_MS
  const isAwaited = (): boolean => {
    const { services } = running.broker
    if (services === null) return true
    const { ha, outer } = services
    // A slave whose master has not started yet has nothing to wait for.
    const isLookingForMaster = ha.raft === null && ha.slave?.status.problem === null
    if (isLookingForMaster) return outer.nameServerCount > 0 && outer.registeredCount === 0
    return running.notReady() !== null
  }
  while (isAwaited() && performance.now() < endMs && !shutdown.stopping) {
    await new Promise((resolve) => setTimeout(resolve, POLL_MS))
  }
}
