import type { ExtFields, Frame, SerializeType } from '@apogee/protocol'
import type { Answer } from '../connection/answer.ts'
import type { Connection } from '../connection/connection.ts'
import { type Caller, UNCHECKED_CALLER } from './access.ts'
import type { Request } from './handler.ts'

/** Sends the answers of typed requests, and reports handlers that answer twice. */
export interface TypedRequestOwner {
  answered(request: TypedRequest, answer: Answer): void
  answeredTwice(request: TypedRequest): void
}

/** A request to a typed handler, until it is answered. */
export class TypedRequest implements Request<unknown> {
  readonly code: number
  readonly header: unknown
  readonly fields: ExtFields
  readonly body: Buffer
  readonly connection: Connection
  caller: Caller = UNCHECKED_CALLER
  /** Writes the entry of the audit log; null for a request that has none. */
  audit: ((answer: Answer) => void) | null = null
  readonly opaque: number
  readonly oneway: boolean
  readonly version: number
  readonly language: number
  readonly serializeType: SerializeType
  readonly startedMs: number
  private readonly owner: TypedRequestOwner
  /** Whether the connection counts this request as unanswered. */
  private parked = false
  private done = false

  constructor(
    frame: Frame,
    header: unknown,
    fields: ExtFields,
    connection: Connection,
    startedMs: number,
    owner: TypedRequestOwner,
  ) {
    this.code = frame.code
    this.header = header
    this.fields = fields
    this.body = Buffer.from(frame.body())
    this.connection = connection
    this.opaque = frame.opaque
    this.oneway = frame.isOneway
    this.version = frame.version
    this.language = frame.language
    this.serializeType = frame.serializeType
    this.startedMs = startedMs
    this.owner = owner
  }

  reply(answer: Answer): void {
    if (this.done) {
      this.owner.answeredTwice(this)
      return
    }
    this.done = true
    if (this.parked) this.connection.requestFinished()
    this.owner.answered(this, answer)
  }

  /** Counts the request as unanswered, because its handler answers later. */
  park(): void {
    if (this.done) return
    this.parked = true
    this.connection.requestParked()
  }
}
