import type { ConnectOptions, ProxyHeaderOptions, TlsIdentity } from '@apogee/env'
import { LanguageCode } from '@apogee/protocol'

/**
 * The kinds of work that requests cause. A request that waited longer than the limit of its lane is answered SYSTEM_BUSY
 * instead of being served (Java: the waitTimeMillsIn…Queue settings of BrokerConfig).
 */
export type Lane = 'send' | 'pull' | 'ack' | 'heartbeat' | 'route' | 'admin'

/** The limits of every connection, accepted or made. */
export interface ConnectionLimits {
  /** Longest frame accepted, in bytes, its length field included. A longer one closes the connection. */
  frameSizeMax: number
  /** Longest frame header accepted, in bytes. */
  headerSizeMax: number
  /** A connection is closed when no byte has passed in either direction for this long. */
  idleMs: number
  /** A connection is closed when a frame is not complete this long after its first bytes. */
  frameAssemblyMs: number
  /** A server stops reading from a connection that has this many unanswered requests. */
  unansweredPerConnectionMax: number
  /** Requests that we may send over one connection before their responses; further ones fail with REMOTING_TOO_MANY. */
  requestsPerConnectionMax: number
  /** Reading from a connection pauses while more than this many of its bytes wait to be handled. */
  inputPauseBytes: number
  /**
   * While a peer has more than this many bytes of output to take, a server does not read from it, and requests that we send
   * to it fail with REMOTING_TOO_MANY.
   */
  outputPauseBytes: number
  /** A connection is closed when its peer has more than this many bytes of output to take. */
  outputCloseBytes: number
  /** A connection is closed when its peer has taken none of the pending output for this long. */
  outputStalledMs: number
  /** Memory that all connections may take together, for input and output. Beyond it, those above the average are paused. */
  inFlightBytesMax: number
  /** Beyond this many bytes for all connections together, those that have held the most for the longest are closed. */
  inFlightCloseBytes: number
  /** Longest pause because of inFlightBytesMax; then the connections that hold the memory are closed. */
  inFlightPausedMs: number
  /** Unanswered requests of all connections together. When there are this many, only heartbeats and acks are served. */
  unansweredMax: number
  /** How long the frames of one connection are handled before the next connection gets its turn. */
  sliceMs: number
  /** The longest time that a request may wait for its turn, by lane. Older ones are answered SYSTEM_BUSY. */
  laneAgeLimitMs: Record<Lane, number>
  /** Reply memory kept for reuse, in bytes. */
  outputPoolBytes: number
  /** Interval at which deadlines and idle or stalled connections are checked. No time-out here is more exact than this. */
  tickMs: number
}

export interface RemotingServerOptions extends ConnectionLimits {
  host: string
  /** 0 = any free port. */
  port: number
  /** Largest number of connections; further ones are refused. */
  connectionsMax: number
  /** Largest number from one address. Lower than connectionsMax, so that one machine cannot lock out the others. */
  connectionsPerAddressMax: number
  /** Refused connections that may wait for their first request, to be told the reason. Further ones are closed at once. */
  refusalsMax: number
  /** A connection that has not sent a whole frame within this time is closed when a new one needs its place. */
  firstFrameMs: number
  /** Turns on TCP keep-alive after this long without traffic, which finds peers whose machine has vanished. */
  keepAliveMs?: number
  /**
   * Turns on TLS. Clients may use it or not, on the same port: the first byte tells which. Called for each TLS handshake;
   * when it returns null, the bytes are read as plain frames.
   */
  tls?: () => TlsIdentity | null
  /** Accepts the PROXY protocol from load balancers. */
  proxyHeader?: ProxyHeaderOptions
}

const MIB = 1024 * 1024
const APACHE_IDLE_MS = 120_000

/** Apache's servers limit only the idle time, so a slow transfer is allowed at least that long. */
export function idleLimits(
  idleMs: number,
): Pick<ConnectionLimits, 'idleMs' | 'frameAssemblyMs' | 'outputStalledMs'> {
  const transferMs = Math.max(idleMs, APACHE_IDLE_MS)
  return { idleMs, frameAssemblyMs: transferMs, outputStalledMs: transferMs }
}

const connectionLimits: ConnectionLimits = {
  frameSizeMax: 16 * MIB,
  // The properties of a message may take 32,767 bytes, and JSON writes each separator between them as six characters.
  headerSizeMax: 256 * 1024,
  idleMs: 120_000,
  frameAssemblyMs: 30_000,
  unansweredPerConnectionMax: 1_024,
  requestsPerConnectionMax: 1_024,
  inputPauseBytes: MIB,
  outputPauseBytes: 8 * MIB,
  outputCloseBytes: 64 * MIB,
  outputStalledMs: 30_000,
  inFlightBytesMax: 72 * MIB,
  inFlightCloseBytes: 96 * MIB,
  inFlightPausedMs: 1_000,
  unansweredMax: 200_000,
  sliceMs: 2,
  laneAgeLimitMs: {
    send: 2_000,
    pull: 5_000,
    ack: 3_000,
    heartbeat: 31_000,
    route: 5_000,
    admin: 5_000,
  },
  outputPoolBytes: 16 * MIB,
  tickMs: 50,
}

/** Every option with its default. */
export const remotingServerDefaults: Omit<RemotingServerOptions, 'host' | 'port' | 'tls'> = {
  ...connectionLimits,
  ...idleLimits(APACHE_IDLE_MS),
  connectionsMax: 16_000,
  connectionsPerAddressMax: 8_000,
  refusalsMax: 64,
  firstFrameMs: 10_000,
}

export interface LivenessOptions {
  /** Time without incoming data after which a connection is pinged. */
  idleMs: number
  /** Time without incoming data after a ping until the connection is closed. */
  timeoutMs: number
}

export interface RemotingClientOptions extends ConnectionLimits {
  /** Time to connect. The DNS lookup of a name has its own timeout. */
  connectTimeoutMs: number
  /** Turns on the search for half-open connections. */
  liveness?: LivenessOptions
  /** Header format of the frames that we send: 0 = JSON, 1 = ROCKETMQ. A request code above 16 bits always goes as JSON. */
  serializeType: 0 | 1
  /** LanguageCode in the frames that we send. */
  language: number
  /** The version in our requests, if it is not CURRENT_VERSION. */
  version?: number
  tls?: NonNullable<ConnectOptions['tls']>
}

/** Every option with its default. */
export const remotingClientDefaults: Omit<RemotingClientOptions, 'tls' | 'liveness'> = {
  ...connectionLimits,
  requestsPerConnectionMax: 65_536,
  outputPauseBytes: 32 * MIB,
  connectTimeoutMs: 3_000,
  serializeType: 0,
  language: LanguageCode.JAVA,
}
