import { deepEqual, equal, match } from 'node:assert/strict'
import { type SpawnSyncReturns, spawnSync } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { test } from 'node:test'
import { LONG_PATTERN, QUICK_PATTERNS } from './test/patterns.ts'

const root = join(import.meta.dirname, '..')
/** The suite `package` copies this project, and runs its tests there. */
const INSTALLED_PROJECT = 'e2e/package/project/**'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')

function ci(
  args: readonly string[],
  variables: Record<string, string> = {},
): SpawnSyncReturns<string> {
  const env = { PATH: process.env['PATH'], ...variables }
  return spawnSync('bash', [join(root, '.ci/run'), ...args], { env, encoding: 'utf8' })
}

test('the gate rejects a variable that would change its seeds', () => {
  const { status, stderr } = ci(['--list'], { APOGEE_SEED: '7' })
  equal(status, 2)
  match(stderr, /APOGEE_SEED must not be set for the gate/)
})

test('every test file is run by a section of .ci/run --full', () => {
  const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> }
  const suites = ci(['--full', '--list']).stdout.split('\n')
  const ofSuites = suites.flatMap(
    (suite) => scripts[`test:${suite}`]?.match(/e2e\/\S*\*\.test\.ts/g) ?? [],
  )
  const patterns = [...QUICK_PATTERNS, LONG_PATTERN, ...ofSuites, INSTALLED_PROJECT]
  const files = globSync('**/*.test.ts', { cwd: root, exclude: ['**/node_modules', 'dist'] })
  const forgotten = files.filter((file) => !patterns.some((one) => posix.matchesGlob(file, one)))
  deepEqual(forgotten, [])
})
