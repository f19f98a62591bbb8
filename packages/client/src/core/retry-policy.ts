// Decides what happens to a message after its handler has failed or has run out of time.
import { truncateReason } from '@apogee/protocol'
import { RetryLater, Unrecoverable } from '../api/errors.ts'
import { delayOfLevel, levelOfDelay } from './delay-level.ts'

/** Number of retries in concurrent consumption when `maxRetries` is −1 (Java: getMaxReconsumeTimes). */
const MAX_RETRIES_CONCURRENT = 16
/**
 * Number of retries in ordered consumption when `maxRetries` is −1. It stands for no limit, on the wire too, as in
 * Java.
 */
const MAX_RETRIES_ORDERED: number = 2 ** 31 - 1
/** Delay level in CONSUMER_SEND_MSG_BACK (36) that lets the broker choose the level: 3 + reconsumeTimes. */
const DELAY_LEVEL_BY_BROKER = 0
/** Delay level that sends a message to the dead letters at once. */
const DELAY_LEVEL_DEAD = -1
/** Delay level for a message whose handler has run out of time, as in Java. */
const DELAY_LEVEL_EXPIRED = 3
/** Time limit for CONSUMER_SEND_MSG_BACK. */
export const SEND_BACK_TIMEOUT_MS = 5_000
/** Pause before a handler here gets a failed message again, because no broker has taken it back. */
export const LOCAL_RETRY_MS = 5_000
/** Longest delay that a handler can ask for. Retries after a longer time belong into messages of their own. */
const RETRY_DELAY_MAX_MS = 12 * 60 * 60 * 1_000
/** Shortest and longest pause of an ordered queue after a failure. */
const SUSPEND_MIN_MS = 10
const SUSPEND_MAX_MS = 30_000

/**
 * Returns the limit of retries for headers and properties. A `maxRetries` of −1 becomes the default of concurrent or
 * ordered consumption.
 */
export function maxReconsumeTimes(maxRetries: number, isOrdered: boolean): number {
  if (maxRetries !== -1) return maxRetries
  return isOrdered ? MAX_RETRIES_ORDERED : MAX_RETRIES_CONCURRENT
}

/** When a failed message comes again. */
export interface RetryDelay {
  /**
   * Delay level of the broker. 0 stands for a level that grows with each failure, −1 for the dead letters. When
   * `delayMs` is given, it is the level for at least as long.
   */
  readonly delayLevel: number
  /** The delay that was asked for, or null. Only messages that were popped can come again after any time. */
  readonly delayMs: number | null
}

export const TO_DEAD_LETTERS: RetryDelay = { delayLevel: DELAY_LEVEL_DEAD, delayMs: null }

/** Returns the delay for these options, of which the user may have given none, one or both. Invalid values do not count. */
export function retryDelayOf(options: {
  delayLevel?: number
  delayMs?: number | null
}): RetryDelay {
  const { delayLevel = DELAY_LEVEL_BY_BROKER, delayMs = null } = options
  if (typeof delayMs === 'number' && delayMs >= 0 && delayMs <= RETRY_DELAY_MAX_MS) {
    return { delayLevel: levelOfDelay(delayMs), delayMs: Math.ceil(delayMs) }
  }
  // Only `Unrecoverable` means the dead letters, so a negative level does not. The broker chooses the level in place of
  // any invalid one.
  const isLevel = Number.isInteger(delayLevel) && delayLevel > 0
  return { delayLevel: isLevel ? delayLevel : DELAY_LEVEL_BY_BROKER, delayMs: null }
}

/** The decision about a message that a concurrent handler has not consumed. */
export type ConcurrentDecision =
  /** Count the message as done and report the failure: in broadcasting, messages cannot be sent back. */
  | { readonly action: 'drop' }
  /** Send the message back with this delay. It counts as done once a broker has taken it. */
  | ({ readonly action: 'sendBack' } & RetryDelay)

const DROP: ConcurrentDecision = { action: 'drop' }

/**
 * Decides after a handler has thrown `error`. RetryLater names the delay level, Unrecoverable sends the message to the
 * dead letters, and for any other error the broker chooses the level.
 */
export function decideFailed(
  error: unknown,
  model: 'clustering' | 'broadcasting',
): ConcurrentDecision {
  if (model === 'broadcasting') return DROP
  return { action: 'sendBack', ...delayAfter(error) }
}

/**
 * Decides after a handler has run for longer than `consumeTimeoutMs`. It may still be running; its result then has no
 * effect.
 */
export function decideExpired(model: 'clustering' | 'broadcasting'): ConcurrentDecision {
  if (model === 'broadcasting') return DROP
  return { action: 'sendBack', delayLevel: DELAY_LEVEL_EXPIRED, delayMs: null }
}

/** Returns the text that is stored with a dead letter. Other errors are not meant for that, and may contain secrets. */
export function deadLetterReasonOf(error: unknown): string | null {
  return error instanceof Unrecoverable && error.message !== ''
    ? truncateReason(error.message)
    : null
}

function delayAfter(error: unknown): RetryDelay {
  if (error instanceof Unrecoverable) return TO_DEAD_LETTERS
  return retryDelayOf(error instanceof RetryLater ? error : {})
}

/** Returns after how many ms a failed message that was popped becomes visible again. */
export function hiddenAfterFailure(delay: RetryDelay, reconsumeTimes: number): number {
  const { delayLevel, delayMs } = delay
  return delayMs ?? delayOfLevel(delayLevel > 0 ? delayLevel : 3 + reconsumeTimes)
}

/** Fields of a failed message that is sent to `%RETRY%<group>` as an ordinary message. */
export interface RetryMessageFields {
  /**
   * Property RECONSUME_TIME: how often the message has failed. Brokers move a message with more failures than
   * `maxReconsumeTimes` to the dead letters.
   */
  readonly reconsumeTimes: number
  /** Property MAX_RECONSUME_TIMES. */
  readonly maxReconsumeTimes: number
  /** Property DELAY. A level above the highest of the broker counts as the highest. */
  readonly delayLevel: number
}

/**
 * Returns the fields of a failed message. `reconsumeTimes` is the count of the message, including failures that only
 * this consumer knows of. `delayLevel` is that of the decision.
 */
export function retryMessageFields(
  reconsumeTimes: number,
  maxTimes: number,
  delayLevel: number,
): RetryMessageFields {
  if (delayLevel === DELAY_LEVEL_DEAD) return deadLetterFields(reconsumeTimes, maxTimes)
  return {
    reconsumeTimes: reconsumeTimes + 1,
    maxReconsumeTimes: maxTimes,
    delayLevel: delayLevel > 0 ? delayLevel : 3 + reconsumeTimes,
  }
}

/**
 * Returns the fields of a message that is meant for the dead letters. Its own count is named as the limit, so that the
 * broker finds it exceeded, whatever the limit of the consumer is.
 */
export function deadLetterFields(reconsumeTimes: number, maxTimes: number): RetryMessageFields {
  return {
    reconsumeTimes: reconsumeTimes + 1,
    maxReconsumeTimes: Math.min(reconsumeTimes, maxTimes),
    delayLevel: 3 + reconsumeTimes,
  }
}

/** Whether a failed message goes to the dead letters instead of coming again. */
export function isLastFailure(
  { delayLevel }: RetryDelay,
  reconsumeTimes: number,
  maxTimes: number,
): boolean {
  return delayLevel === DELAY_LEVEL_DEAD || reconsumeTimes >= maxTimes
}

/** The decision about an ordered queue whose handler has failed. */
export type OrderedDecision =
  /** Make the taken messages wait again, and pause the queue. */
  | { readonly action: 'suspend'; readonly suspendMs: number }
  /**
   * No retries are left, or the error is Unrecoverable: send the message to the dead letters, then commit it. If no
   * broker takes it, pause the queue and try again. In broadcasting, only commit it.
   */
  | { readonly action: 'dead' }

interface OrderedRetryContext {
  /** Number of earlier failures: those that the broker has counted, and those since the message arrived here. */
  readonly reconsumeTimes: number
  /** The result of `maxReconsumeTimes`. */
  readonly maxReconsumeTimes: number
  /** Pause of the queue from the options of the consumer. */
  readonly suspendMs: number
}

const DEAD: OrderedDecision = { action: 'dead' }

/**
 * Decides after an ordered handler has thrown. RetryLater counts as a failure like any other error, but may set its own
 * pause.
 */
export function decideOrderedFailed(error: unknown, context: OrderedRetryContext): OrderedDecision {
  if (error instanceof Unrecoverable) return DEAD
  if (context.reconsumeTimes >= context.maxReconsumeTimes) return DEAD
  const own = error instanceof RetryLater ? error.suspendMs : null
  return { action: 'suspend', suspendMs: clampSuspendMs(own ?? context.suspendMs) }
}

export function clampSuspendMs(suspendMs: number): number {
  return Math.min(SUSPEND_MAX_MS, Math.max(SUSPEND_MIN_MS, suspendMs))
}
