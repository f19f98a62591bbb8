// The bound on heap growth after the warm-up.

/** In a shorter run, the warm-up ends before the servers' ten-minute grace periods, and code is still being compiled. */
const LONG_RUN_MS = 30 * 60_000
const LONG_RUN_PERCENT = 5
const SHORT_RUN_PERCENT = 25

export function heapProblems(
  heapPercents: ReadonlyMap<string, number>,
  durationMs: number,
): string[] {
  const limit = durationMs >= LONG_RUN_MS ? LONG_RUN_PERCENT : SHORT_RUN_PERCENT
  return [...heapPercents]
    .filter(([, percent]) => percent >= limit)
    .map(
      ([name, percent]) =>
        `${name}: the heap grew by ${percent.toFixed(1)} %; the limit is ${limit} %`,
    )
}
