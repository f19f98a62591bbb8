import { MessageConst, ONS_DELIVER_MS } from '@apogee/protocol'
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

/** The properties with which a producer names a time, by precedence. `unitMs` is 0 for a point in time. */
const TIMERS = [
  { name: MessageConst.TIMER_DELAY_SEC, unitMs: 1000 },
  { name: MessageConst.TIMER_DELAY_MS, unitMs: 1 },
  { name: MessageConst.TIMER_DELIVER_MS, unitMs: 0 },
  { name: ONS_DELIVER_MS, unitMs: 0 },
]

/** Whether the producer has named a time of its own for the message. */
export function hasTimer(properties: ReadonlyMap<string, string>): boolean {
  if (properties.has(MessageConst.TIMER_OUT_MS)) return false
  return TIMERS.some(({ name }) => properties.has(name))
}

/**
 * Returns the TIMER_OUT_MS of a message that is sent or committed now, or TIMER_ILLEGAL, or TIMER_AT_ONCE if it names no
 * time in the future. Of several times, the first in TIMERS counts. Java: HookUtils.transformTimerMessage.
 */
export function timerOutOf(
  properties: ReadonlyMap<string, string>,
  nowMs: number,
  maxDelaySec: number,
): number {
  if (!hasTimer(properties)) return TIMER_AT_ONCE
  const { name, unitMs } = TIMERS.find((timer) => properties.has(timer.name))!
  const value = parseLong(properties.get(name)!)
  const dueMs = unitMs === 0 ? value : nowMs + value * unitMs
  // Other brokers take any text in this property, so it never makes a message illegal.
  if (name === ONS_DELIVER_MS && !(dueMs - nowMs <= maxDelaySec * 1000)) return TIMER_AT_ONCE
  if (Number.isNaN(dueMs) || dueMs - nowMs > maxDelaySec * 1000) return TIMER_ILLEGAL
  return dueMs <= nowMs ? TIMER_AT_ONCE : outOfDue(dueMs)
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
function parseLong(text: string): number {
  const value = /^[+-]?\d+$/.test(text) ? Number(text) : Number.NaN
  return Math.abs(value) < 2 ** 63 ? value : Number.NaN
}

/** Explains why a message with an illegal time is refused, as Apache's broker does. */
export function illegalTimer({ values }: BrokerConfig): string {
  const maxMs = values.timerMaxDelaySec * 1000
  return `timer message illegal, the delay time should not be bigger than the max delay ${maxMs}ms; or if set del msg, the delay time should be bigger than the current time`
}

export const TIMER_DISABLED = 'accurate timer message is not enabled, timerWheelEnable is false'
