import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { TIMER_DELAYS } from '@apogee/store'
import { TimerProgress } from './timer-progress.ts'

/** The code of a message of the timer queue, see timer-code.ts of the store. */
const codeOf = (dueMs: number, flags = 0): number => (dueMs - 1) * 8 + flags

test('a statement covers what it says, and replaces those that say less', () => {
  const progress = new TimerProgress()
  progress.add({ dueMs: 1000, queueOffset: 10 })
  progress.add({ dueMs: 2000, queueOffset: 20 })
  equal(progress.delivered.length, 1)
  const cases: [number, number, boolean][] = [
    [19, 2000, true],
    [19, 2001, false],
    [20, 1, false],
  ]
  for (const [offset, dueMs, isDone] of cases) equal(progress.covers(offset, dueMs), isDone)
  // The clock was set back: the older statement still holds for the messages of that time.
  progress.add({ dueMs: 500, queueOffset: 30 })
  deepEqual([progress.covers(15, 1900), progress.covers(25, 1900)], [true, false])
  progress.add({ dueMs: 100, queueOffset: 12 })
  equal(progress.delivered.length, 2)
  progress.moveTo(20)
  deepEqual(progress.delivered, [{ dueMs: 500, queueOffset: 30 }])
  equal(progress.covers(19, 99_999), true)
})

test('a queue that ends earlier than before forgets nothing that will be stored there', () => {
  const progress = new TimerProgress()
  progress.moveTo(40)
  progress.add({ dueMs: 1000, queueOffset: 50 })
  progress.truncateTo(45)
  deepEqual([progress.covers(44, 900), progress.covers(45, 900)], [true, false])
  progress.truncateTo(30)
  equal(progress.covers(30, 0), false)
})

test('a clock that is set moves delays, but no times of delivery', () => {
  const progress = new TimerProgress()
  progress.add({ dueMs: 5_000_000_000_000, queueOffset: 5 })
  progress.clockSet(-60_000, 10)
  const dueMs = 5_000_000_100_002
  equal(progress.dueOf(9, codeOf(dueMs)), dueMs)
  equal(progress.dueOf(9, codeOf(dueMs, TIMER_DELAYS)), dueMs - 60_000)
  equal(progress.dueOf(10, codeOf(dueMs, TIMER_DELAYS)), dueMs)
  equal(progress.covers(4, 4_999_999_940_001), false)
})

test('the text of a progress is read back, and nonsense in it is left out', () => {
  const progress = new TimerProgress()
  progress.moveTo(3)
  progress.add({ dueMs: 7, queueOffset: 9 })
  progress.clockSet(1000, 8)
  const again = new TimerProgress()
  again.load(progress.text)
  equal(again.text, progress.text)
  again.load('{"from":"x","delivered":[null,{"dueMs":1.5,"queueOffset":2}],"clockSets":7}')
  equal(again.text, new TimerProgress().text)
})
