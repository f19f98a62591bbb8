import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { MissedRanges } from './missed-ranges.ts'

test('a record counts as missed if it lies between the ends of two logs, whichever log is longer', () => {
  const missed = new MissedRanges()
  missed.compared(100, 200)
  missed.compared(500, 400)
  const offsets = [100, 101, 200, 300, 450, 501]
  deepEqual(
    offsets.filter((offset) => missed.includes(offset)),
    [101, 200, 450],
  )
})

test('no range is recorded for a member with an empty log, because it has served no reads', () => {
  const missed = new MissedRanges()
  missed.compared(0, 200)
  equal(missed.includes(100), false)
})

test('a member that reconnects many times without progress evicts no older range', () => {
  const missed = new MissedRanges()
  missed.compared(100, 200)
  for (let end = 1001; end < 2000; end++) missed.compared(1000, end)
  equal(missed.includes(150), true)
})
