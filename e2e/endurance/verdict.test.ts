// Shows that each rule of the endurance run can fail it.
import { deepEqual, equal, match, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { Activities } from './activities.ts'
import { parseDuration } from './duration.ts'
import { heapProblems } from './heap-limit.ts'
import { type Fate, Ledger } from './ledger.ts'
import { growthOf } from './samples.ts'
import { Schedule } from './schedule.ts'

function ledgerWith(fate: Fate): Ledger {
  const ledger = new Ledger(() => {})
  ledger.begin({ name: 'order', group: 'billing', kind: 'plain', fate, digest: 'body', sentMs: 0 })
  return ledger
}

test('a duration needs a unit and must be within its limits', () => {
  deepEqual(['90s', '5m', '1h'].map(parseDuration), [90_000, 300_000, 3_600_000])
  for (const text of ['', '60', '1d', '-5m', '1h30m'])
    throws(() => parseDuration(text), /s, m or h/)
  for (const text of ['29s', '25h']) throws(() => parseDuration(text), /between 30s and 24h/)
})

test('an undelivered message is missing only if it was acknowledged', () => {
  const ledger = ledgerWith('consumed')
  deepEqual(ledger.problems(), [])
  ledger.acknowledge('order')
  ledger.abandon('order')
  match(ledger.problems().join(), /^missing: order/)
})

test('a failed message is missing until it is redelivered', () => {
  const ledger = ledgerWith('retried')
  ledger.acknowledge('order')
  equal(ledger.deliver('billing', 'order', 'body'), 'fail')
  match(ledger.problems().join(), /^missing: order/)
  equal(ledger.deliver('billing', 'order', 'body'), 'acknowledge')
  deepEqual([...ledger.problems(), ...ledger.pending()], [])
})

test('a withdrawn, corrupted or misrouted delivery is a problem', () => {
  const ledger = ledgerWith('withdrawn')
  ledger.acknowledge('order')
  deepEqual(ledger.problems(), [])
  ledger.deliver('billing', 'order', 'other body')
  ledger.deliver('shipping', 'order', 'body')
  ledger.deliver('billing', 'order', 'body')
  match(ledger.problems().join(), /other body.*shipping received.*withdrawn but delivered/)
})

test('an activity must succeed at least once', async (t) => {
  const schedule = new Schedule(0)
  t.mock.method(schedule, 'print', () => {})
  const activities = new Activities('raft', schedule)
  await activities.attempt('backup', () => Promise.reject(new Error('timeout')))
  deepEqual(activities.problems(), ['backup: never happened'])
  await activities.attempt('backup', () => Promise.resolve())
  deepEqual(activities.problems(), [])
})

test('heap growth of 5 % fails an hour, and a single peak does not', () => {
  const problemsOf = (last: readonly number[]): string[] => {
    const rest = { code: 0, external: 0, rss: 0, descriptors: 0, metadata: 0 }
    const heaps = [...Array.from({ length: 9 }, () => 100), ...last]
    const growth = growthOf(heaps.map((heap) => ({ heap, ...rest })))!
    return heapProblems(new Map([['proxy', growth]]), parseDuration('1h'))
  }
  deepEqual(problemsOf([104, 104, 200]), [])
  deepEqual(problemsOf([105, 105, 100]), ['proxy: the heap grew by 5.0 %; the limit is 5 %'])
})

test('half an hour tolerates compiled code, but not the same growth of data', () => {
  const first = { heap: 100, code: 50, external: 0, rss: 0, descriptors: 0, metadata: 0 }
  const problemsOf = (heap: number, code: number, duration: string): string[] => {
    const growth = growthOf([first, { ...first, heap, code }])!
    return heapProblems(new Map([['n0', growth]]), parseDuration(duration))
  }
  deepEqual(problemsOf(106, 55, '30m'), [])
  deepEqual(problemsOf(106, 55, '1h'), ['n0: the heap grew by 6.0 %; the limit is 5 %'])
  deepEqual(problemsOf(103, 50, '30m'), [
    'n0: the heap without code grew by 6.0 %; the limit is 5 %',
  ])
})
