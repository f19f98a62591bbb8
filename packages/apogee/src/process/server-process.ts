import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { runInNewContext } from 'node:vm'
import type { AccessControl } from '@apogee/access'
import type { Logger, MetricSample } from '@apogee/base'
import { ApogeeError } from '@apogee/base'
import type { Env } from '@apogee/env'
import { LocalNet } from '@apogee/env/local'
import { nodeEnv } from '@apogee/env/node'
import { ExitCode } from '../cli/exit-codes.ts'
import { addedLabels } from '../config/exporter-settings.ts'
import { formatProblem, isFatal, type PlacedProblem } from '../config/placed-problem.ts'
import { isDropIn, isInContainer } from '../config/sources.ts'
import { logUnusedVariables } from '../config/unused-variables.ts'
import type { ConsoleHost } from '../console/console-host.ts'
import type { AdminHttpSources } from '../http/admin-http.ts'
import { EventLoopLag } from '../metrics/event-loop-lag.ts'
import { sharedRuns } from '../metrics/shared-runs.ts'
import { defaultTls, type TlsPorts } from '../tls/default-tls.ts'
import type { ProcessTls } from '../tls/process-tls.ts'
import type { ConnectTls } from '../tls/tls-net.ts'
import { accessNotice } from './access-notice.ts'
import { announceServer, type ProcessRole } from './banner.ts'
import { recordServer } from './container.ts'
import { type AskedPorts, HttpPorts, type HttpValues } from './http-ports.ts'
import { raiseInliningBudget } from './inlining-budget.ts'
import { lookupLog } from './lookup-log.ts'
import { notifySystemd } from './notify-systemd.ts'
import type { ServerOptions } from './server-options.ts'
import { Shutdown, type Stoppable } from './shutdown.ts'
import { warnOnWindows } from './windows.ts'

/** Ports that the process listens on. They differ from the configured ones where these are 0. */
export interface Ports {
  namesrv?: number
  /** Port of the NameServer for clients outside the network. */
  namesrvExternal?: number
  broker?: number
  fast?: number
  /** Port on which slaves copy the log. */
  ha?: number
  http?: number
  /** Port of metricsExporterType=PROM. */
  metrics?: number
  /** Port for the gRPC clients of RocketMQ 5. */
  grpc?: number
  /** remotingListenPort, which serves remoting and gRPC clients. */
  grpcSecond?: number
}

/** A server that runs in this process. */
export interface Part extends Stoppable {
  addresses: readonly { what: string; address: string }[]
  /** The line that RocketMQ's server prints at its start, for which set-ups wait. */
  startLine?: string
  /** Address that the part listens on, for example `127.0.0.1`. */
  host: string
  ports: Ports
  store: string | null
  /** Null while access control is off. A gRPC port beside a broker has none of its own. */
  readonly access?: AccessControl | null
  /** The NameServers through which a console finds the cluster of this part. */
  readonly nameservers?: readonly string[]
  /** Returns null when the part serves, else the reason why it does not. */
  notReady(): string | null
  /** Reads the metrics that need the disk. It is called before each `metrics`. */
  refreshMetrics?(): Promise<void>
  metrics(): Iterable<MetricSample>
  /** Whether the part has not served any request yet. */
  isIdle(): boolean
  /** Sends clients to other servers, but continues to serve those that stay. */
  leave(): void
}

/** Dependencies of every part. */
export type PartDeps = TlsPorts & {
  log: Logger
  /** Connects to the servers of this process without a socket of the system, and to all others as `env.net` does. */
  localNet: LocalNet
  /** Whether the process is ready, as /readyz reports it. */
  isReady: () => boolean
  /** Runs a task that may block the event loop for long. /livez is answered meanwhile, and /readyz gives `reason`. */
  whileBlocked: <T>(reason: string, task: () => Promise<T>) => Promise<T>
}

type ServerValues = HttpValues & { authenticationEnabled: boolean }

interface Run {
  name: string
  /** The role of the main server comes first. */
  roles: readonly [ProcessRole, ...ProcessRole[]]
  /** The configuration of the main server of the process. */
  values: ServerValues
  /** The keys that were set. */
  entries: ReadonlyMap<string, string>
  /** Whether the process serves HTTP when httpPort is not set. In the image, every process does. */
  hasHttpByDefault?: boolean
  /** Set for a process that serves only the console, with the TLS of its context. */
  cluster?: { clientTls: ConnectTls | null }
}

type CollectGarbage = (options: { type: string; execution: string; flavor: string }) => void

/**
 * How long after the start the process cleans up. Clients that have waited for the start send their first requests
 * before this.
 */
const SETTLE_MS = 2000
const ALIVE_MS = 60_000
/** The default port for HTTP gives way to any free port when it is in use. */
const HTTP_PORT = 8082

/** Does what all server commands have in common: log, signals, TLS, probes, banner and ports file. */
export class ServerProcess {
  readonly log: Logger
  readonly env: Env
  readonly shutdown: Shutdown
  /** Further lines for the banner. */
  readonly notes: { what: string; text: string }[] = []
  private readonly options: ServerOptions
  private readonly parts: Part[] = []
  private starting: Promise<void> | null = null
  private readonly http = new HttpPorts()
  private tls: ProcessTls | null = null
  private tlsPorts: TlsPorts | null = null
  private console: Promise<ConsoleHost> | null = null
  private readonly eventLoop = new EventLoopLag()
  private isStarted = false
  private left = false

  constructor(options: ServerOptions, log: Logger) {
    if (options.portsFile !== undefined) removePortsFile(options.portsFile)
    this.options = options
    this.log = log
    this.env = nodeEnv({ net: { log, onLookupProblem: lookupLog(log) } })
    this.shutdown = new Shutdown(options.shutdownTimeout * 1000, {
      log,
      // Stop the part that was started last first: a broker must leave before the NameServer that its clients ask.
      parts: () => this.parts.toReversed(),
      started: () => this.starting,
    })
    this.shutdown.onLeave(() => {
      this.left = true
      for (const part of this.parts) part.leave()
    })
    this.shutdown.listen()
  }

  /** Logs the problems of a configuration. Ends the process when the configuration cannot be used. */
  report(problems: readonly PlacedProblem[], log: Logger = this.log): void {
    for (const problem of problems) {
      const place = problem.origin?.name
      const fields = { event: 'config_problem', code: problem.code, key: problem.key, place }
      const text = `The configuration has a problem: ${formatProblem(problem)}`
      if (problem.severity === 'error') log.error(fields, text)
      else if (problem.severity === 'warning') log.warn(fields, text)
      else log.debug(fields, text)
    }
    if (!isFatal(problems, this.options.strict)) return
    log.error(
      { event: 'config_invalid' },
      'The server cannot start because its configuration is invalid',
    )
    process.exit(ExitCode.CONFIG)
  }

  /** Makes what every part needs. With `encrypt`, connections to other servers use TLS even without a TLS option. */
  async partDeps(encrypt: boolean): Promise<PartDeps> {
    const { log } = this
    const configured = await this.configuredTls(encrypt)
    const ports = configured ?? defaultTls(this.env, log)
    this.tlsPorts = ports
    if (ports.hasCertificate && ports.tls !== undefined) await this.http.offerTls(ports.tls)
    const localNet = new LocalNet(ports.env)
    // Servers of one process reach each other without a socket, so that they need no certificates for each other.
    const env = { ...ports.env, net: configured === null ? localNet.listening : localNet }
    const whileBlocked: PartDeps['whileBlocked'] = (reason, task) =>
      this.http.whileBlocked(reason, task)
    return { ...ports, env, localNet, log, whileBlocked, isReady: () => this.notReady() === null }
  }

  /** Resolves to null when the process has no TLS option. */
  private async configuredTls(encrypt: boolean): Promise<TlsPorts | null> {
    const { env, log, options } = this
    const { tlsSettings } = await import('../tls/tls-settings.ts')
    const { isConfigured, problems, tls } = tlsSettings(options, process.env)
    this.report(problems)
    if (!encrypt && !isConfigured) return null
    const { ProcessTls: Tls } = await import('../tls/process-tls.ts')
    const processTls = await Tls.load(
      { ...tls, clientEnabled: tls.clientEnabled || encrypt },
      env,
      log,
    )
    this.shutdown.onReload(() => void processTls.reload())
    processTls.onRenewed = () => void this.console?.then((host) => host.renewSetup())
    this.tls = processTls
    return processTls.ports
  }

  /** Adds a part. Parts stop in reverse order, so that the HTTP port answers probes to the end. */
  add(part: Part): void {
    this.parts.push(part)
  }

  /** Opens the HTTP ports, runs `start`, then reports that all parts serve. Rejects with the error of `start`. */
  async run(run: Run, start: () => Promise<void>): Promise<void> {
    // Until something listens, a part that waits for a timer or a file does not keep the process alive.
    const alive = setInterval(() => {}, ALIVE_MS)
    this.starting = this.prepare(run)
      .then(start)
      .finally(() => clearInterval(alive))
    await this.starting
    if (!this.shutdown.stopping) this.serving(run)
  }

  private async prepare(run: Run): Promise<void> {
    const { entries, hasHttpByDefault = false, roles } = run
    const isContained = isInContainer(process.env)
    if (roles[0] !== 'console')
      this.report(await logUnusedVariables(process.env, roles[0], this.log))
    const hasDefaultPort = (hasHttpByDefault || isContained) && !entries.has('httpPort')
    const asked = { http: !hasDefaultPort, metrics: entries.has('metricsPromExporterPort') }
    const values = hasDefaultPort ? withDefaultHttpPort(run) : run.values
    await this.startHttp({ ...run, values }, asked)
    if (!isContained) return
    const { http: port } = this.http.ports
    recordServer(roles, port === undefined ? null : { host: values.httpHost, port }, this.log)
  }

  private serving({ cluster, name, roles }: Run): void {
    this.isStarted = true
    const ports: Ports = Object.assign({}, ...this.parts.map((part) => part.ports), this.http.ports)
    const addresses = [...this.parts.flatMap((part) => part.addresses), ...this.http.addresses]
    const store = this.parts.find((part) => part.store !== null)?.store ?? null
    if (this.http.isOpen) this.eventLoop.start()
    this.http.warnIfTaken(this.log)
    if (cluster === undefined) warnOnWindows(this.log)
    if (this.options.portsFile !== undefined) writePortsFile(this.options.portsFile, ports)
    const access = cluster === undefined ? accessNotice(this.access(), this.parts, this.log) : null
    const startLines = this.parts.flatMap((part) => part.startLine ?? [])
    const started = {
      name,
      addresses,
      store,
      access,
      startLines,
      notes: this.notes,
      readyMs: performance.now(),
    }
    announceServer(started, roles, this.log, this.options.logFormat)
    this.shutdown.serving()
    if (process.env['NOTIFY_SOCKET']) notifySystemd(`${name} has started`, this.log)
    if (ports.broker !== undefined) setImmediate(() => void raiseInliningBudget())
    setTimeout(() => void this.settle(), SETTLE_MS).unref()
  }

  /**
   * Cleans up after the start. Writes the compile cache, so that the next start is faster. When no client has been served
   * yet, also collects garbage, which takes some 50 ms: V8 would otherwise keep the memory that only the start needed, a
   * quarter of the heap.
   */
  private async settle(): Promise<void> {
    // Load it only when it is needed, because that takes some milliseconds.
    const { setFlagsFromString } = await import('node:v8')
    flushCompileCache()
    if (!this.parts.every((part) => part.isIdle())) return
    setFlagsFromString('--expose-gc')
    const collect = runInNewContext('globalThis.gc') as CollectGarbage | undefined
    collect?.({ type: 'major', execution: 'sync', flavor: 'last-resort' })
    // V8 does not use cached code at the next start when it was compiled under other flags.
    setFlagsFromString('--no-expose-gc')
  }

  private async startHttp(run: Run, asked: AskedPorts): Promise<void> {
    const { values } = run
    const { labels } = addedLabels(
      values.metricsExporterType === undefined ? '' : values.metricsLabel,
    )
    const sources: AdminHttpSources = {
      notReady: () => this.notReady(),
      access: values.authenticationEnabled ? () => this.access() : undefined,
      metrics: sharedRuns(() => this.metricsPage(labels)),
      isOnlyConsole: run.cluster !== undefined,
    }
    if (values.consoleMode !== 'OFF') {
      sources.console = async (request, response) => {
        this.console ??= this.consoleHost(run)
        await (await this.console).handle(request, response)
      }
    }
    await this.http.start(values, asked, sources)
    if (!this.http.isOpen) return
    const stop = async (): Promise<void> => {
      await this.http.stop()
      await (await this.console)?.stop()
    }
    this.add({ ...NO_PART, name: 'http', host: values.httpHost, stop })
  }

  /** The first visit loads the console. */
  private async consoleHost({ cluster, values }: Run): Promise<ConsoleHost> {
    const { ConsoleHost: Host } = await import('../console/console-host.ts')
    const { consoleSetup } = await import('./console-setup.ts')
    const { log, parts } = this
    return new Host({
      log,
      voucherFor: (peer) => this.access()?.voucherFor(peer) ?? null,
      setup: () => {
        if (!this.isStarted || this.tlsPorts === null) return null
        const nameservers = parts.findLast((part) => part.nameservers)?.nameservers ?? []
        // Until its address server responds, a console on its own cannot tell whether the cluster requires a login.
        if (cluster !== undefined && nameservers.length === 0) return null
        const ofContext = cluster?.clientTls ? { clientTls: cluster.clientTls } : {}
        return consoleSetup({
          values,
          hasAccessControl: cluster === undefined ? values.authenticationEnabled : null,
          nameservers,
          ownPorts: parts.map(({ host, ports }) => ({ host, ports: Object.values(ports) })),
          tls: { ...ofContext, ...this.tlsPorts },
        })
      },
    })
  }

  /** The broker of `apogee start` starts after its NameServer, and decides from then on. */
  private access(): AccessControl | null {
    return this.parts.findLast((part) => part.access)?.access ?? null
  }

  private notReady(): string | null {
    if (this.shutdown.stopping) return 'stopping'
    if (this.left) return 'leaving'
    if (!this.isStarted) return 'starting'
    for (const part of this.parts) {
      const reason = part.notReady()
      if (reason !== null) return `${part.name}: ${reason}`
    }
    return null
  }

  /** The first scrape loads the catalogue. */
  private async metricsPage(labels: MetricSample['labels']): Promise<Buffer[]> {
    const { processSamples } = await import('../metrics/process-metrics.ts')
    const { prometheusText } = await import('../metrics/prometheus-text.ts')
    for (const part of this.parts) await part.refreshMetrics?.()
    const own = await processSamples({
      isReady: this.notReady() === null,
      eventLoop: this.eventLoop,
      expiriesMs: this.tls?.expiriesMs() ?? new Map(),
    })
    return prometheusText(this.samples(own), this.env.clock, labels)
  }

  private *samples(own: readonly MetricSample[]): Iterable<MetricSample> {
    yield* own
    for (const part of this.parts) yield* part.metrics()
  }
}

/** Apache's servers leave 8082 to their neighbors. So does a drop-in, unless a setting asks for the console. */
function withDefaultHttpPort({ entries, values }: Run): ServerValues {
  const hasConsoleSetting = entries.has('consoleHosts') || entries.has('consoleMode')
  const wantsConsole = hasConsoleSetting && values.consoleMode !== 'OFF'
  if (wantsConsole || !isDropIn(process.env)) return { ...values, httpPort: HTTP_PORT }
  // The image's health check finds this port in the record of the server.
  return { ...values, httpHost: '127.0.0.1', httpPort: 0 }
}

export const NO_PART: Omit<Part, 'name' | 'host' | 'stop'> = {
  addresses: [],
  ports: {},
  store: null,
  notReady: () => null,
  metrics: () => [],
  isIdle: () => true,
  leave: () => {},
}

/**
 * Writes the ports to a file as JSON. The file appears complete or not at all, because scripts wait for it and read it
 * at once. Throws CONFIG_PORTS_FILE.
 */
function writePortsFile(path: string, ports: Ports): void {
  attempt(path, () => {
    const temporary = `${path}.${process.pid}.tmp`
    writeFileSync(temporary, `${JSON.stringify(ports)}\n`)
    renameSync(temporary, path)
  })
}

/**
 * Removes the ports file of an earlier run, so that nobody takes its ports for those of this run. Throws
 * CONFIG_PORTS_FILE.
 */
function removePortsFile(path: string): void {
  attempt(path, () => rmSync(path, { force: true }))
}

function attempt(path: string, task: () => void): void {
  try {
    task()
  } catch (cause) {
    const text = `--ports-file ${path}: ${(cause as Error).message}`
    throw new ApogeeError('CONFIG_PORTS_FILE', text, { cause })
  }
}
