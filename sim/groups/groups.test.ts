// Consumer groups against their model: `npm run test:seeds` plays many more seeds, and plants mistakes.
import { deepEqual, fail, match, notEqual, ok } from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { seeds } from '@apogee/base/testing'
import { GROUP_BUGS } from '../bugs/group-bugs.ts'
import { describePlan, huntGroups } from './hunt.ts'
import { STEP_KINDS, type Step } from './steps.ts'

const MAIN = fileURLToPath(new URL('./main.ts', import.meta.url))
const SEEDS = seeds({ quick: 1, long: 100 })
/** From so many seeds on, each kind of step must have been played. */
const MANY = 100

test('each group gets its own messages, and its figures are true [full]', async (t) => {
  const done = new Map<Step['kind'], number>()
  let deliveries = 0
  const find = await huntGroups({
    firstSeed: SEEDS.first,
    seeds: SEEDS.count,
    played: (_plan, outcome) => {
      deliveries += outcome.deliveries
      for (const kind of outcome.done) done.set(kind, (done.get(kind) ?? 0) + 1)
    },
  })
  t.diagnostic(
    JSON.stringify({
      firstSeed: SEEDS.first,
      seeds: SEEDS.count,
      deliveries,
      ...Object.fromEntries(done),
    }),
  )
  if (find !== null) fail(`APOGEE_SEED=${find.seed}: ${find.breach}\n${describePlan(find.plan)}`)
  ok(deliveries > SEEDS.count)
  if (SEEDS.count >= MANY) deepEqual(new Set(done.keys()), STEP_KINDS)
})

if (SEEDS.count >= MANY) {
  test('a replay gives the history that a hunt has played', async () => {
    let hash = ''
    await huntGroups({
      firstSeed: SEEDS.first,
      seeds: 1,
      played: (_plan, outcome) => {
        hash = outcome.hash
      },
    })
    const command = [MAIN, '--quiet', '--seed', String(SEEDS.first)]
    match(
      (await promisify(execFile)(process.execPath, command)).stdout,
      new RegExp(`trace ${hash}\n`),
    )
  })

  for (const { name: bug, what } of GROUP_BUGS) {
    test(`the model finds that ${what}`, async (t) => {
      const find = await huntGroups({ firstSeed: 1, seeds: MANY, bug, isQuick: true })
      notEqual(find, null, `${bug} is not found`)
      t.diagnostic(`${bug}, seed ${find!.seed}: ${find!.breach}`)
      ok(!find!.breach.startsWith('error:'), find!.breach)
    })
  }
}
