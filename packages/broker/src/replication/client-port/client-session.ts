import { Frame, ResponseCode } from '@apogee/protocol'
import {
  type Connection,
  closeForRetry,
  type HeldRequest,
  HeldRequests,
  type OpenRequest,
  type Relay,
  type RequestObserver,
  refuse,
  retriesAfterClose,
} from '@apogee/remoting'
import { readRequest } from '../raft/forwarded-request.ts'

const RECONNECT_MS = 50
/** After leadership has moved, a connection is closed when it has been idle for IDLE_MS. */
const IDLE_MS = 10
/** A connection that is still busy this long after the move gets no further requests served. */
const HOLD_AFTER_MS = 200
/** The old leader has this long to answer, because it may hang. */
const DRAIN_MS = 700

const INTERRUPTED = refuse(
  ResponseCode.SERVICE_NOT_AVAILABLE,
  'the leader of the Raft group has changed or cannot be reached: retry the request',
)
const TOO_MANY = refuse(
  ResponseCode.SERVICE_NOT_AVAILABLE,
  'too many requests are waiting for the leader of the Raft group: retry the request',
)

interface HeldFrame extends HeldRequest {
  readonly frame: Frame
}

/** The port, as its sessions see it. */
export interface SessionHost {
  readonly nowMs: number
  /** The address of the leader; null during an election. */
  readonly leader: string | null
  readonly isStopping: boolean
  readonly requests: Required<Pick<RequestObserver, 'refused'>>
  /** Whether the connections of this leader must end. */
  isReplaced(leader: string): boolean
  isPoll(code: number): boolean
  /** False while a connection that holds a request with this code must let others reach the leader first. */
  mayConnect(code: number): boolean
  /** Calls `advance` when the session may connect, or after `timeoutMs`. */
  waitToConnect(session: ClientSession, timeoutMs: number): void
  /** Connects to the leader. Returns null when that is this broker. */
  relay(client: Connection, changed: () => void): Relay | null
  /** Takes memory for a held request, or returns it when `bytes` is negative. False: there is none left. */
  reserve(bytes: number): boolean
  /** Answers the long polls that this broker holds for the connection with an error. */
  refusePolls(client: Connection): void
  /** Calls `advance` in a moment. */
  schedule(session: ClientSession): void
  unreachable(reason: string): void
}

/**
 * One connection to dLegerClientPort. Its requests are held until there is a leader, and are then served by this broker or
 * relayed.
 */
export class ClientSession {
  private readonly client: Connection
  private readonly host: SessionHost
  /** The leader that serves the connection, or is being connected to. */
  private leader: string | null = null
  private relay: Relay | null = null
  private isAttached = false
  private isHolding = true
  private readonly held = new HeldRequests<HeldFrame>()
  private sequence = 0
  private drainsSinceMs = -1
  private connectAtMs = 0
  private failure = 'the Raft group has no leader'
  private version = 0

  constructor(client: Connection, host: SessionHost) {
    this.client = client
    this.host = host
    client.isIndirect = true
    client.intercept = (frame) => this.received(frame)
    client.onClose(() => this.clientClosed())
  }

  /** Reacts to a change of the leader or of the relay, and to deadlines. */
  advance(): void {
    if (!this.client.open && this.held.length === 0) return
    if (!this.isAttached) this.attach()
    else if (this.relay?.state === 'closed') this.leaveLeader()
    else if (this.drainsSinceMs >= 0 || this.host.isReplaced(this.leader!)) this.drain()
  }

  /** The client has given up its other requests, but may close right after a one-way request. */
  private clientClosed(): void {
    this.release(this.held.take(({ frame }) => !frame.isOneway))
    if (this.held.length === 0) this.detach()
  }

  /** Returns false when this broker is to serve the frame. */
  private received(frame: Frame): boolean {
    const isAwaited = !frame.isResponse && !frame.isOneway
    if (this.isHolding && (isAwaited || !this.isAttached)) {
      if (!frame.isResponse) this.hold(frame)
      return true
    }
    this.relay?.toBroker(frame, isAwaited ? this.requestOf(frame) : null)
    return this.relay !== null
  }

  private requestOf({ code, opaque, serializeType }: Frame): OpenRequest {
    return { opaque, serializeType, isPoll: this.host.isPoll(code) }
  }

  private hold(frame: Frame): void {
    if (!this.host.reserve(memoryOf(frame))) {
      this.host.requests.refused(frame, this.client.remoteAddress, TOO_MANY)
      if (!frame.isOneway) this.client.answer(frame.opaque, frame.serializeType, TOO_MANY)
      return
    }
    const copy = new Frame()
    readRequest(Buffer.from(frame.buffer.subarray(frame.start, frame.end)), copy)
    this.version = frame.version
    this.held.hold({ frame: copy, sequence: this.sequence++, sinceMs: this.host.nowMs })
    if (this.held.length === 1) this.advance()
    else if (this.host.mayConnect(frame.code)) this.host.schedule(this)
  }

  private takeHeld(): Frame[] {
    const held = this.held.takeAll()
    this.release(held)
    return held.map(({ frame }) => frame)
  }

  private release(held: readonly HeldFrame[]): void {
    for (const { frame } of held) this.host.reserve(-memoryOf(frame))
  }

  private attach(): void {
    const { host } = this
    if (host.isStopping) return this.close()
    // A health check sends nothing, and needs no connection to the leader.
    if (this.held.length === 0) return
    const leftMs = this.held.deadlineMs - host.nowMs
    if (leftMs <= 0) {
      host.unreachable(this.failure)
      return this.close()
    }
    if (!this.connect()) return host.waitToConnect(this, leftMs)
    if (this.leader === null || this.relay?.state === 'connecting') return host.schedule(this)
    if (this.relay?.state === 'unsupported') {
      // As on the main port, this follower serves pulls and forwards sends.
      this.relay.close()
      this.relay = null
    }
    this.isAttached = true
    this.isHolding = false
    for (const frame of this.takeHeld()) this.client.serve(frame)
    if (!this.client.open) this.detach()
  }

  /** Returns false when too many other connections are waiting for the leader. */
  private connect(): boolean {
    const { leader, nowMs } = this.host
    if (this.relay?.state === 'closed') {
      this.failure = this.relay.failure
      this.connectAtMs = nowMs + RECONNECT_MS
      this.detach()
    } else if (this.leader !== leader) this.detach()
    if (this.leader !== null || leader === null || nowMs < this.connectAtMs) return true
    if (!this.held.some(({ frame }) => this.host.mayConnect(frame.code))) {
      this.failure = 'too many connections are waiting for the leader'
      return false
    }
    this.leader = leader
    this.relay = this.host.relay(this.client, () => this.advance())
    return true
  }

  /** Lets the old leader answer what it has received, so that a planned change duplicates no message. */
  private drain(): void {
    const { client, host } = this
    const { nowMs } = host
    if (this.drainsSinceMs < 0) this.drainsSinceMs = nowMs
    const drainedMs = nowMs - this.drainsSinceMs
    this.isHolding = drainedMs >= HOLD_AFTER_MS
    const isBusy = this.relay?.isBusy ?? client.unanswered > 0
    const isIdle = this.isHolding || nowMs - Math.max(client.receivedMs, client.sentMs) >= IDLE_MS
    if ((isIdle && !isBusy) || drainedMs >= DRAIN_MS) this.leaveLeader()
    else host.schedule(this)
  }

  /**
   * Closes the connection, so that the client repeats its requests at the next leader. The Go client does not do that, and
   * waits for the timeout of every request that it has written to a closing connection. It keeps its connection.
   */
  private leaveLeader(): void {
    this.host.refusePolls(this.client)
    for (const request of this.relay?.unanswered.values() ?? []) this.interrupt(request)
    this.detach()
    if (this.client.peerTraits.writesToClosingConnection) this.attach()
    else this.close()
  }

  private detach(): void {
    this.relay?.close()
    this.relay = null
    this.leader = null
    this.isAttached = false
    this.isHolding = true
    this.drainsSinceMs = -1
  }

  private close(): void {
    for (const frame of this.takeHeld()) {
      this.host.requests.refused(frame, this.client.remoteAddress, INTERRUPTED)
      if (!frame.isOneway) this.interrupt(this.requestOf(frame))
    }
    this.detach()
    closeForRetry(this.client, this.version, 'leader_changed')
  }

  private interrupt({ opaque, serializeType }: OpenRequest): void {
    if (retriesAfterClose(this.client, this.version)) return
    this.client.answer(opaque, serializeType, INTERRUPTED)
  }
}

/** The bytes of a held frame, and an estimate for its objects. */
function memoryOf({ end, start }: Frame): number {
  return end - start + 1024
}
