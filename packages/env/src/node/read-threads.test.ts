import { deepEqual, equal, ok } from 'node:assert/strict'
import { createHook } from 'node:async_hooks'
import { randomBytes } from 'node:crypto'
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Worker } from 'node:worker_threads'
import type { ReadLane } from '../ports.ts'
import { asPromise } from '../waits.ts'
import { NodeDisk } from './disk.ts'
import { ReadThreads } from './read-threads.ts'
import { startDiskWorker } from './start-disk-worker.ts'

const CONTENT = randomBytes(3 << 20)

function fileOf(t: TestContext): { path: string; fd: number; folderFd: number } {
  const folder = mkdtempSync(join(tmpdir(), 'apogee-reads-'))
  const path = join(folder, 'file')
  writeFileSync(path, CONTENT)
  const [fd, folderFd] = [openSync(path, 'r'), openSync(folder, 'r')]
  t.after(() => {
    closeSync(fd)
    closeSync(folderFd)
    rmSync(folder, { recursive: true })
  })
  return { path, fd, folderFd }
}

/** Reads 100 ranges at once. Resolves to the code of each failure; a successful read must have the right bytes. */
function readMany(threads: ReadThreads, lane: ReadLane, fd: number): Promise<(string | null)[]> {
  const one = (position: number): Promise<string | null> =>
    new Promise((resolve) => {
      const into = Buffer.alloc(1010)
      const done = (error: { code?: string | undefined } | null): void => {
        const isRight = into.subarray(10).equals(CONTENT.subarray(position, position + 1000))
        resolve(error?.code ?? (isRight ? null : 'wrong bytes'))
      }
      threads.submit(lane, { fd, path: 'file', into, offset: 10, length: 1000, position, done })
    })
  return Promise.all(Array.from({ length: 100 }, (_, i) => one(i * 7001)))
}

/** Counts the requests that this thread has pending in libuv's pool. */
function watchPool(t: TestContext): { started: number; most: number } {
  const seen = { started: 0, most: 0 }
  const pending = new Set<number>()
  const hook = createHook({
    init(id, type) {
      if (type !== 'FSREQCALLBACK') return
      seen.started++
      seen.most = Math.max(seen.most, pending.add(id).size)
    },
    before: (id) => void pending.delete(id),
  }).enable()
  t.after(() => void hook.disable())
  return seen
}

test('any number of reads takes one thread of the pool, and background reads none once a worker runs', async (t) => {
  const { fd, folderFd } = fileOf(t)
  const threads = new ReadThreads()
  const pool = watchPool(t)
  const both = await Promise.all([
    readMany(threads, 'urgent', fd),
    readMany(threads, 'background', fd),
  ])
  deepEqual(new Set(both.flat()), new Set([null]))
  for (let before = -1; pool.started > before; ) {
    before = pool.started
    deepEqual(new Set(await readMany(threads, 'background', fd)), new Set([null]))
  }
  equal(pool.most, 1)
  deepEqual(new Set(await readMany(threads, 'background', folderFd)), new Set(['EISDIR']))
})

test('reads succeed when no worker can start, or when one ends with reads pending', async (t) => {
  const { fd } = fileOf(t)
  const forbidden = new ReadThreads(() => {
    throw new Error('workers are forbidden')
  })
  deepEqual(new Set(await readMany(forbidden, 'background', fd)), new Set([null]))

  let exits = 0
  const source = `const { parentPort } = require('node:worker_threads')
    parentPort.on('message', () => { throw new Error('broken') }).postMessage(null)`
  const breaking = new ReadThreads(() =>
    new Worker(source, { eval: true }).on('exit', () => exits++),
  )
  while (exits === 0)
    deepEqual(new Set(await readMany(breaking, 'background', fd)), new Set([null]))
})

test('a single read starts no worker', async (t) => {
  const { fd } = fileOf(t)
  const start = t.mock.fn(startDiskWorker)
  const threads = new ReadThreads(start)
  for (const lane of ['urgent', 'background'] as const) {
    const read = { fd, path: 'file', into: Buffer.alloc(8), offset: 0, length: 8, position: 0 }
    await new Promise((done) => threads.submit(lane, { ...read, done }))
  }
  equal(start.mock.callCount(), 0)
})

test('reads with a lane return large ranges whole, end with the file, and outlast its close', async (t) => {
  const { path } = fileOf(t)
  const pool = watchPool(t)
  for (let before = -1; pool.started > before + 1; ) {
    before = pool.started
    const file = new NodeDisk().open(path)
    const buffers = Array.from({ length: 4 }, () => Buffer.alloc(CONTENT.length))
    const reads = buffers.map((into, position) =>
      asPromise<number>((done) => file.read(into, 0, into.length, position, done, 'background')),
    )
    file.close()
    for (const [position, bytesRead] of (await Promise.all(reads)).entries()) {
      ok(buffers[position]!.subarray(0, bytesRead).equals(CONTENT.subarray(position)))
    }
  }
})
