import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { flush, makeWorld, openQueues, unitsOf } from './queues.fixture.ts'

const OPTIONS = { fileSize: 16_000 }
const BLOCK_UNITS = 800

test('an old queue and a new queue do not share cached blocks', () => {
  const old = 2 ** 26 * BLOCK_UNITS
  const world = makeWorld(1)
  const written = openQueues(world, OPTIONS)
  written.queue('old', 0).put(old, 100, 100, 0)
  written.queue('new', 0).put(0, 200, 100, 0)
  equal(flush(world, written), null)
  const queues = openQueues(world, OPTIONS)
  deepEqual(unitsOf(world, queues, 'old', 0), [[old, 100, 100, 0]])
  deepEqual(unitsOf(world, queues, 'new', 0), [[0, 200, 100, 0]])
})

test('a truncation drops the cached blocks of a queue at any offset', () => {
  for (const first of [0, 2 ** 32, 2 ** 40]) {
    const world = makeWorld(1)
    const queues = openQueues(world, OPTIONS)
    const queue = queues.queue('T', 0)
    queue.put(first, 100, 100, 0)
    for (const size of [110, 120]) {
      queue.truncateTo(first + 1)
      queue.put(first + 1, 200, size, 0)
      equal(flush(world, queues), null)
      queue.dropBuffer()
      deepEqual(unitsOf(world, queues, 'T', 0).at(-1), [first + 1, 200, size, 0])
    }
  }
})

test('blocks stay distinct after a process has opened 2^32 queues', () => {
  const world = makeWorld(1)
  const queues = openQueues(world, OPTIONS)
  queues['serial'] = 2 ** 32
  const queue = queues.queue('T', 0)
  for (let i = 0; i <= BLOCK_UNITS; i++) queue.put(i, i * 100, 100, 0)
  equal(flush(world, queues), null)
  queue.dropBuffer()
  deepEqual(unitsOf(world, queues, 'T', 0).at(-1), [BLOCK_UNITS, BLOCK_UNITS * 100, 100, 0])
})
