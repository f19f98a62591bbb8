import type { Logger } from '@apogee/base'
import type { LookupProblem } from '@apogee/env/node'

/** The same problem of the same name is logged again after this time. */
const AGAIN_MS = 60_000
const NAMES_MAX = 1_024

/** Returns a function that logs failed and slow DNS lookups, which are repeated several times a second. */
export function lookupLog(log: Logger): (problem: LookupProblem) => void {
  const loggedMs = new Map<string, number>()
  return ({ elapsedMs, error, host }) => {
    const key = `${error === null ? 'slow' : 'failed'} ${host}`
    const nowMs = performance.now()
    if (nowMs - (loggedMs.get(key) ?? Number.NEGATIVE_INFINITY) < AGAIN_MS) return
    if (loggedMs.size >= NAMES_MAX) loggedMs.clear()
    loggedMs.set(key, nowMs)
    if (error === null) {
      log.warn(
        { event: 'dns_lookup_slow', host, elapsedMs },
        'A DNS lookup was slow, and delayed connections to this host',
      )
      return
    }
    log.warn(
      { event: 'dns_lookup_failed', host, elapsedMs },
      `A DNS lookup failed: ${error.message}`,
    )
  }
}
