// `npm run histories` runs the history explorer. See docs/internals/simulator.md.
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import type { Failure } from '../hunt.ts'
import { Pool } from '../pool.ts'
import { simulate } from '../simulators.ts'
import { allStarts, enumerate, type Start, sample } from './explore.ts'
import { LAYOUTS, preparedStates } from './layouts.ts'
import { drawPlan, scriptOf, withOnly } from './plan.ts'
import { stepsOf } from './steps.ts'

const USAGE = `npm run histories -- [LAYOUT [STATE [STEP...]]] [options]

Enumerates the histories from all prepared states, or from the given ones. With steps, replays that history.

  --depth N        steps after the prepared state, instead of the stated depth
  --kinds A,B      with --depth: only steps of these kinds, besides sends, consumption and starts
  --deeper         only the enumerations that are deeper than one step
  --minutes M      sample longer histories for M minutes instead
  --faults N       with --minutes: at most N steps of a history damage, delete, unmount or replace a store's files
  --seed N         the first seed to sample (default: a new one), or the seed of a replay (default: 1)
  --keep-replica   in a replay, keep the replica's side of a divergence
  --jobs N         processes (default: one for each core)
  --steps          list the steps of LAYOUT`

const text = { type: 'string' } as const
const flag = { type: 'boolean' } as const
const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: {
    depth: text,
    kinds: text,
    deeper: flag,
    minutes: text,
    faults: text,
    seed: text,
    jobs: text,
    'keep-replica': flag,
    steps: flag,
    help: flag,
  },
})
const startedMs = performance.now()
const seconds = (): string => `${Math.round((performance.now() - startedMs) / 1000)} s`
let failures = 0

function report({ breach, only, script, seed, settings }: Failure): void {
  failures++
  // A process that has crashed cannot describe its history.
  const replayed = settings || scriptOf(withOnly(script ?? drawPlan(seed), only))
  console.log(`FAILED after ${seconds()}: ${breach}\n  ${replayed}`)
}

function numberOf(option: 'depth' | 'faults' | 'jobs' | 'minutes' | 'seed'): number | undefined {
  const value = values[option]
  if (value === undefined) return undefined
  if (/^\d+(?:\.\d+)?$/.test(value)) return Number(value)
  console.error(`--${option} must be a number, but is "${value}"`)
  return process.exit(2)
}

async function replay({ from, layout }: Start, steps: readonly string[]): Promise<void> {
  const seed = numberOf('seed') ?? 1
  const script = { seed, layout, from, steps, keepsMaster: values['keep-replica'] !== true }
  const { breach, ...result } = await simulate({ simulator: 'history', seed, script }, console.log)
  if (breach !== null) report({ simulator: 'history', seed, ...result, breach })
}

async function explore(starts: readonly Start[]): Promise<void> {
  const pool = new Pool({ size: numberOf('jobs') ?? availableParallelism() })
  const minutes = numberOf('minutes')
  if (minutes !== undefined) {
    const firstSeed = numberOf('seed') ?? Date.now() % 1e9
    const seeds = await sample(
      pool,
      { firstSeed, durationMs: minutes * 60_000, faultsMax: numberOf('faults') },
      report,
    )
    console.log(`${seeds} seeds from ${firstSeed}`)
  }
  for (const start of minutes === undefined ? starts : []) {
    const { histories, states } = await enumerate(pool, start, report)
    const steps = `${start.depth} of ${start.kinds?.join() ?? 'all kinds'}`
    console.log(
      `${start.layout}, ${start.from}, depth ${steps}: ${histories} histories, ${states} states (${seconds()})`,
    )
  }
  pool.close()
}

function chooseStarts(layout: string | undefined, from: string | undefined): Start[] {
  const all = allStarts().filter(
    (one) => one.layout === (layout ?? one.layout) && one.from === (from ?? one.from),
  )
  const depth = numberOf('depth')
  if (depth === undefined) return all.filter((one) => one.depth > 1 || values.deeper !== true)
  const kinds = values.kinds?.split(',')
  return all
    .filter((one) => one.depth === 1)
    .map((one) => ({ ...one, depth, ...(kinds && { kinds }) }))
}

const [layout, from, ...steps] = positionals
const starts = chooseStarts(layout, from)
if (values.help === true || starts.length === 0) {
  const names = LAYOUTS.map((one) => `  ${one}: ${[...preparedStates(one).keys()].join(', ')}`)
  console.log(`${USAGE}\n\nLayouts and their prepared states:\n${names.join('\n')}`)
  process.exit(values.help === true ? 0 : 2)
}
if (values.steps === true)
  console.log(
    [...stepsOf(starts[0]!.layout).values()]
      .map(({ kind, text: step }) => `${kind.padEnd(10)} ${step}`)
      .join('\n'),
  )
else if (steps.length > 0) await replay(starts[0]!, steps)
else await explore(starts)
console.log(`${failures} failed in ${seconds()}`)
process.exit(failures === 0 ? 0 : 1)
