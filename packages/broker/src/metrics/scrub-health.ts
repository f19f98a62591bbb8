import type { Clock } from '@apogee/env'
import type { MessageStore, ScrubStatus } from '@apogee/store'

const DAY_MS = 86_400_000
/** The time allowed for a pass is twice what the commit log takes at the configured rate, within these bounds. */
const PASS_MIN_MS = DAY_MS
const PASS_MAX_MS = 7 * DAY_MS

export interface ScrubHealthDeps {
  clock: Clock
  store: MessageStore
  stats: { readonly startedMs: number }
}

/** Adds whether the next pass should have completed by now. The time before the broker's start does not count. */
export function scrubHealth(deps: ScrubHealthDeps): ScrubStatus & { isOverdue: boolean } {
  const { clock, stats, store } = deps
  const { status } = store.scrub
  if (status.state === 'off') return { ...status, isOverdue: false }
  const { scrubBytesPerSecond, scrubIntervalMs } = store.options
  const logMs = ((store.maxPhysicalOffset - store.minPhysicalOffset) * 1000) / scrubBytesPerSecond
  const passMs = Math.min(Math.max(2 * logMs, PASS_MIN_MS), PASS_MAX_MS)
  const dueMs = Math.max(status.lastPassMs, stats.startedMs) + scrubIntervalMs + passMs
  return { ...status, isOverdue: clock.wallMs() > dueMs }
}

/** Returns the entries about the scrub for GET_BROKER_RUNTIME_INFO (28). */
export function scrubInfo(deps: ScrubHealthDeps): [string, string][] {
  const { checkedBytes, isOverdue, lastPassMs, progress, state } = scrubHealth(deps)
  return [
    ['scrubState', state],
    ['scrubProgress', progress.toFixed(4)],
    ['scrubReadBytes', String(checkedBytes)],
    ['scrubLastPassTimestamp', String(lastPassMs)],
    ['scrubOverdue', String(isOverdue)],
  ]
}
