import { assert } from '@apogee/base'
import type { ExtFields, Frame, HeaderOf, HeaderTable, SerializeType } from '@apogee/protocol'
import type { Answer } from '../connection/answer.ts'
import type { Connection } from '../connection/connection.ts'
import type { Lane } from '../options.ts'
import type { AccessDeclaration, Caller, Guard } from './access.ts'

/** Everything that a handler declares about its request code. */
export interface RequestFacts extends AccessDeclaration {
  /** RequestCode. */
  readonly code: number
  readonly lane: Lane
  /** Set when only a master serves the request: the response code and the explanation that other brokers give. */
  readonly masterOnly?: { readonly code: number; readonly explanation: string }
  /** Whether a follower of a Raft group passes the request on to its leader. It needs `masterOnly`. */
  readonly forwarded?: boolean
  /** Whether a broker serves the request on its main port, but not on its fast port. */
  readonly mainPortOnly?: boolean
  /** Whether slaves repeat the request all the time. A broker that stops does not wait until such requests end. */
  readonly polledBySlaves?: boolean
}

/** One request of a typed handler. */
export interface Request<H> {
  readonly code: number
  readonly header: H
  readonly fields: ExtFields
  /** A copy, which the handler may keep. */
  readonly body: Buffer
  readonly connection: Connection
  readonly caller: Caller
  readonly opaque: number
  readonly oneway: boolean
  /** Ordinal of MQVersion. */
  readonly version: number
  /** LanguageCode. */
  readonly language: number
  readonly serializeType: SerializeType
  /** Sends the answer, once, if the handler returned null. Ignored for a one-way request and on a closed connection. */
  reply(answer: Answer): void
}

/**
 * A handler that gets its header decoded. It returns the answer or a promise of it, or it returns null and calls
 * `request.reply()` later. Until then the request counts among the unanswered ones of its connection.
 */
interface TypedHandler<T extends HeaderTable> extends RequestFacts {
  header: T
  handle(request: Request<HeaderOf<T>>): Answer | Promise<Answer> | null
}

/**
 * A handler for a request code on the hot path, such as a send or a pull. It decodes the frame in place and writes the
 * reply itself, so that nothing is allocated on the way.
 *
 * - `frame` is reused: it is valid only during the call.
 * - `caller` is passed only in the lane `pull`, whose requests can wait, and only while access control is on.
 * - A one-way frame must get no reply.
 * - The handler reports to the RequestObserver itself, since only the handler knows when and with which code it answered.
 */
export interface FrameHandler extends RequestFacts {
  handleFrame(frame: Frame, connection: Connection, caller?: Caller): void
}

/** A TypedHandler whose header type has been erased by `handler()`. */
export interface AnyTypedHandler extends RequestFacts {
  readonly header: HeaderTable
  handle(request: Request<unknown>): Answer | Promise<Answer> | null
}

export type Handler = AnyTypedHandler | FrameHandler

/** Erases the header type, so that handlers of different headers fit one registry. */
export function handler<T extends HeaderTable>(typed: TypedHandler<T>): Handler {
  // The dispatcher decodes with `typed.header` before it calls `handle`, so the value has the type that was erased.
  return typed as unknown as AnyTypedHandler
}

/** Returns the facts of a handler without its functions, for another handler of the same request. */
export function factsOf(one: Handler): RequestFacts {
  const all = one as RequestFacts & Partial<Record<'handle' | 'handleFrame' | 'header', unknown>>
  const { handle: _handle, handleFrame: _handleFrame, header: _header, ...facts } = all
  return facts
}

const DENSE_CODES = 4096

/**
 * Maps request codes to handlers. Codes below DENSE_CODES are looked up in arrays, the few larger ones (POP, 5xxxx) in a
 * Map. Frame handlers have an array of their own, so that the hot path finds its handler with a single load.
 */
export class HandlerRegistry {
  /**
   * Sees the fields of each request before its typed handler does. An answer refuses the request. Frame handlers are not
   * screened, so that the hot path decodes no fields for this.
   */
  screen: ((fields: ExtFields) => Answer | null) | null = null
  /** Checks each request before its handler sees it; null while access control is off. */
  guard: Guard | null = null
  private readonly dense: (Handler | undefined)[] = emptyTable()
  private readonly denseHot: (FrameHandler | undefined)[] = emptyTable()
  private readonly sparse = new Map<number, Handler>()

  /** Adds handlers. Throws an AssertionError when a code has a handler already. */
  add(...handlers: Handler[]): this {
    for (const one of handlers) {
      assert(Number.isInteger(one.code) && one.code >= 0, 'request code', one.code)
      assert(this.get(one.code) === undefined, 'two handlers for request code', one.code)
      if (one.code >= DENSE_CODES) this.sparse.set(one.code, one)
      else {
        this.dense[one.code] = one
        if (isFrameHandler(one)) this.denseHot[one.code] = one
      }
    }
    return this
  }

  /** Replaces the handler of a code. */
  replace(one: Handler): void {
    this.sparse.delete(one.code)
    if (one.code < DENSE_CODES) this.dense[one.code] = this.denseHot[one.code] = undefined
    this.add(one)
  }

  /** Removes all handlers. */
  clear(): void {
    this.sparse.clear()
    this.dense.fill(undefined)
    this.denseHot.fill(undefined)
  }

  get(code: number): Handler | undefined {
    return code >= 0 && code < DENSE_CODES ? this.dense[code] : this.sparse.get(code)
  }

  /** Returns the handler of a code if it is a FrameHandler. */
  frameHandler(code: number): FrameHandler | undefined {
    if (code >= 0 && code < DENSE_CODES) return this.denseHot[code]
    const sparse = this.sparse.get(code)
    return sparse !== undefined && isFrameHandler(sparse) ? sparse : undefined
  }

  /** Returns all handlers, sorted by code. */
  list(): Handler[] {
    const all = [...this.dense.filter((one) => one !== undefined), ...this.sparse.values()]
    return all.sort((a, b) => a.code - b.code)
  }

  /** Returns a copy without the handlers of `codes`, for a second port that serves fewer requests. */
  without(codes: number[]): HandlerRegistry {
    const left = new Set(codes)
    const copy = new HandlerRegistry()
    copy.screen = this.screen
    copy.guard = this.guard
    return copy.add(...this.list().filter((one) => !left.has(one.code)))
  }
}

function isFrameHandler(one: Handler): one is FrameHandler {
  return 'handleFrame' in one
}

function emptyTable<T>(): (T | undefined)[] {
  return new Array<T | undefined>(DENSE_CODES).fill(undefined)
}
