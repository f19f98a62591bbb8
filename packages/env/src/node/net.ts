import { X509Certificate } from 'node:crypto'
import { createServer, isIP, type Server, Socket as StreamSocket } from 'node:net'
import { type ConnectionOptions, connect as connectTls, type PeerCertificate } from 'node:tls'
import { LimitedLog, type Logger, silentLogger } from '@apogee/base'
import { NetFailure } from '../failures.ts'
import { deliverLent } from '../lent-bytes.ts'
import type { ConnectOptions, Listener, ListenOptions, LookupDone, Net, Socket } from '../ports.ts'
import { type LookupProblem, Resolver } from '../resolver.ts'
import { noteAccept } from './accepts.ts'
import { NodeClock } from './clock.ts'
import { connectByName, querySystem, systemQueriesMax } from './connect-by-name.ts'
import { BalancerConnections, byFirstBytes } from './first-bytes.ts'
import { HandshakeQueue } from './handshake-queue.ts'
import { LentReads } from './lent-reads.ts'
import { NodeSocket, type NodeSocketOptions, plainAddress } from './net-socket.ts'
import type { ProxyHeader } from './proxy-header.ts'
import { guardStandardStreams } from './standard-streams.ts'
import { secureContextOf } from './tls-context.ts'
import { TlsReads } from './tls-reads.ts'
import { type HandshakeDeps, TlsUpgrade } from './tls-upgrade.ts'

export interface NodeNetOptions {
  /** Bytes waiting in a socket at which `write` returns false. Default 1 MiB. */
  highWaterMark?: number
  /**
   * TLS handshakes of accepted sockets that may wait for the CPU. Beyond it, connections of the address with the most
   * are closed with EBUSY. Default 10,000.
   */
  tlsHandshakesMax?: number
  /** Gets warnings about refused and stalled TLS handshakes, at most one of each kind in a second. */
  log?: Pick<Logger, 'warn'>
  /** Time the peer has to close its side after `end`; then the socket is destroyed. Default 10,000. */
  lingerMs?: number
  /** Called when an accept fails, for example because of too many open files. The listener goes on. */
  acceptFailed?: (error: Error) => void
  /** Called for each DNS query that has failed or was slow. */
  onLookupProblem?: (problem: LookupProblem) => void
  /** Asks DNS. Default: the system's resolver. */
  query?: Net['lookup']
}

const TLS_HANDSHAKE_TIMEOUT_MS = 10_000
const CONNECT_TIMEOUT_MS = 3_000
/** All clients connect at once after a restart. The system may allow less: net.core.somaxconn on Linux. */
const BACKLOG = 8192

/** TCP and TLS of this machine. */
export class NodeNet implements Net {
  private readonly socketOptions: NodeSocketOptions
  private readonly handshakes: HandshakeDeps
  private readonly acceptFailed: (error: Error) => void
  private readonly reads = new LentReads()
  private readonly resolver: Resolver

  constructor(options: NodeNetOptions = {}) {
    guardStandardStreams()
    this.socketOptions = {
      highWaterMark: options.highWaterMark ?? 1024 * 1024,
      lingerMs: options.lingerMs ?? 10_000,
    }
    this.handshakes = {
      reads: new TlsReads(),
      queue: new HandshakeQueue(options.tlsHandshakesMax ?? 10_000),
      log: new LimitedLog(options.log ?? silentLogger, () => performance.now()),
    }
    this.acceptFailed = options.acceptFailed ?? (() => {})
    this.resolver = new Resolver({
      clock: new NodeClock(),
      query: options.query ?? querySystem,
      queriesMax: systemQueriesMax(),
      onProblem: options.onLookupProblem,
    })
  }

  lookup(host: string, done: LookupDone): void {
    this.resolver.lookup(host, done)
  }

  listen(
    options: ListenOptions,
    accept: (socket: Socket) => void,
    ready: (error: Error | null, port: number) => void,
  ): Listener {
    const { keepAliveMs: keepAliveInitialDelay = 0 } = options
    const keepAlive = keepAliveInitialDelay > 0
    const server = createServer({ noDelay: true, keepAlive, keepAliveInitialDelay })
    const balancers = options.proxyHeader && new BalancerConnections(options.proxyHeader)
    const listener = new NodeListener(server, balancers)
    const open = this.opener(options, accept)
    server.on('connection', (transport) => {
      noteAccept()
      const address = plainAddress(transport.remoteAddress)
      // A port probe can reset its connection before it is accepted. It then has no address to check or log.
      if (address === '') transport.destroy()
      else if (options.proxyHeader?.isBalancer(address) !== true) open(transport, null)
      else balancers?.add(transport, address, (header) => open(transport, header))
    })
    const failed = (error: Error): void => ready(error, 0)
    server.once('error', failed)
    const { host, port, backlog = BACKLOG } = options
    server.listen({ host, port, backlog, exclusive: true }, () => {
      server.off('error', failed)
      if (listener.closed) {
        server.close()
        ready(new NetFailure('ECANCELED', 'closed before it started listening'), 0)
        return
      }
      server.on('error', this.acceptFailed)
      const address = server.address()
      listener.port = typeof address === 'object' && address !== null ? address.port : 0
      ready(null, listener.port)
    })
    return listener
  }

  connect(options: ConnectOptions): Socket {
    const { host, port, tls, timeoutMs = CONNECT_TIMEOUT_MS } = options
    const target = { host, port, timeoutMs }
    const isName = isIP(host) === 0
    // An invalid key or certificate throws here, in the caller.
    const secure = tls === undefined ? null : tlsOptions(tls, host)
    const stream =
      secure === null
        ? this.reads.create((bytes) => deliverLent(socket.events, bytes))
        : new StreamSocket()
    if (!isName) stream.connect({ host, port })
    stream.setNoDelay(true)
    const socket: NodeSocket = new NodeSocket(stream, this.socketOptions, secure === null)
    let timer = isName ? undefined : limitConnect(socket, target)
    stream.once('close', () => clearTimeout(timer))
    const connected = (): void => {
      clearTimeout(timer)
      if (options.keepAliveMs !== undefined) stream.setKeepAlive(true, options.keepAliveMs)
      socket.readAddresses()
      socket.events.connected?.()
    }
    stream.once('connect', () => {
      if (secure === null) {
        socket.openPlain()
        return connected()
      }
      const encrypted = connectTls({ ...secure, socket: stream }, () => {
        socket.openTls(encrypted, this.handshakes.reads)
        connected()
      })
      socket.attachTls(encrypted)
    })
    // The stream that carries the data is not ready before the lookup and the handshake.
    if (isName || secure !== null) socket.startHandshake()
    if (isName) {
      this.lookup(host, (error, addresses) => {
        if (stream.destroyed) return
        if (error !== null) return socket.destroy(error)
        timer = limitConnect(socket, target)
        connectByName(stream, target, addresses)
      })
    }
    return socket
  }

  /** Returns the function that gives a new connection to the owner of a listener. */
  private opener(
    options: ListenOptions,
    accept: (socket: Socket) => void,
  ): (transport: StreamSocket, header: ProxyHeader | null) => void {
    const { reads } = this
    const { proxyHeader, tls = () => null } = options
    const timeoutMs = options.tlsHandshakeTimeoutMs ?? TLS_HANDSHAKE_TIMEOUT_MS
    const upgrade = new TlsUpgrade(this.handshakes, timeoutMs, options.tlsProtocols)
    return (transport, header) => {
      const socket = new NodeSocket(transport, this.socketOptions, options.tls === undefined)
      if (header !== null) socket.comesFrom(header)
      accept(socket)
      if (options.tls === undefined && proxyHeader === undefined) socket.openPlain(reads)
      else byFirstBytes(transport, socket, { upgrade, tls, reads, proxyHeader })
    }
  }
}

function limitConnect(socket: Socket, { host, port, timeoutMs }: ConnectOptions): NodeJS.Timeout {
  const text = `connecting to ${host}:${port} timed out after ${timeoutMs} ms`
  return setTimeout(() => socket.destroy(new NetFailure('ETIMEDOUT', text)), timeoutMs).unref()
}

class NodeListener implements Listener {
  port = 0
  closed = false
  private readonly server: Server
  private readonly balancers: BalancerConnections | undefined

  constructor(server: Server, balancers: BalancerConnections | undefined) {
    this.server = server
    this.balancers = balancers
  }

  close(done?: () => void): void {
    this.closed = true
    this.balancers?.close()
    // Do not wait for the callback of server.close(): it comes only after every open socket has closed, but the port is
    // free as soon as close() returns.
    if (this.server.listening) this.server.close()
    if (done !== undefined) setImmediate(done)
  }
}

function tlsOptions(tls: NonNullable<ConnectOptions['tls']>, host: string): ConnectionOptions {
  const name = tls.servername ?? host
  const options: ConnectionOptions = { host: name || host, secureContext: secureContextOf(tls) }
  if (tls.rejectUnauthorized !== undefined) options.rejectUnauthorized = tls.rejectUnauthorized
  if (tls.checkServerIdentity) options.checkServerIdentity = tls.checkServerIdentity
  else if (isIP(name) === 6)
    options.checkServerIdentity = (_, peer) => checkIpv6Identity(name, peer)
  // SNI allows neither an address nor a trailing dot (RFC 6066).
  if (isIP(name) === 0) options.servername = name.replace(/\.$/, '')
  return options
}

/** Node.js 24.18 treats an IPv6 address as a host name, and so rejects every certificate. */
function checkIpv6Identity(address: string, { raw }: PeerCertificate): Error | undefined {
  if (new X509Certificate(raw).checkIP(address.split('%')[0]!) !== undefined) return undefined
  const error = new Error(`the certificate's altnames do not list the address ${address}`)
  return Object.assign(error, { code: 'ERR_TLS_CERT_ALTNAME_INVALID' })
}
