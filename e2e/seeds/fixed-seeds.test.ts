// The first seeds of the simulators, and every seed that has found a bug. The CI gate runs the quick form.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { byForm, runCount } from '@apogee/base/testing'
import { seedsPerArray } from '../../sim/combinations/plan.ts'
import { DAMAGE_KINDS } from '../../sim/damage/plan.ts'
import { TIMED_PLANS, TIMED_PROXY_PLANS } from '../../sim/failover/plan.ts'
import { STEP_KINDS } from '../../sim/groups/steps.ts'
import { LAYOUTS } from '../../sim/history/layouts.ts'
import { describeFailure } from '../../sim/hunt.ts'
import { addCounts } from '../../sim/outcome.ts'
import { FAULT_KINDS, LOSSES, OPERATION_KINDS } from '../../sim/plan.ts'
import { Pool } from '../../sim/pool.ts'
import { REGRESSION_SEEDS } from '../../sim/regression-seeds.ts'
import { type Result, SIMULATOR_NAMES, type SimulatorName } from '../../sim/simulators.ts'
import { TRIGGERS } from '../../sim/standby/plan.ts'

const MAIN = fileURLToPath(new URL('../../sim/main.ts', import.meta.url))
const IS_LONG = byForm({ quick: false, long: true })
/** In the cluster simulator, this seed has groups that receive by POP. */
const REPLAYED_SEED = 3

interface FirstSeeds {
  readonly count: number
  /** Asserts that the seeds did enough to prove something. */
  readonly check: (total: Result['counts'], results: readonly Result[]) => void
}

const eachDelivers: FirstSeeds['check'] = (_total, results) =>
  ok(results.every(({ counts }) => counts['deliveries']! > 0))

/** The packages run the first seeds of `raft` and `replication` in their own tests. */
const FIRST_SEEDS: Partial<Record<SimulatorName, FirstSeeds>> = {
  cluster: {
    count: runCount({ quick: 50, long: 300 }),
    check(total, results) {
      ok(results[REPLAYED_SEED - 1]!.settings.includes('hasPop:true'))
      ok(results[REPLAYED_SEED - 1]!.counts['acknowledged']! > 0)
      const rare = [...LOSSES, ...OPERATION_KINDS]
      for (const kind of IS_LONG ? FAULT_KINDS : [])
        ok(total[kind]! > results.length * (rare.includes(kind) ? 0.04 : 0.25), kind)
    },
  },
  'cluster:witness': { count: 8, check: (total) => ok(total['acknowledged']! > 0) },
  groups: {
    count: runCount({ quick: 20, long: 100 }),
    check({ deliveries, ...steps }, results) {
      ok(deliveries! > results.length)
      if (IS_LONG) deepEqual(new Set(Object.keys(steps)), STEP_KINDS)
    },
  },
  failover: { count: runCount({ quick: 20, long: 100 }), check: eachDelivers },
  'failover:timed': { count: TIMED_PLANS, check: eachDelivers },
  'failover:proxy': { count: runCount({ quick: 6, long: 40 }), check: eachDelivers },
  'failover:proxy-timed': {
    count: runCount({ quick: TIMED_PROXY_PLANS, long: 2 * TIMED_PROXY_PLANS }),
    check: eachDelivers,
  },
  dedup: {
    count: runCount({ quick: 2, long: 40 }),
    check: (total) => ok(total['deliveries']! > 0),
  },
  damage: {
    count: runCount({ quick: 8, long: 64 }),
    check(total) {
      ok(total['repaired or harmless']! > 0)
      const found = ['record', 'log_file', 'queue', 'table'].map((kind) => `found ${kind}`)
      for (const event of IS_LONG ? [...DAMAGE_KINDS, ...found, 'undamaged', 'detected'] : [])
        ok(total[event]! > 0, event)
    },
  },
  'damage:rebuild': {
    count: runCount({ quick: 2, long: 24 }),
    check: (total) => ok(total['repaired or harmless']! > 0),
  },
  history: {
    count: runCount({ quick: LAYOUTS.length, long: 20 * LAYOUTS.length }),
    check(total) {
      for (const event of [...LAYOUTS, 'send', 'consume']) ok(total[event]! > 0, event)
    },
  },
  standby: {
    count: runCount({ quick: 5, long: 48 }),
    check(total) {
      const steps = IS_LONG ? TRIGGERS.map((trigger) => `at ${trigger}`) : []
      for (const event of ['planned', 'saved tail', ...steps]) ok(total[event]! > 0, event)
    },
  },
  aged: {
    count: runCount({ quick: 8, long: 96 }),
    check(total) {
      for (const name of ['request IDs', 'uptime', 'log', 'orders'])
        ok(total[`crossed ${name}`]! > 0, name)
    },
  },
  'combinations:retries': { count: runCount({ quick: 0, long: 3 }), check: eachDelivers },
  // The triples include the pairs.
  [IS_LONG ? 'combinations' : 'combinations:pairs']: {
    count: seedsPerArray(IS_LONG ? 3 : 2),
    check: eachDelivers,
  },
}

// All simulators share the processes, because the first seeds of a process are slow until its code is optimized.
const pool = new Pool()
after(() => pool.close())

for (const simulator of SIMULATOR_NAMES) {
  const { count = 0, check } = FIRST_SEEDS[simulator] ?? {}
  const first = Array.from({ length: count }, (_, index) => index + 1)
  const seeds = [...new Set([...first, ...REGRESSION_SEEDS[simulator]])]
  if (seeds.length === 0) continue

  test(`${seeds.length} seeds of ${simulator} pass`, async (t) => {
    const jobs = seeds.map((seed) => ({ simulator, seed }))
    const results = await Promise.all(jobs.map((job) => pool.run(job)))
    const failures = results.flatMap(({ breach, ...result }, index) =>
      breach === null ? [] : [describeFailure({ ...jobs[index]!, ...result, breach })],
    )
    equal(failures.length, 0, failures.join('\n\n'))
    if (check === undefined) return

    const total = {}
    for (const { counts } of results.slice(0, count)) addCounts(total, counts)
    t.diagnostic(JSON.stringify(total))
    check(total, results.slice(0, count))
    if (!IS_LONG) return

    const replay = [MAIN, simulator, '--quiet', '--seed', String(REPLAYED_SEED)]
    const { stdout } = await promisify(execFile)(process.execPath, replay)
    const { hash } = results[REPLAYED_SEED - 1]!
    ok(stdout.includes(`trace ${hash}\n`), `a replay must give the trace ${hash}:\n${stdout}`)
  })
}
