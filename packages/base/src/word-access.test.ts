import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { copyBytes } from './bytes.ts'
import { fc } from './testing/fast-check.ts'
import { findByte, getInt64, setInt64, WordCache, WordCopier, wordsOf } from './word-access.ts'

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

test('a WordCopier copies every size exactly, between buffers and towards the front of one', () => {
  const copier = new WordCopier()
  for (let size = 0; size <= 300; size++) {
    for (const start of [1, 2, 8, 9, 20]) {
      const source = Uint8Array.from({ length: start + size + 1 }, (_, i) => i * 37).subarray(1)
      for (const into of [new Uint8Array(size + 5).subarray(3), source]) {
        const expected = into.slice()
        expected.set(source.slice(start), 1)
        equal(copier.copy(into, 1, source, start, start + size), 1 + size)
        deepEqual(into, expected)
      }
    }
  }
})

test('a word copy preserves the bits of NaN, negative zero, infinity and subnormal doubles', () => {
  const copier = new WordCopier()
  const doubles = [1n, 1n << 63n, 0x7ffn << 52n, (0x7ffn << 52n) | 1n, 0xfff7ffff_fff7ffffn, -1n]
  // The repetitions reach optimized code.
  for (let run = 0; run < 20_000; run++) {
    const source = Buffer.from(BigInt64Array.of(7n, doubles[run % doubles.length]!, 9n).buffer)
    const into = Buffer.alloc(source.length)
    copier.copy(into, 0, source, 0, source.length)
    equal(into.toString('hex'), source.toString('hex'))
  }
})

test('caches share the view of a new buffer, and keep it while others change buffers', () => {
  const [first, second] = [new WordCache(), new WordCache()]
  const memory = Uint8Array.of(0, 1, 2, 3, 4, 5)
  const read = memory.subarray(1)
  const words = first.of(read)
  equal(second.of(read), words)
  deepEqual(second.range(memory.subarray(2), 1, 3), Uint8Array.of(3, 4))
  equal(first.of(read), words)
  deepEqual(first.range(read, 1, 3), Uint8Array.of(2, 3))
})
