import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '@apogee/env/testing'
import { Shortlist } from './shortlist.ts'

test('a table that fits is read live, and a larger one is cut to its highest ranks', async () => {
  let table = [1, 2, 1]
  const list = new Shortlist<number>({
    max: 3,
    all: () => table,
    keyOf: String,
    rankOf: (entry) => (entry < 0 ? null : entry % 100),
  })
  const clock = new ManualClock()
  await list.choose(clock)
  table.push(3, 4)
  deepEqual([...list.entries()], [1, 2, 3])
  table = [5, -1, 9, 1, 2, 3, 4, 109, -2, 7, 8, 6]
  await list.choose(clock)
  deepEqual([...list.entries()], [9, 109, 8])
  equal(list.leftOut, 7)
  table = [1]
  await list.choose(clock)
  deepEqual([[...list.entries()], list.leftOut], [[1], 0])
})
