import type { SendResult } from './message.ts'

/**
 * Codes of the errors that this client throws or rejects with. The codes never change, the texts of the errors may.
 * When a server has refused a request, its own code is in `responseCode`.
 */
export const ErrorCode = {
  /** An argument is wrong: an option, a topic, a group or a message. The same call fails again. */
  INVALID_ARGUMENT: 'RMQ_INVALID_ARGUMENT',
  /**
   * The body before compression and the properties are together longer than `maxMessageSize`, or the properties alone
   * are too long.
   */
  MESSAGE_TOO_LARGE: 'RMQ_MESSAGE_TOO_LARGE',
  /** The client, producer or consumer is closed or is closing. */
  CLOSED: 'RMQ_CLOSED',
  /** The AbortSignal of the caller has ended the call. `cause` is the reason of the signal. */
  ABORTED: 'RMQ_ABORTED',
  /**
   * No NameServer has answered. `attempts` has one error for each of them, and `cause` is the original error of the
   * last one.
   */
  NAMESERVER_UNREACHABLE: 'RMQ_NAMESERVER_UNREACHABLE',
  /** No NameServer knows the topic, and no broker creates it automatically. */
  TOPIC_NOT_FOUND: 'RMQ_TOPIC_NOT_FOUND',
  /** The topic exists, but none of its queues can be written to at the moment. */
  NO_QUEUE: 'RMQ_NO_QUEUE',
  /**
   * The queue of the sharding key, or the queue that was chosen, is on a broker that cannot be reached. `broker` names
   * it. The message was not sent to another queue, because that would break the order. The same call can succeed once
   * the broker is back.
   */
  QUEUE_UNAVAILABLE: 'RMQ_QUEUE_UNAVAILABLE',
  /** The broker cannot be connected to, or the connection was lost before the answer came. */
  BROKER_UNREACHABLE: 'RMQ_BROKER_UNREACHABLE',
  /** The broker has not answered in time. It may have carried out the request all the same. */
  TIMEOUT: 'RMQ_TIMEOUT',
  /**
   * A send has failed. `attempts` has the error of each attempt, and `cause` is the last of them. `mayBeStored` says
   * whether a broker may have stored the message all the same.
   */
  SEND_FAILED: 'RMQ_SEND_FAILED',
  /**
   * No broker has confirmed the message within the timeout of the send. `mayBeStored` says whether a broker may have
   * stored the message all the same.
   */
  SEND_TIMEOUT: 'RMQ_SEND_TIMEOUT',
  /** The broker has refused the request. `responseCode` and the text of the error say why. */
  BROKER_REFUSED: 'RMQ_BROKER_REFUSED',
  /** The broker is overloaded. Try again later. */
  BROKER_BUSY: 'RMQ_BROKER_BUSY',
  /**
   * The account lacks the right for the request, its signature is wrong, or the broker or topic does not allow the
   * operation.
   */
  NO_PERMISSION: 'RMQ_NO_PERMISSION',
  /** A server has sent an answer that cannot be read. */
  PROTOCOL: 'RMQ_PROTOCOL',
  /**
   * Too many calls wait for an answer at the same time: sends (`maxInFlight` of the producer), or requests that wait
   * for a reply.
   */
  TOO_MANY_IN_FLIGHT: 'RMQ_TOO_MANY_IN_FLIGHT',
  /** No reply to a request (`producer.request`) has come within its timeout. */
  REQUEST_TIMEOUT: 'RMQ_REQUEST_TIMEOUT',
  /** The half message of a transaction was not stored, or the local part of the transaction has thrown. */
  TRANSACTION_FAILED: 'RMQ_TRANSACTION_FAILED',
  /** A codec cannot encode a value or decode a body, or a compressed body is damaged. */
  CODEC: 'RMQ_CODEC',
  /** The expression of a subscription is not valid. */
  BAD_EXPRESSION: 'RMQ_BAD_EXPRESSION',
  /** The queue was taken from this consumer. Its unacknowledged messages come again, at the new owner of the queue. */
  QUEUE_LOST: 'RMQ_QUEUE_LOST',
  /**
   * The invisible time of a message is over, so that `ack` and `extend` of a simple consumer have no effect any more. The
   * message comes again.
   */
  MESSAGE_EXPIRED: 'RMQ_MESSAGE_EXPIRED',
  /** A broker is too old for POP consumption, which RocketMQ has since version 5.0. `broker` names it. */
  POP_NOT_SUPPORTED: 'RMQ_POP_NOT_SUPPORTED',
  /** The file with the offsets of a broadcasting consumer cannot be read or written. */
  OFFSET_STORE: 'RMQ_OFFSET_STORE',
} as const
/** Code of a RocketMQError: one of the values of `ErrorCode`. */
export type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode]

/** Details for the constructor of RocketMQError. */
export interface RocketMQErrorDetails {
  /** Code of the server's refusal (Java: ResponseCode), if a server has answered. */
  responseCode?: number
  /** Name or address of the server that the error is about. */
  broker?: string
  /** Whether the same call may succeed later without a change by the caller. Default false. */
  retriable?: boolean
  /** Error that has led to this one. */
  cause?: unknown
  /** Errors of the single attempts, in their order, for SEND_FAILED, SEND_TIMEOUT and NAMESERVER_UNREACHABLE. */
  attempts?: readonly RocketMQError[]
  /** Whether a broker may have stored the message although the send has failed. Default false. */
  mayBeStored?: boolean
}

/** Error that every failing call of this client throws or rejects with. */
export class RocketMQError extends Error {
  override readonly name: string = 'RocketMQError'
  /** Stable code that says what has happened. */
  readonly code: ErrorCode
  /** Code of the server's refusal (Java: ResponseCode), or null when no server has answered. */
  readonly responseCode: number | null
  /** Name or address of the server that the error is about, or null. */
  readonly broker: string | null
  /** Whether the same call may succeed later without a change by the caller. */
  readonly retriable: boolean
  /**
   * Whether a broker may have stored the message of a failed send, because its answer was lost or could not be read.
   * Sending the message again may then store it twice. False: the message is not stored.
   */
  readonly mayBeStored: boolean
  /**
   * Errors of the single attempts, in their order, for SEND_FAILED, SEND_TIMEOUT and NAMESERVER_UNREACHABLE; else
   * empty.
   */
  declare readonly attempts: readonly RocketMQError[]

  /** Makes an error. Programs rarely need to, except in tests. */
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

/** Options of RetryLater, which a handler throws. */
export interface RetryLaterOptions {
  /**
   * Delay level of the broker after which the message comes again, 1 to 18. 0 lets the broker choose by how often the
   * message has failed. It does not count with `runOrdered`. Default 0.
   */
  delayLevel?: number
  /**
   * Time in ms after which the message comes again, up to 12 hours, in place of `delayLevel`. A consumer with `mode:
   * 'pop'` keeps to it. Others can only have the delay levels of the broker, and get the next longer one. It does not
   * count with `runOrdered`.
   */
  delayMs?: number
  /**
   * Pause of the queue before the message comes again with `runOrdered`, 10 to 30,000 ms. Default: `suspendMs` of the
   * consumer.
   */
  suspendMs?: number
  /** Error that has led to this one. */
  cause?: unknown
}

/**
 * Thrown by a handler to get its message again later, after a delay of its choice. It is an expected outcome: `run` and
 * `runBatch` do not log a warning for it.
 */
export class RetryLater extends Error {
  override readonly name: string = 'RetryLater'
  /** Delay level of the broker, 1 to 18, or 0 when the broker chooses. */
  readonly delayLevel: number
  /** Exact delay in ms that was asked for, or null. */
  readonly delayMs: number | null
  /** Pause of the queue in ms with `runOrdered`, or null for that of the consumer. */
  readonly suspendMs: number | null

  /** Makes the error. Without options, the message comes again after the default delay. */
  constructor(options: RetryLaterOptions = {}) {
    super('retry later', options.cause === undefined ? {} : { cause: options.cause })
    this.delayLevel = options.delayLevel ?? 0
    this.delayMs = options.delayMs ?? null
    this.suspendMs = options.suspendMs ?? null
  }
}

/** Thrown by a handler when no later attempt can succeed: the message goes to the dead letters of its group at once. */
export class Unrecoverable extends Error {
  override readonly name: string = 'Unrecoverable'
}

/**
 * Error of `producer.send` with a list of messages when not all of them are known to be stored. `mayBeStored` of each
 * error in `results` says whether that message may be stored all the same.
 */
export class PartialSendError extends RocketMQError {
  override readonly name: string = 'PartialSendError'
  /**
   * Results of the messages, in the order of the list: a SendResult, or the error of a message that is not known to be
   * stored.
   */
  readonly results: readonly (SendResult | RocketMQError)[]

  /** Makes the error from the results of all messages. `producer.send` does so. */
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
  const text = `${unclear} of ${all} messages may be stored or not`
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
