import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { TailSearch } from './tail-search.ts'

test('a master waits for all slaves that followed it, and for nobody else', () => {
  const search = new TailSearch({ known: [1, 3], needed: 1 })
  search.compared(1, 'held')
  equal(search.isDone, false)
  search.compared(3, 'failed')
  deepEqual(search.missing, [3])
  search.compared(3, 'differs')
  equal(search.isDone, true)
  deepEqual(search.answered, [1, 3])
})

test('without slaves nothing is waited for', () => {
  equal(new TailSearch({ known: [], needed: 0 }).isDone, true)
  equal(new TailSearch({ known: [], needed: 1 }).isDone, true)
})

test('a store that never noted its slaves waits for as many as an acknowledgement needs', () => {
  const search = new TailSearch({ known: null, needed: 1 })
  equal(search.isDone, false)
  search.compared(7, 'held')
  equal(search.isDone, true)
})

test('the slave with the longest log is first, as long as the master is patient', () => {
  const search = new TailSearch({
    known: [],
    needed: 0,
    ahead: new Map([
      [1, 100],
      [2, 300],
    ]),
  })
  deepEqual([search.mayAnswer(1, 100, true), search.mayAnswer(1, 100, false)], [false, true])
  equal(search.mayAnswer(2, 300, true), true)
  search.compared(2, 'held')
  deepEqual([search.mayAnswer(1, 100, true), search.awaitsLonger], [true, true])
  search.compared(1, 'differs')
  equal(search.isDone, true)
})

test('no slave but the one that an operator has chosen may answer', () => {
  const search = new TailSearch({ known: [2], needed: 0, only: 2 })
  deepEqual([search.mayAnswer(1, 900, false), search.mayAnswer(2, 100, true)], [false, true])
})

test('a slave beyond a gap is asked again when another slave has extended the log', () => {
  for (const [end, missing] of [
    [2000, []],
    [7000, [2]],
    [8000, []],
  ] as const) {
    const search = new TailSearch({ known: [1, 2], needed: 1 })
    search.foundGap(2, 2000, 8000)
    search.compared(2, 'differs')
    search.reached(end)
    search.compared(1, 'held')
    deepEqual(search.missing, missing)
  }
})
