// Part of `npm run test:seeds`: each planted bug is found by the test or the seed that its entry names. If that seed no
// longer exposes the bug, a following one must, and the test prints it.
import { match, ok } from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { BUGS } from '../../sim/bugs/catalogue.ts'
import { findBug } from '../../sim/bugs/find-bug.ts'
import type { Detector } from '../../sim/bugs/planted-bug.ts'

/** In the regression run, this suite has a low priority, and can get almost no CPU time for over an hour. */
const DETECTOR_TIMEOUT_MS = 3 * 3_600_000

/** Runs the long form of one test, and returns its report. Asserts that the test fails if and only if a bug is planted. */
function runDetector({ file, name }: Detector, bug?: string): string {
  const plant = bug === undefined ? [] : ['--import', './sim/bugs/plant.ts']
  const pattern = name.replace(/\W/g, '\\$&')
  const args = [...plant, '--test-reporter=tap', `--test-name-pattern=^${pattern}$`, file]
  const { stdout, stderr } = spawnSync(process.execPath, args, {
    cwd: new URL('../..', import.meta.url),
    env: {
      APOGEE_SIM_BUG: bug,
      APOGEE_LONG: '1',
      NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'],
    },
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

for (const entry of BUGS) {
  const { name: bug, what } = entry
  test(what, async (t) => {
    if ('test' in entry) {
      const report = runDetector(entry.test, bug)
      // The bug must be the cause of the failure.
      if (entry.test.error === undefined) runDetector(entry.test)
      else match(report, entry.test.error)
      return
    }
    t.diagnostic(await findBug(entry))
  })
}
