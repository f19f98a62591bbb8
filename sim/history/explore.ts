// Enumerates all histories up to a depth, and samples longer ones.
import { type Failure, shrink } from '../hunt.ts'
import type { Pool } from '../pool.ts'
import type { Job, Result } from '../simulators.ts'
import { LAYOUTS, type Layout, preparedStates } from './layouts.ts'
import { COMMON_KINDS, drawPlan, type Plan } from './plan.ts'
import { stepsOf } from './steps.ts'

type Runner = Pick<Pool, 'run' | 'size'>

export interface Start {
  readonly layout: Layout
  readonly from: string
  /** The number of steps after the prepared state. */
  readonly depth: number
  /** The kinds of these steps, besides COMMON_KINDS. The default is all. */
  readonly kinds?: readonly string[]
}

interface Sampling {
  readonly firstSeed: number
  readonly durationMs: number
  /** See `drawPlan`. */
  readonly faultsMax: number | undefined
}

export interface Totals {
  histories: number
  /** The number of distinct states that the histories have reached. */
  states: number
}

/**
 * A state has 50 to 200 possible steps, so depth 2 with all kinds of steps is affordable only for a single server. The
 * other entries combine a few kinds with COMMON_KINDS.
 */
const DEEPER: readonly (readonly [starts: RegExp, depth: number, kinds?: string[]])[] = [
  [/^single (?:filled|aged)$/, 2],
  [/^(?:single|async|raft|witness)\+standby after a disaster$/, 3, ['sites']],
  [/^(?:single|masters)\+standby filled$/, 2, ['sites', 'unready', 'staging', 'interrupt']],
  [/^(?:sync|raft)\+standby switched$/, 2, ['sites', 'unready', 'stop', 'interrupt']],
  [/^(?:raft|witness)\+standby switched$/, 2, ['sites', 'replace', 'restore']],
  [/^(?:single|raft)\+standby after a disaster$/, 2, ['undo', 'link']],
  [/^(?:single|single\+standby|async) filled$|^async alone$/, 3, ['mount', 'retention']],
  [/^async (?:alone|promoted)$|^single\+standby filled$/, 2, ['lose-log', 'replace', 'restore']],
  [/^async (?:degraded|promoted)$/, 2, ['damage', 'delete', 'wait']],
  [/^(?:async|single\+standby) unmounted$/, 2, ['mount', 'roles', 'sites']],
  [/^async degraded$|^single aged$/, 3, ['stop', 'zero']],
  [/^(?:single|async) filled$/, 3, ['apache']],
  [/^async filled$/, 3, ['roles', 'stop']],
  [/^async filled$/, 2, ['crash', 'roles', 'restore', 'lose-log']],
  [/^single filled$/, 2, ['crash', 'mount', 'lose-log', 'apache']],
  [/^single\+standby filled$/, 2, ['crash', 'sites']],
]

/** The full depth: one step of any kind from every prepared state, and then DEEPER. */
export function allStarts(): Start[] {
  const states = LAYOUTS.flatMap((layout) =>
    [...preparedStates(layout).keys()].map((from) => ({ layout, from, depth: 1 })),
  )
  const deeper = DEEPER.flatMap(([pattern, depth, kinds]) =>
    states
      .filter(({ from, layout }) => pattern.test(`${layout} ${from}`))
      .map((one) => ({ ...one, depth, ...(kinds && { kinds }) })),
  )
  return [...states, ...deeper]
}

/** Runs every history of at most `depth` steps. Of those that reach the same state, only the first is continued. */
export async function enumerate(
  pool: Runner,
  { depth, from, kinds, layout }: Start,
  onFailure: (failure: Failure) => void,
): Promise<Totals> {
  const known = new Set<string>()
  const isIncluded = (text: string, isLast: boolean): boolean => {
    const { kind } = stepsOf(layout).get(text)!
    // A crash step takes effect only in a later step.
    if (kind === 'crash') return !isLast && kinds?.includes(kind) === true
    return kinds === undefined || [...COMMON_KINDS, ...kinds].includes(kind)
  }
  let histories = 0
  let level: Plan[] = [{ seed: 1, layout, from, keepsMaster: true, steps: [] }]
  for (let length = 0; length <= depth; length++) {
    const next: Plan[] = []
    // Results are taken in the order of the plans, so that the enumeration does not depend on timing.
    for await (const [script, result] of inOrder(pool, level, known)) {
      const { breach, reached } = result
      histories++
      if (reached !== undefined && known.has(reached.state)) continue
      if (reached !== undefined) known.add(reached.state)
      if (breach !== null) onFailure({ simulator: 'history', seed: 1, script, ...result, breach })
      else if (length < depth)
        next.push(
          ...reached!.possibleSteps
            .filter((step) => isIncluded(step, length === depth - 1))
            .map((step) => ({ ...script, steps: [...script.steps, step] })),
        )
    }
    level = next
  }
  return { histories, states: known.size }
}

async function* inOrder(
  pool: Runner,
  plans: readonly Plan[],
  known: ReadonlySet<string>,
): AsyncGenerator<[Plan, Result]> {
  const running: Promise<[Plan, Result]>[] = []
  for (const script of plans) {
    const job: Job = { simulator: 'history', seed: script.seed, script, knownStates: [...known] }
    running.push(pool.run(job).then((result) => [script, result]))
    if (running.length >= 2 * pool.size - 1) yield await running.shift()!
  }
  for (const one of running) yield await one
}

/** Runs seeds until the time is up, even after a failure. Resolves to the number of seeds run. */
export async function sample(
  pool: Runner,
  { durationMs, faultsMax, firstSeed }: Sampling,
  onFailure: (failure: Failure) => void,
): Promise<number> {
  const endMs = performance.now() + durationMs
  let seeds = 0
  const work = async (): Promise<void> => {
    while (performance.now() < endMs) {
      const seed = firstSeed + seeds++
      const job = { simulator: 'history', seed, script: drawPlan(seed, faultsMax) } as const
      const { breach, ...result } = await pool.run(job)
      if (breach !== null) onFailure(await shrink(pool, { ...job, ...result, breach }))
    }
  }
  await Promise.all(Array.from({ length: pool.size }, work))
  return seeds
}
