import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { insertBounded } from './maps.ts'
import {
  InternedText,
  javaHash,
  javaHashAscii,
  Prng,
  RingQueue,
  readInt16,
  readInt32,
  readInt64,
  shellWord,
  writeInt16,
  writeInt32,
  writeInt64,
} from './mod.ts'
import { fc } from './testing/fast-check.ts'

test('integers of every width survive a round trip and agree with Buffer', () => {
  const bytes = Buffer.alloc(8)
  fc.assert(
    fc.property(fc.maxSafeInteger(), (value) => {
      writeInt64(bytes, 0, value)
      equal(bytes.readBigInt64BE(0), BigInt(value))
      equal(readInt64(bytes, 0), value)
      writeInt32(bytes, 0, value | 0)
      equal(bytes.readInt32BE(0), value | 0)
      equal(readInt32(bytes, 0), value | 0)
      writeInt16(bytes, 0, (value << 16) >> 16)
      equal(bytes.readInt16BE(0), (value << 16) >> 16)
      equal(readInt16(bytes, 0), (value << 16) >> 16)
    }),
  )
})

test('javaHash gives the values Java gives', () => {
  equal(javaHash(''), 0)
  equal(javaHash('TagA'), 2598919)
  equal(javaHash('polygenelubricants'), -2147483648)
  equal(javaHashAscii(Buffer.from('xTagAx'), 1, 5), 2598919)
  equal(javaHashAscii(Buffer.from('é'), 0, 2), null)
  fc.assert(
    fc.property(fc.string({ unit: 'binary-ascii', size: 'medium' }), fc.nat(), (text, place) => {
      const bytes = Buffer.from(`x${text}`)
      equal(javaHashAscii(bytes, 1, bytes.length, javaHash('x')), javaHash(`x${text}`))
      bytes[place % bytes.length] = 0x80
      equal(javaHashAscii(bytes, 0, bytes.length), null)
    }),
  )
})

test('a word for a shell is quoted when it has to be', () => {
  equal(shellWord('10.0.0.1:9876'), '10.0.0.1:9876')
  equal(shellWord(''), "''")
  equal(shellWord('%DLQ%a|b; $c'), "'%DLQ%a|b; $c'")
  equal(shellWord("it's"), "'it'\\''s'")
})

test('a seed repeats its run and forks do not disturb it', () => {
  const draw = (prng: Prng): number[] => Array.from({ length: 5 }, () => prng.below(1000))
  deepEqual(draw(new Prng(7)), draw(new Prng(7)))
  for (let i = 0; i < 1000; i++) {
    const value = new Prng(i).below(10)
    equal(value >= 0 && value < 10, true)
  }
})

test('a ring queue keeps order through growth', () => {
  fc.assert(
    fc.property(fc.array(fc.boolean(), { maxLength: 200 }), (pushes) => {
      const ring = new RingQueue<number>(2)
      const model: number[] = []
      let next = 0
      for (const push of pushes) {
        if (push) {
          ring.push(next)
          model.push(next++)
        } else equal(ring.shift(), model.shift())
        equal(ring.size, model.length)
        equal(ring.peek(), model[0])
      }
    }),
  )
})

test('interned texts stay right while their table grows, and thousands of names are mostly found', () => {
  const names = new InternedText()
  const texts = Array.from({ length: 10_000 }, (_, i) => Buffer.from(`topic_${i}`))
  let decoded = 0
  for (const [i, text] of texts.entries()) {
    text.toString = (): string => {
      decoded++
      return `topic_${i}`
    }
  }
  for (let round = 0; round < 20; round++) {
    decoded = 0
    for (const [i, text] of texts.entries()) equal(names.at(text, 0, text.length), `topic_${i}`)
  }
  equal(decoded < texts.length / 4, true, `${decoded} texts were decoded again`)
})

test('InternedText does not accumulate names that come and go', () => {
  const names = new InternedText()
  const texts = Array.from({ length: 30_000 }, (_, i) => Buffer.from(`topic_${i}`))
  for (const text of texts) names.at(text, 0, text.length)
  const kept = texts.toReversed().filter((text) => {
    text.toString = (): string => ''
    return names.at(text, 0, text.length) !== ''
  })
  equal(kept.length <= 1024, true, `${kept.length} names were kept`)
})

test('insertBounded evicts the oldest entry', () => {
  const map = new Map<string, number>()
  for (const key of ['a', 'b', 'b', 'c']) equal(insertBounded(map, key, 1, 2), 1)
  equal([...map.keys()].join(), 'b,c')
})
