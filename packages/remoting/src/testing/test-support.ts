import type { Logger } from '@apogee/base'
import type { ConnectOptions, Listener, Net, Socket, SocketEvents } from '@apogee/env'
import { ManualClock } from '@apogee/env/testing'
import {
  CURRENT_VERSION,
  type ExtFields,
  encodeFrame,
  Frame,
  FrameScanner,
  LanguageCode,
  RequestCode,
  writeEmptyReply,
} from '@apogee/protocol'
import { success } from '../connection/answer.ts'
import type { Connection } from '../connection/connection.ts'
import type { Lane, RemotingServerOptions } from '../options.ts'
import { RemotingServer } from '../remoting-server.ts'
import type { FrameHandler, Handler } from '../requests/handler.ts'
import { HandlerRegistry } from '../requests/handler.ts'

// Support for the tests of this package: sockets whose peer is the test, and servers with such clients.

/** A socket whose peer is the test: `deliver` sends bytes as the peer, `output` returns the bytes that the peer got. */
export class FakeSocket implements Socket {
  events: SocketEvents = { data() {}, drained() {}, closed() {} }
  remoteAddress = '10.0.0.7'
  remotePort = 4711
  localAddress = '10.0.0.1'
  localPort = 10911
  encrypted = false
  paused = false
  ended = false
  gone = false
  /** While this is set, the peer takes no bytes. */
  stuck = false
  writes = 0
  pendingBytes = 0
  private taken: Buffer[] = []
  private held: { bytes: Uint8Array; sent: (() => void) | undefined }[] = []

  deliver(bytes: Buffer): void {
    if (!this.gone) this.events.data(bytes)
  }

  write(bytes: Uint8Array, sent?: () => void): boolean {
    this.writes++
    if (this.gone) {
      sent?.()
      return true
    }
    this.held.push({ bytes, sent })
    this.pendingBytes += bytes.length
    if (!this.stuck) this.take()
    return this.pendingBytes === 0
  }

  /** Lets the peer take all pending bytes. */
  take(): void {
    const held = this.held
    this.held = []
    this.pendingBytes = 0
    for (const { bytes, sent } of held) {
      this.taken.push(Buffer.from(bytes))
      sent?.()
    }
  }

  drain(): void {
    this.stuck = false
    this.take()
    this.events.drained()
  }

  /** Returns the bytes that the peer got since the last call. */
  output(): Buffer {
    const bytes = Buffer.concat(this.taken)
    this.taken = []
    return bytes
  }

  pause(): void {
    this.paused = true
  }

  resume(): void {
    this.paused = false
  }

  end(): void {
    this.ended = true
    this.take()
  }

  destroy(error?: Error): void {
    this.peerCloses(error ?? null)
  }

  peerCloses(error: Error | null = null): void {
    if (this.gone) return
    this.gone = true
    for (const { sent } of this.held) sent?.()
    this.held = []
    this.pendingBytes = 0
    this.events.closed(error)
  }
}

/** A network without peers. `open` connects a peer to the server; `connecting` lists the connections of a client. */
export class FakeNet implements Net {
  readonly connecting: { options: ConnectOptions; socket: FakeSocket }[] = []
  private accept: (socket: Socket) => void = () => {}

  listen(
    options: { port: number },
    accept: (socket: Socket) => void,
    ready: (error: Error | null, port: number) => void,
  ): Listener {
    this.accept = accept
    const port = options.port === 0 ? 10911 : options.port
    ready(null, port)
    return { port, close: (done) => done?.() }
  }

  readonly lookup: Net['lookup'] = (host, done) => queueMicrotask(() => done(null, [host]))

  connect(options: ConnectOptions): Socket {
    const socket = new FakeSocket()
    this.connecting.push({ options, socket })
    return socket
  }

  /** Connects a peer to the server. */
  open(remoteAddress = '10.0.0.7'): FakeSocket {
    const socket = new FakeSocket()
    socket.remoteAddress = remoteAddress
    this.accept(socket)
    return socket
  }
}

interface TestFrame {
  code: number
  opaque: number
  flag?: number
  serializeType?: 0 | 1
  remark?: string | null
  fields?: ExtFields | null
  body?: Buffer | null
}

export function frameOf(content: TestFrame): Buffer {
  return encodeFrame({
    flag: 0,
    serializeType: 0,
    language: LanguageCode.JAVA,
    version: CURRENT_VERSION,
    ...content,
  })
}

/** Decodes all frames in `bytes`. Fails when bytes are left that are no frame. */
export function framesIn(bytes: Buffer): Required<TestFrame>[] {
  const scanner = new FrameScanner({ frameMax: 64 << 20 })
  const frame = new Frame()
  const found: Required<TestFrame>[] = []
  scanner.push(bytes)
  while (scanner.next(frame) === true) {
    found.push({
      code: frame.code,
      opaque: frame.opaque,
      flag: frame.flag,
      serializeType: frame.serializeType,
      remark: frame.remark() as string | null,
      fields: frame.fields() as ExtFields,
      body: Buffer.from(frame.body()),
    })
  }
  if (scanner.buffered > 0) throw new Error(`${scanner.buffered} bytes are no frame`)
  return found
}

/** Creates a logger that keeps its events. */
export function recordingLogger(): Logger & { events: Record<string, unknown>[] } {
  const events: Record<string, unknown>[] = []
  const record =
    (level: string) =>
    (fields: object): void => {
      events.push({ level, ...fields })
    }
  return {
    events,
    debug: record('debug'),
    info: record('info'),
    warn: record('warn'),
    error: record('error'),
  }
}

export interface FakeServer {
  clock: ManualClock
  net: FakeNet
  log: ReturnType<typeof recordingLogger>
  server: RemotingServer
  /** The requests that were refused without being handled: lane and reason. */
  shed: [Lane, string][]
  /** The requests that typed handlers answered: request code and response code. */
  done: [number, number][]
}

/** Starts a server whose clients are fake sockets. */
export function serve(
  handlers: Handler[],
  options: Partial<RemotingServerOptions> = {},
): FakeServer {
  const clock = new ManualClock()
  const net = new FakeNet()
  const log = recordingLogger()
  const shed: [Lane, string][] = []
  const done: [number, number][] = []
  const server = new RemotingServer(
    { host: '127.0.0.1', port: 0, ...options },
    {
      env: { clock, net },
      registry: new HandlerRegistry().add(...handlers),
      log,
      observe: {
        requestDone: (code, responseCode) => done.push([code, responseCode]),
        shed: (lane, reason) => shed.push([lane, reason]),
      },
    },
  )
  void server.start()
  return { clock, net, log, server, shed, done }
}

/** Creates a handler that calls `work`, then answers with a body of `bodySize` bytes. */
export function hotHandler(
  code: number,
  lane: Lane,
  bodySize: number,
  work: () => void = () => {},
): FrameHandler {
  return {
    code,
    lane,
    handleFrame(frame, connection) {
      work()
      connection.answer(frame.opaque, frame.serializeType, success(Buffer.alloc(bodySize)))
    },
  }
}

/** Creates a handler that parks every send; `finish` answers the `count` oldest of them. */
export function parking(): {
  send: FrameHandler
  finish: (count: number) => void
  parked: number[]
} {
  const parked: number[] = []
  const owners: Connection[] = []
  const send: FrameHandler = {
    code: RequestCode.SEND_MESSAGE_V2,
    lane: 'send',
    handleFrame(frame, connection) {
      parked.push(frame.opaque)
      owners.push(connection)
      connection.requestParked()
    },
  }
  const finish = (count: number): void => {
    for (const opaque of parked.splice(0, count)) {
      const connection = owners.shift()!
      connection.requestFinished()
      const buffer = connection.reserve(200)
      const at = connection.outputEnd
      connection.commit(writeEmptyReply(buffer, at, 0, 0, opaque, null) - at)
    }
  }
  return { send, finish, parked }
}

export function frames(
  count: number,
  code: number = RequestCode.SEND_MESSAGE_V2,
  bodySize = 0,
): Buffer {
  const body = Buffer.alloc(bodySize)
  return Buffer.concat(
    Array.from({ length: count }, (_, opaque) => frameOf({ code, opaque, body })),
  )
}

const never = Number.POSITIVE_INFINITY
/** No request is refused for its age. */
export const noAgeLimits: Record<Lane, number> = {
  send: never,
  pull: never,
  ack: never,
  heartbeat: never,
  route: never,
  admin: never,
}
