import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { testSeed } from '@apogee/base/testing'
import { flagsOfInfo, sizeOfInfo, TimerTable, timerInfo } from './timer-table.ts'

const SEED = testSeed(5)

test('the earliest entry comes first, whatever is added, removed and moved', () => {
  const prng = new Prng(SEED)
  const table = new TimerTable()
  let model: [due: number, position: number][] = []
  const sort = (): unknown => model.sort((a, b) => a[0] - b[0] || a[1] - b[1])
  for (let step = 0; step < 5000; step++) {
    const kind = prng.below(100)
    if (kind < 55) {
      const entry: [number, number] = [prng.below(500), step]
      model.push(entry)
      table.add(...entry, timerInfo(step, 0))
      sort()
    } else if (kind < 98 && model.length > 0) {
      const [due, position] = model.shift()!
      deepEqual([table.firstDue, table.firstPosition], [due, position])
      equal(sizeOfInfo(table.firstInfo), position)
      table.removeFirst()
    } else {
      const isGone = (position: number): boolean => position % 7 === 0
      model = model.flatMap(([due, at]) => (isGone(at) ? [] : [[due + (at % 3) * 50, at]]))
      table.revise((due, at) => (isGone(at) ? -1 : due + (at % 3) * 50))
      sort()
    }
    equal(table.size, model.length)
  }
  equal(new TimerTable().firstDue, Number.POSITIVE_INFINITY)
})

test('an entry has room for a size and flags', () => {
  for (const size of [91, 16 * 1024 * 1024 + 70_000]) {
    for (const flags of [0, 1, 7]) {
      const info = timerInfo(size, flags) | 0
      deepEqual([sizeOfInfo(info), flagsOfInfo(info)], [size, flags])
    }
  }
})
