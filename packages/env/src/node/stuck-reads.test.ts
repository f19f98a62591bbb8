import { deepEqual, equal, ok } from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { Worker } from 'node:worker_threads'
import { ReadThreads } from './read-threads.ts'
import { StuckReads } from './stuck-reads.ts'

const PAGE = 4096
const CONTENT = randomBytes(64 * PAGE)
const WEAK = 10 * PAGE
const [IS_WEAK, HANGS] = [0, 1]

/** A read worker whose reads of the page at WEAK wait while IS_WEAK is set. */
const WORKER = `
  const fs = require('node:fs')
  const { parentPort, workerData: { memory, state, url } } = require('node:worker_threads')
  const { readSync } = fs
  fs.readSync = (fd, into, at, length, position) => {
    if (position < ${WEAK + PAGE} && position + length > ${WEAK} && Atomics.load(state, ${IS_WEAK})) {
      Atomics.add(state, ${HANGS}, 1)
      Atomics.wait(state, ${IS_WEAK}, 1)
    }
    return readSync(fd, into, at, length, position)
  }
  require('node:module').syncBuiltinESMExports()
  import(url).then(({ ReadBatch }) => {
    const batch = new ReadBatch(memory)
    parentPort.on('message', (targets) => parentPort.postMessage(batch.perform(targets)))
    parentPort.postMessage(null)
  })`

test('a stuck read blocks neither its batch nor later reads, and reads of its page use no thread', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'apogee-reads-'))
  const path = join(folder, 'file')
  writeFileSync(path, CONTENT)
  t.after(() => rmSync(folder, { recursive: true }))
  const state = new Int32Array(new SharedArrayBuffer(8))
  const url = new URL('./read-batch.ts', import.meta.url).href
  let isReady = false
  const threads = new ReadThreads((memory) =>
    new Worker(WORKER, { eval: true, workerData: { memory, state, url } }).on('message', () => {
      isReady = true
    }),
  )
  const isReadRight = (position: number): Promise<boolean> =>
    new Promise((resolve) => {
      const into = Buffer.alloc(1024)
      const fd = openSync(path, 'r')
      const done = (): void => {
        closeSync(fd)
        resolve(into.equals(CONTENT.subarray(position, position + 1024)))
      }
      threads.submit('urgent', { fd, path, into, offset: 0, length: 1024, position, done })
    })
  const readAll = async (positions: number[]): Promise<void> =>
    ok((await Promise.all(positions.map(isReadRight))).every(Boolean))
  while (!isReady) await readAll([0, PAGE])

  Atomics.store(state, IS_WEAK, 1)
  const before = readAll([0, PAGE])
  const weak = [readAll([WEAK, WEAK + 1024])]
  await Promise.all([before, readAll([WEAK - PAGE, WEAK + PAGE, 60 * PAGE])])
  ok(threads.isStuck)
  for (let i = 0; i < 20; i++) {
    weak.push(readAll([WEAK, WEAK - 10]))
    await readAll([0, PAGE])
  }
  equal(Atomics.load(state, HANGS), 1)

  Atomics.store(state, IS_WEAK, 0)
  Atomics.notify(state, IS_WEAK)
  await Promise.all(weak)
  ok(!threads.isStuck)
})

test('a read that only overlaps a stuck one gets a thread, until threads are scarce', () => {
  const stuck = new StuckReads(2)
  const wide = { path: 'log', position: 0, length: 4 * PAGE }
  const resumed: number[] = []
  const joins = (position: number, path = 'log'): boolean =>
    stuck.join({ path, position, length: 10 }, () => resumed.push(position))
  stuck.add(wide)
  equal(joins(PAGE), false)
  stuck.add({ path: 'log', position: 9 * PAGE, length: 1 })
  deepEqual([joins(PAGE), joins(PAGE, 'queue'), joins(4 * PAGE)], [true, false, false])
  stuck.release(wide)
  deepEqual(resumed, [PAGE])
})
