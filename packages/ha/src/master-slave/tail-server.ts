import { type Env, type Net, NO_EVENTS, type Socket } from '@apogee/env'
import { HaMaster } from './ha-master.ts'
import {
  type HaDeps,
  type HaMasterOptions,
  type HaSlaveOptions,
  quietLogger,
  reversed,
} from './ha-options.ts'

const FRAME_BYTES = 1 << 18

/**
 * Serves a TailFetcher: sends the master the lost end of its log. For that it runs an HaMaster on this slave's log,
 * over the connection that the slave has opened to its master.
 */
export class TailServer {
  private readonly master: HaMaster
  private readonly socket: Socket

  /** `closed` is called when the socket has closed, but not after `stop`. */
  constructor(
    socket: Socket,
    options: HaSlaveOptions,
    { env, log, replication, storeNote }: HaDeps,
    closed: (error: Error | null) => void,
  ) {
    this.socket = socket
    const accepting = new OneSocket(env.net)
    const own: Env = { clock: env.clock, disk: env.disk, random: env.random, net: accepting }
    const deps = { env: own, log: quietLogger(log), replication, storeNote }
    this.master = new HaMaster(masterOptions(socket, options), deps)
    void this.master.start()
    accepting.accept(socket)
    const { events } = socket
    socket.events = {
      data: (bytes) => events.data(bytes),
      drained: () => events.drained(),
      closed: (error) => {
        events.closed(error)
        this.master.stop()
        closed(error)
      },
    }
  }

  /** Handles the bytes that arrived before this server took over the socket. */
  read(bytes: Buffer): void {
    if (bytes.length > 0) this.socket.events.data(bytes)
  }

  stop(): void {
    this.socket.events = NO_EVENTS
    this.master.stop()
  }
}

/** A network whose `listen` opens no port: the listener gets the one socket that is passed to `accept`. */
class OneSocket implements Net {
  accept: (socket: Socket) => void = () => {}
  readonly connect: Net['connect']
  readonly lookup: Net['lookup']

  constructor(net: Net) {
    this.connect = (options) => net.connect(options)
    this.lookup = (host, done) => net.lookup(host, done)
  }

  readonly listen: Net['listen'] = (_options, accept, ready) => {
    this.accept = accept
    ready(null, 0)
    return { port: 0, close() {} }
  }
}

function masterOptions(socket: Socket, options: HaSlaveOptions): HaMasterOptions {
  return {
    ...reversed(options),
    host: '',
    port: 0,
    // The slave has opened this connection itself, so that the peer needs no further permission.
    allowedPeers: [socket.remoteAddress],
    inSyncReplicas: 1,
    slaveTimeoutMs: options.housekeepingMs,
    gapMax: Number.MAX_SAFE_INTEGER,
    apacheFrameBytes: FRAME_BYTES,
    frameBytes: FRAME_BYTES,
    bytesPerSecondMax: Number.POSITIVE_INFINITY,
    fromLastFile: false,
    connectionsMax: 1,
    handshakeTimeoutMs: options.connectTimeoutMs,
  }
}
