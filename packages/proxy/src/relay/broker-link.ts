import { assert, isMalformed } from '@apogee/base'
import { type Frame, OUTCOME_UNKNOWN, ResponseCode } from '@apogee/protocol'
import {
  type Answer,
  type Connection,
  type FrameBytes,
  type HeldRequest,
  HeldRequests,
  HOLD_MS,
  refuse,
} from '@apogee/remoting'
import type { BrokerDirectory } from './broker-directory.ts'
import { pollAgain } from './interrupted-polls.ts'
import {
  type ConnectionHost,
  type ConnectionUser,
  LinkConnection,
  whole,
} from './link-connection.ts'
import type { Memberships } from './memberships.ts'
import {
  isRefusal,
  type Refusal,
  type Refusals,
  type RefusedRequest,
  refusal,
  unavailable,
} from './refusals.ts'
import type { ReplicaSet } from './replica-set.ts'
import { lastingCopy, type RequestMemory } from './request-memory.ts'
import { READ, type RequestKind, SEND_CODES } from './request-targets.ts'
import type { StoreHosts } from './store-hosts.ts'
import type { UnorderedTopics } from './unordered-topics.ts'

/** How long a one-way send waits for its master. Its client neither times out nor learns of a refusal. */
const PARK_MS = 60_000
/** The extra time for a send that goes to another master, which may already have waited for HOLD_MS. */
const MOVE_MS = 250
/** A request that makes the broker close the connection must not do so for ever. */
const RESENDS_MAX = 3
/** Longer than any broker waits for a client's response. */
const CLIENT_RESPONSE_MS = 30_000

const MEMORY_FULL = refusal(
  'memory_full',
  'too many requests are waiting for a broker (connectionMemoryMax of the proxy): retry the request',
)

/** A slave may lack offsets and messages. A client whose route still shows the master would believe it, and skip some. */
const MASTER_RESPONSES: ReadonlySet<number> = new Set([
  ResponseCode.QUERY_NOT_FOUND,
  ResponseCode.PULL_OFFSET_MOVED,
])

/** The proxy, as its links see it. */
export interface LinkHost extends ConnectionHost {
  readonly directory: BrokerDirectory
  readonly refusals: Refusals
  readonly storeHosts: StoreHosts
  readonly unordered: UnorderedTopics
  /** The number of requests that were sent again after a broker had failed. */
  resent: number
  /** Calls `advance` in a moment. */
  schedule(link: BrokerLink): void
}

/** The session of one client, as its links see it. */
export interface LinkOwner {
  readonly client: Connection
  readonly memory: RequestMemory
  readonly memberships: Memberships
  linkTo(replicaSet: ReplicaSet): BrokerLink
}

interface LinkRequest extends HeldRequest, RequestKind, RefusedRequest {
  /** A copy of the frame. Null when there was no memory for it, so that it cannot be sent again. */
  readonly bytes: Buffer | null
  /** Gets the response in place of the client. */
  readonly done: ((answer: Answer) => void) | null
  /** How often it was sent to a broker. */
  sends: number
  /** Whether another master has been sought for it, which happens only once. */
  readonly isMoved: boolean
}

/**
 * The requests of one client for one broker name. They are relayed over a connection of their own, and wait while there is
 * none. When that connection is lost, those without a response are sent again, in their order. So the client's connection
 * stays open, and its traffic to other brokers continues.
 */
export class BrokerLink implements ConnectionUser<LinkRequest> {
  readonly replicaSet: ReplicaSet
  private readonly owner: LinkOwner
  private readonly host: LinkHost
  private readonly connection: LinkConnection<LinkRequest>
  private readonly held = new HeldRequests<LinkRequest>((request) => this.deadlineOf(request))
  /** One-way sends that have outlasted `held`. They return there before any later send is relayed. */
  private readonly parked = new HeldRequests<LinkRequest>(({ sinceMs }) => sinceMs + PARK_MS)
  private sequence = 0

  constructor(replicaSet: ReplicaSet, owner: LinkOwner, host: LinkHost) {
    this.replicaSet = replicaSet
    this.owner = owner
    this.host = host
    this.connection = new LinkConnection(this, owner, host)
  }

  /** Whether a request other than a long poll has not been answered or delivered yet. */
  get isBusy(): boolean {
    return this.connection.isBusy || this.held.some(({ isPoll }) => !isPoll)
  }

  get hasWaitingRequests(): boolean {
    return this.held.length > 0 || this.parked.length > 0
  }

  get hasWaitingWrites(): boolean {
    return this.held.some(({ isPoll, suitsSlave }) => !isPoll && !suitsSlave)
  }

  /** Relays a client's frame, and its response. */
  submit(frame: Frame, kind: RequestKind): void {
    const isPassing = this.connection.isPassing && this.held.length === 0 && this.accepts(kind)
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
    const { connection } = this
    connection.advance()
    if (this.replicaSet.isDown) this.expireUnanswered()
    this.expireHeld()
    if (this.parked.length > 0) this.advanceParked()
    if (connection.isPassing) this.sendHeld()
    if (!this.owner.client.open && this.held.length === 0) connection.close()
    if (this.hasWaitingRequests || connection.hasDeadline) this.advanceSoon()
  }

  advanceSoon(): void {
    this.host.schedule(this)
  }

  /** The client has given up its requests, but may close right after a one-way request. */
  clientClosed(): void {
    const others = this.held.take(({ isOneway }) => !isOneway)
    for (const request of [...this.takeUnanswered(), ...others]) {
      this.release(request)
      request.done?.(refuse(ResponseCode.SYSTEM_ERROR, 'the client has disconnected'))
    }
    this.advance()
  }

  /** Fails all requests, and closes the connection. */
  close(answer: Refusal): void {
    for (const request of [
      ...this.takeUnanswered(),
      ...this.held.takeAll(),
      ...this.parked.takeAll(),
    ])
      this.fail(request, answer)
    this.connection.close()
  }

  /** The requests wait again, before all later ones. */
  interrupted(requests: LinkRequest[]): void {
    for (const request of requests) {
      const { bytes, isPoll, sends } = request
      const answer = isPoll && bytes !== null ? pollAgain(bytes) : null
      if (answer !== null) this.respond(request, answer)
      else if (bytes !== null && sends <= RESENDS_MAX) this.held.hold(request)
      else this.fail(request, this.unavailable('the connection was closed before the response'))
    }
  }

  received(broker: Connection, frame: Frame, request: LinkRequest | undefined): boolean {
    if (!frame.isResponse) {
      if (!frame.isOneway) askClient(this.owner.client, frame, broker)
      return frame.isOneway
    }
    // The client has already had a response.
    if (request === undefined) return false
    const { address, isMaster } = this.replicaSet
    if ((!isMaster || broker.name !== address) && MASTER_RESPONSES.has(frame.code)) {
      this.respond(request, this.unavailable('only its master can tell where to continue'))
      return false
    }
    this.release(request)
    const { client } = this.owner
    if (request.isPoll && client.peerTraits.sendsBackToStoreHost)
      this.host.storeHosts.replace(frame, client, this.host.directory.only !== undefined)
    if (request.done === null) return true
    request.done(answerOf(frame))
    return false
  }

  private accepts({ suitsSlave }: Pick<RequestKind, 'suitsSlave'>): boolean {
    return suitsSlave || (this.replicaSet.isMaster && this.parked.length === 0)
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
      sequence: this.sequence++,
      sinceMs,
      sends: 0,
      isMoved: false,
    }
  }

  private hold(request: LinkRequest): void {
    assert(request.bytes !== null, 'a request waits without a copy of its frame', request.code)
    this.held.hold(request)
    if (this.held.length === 1) this.advance()
  }

  private send(frame: FrameBytes, request: LinkRequest | null): void {
    assert(this.connection.unanswered !== null, 'a request is relayed without a connection')
    if (request !== null) {
      assert(!request.isOneway, 'a one-way request awaits a response', request.code)
      request.sends++
      const sameOpaque = this.connection.unanswered.get(request.opaque)
      if (sameOpaque !== undefined)
        this.fail(sameOpaque, this.unavailable('the client has reused an opaque'))
    }
    this.connection.send(frame, request)
  }

  private sendHeld(): void {
    for (const request of this.held.takeAll()) {
      if (!this.accepts(request)) {
        this.giveUp(request, this.unavailable('it has no master'))
        continue
      }
      if (request.sends > 0) this.host.resent++
      this.send(whole(request.bytes!), request.isOneway ? null : request)
      if (request.isOneway) this.release(request)
    }
  }

  private takeUnanswered(): LinkRequest[] {
    const { unanswered } = this.connection
    if (unanswered === null) return []
    const requests = [...unanswered.values()]
    unanswered.clear()
    return requests
  }

  /** Fails the requests that a hung broker has received. The connection stays, because the broker may only be slow. */
  private expireUnanswered(): void {
    const { unanswered } = this.connection
    if (unanswered === null) return
    for (const request of unanswered.values()) {
      const sinceMs = request.isPoll ? this.replicaSet.downSinceMs! : request.sinceMs
      if (this.host.nowMs < this.deadlineOf(request, sinceMs)) continue
      unanswered.delete(request.opaque)
      this.giveUp(request, this.unavailable())
    }
  }

  private expireHeld(): void {
    if (this.held.length === 0) return
    const { rejection } = this.connection
    const expired =
      rejection === null ? this.held.takeExpired(this.host.nowMs) : this.held.takeAll()
    for (const request of expired) this.giveUp(request, rejection ?? this.unavailable())
  }

  /** A long poll waits in any case: a slave may take over, and after an error Java pauses the queue for 3 s. */
  private deadlineOf(request: LinkRequest, sinceMs = request.sinceMs): number {
    const { host, replicaSet } = this
    const mayWait = request.isPoll || !replicaSet.isDown || host.directory.isAwaited(replicaSet)
    return mayWait ? sinceMs + HOLD_MS : Number.NEGATIVE_INFINITY
  }

  /** Ends the wait for this broker. A send may go to another master, or be parked. */
  private giveUp(request: LinkRequest, answer: Refusal): void {
    const { bytes, code, isMoved, isOneway } = request
    const { client, memory } = this.owner
    if (bytes === null || !SEND_CODES.has(code) || !client.open) return this.fail(request, answer)
    if (!isMoved && this.move(request, answer)) return
    if (!isOneway || !memory.hasSpare) return this.fail(request, answer)
    this.parked.hold({ ...request, bytes: lastingCopy(bytes, 0, bytes.length) })
    this.advanceSoon()
  }

  /** Returns false unless the send is for an unordered topic, and its client would not find another master itself. */
  private move(request: LinkRequest, answer: Refusal): boolean {
    const { host, owner } = this
    if (!request.isOneway && owner.client.peerTraits.refreshesRouteOnFailure) return false
    assert(!request.isMoved, 'a send is moved to another master twice', request.opaque)
    const queue = host.unordered.movableQueue(request.bytes!)
    if (queue === null) return false
    const moved = { ...request, isMoved: true }
    host.unordered.otherMaster(queue, this.replicaSet).then(
      (other) => {
        if (other === undefined || !owner.client.open) return this.giveUp(moved, answer)
        const link = owner.linkTo(other)
        link.hold({ ...moved, sequence: link.sequence++, sinceMs: moved.sinceMs + MOVE_MS })
      },
      () => this.giveUp(moved, answer),
    )
    return true
  }

  private advanceParked(): void {
    const { connection, parked } = this
    const drop = (request: LinkRequest): void => this.fail(request, this.unavailable())
    if (connection.isPassing && this.replicaSet.acceptsSends) {
      for (const request of parked.takeAll()) this.held.hold(request)
    } else if (this.owner.client.open) {
      parked.dispatch(this.host.nowMs, () => false, drop)
    } else {
      // Sends on the client's next connection could overtake these.
      for (const request of parked.takeAll()) drop(request)
    }
  }

  private unavailable(reason?: string): Refusal {
    const { failure, isDown, name } = this.replicaSet
    return unavailable(name, reason ?? (isDown ? failure : this.connection.failure))
  }

  private fail(request: LinkRequest, answer: Refusal): void {
    if (request.sends === 0 || request.isPoll) {
      this.respond(request, answer)
      return
    }
    // Apogee's client then retries at the same broker, if that one drops duplicates.
    const remark = `${answer.remark} (the outcome of the request ${OUTCOME_UNKNOWN})`
    this.respond(request, { ...answer, remark })
  }

  private respond(request: LinkRequest, answer: Answer): void {
    const { client } = this.owner
    this.release(request)
    if (request.done !== null) request.done(answer)
    else if (isRefusal(answer)) this.host.refusals.send(client, request, answer)
    else client.answer(request.opaque, request.serializeType, answer)
  }

  private release({ bytes }: LinkRequest): void {
    if (bytes !== null) this.owner.memory.release(bytes.length)
  }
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
