import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import {
  appendFileSync,
  closeSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { testFolder } from '../testing/apogee-process.ts'
import { endOfLog, lastLines } from './log-files.ts'
import { type LogRotation, ROTATION_VARIABLE, rotateIdle } from './log-rotation.ts'

const LINES = 3000

/** Runs a program that logs without a pause, writes to standard error in between, and then crashes. */
function logAndCrash(rotation: LogRotation): void {
  const program = `
    import { writeSync } from 'node:fs'
    import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises'
    import { ProcessLog } from '${new URL('./logging.ts', import.meta.url).href}'
    import { lastLines } from '${new URL('./log-files.ts', import.meta.url).href}'
    const log = new ProcessLog({ format: 'json', level: 'info' }, 'node').of()
    for (let i = 0; i < ${LINES}; i++) {
      log.info({ i }, 'größer')
      if (i % 10 === 0) writeSync(2, 'foreign ' + i + '\\n')
      await turn()
    }
    log.info({}, 'last')
    while (!lastLines(${JSON.stringify(rotation.path)}, 2).join().includes('last')) await sleep(5)
    throw new Error('planned crash')`
  const output = openSync(rotation.path, 'a')
  spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    env: { ...process.env, [ROTATION_VARIABLE]: JSON.stringify(rotation) },
    stdio: ['ignore', output, output],
    timeout: 60_000,
  })
  closeSync(output)
}

test('rotation under load loses, repeats and splits no line, and keeps the stack of a crash', (t) => {
  const folder = testFolder(t)
  const path = join(folder, 'node.log')
  logAndCrash({ path, bytesMax: 20_000, filesMax: 1000 })
  const files = readdirSync(folder)
  ok(files.length > 5, files.join())
  for (const file of files) match(readFileSync(join(folder, file), 'utf8'), /\n$/)
  const lines = lastLines(path, 2 * LINES)
  const own = lines.filter((line) => line.includes('größer'))
  const numbers = Array.from({ length: LINES }, (_, i) => i)
  deepEqual(
    own.map((line) => (JSON.parse(line) as { i: number }).i),
    numbers,
  )
  deepEqual(
    lines.filter((line) => line.startsWith('foreign')),
    numbers.filter((i) => i % 10 === 0).map((i) => `foreign ${i}`),
  )
  match(readFileSync(path, 'utf8'), /^Error: planned crash\n +at /m)
})

test('a failed rotation is logged once, and loses no line', (t) => {
  const path = join(testFolder(t), 'node.log')
  mkdirSync(`${path}.tmp`)
  logAndCrash({ path, bytesMax: 20_000, filesMax: 2 })
  const text = readFileSync(path, 'utf8')
  equal(text.match(/"log_rotation_failed"/g)?.length, 1)
  equal(text.match(/größer/g)?.length, LINES)
})

test('the oldest files are deleted, also when the limit was lowered', (t) => {
  const folder = testFolder(t)
  const path = join(folder, 'node.log')
  for (const [index, filesMax] of [4, 4, 4, 4, 4, 2].entries()) {
    writeFileSync(path, `line ${index}\n`)
    rotateIdle({ path, bytesMax: 7, filesMax })
  }
  writeFileSync(path, 'short\n')
  rotateIdle({ path, bytesMax: 7, filesMax: 2 })
  deepEqual(readdirSync(folder).sort(), ['node.log', 'node.log.1', 'node.log.2'])
  deepEqual(lastLines(path, 10), ['line 4', 'line 5', 'short'])
  deepEqual(lastLines(path, 2), ['line 5', 'short'])
})

test('a mark excludes earlier lines after any number of rotations', (t) => {
  const path = join(testFolder(t), 'node.log')
  const rotation = { path, bytesMax: 1, filesMax: 5 }
  writeFileSync(path, 'oldest\n')
  utimesSync(path, 1, 1)
  rotateIdle(rotation)
  writeFileSync(path, 'earlier run\n')
  const mark = endOfLog(path)
  const lines = ['first', 'ü'.repeat(100_000), 'third']
  for (const [index, line] of lines.entries()) {
    appendFileSync(path, `${line}\n`)
    deepEqual(lastLines(path, 10, mark), lines.slice(0, index + 1))
    rotateIdle(rotation)
  }
})
