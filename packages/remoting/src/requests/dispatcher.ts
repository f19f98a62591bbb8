import { ApogeeError, isMalformed, LimitedLog, type Logger, type Malformed } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { decodeHeader, type Frame, ResponseCode } from '@apogee/protocol'
import { type Answer, refuse } from '../connection/answer.ts'
import type { Connection, ConnectionHost } from '../connection/connection.ts'
import { isRoutePing } from '../liveness.ts'
import type { ConnectionLimits, Lane } from '../options.ts'
import type { Guard } from './access.ts'
import type { AnyTypedHandler, FrameHandler, HandlerRegistry } from './handler.ts'
import { type RefusedRequest, refusedRequest } from './refused-request.ts'
import { TypedRequest, type TypedRequestOwner } from './typed-request.ts'
import type { UnsupportedCodes } from './unsupported-codes.ts'

/** Counts the requests that are served and refused. Its methods take plain values, so that counting allocates nothing. */
export interface RequestObserver {
  /** A typed request was answered, `micros` after its handler was called. Frame handlers report their own requests. */
  requestDone(code: number, responseCode: number, micros: number): void
  /** A request was refused without being handled, to relieve the server. `reason` is 'age' or 'overload'. */
  shed(lane: Lane, reason: string): void
  /** A request got a code other than SUCCESS, even if no response is sent. Frame handlers report their own refusals. */
  refused?(request: RefusedRequest, peer: string, answer: Answer): void
}

/** Longest error message that a client gets, in characters. */
const MESSAGE_MAX = 512

/** A typed request takes about as long as this many hot frames. */
const TYPED_COST = 8

/** Passes a request to its handler, or refuses it with a response code and a reason. Passes a response to its request. */
export class Dispatcher implements TypedRequestOwner {
  private readonly registry: HandlerRegistry
  private readonly log: Logger
  private readonly limitedLog: LimitedLog
  private readonly clock: Clock
  private readonly limits: ConnectionLimits
  private readonly host: ConnectionHost
  private readonly observe: RequestObserver | null
  private readonly unsupported: UnsupportedCodes | undefined

  constructor(
    host: ConnectionHost,
    deps: {
      registry: HandlerRegistry
      log: Logger
      observe?: RequestObserver | undefined
      unsupported?: UnsupportedCodes | undefined
    },
  ) {
    this.host = host
    this.limits = host.limits
    this.clock = host.clock
    this.registry = deps.registry
    this.log = deps.log
    this.limitedLog = new LimitedLog(deps.log, () => host.clock.monotonicMs())
    this.observe = deps.observe ?? null
    this.unsupported = deps.unsupported
  }

  /** Handles a frame; never throws. Returns its estimated cost in units of a hot frame, for the time slices. */
  dispatch(frame: Frame, connection: Connection): number {
    if (!frame.isResponse) {
      connection.peerLanguage = frame.language
      connection.peerVersion = frame.version
    }
    if (connection.intercept?.(frame)) return 1
    if (frame.isResponse) {
      this.complete(frame, connection)
      return 1
    }
    if (this.isOverloaded(connection) && this.refuseOverload(frame, connection)) return 1
    const { guard } = this.registry
    if (guard !== null && !this.admit(guard, frame, connection)) return TYPED_COST
    const hot = this.registry.frameHandler(frame.code)
    if (hot !== undefined) {
      this.dispatchHot(hot, frame, connection)
      connection.lastHotCode = hot.code
      return 1
    }
    const typed = this.registry.get(frame.code)
    if (typed === undefined) {
      if (!isRoutePing(frame)) this.unsupported?.report(frame.code, connection.remoteAddress)
      this.answerFrame(frame, connection, notSupported(frame.code))
    } else this.dispatchTyped(typed as AnyTypedHandler, frame, connection)
    return TYPED_COST
  }

  /** The longest time that a request may have waited for its turn. Responses have no limit. */
  ageLimitMs(frame: Frame): number {
    if (frame.isResponse) return Number.POSITIVE_INFINITY
    const handler = this.registry.get(frame.code)
    if (handler === undefined) return Number.POSITIVE_INFINITY
    return this.limits.laneAgeLimitMs[handler.lane]
  }

  isSend(frame: Frame): boolean {
    return !frame.isResponse && this.registry.get(frame.code)?.lane === 'send'
  }

  /** Refuses a request that waited longer than `ageLimitMs`. */
  shed(frame: Frame, connection: Connection, ageMs: number, ageLimitMs: number): void {
    const lane = this.registry.get(frame.code)?.lane ?? 'admin'
    this.observe?.shed(lane, 'age')
    const age = Math.round(ageMs)
    const remark = `[TIMEOUT_CLEAN_QUEUE]broker busy, request waited ${age} ms in the ${lane} lane; the limit is ${ageLimitMs} ms`
    this.limitedLog.warn(
      'request_shed',
      { reason: 'age', lane, ageMs: age, limitMs: ageLimitMs },
      'A request was queued too long and was rejected with SYSTEM_BUSY',
    )
    this.answerFrame(frame, connection, refuse(ResponseCode.SYSTEM_BUSY, remark))
  }

  answered(request: TypedRequest, answer: Answer): void {
    request.audit?.(answer)
    if (this.observe !== null) {
      const micros = (this.clock.monotonicMs() - request.startedMs) * 1_000
      this.observe.requestDone(request.code, answer.code, micros)
    }
    const { connection, opaque, serializeType } = request
    if (answer.code !== ResponseCode.SUCCESS) {
      const refused = refusedRequest(request.code, request.fields, request.oneway, request.body)
      this.observe?.refused?.(refused, connection.remoteAddress, answer)
    }
    if (request.oneway || !connection.open) return
    try {
      connection.answer(opaque, serializeType, answer)
    } catch (error) {
      // The answer cannot be encoded. None of its bytes were committed, so the client can still get the error.
      this.failed(request.code, connection, error)
      connection.answer(opaque, serializeType, failure(error))
    }
  }

  answeredTwice(request: TypedRequest): void {
    const peer = request.connection.remoteAddress
    this.limitedLog.warn(
      'request_answered_twice',
      { code: request.code, peer },
      'A request handler responded twice; the second response is dropped',
    )
  }

  /** Returns false when the guard has refused the request, or has failed. A code without a handler is refused later. */
  private admit(guard: Guard, frame: Frame, connection: Connection): boolean {
    const facts = this.registry.get(frame.code)
    if (facts === undefined) return true
    let refusal: Answer | null
    try {
      refusal = guard.check(frame, connection, facts)
    } catch (error) {
      this.failed(frame.code, connection, error)
      refusal = failure(error)
    }
    if (refusal === null) return true
    this.observe?.requestDone(frame.code, refusal.code, 0)
    this.answerFrame(frame, connection, refusal)
    return false
  }

  private dispatchHot(hot: FrameHandler, frame: Frame, connection: Connection): void {
    const written = connection.writtenBytes + connection.outputEnd
    try {
      const caller = hot.lane === 'pull' ? this.registry.guard?.lastCaller() : undefined
      hot.handleFrame(frame, connection, caller)
    } catch (error) {
      this.failed(hot.code, connection, error)
      const answered = connection.writtenBytes + connection.outputEnd !== written
      if (!answered) this.answerFrame(frame, connection, failure(error))
    }
  }

  private dispatchTyped(handler: AnyTypedHandler, frame: Frame, connection: Connection): void {
    const fields = frame.fields()
    if (isMalformed(fields)) {
      this.answerFrame(frame, connection, badHeader(fields))
      return
    }
    const refusal = this.registry.screen?.(fields) ?? null
    if (refusal !== null) {
      this.answerFrame(frame, connection, refusal)
      return
    }
    const header = decodeHeader(handler.header, fields)
    if (isMalformed(header)) {
      this.answerFrame(frame, connection, badHeader(header))
      return
    }
    const startedMs = this.observe === null ? 0 : this.clock.monotonicMs()
    const request = new TypedRequest(frame, header, fields, connection, startedMs, this)
    const { guard } = this.registry
    try {
      if (guard !== null) {
        request.caller = guard.lastCaller()
        request.audit = guard.lastAudit(handler, fields, request.body)
      }
      const result = handler.handle(request)
      if (result === null) {
        if (!request.oneway) request.park()
      } else if (result instanceof Promise) this.await(request, result)
      else request.reply(result)
    } catch (error) {
      this.failed(request.code, connection, error)
      request.reply(failure(error))
    }
  }

  private await(request: TypedRequest, result: Promise<Answer>): void {
    request.park()
    result.then(
      (answer) => request.reply(answer),
      (error: unknown) => {
        this.failed(request.code, request.connection, error)
        request.reply(failure(error))
      },
    )
  }

  private complete(frame: Frame, connection: Connection): void {
    if (connection.requests.complete(frame)) return
    const peer = connection.remoteAddress
    this.log.debug(
      { event: 'response_unexpected', peer, code: frame.code, opaque: frame.opaque },
      'A response arrived for a request that is unknown or has timed out, and is ignored',
    )
  }

  private isOverloaded(connection: Connection): boolean {
    if (this.host.unanswered >= this.limits.unansweredMax) return true
    // A server has paused this connection. A client must go on reading, for its responses, and refuses requests instead.
    return !this.host.pausesPeers && connection.unanswered >= this.limits.unansweredPerConnectionMax
  }

  /**
   * Refuses a request because of overload. Returns false for heartbeats and acks, which are served all the same: heartbeats
   * keep clients alive, and acks make room.
   */
  private refuseOverload(frame: Frame, connection: Connection): boolean {
    const lane = this.registry.get(frame.code)?.lane ?? 'admin'
    if (lane === 'heartbeat' || lane === 'ack') return false
    const unanswered = this.host.unanswered
    this.observe?.shed(lane, 'overload')
    this.limitedLog.warn(
      'request_shed',
      { reason: 'overload', lane, unanswered },
      'A request was rejected with SYSTEM_BUSY, because too many requests are in flight',
    )
    const remark = `[OVERLOAD]system busy, ${unanswered} requests are in flight`
    this.answerFrame(frame, connection, refuse(ResponseCode.SYSTEM_BUSY, remark))
    return true
  }

  private answerFrame(frame: Frame, connection: Connection, answer: Answer): void {
    this.observe?.refused?.(frame, connection.remoteAddress, answer)
    if (!frame.isOneway) connection.answer(frame.opaque, frame.serializeType, answer)
  }

  private failed(code: number, connection: Connection, error: unknown): void {
    this.log.error(
      { event: 'handler_failed', code, peer: connection.remoteAddress, err: error },
      'A request handler threw an unexpected error',
    )
  }
}

function notSupported(code: number): Answer {
  return refuse(ResponseCode.REQUEST_CODE_NOT_SUPPORTED, `request type ${code} not supported`)
}

function badHeader(problem: Malformed): Answer {
  return refuse(ResponseCode.SYSTEM_ERROR, `[${problem.code}] ${problem.detail}`)
}

/** Builds the answer for a handler that failed. It contains the message of the error, never the stack. */
function failure(error: unknown): Answer {
  let text = error instanceof Error ? error.message : String(error)
  if (error instanceof ApogeeError) text = `[${error.code}] ${text}`
  return refuse(ResponseCode.SYSTEM_ERROR, text.slice(0, MESSAGE_MAX))
}
