import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { IdleCache } from './idle-cache.ts'
import { ManualClock } from './testing/manual-clock.ts'

test('an idle cache keeps entries that are in use, and drops the others', () => {
  const clock = new ManualClock()
  const cache = new IdleCache<string, number>(clock, () => 10, 1000)
  for (let round = 0; round < 2; round++) {
    cache.set('used', 1)
    cache.set('unused', 2)
    for (let second = 0; second < 5; second++) {
      clock.advance(1000)
      equal(cache.get('used'), 1)
      equal(cache.has('unused'), second === 0)
    }
    clock.advance(2000)
    equal(cache.size, 0)
  }
})

test('a full idle cache evicts an unused entry first, and otherwise the oldest', () => {
  const clock = new ManualClock()
  const cache = new IdleCache<string, number>(clock, () => 2, 1000)
  const keys = (): string[] => ['a', 'b', 'c', 'd'].filter((key) => cache.has(key))
  cache.set('a', 1)
  cache.set('b', 2)
  clock.advance(1000)
  cache.get('a')
  cache.set('c', 3)
  deepEqual(keys(), ['a', 'c'])
  cache.set('d', 4)
  deepEqual(keys(), ['c', 'd'])
})
