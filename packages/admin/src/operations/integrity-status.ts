// Reads the state of the scrub and its findings from a broker's runtime info.
import { isMalformed } from '@apogee/base'
import { DAMAGE_SUMMARY_KEY, DamageSummary, decodeBody } from '@apogee/protocol'
import { type RuntimeInfo, runtimeNumber } from './runtime-values.ts'

const SCRUB_STATES = ['off', 'waiting', 'running'] as const

export interface ScrubState {
  /** `waiting` is the state between two passes. */
  readonly state: (typeof SCRUB_STATES)[number]
  /** The share of the commit log that the current pass has checked, from 0 to 1. */
  readonly progress: number
  /** When the last pass completed; null if none has. */
  readonly lastPassAtMs: number | null
  readonly isOverdue: boolean
}

/** Returns null for Apache brokers and earlier versions, which have no scrub. */
export function scrubOf(runtime: RuntimeInfo): ScrubState | null {
  const state = SCRUB_STATES.find((one) => one === runtime?.get('scrubState'))
  if (state === undefined) return null
  return {
    state,
    progress: runtimeNumber(runtime, 'scrubProgress') ?? 0,
    lastPassAtMs: runtimeNumber(runtime, 'scrubLastPassTimestamp') || null,
    isOverdue: runtime?.get('scrubOverdue') === 'true',
  }
}

/** Returns null if the broker reports no damage. */
export function damageOf(runtime: RuntimeInfo): DamageSummary | 'malformed' | null {
  const text = runtime?.get(DAMAGE_SUMMARY_KEY)
  if (text === undefined) return null
  const summary = decodeBody(DamageSummary, Buffer.from(text))
  return isMalformed(summary) ? 'malformed' : summary
}
