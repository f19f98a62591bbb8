import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { copyBytes } from './bytes.ts'
import { fc } from './testing/fast-check.ts'
import { findByte, getInt64, setInt64, WordCache, wordsOf } from './word-access.ts'

/** Bytes that differ from the one searched for in a single bit, or that borrow in a subtraction, come up often. */
const bytes = fc
  .array(fc.constantFrom(0, 1, 2, 3, 0x80, 0x81, 0x82, 0xff, 0x41, 0x42, 0x43), { size: 'medium' })
  .map((list) => Buffer.from([9, ...list]).subarray(1))

function rangeIn(source: Buffer, one: number, other: number): [number, number] {
  const start = one % (source.length + 1)
  return [start, start + (other % (source.length - start + 1))]
}

test('a search by words finds the same byte as indexOf', () => {
  const cache = new WordCache()
  fc.assert(
    fc.property(bytes, fc.nat(), fc.nat(), fc.constantFrom(1, 2, 0x82), (source, a, b, byte) => {
      const [start, end] = rangeIn(source, a, b)
      const found = source.subarray(0, end).indexOf(byte, start)
      equal(findByte(cache.of(source), start, end, byte), found < 0 ? end : found)
    }),
    { numRuns: 2000 },
  )
})

test('an int64 that is written by words has the bytes of a BigInt, and is read back', () => {
  fc.assert(
    fc.property(fc.maxSafeInteger(), (value) => {
      const written = Buffer.alloc(9)
      setInt64(wordsOf(written), 1, value)
      equal(written.readBigInt64BE(1), BigInt(value))
      equal(getInt64(wordsOf(written), 1), value)
    }),
  )
})

test('short and long copies move the same bytes, also towards the front of their own buffer', () => {
  fc.assert(
    fc.property(bytes, fc.nat(), fc.nat(), (source, a, b) => {
      const [start, end] = rangeIn(source, a, b)
      const at = start >> 1
      const expected = new Uint8Array(source).copyWithin(at, start, end)
      const own = new Uint8Array(source)
      equal(copyBytes(own, at, own, start, end), at + end - start)
      deepEqual(own, expected)
    }),
    { numRuns: 500 },
  )
})
