import type { SendResult } from './message.ts'

/**
 * The client's error codes. Codes are stable, but error messages may change. If a server rejected the request, its code
 * is in `responseCode`.
 */
export const ErrorCode = {
  /** An option, topic, group or message is invalid. Retrying does not help. */
  INVALID_ARGUMENT: 'RMQ_INVALID_ARGUMENT',
  /** The uncompressed body and the properties together exceed `maxMessageSize`, or the properties alone are too large. */
  MESSAGE_TOO_LARGE: 'RMQ_MESSAGE_TOO_LARGE',
  /** The client, producer or consumer is closed or is closing. */
  CLOSED: 'RMQ_CLOSED',
  /** The caller's AbortSignal canceled the call. `cause` is the signal's reason. */
  ABORTED: 'RMQ_ABORTED',
  /** No NameServer responded. `attempts` has one error per NameServer, and `cause` is the last underlying error. */
  NAMESERVER_UNREACHABLE: 'RMQ_NAMESERVER_UNREACHABLE',
  /** The topic has no route, and no broker creates topics automatically. */
  TOPIC_NOT_FOUND: 'RMQ_TOPIC_NOT_FOUND',
  /** The topic exists but currently has no writable queue. */
  NO_QUEUE: 'RMQ_NO_QUEUE',
  /**
   * The queue selected by `shardingKey` or `queue` is on an unreachable broker, identified by `broker`. To preserve
   * ordering, the message was not sent to another queue. Retry when the broker has recovered.
   */
  QUEUE_UNAVAILABLE: 'RMQ_QUEUE_UNAVAILABLE',
  /** The connection to the broker failed, or was lost before the response arrived. */
  BROKER_UNREACHABLE: 'RMQ_BROKER_UNREACHABLE',
  /** The broker did not respond in time. It may still have executed the request. */
  TIMEOUT: 'RMQ_TIMEOUT',
  /**
   * A send failed. `attempts` has the error of each attempt, and `cause` is the last one. Check `mayBeStored` before
   * resending.
   */
  SEND_FAILED: 'RMQ_SEND_FAILED',
  /** No broker confirmed the message within the send timeout. Check `mayBeStored` before resending. */
  SEND_TIMEOUT: 'RMQ_SEND_TIMEOUT',
  /** The broker rejected the request. See `responseCode` and the error message for the reason. */
  BROKER_REFUSED: 'RMQ_BROKER_REFUSED',
  /** The broker is overloaded. Try again later. */
  BROKER_BUSY: 'RMQ_BROKER_BUSY',
  /**
   * The account lacks permission for the request, its signature is invalid, or the broker or topic does not allow the
   * operation.
   */
  NO_PERMISSION: 'RMQ_NO_PERMISSION',
  /** A server sent a malformed response. */
  PROTOCOL: 'RMQ_PROTOCOL',
  /** Too many sends (the producer's `maxInFlight`) or request-reply calls are in flight. */
  TOO_MANY_IN_FLIGHT: 'RMQ_TOO_MANY_IN_FLIGHT',
  /** `producer.request` timed out waiting for the reply. */
  REQUEST_TIMEOUT: 'RMQ_REQUEST_TIMEOUT',
  /** The half message was not stored, or the local transaction threw an error. */
  TRANSACTION_FAILED: 'RMQ_TRANSACTION_FAILED',
  /** A codec cannot encode a value or decode a body, or a compressed body is corrupt. */
  CODEC: 'RMQ_CODEC',
  /** A subscription's filter expression is invalid. */
  BAD_EXPRESSION: 'RMQ_BAD_EXPRESSION',
  /** The queue was reassigned. Its unacknowledged messages are redelivered to the new owner. */
  QUEUE_LOST: 'RMQ_QUEUE_LOST',
  /** The message's invisible time expired, so `ack` and `extend` no longer have any effect. The message is redelivered. */
  MESSAGE_EXPIRED: 'RMQ_MESSAGE_EXPIRED',
  /** The broker in `broker` does not support POP consumption, which requires RocketMQ 5.0 or later. */
  POP_NOT_SUPPORTED: 'RMQ_POP_NOT_SUPPORTED',
  /** A broadcasting consumer's offset file cannot be read or written. */
  OFFSET_STORE: 'RMQ_OFFSET_STORE',
} as const
/** Code of a RocketMQError: one of the values of `ErrorCode`. */
export type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode]

/** Details for the constructor of RocketMQError. */
export interface RocketMQErrorDetails {
  /** The server's response code (Java: ResponseCode), if a server responded. */
  responseCode?: number
  /** Name or address of the server involved. */
  broker?: string
  /** Whether retrying the same call may succeed. Default false. */
  retriable?: boolean
  /** The underlying error. */
  cause?: unknown
  /** The error of each attempt, in order, for SEND_FAILED, SEND_TIMEOUT and NAMESERVER_UNREACHABLE. */
  attempts?: readonly RocketMQError[]
  /** Whether a broker may have stored the message although the send has failed. Default false. */
  mayBeStored?: boolean
}

/** The error type of all failed client calls. */
export class RocketMQError extends Error {
  /** Name of the error class. */
  override readonly name: string = 'RocketMQError'
  /** Stable error code. */
  readonly code: ErrorCode
  /** The server's response code (Java: ResponseCode), or null if there is none. */
  readonly responseCode: number | null
  /** Name or address of the server involved, or null. */
  readonly broker: string | null
  /** Whether retrying the same call may succeed. */
  readonly retriable: boolean
  /**
   * True if a broker may have stored the message of a failed send, because the response was lost or malformed. Resending
   * may then create a duplicate. False if the message was not stored.
   */
  readonly mayBeStored: boolean
  /** The error of each attempt, in order, for SEND_FAILED, SEND_TIMEOUT and NAMESERVER_UNREACHABLE. Otherwise empty. */
  declare readonly attempts: readonly RocketMQError[]

  /** Creates an error. Applications rarely need this outside tests. */
  constructor(code: ErrorCode, message: string, details: RocketMQErrorDetails = {}) {
    super(message, details.cause === undefined ? {} : { cause: details.cause })
    this.code = code
    this.responseCode = details.responseCode ?? null
    this.broker = details.broker ?? null
    this.retriable = details.retriable ?? false
    this.mayBeStored = details.mayBeStored ?? false
    // Not enumerable, so that printing the error does not show the last attempt twice: it is the `cause` too.
    Object.defineProperty(this, 'attempts', { value: details.attempts ?? [] })
  }
}

/** Makes the error for an argument or option that the client cannot take. */
export function invalidArgument(message: string): RocketMQError {
  return new RocketMQError(ErrorCode.INVALID_ARGUMENT, message)
}

/** Options for RetryLater, which a handler throws. */
export interface RetryLaterOptions {
  /**
   * Broker delay level for the redelivery, 1 to 18. With 0, the broker chooses one from the retry count. Ignored by
   * `runOrdered`. Default 0.
   */
  delayLevel?: number
  /**
   * Redelivery delay in ms, up to 12 hours, instead of `delayLevel`. It is exact with `mode: 'pop'`, and otherwise
   * rounded up to a broker delay level. Ignored by `runOrdered`.
   */
  delayMs?: number
  /** How long `runOrdered` suspends the queue before redelivery, 10 to 30,000 ms. Default: the consumer's `suspendMs`. */
  suspendMs?: number
  /** The underlying error. */
  cause?: unknown
}

/**
 * Thrown by a handler to request redelivery after a delay. This is an expected outcome, so `run` and `runBatch` log no
 * warning.
 */
export class RetryLater extends Error {
  /** Name of the error class. */
  override readonly name: string = 'RetryLater'
  /** Broker delay level, 1 to 18, or 0 to let the broker choose. */
  readonly delayLevel: number
  /** Requested delay in ms, or null. */
  readonly delayMs: number | null
  /** How long `runOrdered` suspends the queue, in ms, or null to use the consumer's setting. */
  readonly suspendMs: number | null

  /** Creates the error. Without options, the message is redelivered after the default delay. */
  constructor(options: RetryLaterOptions = {}) {
    super('retry later', options.cause === undefined ? {} : { cause: options.cause })
    this.delayLevel = options.delayLevel ?? 0
    this.delayMs = options.delayMs ?? null
    this.suspendMs = options.suspendMs ?? null
  }
}

/** Thrown by a handler to skip retries and dead-letter the message. The console shows its text as the reason. */
export class Unrecoverable extends Error {
  /** Name of the error class. */
  override readonly name: string = 'Unrecoverable'
}

/**
 * The error of a batch send in which some messages were not confirmed. Check `mayBeStored` on each error in `results`
 * before resending that message.
 */
export class PartialSendError extends RocketMQError {
  /** Name of the error class. */
  override readonly name: string = 'PartialSendError'
  /** One entry per message, in input order: a SendResult, or the error of an unconfirmed message. */
  readonly results: readonly (SendResult | RocketMQError)[]

  /** Creates the error from the results of all messages. Used by `producer.send`. */
  constructor(results: readonly (SendResult | RocketMQError)[]) {
    const errors = results.filter((result) => result instanceof RocketMQError)
    const unclear = errors.filter((error) => error.mayBeStored).length
    const text = `${failuresText(errors.length - unclear, unclear, results.length)}: ${errors[0]?.message}`
    super(ErrorCode.SEND_FAILED, text, {
      cause: errors[0],
      attempts: errors,
      retriable: errors.every((error) => error.retriable),
      mayBeStored: unclear > 0,
    })
    this.results = results
  }
}

function failuresText(lost: number, unclear: number, all: number): string {
  if (unclear === 0) return `${lost} of ${all} messages were not stored`
  const text = `${unclear} of ${all} messages may or may not have been stored`
  return lost === 0 ? text : `${text}, ${lost} were not stored`
}

/**
 * Makes `instanceof` work across copies of this client. A program can load two copies, one in `apogee` and one in
 * `@apogee/client`, and errors of one copy must be instances of the classes of the other. Each prototype gets a mark
 * under a symbol that all copies share, and `instanceof` looks for the mark.
 */
function knownToAllCopies(type: { readonly prototype: object }, name: string): void {
  const mark = Symbol.for(`@apogee/client/${name}`)
  const isInstance = Function.prototype[Symbol.hasInstance]
  Object.defineProperty(type.prototype, mark, { value: true })
  Object.defineProperty(type, Symbol.hasInstance, {
    // Classes that users derive from these classes inherit this method, and need the ordinary check.
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return isInstance.call(this as () => void, value)
      return typeof value === 'object' && value !== null && mark in value
    },
  })
}

knownToAllCopies(RocketMQError, 'RocketMQError')
knownToAllCopies(RetryLater, 'RetryLater')
knownToAllCopies(Unrecoverable, 'Unrecoverable')
knownToAllCopies(PartialSendError, 'PartialSendError')
