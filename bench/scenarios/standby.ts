// A standby site behind a distant link: its cost for the primary, its lag, a planned switch, and a promotion.
import { ROUND_TRIP_MS } from '../../e2e/cluster/network/standby/link.ts'
import { type Goal, type Row, rowOf, type Samples } from '../report/result.ts'
import { measureDisasters } from '../standby/disaster.ts'
import { measureOperation } from '../standby/operation.ts'
import { type BenchOptions, ONLY_APOGEE, type Outcome, type Scenario } from './scenario.ts'

const PHASES = { operation: measureOperation, disaster: measureDisasters }
const NOT_LOWER = { atLeast: 0.9, aim: 1, better: 'higher' } as const
const NOT_HIGHER = { atLeast: 1.1, aim: 1, better: 'lower' } as const
const COSTS: readonly (Goal & { shape: string; key: string })[] = [
  { measure: 'peak throughput', unit: '/s', shape: 'peak', key: 'perSecond', ...NOT_LOWER },
  {
    measure: 'send p99 at a steady rate',
    unit: 'ms',
    shape: 'steady',
    key: 'p99Ms',
    ...NOT_HIGHER,
  },
  {
    measure: "leader's CPU time per message",
    unit: 'µs',
    shape: 'peak',
    key: 'cpuMicrosPerMessage',
    ...NOT_HIGHER,
  },
]

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const { candidates, linkMbit, phases } = options
  if (!candidates.includes('apogee')) return ONLY_APOGEE
  if (process.getuid?.() !== 0) throw new Error('the standby scenario needs root')
  const unknown = phases.find((name) => !(name in PHASES))
  if (unknown !== undefined) throw new Error(`--phases: ${unknown} must be operation or disaster`)
  for (const [name, measure] of Object.entries(PHASES)) {
    if (phases.length === 0 || phases.includes(name))
      await samples.attempt(name, () => measure(options, samples))
  }
  const notes = [`link: ${linkMbit} Mbit/s, with a round trip of ${ROUND_TRIP_MS} ms`]
  return { rows: rows(options, samples), notes }
}

function rows({ sizesGb }: BenchOptions, samples: Samples): (Row | null)[] {
  const limit = (measure: string, most: number, shape: string, key: string): Row | null => {
    const goal: Goal = { measure, unit: 'ms', atLeast: most, aim: most, better: 'lower' }
    return rowOf(goal, samples.median('healthy', shape, key), 'limit')
  }
  const costs = ['healthy', 'hung'].flatMap((state) =>
    COSTS.map(({ key, shape, ...goal }) => {
      const measure = `${goal.measure}, ${state} standby against none`
      return rowOf(
        { ...goal, measure },
        samples.median(state, shape, key),
        samples.median('none', shape, key),
      )
    }),
  )
  return [
    ...costs,
    limit('highest lag at a steady rate', 1000, 'lag', 'maxMs'),
    ...['switch', 'switch back'].map((shape) =>
      limit(`write pause of a ${shape}`, 5000, shape, 'pauseMs'),
    ),
    ...sizesGb.map((size) =>
      limit(`promotion with ${size} GB`, 10_000, `${size} GB`, 'promotionMs'),
    ),
  ]
}

export const standby: Scenario = {
  name: 'standby',
  summary: 'a standby site: cost for the primary, lag, planned switch and promotion (root)',
  sizesGb: [0.5, 5],
  run,
}
