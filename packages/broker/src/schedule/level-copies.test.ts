import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { RecordDraft } from '@apogee/store'
import { LevelCopies } from './level-copies.ts'

function appendTo(copies: LevelCopies, count: number): void {
  const draft = new RecordDraft()
  for (let i = 0; i < count; i++) {
    draft.physicalOffset = copies.next * 100
    draft.size = 90
    draft.storeTimestamp = copies.next
    copies.appended(draft)
  }
}

test('hundreds of copies in flight are told apart, and progress is in order', () => {
  const copies = new LevelCopies(50)
  appendTo(copies, 300)
  equal(copies.count, 300)
  for (let offset = 349; offset > 50; offset--) equal(copies.stored(offset), false)
  copies.markLate(50)
  deepEqual(copies.firstCopy, { physicalOffset: 5000, size: 90, storeTimestamp: 50 })
  equal(copies.isFirstLate, true)
  equal(copies.stored(50), true)
  deepEqual([copies.first, copies.isFirstLate], [350, false])
})

test('answers for copies that do not count any more change nothing', () => {
  const copies = new LevelCopies(0)
  appendTo(copies, 5)
  copies.stored(0)
  copies.truncateFrom(2)
  equal(copies.stored(3), false)
  copies.markLate(4)
  equal(copies.next, 2)
  equal(copies.stored(1), true)
  deepEqual([copies.first, copies.next], [2, 2])
})

test('messages that retention has deleted do not hold up those behind them', () => {
  const copies = new LevelCopies(0)
  appendTo(copies, 3)
  copies.skipNext()
  appendTo(copies, 1)
  copies.moveTo(3)
  deepEqual([copies.first, copies.next], [4, 5])
  copies.moveTo(9)
  deepEqual([copies.first, copies.next], [9, 9])
  copies.moveTo(7)
  deepEqual([copies.first, copies.next], [7, 7])
})
