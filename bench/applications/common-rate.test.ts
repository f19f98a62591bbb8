import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { atCommonRate } from './common-rate.ts'

/** A product with a peak of null fails before it reports one. */
async function runs(peaks: Record<string, number | null>): Promise<string[]> {
  const measured: string[] = []
  await atCommonRate(Object.entries(peaks), ([name, peak], rateFor) => {
    if (peak !== null) measured.push(`${name} ${rateFor(peak)}`)
    return Promise.resolve()
  })
  return measured
}

test('each product runs once if the first is the slowest, within the tolerance', async () => {
  deepEqual(await runs({ a: 100, b: 300, c: 95 }), ['a 50', 'b 50', 'c 50'])
})

test('a slower product repeats the earlier ones, except those that failed', async () => {
  deepEqual(await runs({ a: null, b: 100, c: 60, d: 80 }), ['b 50', 'c 30', 'd 30', 'b 30'])
})
