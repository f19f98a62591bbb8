// Every simulator, by its name on the command line. Each loads the product only when it runs, so that a bug can be planted
// before that, and so that a process which only distributes seeds starts quickly.
import { createHash } from 'node:crypto'
import type { Aging } from './aging.ts'
import type { Plan as HistoryPlan } from './history/plan.ts'
import type { Reached } from './history/run.ts'
import { describeError, type Outcome } from './outcome.ts'
import type { Shape } from './plan.ts'

type OnLine = (line: string) => void

/** Identifies one run. */
export interface Job {
  readonly simulator: SimulatorName
  readonly seed: number
  /** Indexes of the faults or steps to keep. The default is all. */
  readonly only?: readonly number[] | undefined
  /** For `history`: replaces the plan of the seed. */
  readonly script?: HistoryPlan | undefined
  /** For `history`: the states that need no further check. */
  readonly knownStates?: readonly string[]
}

/** An outcome, with its plan as text. */
export interface Result extends Outcome {
  readonly settings: string
  /** The faults or steps that were kept. Empty for a simulator that draws them while it runs. */
  readonly parts: readonly string[]
  readonly reached?: Reached
}

type Simulator = (job: Job, onLine?: OnLine, aging?: Aging) => Promise<Result>

const textOf = (value: object): string => JSON.stringify(value).replaceAll('"', '')

/** Adapts a simulator that draws a plan, whose field `key` lists faults or steps. */
function planned<Key extends string, Plan extends Record<Key, readonly object[]>>(
  key: Key,
  draw: (seed: number) => Promise<Plan>,
  load: () => Promise<{ runPlan: (plan: NoInfer<Plan>, onLine?: OnLine) => Promise<Outcome> }>,
): Simulator {
  return async ({ only, seed }, onLine, aging) => {
    const plan = await draw(seed)
    const parts = plan[key].filter((_, index) => only?.includes(index) ?? true)
    const { runPlan } = await load()
    // Begin in a new turn of the event loop, so that the order of promises and ticks does not depend on the caller.
    await new Promise(setImmediate)
    const outcome = await runPlan({ ...plan, [key]: parts, aging }, onLine)
    return { ...outcome, settings: textOf({ ...plan, [key]: undefined }), parts: parts.map(textOf) }
  }
}

type Counts = ReadonlyMap<string, number>

/** Adapts the simulator of a package, which throws a violation and otherwise returns its counts. */
function unplanned(
  load: () => Promise<(seed: number, onLine?: OnLine) => Counts | Promise<Counts>>,
): Simulator {
  return async ({ seed }, onLine) => {
    const run = await load()
    let breach: string | null = null
    let counts = {}
    try {
      counts = Object.fromEntries(await run(seed, onLine))
    } catch (error) {
      breach = describeError(error)
    }
    // Recording the history would make these runs much slower, so the counts stand in for it.
    const hash = createHash('sha256').update(textOf(counts)).digest('hex').slice(0, 16)
    return { breach, hash, counts, settings: '', parts: [] }
  }
}

function cluster(shape?: Shape): Simulator {
  const draw = async (seed: number) => (await import('./plan.ts')).drawPlan(seed, shape)
  return planned('faults', draw, () => import('./run.ts'))
}

function failover(name: `draw${'' | 'Timed'}${'' | 'Proxy'}Plan`): Simulator {
  const draw = async (seed: number) => (await import('./failover/plan.ts'))[name](seed)
  return planned('steps', draw, () => import('./failover/run.ts'))
}

function combinations(strength: 2 | 3): Simulator {
  const draw = async (seed: number) =>
    (await import('./combinations/plan.ts')).drawPlan(seed, strength)
  return planned('cases', draw, () => import('./combinations/run.ts'))
}

function raft(hasWitness: boolean): Simulator {
  return unplanned(async () => {
    const { runBacklog, runHistory, runRecovery, WITNESS_SEEDS } = await import(
      '@apogee/raft/testing/simulator'
    )
    return (seed, onLine) => {
      if (seed % 10 === 0) runRecovery(seed / 10, hasWitness, onLine)
      if (seed % 20 === 5) runBacklog((seed - 5) / 20, hasWitness, onLine)
      return runHistory(hasWitness ? WITNESS_SEEDS + seed : seed, {}, onLine)
    }
  })
}

function replication(name: 'runInMemory' | 'runWithStores'): Simulator {
  return unplanned(async () => (await import('@apogee/ha/testing/simulator'))[name])
}

async function history(job: Job, onLine?: OnLine): Promise<Result> {
  const { drawPlan, scriptOf, withOnly } = await import('./history/plan.ts')
  const { runPlan } = await import('./history/run.ts')
  const plan = withOnly(job.script ?? drawPlan(job.seed), job.only)
  await new Promise(setImmediate)
  const outcome = await runPlan(plan, onLine, job.knownStates)
  // An unhandled rejection must end the process now, and not during the next job.
  await new Promise(setImmediate)
  return { ...outcome, settings: scriptOf(plan), parts: plan.steps }
}

/** Their number and that of the ages have no common factor, so that consecutive seeds cover every pair. */
const AGED: readonly SimulatorName[] = [
  'cluster:dledger',
  'cluster:sync-replica',
  'cluster',
  'cluster:witness',
  'groups',
  'failover',
  'failover:proxy',
  'dedup',
]

/** Runs a plan of another simulator on a cluster with large counters. */
async function aged(job: Job, onLine?: OnLine): Promise<Result> {
  const simulator = AGED[job.seed % AGED.length]!
  const seed = Math.floor(job.seed / AGED.length)
  using aging = new (await import('./aging.ts')).Aging(job.seed)
  const result = await SIMULATORS[simulator]({ ...job, seed }, onLine, aging)
  const settings = `${simulator} ${textOf(aging.limits)} ${result.settings}`
  return { ...result, settings, counts: { ...result.counts, ...aging.crossings() } }
}

export const SIMULATOR_NAMES = [
  'cluster',
  'cluster:dledger',
  'cluster:sync-replica',
  'cluster:async-replica',
  'cluster:multi-master',
  'cluster:witness',
  'groups',
  'failover',
  'failover:timed',
  'failover:proxy',
  'failover:proxy-timed',
  'dedup',
  'combinations',
  'combinations:pairs',
  'combinations:retries',
  'aged',
  'damage',
  'damage:rebuild',
  'history',
  'standby',
  'raft',
  'raft:witness',
  'replication',
  'replication:stores',
] as const
export type SimulatorName = (typeof SIMULATOR_NAMES)[number]

const SIMULATORS: Readonly<Record<SimulatorName, Simulator>> = {
  cluster: cluster(),
  'cluster:dledger': cluster('dledger'),
  'cluster:sync-replica': cluster('sync-replica'),
  'cluster:async-replica': cluster('async-replica'),
  'cluster:multi-master': cluster('multi-master'),
  'cluster:witness': cluster('witness'),
  groups: planned(
    'steps',
    async (seed: number) => (await import('./groups/steps.ts')).drawPlan(seed),
    () => import('./groups/run.ts'),
  ),
  failover: failover('drawPlan'),
  'failover:timed': failover('drawTimedPlan'),
  'failover:proxy': failover('drawProxyPlan'),
  'failover:proxy-timed': failover('drawTimedProxyPlan'),
  dedup: planned(
    'faults',
    async (seed: number) => (await import('./dedup/plan.ts')).drawDedupPlan(seed),
    () => import('./dedup/run.ts'),
  ),
  combinations: combinations(3),
  'combinations:pairs': combinations(2),
  'combinations:retries': planned(
    'cases',
    async (seed: number) => (await import('./combinations/plan.ts')).drawRetryPlan(seed),
    () => import('./combinations/run.ts'),
  ),
  aged,
  damage: planned(
    'faults',
    async (seed: number) => (await import('./damage/plan.ts')).drawPlan(seed),
    () => import('./damage/run.ts'),
  ),
  'damage:rebuild': planned(
    'faults',
    async (seed: number) => (await import('./damage/plan.ts')).drawRebuildPlan(seed),
    () => import('./damage/run.ts'),
  ),
  history,
  standby: planned(
    'steps',
    async (seed: number) => (await import('./standby/plan.ts')).drawPlan(seed),
    () => import('./standby/run.ts'),
  ),
  raft: raft(false),
  'raft:witness': raft(true),
  replication: replication('runInMemory'),
  'replication:stores': replication('runWithStores'),
}

/** Runs one seed in this process. `onLine` receives the history. */
export function simulate(job: Job, onLine?: OnLine): Promise<Result> {
  return SIMULATORS[job.simulator](job, onLine)
}
