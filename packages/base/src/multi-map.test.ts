import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { MultiMap } from './multi-map.ts'
import { fc } from './testing/fast-check.ts'

test('a MultiMap behaves like a map of sets', () => {
  const edits = fc.array(fc.tuple(fc.boolean(), fc.constantFrom('a', 'b'), fc.nat(2)))
  fc.assert(
    fc.property(edits, (all) => {
      const map = new MultiMap<number>()
      const model = { a: new Set<number>(), b: new Set<number>() }
      for (const [isAdded, key, value] of all) {
        const method = isAdded ? 'add' : 'delete'
        map[method](key, value)
        model[key][method](value)
        deepEqual([map.get('a'), map.get('b')], [[...model.a], [...model.b]])
      }
    }),
  )
})
