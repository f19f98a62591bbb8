import { ApogeeError, assert } from '@apogee/base'
import type { Clock, Socket } from '@apogee/env'
import {
  type ClientTraits,
  CURRENT_VERSION,
  clientTraits,
  type ExtFields,
  type Frame,
  type FrameContent,
  FrameFlag,
  frameSize,
  type SerializeType,
  writeFrameInto,
} from '@apogee/protocol'
import { addressBytes, hostAndPort, ofPeer, parseAddress } from '../host-address.ts'
import type { ConnectionLimits } from '../options.ts'
import type { ServerSigner } from '../signer.ts'
import { type Answer, responseContent, tooLarge } from './answer.ts'
import { ConnectionInput } from './connection-input.ts'
import type { OutputChunk } from './output-chunk.ts'
import type { OutputPool } from './output-pool.ts'
import {
  RemotingError,
  type RequestDone,
  type RequestSink,
  RequestsInFlight,
} from './requests-in-flight.ts'
import { WithheldFailures } from './withheld-failures.ts'

/** The part of `ConnectionLoop` that is used by its connections, by `Inbound` and by `Dispatcher`. */
export interface ConnectionHost {
  readonly limits: ConnectionLimits
  readonly pool: OutputPool
  readonly clock: Clock
  /**
   * Whether to stop reading from a peer that does not take its answers or has too many requests unanswered. Servers do,
   * clients never: if both ends stopped reading, each would wait for the other for ever.
   */
  readonly pausesPeers: boolean
  /** The limit of the same name, or less when so many connections are open that their input would take too much memory. */
  readonly inputPauseBytes: number
  /** LanguageCode in the frames that we write. */
  readonly language: number
  readonly version?: number | undefined
  /** Signs the requests that we send; null when they go unsigned. */
  readonly signer: ServerSigner | null
  /** Requests of all connections that are not answered yet. */
  unanswered: number
  /** The connection has output: flush it at the end of this turn. */
  outputWaits(connection: Connection): void
  /** Queues the frames that the connection has received, because a reason for not handling them is gone. */
  wake(connection: Connection): void
  /** Updates the memory that is counted for the connection. */
  account(connection: Connection): void
  /** Counts a connection that closes, by reason. */
  closing(reason: string): void
  /** Handles bytes from the socket. `lent`: the buffer is reused after this call. */
  received(connection: Connection, bytes: Buffer, lent: boolean): void
  /** Passes a frame to its handler. */
  handle(frame: Frame, connection: Connection): void
  /** Calls `finish` for a socket that has closed, at once or in a later turn. */
  socketClosed(connection: Connection, finish: () => void): void
  /** Forgets a connection whose socket is closed. */
  gone(connection: Connection): void
  /** Logs an error that a callback threw. */
  callbackFailed(connection: Connection, error: unknown): void
}

/** The reasons for not reading from a connection. They are bits, because several can hold at once. */
export const Pause = {
  /** The peer does not take our output fast enough. */
  OUTPUT: 1,
  /** The peer has too many requests that are not answered yet. */
  UNANSWERED: 2,
  /** Too much input of this connection waits to be handled. */
  INPUT: 4,
  /** All connections together hold too much memory, and this one holds more than the average. */
  TOTAL: 8,
  /** The server is stopping. */
  STOPPING: 16,
  /** The connection to which this one is piped does not take its output fast enough. */
  PIPE: 32,
} as const

/** During these pauses, frames that were read already are not handled either. */
const PAUSES_HANDLING = Pause.OUTPUT | Pause.UNANSWERED

/** A connection that has waited this long for its unanswered requests is stalled, not merely busy. */
const STALLED_MS = 1000
/** The multiple of unansweredPerConnectionMax that a stalled connection may have. */
const STALLED_LOAD = 1.5

/**
 * Output up to this size is copied out of its pooled chunk when the peer is slow. Otherwise a few bytes would occupy a
 * whole chunk until the peer takes them.
 */
const SMALL_OUTPUT = 8 * 1024
const BULK_CHUNK_SIZE = 256 * 1024

/** Pending output of a connection at which the one that is piped to it is paused. */
export const PIPE_BYTES: number = 2 * 1024 * 1024

/** The bytes of a whole frame. */
export type FrameBytes = Pick<Frame, 'buffer' | 'start' | 'end'>

/** The close reason that `RemotingClient.close` gives. */
export const CLIENT_CLOSED = 'client_closed'
/** The close reason for a connection that has led to another server than the expected one. */
export const WRONG_PEER = 'wrong_peer'

/**
 * One socket that carries requests in both directions. A handler writes its reply straight into pooled memory: `reserve`,
 * write at `outputEnd`, `commit`. The output of a turn of the event loop leaves in one socket write if it fits into a
 * chunk. A full chunk goes to the socket at once.
 */
export class Connection {
  readonly id: number
  /** Offset in the reserved buffer at which to write next. */
  outputEnd = 0
  readonly socket: Socket
  /** "ip:port". */
  remoteAddress = ''
  /** The IP address of the peer as 4 or 16 bytes. */
  remoteHost: Uint8Array = addressBytes('')
  remotePort = 0
  localAddress = ''
  /** The address that the user of RemotingClient asked for; empty on accepted connections. */
  name = ''
  /** Whether RemotingClient knows two ways to `name`. After `abort(WRONG_PEER)` the next connection takes the other. */
  hasOtherRoute = false
  /** Monotonic time of the last bytes received: it shows a half-open connection, and dates the requests of hot handlers. */
  receivedMs: number
  /** When the socket last took output. */
  sentMs: number
  /** Requests that a handler has parked and not answered yet. */
  unanswered = 0
  readonly openedMs: number
  /** The language and version of the peer's last request, and the last code that a FrameHandler served; initially −1. */
  peerLanguage = -1
  peerVersion = -1
  lastHotCode = -1
  /** Whether the peer has sent a message over this connection. */
  hasSent = false
  /** Whether the peer is behind a load balancer or a relay, so that the socket's address must give it no privileges. */
  isIndirect = false
  /** Whether the peer is behind a proxy, which keeps its connection and its requests during a failover. */
  isProxied = false
  /** Whether the socket's peer is a relay, which needs every response and withholds failures from its client itself. */
  isRelayed = false
  readonly withheld: WithheldFailures = new WithheldFailures()
  /** Sees each frame first. When it returns true, the frame is not dispatched. */
  intercept: ((frame: Frame) => boolean) | null = null

  // The members below are for this package only.
  readonly requests: RequestsInFlight
  readonly input: ConnectionInput
  /** Bytes that `PeerMemory` has counted for this connection. */
  countedBytes = 0
  /** Whether the connection is in the loop's list of connections to flush. */
  flushWaits = false
  /** Total number of bytes given to the socket. */
  writtenBytes = 0
  /** Memory of the chunks that the socket has not released. Whole chunks count, however little of them is used. */
  lentBytes = 0
  /** Why reading is paused: bits of `Pause`. */
  pauses = 0
  /** When the socket last took output or had none to take: output stalls from this time on. */
  takesMs: number
  /** When Liveness last pinged the peer. */
  pingedMs: number = Number.NEGATIVE_INFINITY
  /** Time that the DNS lookup may take, in addition to the time to connect. */
  lookupTimeoutMs = 0
  /** See ConnectionChecks. */
  isWatched = false
  closeReason = ''
  private isOpen = true
  /** False while an outgoing connection is being made. */
  private isEstablished: boolean
  /** When the socket last had no pending output. */
  private clearMs: number
  /** Whether the socket has been destroyed. It gives back its memory in a moment, so that memory counts as free. */
  private isAborted = false
  private chunk: OutputChunk | null = null
  /** Full chunks that wait for the connection to be made. */
  private backlog: { chunk: OutputChunk; size: number }[] = []
  private backlogBytes = 0
  /** When the last `Pause.UNANSWERED` began. */
  private waitingSinceMs = 0
  private isStalled = false
  private takenBytes = 0
  private readonly host: ConnectionHost
  private readonly serializeType: SerializeType
  private isGone = false
  private closeListeners: (() => void)[] = []
  private establishedListeners: ((error: ApogeeError | null) => void)[] = []
  private takenListeners: ((error: ApogeeError | null) => void)[] = []

  /** `serializeType` is the header format of the requests that we send. A response has the format of its request. */
  constructor(
    id: number,
    socket: Socket,
    established: boolean,
    serializeType: SerializeType,
    host: ConnectionHost,
  ) {
    const nowMs = host.clock.monotonicMs()
    this.socket = socket
    this.isEstablished = established
    this.input = new ConnectionInput(host.limits, host.pool, nowMs)
    this.id = id
    this.host = host
    this.serializeType = serializeType
    this.openedMs = nowMs
    this.receivedMs = nowMs
    this.sentMs = nowMs
    this.takesMs = nowMs
    this.clearMs = nowMs
    this.requests = new RequestsInFlight((error) => host.callbackFailed(this, error))
    this.readAddresses()
    socket.events = {
      connected: () => this.connected(),
      data: (bytes) => host.received(this, bytes, false),
      lent: (bytes) => host.received(this, bytes, true),
      drained: () => this.drained(),
      closed: (error) => host.socketClosed(this, () => this.finish(error)),
    }
  }

  /** The traits of the peer, according to its last request. */
  get peerTraits(): ClientTraits {
    return clientTraits(this.peerLanguage, this.peerVersion)
  }

  get open(): boolean {
    return this.isOpen
  }

  get established(): boolean {
    return this.isEstablished
  }

  /** Whether the connection has no input, output, pause or request of ours that a tick must look after. */
  get isQuiet(): boolean {
    if (!this.isEstablished || this.pauses !== 0 || this.requests.size > 0) return false
    return this.countedBytes === 0 && this.input.bytes === 0 && this.pendingOutput === 0
  }

  /** Whether received frames may be handled. `Pause.TOTAL` allows that, to free memory, if the peer takes the answers. */
  get handles(): boolean {
    if (this.pauses === 0) return this.isOpen
    if (!this.isOpen || (this.pauses & PAUSES_HANDLING) !== 0) return false
    return (this.pauses & Pause.TOTAL) === 0 || this.pendingOutput === 0
  }

  /** Bytes that the peer has not taken yet. */
  get pendingOutput(): number {
    return this.outputEnd + this.backlogBytes + this.socket.pendingBytes
  }

  /**
   * Memory taken by output. What the socket has not released counts only while bytes are pending: a peer that reads gives
   * it back in a moment.
   */
  private get outputMemory(): number {
    const lent = this.socket.pendingBytes === 0 ? 0 : this.lentBytes
    return this.outputEnd + this.backlogBytes + lent
  }

  /** Bytes of memory that the connection takes. */
  get memory(): number {
    return this.isAborted ? 0 : this.input.memory + this.outputMemory
  }

  /** The part of `memory` that only the peer can free: an incomplete frame, and output that the peer has not taken. */
  get heldBytes(): number {
    return this.isAborted ? 0 : this.input.partialMemory + this.outputMemory
  }

  /** The time since which the connection has held memory, for input or for pending output, whichever began earlier. */
  get heldSinceMs(): number {
    const { arrivedMs, partialSinceMs } = this.input
    const inputMs = partialSinceMs < 0 ? arrivedMs : partialSinceMs
    return this.pendingOutput === 0 ? inputMs : Math.min(inputMs, this.clearMs)
  }

  /** Returns a buffer with room for `bytes` at `outputEnd`. Write there, then `commit`. Once closed, output is dropped. */
  reserve(bytes: number): Buffer {
    const chunk = this.chunk
    if (chunk !== null && chunk.buffer.length - this.outputEnd >= bytes) return chunk.buffer
    return this.reserveNew(bytes)
  }

  /** Accepts `bytes` of output, written at `outputEnd`. They are sent at the end of this turn. */
  commit(bytes: number): void {
    this.outputEnd += bytes
    if (this.flushWaits) return
    this.flushWaits = true
    this.host.outputWaits(this)
  }

  /** Gives all committed output to the socket. */
  flush(): void {
    this.flushWaits = false
    if (!this.isOpen) this.dropOutput()
    else if (this.isEstablished && this.outputEnd > 0) this.sendChunk()
  }

  /** Answers a request. `serializeType` must be that of the request, because the client expects the same header format. */
  answer(opaque: number, serializeType: number, answer: Answer): void {
    if (!this.isOpen || this.withheld.drops(opaque, answer.code)) return
    const { language, limits } = this.host
    const { frameSizeMax } = limits
    const content = responseContent(opaque, language, serializeType, answer)
    const size = frameSize(content)
    if (size <= frameSizeMax) {
      this.writeFrame(content, size)
      return
    }
    const answerInstead = tooLarge(size, frameSizeMax)
    const refusal = responseContent(opaque, language, serializeType, answerInstead)
    this.writeFrame(refusal, frameSize(refusal))
  }

  /**
   * Sends a request. `done` is called exactly once, and never before this method has returned. The codes of its errors:
   * REMOTING_TIMEOUT (checked every tickMs), REMOTING_CLOSED, REMOTING_TOO_MANY (requestsPerConnectionMax requests wait for
   * a response, or the peer has not taken outputPauseBytes), REMOTING_CONNECT_FAILED, REMOTING_RESPONSE_MALFORMED.
   */
  request(
    code: number,
    fields: ExtFields | null,
    body: Buffer | null,
    timeoutMs: number,
    done: RequestDone,
  ): void {
    const problem = this.requestProblem()
    if (problem !== null) {
      this.host.clock.soon(() => done(problem, null))
      return
    }
    const deadlineMs = this.host.clock.monotonicMs() + timeoutMs
    this.sendFrame(code, this.requests.add(code, deadlineMs, done), 0, fields, body)
  }

  /**
   * Begins a request whose frame the caller writes itself, so that a hot path allocates nothing. The caller must do that
   * right after this call, with the returned opaque: `reserve`, write at `outputEnd`, `commit`. Returns null when no
   * request can be sent; `sink.failed` then gets the reason in a later turn.
   */
  beginRequest(code: number, timeoutMs: number, sink: RequestSink): number | null {
    const problem = this.requestProblem()
    if (problem === null) {
      return this.requests.add(code, this.host.clock.monotonicMs() + timeoutMs, sink)
    }
    this.host.clock.soon(() => sink.failed(problem))
    return null
  }

  /** Like `beginRequest`, for a one-way frame. Returns its opaque, or null when the frame has to be dropped. */
  beginOneway(): number | null {
    if (!this.isOpen || this.pendingOutput > this.host.limits.outputPauseBytes) return null
    return this.requests.takeOpaque()
  }

  /** Writes the frame of a request begun by `beginRequest` or `beginOneway`, for callers that do not encode it. */
  sendFrame(
    code: number,
    opaque: number,
    flag: number,
    fields: ExtFields | null,
    body: Buffer | null,
  ): void {
    const content = {
      code,
      opaque,
      flag,
      language: this.host.language,
      version: this.host.version ?? CURRENT_VERSION,
      serializeType: this.serializeType,
      fields: this.host.signer?.of(code).sign(fields, body) ?? fields,
      body,
    }
    this.writeFrame(content, frameSize(content))
  }

  /** Sends a one-way request. False: dropped, because it is closed or the peer has not taken outputPauseBytes. */
  oneway(code: number, fields: ExtFields | null, body: Buffer | null): boolean {
    if (!this.isOpen || this.pendingOutput > this.host.limits.outputPauseBytes) return false
    this.sendFrame(code, this.requests.takeOpaque(), FrameFlag.ONEWAY, fields, body)
    return true
  }

  /**
   * Handles a request that its first handler has kept, or that the peer has passed on. `from` is the "host:port" of the
   * client that has sent it, if that is not the peer: until the handler returns, it sees this address as the remote one.
   */
  serve(frame: Frame, from: string | null = null): void {
    const client = from === null ? null : parseAddress(from)
    if (client === null) {
      this.host.handle(frame, this)
      return
    }
    const { remoteAddress, remoteHost, remotePort } = this
    this.setRemote(client.host, client.port)
    try {
      this.host.handle(frame, this)
    } finally {
      this.remoteAddress = remoteAddress
      this.remoteHost = remoteHost
      this.remotePort = remotePort
    }
  }

  setRemote(host: string, port: number): void {
    this.remoteAddress = hostAndPort(host, port)
    this.remoteHost = addressBytes(host)
    this.remotePort = port
  }

  /** Writes a frame of this connection to `to`, unchanged, and applies backpressure. */
  pipeFrame({ buffer, end, start }: FrameBytes, to: Connection): void {
    const output = to.reserve(end - start)
    to.commit(buffer.copy(output, to.outputEnd, start, end))
    if (to.pendingOutput < PIPE_BYTES || (this.pauses & Pause.PIPE) !== 0) return
    to.flush()
    this.pause(Pause.PIPE)
    to.onTaken(() => this.resume(Pause.PIPE))
  }

  /** Calls `listener` once, when the socket is gone, or in a later turn if it is gone already. */
  onClose(listener: () => void): void {
    if (this.isGone) this.host.clock.soon(listener)
    else this.closeListeners.push(listener)
  }

  /** Calls `listener` when the connection is made or has failed, or at once if that has happened already. */
  onEstablished(listener: (error: ApogeeError | null) => void): void {
    if (this.isEstablished) listener(null)
    else if (this.isGone) listener(this.closedError(null))
    else this.establishedListeners.push(listener)
  }

  /** Calls `listener` once, in a later turn: when the socket has taken all output, or with an error when it closes. */
  onTaken(listener: (error: ApogeeError | null) => void): void {
    if (this.isGone) this.host.clock.soon(() => listener(this.closedError(null)))
    else if (this.pendingOutput > 0) this.takenListeners.push(listener)
    else this.host.clock.soon(() => listener(null))
  }

  /** Closes after sending the committed output; at once if the peer takes none. `reason` is for log and counters. */
  close(reason: string): void {
    this.flush()
    if (!this.isOpen) return
    const takes = this.isEstablished && (this.pauses & Pause.OUTPUT) === 0
    if (!takes) {
      this.abort(reason)
      return
    }
    this.isOpen = false
    this.closeReason = reason
    this.host.closing(reason)
    this.requests.failAll(this.closedError(null))
    // A paused socket would never see the end of the peer's stream.
    if (this.pauses !== 0) this.socket.resume()
    this.socket.end()
  }

  /** Closes at once and drops the output that was not sent. */
  abort(reason: string): void {
    if (this.isGone) return
    if (this.isOpen) {
      this.isOpen = false
      this.closeReason = reason
      this.host.closing(reason)
    }
    this.isAborted = true
    this.socket.destroy()
  }

  /**
   * Counts a request that its handler answers later. With unansweredPerConnectionMax of them, a server stops reading from
   * the connection. So count only requests that finish without the peer, such as a write on its way to the disk. Do not
   * count a held long poll: it would block the heartbeats behind it. Long polling has a limit of its own.
   */
  requestParked(): void {
    this.unanswered++
    this.host.unanswered++
    const limit = this.host.limits.unansweredPerConnectionMax * (this.isStalled ? STALLED_LOAD : 1)
    if (this.unanswered >= limit) this.waitForAnswers()
  }

  /** Applies backpressure: further requests wait until a parked one has finished. Does nothing if none is parked. */
  waitForAnswers(): void {
    if (this.unanswered === 0 || !this.host.pausesPeers) return
    if ((this.pauses & Pause.UNANSWERED) !== 0) return
    this.waitingSinceMs = this.host.clock.monotonicMs()
    this.pause(Pause.UNANSWERED)
  }

  /**
   * Ends the backpressure if the parked requests make no progress, as with a stalled disk. The sends in the socket
   * then reach their handler, which can refuse them, and no longer block the reads behind them.
   */
  resumeIfStalled(nowMs: number): void {
    if (nowMs - this.waitingSinceMs <= STALLED_MS) return
    if (this.unanswered >= this.host.limits.unansweredPerConnectionMax * STALLED_LOAD) return
    this.isStalled = true
    this.resume(Pause.UNANSWERED)
  }

  /** Ends what `requestParked` began. To be called exactly once for each parked request, even if the connection is gone. */
  requestFinished(): void {
    assert(this.unanswered > 0, 'request finished that was not parked', this.id)
    this.unanswered--
    this.host.unanswered--
    if (this.unanswered > this.host.limits.unansweredPerConnectionMax * 0.75) return
    this.isStalled = false
    this.resume(Pause.UNANSWERED)
  }

  pause(reason: number): void {
    if (this.pauses === 0 && this.isOpen) this.socket.pause()
    this.pauses |= reason
  }

  resume(reason: number): void {
    if ((this.pauses & reason) === 0) return
    this.pauses &= ~reason
    if (!this.isOpen) return
    if (this.pauses === 0) this.socket.resume()
    this.host.wake(this)
  }

  /** Records how much output the socket has taken, and ends the pauses that waited for that. */
  observeOutput(nowMs: number): void {
    const pending = this.socket.pendingBytes
    const taken = this.writtenBytes - pending
    if (taken > this.takenBytes) {
      this.takenBytes = taken
      this.sentMs = nowMs
      this.takesMs = nowMs
    } else if (pending === 0) this.takesMs = nowMs
    if (pending === 0) this.clearMs = nowMs
    if (this.takenListeners.length > 0 && this.pendingOutput === 0) this.notifyTaken(null)
    if (this.pauses === 0) return
    if (pending <= this.host.limits.outputPauseBytes / 2) this.resume(Pause.OUTPUT)
    if (pending === 0 && (this.pauses & Pause.TOTAL) !== 0) this.host.wake(this)
  }

  private sendBacklog(): void {
    const backlog = this.backlog
    this.backlog = []
    this.backlogBytes = 0
    for (const { chunk, size } of backlog) this.give(chunk, size)
  }

  private dropOutput(): void {
    this.chunk?.release()
    this.chunk = null
    this.outputEnd = 0
    for (const { chunk } of this.backlog) chunk.release()
    this.backlog = []
    this.backlogBytes = 0
  }

  private reserveNew(bytes: number): Buffer {
    // More output is likely to follow in a turn that has filled a chunk, and one large write costs less than several.
    const wanted = this.outputEnd > 0 ? Math.max(bytes, BULK_CHUNK_SIZE) : bytes
    if (this.outputEnd > 0) {
      if (this.isOpen) this.sendChunk()
      else this.outputEnd = 0
    }
    this.chunk?.release()
    this.chunk = this.host.pool.take(wanted)
    return this.chunk.buffer
  }

  private sendChunk(): void {
    const chunk = this.chunk!
    const size = this.outputEnd
    this.chunk = null
    this.outputEnd = 0
    if (this.isEstablished) {
      this.give(chunk, size)
      this.outputSent()
    } else if (this.backlogBytes + size > this.host.limits.outputCloseBytes) chunk.release()
    else {
      this.backlog.push({ chunk, size })
      this.backlogBytes += size
    }
  }

  private give(chunk: OutputChunk, size: number): void {
    const whole = chunk.buffer
    const bytes = size === whole.length ? whole : whole.subarray(0, size)
    this.writtenBytes += size
    if (size > SMALL_OUTPUT || this.socket.pendingBytes === 0) {
      this.host.pool.lend(chunk, this)
      this.socket.write(bytes, chunk.release)
    } else {
      const copy = this.host.pool.copy(bytes)
      chunk.release()
      this.host.pool.lend(copy, this)
      this.socket.write(copy.buffer, copy.release)
    }
  }

  /** Called after the socket got bytes, to check how many of them are still pending. */
  private outputSent(): void {
    const pending = this.socket.pendingBytes
    const { outputCloseBytes, outputPauseBytes } = this.host.limits
    if (pending > outputCloseBytes) this.abort('output_too_large')
    else if (pending > outputPauseBytes && this.host.pausesPeers) this.pause(Pause.OUTPUT)
    if (pending > 0 || this.countedBytes > 0) this.host.account(this)
  }

  private requestProblem(): ApogeeError | null {
    const { limits } = this.host
    const peer = this.peer
    if (!this.isOpen) return new ApogeeError(RemotingError.CLOSED, `${peer} is closed`)
    if (this.requests.size >= limits.requestsPerConnectionMax) {
      const text = `${this.requests.size} requests to ${peer} are already waiting for a response`
      return new ApogeeError(RemotingError.TOO_MANY, text)
    }
    const pending = this.pendingOutput
    if (pending <= limits.outputPauseBytes) return null
    return new ApogeeError(
      RemotingError.TOO_MANY,
      `${peer} is reading too slowly: ${pending} bytes are waiting to be sent`,
    )
  }

  private writeFrame(content: FrameContent, size: number): void {
    const buffer = this.reserve(size)
    writeFrameInto(buffer, this.outputEnd, content)
    this.commit(size)
  }

  private connected(): void {
    this.isEstablished = true
    this.readAddresses()
    this.takesMs = this.host.clock.monotonicMs()
    this.sendBacklog()
    this.flush()
    this.notifyEstablished(null)
  }

  private drained(): void {
    this.observeOutput(this.host.clock.monotonicMs())
    this.host.account(this)
  }

  private finish(error: Error | null): void {
    if (this.isGone) return
    this.isGone = true
    if (this.isOpen) {
      this.isOpen = false
      this.closeReason = error === null ? 'peer_closed' : 'socket_error'
      this.host.closing(this.closeReason)
    }
    this.dropOutput()
    this.input.clear()
    const failure = this.closedError(error)
    this.requests.failAll(failure)
    this.notifyEstablished(failure)
    this.notifyTaken(failure)
    const listeners = this.closeListeners
    this.closeListeners = []
    this.host.gone(this)
    for (const listener of listeners) {
      try {
        listener()
      } catch (thrown) {
        this.host.callbackFailed(this, thrown)
      }
    }
  }

  private notifyEstablished(error: ApogeeError | null): void {
    const listeners = this.establishedListeners
    this.establishedListeners = []
    for (const listener of listeners) listener(error)
  }

  private notifyTaken(error: ApogeeError | null): void {
    const listeners = this.takenListeners
    this.takenListeners = []
    for (const listener of listeners) listener(error)
  }

  private closedError(error: Error | null): ApogeeError {
    const closed = this.isEstablished || this.closeReason === CLIENT_CLOSED
    const code = closed ? RemotingError.CLOSED : RemotingError.CONNECT_FAILED
    const text = error === null ? this.closeReason : error.message
    return new ApogeeError(code, ofPeer(this.peer, text), error === null ? {} : { cause: error })
  }

  /** The name of the peer in error messages. */
  private get peer(): string {
    return this.name === '' ? this.remoteAddress : this.name
  }

  private readAddresses(): void {
    const { remoteAddress, remotePort, localAddress, localPort } = this.socket
    this.setRemote(remoteAddress, remotePort)
    this.localAddress = hostAndPort(localAddress, localPort)
  }
}
