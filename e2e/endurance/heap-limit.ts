// The bounds on heap growth after the warm-up.
import type { Growth } from './samples.ts'

const MINUTE_MS = 60_000

/** Each bound applies to runs of at least `fromMs`. */
const BOUNDS = [
  { fromMs: 0, field: 'heapPercent', what: 'the heap', limit: 25 },
  // In a shorter run, the warm-up ends before the servers' ten-minute grace periods.
  { fromMs: 30 * MINUTE_MS, field: 'dataPercent', what: 'the heap without code', limit: 5 },
  // In a shorter run, newly compiled code alone takes most of this limit.
  { fromMs: 60 * MINUTE_MS, field: 'heapPercent', what: 'the heap', limit: 5 },
] as const

export function heapProblems(growths: ReadonlyMap<string, Growth>, durationMs: number): string[] {
  return [...growths].flatMap(([name, growth]) => {
    const bound = BOUNDS.findLast(
      ({ field, fromMs, limit }) => durationMs >= fromMs && growth[field] >= limit,
    )
    if (bound === undefined) return []
    const percent = growth[bound.field].toFixed(1)
    return [`${name}: ${bound.what} grew by ${percent} %; the limit is ${bound.limit} %`]
  })
}
