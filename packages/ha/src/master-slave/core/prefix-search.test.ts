import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { fc } from '@apogee/base/testing/fast-check'
import { type PrefixBounds, PrefixSearch, type PrefixStep } from './prefix-search.ts'

/** Runs a search over two logs that are the same below `fork`, and differ from there on in every byte. */
function run(bounds: PrefixBounds, fork: number): { outcome: PrefixStep; steps: number } {
  const search = new PrefixSearch(bounds)
  for (let steps = 0; ; steps++) {
    const { step } = search
    if (step.kind !== 'compare') return { outcome: step, steps }
    const { from, length } = step
    ok(from >= bounds.floor && length > 0 && length <= bounds.windowMax)
    ok(from + length <= Math.min(bounds.end, bounds.masterEnd))
    search.answer(from + length <= fork)
  }
}

const size = fc.oneof(fc.nat(100), fc.nat(10_000_000))

test('the search finds the fork, or that there is none, or that nothing is common, as plain comparing does', () => {
  fc.assert(
    fc.property(
      fc.nat(5_000),
      size,
      size,
      size,
      fc.constantFrom(7, 100_000, 1 << 20),
      (floor, common, ours, theirs, windowMax) => {
        const fork = floor + common
        const bounds = { floor, end: fork + ours, masterEnd: fork + theirs, windowMax }
        const { outcome } = run(bounds, fork)
        if (common === 0) deepEqual(outcome, { kind: 'unrelated' })
        else if (ours === 0) deepEqual(outcome, { kind: 'agreed' })
        else deepEqual(outcome, { kind: 'differs', at: fork })
      },
    ),
  )
})

test('equal logs cost one comparison, a fork many gigabytes back about forty', () => {
  const GIB = 2 ** 30
  const bounds = { floor: 0, windowMax: 1 << 20 }
  const same = run({ ...bounds, end: 5 * GIB, masterEnd: 6 * GIB }, 5 * GIB)
  deepEqual(same, { outcome: { kind: 'agreed' }, steps: 1 })
  const far = run({ ...bounds, end: 50 * GIB, masterEnd: 50 * GIB }, 4 * GIB)
  deepEqual(far.outcome, { kind: 'differs', at: 4 * GIB })
  ok(far.steps < 45, String(far.steps))
})
