import { ApogeeError, type Logger, type Steps, weigh } from '@apogee/base'
import {
  discardSocket,
  type Env,
  type Listener,
  type ListenOptions,
  runInSlices,
  type Socket,
} from '@apogee/env'
import { LanguageCode, SerializeType } from '@apogee/protocol'
import { type Connection, Pause } from './connection/connection.ts'
import type { PeerMemory } from './connection/peer-memory.ts'
import { RemotingError } from './connection/requests-in-flight.ts'
import { ConnectionCounts, type ConnectionRefusal } from './connection-counts.ts'
import { ConnectionLoop } from './connection-loop.ts'
import { hostAndPort } from './host-address.ts'
import { type RemotingServerOptions, remotingServerDefaults } from './options.ts'
import { RefusedConnections } from './refused-connections.ts'
import type { RequestObserver } from './requests/dispatcher.ts'
import type { HandlerRegistry } from './requests/handler.ts'
import type { UnsupportedCodes } from './requests/unsupported-codes.ts'
import { SilentConnections } from './silent-connections.ts'

/** Interval at which a stopping server looks for connections that can be closed. */
const STOP_POLL_MS = 5
/** How long a stopping server waits for a peer to close its side, once the kernel has all output. */
const PEER_CLOSE_MS = 1000
const CLOSE_STEPS = 8

interface RemotingServerDeps {
  env: Pick<Env, 'clock' | 'net'>
  registry: HandlerRegistry
  log: Logger
  observe?: RequestObserver
  /** Servers with the same `PeerMemory` share one bound on the memory that peers hold. By default each has its own. */
  memory?: PeerMemory
  /** Logs the codes that `registry` has no handler for. Without it, they are only refused. */
  unsupported?: UnsupportedCodes | undefined
}

/** Accepts connections on one port and serves the handlers of a registry on them (Java: NettyRemotingServer). */
export class RemotingServer {
  /** Called with each new connection, before its first frame. */
  onAccepted: (connection: Connection) => void = () => {}
  private readonly options: RemotingServerOptions
  private readonly deps: RemotingServerDeps
  private readonly loop: ConnectionLoop
  private readonly counts = new ConnectionCounts()
  /** The address under which a relayed connection is counted. */
  private readonly attributed = new WeakMap<Connection, string>()
  private readonly silent = new SilentConnections()
  /** Connections that are no longer counted, although their sockets may not have closed yet. */
  private readonly displaced = new WeakSet<Connection>()
  private refusals: RefusedConnections | null = null
  private listener: Listener | null = null
  /** During a stop: since when a closed connection has had no pending output. */
  private readonly flushedMs = new WeakMap<Connection, number>()
  private stopping: Promise<void> | null = null
  private allGone: (() => void) | null = null
  private refusedCount = 0

  constructor(
    options: Partial<RemotingServerOptions> & { host: string; port: number },
    deps: RemotingServerDeps,
  ) {
    this.options = { ...remotingServerDefaults, ...options }
    this.deps = deps
    this.loop = new ConnectionLoop(
      this.options,
      {
        pausesPeers: true,
        serializeType: SerializeType.JSON,
        language: LanguageCode.JAVA,
        firstFrameMs: Number.POSITIVE_INFINITY,
        connectTimeoutMs: Number.POSITIVE_INFINITY,
      },
      deps,
    )
    this.loop.onGone = (connection) => this.gone(connection)
  }

  /** Changes options of a running server; they take effect at once. Host, port and TLS cannot change. */
  update(options: Partial<Omit<RemotingServerOptions, 'host' | 'port' | 'tls'>>): void {
    Object.assign(this.options, options)
    this.loop.limitsChanged()
  }

  get connections(): ReadonlySet<Connection> {
    return this.loop.connections
  }

  /** Number of connections refused because of connectionsMax or connectionsPerAddressMax, or during the stop. */
  get refused(): number {
    return this.refusedCount
  }

  /** Number of connections closed so far, by reason: peer_closed, socket_error, idle, frame_malformed, output_stalled, … */
  get closings(): ReadonlyMap<string, number> {
    return this.loop.closings
  }

  /** Starts to listen. Resolves to the real port; rejects with REMOTING_BIND_FAILED. */
  start(): Promise<number> {
    const { host, keepAliveMs, port, proxyHeader, tls } = this.options
    const options: ListenOptions = tls === undefined ? { host, port } : { host, port, tls }
    if (keepAliveMs !== undefined) options.keepAliveMs = keepAliveMs
    if (proxyHeader !== undefined) options.proxyHeader = proxyHeader
    return new Promise((resolve, reject) => {
      const accept = (socket: Socket): void => this.accept(socket)
      this.listener = this.deps.env.net.listen(options, accept, (error, realPort) => {
        if (error === null) {
          resolve(realPort)
          return
        }
        const text = `cannot listen on ${hostAndPort(host, port)}: ${error.message}`
        reject(new ApogeeError(RemotingError.BIND_FAILED, text, { cause: error }))
      })
    })
  }

  /** Stops accepting until the next `start`. Open connections are still served. */
  closeListener(): void {
    this.listener?.close()
    this.listener = null
  }

  /** Makes a connection that of the client for which its peer relays. False: that client has too many connections. */
  attribute(connection: Connection, { host, port }: { host: string; port: number }): boolean {
    const limits = { ...this.options, connectionsMax: Number.POSITIVE_INFINITY }
    if (this.counts.add(host, limits) !== null) return false
    this.counts.delete(connection.socket.remoteAddress)
    this.attributed.set(connection, host)
    connection.setRemote(host, port)
    connection.isIndirect = true
    connection.isRelayed = true
    return true
  }

  /**
   * Stops accepting and reading. Connections are closed when their requests are answered, and all others after `graceMs`.
   * The caller must answer held long polls before: they do not count as requests in progress.
   */
  stop(graceMs: number): Promise<void> {
    this.stopping ??= this.drain(graceMs)
    return this.stopping
  }

  private async drain(graceMs: number): Promise<void> {
    this.closeListener()
    this.refusals?.closeAll()
    const untilMs = this.loop.clock.monotonicMs() + graceMs
    if (this.loop.connections.size === 0) return
    await new Promise<void>((resolve) => {
      this.allGone = resolve
      this.closeIdle(untilMs)
    })
  }

  private closeIdle(untilMs: number): void {
    const { clock, connections } = this.loop
    runInSlices(clock, this.pauseAndClose(clock.monotonicMs() >= untilMs), () => {
      if (connections.size > 0) clock.after(STOP_POLL_MS, () => this.closeIdle(untilMs))
    })
  }

  private *pauseAndClose(isLate: boolean): Steps {
    for (const connection of this.loop.connections) {
      connection.pause(Pause.STOPPING)
      if (isLate) connection.abort('stopped_late')
      else if (!this.loop.busy(connection)) this.closeForStop(connection)
      yield* weigh(CLOSE_STEPS)
    }
  }

  /** A hung peer never closes its side, and must not prolong a restart. */
  private closeForStop(connection: Connection): void {
    connection.close('stopped')
    if (connection.pendingOutput > 0) return
    const nowMs = this.loop.clock.monotonicMs()
    const sinceMs = this.flushedMs.get(connection) ?? nowMs
    this.flushedMs.set(connection, sinceMs)
    if (nowMs - sinceMs >= PEER_CLOSE_MS) connection.abort('stopped')
  }

  /** Takes a connection. Besides the listener of `start`, the owner of a port with several protocols calls this. */
  accept(socket: Socket): void {
    const address = socket.remoteAddress
    const refusal = this.stopping === null ? this.admit(address) : null
    if (this.stopping === null && refusal === null) {
      const connection = this.loop.add(socket, true)
      this.silent.add(connection)
      this.onAccepted(connection)
      return
    }
    this.refusedCount++
    this.loop.log.warn(
      'connection_refused',
      { ...(refusal ?? { reason: 'stopping' }), address },
      'A connection was refused, because a connection limit is reached or the server is stopping',
    )
    if (refusal === null) {
      discardSocket(socket)
      return
    }
    this.refusals ??= new RefusedConnections(this.options.refusalsMax, this.deps.env)
    this.refusals.add(socket, `too many connections: ${refusal.key}=${refusal.limit} is reached`)
  }

  /** Counts a new connection. At a limit, it evicts one that has sent no frame within firstFrameMs. */
  private admit(address: string): ConnectionRefusal | null {
    const openedBeforeMs = this.loop.clock.monotonicMs() - this.options.firstFrameMs
    const refusal = this.counts.add(address, this.options)
    if (refusal === null) return null
    const isOwnLimit = this.counts.of(address) >= this.options.connectionsPerAddressMax
    const oldest = this.silent.take(isOwnLimit ? address : null, openedBeforeMs)
    if (oldest === null) return refusal
    this.loop.log.warn(
      'connection_closed',
      { reason: 'no_first_frame', peer: oldest.remoteAddress },
      'A connection timed out and was closed',
    )
    this.displaced.add(oldest)
    this.counts.delete(oldest.socket.remoteAddress)
    oldest.abort('no_first_frame')
    return this.counts.add(address, this.options)
  }

  private gone(connection: Connection): void {
    this.silent.delete(connection)
    if (!this.displaced.has(connection))
      this.counts.delete(this.attributed.get(connection) ?? connection.socket.remoteAddress)
    if (this.loop.connections.size === 0) this.allGone?.()
  }
}
