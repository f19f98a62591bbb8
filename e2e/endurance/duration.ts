// Parses the argument of `npm run endurance`.
const UNIT_MS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: 3_600_000 }
const DURATION_MIN_MS = 30_000
/** The ledger keeps every message of a run in memory. */
const DURATION_MAX_MS = 24 * 3_600_000

export function parseDuration(text: string): number {
  const match = /^(\d+)([smh])$/.exec(text)
  if (match === null)
    throw new Error(`the duration must be a whole number followed by s, m or h, but is "${text}"`)
  const durationMs = Number(match[1]) * UNIT_MS[match[2]!]!
  if (durationMs < DURATION_MIN_MS || durationMs > DURATION_MAX_MS)
    throw new Error(`the duration must be between 30s and 24h, but is "${text}"`)
  return durationMs
}
