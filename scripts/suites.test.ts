import { deepEqual } from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { test } from 'node:test'
import { LONG_PATTERN, QUICK_PATTERNS } from './test/patterns.ts'

const root = join(import.meta.dirname, '..')
/** The suite `package` copies this project, and runs its tests there. */
const INSTALLED_PROJECT = 'e2e/package/project/**'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')

test('every test file is run by a section of .ci/run', () => {
  const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> }
  const suites = /^readonly suites=\((.+)\)$/m.exec(read('.ci/run'))![1]!.split(' ')
  const ofSuites = suites.flatMap(
    (suite) => scripts[`test:${suite}`]?.match(/e2e\/\S*\*\.test\.ts/g) ?? [],
  )
  const patterns = [...QUICK_PATTERNS, LONG_PATTERN, ...ofSuites, INSTALLED_PROJECT]
  const files = globSync('**/*.test.ts', { cwd: root, exclude: ['**/node_modules', 'dist'] })
  const forgotten = files.filter((file) => !patterns.some((one) => posix.matchesGlob(file, one)))
  deepEqual(forgotten, [])
})
