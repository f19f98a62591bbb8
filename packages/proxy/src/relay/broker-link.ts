import { isMalformed } from '@apogee/base'
import { ApogeeRequestCode, type Frame, RAFT_MEMBER, ResponseCode } from '@apogee/protocol'
import {
  type Answer,
  type Connection,
  type FrameBytes,
  Relay,
  type Response,
  refuse,
} from '@apogee/remoting'
import type { BrokerDirectory } from './broker-directory.ts'
import type { Memberships } from './memberships.ts'
import { type Refusal, type Refusals, type RefusedRequest, refusal } from './refusals.ts'
import { OUTAGE_MS, type ReplicaSet } from './replica-set.ts'
import { lastingCopy, type RequestMemory } from './request-memory.ts'
import { READ, type RequestKind } from './request-targets.ts'

/** How long a request waits for a broker. Clients give up after 3 s, and Java then closes its only connection. */
const WAIT_MS = 2500
const RECONNECT_MS = 50
/** The pause after a broker has refused the handshake. */
const REFUSED_MS = 1000
/** After a change of the master, the old one has this long to respond, so that a planned change duplicates nothing. */
const DRAIN_MS = 500
/** A broker that takes no output for this long no longer stops the reading from the client. */
const STALL_MS = 200
/** A request that makes the broker close the connection must not do so for ever. */
const RESENDS_MAX = 3
/** Longer than any broker waits for a client's response. */
const CLIENT_RESPONSE_MS = 30_000

const MEMORY_FULL = refusal(
  'memory_full',
  'too many requests are waiting for a broker (connectionMemoryMax of the proxy): retry the request',
)

/** The proxy, as its links see it. */
export interface LinkHost {
  readonly nowMs: number
  readonly directory: BrokerDirectory
  readonly refusals: Refusals
  /** Whether a broker must learn the client's address, because its rules may depend on it. */
  readonly needsHandshake: boolean
  /** The number of requests that were sent again after a broker had failed. */
  resent: number
  dial(address: string, client: Connection): Connection
  /** Calls `advance` in a moment. */
  schedule(link: BrokerLink): void
  notAdmitted(replicaSet: ReplicaSet, reason: string): void
}

/** The session of one client, as its links see it. */
export interface LinkOwner {
  readonly client: Connection
  readonly memory: RequestMemory
  readonly memberships: Memberships
}

interface LinkRequest extends RequestKind, RefusedRequest {
  /** A copy of the frame. Null when there was no memory for it, so that it cannot be sent again. */
  readonly bytes: Buffer | null
  /** Gets the response in place of the client. */
  readonly done: ((answer: Answer) => void) | null
  /** When the request arrived. For a long poll, when its broker was lost. */
  sinceMs: number
  resends: number
}

/**
 * The requests of one client for one broker name. They are relayed over a connection of their own, and wait while there is
 * none. When that connection is lost, those without a response are sent again, in their order. So the client's connection
 * stays open, and its traffic to other brokers continues.
 */
export class BrokerLink {
  readonly replicaSet: ReplicaSet
  private readonly owner: LinkOwner
  private readonly host: LinkHost
  private relay: Relay<LinkRequest> | null = null
  private isAttached = false
  private held: LinkRequest[] = []
  private drainsSinceMs: number | null = null
  private congestedSinceMs: number | null = null
  private isStalled = false
  private connectAtMs = 0
  /** The response to all requests until `connectAtMs`, after the broker has refused the handshake. */
  private rejection: Refusal | null = null
  private failure = 'no connection was made in time'

  constructor(replicaSet: ReplicaSet, owner: LinkOwner, host: LinkHost) {
    this.replicaSet = replicaSet
    this.owner = owner
    this.host = host
  }

  /** Whether a request other than a long poll has not been answered or delivered yet. */
  get isBusy(): boolean {
    return this.relay?.isBusy === true || this.held.some(({ isPoll }) => !isPoll)
  }

  /** Relays a client's frame, and its response. */
  submit(frame: Frame, kind: RequestKind): void {
    const isPassing = this.isPassing && this.held.length === 0 && this.accepts(kind)
    if (isPassing && frame.isOneway) {
      this.send(frame, null)
      return
    }
    const hasMemory = this.owner.memory.reserve(frame.size, isPassing)
    if (!hasMemory && !isPassing) {
      this.host.refusals.send(this.owner.client, frame, MEMORY_FULL)
      return
    }
    const request = this.requestOf(frame, kind, hasMemory ? copyOf(frame, kind) : null, null)
    if (isPassing) this.send(frame, request)
    else this.hold(request)
  }

  /** Sends a request that `bytes` encode, and returns its response instead of relaying it. Never rejects. */
  ask(facts: RefusedRequest, bytes: Buffer): Promise<Answer> {
    return new Promise((done) => {
      if (this.owner.memory.reserve(bytes.length, false)) {
        this.hold(this.requestOf(facts, READ, bytes, done))
      } else this.fail(this.requestOf(facts, READ, null, done), MEMORY_FULL)
    })
  }

  /** Reacts to a change of the broker or of the connection, and to deadlines. */
  advance(): void {
    this.checkRelay()
    if (this.relay === null) this.connect()
    this.attach()
    this.expireHeld()
    if (this.isPassing) this.sendHeld()
    if (!this.owner.client.open && this.held.length === 0) this.detach()
    if (this.hasDeadline) this.host.schedule(this)
  }

  /** The client has given up its requests, but may close right after a one-way request. */
  clientClosed(): void {
    const oneway = this.held.filter(({ isOneway }) => isOneway)
    const others = this.held.filter(({ isOneway }) => !isOneway)
    this.held = oneway
    for (const request of [...this.takeUnanswered(), ...others]) {
      this.release(request)
      request.done?.(refuse(ResponseCode.SYSTEM_ERROR, 'the client has disconnected'))
    }
    this.advance()
  }

  /** Fails all requests, and closes the connection. */
  close(answer: Refusal): void {
    this.detach()
    for (const request of this.held.splice(0)) this.fail(request, answer)
  }

  private get isPassing(): boolean {
    if (!this.isAttached || this.isStalled || this.replicaSet.isDown) return false
    const { broker } = this.relay!
    return broker.open && broker.name === this.replicaSet.address
  }

  private get hasDeadline(): boolean {
    if (this.held.length > 0 || this.congestedSinceMs !== null) return true
    if (this.relay === null) return this.wantsConnection && !this.replicaSet.isDown
    return this.drainsSinceMs !== null || this.replicaSet.isDown
  }

  /** A client needs a connection even without requests, to be a member of its groups. */
  private get wantsConnection(): boolean {
    const { client, memberships } = this.owner
    return this.held.length > 0 || (client.open && memberships.frames.length > 0)
  }

  private accepts({ suitsSlave }: Pick<RequestKind, 'suitsSlave'>): boolean {
    return suitsSlave || this.replicaSet.isMaster
  }

  private requestOf(
    { code, isOneway, opaque, serializeType, version }: RefusedRequest,
    { isPoll, suitsSlave }: RequestKind,
    bytes: Buffer | null,
    done: LinkRequest['done'],
  ): LinkRequest {
    const sinceMs = this.owner.client.receivedMs
    return {
      code,
      isOneway,
      opaque,
      serializeType,
      version,
      isPoll,
      suitsSlave,
      bytes,
      done,
      sinceMs,
      resends: 0,
    }
  }

  private hold(request: LinkRequest): void {
    if (this.held.push(request) === 1) this.advance()
  }

  private send(frame: FrameBytes, request: LinkRequest | null): void {
    const relay = this.relay!
    const sameOpaque = request === null ? undefined : relay.unanswered.get(request.opaque)
    if (sameOpaque !== undefined)
      this.fail(sameOpaque, this.unavailable('the client has reused an opaque'))
    relay.toBroker(frame, request)
    if (this.congestedSinceMs !== null || !relay.isCongested) return
    this.congestedSinceMs = this.host.nowMs
    this.host.schedule(this)
  }

  private sendHeld(): void {
    for (const request of this.held.splice(0)) {
      if (!this.accepts(request)) {
        this.fail(request, this.unavailable('it has no master'))
        continue
      }
      if (request.resends > 0) this.host.resent++
      this.send(whole(request.bytes!), request.isOneway ? null : request)
      if (request.isOneway) this.release(request)
    }
  }

  private checkRelay(): void {
    const { relay, replicaSet } = this
    if (relay === null) return
    if (relay.state === 'closed') this.lost(relay)
    else if (relay.broker.name !== replicaSet.address) this.drain(relay)
    else if (replicaSet.downMs >= OUTAGE_MS) this.detach()
    else {
      this.drainsSinceMs = null
      this.checkCongestion(relay)
      if (replicaSet.isDown) this.expireUnanswered(relay)
    }
  }

  private lost(relay: Relay<LinkRequest>): void {
    const { host, replicaSet } = this
    this.failure = relay.failure || 'the connection was closed'
    this.connectAtMs = host.nowMs + RECONNECT_MS
    if (relay.refusal !== null && relay.broker.name === replicaSet.address)
      this.rejected(relay.refusal)
    this.detach()
    host.directory.check(replicaSet)
  }

  private rejected({ code, remark }: Pick<Response, 'code' | 'remark'>): void {
    const { host, replicaSet } = this
    this.connectAtMs = host.nowMs + REFUSED_MS
    if (code !== ResponseCode.NO_PERMISSION) {
      this.rejection = this.unavailable(remark ?? `it responded with code ${code}`)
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

  private drain(relay: Relay<LinkRequest>): void {
    const { nowMs } = this.host
    this.drainsSinceMs ??= nowMs
    if (relay.isBusy && nowMs - this.drainsSinceMs < DRAIN_MS) return
    this.detach()
    this.connectAtMs = 0
  }

  private checkCongestion(relay: Relay<LinkRequest>): void {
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
    const { host, owner, replicaSet } = this
    if (host.nowMs < this.connectAtMs) return
    this.rejection = null
    if (replicaSet.isDown || !this.wantsConnection) return
    const fields = new Map([
      ['client', owner.client.remoteAddress],
      ['bname', replicaSet.name],
    ])
    const relay: Relay<LinkRequest> = new Relay(
      owner.client,
      host.dial(replicaSet.address, owner.client),
      {
        handshake: { code: ApogeeRequestCode.PROXY_CONNECTION, fields },
        // A close can be reported in the middle of any method of this class.
        changed: () => (relay.state === 'closed' ? host.schedule(this) : this.advance()),
        passes: (frame, request) => this.received(relay, frame, request),
      },
    )
    this.relay = relay
  }

  private attach(): void {
    const { relay, replicaSet } = this
    if (relay === null || this.isAttached) return
    if (relay.state === 'unsupported' && this.host.needsHandshake) {
      this.rejected({
        code: ResponseCode.NO_PERMISSION,
        remark: 'PROXY_CONNECTION is not supported',
      })
      this.detach()
      return
    }
    if (relay.state === 'unsupported') relay.open()
    if (relay.state !== 'open') return
    this.isAttached = true
    replicaSet.isRaft = relay.accepted?.fields.has(RAFT_MEMBER) === true
    if (!this.owner.client.open) return
    for (const frame of this.owner.memberships.frames) this.send(whole(frame), null)
  }

  /** Closes the connection. The requests that it has not answered wait again, before all later ones. */
  private detach(): void {
    const again: LinkRequest[] = []
    for (const request of this.takeUnanswered()) {
      if (request.bytes === null || ++request.resends > RESENDS_MAX) {
        this.fail(request, this.unavailable('the connection was closed before the response'))
        continue
      }
      if (request.isPoll) request.sinceMs = this.host.nowMs
      again.push(request)
    }
    if (again.length > 0) this.held = [...again, ...this.held]
    const { relay } = this
    this.relay = null
    // A broker that takes no output would keep the connection and its memory.
    if (relay !== null && (this.isStalled || this.replicaSet.isDown))
      relay.broker.abort('relay_ended')
    relay?.close()
    this.isAttached = false
    this.isStalled = false
    this.drainsSinceMs = null
    this.congestedSinceMs = null
  }

  private takeUnanswered(): LinkRequest[] {
    if (this.relay === null) return []
    const requests = [...this.relay.unanswered.values()]
    this.relay.unanswered.clear()
    return requests
  }

  /** Fails the requests that a hung broker has received. The connection stays, because the broker may only be slow. */
  private expireUnanswered({ unanswered }: Relay<LinkRequest>): void {
    for (const request of unanswered.values()) {
      const sinceMs = request.isPoll ? this.replicaSet.downSinceMs! : request.sinceMs
      if (this.mayWait(request, sinceMs)) continue
      unanswered.delete(request.opaque)
      this.fail(request, this.unavailable())
    }
  }

  private expireHeld(): void {
    if (this.held.length === 0) return
    const waiting: LinkRequest[] = []
    for (const request of this.held) {
      if (this.rejection === null && this.mayWait(request, request.sinceMs)) waiting.push(request)
      else this.fail(request, this.rejection ?? this.unavailable())
    }
    this.held = waiting
  }

  /** A long poll waits in any case: a slave may take over, and after an error Java pauses the queue for 3 s. */
  private mayWait({ isPoll }: LinkRequest, sinceMs: number): boolean {
    const { host, replicaSet } = this
    if (host.nowMs - sinceMs >= WAIT_MS) return false
    return isPoll || !replicaSet.isDown || host.directory.isAwaited(replicaSet)
  }

  private unavailable(reason?: string): Refusal {
    const { failure, isDown, name } = this.replicaSet
    const known = isDown ? failure : this.failure
    return refusal('broker_unavailable', `${name} is unavailable: ${reason ?? known}`)
  }

  private fail(request: LinkRequest, answer: Refusal): void {
    this.release(request)
    if (request.done !== null) request.done(answer)
    else this.host.refusals.send(this.owner.client, request, answer)
  }

  private release({ bytes }: LinkRequest): void {
    if (bytes !== null) this.owner.memory.release(bytes.length)
  }

  /** Returns whether the frame goes to the client unchanged. */
  private received(
    relay: Relay<LinkRequest>,
    frame: Frame,
    request: LinkRequest | undefined,
  ): boolean {
    if (!frame.isResponse) {
      if (!frame.isOneway) askClient(this.owner.client, frame, relay.broker)
      return frame.isOneway
    }
    // The client has already had a refusal.
    if (request === undefined) return false
    this.release(request)
    if (request.done === null) return true
    request.done(answerOf(frame))
    return false
  }
}

function whole(buffer: Buffer): FrameBytes {
  return { buffer, start: 0, end: buffer.length }
}

function copyOf({ buffer, end, start }: Frame, { isPoll }: RequestKind): Buffer {
  if (isPoll) return lastingCopy(buffer, start, end)
  const copy = Buffer.allocUnsafe(end - start)
  buffer.copy(copy, 0, start, end)
  return copy
}

function answerOf(frame: Frame): Answer {
  const remark = frame.remark()
  const answer = { code: frame.code, body: Buffer.from(frame.body()) }
  return remark === null || isMalformed(remark) ? answer : { ...answer, remark }
}

/** Passes a broker's request on under a new opaque, because the requests of two brokers can have the same. */
function askClient(client: Connection, frame: Frame, broker: Connection): void {
  const { code, opaque, serializeType } = frame
  const fields = frame.fields()
  if (isMalformed(fields)) {
    broker.answer(opaque, serializeType, refuse(ResponseCode.SYSTEM_ERROR, fields.detail))
    return
  }
  client.request(code, fields, frame.body(), CLIENT_RESPONSE_MS, (error, response) => {
    if (response === null) {
      broker.answer(opaque, serializeType, refuse(ResponseCode.SYSTEM_ERROR, error!.message))
      return
    }
    const { remark, ...answer } = response
    broker.answer(opaque, serializeType, remark === null ? answer : { ...answer, remark })
  })
}
