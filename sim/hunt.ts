import { addCounts } from './outcome.ts'
import type { Pool } from './pool.ts'
import type { Job, Result, SimulatorName } from './simulators.ts'

type Runner = Pick<Pool, 'run' | 'size'>

export interface HuntOptions {
  readonly simulator: SimulatorName
  readonly firstSeed: number
  /** The hunt ends after this many seeds, or after `durationMs`. */
  readonly seeds: number
  readonly durationMs?: number
}

/** A run that violates a rule. */
export interface Failure extends Job, Result {
  readonly breach: string
}

export interface Hunt {
  /** The number of seeds that ran, and the sums of their counts. */
  readonly seeds: number
  readonly counts: Result['counts']
  readonly failure: Failure | null
}

/** Runs consecutive seeds until one fails. */
export async function hunt(pool: Runner, options: HuntOptions): Promise<Hunt> {
  const { durationMs = Number.POSITIVE_INFINITY, firstSeed, simulator } = options
  const endMs = performance.now() + durationMs
  const counts = {}
  const failures: Failure[] = []
  let seeds = 0
  const work = async (): Promise<void> => {
    while (failures.length === 0 && seeds < options.seeds && performance.now() < endMs) {
      const job = { simulator, seed: firstSeed + seeds++ }
      const result = await pool.run(job)
      addCounts(counts, result.counts)
      if (result.breach !== null) failures.push({ ...job, ...result, breach: result.breach })
    }
  }
  await Promise.all(Array.from({ length: pool.size }, work))
  // Several seeds can fail at about the same time. Take the lowest, so that the result does not depend on timing.
  return { seeds, counts, failure: failures.sort((a, b) => a.seed - b.seed)[0] ?? null }
}

const ruleOf = (breach: string): string | undefined => /^[a-z-]+:/.exec(breach)?.[0]

/** Removes faults or steps as long as the run violates the same rule: first half of them, then fewer and fewer. */
export async function shrink(pool: Runner, failure: Failure): Promise<Failure> {
  const { script, seed, simulator } = failure
  let smallest = failure
  let kept = [...failure.parts.keys()]
  for (let size = Math.ceil(kept.length / 2); size > 0; size = Math.floor(size / 2)) {
    for (let at = 0; at < kept.length; ) {
      const job = { simulator, seed, ...(script && { script }), only: kept.toSpliced(at, size) }
      const { breach, ...result } = await pool.run(job)
      if (breach !== null && ruleOf(breach) === ruleOf(failure.breach)) {
        kept = job.only
        smallest = { ...job, ...result, breach }
      } else at += size
    }
  }
  return smallest
}

export function replayCommand({ only, seed, simulator }: Job, bug?: string): string {
  const words = ['npm run sim --', simulator, '--seed', seed]
  if (only !== undefined) words.push('--only', only.join(',') || 'none')
  if (bug !== undefined) words.push('--bug', bug)
  return words.join(' ')
}

/** Describes a failure, how to replay it, and how to keep its seed unless `bug` was planted. */
export function describeFailure(failure: Failure, bug?: string): string {
  const { breach, parts, seed, settings, simulator } = failure
  const lines = [
    `${simulator} seed ${seed} failed: ${breach}`,
    ...[settings, ...parts].filter((line) => line !== '').map((line) => `  ${line}`),
    `Replay: ${replayCommand(failure, bug)}`,
  ]
  if (bug === undefined)
    lines.push(`Add ${seed} to the list '${simulator}' in sim/regression-seeds.ts`)
  return lines.join('\n')
}
