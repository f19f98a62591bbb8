import { deepEqual, equal, throws } from 'node:assert/strict'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { Worker } from 'node:worker_threads'
import { BoundedReads } from './bounded-reads.ts'

const PATH = import.meta.filename
const CONTENT = readFileSync(PATH)
const WEAK = 100

/** A read worker whose reads at WEAK block until the gate opens. */
const WORKER = `
  const fs = require('node:fs')
  const { parentPort, workerData: { memory, gate, url } } = require('node:worker_threads')
  const { readSync } = fs
  fs.readSync = (fd, into, at, length, position) => {
    if (position === ${WEAK}) Atomics.wait(gate, 0, 0)
    return readSync(fd, into, at, length, position)
  }
  require('node:module').syncBuiltinESMExports()
  import(url).then(({ ReadBatch }) => {
    const batch = new ReadBatch(memory)
    parentPort.on('message', (targets) => parentPort.postMessage(batch.perform(targets)))
  })`

function readerOf(t: TestContext, reads: BoundedReads, path = PATH) {
  const fd = openSync(path, 'r')
  t.after(() => closeSync(fd))
  return (position: number, onLateReturn = (): void => {}): Buffer => {
    const into = Buffer.alloc(20)
    const count = reads.read({ fd, into, offset: 5, length: 10, position }, path, onLateReturn)
    return into.subarray(5, 5 + count)
  }
}

test('a bounded read returns the bytes or the error of the disk, also without a worker', (t) => {
  const forbidden = (): never => {
    throw new Error('forbidden')
  }
  for (const reads of [new BoundedReads(), new BoundedReads(forbidden)]) {
    const read = readerOf(t, reads)
    deepEqual(read(7), CONTENT.subarray(7, 17))
    deepEqual(read(CONTENT.length - 3), CONTENT.subarray(-3))
    throws(() => readerOf(t, reads, import.meta.dirname)(0), { code: 'EISDIR' })
  }
})

test('the caller of a hung read continues, and learns when the read has returned', async (t) => {
  const gate = new Int32Array(new SharedArrayBuffer(4))
  const url = new URL('./read-batch.ts', import.meta.url).href
  const workers: Worker[] = []
  const reads = new BoundedReads((memory) => {
    workers.push(new Worker(WORKER, { eval: true, workerData: { memory, gate, url } }))
    return workers.at(-1)!
  }, 50)
  const read = readerOf(t, reads)
  let lateReturns = 0
  throws(() => read(WEAK, () => lateReturns++), { code: 'EINPROGRESS' })
  deepEqual(read(7), CONTENT.subarray(7, 17))
  deepEqual([reads.stuck, lateReturns], [1, 0])

  Atomics.store(gate, 0, 1)
  Atomics.notify(gate, 0)
  workers[0]!.ref()
  await once(workers[0]!, 'exit')
  equal(lateReturns, 1)
  equal(reads.stuck, 0)
})
