import { type ApogeeError, assert, isMalformed, type Logger } from '@apogee/base'
import type { Clock, Timer } from '@apogee/env'
import { ApogeeRequestCode, Frame, OUTCOME_UNKNOWN, ResponseCode } from '@apogee/protocol'
import {
  type Answer,
  type Connection,
  DRAIN_MS,
  type FrameHandler,
  factsOf,
  type Handler,
  HeldRequests,
  RemotingError,
  type RequestObserver,
  type Response,
  refuse,
  remotingClientDefaults,
  success,
} from '@apogee/remoting'
import { AT_MASTER } from '../../config/at-master.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import {
  address,
  anyReplica,
  isMisdirected,
  type OwnIdentity,
  refuseMisdirected,
} from '../../peers/addressee.ts'
import type { PeerClient } from '../../peers/peer-client.ts'
import { masterOnlyRefusal } from '../master-only.ts'
import {
  clientOf,
  forwardFields,
  isFromNoMaster,
  NOT_MASTER_FIELDS,
  PendingRequest,
  readRequest,
} from './forwarded-request.ts'
import type { RaftMember } from './raft-member.ts'

export interface ForwarderLimits {
  /** Requests that wait for the master or for its answer; further ones are refused. */
  requestsMax: number
  /** Bytes of these requests together. */
  bytesMax: number
  /** Largest request: its frame must fit into another one. */
  requestBytesMax: number
  /** How long a request waits for a master, and for how long after the last master was lost any request waits. */
  waitMs: number
  /** How long requests for a new master wait for the answers of the last one, so that they do not overtake others. */
  drainMs: number
  /** How long the master has to answer. */
  answerMs: number
}

const MIB = 1024 * 1024

const forwarderDefaults: ForwarderLimits = {
  requestsMax: 10_000,
  bytesMax: 32 * MIB,
  requestBytesMax: remotingClientDefaults.frameSizeMax - 1024,
  // Less than HOLD_MS, because the client has a stale route and needs time to retry at another broker.
  waitMs: 2000,
  drainMs: DRAIN_MS,
  // The master answers a reply message once the requester has it, which may take ten seconds.
  answerMs: 12_000,
}

/** Interval at which waiting requests are tried again. */
const RETRY_MS = 10

const NOT_KNOWN = refuse(
  ResponseCode.SERVICE_NOT_AVAILABLE,
  `the leader did not respond: the outcome of the request ${OUTCOME_UNKNOWN}`,
)

interface ForwarderDeps {
  clock: Clock
  log: Logger
  peers: Pick<PeerClient, 'verified'>
  identity: OwnIdentity['identity']
  member: Pick<RaftMember, 'forwardedRequests' | 'node'>
  requests: Pick<RequestObserver, 'refused' | 'requestDone'>
  /** The handlers of a master. Each declares whether its request is `forwarded`. */
  handlers: readonly Handler[]
  limits?: Partial<ForwarderLimits>
}

/**
 * Passes requests that only the master of a Raft group serves on to the master, and its answers back to the clients.
 * Clients know a master's address until they ask the NameServer again, so they go on sending to a broker that has become a
 * follower.
 *
 * Requests leave in the order in which they have come. They wait while the group elects a master, or while this broker
 * hands over or begins to lead; when it leads, it serves them itself. A request that was passed on is never passed on
 * again: a broker that is not the master returns it with a mark, and the first broker tries the next master. Requests that
 * receive messages by POP are not passed on, because they can wait for longer than the master may take to answer.
 */
export class RequestForwarder {
  /** For requests of other brokers of the group. */
  readonly handler: FrameHandler
  /** Called when `isDrained` may have become true. */
  onDrained: () => void = () => {}
  private readonly config: BrokerConfig
  private readonly deps: ForwarderDeps
  private readonly limits: ForwarderLimits
  private readonly own: OwnIdentity
  /** The handlers that pass requests on, by request code. */
  private readonly passing = new Map<number, FrameHandler>()
  private readonly frame = new Frame()
  /** Whether this broker is the master, and serves all requests itself. */
  private isServing = false
  private readonly waiting = new HeldRequests<PendingRequest>((one) => this.deadlineOf(one))
  private readonly sent = new Set<PendingRequest>()
  private bytes = 0
  private count = 0
  /** host:port of the master that gets the requests; null when the last one has refused or was not reached. */
  private master: string | null = null
  private loggedMaster: string | null = null
  /** Time from which on the next master waits for the answers of the last one; −1: none waits. */
  private drainsSinceMs = -1
  /** Time at which the last master was lost; −1: there is a master. */
  private lostSinceMs: number
  private notBeforeMs = 0
  private timer: Timer | null = null
  private isDispatching = false
  private isStopped = false

  constructor(config: BrokerConfig, deps: ForwarderDeps) {
    this.config = config
    this.deps = deps
    this.own = { config, identity: deps.identity }
    this.limits = { ...forwarderDefaults, ...deps.limits }
    this.lostSinceMs = deps.clock.monotonicMs()
    const handleFrame = (frame: Frame, connection: Connection): void => {
      this.enqueue(new PendingRequest(frame, connection, this.nextPlace()))
    }
    for (const one of deps.handlers) {
      if (one.forwarded || one.masterOnly === AT_MASTER.tables)
        this.passing.set(one.code, { ...factsOf(one), handleFrame })
    }
    this.handler = {
      code: ApogeeRequestCode.FORWARD_REQUEST,
      lane: 'send',
      access: 'super',
      handleFrame: (frame, connection) => this.receive(frame, connection),
    }
  }

  /**
   * Whether the last master has answered everything. A broker that becomes the master serves no requests before that:
   * those that the last master returns are older.
   */
  get isDrained(): boolean {
    return this.sent.size === 0
  }

  /**
   * Returns the forwarding handler if this class forwards the request; otherwise `one`. Changes to topics and groups are
   * forwarded only during a leadership transfer, when this broker is still the master but cannot append them.
   */
  insteadOf(one: Handler): Handler {
    if (!one.forwarded && !this.deps.member.node.isTransferring) return one
    return this.passing.get(one.code) ?? one
  }

  /**
   * Called when this broker or another one may have become the master. `isServing`: this broker is, and its registries
   * serve the requests.
   */
  dispatchWaiting(isServing: boolean = this.isServing): void {
    const { node } = this.deps.member
    const isLost = !isServing && node.leader === null
    const isSame = isServing === this.isServing && isLost === this.lostSinceMs >= 0
    this.isServing = isServing
    const isIdle = this.waiting.length === 0 && this.sent.size === 0
    if (this.isDispatching || this.isStopped || (isSame && isIdle)) return
    this.isDispatching = true
    const nowMs = this.deps.clock.monotonicMs()
    if (!isSame) this.lostSinceMs = isLost ? nowMs : -1
    const isOwn = node.role === 'leader'
    const next = isOwn ? null : node.leaderAddress
    const isOther = isOwn || (next !== null && next !== this.master)
    if (isOther && this.hasDrained(nowMs)) this.master = next
    this.waiting.dispatch(
      nowMs,
      (one) => this.dispatch(one, next, nowMs),
      (one) => this.refuse(one),
    )
    this.isDispatching = false
    if (this.waiting.length > 0 || this.drainsSinceMs >= 0) this.scheduleRetry()
  }

  /** Refuses the requests that still wait. */
  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    for (const one of this.waiting.takeAll()) this.refuse(one)
  }

  private nextPlace(): { sequence: number; sinceMs: number } {
    return { sequence: this.count++, sinceMs: this.deps.clock.monotonicMs() }
  }

  /** Serves a request that another broker has passed on. */
  private receive(outer: Frame, connection: Connection): void {
    const { frame } = this
    const decoded = outer.fields()
    const fields = isMalformed(decoded) ? new Map<string, string>() : decoded
    const misdirected = refuseMisdirected(fields, this.own)
    if (misdirected !== null) {
      connection.answer(outer.opaque, outer.serializeType, misdirected)
      return
    }
    if (!readRequest(outer.body(), frame) || !this.passing.has(frame.code)) {
      const remark = 'the body is not a valid forwarded request'
      connection.answer(outer.opaque, outer.serializeType, refuse(INVALID, remark))
      return
    }
    // Only another broker of the group is trusted to name the client.
    const isMember =
      !connection.isIndirect && this.deps.member.node.isAllowed(connection.socket.remoteAddress)
    const from = isMember ? clientOf(fields) : null
    this.enqueue(new PendingRequest(frame, connection, this.nextPlace(), { frame: outer, from }))
  }

  private enqueue(one: PendingRequest): void {
    const { bytesMax, requestBytesMax, requestsMax } = this.limits
    const { length } = one.bytes
    const isFull = this.waiting.length + this.sent.size >= requestsMax
    this.bytes += length
    one.connection.requestParked()
    if (isFull || this.bytes > bytesMax || length > requestBytesMax || this.isStopped) {
      this.refuse(one, 'is not the leader and cannot forward more requests')
      return
    }
    this.waiting.hold(one)
    this.dispatchWaiting()
  }

  private scheduleRetry(): void {
    this.timer ??= this.deps.clock.after(RETRY_MS, () => {
      this.timer = null
      this.retryWaiting()
    })
  }

  private retryWaiting(): void {
    this.dispatchWaiting()
    if (this.isDrained) this.onDrained()
  }

  /** Serves, passes on or refuses a request. Returns false when it has to wait. `next`: the master, as far as known. */
  private dispatch(one: PendingRequest, next: string | null, nowMs: number): boolean {
    const { node } = this.deps.member
    if (this.isServing) {
      this.serve(one)
      return true
    }
    if (one.isPassedOn && node.role !== 'leader') {
      this.refuse(one)
      return true
    }
    if (next !== null && next === this.master && nowMs >= this.notBeforeMs) {
      const connection = this.deps.peers.verified(next, anyReplica(this.own))
      if (connection !== null) {
        this.send(one, next, connection)
        return true
      }
    }
    return false
  }

  private deadlineOf(one: PendingRequest): number {
    if (this.deps.member.node.hasLeft) return Number.NEGATIVE_INFINITY
    const sinceMs = this.lostSinceMs < 0 ? one.sinceMs : Math.min(one.sinceMs, this.lostSinceMs)
    return sinceMs + this.limits.waitMs
  }

  /**
   * Whether the last master has answered everything. Requests that it returns must go to the next one before all others.
   * After drainMs their clients are told that the outcome is not known.
   */
  private hasDrained(nowMs: number): boolean {
    if (this.sent.size > 0) {
      if (this.drainsSinceMs < 0) this.drainsSinceMs = nowMs
      if (nowMs < this.drainsSinceMs + this.limits.drainMs) return false
      for (const one of this.sent) this.finish(one, NOT_KNOWN)
      this.sent.clear()
    }
    this.drainsSinceMs = -1
    return true
  }

  private serve(one: PendingRequest): void {
    const { connection } = one
    this.drop(one)
    readRequest(one.bytes, this.frame)
    this.frame.opaque = one.opaque
    connection.serve(this.frame, one.from)
    this.frame.release()
    // The other broker waits for an answer in any case.
    if (one.isPassedOn && one.isOneway) {
      connection.answer(one.opaque, one.serializeType, success())
    }
  }

  private send(one: PendingRequest, master: string, connection: Connection): void {
    const { log, member } = this.deps
    assert(!one.isPassedOn, 'a request must be forwarded only once')
    if (master !== this.loggedMaster) {
      this.loggedMaster = master
      log.info(
        { event: 'raft_requests_forwarded', master },
        'Clients with an outdated route send to this follower; it forwards their requests to the leader',
      )
    }
    this.sent.add(one)
    member.forwardedRequests++
    const fields = address(forwardFields(one.connection.remoteAddress), anyReplica(this.own))
    const { answerMs } = this.limits
    connection.request(
      ApogeeRequestCode.FORWARD_REQUEST,
      fields,
      one.bytes,
      answerMs,
      (error, response) => this.answered(one, error, response),
    )
  }

  private answered(
    one: PendingRequest,
    error: ApogeeError | null,
    response: Response | null,
  ): void {
    // Otherwise the client was told already that the outcome is not known.
    if (!this.sent.delete(one)) return
    if (this.sent.size === 0) this.drainsSinceMs = -1
    if (error !== null && MAYBE_SERVED.has(error.code)) this.finish(one, NOT_KNOWN)
    else if (response === null || isNotServed(response)) this.requeue(one)
    else if (response.code === ResponseCode.REQUEST_CODE_NOT_SUPPORTED) this.refuse(one)
    else {
      const { body, code, fields, remark } = response
      this.finish(one, { code, fields, body, ...(remark === null ? {} : { remark }) })
    }
    this.retryWaiting()
  }

  /** Lets a request wait again that was certainly not served, before all that have come after it. */
  private requeue(one: PendingRequest): void {
    if (this.isStopped) {
      this.refuse(one)
      return
    }
    this.master = null
    this.notBeforeMs = this.deps.clock.monotonicMs() + RETRY_MS
    this.waiting.hold(one)
  }

  /** Answers as a broker does that is no master, and passes nothing on. */
  private refuse(one: PendingRequest, reason = 'cannot reach the leader of its Raft group'): void {
    const who = `broker ${this.config.values.brokerName} ${reason}`
    const refusal = masterOnlyRefusal(this.passing.get(one.code)!, who)!
    if (!one.isPassedOn) {
      const frame = new Frame()
      readRequest(one.bytes, frame)
      this.deps.requests.refused?.(frame, one.connection.remoteAddress, refusal)
    }
    this.finish(one, one.isPassedOn ? { ...refusal, fields: NOT_MASTER_FIELDS } : refusal)
  }

  private finish(one: PendingRequest, answer: Answer): void {
    const { connection, isPassedOn, sinceMs } = one
    this.drop(one)
    if (!one.isOneway || isPassedOn) connection.answer(one.opaque, one.serializeType, answer)
    if (isPassedOn) return
    const micros = (this.deps.clock.monotonicMs() - sinceMs) * 1000
    this.deps.requests.requestDone(one.code, answer.code, micros)
  }

  private drop(one: PendingRequest): void {
    this.bytes -= one.bytes.length
    assert(this.bytes >= 0, 'a request must end only once', this.bytes)
    one.connection.requestFinished()
  }
}

function isNotServed({ fields }: Response): boolean {
  return isFromNoMaster(fields) || isMisdirected(fields)
}

const INVALID = ResponseCode.SYSTEM_ERROR

/** Errors after which the master may have served the request. */
const MAYBE_SERVED: ReadonlySet<string> = new Set([
  RemotingError.CLOSED,
  RemotingError.TIMEOUT,
  RemotingError.RESPONSE_MALFORMED,
])
