// Tests the rotation of node logs in `apogee cluster`.
import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { testFolder } from 'apogee/testing'
import { until } from '../harness/until.ts'
import { basePort } from './base-port.ts'
import {
  bannerOf,
  clusterFolder,
  POLLING,
  setEnvironment,
  WAIT_LIMIT_MS,
} from './cluster-folder.ts'

/** Each burst is a little more than 1 MiB. */
const BURST_LINES = 1100
/** Makes a process write a burst of numbered lines to standard error at SIGWINCH, and crash at SIGURG. */
const PRELOAD = `
let next = 0
process.on('SIGWINCH', () => {
  for (let i = 0; i < ${BURST_LINES}; i++) console.error('foreign ' + next++ + ' ' + '.'.repeat(1000))
})
process.on('SIGURG', () => {
  throw new Error('planned crash')
})
`

test('a detached node keeps a bounded log, and `cluster logs` reads across its files', async (t) => {
  const { dir, run, status } = clusterFolder(t)
  const preload = join(testFolder(t), 'preload.cjs')
  writeFileSync(preload, PRELOAD)
  setEnvironment(t, { NODE_OPTIONS: `--require ${preload}` })
  const shape = ['--mode', 'single', '--base-port', await basePort(), '--detach']
  bannerOf(await run(...shape, '--log-file-size', '1', '--log-files', '2'))
  // The options also apply to a node that starts later.
  equal((await run('kill', 'broker-a')).code, 0)
  equal((await run('start', 'broker-a')).code, 0)
  const { log, pid } = (await status())[1]!
  const newest = (): number => statSync(`${log}.1`, { throwIfNoEntry: false })?.mtimeMs ?? 0
  for (let burst = 0; burst < 3; burst++) {
    const before = newest()
    process.kill(pid!, 'SIGWINCH')
    await until('the log is rotated', WAIT_LIMIT_MS, () => newest() > before, POLLING)
  }
  process.kill(pid!, 'SIGURG')
  const hasCrashed = async (): Promise<boolean> => (await status())[1]!.state === 'killed'
  await until('the broker has crashed', WAIT_LIMIT_MS, hasCrashed, POLLING)

  const files = readdirSync(join(dir, 'broker-a')).filter((name) => name.startsWith('broker.log'))
  deepEqual(files.sort(), ['broker.log', 'broker.log.1', 'broker.log.2'])
  for (const name of files) ok(statSync(join(dir, 'broker-a', name)).size < 1.2 * 2 ** 20)
  const { text } = await run('logs', 'broker-a', '--lines', '10000')
  deepEqual(
    [...text.matchAll(/^foreign (\d+) \.{1000}$/gm)].map(([, number]) => Number(number)),
    Array.from({ length: 2 * BURST_LINES }, (_, i) => BURST_LINES + i),
  )
  match(text, /foreign.*^Error: planned crash\n +at /ms)
})

test('a node that fails at every start has its log rotated, and its error quoted', async (t) => {
  const { dir, run } = clusterFolder(t)
  const shape = ['--mode', 'single', '--base-port', await basePort(), '--log-file-size', '1']
  equal((await run(...shape, '--set', 'listenPort=many', '--detach')).code, 3)
  const log = join(dir, 'broker-a', 'broker.log')
  writeFileSync(log, `${'apogee: an error of an earlier run'.padEnd(2 ** 20)}\n`)
  match((await run('--detach')).text, /broker-a: .*listenPort=many/)
  ok(existsSync(`${log}.1`))
})
