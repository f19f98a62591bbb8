import { deepEqual } from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { test } from 'node:test'
import { LONG_PATTERN, QUICK_PATTERNS } from './test/patterns.ts'

const root = join(import.meta.dirname, '..')
/** The suite `package` copies this project, and runs its tests there. */
const INSTALLED_PROJECT = 'e2e/package/project/**'

function linesOf(command: string, ...args: string[]): string[] {
  return execFileSync(command, args, { cwd: root, encoding: 'utf8' }).trimEnd().split('\n')
}

test('every test file is run by a section of .ci/run', () => {
  const { scripts } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    scripts: Record<string, string>
  }
  const ofSuites = linesOf('bash', '.ci/run', '--list').flatMap(
    (section) => scripts[`test:${section}`]?.match(/e2e\/\S*\*\.test\.ts/g) ?? [],
  )
  const patterns = [...QUICK_PATTERNS, LONG_PATTERN, ...ofSuites, INSTALLED_PROJECT]
  const files = linesOf(
    'git',
    'ls-files',
    '--cached',
    '--others',
    '--exclude-standard',
    '*.test.ts',
  )
  const forgotten = files.filter((file) => !patterns.some((one) => posix.matchesGlob(file, one)))
  deepEqual(forgotten, [])
})
