import { Breach } from '@apogee/base/testing/breach'
import type { Cluster } from './cluster.ts'

const RUN_MS = 3_600_000

/** The result of one run of any simulator. */
export interface Outcome {
  /** The violation, or null. Most simulators begin it with the name of the rule and a colon. */
  readonly breach: string | null
  /** Hash of the history. Two runs of the same plan must have the same hash. */
  readonly hash: string
  /** How often each kind of event occurred. */
  readonly counts: Readonly<Record<string, number>>
}

export function describeError(error: unknown): string {
  if (error instanceof Breach) return error.message
  return `error: ${error instanceof Error ? error.stack : String(error)}`
}

/** Counts how often each kind occurs. */
export function countKinds(kinds: readonly string[]): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const kind of kinds) counts[kind] = (counts[kind] ?? 0) + 1
  return counts
}

/** Adds `counts` to `total`. */
export function addCounts(total: Record<string, number>, counts: Outcome['counts']): void {
  for (const [kind, count] of Object.entries(counts)) total[kind] = (total[kind] ?? 0) + count
}

/** Advances the simulated clock until `steps` settles. Returns the violation, or null. */
export async function breachOf(
  cluster: Pick<Cluster, 'until'>,
  steps: Promise<void>,
): Promise<string | null> {
  let breach: string | null = null
  let isOver = false
  const failed = (error: unknown): void => {
    breach = describeError(error)
  }
  void steps.catch(failed).then(() => {
    isOver = true
  })
  await cluster.until(() => isOver, RUN_MS, 100).catch(failed)
  return breach
}
