import { MessageConst } from '@apogee/protocol'
import type { BrokerConfig } from '../config/broker-config.ts'

/** The time of the message is no number, or too far away. */
export const TIMER_ILLEGAL = -1
/** The time of the message has passed. */
export const TIMER_AT_ONCE = 0

/**
 * Apache's broker rounds TIMER_OUT_MS down to a multiple of its precision, which is at least APACHE_STEP_MS. Such a
 * time stands for the whole interval that begins there, so the message is delivered APACHE_PRECISION_MS later. This
 * broker itself never writes such a time.
 */
const APACHE_STEP_MS = 100
const APACHE_PRECISION_MS = 1000

/**
 * The time that a producer asks for: the texts of TIMER_DELAY_SEC, TIMER_DELAY_MS and TIMER_DELIVER_MS. The first one
 * counts.
 */
export interface RequestedTime {
  readonly delaySec: string | null
  readonly delayMs: string | null
  readonly deliverMs: string | null
}

/**
 * Returns the TIMER_OUT_MS of a message, after which it is due, or TIMER_ILLEGAL or TIMER_AT_ONCE. Java:
 * HookUtils.transformTimerMessage.
 */
export function timerOut(
  { delayMs, delaySec, deliverMs }: RequestedTime,
  nowMs: number,
  maxDelaySec: number,
): number {
  let due = parseLong(deliverMs)
  if (delaySec !== null) due = nowMs + parseLong(delaySec) * 1000
  else if (delayMs !== null) due = nowMs + parseLong(delayMs)
  if (Number.isNaN(due) || due - nowMs > maxDelaySec * 1000) return TIMER_ILLEGAL
  return due <= nowMs ? TIMER_AT_ONCE : outOfDue(due)
}

/** Whether the producer has named a time of its own for the message. */
export function hasTimer(properties: ReadonlyMap<string, string>): boolean {
  const names = [
    MessageConst.TIMER_DELAY_SEC,
    MessageConst.TIMER_DELAY_MS,
    MessageConst.TIMER_DELIVER_MS,
  ]
  return !properties.has(MessageConst.TIMER_OUT_MS) && names.some((name) => properties.has(name))
}

/**
 * Returns the TIMER_OUT_MS of a message that is committed now: as `timerOut`, and TIMER_AT_ONCE for one without a time of
 * its own.
 */
export function timerOutOf(
  properties: ReadonlyMap<string, string>,
  nowMs: number,
  maxDelaySec: number,
): number {
  if (!hasTimer(properties)) return TIMER_AT_ONCE
  const asked = {
    delaySec: properties.get(MessageConst.TIMER_DELAY_SEC) ?? null,
    delayMs: properties.get(MessageConst.TIMER_DELAY_MS) ?? null,
    deliverMs: properties.get(MessageConst.TIMER_DELIVER_MS) ?? null,
  }
  return timerOut(asked, nowMs, maxDelaySec)
}

/** Returns the time from which on a message with this TIMER_OUT_MS is due. */
export function dueOfOut(outMs: number): number {
  return outMs % APACHE_STEP_MS === 0 ? outMs + APACHE_PRECISION_MS : outMs + 1
}

/** Returns the TIMER_OUT_MS of a message that is due at this time, or 1 ms later. */
export function outOfDue(dueMs: number): number {
  const outMs = dueMs - 1
  return outMs % APACHE_STEP_MS === 0 ? outMs + 1 : outMs
}

/** Parses a number like Java's Long.parseLong; NaN where that throws. */
function parseLong(text: string | null): number {
  const value = text !== null && /^[+-]?\d+$/.test(text) ? Number(text) : Number.NaN
  return Math.abs(value) < 2 ** 63 ? value : Number.NaN
}

/** Explains why a message with an illegal time is refused, as Apache's broker does. */
export function illegalTimer({ values }: BrokerConfig): string {
  const maxMs = values.timerMaxDelaySec * 1000
  return `timer message illegal, the delay time should not be bigger than the max delay ${maxMs}ms; or if set del msg, the delay time should be bigger than the current time`
}

export const TIMER_DISABLED = 'accurate timer message is not enabled, timerWheelEnable is false'
