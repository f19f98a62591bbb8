import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { runSteps } from '@apogee/base'
import { DayTable, SERIES_MAX } from './day-table.ts'

const NOW = 30_000_000

test('a minute without a sample is unknown, also when the previous day had one', () => {
  const table = new DayTable()
  for (const minute of [NOW - 1441, NOW - 1439, NOW]) runSteps(table.add(minute, 5, new Map()))
  const day = table.read(NOW, null)
  deepEqual([day.length, day[0], day.at(-2), day.at(-1)], [1440, 5, null, 5])
})

test('a large value replaces the lowest series, and omitted values are unknown', () => {
  const table = new DayTable()
  const values = new Map(Array.from({ length: SERIES_MAX }, (_, at) => [`g${at}`, at + 1]))
  runSteps(table.add(NOW - 1, 0, values))
  equal(table.isLeftOut('idle'), false)
  runSteps(table.add(NOW, 0, new Map([...values, ['small', 1], ['large', 900]])))
  const read = (name: string) => [...table.read(NOW, name).slice(-2), table.isLeftOut(name)]
  deepEqual(read('large'), [null, 900, true])
  deepEqual(read('small'), [null, null, true])
  deepEqual(read('g0'), [null, null, true])
  deepEqual(read('g1'), [2, 2, false])
})
