/** The outcome of a round, in which the slave asks the master for all tables. */
export interface RoundOutcome {
  /** Whether the master answered every request. */
  readonly isDone: boolean
  /** Whether the master runs Apogee. Its responses name table versions, so that an unchanged table costs nothing. */
  readonly isApogee: boolean
  /** How long this broker could do nothing else while it decoded the responses and took them over, ms. */
  readonly busyMs: number
}

/** Shortest interval for Apache's masters, which send all tables whole each time. Apache's own slaves ask every 60 s. */
const APACHE_INTERVAL_MS = 10_000
/** Shortest pause after a failed round, for a master that is not known to run Apogee. */
const RETRY_MS = 1000
/** The pause is at least this many times as long as the work, so that large tables take about 3 % of the time. */
const BUSY_PARTS = 33

/** Returns the pause between the end of a round and the next one, ms. `intervalMs`: haMetadataIntervalMs. Without I/O. */
export function nextRoundMs(outcome: RoundOutcome, intervalMs: number): number {
  const { busyMs, isDone, isApogee } = outcome
  const usualMs = isApogee ? intervalMs : Math.max(intervalMs, APACHE_INTERVAL_MS)
  const waitMs = isDone ? usualMs : Math.min(usualMs, Math.max(intervalMs, RETRY_MS))
  return Math.max(waitMs, busyMs * BUSY_PARTS)
}
