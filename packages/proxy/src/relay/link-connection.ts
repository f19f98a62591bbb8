import type { Clock, Timer } from '@apogee/env'
import { ApogeeRequestCode, type Frame, RAFT_MEMBER, ResponseCode } from '@apogee/protocol'
import {
  type Connection,
  DRAIN_MS,
  type FrameBytes,
  HOLD_MS,
  type OpenRequest,
  OUTAGE_MS,
  Relay,
  type Response,
} from '@apogee/remoting'
import type { Memberships } from './memberships.ts'
import { type Refusal, refusal, unavailable } from './refusals.ts'
import type { ReplicaSet } from './replica-set.ts'

const RECONNECT_MS = 50
/** The pause after a broker has refused the handshake. */
const REFUSED_MS = 1000
/** Without requests, the pause doubles after each failure, up to the interval of heartbeats. */
const IDLE_RECONNECT_MAX_MS = 30_000
/** A connection that has lasted this long ends a series of failures. */
const STABLE_MS = 5000
/** The client stays a member at the old master for this long, because other proxies still ask it for the members. */
const LINGER_MS = 750
/** A broker that takes no output for this long no longer stops the reading from the client. */
const STALL_MS = 200

/** The proxy, as its connections to brokers see it. */
export interface ConnectionHost {
  readonly clock: Clock
  readonly nowMs: number
  /** Whether a broker must learn the client's address, because its rules may depend on it. */
  readonly needsHandshake: boolean
  dial(address: string, client: Connection): Connection
  notAdmitted(replicaSet: ReplicaSet, reason: string): void
}

/** The link that uses a connection. */
export interface ConnectionUser<T> {
  readonly replicaSet: ReplicaSet
  readonly hasWaitingRequests: boolean
  /** Such a link is exempt from the limit on handshakes, because its client may not retry. */
  readonly hasWaitingWrites: boolean
  advance(): void
  /** Calls `advance` in a moment. */
  advanceSoon(): void
  /** Sees each frame of a broker, with the request that it answers. Returns whether it goes to the client unchanged. */
  received(broker: Connection, frame: Frame, request: T | undefined): boolean
  /** Takes back the requests that a connection has not answered, in their order. */
  interrupted(requests: T[]): void
}

interface Member {
  readonly client: Connection
  readonly memberships: Memberships
}

/** Keeps one client connected to the current broker of one name, and registered in its groups there. */
export class LinkConnection<T extends OpenRequest> {
  /** The response to all requests for a while, after the broker has refused the handshake. */
  rejection: Refusal | null = null
  /** Why there is no connection. */
  failure = 'no connection was made in time'
  private readonly user: ConnectionUser<T>
  private readonly member: Member
  private readonly host: ConnectionHost
  private relay: Relay<T> | null = null
  private isAttached = false
  private isStalled = false
  private isClosed = false
  private drainsSinceMs: number | null = null
  private congestedSinceMs: number | null = null
  private failures = 0
  private failedMs = Number.NEGATIVE_INFINITY
  private reconnectTimer: Timer | null = null

  constructor(user: ConnectionUser<T>, member: Member, host: ConnectionHost) {
    this.user = user
    this.member = member
    this.host = host
  }

  /** Whether `send` may be called. */
  get isPassing(): boolean {
    const { replicaSet } = this.user
    if (!this.isAttached || this.isStalled || replicaSet.isDown) return false
    const { broker } = this.relay!
    return broker.open && broker.name === replicaSet.address
  }

  get isBusy(): boolean {
    return this.relay?.isBusy === true
  }

  /** Whether `advance` must be called again in a moment. */
  get hasDeadline(): boolean {
    if (this.relay === null) return false
    if (this.congestedSinceMs !== null || this.drainsSinceMs !== null) return true
    return this.user.replicaSet.isDown
  }

  /** The requests that the broker has received and not answered, by opaque. Null without a connection. */
  get unanswered(): Map<number, T> | null {
    return this.relay?.unanswered ?? null
  }

  /** `request` is null for a frame that gets no response. */
  send(frame: FrameBytes, request: T | null): void {
    const relay = this.relay!
    relay.toBroker(frame, request)
    if (this.congestedSinceMs !== null || !relay.isCongested) return
    this.congestedSinceMs = this.host.nowMs
    this.user.advanceSoon()
  }

  /** Reacts to a change of the broker or of the connection, and to deadlines. */
  advance(): void {
    this.checkRelay()
    if (this.relay === null) this.connect()
    this.attach()
  }

  /** Closes the connection, and makes no further one. */
  close(): void {
    this.isClosed = true
    this.reconnectTimer?.cancel()
    this.disconnect()
  }

  private checkRelay(): void {
    const { relay } = this
    const { replicaSet } = this.user
    if (relay === null) return
    if (relay.state === 'closed') this.lost(relay)
    else if (relay.broker.name !== replicaSet.address) this.drain(relay)
    else if (replicaSet.downMs >= OUTAGE_MS) this.disconnect()
    else {
      this.drainsSinceMs = null
      this.checkCongestion(relay)
    }
  }

  private lost(relay: Relay<T>): void {
    const { replicaSet } = this.user
    if (relay.broker.name === replicaSet.address) {
      this.failure = relay.failure || 'the connection was closed'
      this.failed(relay, relay.refusal)
      replicaSet.connectionFailed()
    }
    this.disconnect()
  }

  private failed({ broker }: Relay<T>, response: Pick<Response, 'code' | 'remark'> | null): void {
    const { host } = this
    const { replicaSet } = this.user
    if (host.nowMs - broker.openedMs >= STABLE_MS) this.failures = 0
    this.failures++
    this.failedMs = host.nowMs
    if (response === null) return
    const { code, remark } = response
    if (code !== ResponseCode.NO_PERMISSION) {
      this.rejection = unavailable(replicaSet.name, remark ?? `it responded with code ${code}`)
      return
    }
    host.notAdmitted(replicaSet, remark ?? '')
    const advice = host.needsHandshake
      ? "the proxy's innerClientAuthenticationCredentials must belong to a Super user there, and the broker must be an Apogee broker of version 0.7.0 or later"
      : 'the proxy needs authenticationEnabled and innerClientAuthenticationCredentials'
    this.rejection = refusal(
      'not_admitted',
      `${replicaSet.name} does not admit the proxy: ${advice}`,
    )
  }

  private drain(relay: Relay<T>): void {
    const { clock, nowMs } = this.host
    this.drainsSinceMs ??= nowMs
    const mayRespond = relay.isBusy && this.user.replicaSet.didPreviousRespond
    if (mayRespond && nowMs - this.drainsSinceMs < DRAIN_MS) return
    this.detach(relay)
    if (relay.isCongested) abort(relay)
    else clock.after(LINGER_MS, () => relay.close())
  }

  private checkCongestion(relay: Relay<T>): void {
    if (!relay.isCongested) this.congestedSinceMs = null
    if (this.congestedSinceMs === null) {
      this.isStalled = false
      return
    }
    const activeMs = Math.max(this.congestedSinceMs, relay.broker.receivedMs, relay.broker.sentMs)
    const isStalled = this.host.nowMs - activeMs >= STALL_MS
    if (isStalled && !this.isStalled) relay.resumeClient()
    this.isStalled = isStalled
  }

  private connect(): void {
    const { host, user } = this
    const { memberships } = this.member
    const { replicaSet } = user
    if (replicaSet.changedMs > this.failedMs) this.failures = 0
    const waitMs = this.failures === 0 ? 0 : this.failedMs + this.pauseMs - host.nowMs
    if (waitMs <= 0) this.rejection = null
    if (this.isClosed || replicaSet.isDown) return
    // A client needs a connection even without requests, to be a member of its groups.
    if (!user.hasWaitingRequests && memberships.frames.length === 0) return
    this.reconnectTimer?.cancel()
    if (waitMs > 0) {
      this.reconnectTimer = host.clock.after(waitMs, () => user.advanceSoon())
      return
    }
    if (replicaSet.handshakes.hasRoom || user.hasWaitingWrites) this.dial()
    else replicaSet.handshakes.wait(user, HOLD_MS)
  }

  private dial(): void {
    const { host, user } = this
    const { client } = this.member
    const { replicaSet } = user
    const fields = new Map([
      ['client', client.remoteAddress],
      ['bname', replicaSet.name],
    ])
    const broker = host.dial(replicaSet.address, client)
    replicaSet.handshakes.begin(broker)
    const relay: Relay<T> = new Relay(client, broker, {
      handshake: { code: ApogeeRequestCode.PROXY_CONNECTION, fields },
      changed: () => {
        // A close can be reported in the middle of any method of this class.
        if (relay.state === 'closed') return user.advanceSoon()
        user.advance()
        replicaSet.handshakes.end(broker)
      },
      passes: (frame, request) => user.received(broker, frame, request),
    })
    this.relay = relay
  }

  /** The time between the last failure and the next attempt. */
  private get pauseMs(): number {
    const shortestMs = this.rejection === null ? RECONNECT_MS : REFUSED_MS
    if (this.user.hasWaitingRequests) return shortestMs
    return Math.min(IDLE_RECONNECT_MAX_MS, shortestMs * 2 ** (this.failures - 1))
  }

  private attach(): void {
    const { relay } = this
    const { replicaSet } = this.user
    if (relay === null || this.isAttached) return
    if (relay.state === 'unsupported' && this.host.needsHandshake) {
      const remark = 'PROXY_CONNECTION is not supported'
      this.failed(relay, { code: ResponseCode.NO_PERMISSION, remark })
      this.disconnect()
      this.user.advanceSoon()
      return
    }
    if (relay.state === 'unsupported') relay.open()
    if (relay.state !== 'open') return
    this.isAttached = true
    replicaSet.isRaft = relay.accepted?.fields.has(RAFT_MEMBER) === true
    for (const frame of this.member.memberships.frames) {
      this.send(whole(frame), null)
      replicaSet.memberJoined()
    }
  }

  private disconnect(): void {
    const { relay } = this
    if (relay === null) return
    const takesNoOutput = this.isStalled || this.user.replicaSet.isDown
    this.detach(relay)
    if (takesNoOutput) abort(relay)
    else relay.close()
  }

  private detach({ unanswered }: Relay<T>): void {
    const requests = [...unanswered.values()]
    unanswered.clear()
    this.relay = null
    this.isAttached = false
    this.isStalled = false
    this.drainsSinceMs = null
    this.congestedSinceMs = null
    this.user.interrupted(requests)
  }
}

/** After an orderly close, a broker that takes no output would keep the connection and its memory. */
function abort<T extends OpenRequest>(relay: Relay<T>): void {
  relay.broker.abort('relay_ended')
  relay.close()
}

export function whole(buffer: Buffer): FrameBytes {
  return { buffer, start: 0, end: buffer.length }
}
