// Whole clusters in random trouble: `npm run test:seeds` plays many more.
import { equal, match, ok } from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { seeds } from '@apogee/base/testing'
import { hunt } from './hunt.ts'
import { drawPlan, FAULT_KINDS, type FaultKind, LOSSES, OPERATION_KINDS } from './plan.ts'
import { Pool } from './pool.ts'

const MAIN = fileURLToPath(new URL('./main.ts', import.meta.url))
/** A seed with groups that receive by POP. */
const POP_SEED = 3
/** From so many seeds on, each kind of fault must have come in its share of them. */
const MANY = 300
const SEEDS = seeds({ quick: 8, long: MANY })

test('a replay gives the history that a hunt has played [full]', async () => {
  const pool = new Pool()
  after(() => pool.close())
  ok(drawPlan(POP_SEED).hasPop)
  for (const [seed, shape] of [[SEEDS.first, 'dledger'], [POP_SEED]] as const) {
    const command = [MAIN, '--quiet', '--seed', String(seed), ...(shape ? ['--shape', shape] : [])]
    const [one, replay] = await Promise.all([
      pool.play(drawPlan(seed, shape)),
      promisify(execFile)(process.execPath, command),
    ])
    match(replay.stdout, new RegExp(`trace ${one.hash}\n`))
    ok(one.acknowledged > 0)
  }
})

test('a cluster keeps its promises, whatever happens to it [full]', async (t) => {
  const fired = new Map<FaultKind, number>()
  let acknowledged = 0
  let virtualMs = 0
  const find = await hunt({
    firstSeed: SEEDS.first,
    seeds: SEEDS.count,
    played: (_plan, played) => {
      acknowledged += played.acknowledged
      virtualMs += played.virtualMs
      for (const kind of played.faults) fired.set(kind, (fired.get(kind) ?? 0) + 1)
    },
  })
  const virtualSeconds = Math.round(virtualMs / 1000)
  t.diagnostic(JSON.stringify({ seeds: SEEDS.count, acknowledged, virtualSeconds }))
  t.diagnostic(JSON.stringify(Object.fromEntries(fired)))
  const again = `APOGEE_SEED=${find?.seed}, or npm run sim -- --seed ${find?.seed}`
  equal(find, null, `${find?.breach}: ${again}`)
  if (SEEDS.count < MANY) return
  const rare = [...LOSSES, ...OPERATION_KINDS]
  for (const kind of FAULT_KINDS)
    ok(fired.get(kind)! > SEEDS.count * (rare.includes(kind) ? 0.04 : 0.25), kind)
})
