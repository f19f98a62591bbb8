// Whole clusters in random trouble: `npm run test:seeds` plays many more. APOGEE_SIM_SEED: the first seed;
// APOGEE_SIM_SEEDS: how many.
import { equal, ok } from 'node:assert/strict'
import { after, test } from 'node:test'
import { hunt } from './hunt.ts'
import { drawPlan, FAULT_KINDS, type FaultKind, LOSSES, OPERATION_KINDS } from './plan.ts'
import { Pool } from './pool.ts'
import { runPlan } from './run.ts'

const FIRST_SEED = Number(process.env['APOGEE_SIM_SEED'] ?? 1)
/** A seed with groups that receive by POP. */
const POP_SEED = 3
const SEEDS = Number(process.env['APOGEE_SIM_SEEDS'] ?? 8)

test('a seed gives the same history each time', async () => {
  const pool = new Pool()
  after(() => pool.close())
  const plans = [drawPlan(FIRST_SEED, 'dledger'), drawPlan(POP_SEED)]
  ok(plans[1]!.hasPop)
  for (const plan of plans) {
    // A replay runs in this process, and a hunt in the processes of a pool.
    const [one, other] = await Promise.all([pool.play(plan), runPlan(plan)])
    equal(one.hash, other.hash)
    ok(one.acknowledged > 0)
  }
})

test('a cluster keeps its promises, whatever happens to it', async (t) => {
  const fired = new Map<FaultKind, number>()
  let acknowledged = 0
  let virtualMs = 0
  const find = await hunt({
    firstSeed: FIRST_SEED,
    seeds: SEEDS,
    played: (_plan, played) => {
      acknowledged += played.acknowledged
      virtualMs += played.virtualMs
      for (const kind of played.faults) fired.set(kind, (fired.get(kind) ?? 0) + 1)
    },
  })
  const virtualSeconds = Math.round(virtualMs / 1000)
  t.diagnostic(JSON.stringify({ seeds: SEEDS, acknowledged, virtualSeconds }))
  t.diagnostic(JSON.stringify(Object.fromEntries(fired)))
  const again = `npm run sim -- --seed ${find?.seed}`
  equal(find, null, `${find?.breach}: ${again}`)
  if (SEEDS < 2100) return
  const rare = [...LOSSES, ...OPERATION_KINDS]
  for (const kind of FAULT_KINDS) ok(fired.get(kind)! > (rare.includes(kind) ? 100 : 700), kind)
})
