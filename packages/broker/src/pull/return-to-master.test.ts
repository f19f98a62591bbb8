import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { ReturnToMaster } from './return-to-master.ts'

test('a reader whose offset was set forward or back is called once for it', () => {
  const returnToMaster = new ReturnToMaster()
  const script: [committed: number, offset: number, isCalled: boolean][] = [
    [-1, 5, false],
    [10, 40, false],
    [30, 60, false],
    [500, 70, true],
    [500, 80, false],
    [500, 500, false],
    [510, 540, false],
    [20, 550, true],
    [20, 560, false],
    [600, 560, true],
  ]
  const seen = script.map(([committed, offset]) => [
    committed,
    offset,
    returnToMaster.decide('g', 'orders', 0, committed, offset),
  ])
  deepEqual(seen, script)
  deepEqual(returnToMaster.decide('g', 'orders', 1, 7, 8), false)
})

test('the lower offset of a recreated topic is not taken for a reset', () => {
  const returnToMaster = new ReturnToMaster()
  const topics = ['recreated', 'reset']
  for (const topic of topics) returnToMaster.decide('g', topic, 0, 10, 10)
  returnToMaster.forget('recreated', null)
  deepEqual(
    topics.map((topic) => returnToMaster.decide('g', topic, 0, 1, 1)),
    [false, true],
  )
})
