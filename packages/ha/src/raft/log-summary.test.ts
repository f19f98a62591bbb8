import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { areDiverged, isApart, type LogSummary, summaryOf, termAlone } from './log-summary.ts'

/** A log that ends at `end`; `terms`: each term with its first offset, as in `1@0 2@700`. */
function log(end: number, terms = '', min = 0): LogSummary {
  const starts = terms.split(' ').filter(Boolean)
  return summaryOf(
    starts.map((one) => {
      const [term, from] = one.split('@').map(Number) as [number, number]
      return { term, from }
    }),
    min,
    end,
  )
}

const SAME = { atEnd: true, atFork: null }
const DIFFERS = { atEnd: false, atFork: true }
const NOTHING = { atEnd: null, atFork: null }
const ALONE = termAlone(3)

test('logs with the same records belong together, whatever their terms say', () => {
  equal(areDiverged(log(500), log(900, '1@100'), SAME), false)
  equal(areDiverged(log(0), log(900), NOTHING), false)
})

test('a log that predates the group counts as diverged from a shorter one with a later term, as neither could be elected', () => {
  equal(areDiverged(log(900), log(500, '1@100'), SAME), true)
  equal(areDiverged(log(500, '1@100'), log(900), SAME), true)
  equal(areDiverged(log(900), log(500), SAME), false)
})

test('an uncommitted end of a log makes no other log of it', () => {
  const group = log(900, '1@100 3@400')
  const before = log(700, '1@100 2@400')
  equal(areDiverged(group, before, DIFFERS), false)
  equal(areDiverged(before, group, DIFFERS), false)
  // Their terms are the same up to 400, but the records there are not.
  equal(areDiverged(group, before, { atEnd: false, atFork: false }), true)
})

test('masters with messages of their own have other logs, and so has a master that a group went on without', () => {
  equal(areDiverged(log(500), log(700), { atEnd: false, atFork: null }), true)
  equal(areDiverged(log(500), log(700, '1@300'), DIFFERS), true)
})

test('a part that was stored without the group must not be cut off, nor take the place of what the group has', () => {
  const alone = log(900, `1@100 3@400 ${ALONE}@600`)
  equal(areDiverged(alone, log(600, '1@100 3@400'), SAME), false)
  equal(areDiverged(alone, log(800, '1@100 3@400'), DIFFERS), true)
  equal(areDiverged(alone, log(800, '1@100 3@400 4@600'), DIFFERS), true)
  // Another group has begun with that part, and only its end differs.
  const after = log(990, `1@100 3@400 ${ALONE}@600 ${ALONE + 1}@900`)
  const other = log(980, `1@100 3@400 ${ALONE}@600 ${ALONE + 2}@900`)
  equal(areDiverged(after, other, DIFFERS), false)
})

test('a part that was stored without the group is refused when no record can prove that both logs have it', () => {
  const alone = log(900, `1@100 3@400 ${ALONE}@600`)
  // The group has gone on without the broker, and has deleted everything up to the end of its log.
  equal(areDiverged(alone, log(5000, '3@400 4@700', 2000), NOTHING), true)
  equal(areDiverged(alone, log(5000, '9@1500', 2000), NOTHING), true)
  // The broker has deleted what the group has.
  const long = log(5000, `3@400 ${ALONE}@600`, 2000)
  equal(areDiverged(long, log(900, '1@100 3@400 4@700'), NOTHING), true)
  // Another broker ran alone, too.
  equal(areDiverged(long, alone, NOTHING), true)
  // These logs only lack what follows, and must be copied anew.
  equal(areDiverged(long, log(600, '1@100 3@400'), NOTHING), false)
  const after = log(990, `1@100 3@400 ${ALONE}@600 ${ALONE + 1}@900`)
  equal(areDiverged(after, log(5000, `${ALONE + 1}@900`, 2000), NOTHING), false)
  equal(areDiverged(log(700, '1@100 3@400'), log(5000, '9@1500', 2000), NOTHING), false)
  // An empty log takes everything.
  equal(areDiverged(log(0), log(5000, `${ALONE + 1}@900`, 2000), NOTHING), false)
})

test('a part that was stored without the group is refused after any number of terms', () => {
  const common = Array.from({ length: 60 }, (_, i) => `${i + 1}@${i * 100}`)
  const alone = log(7000, [...common, `${termAlone(60)}@6000`].join(' '))
  for (const count of [1, 49, 50, 51, 200]) {
    const later = Array.from({ length: count }, (_, i) => `${61 + i}@${6050 + i * 100}`)
    const group = log(6050 + count * 100, [...common, ...later].join(' '))
    equal(areDiverged(alone, group, { atEnd: false, atFork: null }), true, `${count}`)
    equal(areDiverged(group, alone, { atEnd: false, atFork: null }), true, `${count}`)
  }
})

test('the terms of a group that has deleted its first messages do not accuse another log', () => {
  const group = log(900, '7@500', 600)
  equal(group.isWhole, false)
  equal(areDiverged(group, log(700, '1@100 3@200'), DIFFERS), false)
})

test('a log is apart until a group has written behind what was stored without it', () => {
  equal(isApart(log(500)), true)
  equal(isApart(log(0)), false)
  equal(isApart(log(900, `1@100 ${ALONE}@600`)), true)
  equal(isApart(log(900, `1@100 ${ALONE}@600 ${ALONE + 1}@800`)), false)
  equal(isApart(log(900, '1@100')), false)
})

test('a greeting names the last terms, and what must be kept even if its terms are not among them', () => {
  const many = Array.from({ length: 200 }, (_, i) => `${i + 1}@${100 + i}`)
  const { isWhole, kept, terms } = log(900, many.join(' '))
  equal(terms.length, 50)
  equal(isWhole, false)
  equal(kept, 100)
})
