import { doesNotMatch, equal, match } from 'node:assert/strict'
import { type SpawnSyncReturns, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { excerpt } from './ci/report.ts'

const PASSING = "test('adds numbers', (t) => t.diagnostic('a remark'))"

function npmTest(t: TestContext, source: string, ...flags: string[]): SpawnSyncReturns<string> {
  const folder = mkdtempSync(join(tmpdir(), 'apogee-test-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'sample.mjs')
  writeFileSync(file, `import { test } from 'node:test'\n${source}\n`)
  const script = join(import.meta.dirname, 'test.ts')
  // A runner that inherits this variable runs no files.
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
  return spawnSync(process.execPath, [script, file, ...flags], { encoding: 'utf8', env })
}

test('npm test prints only failures and totals', (t) => {
  const failing = "test('divides', () => { throw new Error('division by zero') })"
  const { status, stdout } = npmTest(t, `${PASSING}\n${failing}`)
  equal(status, 1)
  doesNotMatch(stdout, /adds numbers|a remark/)
  match(stdout, /ℹ tests 2\n.*\nℹ pass 1\nℹ fail 1\n/)
  match(excerpt(stdout), /^✖ failing tests:.*divides.*division by zero/s)
})

test('npm test shows an error that is thrown after its test has ended', (t) => {
  const late = "test('starts', () => { setTimeout(() => { throw new Error('too late') }, 1) })"
  const { status, stdout } = npmTest(t, late)
  equal(status, 1)
  match(stdout, /too late/)
})

test('--verbose lists the tests that pass', (t) => {
  const { status, stdout } = npmTest(t, PASSING, '--verbose')
  equal(status, 0)
  match(stdout, /✔ adds numbers/)
})
