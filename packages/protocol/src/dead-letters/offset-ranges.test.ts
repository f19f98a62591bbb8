import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { fc } from '@apogee/base/testing/fast-check'
import { OffsetRanges } from './offset-ranges.ts'

const ALL = Array.from({ length: 60 }, (_, offset) => offset)
const pairs = fc.array(
  fc.tuple(fc.nat(50), fc.nat(6)).map(([from, size]) => [from, from + size] as const),
)
const offsetsOf = (ranges: OffsetRanges): number[] => ALL.filter((offset) => ranges.has(offset))

test('ranges behave like a set of their offsets', () => {
  fc.assert(
    fc.property(pairs, pairs, fc.nat(20), (some, others, count) => {
      const ranges = new OffsetRanges(some.flat())
      const other = new OffsetRanges(others.flat())
      const offsets = ALL.filter((offset) =>
        some.some(([from, to]) => offset >= from && offset < to),
      )
      deepEqual(offsetsOf(ranges), offsets)
      equal(ranges.size, offsets.length)
      ok(ranges.toBounds().every((bound, at, all) => at === 0 || bound > all[at - 1]!))
      deepEqual(
        offsetsOf(ranges.without(other)),
        offsets.filter((offset) => !other.has(offset)),
      )
      deepEqual(offsetsOf(ranges.first(count)), offsets.slice(0, count))
    }),
  )
})
