import type { Clock, Socket } from '@apogee/env'
import { hostAndPort } from '@apogee/remoting'
import { NO_STREAM, writeCredit, writeGoAway, writePing, writeSettings } from './control-frames.ts'
import { FrameBudget } from './frame-budget.ts'
import {
  DEFAULT_WINDOW,
  ErrorCode,
  FrameFlag,
  FrameType,
  PREFACE,
  WINDOW_MAX,
} from './frame-format.ts'
import { FrameInput } from './frame-input.ts'
import { FrameOutput, type OutputMemory } from './frame-output.ts'
import { FrameReader, type ReaderHost } from './frame-reader.ts'
import { type HeaderList, TABLE_BYTES_MAX } from './header-decoder.ts'
import type { Http2Limits } from './limits.ts'
import { Liveness } from './liveness.ts'
import type { PeerSettings } from './peer-settings.ts'
import { PingAnswers } from './ping-answers.ts'
import { CONNECTION_WINDOW, type RequestHost, Requests, STREAM_WINDOW } from './requests.ts'
import type { Http2Stream } from './stream.ts'
import type { StreamHost, StreamOutput } from './stream-output.ts'

export interface Http2Host {
  readonly limits: Http2Limits
  readonly clock: Clock
  readonly memory: OutputMemory
  open(
    connection: Http2Connection,
    id: number,
    headers: HeaderList,
    isComplete: boolean,
  ): Http2Stream
  /** `flush` has to be called at the end of this event. */
  outputWaits(connection: Http2Connection): void
  /** The connection has closed, with this reason. */
  gone(connection: Http2Connection, reason: string): void
}

/** A peer that has more output to take is not read. */
const UNREAD_OUTPUT_MAX = 4 * 1024 * 1024
/** Tells the peer in HPACK that its dynamic table has the size 0. We never use it. */
const NO_TABLE = Buffer.from([0x20])
/** After its input has taken this much time, a connection is not read until the event loop has served all others. */
const TURN_MS = 10
/** A change of the window of this many streams costs about as much as one control frame. */
const STREAMS_PER_FRAME = 16
/**
 * Stream IDs end at 2^31 − 1. A Node.js client then keeps its connection and fails every call, so a peer beyond this ID
 * is asked to reconnect. Eight million calls remain for the time until it does.
 */
const RECONNECT_STREAM_ID = 2 ** 31 - 2 ** 24

/** The server's side of a connection of HTTP/2 (RFC 9113). */
export class Http2Connection implements StreamHost, ReaderHost, RequestHost {
  readonly output: FrameOutput
  readonly socket: Socket
  readonly streams: ReadonlyMap<number, Http2Stream>
  readonly budget: FrameBudget
  sendWindow: number = DEFAULT_WINDOW
  /** The window for new streams. */
  initialWindow: number = DEFAULT_WINDOW
  /** Bytes of all streams that wait for a window or for the socket. */
  waitingBytes = 0
  reads = true
  /** Whether the host is going to call `flush`. */
  flushWaits = false
  private readonly host: Http2Host
  private readonly input: FrameInput
  private readonly reader: FrameReader
  private readonly requests: Requests
  private readonly liveness: Liveness
  private readonly pings: PingAnswers
  private prefaceAt = 0
  /** The streams that have output and a window of their own for it, in the order of their turns. */
  private readonly ready = new Set<StreamOutput>()
  /** The responses that were sent since the last frame of the peer: nothing shows that they have arrived. */
  private readonly unconfirmed: Http2Stream[] = []
  /** When the peer makes its table for headers smaller, the next headers must begin with the new size. */
  private table: 'unchanged' | 'smaller' | 'off' = 'unchanged'
  /** Time that the input has taken since the connection last gave way to the others. */
  private busyMs = 0
  private hasUnreadOutput = false
  private isDraining = false
  private closeReason = ''
  private remote = ''
  private local = ''

  constructor(socket: Socket, host: Http2Host, nowMs: number) {
    const { limits } = host
    this.socket = socket
    this.host = host
    this.output = new FrameOutput(socket, host.memory)
    this.budget = new FrameBudget(limits.controlFramesMax)
    this.liveness = new Liveness(limits, nowMs)
    this.pings = new PingAnswers(host.clock, (payload) => {
      this.output.frame(FrameType.PING, FrameFlag.ACK, NO_STREAM, payload)
      this.outputWaits()
    })
    this.requests = new Requests(this, limits)
    this.streams = this.requests.streams
    this.reader = new FrameReader(this, this.requests, limits.headerBytesMax)
    this.input = new FrameInput(this.reader)
  }

  /** The address of the client, also behind a load balancer that names it. */
  get remoteAddress(): string {
    if (this.remote === '')
      this.remote = hostAndPort(this.socket.remoteAddress, this.socket.remotePort)
    return this.remote
  }

  get localAddress(): string {
    if (this.local === '') this.local = hostAndPort(this.socket.localAddress, this.socket.localPort)
    return this.local
  }

  /** Bytes of a frame and of a block of headers whose ends have not come yet. */
  get inputBytes(): number {
    return this.input.heldBytes + this.reader.blocks.heldBytes
  }

  /** Whether anything has come from the peer. Nothing may be sent before: its first byte tells whether it uses TLS. */
  private get hasSpoken(): boolean {
    return this.prefaceAt > 0
  }

  /** Gets bytes of the socket, which are valid only until this call returns. */
  receive(bytes: Buffer): void {
    let at = 0
    if (!this.hasSpoken) this.greet()
    while (this.prefaceAt < PREFACE.length && at < bytes.length) {
      if (bytes[at++] !== PREFACE[this.prefaceAt++]) {
        // Something else than HTTP/2 would not understand a GOAWAY.
        this.close('no_http2')
        return
      }
    }
    if (!this.reads) return
    const { clock } = this.host
    const startedMs = clock.monotonicMs()
    this.input.push(at === 0 ? bytes : bytes.subarray(at))
    this.spendTime(clock.monotonicMs() - startedMs)
  }

  outputWaits(): void {
    if (this.flushWaits) return
    this.flushWaits = true
    this.host.outputWaits(this)
  }

  flush(): void {
    this.pumpAll()
    this.flushWaits = false
    this.output.flush()
    // Messages wait while the socket is blocked, but a peer could fill the memory with answers to its pings and headers.
    if (this.output.pendingBytes <= UNREAD_OUTPUT_MAX) return
    this.hasUnreadOutput = true
    this.socket.pause()
  }

  /** The socket takes output again. */
  drained(): void {
    this.output.unblock()
    this.hasUnreadOutput = false
    if (this.busyMs < TURN_MS) this.socket.resume()
    if (this.ready.size > 0) this.outputWaits()
  }

  writeHeaders(id: number, flags: number, headers: Uint8Array): void {
    const { output } = this
    if (this.table !== 'smaller') return output.frame(FrameType.HEADERS, flags, id, headers)
    this.table = 'off'
    output.frame(FrameType.HEADERS, flags, id, Buffer.concat([NO_TABLE, headers]))
  }

  waits(stream: StreamOutput, bytes: number): void {
    if (bytes < 0) this.liveness.hasMoved = true
    this.waitingBytes += bytes
    this.schedule(stream)
  }

  /** Gives a stream its turn at the end of this event, if it can send. */
  schedule(stream: StreamOutput): void {
    if (stream.hasWaiting && stream.sendWindow > 0) {
      this.ready.add(stream)
      this.outputWaits()
    } else this.ready.delete(stream)
  }

  sentAll(stream: StreamOutput): void {
    const request = stream as Http2Stream
    this.requests.finish(request)
    if (request.canBeLost) this.unconfirmed.push(request)
  }

  /** Asks the peer to make its next requests on another connection. Requests that it has sent are served. */
  drain(reason: string): void {
    if (!(this.hasSpoken && this.reads)) return
    this.isDraining = true
    writeGoAway(this.output, WINDOW_MAX, ErrorCode.NO_ERROR, reason)
    this.outputWaits()
  }

  /** Looks whether the peer is still there, and renews its budgets. To be called several times in `silentMs`. */
  sweep(nowMs: number): void {
    this.budget.refill()
    this.requests.sweep()
    if (this.requests.lastId > RECONNECT_STREAM_ID && !this.isDraining)
      this.drain('stream IDs are nearly exhausted')
    const { blocked, pendingBytes } = this.output
    const finding = this.liveness.check(nowMs, blocked || this.waitingBytes > 0, pendingBytes)
    if (finding === null) return
    if (finding !== 'ask') return this.close(finding)
    if (!this.hasSpoken) return this.close('silent')
    if (!this.reads) return
    writePing(this.output)
    this.outputWaits()
  }

  /** Closes after the output was sent. */
  end(reason: string, code: number = ErrorCode.NO_ERROR): void {
    if (!this.reads) return
    if (!this.hasSpoken) return this.close(reason)
    writeGoAway(this.output, this.requests.lastId, code, reason)
    this.stop(reason)
    this.output.flush()
    this.socket.end()
  }

  /** Closes at once. */
  close(reason: string): void {
    this.stop(reason)
    this.lose()
    this.socket.destroy()
  }

  /** The socket has closed. */
  closed(error: Error | null): void {
    this.stop(error === null ? 'peer_closed' : 'socket_error')
    if (error !== null) this.lose()
    this.host.gone(this, this.closeReason)
  }

  heard(): void {
    this.liveness.isHeard = true
    if (this.unconfirmed.length > 0) this.unconfirmed.length = 0
  }

  spend(frames: number): boolean {
    if (!this.budget.spend(frames)) this.end('too many control frames', ErrorCode.ENHANCE_YOUR_CALM)
    return this.reads
  }

  open(id: number, headers: HeaderList, isComplete: boolean): Http2Stream {
    const stream = this.host.open(this, id, headers, isComplete)
    if (stream.isOver) this.spend(1)
    else this.budget.earn(0)
    return stream
  }

  answerPing(payload: Buffer): void {
    this.pings.received(payload)
  }

  widen(bytes: number): void {
    if (bytes === 0) return this.end('window increment must not be 0', ErrorCode.PROTOCOL_ERROR)
    if (this.sendWindow + bytes > WINDOW_MAX) return this.windowTooLarge()
    this.sendWindow += bytes
    if (this.ready.size > 0) this.outputWaits()
  }

  applySettings({ streamWindow, tableBytes }: PeerSettings): void {
    if (tableBytes < TABLE_BYTES_MAX && this.table === 'unchanged') this.table = 'smaller'
    const change = (streamWindow ?? this.initialWindow) - this.initialWindow
    if (change !== 0) {
      if (!this.spend(Math.floor(this.streams.size / STREAMS_PER_FRAME))) return
      this.initialWindow += change
      for (const stream of this.streams.values()) {
        stream.sendWindow += change
        if (stream.sendWindow > WINDOW_MAX) return this.windowTooLarge()
        this.schedule(stream)
      }
    }
    this.output.begin(FrameType.SETTINGS, FrameFlag.ACK, NO_STREAM, 0)
    this.outputWaits()
  }

  private greet(): void {
    const { headerBytesMax, streamsMax } = this.host.limits
    writeSettings(this.output, streamsMax, STREAM_WINDOW, headerBytesMax)
    writeCredit(this.output, NO_STREAM, CONNECTION_WINDOW - DEFAULT_WINDOW)
    this.outputWaits()
  }

  /**
   * Node reads megabytes from one socket before it turns to the next. Valid input can be costly too, such as thousands of
   * tiny compressed messages, so the budget of frames alone would not protect the other connections.
   */
  private spendTime(elapsedMs: number): void {
    const wasPaused = this.busyMs >= TURN_MS
    this.busyMs += elapsedMs
    if (wasPaused || this.busyMs < TURN_MS) return
    this.socket.pause()
    this.host.clock.soon(() => {
      this.busyMs = 0
      if (!this.hasUnreadOutput) this.socket.resume()
    })
  }

  /** Lets the ready streams send by turns, until all have to wait for a window or for the socket. */
  private pumpAll(): void {
    if (this.ready.size === 0) return
    for (const stream of this.ready) {
      if (this.output.blocked || this.sendWindow <= 0) return
      // A stream that can send more after its turn joins the set again at its end.
      this.ready.delete(stream)
      stream.pump()
    }
  }

  private windowTooLarge(): void {
    this.end('flow-control window is too large', ErrorCode.FLOW_CONTROL_ERROR)
  }

  private lose(): void {
    for (const stream of this.unconfirmed) stream.lost()
    this.unconfirmed.length = 0
  }

  private stop(reason: string): void {
    if (!this.reads) return
    this.reads = false
    this.closeReason = reason
    this.pings.cancel()
    this.input.clear()
    this.reader.blocks.clear()
    this.requests.abortAll()
  }
}
