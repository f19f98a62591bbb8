import { assert, LimitedLog, type Logger } from '@apogee/base'
import { type Clock, type Env, type Socket, type Timer, TurnQueue } from '@apogee/env'
import type { Frame, SerializeType } from '@apogee/protocol'
import { afterReads } from './after-reads.ts'
import { Connection, type ConnectionHost, Pause } from './connection/connection.ts'
import { OutputPool } from './connection/output-pool.ts'
import { PeerMemory } from './connection/peer-memory.ts'
import { ConnectionChecks, FEW_CONNECTIONS } from './connection-checks.ts'
import type { Liveness } from './liveness.ts'
import type { ConnectionLimits } from './options.ts'
import { Dispatcher, type RequestObserver } from './requests/dispatcher.ts'
import type { HandlerRegistry } from './requests/handler.ts'
import { Inbound } from './requests/inbound.ts'
import type { UnsupportedCodes } from './requests/unsupported-codes.ts'
import type { ServerSigner } from './signer.ts'

/** Part of inFlightBytesMax that the waiting input of all connections together may take. */
const INPUT_PART = 0.5
/** But each connection may always have this much waiting input, however many connections there are. */
const INPUT_PAUSE_MIN = 64 * 1024

/** Interval at which the pool looks for unused memory. Such memory goes back to the system after one to two intervals. */
const TRIM_MS = 1000

/** The longest pause of the timer while all connections are quiet. */
const SLEEP_MAX_MS = 1000

const CLOSES_PER_TURN = 32
/** The first request is usually a heartbeat, which joins groups and may create retry topics. */
const FIRST_REQUESTS_PER_TURN = 16
/** Long turns would delay sends and new connections. */
const READS_PER_TURN = 96

interface ConnectionLoopDeps {
  env: Pick<Env, 'clock'>
  registry: HandlerRegistry
  log: Logger
  observe?: RequestObserver | undefined
  /** Servers with the same `PeerMemory` share one bound. By default each has its own. */
  memory?: PeerMemory | undefined
  unsupported?: UnsupportedCodes | undefined
  liveness?: Liveness | undefined
  signer?: ServerSigner | null
}

interface ConnectionLoopOptions {
  /** See ConnectionHost. */
  pausesPeers: boolean
  serializeType: SerializeType
  /** LanguageCode of the frames we write. */
  language: number
  version?: number | undefined
  /** A new connection must send a whole frame within this time. The limit is finite only for refused connections. */
  firstFrameMs: number
  connectTimeoutMs: number
}

/**
 * All connections of one server or client, and what they share: the memory for output, the bound on bytes in flight, the
 * list of connections with output to flush at the end of the turn, and one timer for all deadlines.
 */
export class ConnectionLoop implements ConnectionHost {
  readonly connections: Set<Connection> = new Set()
  readonly limits: ConnectionLimits
  readonly pool: OutputPool
  readonly clock: Clock
  readonly pausesPeers: boolean
  readonly language: number
  readonly version: number | undefined
  readonly signer: ServerSigner | null
  readonly log: LimitedLog
  unanswered = 0
  /** Number of closed connections by reason: peer_closed, idle, frame_malformed, … */
  readonly closings: Map<string, number> = new Map()
  onGone: (connection: Connection) => void = () => {}
  private readonly options: ConnectionLoopOptions
  private readonly errorLog: Logger
  private readonly inbound: Inbound
  private readonly dispatcher: Dispatcher
  private readonly memory: PeerMemory
  private readonly liveness: Liveness | undefined
  private readonly checks = new ConnectionChecks(this.connections)
  private readonly closes: TurnQueue
  private readonly firstRequests: TurnQueue
  private readonly reads: TurnQueue
  /** The connections whose input waits in `firstRequests` or `reads`. */
  private readonly deferred = new Set<Connection>()
  private readonly flushList: Connection[] = []
  /** Whether `flushAll` is sure to run by the end of the current event, so that nobody has to schedule it. */
  private flushComes = false
  private flushing = false
  private readonly flushTurn: () => void
  private readonly timerTurn: () => void
  private timer: Timer | null = null
  /** Whether `timer` skips ticks, because all connections were quiet. */
  private isSleeping = false
  private nextId = 1
  private trimmedMs = 0

  constructor(limits: ConnectionLimits, options: ConnectionLoopOptions, deps: ConnectionLoopDeps) {
    assert(limits.sliceMs > 0 && limits.tickMs > 0, 'slice and tick', limits.sliceMs, limits.tickMs)
    assert(limits.outputPauseBytes <= limits.outputCloseBytes, 'output pauses before it closes')
    this.limits = limits
    this.options = options
    this.pool = new OutputPool(limits.outputPoolBytes)
    this.clock = deps.env.clock
    this.pausesPeers = options.pausesPeers
    this.language = options.language
    this.version = options.version
    this.signer = deps.signer ?? null
    this.log = new LimitedLog(deps.log, () => this.clock.monotonicMs())
    this.errorLog = deps.log
    this.closes = new TurnQueue(this.clock, CLOSES_PER_TURN)
    this.firstRequests = new TurnQueue(this.clock, FIRST_REQUESTS_PER_TURN)
    this.reads = new TurnQueue(this.clock, READS_PER_TURN)
    this.liveness = deps.liveness
    this.memory = deps.memory ?? new PeerMemory()
    this.memory.join(this.connections)
    this.dispatcher = new Dispatcher(this, deps)
    this.flushTurn = () => this.flushAll()
    this.timerTurn = () => {
      this.isSleeping = false
      this.tick()
      // A late timer runs after the reads, which may have armed another one.
      this.timer?.cancel()
      this.timer = null
      const isTrimming = this.trimPool()
      if (this.connections.size > 0 || isTrimming) this.armTimer(isTrimming ? 0 : this.quietMs())
    }
    this.inbound = new Inbound(this, this.dispatcher, this.log, this.flushTurn)
  }

  add(socket: Socket, established: boolean): Connection {
    const { serializeType } = this.options
    const connection = new Connection(this.nextId++, socket, established, serializeType, this)
    this.connections.add(connection)
    this.watch(connection)
    if (this.timer === null || this.isSleeping) this.armTimer()
    return connection
  }

  /** To be called after a change of `limits`. */
  limitsChanged(): void {
    this.inbound.limitsChanged()
    if (this.isSleeping) this.armTimer()
  }

  get inputPauseBytes(): number {
    const { inFlightBytesMax, inputPauseBytes } = this.limits
    const share = (inFlightBytesMax * INPUT_PART) / this.connections.size
    return Math.min(inputPauseBytes, Math.max(share, INPUT_PAUSE_MIN))
  }

  /** Whether a connection still has requests or output that a stopping server must wait for. */
  busy(connection: Connection): boolean {
    const { input } = connection
    return connection.unanswered > 0 || input.queued || connection.pendingOutput > 0
  }

  received(connection: Connection, bytes: Buffer, lent: boolean): void {
    this.watch(connection)
    if (this.connections.size > FEW_CONNECTIONS) this.admit(connection)
    this.flushComes = true
    try {
      this.inbound.receive(connection, bytes, lent)
    } finally {
      this.flushAll()
      this.tickIfActive(connection)
    }
  }

  handle(frame: Frame, connection: Connection): void {
    this.dispatcher.dispatch(frame, connection)
  }

  outputWaits(connection: Connection): void {
    this.watch(connection)
    this.flushList.push(connection)
    if (this.flushComes) return
    this.flushComes = true
    this.clock.endOfEvent(this.flushTurn)
  }

  wake(connection: Connection): void {
    if (connection.input.bytes > 0) this.inbound.enqueue(connection)
  }

  account(connection: Connection): void {
    this.memory.account(connection, this)
  }

  closing(reason: string): void {
    this.closings.set(reason, (this.closings.get(reason) ?? 0) + 1)
  }

  socketClosed(connection: Connection, closed: () => void): void {
    const finish = (): void => {
      // A client may close right after a one-way request.
      this.serveDeferred(connection)
      closed()
    }
    if (this.connections.size <= FEW_CONNECTIONS || this.closes.admit()) finish()
    else this.closes.defer(finish)
  }

  gone(connection: Connection): void {
    this.connections.delete(connection)
    this.checks.forget(connection)
    this.memory.forget(connection)
    this.account(connection)
    this.onGone(connection)
  }

  callbackFailed(connection: Connection, error: unknown): void {
    this.errorLog.error(
      { event: 'callback_failed', peer: connection.remoteAddress, err: error },
      'A callback of a connection threw an unexpected error',
    )
  }

  /** Gives all committed output to the sockets. */
  flushAll(): void {
    this.flushComes = false
    if (this.flushing) return
    this.flushing = true
    const list = this.flushList
    for (let i = 0; i < list.length; i++) {
      list[i]!.flush()
      this.tickIfActive(list[i]!)
    }
    list.length = 0
    this.flushing = false
  }

  /** Makes the input of a connection wait if this turn has served enough others. Producers never wait here. */
  private admit(connection: Connection): void {
    const { input } = connection
    if (input.queued || connection.hasSent) return
    const isNew = input.frames === 0
    if (!isNew && !this.pausesPeers) return
    const queue = isNew ? this.firstRequests : this.reads
    if (queue.admit()) return
    input.queued = true
    this.deferred.add(connection)
    queue.defer(() => this.serveDeferred(connection))
  }

  private serveDeferred(connection: Connection): void {
    if (this.deferred.delete(connection)) this.inbound.serve(connection)
  }

  private watch(connection: Connection): void {
    if (!connection.isWatched) this.checks.watch(connection, this.clock.monotonicMs())
  }

  private tickIfActive(connection: Connection): void {
    if (this.isSleeping && !connection.isQuiet) this.armTimer()
  }

  private armTimer(quietMs = 0): void {
    const { tickMs } = this.limits
    this.timer?.cancel()
    this.isSleeping = quietMs > tickMs
    this.timer = afterReads(this.clock, Math.max(tickMs, quietMs), this.timerTurn)
  }

  /** Returns the time for which no connection needs a check, unless it gets input or output. */
  private quietMs(): number {
    if (this.connections.size > FEW_CONNECTIONS) return 0
    const nowMs = this.clock.monotonicMs()
    let dueMs = nowMs + SLEEP_MAX_MS
    for (const connection of this.connections) {
      const { input, isQuiet, openedMs, receivedMs, sentMs } = connection
      if (!isQuiet) return 0
      dueMs = Math.min(dueMs, Math.max(receivedMs, sentMs) + this.limits.idleMs)
      if (input.frames === 0) dueMs = Math.min(dueMs, openedMs + this.options.firstFrameMs)
      if (this.liveness !== undefined) dueMs = Math.min(dueMs, this.liveness.pingDueMs(connection))
    }
    return dueMs - nowMs
  }

  /** Trims the pool, at most once in TRIM_MS. Returns whether it has to be called again later. */
  private trimPool(): boolean {
    if (!this.pool.isLarge) return false
    const nowMs = this.clock.monotonicMs()
    if (nowMs - this.trimmedMs < TRIM_MS) return true
    this.trimmedMs = nowMs
    this.pool.trim()
    return this.pool.isLarge
  }

  private tick(): void {
    const nowMs = this.clock.monotonicMs()
    this.flushComes = true
    this.checks.tick((connection) => this.check(connection, nowMs))
    this.flushAll()
  }

  private check(connection: Connection, nowMs: number): void {
    connection.observeOutput(nowMs)
    connection.requests.expire(nowMs, connection.remoteAddress)
    this.inbound.sweep(connection, nowMs)
    this.liveness?.check(connection, nowMs)
    const reason = connection.open ? this.overdue(connection, nowMs) : null
    if (reason !== null) {
      this.log.warn(
        'connection_closed',
        { reason, peer: connection.remoteAddress },
        'A connection timed out and was closed',
      )
      connection.abort(reason)
    }
    this.account(connection)
  }

  /** Returns why a connection has to be closed, or null when it may stay. */
  private overdue(connection: Connection, nowMs: number): string | null {
    const { input, openedMs } = connection
    const { frameAssemblyMs, idleMs, outputStalledMs } = this.limits
    if (!connection.established) {
      const limitMs = this.options.connectTimeoutMs + connection.lookupTimeoutMs
      return nowMs - openedMs > limitMs ? 'connect_timeout' : null
    }
    if (nowMs - connection.takesMs > outputStalledMs && connection.pendingOutput > 0) {
      return 'output_stalled'
    }
    if (nowMs - Math.max(connection.receivedMs, connection.sentMs) > idleMs) return 'idle'
    // The peer cannot complete its frame while we do not read, so the time for it starts again. Pause.TOTAL is an
    // exception: a large incomplete frame must not hold the memory that all connections share.
    if ((connection.pauses & ~Pause.TOTAL) !== 0) {
      if (input.partialSinceMs >= 0) input.partialSinceMs = nowMs
      return null
    }
    if (this.deferred.has(connection)) return null
    if (input.frames === 0 && nowMs - openedMs > this.options.firstFrameMs) return 'no_first_frame'
    const partial = input.partialSinceMs >= 0 && nowMs - input.partialSinceMs > frameAssemblyMs
    return partial ? 'frame_incomplete' : null
  }
}
