import { ApogeeError, type Logger } from '@apogee/base'
import { type ConnectOptions, type Env, isHostName, LOOKUP_TIMEOUT_MS } from '@apogee/env'
import type { ExtFields } from '@apogee/protocol'
import { CLIENT_CLOSED, type Connection, WRONG_PEER } from './connection/connection.ts'
import type { PeerMemory } from './connection/peer-memory.ts'
import { RemotingError, type Response } from './connection/requests-in-flight.ts'
import { ConnectionLoop } from './connection-loop.ts'
import { hostAndPort, isLoopbackHost, parseAddress } from './host-address.ts'
import { Liveness, type MakePing, routePing } from './liveness.ts'
import { type RemotingClientOptions, remotingClientDefaults } from './options.ts'
import type { RequestObserver } from './requests/dispatcher.ts'
import { HandlerRegistry } from './requests/handler.ts'
import type { ServerSigner } from './signer.ts'

/** How long `close` waits for servers to close their side. */
const CLOSE_GRACE_MS = 1_000
/** Addresses whose name for TLS, or whose route, is remembered. */
const ADDRESSES_MAX = 1_024

interface RemotingClientDeps {
  env: Pick<Env, 'clock' | 'net'>
  log: Logger
  /** The handlers for requests that servers send to us. Without a registry, servers get the answer "not supported". */
  registry?: HandlerRegistry
  observe?: RequestObserver
  /** Called with each new connection before anything is sent over it, so that requests of this callback go first. */
  opened?: (connection: Connection) => void
  /** The request with which the option `liveness` pings. By default one that NameServers and brokers both answer. */
  ping?: MakePing
  /** Signs every request whose frame the caller does not write itself. */
  signer?: ServerSigner | null
  /** Counts the memory of the connections towards the bound of a server. */
  memory?: PeerMemory
}

export interface ClientRequest {
  /** RequestCode. */
  code: number
  fields?: ExtFields
  body?: Buffer
}

/**
 * Sends requests to servers by address. Each address has one connection, which is made on first use and made again after it
 * was lost (Java: NettyRemotingClient).
 */
export class RemotingClient {
  /**
   * Returns another host at which the server of an address listens on the same port; null when none is known. That host is
   * tried first. After each failure to connect, the next connection takes the other one of the two routes.
   */
  otherHost: (address: string) => string | null = () => null
  private readonly options: RemotingClientOptions
  private readonly deps: RemotingClientDeps
  private readonly loop: ConnectionLoop
  private readonly byAddress = new Map<string, Connection>()
  /** The host name from which `resolve` has got an address. The server's certificate is checked against that name. */
  private readonly serverNames = new Map<string, string>()
  /** Addresses whose `otherHost` has failed last. */
  private readonly direct = new Set<string>()
  private isClosed = false
  private closing: Promise<void> | null = null
  private allGone: (() => void) | null = null

  constructor(options: Partial<RemotingClientOptions>, deps: RemotingClientDeps) {
    this.options = { ...remotingClientDefaults, ...options }
    this.deps = deps
    const { serializeType, language, version, connectTimeoutMs } = this.options
    const liveness =
      options.liveness && new Liveness(options.liveness, deps.ping ?? routePing, deps.log)
    this.loop = new ConnectionLoop(
      this.options,
      {
        pausesPeers: false,
        serializeType,
        language,
        version,
        firstFrameMs: Number.POSITIVE_INFINITY,
        connectTimeoutMs,
      },
      { ...deps, liveness, registry: deps.registry ?? new HandlerRegistry() },
    )
    this.loop.onGone = () => {
      if (this.loop.connections.size === 0) this.allGone?.()
    }
  }

  get connections(): ReadonlySet<Connection> {
    return this.loop.connections
  }

  /** Returns the connection to this address if it is open or being made, otherwise null. */
  peek(address: string): Connection | null {
    const known = this.byAddress.get(address)
    return known?.open ? known : null
  }

  /**
   * Returns the connection to "host:port", and makes it if need be. Requests may be sent at once: they wait until the
   * connection is made. Throws REMOTING_CONNECT_FAILED for a malformed address, REMOTING_CLOSED after `close`.
   */
  connection(address: string): Connection {
    const known = this.byAddress.get(address)
    if (known?.open) return known
    const connection = this.dial(address, this.options.tls)
    this.byAddress.set(address, connection)
    this.deps.opened?.(connection)
    return connection
  }

  /** Makes a connection that no other caller shares. Throws like `connection`. */
  dial(address: string, tls: RemotingClientOptions['tls']): Connection {
    if (this.isClosed) throw new ApogeeError(RemotingError.CLOSED, 'client is closed')
    const target = parseAddress(address)
    if (target === null) {
      throw new ApogeeError(
        RemotingError.CONNECT_FAILED,
        `the address must be host:port: ${address.slice(0, 80)}`,
      )
    }
    const { connectTimeoutMs } = this.options
    const otherHost = this.otherHost(address) ?? target.host
    const host = this.direct.has(address) ? target.host : otherHost
    const connect: ConnectOptions = { host, port: target.port, timeoutMs: connectTimeoutMs }
    const servername = this.serverNames.get(address)
    if (tls !== undefined) connect.tls = servername === undefined ? tls : { servername, ...tls }
    const connection = this.loop.add(this.deps.env.net.connect(connect), false)
    connection.name = address
    connection.hasOtherRoute = otherHost !== target.host
    if (isHostName(host)) connection.lookupTimeoutMs = LOOKUP_TIMEOUT_MS
    connection.onClose(() => {
      if (this.byAddress.get(address) === connection) this.byAddress.delete(address)
      const hasFailed = !connection.established || connection.closeReason === WRONG_PEER
      if (hasFailed && connection.hasOtherRoute) this.switchRoute(address)
    })
    return connection
  }

  private switchRoute(address: string): void {
    if (this.direct.delete(address)) return
    if (this.direct.size >= ADDRESSES_MAX) this.direct.clear()
    this.direct.add(address)
  }

  /**
   * Finds the servers for which "host:port" stands, and passes an address for each of them to `done`. Calls `done` at
   * once when there is nothing to look up. A server with both kinds of address must count once: IPv4 addresses go before
   * IPv6 addresses, and a name with one of each stays as it is, so that a connection tries both.
   */
  resolve(address: string, done: (error: Error | null, servers: string[]) => void): void {
    const target = parseAddress(address)
    if (target === null || !isHostName(target.host) || isLoopbackHost(target.host)) {
      return done(null, [address])
    }
    this.deps.env.net.lookup(target.host, (error, found) => {
      const ipv4 = found.filter((host) => !host.includes(':'))
      if (ipv4.length === 1 && found.length === 2) return done(null, [address])
      const hosts = ipv4.length > 0 ? ipv4 : found
      const servers = hosts.map((host) => hostAndPort(host, target.port)).sort()
      for (const server of servers) {
        this.serverNames.delete(server)
        this.serverNames.set(server, target.host)
      }
      for (const oldest of this.serverNames.keys()) {
        if (this.serverNames.size <= ADDRESSES_MAX) break
        this.serverNames.delete(oldest)
      }
      done(error, servers)
    })
  }

  /**
   * Replaces each name that stands for several servers with their addresses. Other entries stay as they are, so that a
   * name which does not resolve fails when it is connected to.
   */
  async expand(addresses: readonly string[]): Promise<string[]> {
    const expanded = addresses.map(
      (address) =>
        new Promise<string[]>((done) => {
          this.resolve(address, (_error, servers) => done(servers.length > 1 ? servers : [address]))
        }),
    )
    return [...new Set((await Promise.all(expanded)).flat())]
  }

  /**
   * Sends a request and waits for its response. `timeoutMs` includes the time for connecting. Rejects with
   * REMOTING_CONNECT_FAILED, REMOTING_TIMEOUT, REMOTING_CLOSED, REMOTING_TOO_MANY, REMOTING_RESPONSE_MALFORMED.
   */
  invoke(address: string, request: ClientRequest, timeoutMs: number): Promise<Response> {
    return new Promise((resolve, reject) => {
      const { code, fields = null, body = null } = request
      this.connection(address).request(code, fields, body, timeoutMs, (error, response) => {
        if (error !== null) reject(error)
        else resolve(response!)
      })
    })
  }

  /** Sends a one-way request. Resolves once the connection is made. Rejects like `invoke`, but never times out. */
  oneway(address: string, request: ClientRequest): Promise<void> {
    return new Promise((resolve, reject) => {
      const { code, fields = null, body = null } = request
      const connection = this.connection(address)
      if (!connection.oneway(code, fields, body)) {
        const text = `${address} is reading too slowly: ${connection.pendingOutput} bytes are waiting to be sent`
        reject(new ApogeeError(RemotingError.TOO_MANY, text))
      } else connection.onEstablished((error) => (error === null ? resolve() : reject(error)))
    })
  }

  /** Closes every connection, within CLOSE_GRACE_MS. Requests in flight fail with REMOTING_CLOSED. */
  close(): Promise<void> {
    // Set before the requests in flight fail: a caller that then tries again must not get a new connection.
    this.isClosed = true
    this.closing ??= new Promise((resolve) => {
      if (this.loop.connections.size === 0) {
        resolve()
        return
      }
      this.allGone = resolve
      for (const connection of this.loop.connections) connection.close(CLIENT_CLOSED)
      this.loop.clock.after(CLOSE_GRACE_MS, () => {
        for (const connection of this.loop.connections) connection.abort(CLIENT_CLOSED)
      })
    })
    return this.closing
  }
}
