import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict'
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

test('an end-to-end suite prints the time of each file, with the CPU time of its children', {
  skip: process.platform !== 'linux',
}, (t) => {
  const source = `import { spawnSync } from 'node:child_process'
    const spin = 'for (let used = 0; used < 600_000; ) used = process.cpuUsage().user + process.cpuUsage().system'
    test('spins', () => void spawnSync(process.execPath, [...process.execArgv, '-e', spin]))`
  const { stdout } = npmTest(t, source, '--suite', 'kill')
  const cpuSeconds = /wall s\n +([\d.]+) +[\d.]+ {2}\S*sample\.mjs\n$/.exec(stdout)?.[1]
  ok(Number(cpuSeconds) >= 0.5, stdout)
})

test('the release run fails if a test asks for another server or an old client, even if it catches the error', (t) => {
  const e2e = new URL('../e2e', import.meta.url).href
  const source = `import { rocketmqJars } from '${e2e}/harness/builds.ts'
    import { sourceTreeOf } from '${e2e}/differential/servers.ts'
    import { commandOf } from '${e2e}/programs/clients.ts'
    import { startApacheNamesrv } from '${e2e}/harness/apache.ts'
    test('Apache', () => startApacheNamesrv(import.meta.dirname, 0).then((one) => one.kill(), console.log))
    test('Java', () => rocketmqJars('4.9.8').catch(console.log))
    test('Go', () => commandOf({ library: 'go', version: '2.1.0' }, '').catch(console.log))
    test('release', () => sourceTreeOf('0.7.0').catch(console.log))`
  const { status, stdout } = npmTest(t, source, '--suite', 'kill', '--run', 'release')
  equal(status, 1)
  deepEqual(stdout.match(/(?<=must not use )[^;]+/g), [
    "Apache's namesrv",
    'the Java client 4.9.8',
    'the go client 2.1.0',
    'Apogee 0.7.0',
  ])
})
