// Part of `npm run test:seeds`: each planted mistake is found by the seed that its entry names, or by one of the first 500.
import { match, notEqual } from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { ACCESS_BUGS } from '../../sim/bugs/access-bugs.ts'
import { BUGS } from '../../sim/bugs/catalogue.ts'
import { hunt } from '../../sim/hunt.ts'

for (const { name: bug, seed, shape, what } of BUGS) {
  if (seed === 0) continue
  test(what, async (t) => {
    const known = await hunt({ firstSeed: seed, seeds: 1, shape, bug, isQuick: true })
    const find = known ?? (await hunt({ firstSeed: 1, seeds: 500, shape, bug, isQuick: true }))
    notEqual(find, null, `${bug} is not found`)
    t.diagnostic(`${bug}, seed ${find!.seed}: ${find!.breach.split('\n', 1)[0]}`)
  })
}

for (const { name, what } of ACCESS_BUGS) {
  test(what, () => {
    const args = ['--import', './sim/bugs/plant.ts', 'sim/access/isolation.test.ts']
    const env = { APOGEE_SIM_BUG: name, APOGEE_LONG: '1' }
    const cwd = new URL('../..', import.meta.url)
    const { stdout } = spawnSync(process.execPath, args, { cwd, env, encoding: 'utf8' })
    match(stdout, /got a foreign message|got a message of the user/)
  })
}
