import { CallError } from '../calls/status.ts'
import type { ProxyLimits } from '../options.ts'
import { Code, type ReceiveMessageRequest } from '../proto/mod.ts'

/** Time that the answer needs on its way, once the broker stops waiting for messages. */
const RESERVE_MS = 200

/**
 * Returns how long a broker may wait for messages: as long as the client wants, within the limits, and never beyond the
 * time at which the client gives up. Throws ILLEGAL_POLLING_TIME when the client gives up too early.
 */
export function pollingMs(
  wantedMs: number | undefined,
  remainingMs: number,
  limits: ProxyLimits,
): number {
  const { pollingMinMs, pollingMaxMs } = limits
  const withinMs = Math.min(Math.max(wantedMs ?? remainingMs, pollingMinMs), pollingMaxMs)
  if (remainingMs < pollingMinMs) {
    const message = `the call's deadline is in ${Math.floor(remainingMs)} ms, but the await duration plus the request timeout must exceed ${pollingMinMs} ms: increase either of them`
    throw new CallError(Code.ILLEGAL_POLLING_TIME, message)
  }
  return Math.trunc(Math.min(withinMs, remainingMs - RESERVE_MS))
}

/** Returns the invisible time of the messages. Throws ILLEGAL_INVISIBLE_TIME. */
export function receiveInvisibleMs(request: ReceiveMessageRequest, limits: ProxyLimits): number {
  const ms = request.invisibleDuration ?? 0
  const isValid = ms >= limits.invisibleMinMs && ms <= limits.invisibleMaxMs
  if (request.autoRenew && (limits.renewsMessages || !isValid)) return limits.pushInvisibleMs
  return checkInvisibleMs(ms, limits.invisibleMinMs, limits)
}

/** Throws ILLEGAL_INVISIBLE_TIME. */
export function checkInvisibleMs(
  ms: number,
  minMs: number,
  { invisibleMaxMs }: ProxyLimits,
): number {
  if (ms >= minMs && ms <= invisibleMaxMs) return Math.trunc(ms)
  const message = `the invisible time is ${ms} ms, but must be from ${minMs} to ${invisibleMaxMs} ms`
  throw new CallError(Code.ILLEGAL_INVISIBLE_TIME, message)
}
