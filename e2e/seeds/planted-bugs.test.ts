// Part of `npm run test:seeds`: each planted bug is found by the test or the seed that its entry names. When that seed no
// longer shows the bug, one of the first 500 must.
import { match, notEqual, ok } from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { ACCESS_BUGS } from '../../sim/bugs/access-bugs.ts'
import { BUGS } from '../../sim/bugs/catalogue.ts'
import type { Detector } from '../../sim/bugs/planted-bug.ts'
import { hunt } from '../../sim/hunt.ts'

const DETECTOR_TIMEOUT_MS = 600_000

/** Runs the long form of one test, and returns its report. Asserts that the test fails if and only if a bug is planted. */
function runDetector({ file, name }: Detector, bug?: string): string {
  const plant = bug === undefined ? [] : ['--import', './sim/bugs/plant.ts']
  const pattern = name.replace(/\W/g, '\\$&')
  const args = [...plant, '--test-reporter=tap', `--test-name-pattern=^${pattern}$`, file]
  const { stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: new URL('../..', import.meta.url),
    env: { APOGEE_SIM_BUG: bug, APOGEE_LONG: '1' },
    encoding: 'utf8',
    timeout: DETECTOR_TIMEOUT_MS,
  })
  // The exit code would not distinguish the test's result from a load error or an unknown name.
  const result = bug === undefined ? 'ok' : 'not ok'
  const expected = bug === undefined ? 'pass without a planted bug' : `fail with ${bug}`
  ok(
    stdout.includes(`\n${result} 1 - ${name}\n`),
    `"${name}" in ${file} must run and ${expected}:\n${stdout}${stderr}`,
  )
  return stdout
}

for (const entry of [...BUGS, ...ACCESS_BUGS]) {
  const { name: bug, what } = entry
  test(what, async (t) => {
    if ('test' in entry) {
      const report = runDetector(entry.test, bug)
      // The bug must be the cause of the failure.
      if (entry.test.error === undefined) runDetector(entry.test)
      else match(report, entry.test.error)
      return
    }
    const { seed, shape } = entry
    const known = await hunt({ firstSeed: seed, seeds: 1, shape, bug, isQuick: true })
    const find = known ?? (await hunt({ firstSeed: 1, seeds: 500, shape, bug, isQuick: true }))
    notEqual(find, null, `${bug} is not found`)
    t.diagnostic(`${bug}, seed ${find!.seed}: ${find!.breach.split('\n', 1)[0]}`)
  })
}
