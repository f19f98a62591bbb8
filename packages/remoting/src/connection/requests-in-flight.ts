import { ApogeeError, isMalformed } from '@apogee/base'
import type { ExtFields, Frame } from '@apogee/protocol'

/** The response to a request that we sent. The receiver may keep it: no part of it points into receive buffers. */
export interface Response {
  /** ResponseCode. */
  code: number
  remark: string | null
  fields: ExtFields
  body: Buffer
}

/** Called exactly once, never before the call that started the request has returned. */
export type RequestDone = (error: ApogeeError | null, response: Response | null) => void

/** Takes the place of RequestDone on hot paths, to read the response in place. One of its methods is called, once. */
export interface RequestSink {
  /** `frame` is valid during the call only. */
  answered(frame: Frame): void
  failed(error: ApogeeError): void
}

/** Stable codes of errors: of requests that we send, and of a server that cannot listen. */
export const RemotingError = {
  BIND_FAILED: 'REMOTING_BIND_FAILED',
  CONNECT_FAILED: 'REMOTING_CONNECT_FAILED',
  TIMEOUT: 'REMOTING_TIMEOUT',
  CLOSED: 'REMOTING_CLOSED',
  TOO_MANY: 'REMOTING_TOO_MANY',
  RESPONSE_MALFORMED: 'REMOTING_RESPONSE_MALFORMED',
} as const

interface InFlight {
  readonly code: number
  readonly deadlineMs: number
  done: RequestDone | RequestSink
}

function answeredAlready(): void {}

/** The requests that we sent over one connection and that wait for their response, by opaque (Java: responseTable). */
export class RequestsInFlight {
  private readonly waiting = new Map<number, InFlight>()
  private readonly callbackFailed: (error: unknown) => void
  private nextOpaque = 0
  /** No request has a deadline before this time. */
  private earliestMs = Number.POSITIVE_INFINITY

  /** `callbackFailed` gets the errors that `done` callbacks throw. */
  constructor(callbackFailed: (error: unknown) => void) {
    this.callbackFailed = callbackFailed
  }

  get size(): number {
    return this.waiting.size
  }

  /** Registers a request and returns the opaque to send it with. */
  add(code: number, deadlineMs: number, done: RequestDone | RequestSink): number {
    const opaque = this.takeOpaque()
    this.waiting.set(opaque, { code, deadlineMs, done })
    if (deadlineMs < this.earliestMs) this.earliestMs = deadlineMs
    return opaque
  }

  /** Returns an opaque that no waiting request has. One-way requests need one, too. */
  takeOpaque(): number {
    let opaque = this.nextOpaque
    while (this.waiting.has(opaque)) opaque = (opaque + 1) & 0x7fffffff
    this.nextOpaque = (opaque + 1) & 0x7fffffff
    return opaque
  }

  /** Ends the request that a response belongs to. Returns false when there is none: the response is late or made up. */
  complete(frame: Frame): boolean {
    const request = this.waiting.get(frame.opaque)
    if (request === undefined) return false
    this.waiting.delete(frame.opaque)
    const { done } = request
    // The tables that a Map has outgrown still refer to their entries until a full garbage collection. Through `done`, they
    // would hold the messages of all requests since the last one, which every minor collection would copy.
    request.done = answeredAlready
    if (typeof done !== 'function') {
      try {
        done.answered(frame)
      } catch (failure) {
        this.callbackFailed(failure)
      }
      return true
    }
    const fields = frame.fields()
    const remark = frame.remark()
    if (isMalformed(fields) || isMalformed(remark)) {
      const detail = isMalformed(fields) ? fields.detail : (remark as { detail: string }).detail
      this.finish(done, new ApogeeError(RemotingError.RESPONSE_MALFORMED, detail), null)
    } else {
      const body = Buffer.from(frame.body())
      this.finish(done, null, { code: frame.code, remark, fields, body })
    }
    return true
  }

  /** Fails all requests that are past their deadline, with REMOTING_TIMEOUT. */
  expire(nowMs: number, peer: string): void {
    if (nowMs < this.earliestMs) return
    const due: InFlight[] = []
    let earliestMs = Number.POSITIVE_INFINITY
    for (const [opaque, request] of this.waiting) {
      if (request.deadlineMs <= nowMs) {
        this.waiting.delete(opaque)
        due.push(request)
      } else if (request.deadlineMs < earliestMs) earliestMs = request.deadlineMs
    }
    this.earliestMs = earliestMs
    for (const request of due) {
      const message = `no response from ${peer} to request ${request.code} in time`
      this.finish(request.done, new ApogeeError(RemotingError.TIMEOUT, message), null)
    }
  }

  failAll(error: ApogeeError): void {
    const all = [...this.waiting.values()]
    this.waiting.clear()
    this.earliestMs = Number.POSITIVE_INFINITY
    for (const request of all) this.finish(request.done, error, null)
  }

  private finish(
    done: InFlight['done'],
    error: ApogeeError | null,
    response: Response | null,
  ): void {
    try {
      if (typeof done === 'function') done(error, response)
      else done.failed(error!)
    } catch (failure) {
      this.callbackFailed(failure)
    }
  }
}
