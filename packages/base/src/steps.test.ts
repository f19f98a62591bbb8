import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { runSteps, sortSteps } from './steps.ts'
import { fc } from './testing/fast-check.ts'

test('sortSteps is a stable sort', () => {
  fc.assert(
    fc.property(fc.array(fc.nat(20), { maxLength: 200, size: 'max' }), (keys) => {
      const items = keys.map((key, at) => ({ key, at }))
      const compare = (a: { key: number }, b: { key: number }): number => a.key - b.key
      deepEqual(runSteps(sortSteps(items, compare)), items.toSorted(compare))
    }),
  )
})
