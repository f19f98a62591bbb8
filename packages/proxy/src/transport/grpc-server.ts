import { LimitedLog, type Logger } from '@apogee/base'
import { type Clock, NO_EVENTS, type Socket, type SocketEvents } from '@apogee/env'
import { afterReads, ConnectionCounts, type MemoryUser, PeerMemory } from '@apogee/remoting'
import { type GrpcService, GrpcStatus } from '../grpc-call.ts'
import { withDefaults } from '../options.ts'
import { CountedConnection } from './counted-connection.ts'
import { GrpcMetrics } from './grpc-metrics.ts'
import { GzipQueue } from './gzip-message.ts'
import type { Http2Connection, Http2Host } from './http2/connection.ts'
import { OutputMemory } from './http2/frame-output.ts'
import type { HeaderList } from './http2/header-decoder.ts'
import type { Http2Limits } from './http2/limits.ts'
import { type CallHost, ServerCall } from './server-call.ts'

const MIB = 1024 * 1024

export interface GrpcServerOptions extends Http2Limits {
  /** Largest request or message of a stream. */
  messageBytesMax: number
  /** A call ends when a message is not complete this long after its first bytes. */
  messageMs: number
  /** Memory that all connections may take together. Beyond it, those that hold the most are closed. */
  connectionMemoryMax: number
  /** Open connections; further ones are closed at once. */
  connectionsMax: number
  connectionsPerAddressMax: number
  /** Interval at which deadlines, silent and stalled connections are looked for. */
  tickMs: number
}

const grpcServerDefaults: GrpcServerOptions = {
  // More than the long polls that a client may have (receivesPerClientMax), so that its other calls never wait for these.
  streamsMax: 2048,
  headerBytesMax: 16 * 1024,
  cancelsMax: 2000,
  controlFramesMax: 10_000,
  silentMs: 60_000,
  stalledMs: 120_000,
  messageBytesMax: 16 * MIB,
  messageMs: 120_000,
  connectionMemoryMax: 96 * MIB,
  connectionsMax: 16_000,
  connectionsPerAddressMax: 8000,
  tickMs: 250,
}

interface GrpcServerDeps {
  clock: Clock
  log: Logger
  service: GrpcService
}

/** Time that clients have at the end to close their side. */
const CLOSE_MS = 1000
/** Time that a client has to make its next calls on another connection, after it was asked to. */
const GO_AWAY_MS = 100
/** Part of connectionMemoryMax for the requests of one connection. Beyond it a call is refused, and the others go on. */
const REQUESTS_PART = 2 / 3
/** Connections are closed until the total is down to this part of connectionMemoryMax. */
const RELIEVED_PART = 7 / 8
const STOPS = 'the server is stopping'
/** Reasons for the end of a connection that need no warning. */
const ORDINARY_ENDS: readonly string[] = [
  'peer_closed',
  'socket_error',
  'silent',
  'no_http2',
  STOPS,
]

/** Serves the methods of a GrpcService over HTTP/2. It does not listen itself: `accept` gets each socket. */
export class GrpcServer implements Http2Host, CallHost {
  readonly limits: GrpcServerOptions
  readonly memory: OutputMemory = new OutputMemory()
  readonly metrics: GrpcMetrics = new GrpcMetrics()
  readonly gzip: GzipQueue = new GzipQueue()
  private readonly deps: GrpcServerDeps
  private readonly log: LimitedLog
  private readonly connections = new Set<CountedConnection>()
  private readonly counts = new ConnectionCounts()
  private readonly peerMemory = new PeerMemory()
  /** Read from `limits` at each tick, because the key can change. */
  private memoryUser: MemoryUser
  private readonly flushList: CountedConnection[] = []
  private readonly overCalls: ServerCall[] = []
  private flushComes = false
  private readonly flushTurn: () => void
  private isTicking = false
  private stopping: { resolve: () => void; endMs: number; startedMs: number } | null = null

  constructor(options: Partial<GrpcServerOptions>, deps: GrpcServerDeps) {
    this.limits = withDefaults(grpcServerDefaults, options)
    this.deps = deps
    this.log = new LimitedLog(deps.log, () => deps.clock.monotonicMs())
    this.flushTurn = () => this.flushAll()
    this.memoryUser = this.currentMemoryUser()
    this.peerMemory.join(this.connections)
  }

  get clock(): Clock {
    return this.deps.clock
  }

  get messageBytesMax(): number {
    return this.limits.messageBytesMax
  }

  get connectionCount(): number {
    return this.connections.size
  }

  /** Bytes that are counted for all connections. */
  get heldBytes(): number {
    return this.peerMemory.bytes
  }

  /** Takes a connection, and returns the receiver of its events. */
  accept(socket: Socket): SocketEvents {
    const address = socket.remoteAddress
    const refusal =
      this.stopping === null ? this.counts.add(address, this.limits) : { reason: 'stopping' }
    if (refusal !== null) {
      this.log.warn(
        'grpc_connection_refused',
        { ...refusal, address },
        'A gRPC connection was refused, because a connection limit is reached or the server is stopping',
      )
      socket.destroy()
      return NO_EVENTS
    }
    const connection = new CountedConnection(socket, this, this.deps.clock.monotonicMs())
    this.connections.add(connection)
    const receive = (bytes: Buffer): void => this.received(connection, bytes)
    if (!this.isTicking) this.tickLater()
    return {
      data: receive,
      lent: receive,
      drained: () => {
        connection.drained()
        this.account(connection)
      },
      closed: (error) => connection.closed(error),
    }
  }

  /** Asks the clients to make their next calls on other connections. */
  leave(): void {
    for (const connection of this.connections) connection.drain('the server is stopping')
  }

  /**
   * Lets nobody in any more, and waits for the calls under way, for up to `graceMs`. Calls that are left then end with
   * UNAVAILABLE, which clients repeat elsewhere.
   */
  stop(graceMs: number): Promise<void> {
    const startedMs = this.deps.clock.monotonicMs()
    this.leave()
    return new Promise((resolve) => {
      this.stopping = { resolve, endMs: startedMs + graceMs, startedMs }
      this.checkStopped()
    })
  }

  open(
    connection: Http2Connection,
    id: number,
    headers: HeaderList,
    isComplete: boolean,
  ): ServerCall {
    const nowMs = this.deps.clock.monotonicMs()
    const counted = connection as CountedConnection
    const call = new ServerCall(counted, id, headers, isComplete, nowMs, this)
    if (!call.open) return call
    const method = this.deps.service.get(call.path)
    if (method !== undefined) call.start(method)
    else call.end(GrpcStatus.UNIMPLEMENTED, `unknown method ${call.path}`)
    return call
  }

  hasRoom({ remoteAddress: peer, requestBytes, unfinishedBytes }: CountedConnection): boolean {
    const limit = this.memoryUser.limits.inFlightCloseBytes
    const peerBytes = requestBytes + unfinishedBytes
    // The largest message is always allowed: the total alone decides about it.
    if (peerBytes <= limit * REQUESTS_PART || peerBytes <= this.messageBytesMax) return true
    const fields = { reason: 'memory', peer, peerBytes, key: 'connectionMemoryMax', limit }
    this.log.warn(
      'grpc_call_refused',
      fields,
      'A gRPC call was rejected, because the requests on its connection use too much memory',
    )
    return false
  }

  over(call: ServerCall): void {
    this.overCalls.push(call)
    this.flushLater()
  }

  failed(call: ServerCall, error: unknown): void {
    this.deps.log.error(
      { event: 'grpc_method_failed', path: call.path, err: error },
      'The handler of a gRPC method threw an unexpected error',
    )
  }

  outputWaits(connection: Http2Connection): void {
    this.flushList.push(connection as CountedConnection)
    this.flushLater()
  }

  gone(connection: Http2Connection, reason: string): void {
    const counted = connection as CountedConnection
    this.connections.delete(counted)
    this.counts.delete(connection.socket.remoteAddress)
    this.account(counted)
    const fields = { peer: connection.remoteAddress, reason }
    if (ORDINARY_ENDS.includes(reason))
      this.deps.log.debug({ event: 'grpc_closed', ...fields }, 'A gRPC connection ended')
    else
      this.log.warn(
        'grpc_connection_closed',
        fields,
        'A gRPC connection was closed because of a protocol error, a timeout or a limit',
      )
    this.checkStopped()
  }

  private received(connection: CountedConnection, bytes: Buffer): void {
    this.flushComes = true
    try {
      connection.receive(bytes)
      if (!connection.flushWaits) this.account(connection)
    } finally {
      this.flushAll()
    }
  }

  /** Counts the memory of a connection. It is called once for each event, so that a call costs only additions. */
  private account(connection: CountedConnection): void {
    connection.observe()
    this.peerMemory.account(connection, this.memoryUser)
  }

  /** The bound for pauses is that for closing, because these connections cannot be paused. */
  private currentMemoryUser(): MemoryUser {
    const { connectionMemoryMax: max } = this.limits
    const limits = {
      inFlightBytesMax: max,
      inFlightCloseBytes: max,
      inFlightPausedMs: Number.POSITIVE_INFINITY,
      relievedBytes: max * RELIEVED_PART,
    }
    return { limits, log: this.log, clock: this.deps.clock, pausesPeers: true }
  }

  private flushLater(): void {
    if (this.flushComes) return
    this.flushComes = true
    this.deps.clock.endOfEvent(this.flushTurn)
  }

  /** Tells the methods which calls are over, and gives all output to the sockets. */
  private flushAll(): void {
    const { flushList, overCalls } = this
    // Sending the last output of a call ends the call. Its method can then send something on another call.
    while (overCalls.length > 0 || flushList.length > 0) {
      for (let at = 0; at < overCalls.length; at++) this.close(overCalls[at]!)
      overCalls.length = 0
      for (let at = 0; at < flushList.length; at++) {
        const connection = flushList[at]!
        connection.flush()
        this.account(connection)
      }
      flushList.length = 0
    }
    this.flushComes = false
  }

  private close(call: ServerCall): void {
    const durationMs = this.deps.clock.monotonicMs() - call.startedMs
    this.metrics.add(this.deps.service.has(call.path) ? call.path : '', call.status, durationMs)
    try {
      call.receiver.closed?.()
    } catch (error) {
      this.failed(call, error)
    }
    if (call.isCut) call.lost()
  }

  private tickLater(): void {
    this.isTicking = true
    const { clock } = this.deps
    afterReads(clock, this.limits.tickMs, () => {
      this.isTicking = false
      this.tick(clock.monotonicMs())
      if (this.connections.size > 0) this.tickLater()
    })
  }

  private tick(nowMs: number): void {
    const { messageMs } = this.limits
    this.memoryUser = this.currentMemoryUser()
    for (const connection of this.connections) {
      for (const call of connection.streams.values() as Iterable<ServerCall>) {
        if (!call.expire(nowMs, messageMs)) continue
        const fields = { reason: 'message_incomplete', peer: call.remoteAddress, messageMs }
        this.log.warn(
          'grpc_call_expired',
          fields,
          'A gRPC call timed out before its request had arrived completely',
        )
      }
      connection.sweep(nowMs)
      this.account(connection)
    }
    this.checkStopped()
  }

  private checkStopped(): void {
    if (this.stopping === null) return
    const nowMs = this.deps.clock.monotonicMs()
    const { endMs, resolve, startedMs } = this.stopping
    for (const connection of this.connections) {
      if (nowMs >= endMs) {
        for (const call of connection.streams.values() as Iterable<ServerCall>) {
          call.end(GrpcStatus.UNAVAILABLE, STOPS)
        }
      }
      if (nowMs >= endMs + CLOSE_MS) connection.close(STOPS)
      const isFree = connection.streams.size === 0 && nowMs - startedMs >= GO_AWAY_MS
      if (isFree || nowMs >= endMs) connection.end(STOPS)
    }
    if (this.connections.size === 0) resolve()
  }
}
