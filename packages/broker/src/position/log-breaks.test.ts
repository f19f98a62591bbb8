import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { LogBreaks } from './log-breaks.ts'

test('the position of the first loss is kept however many losses follow', () => {
  const breaks = new LogBreaks()
  breaks.addFork(100, 1)
  for (let count = 2; count <= 40; count++) breaks.addLoss(100 * count, count)
  equal(breaks.all.length, 16)
  deepEqual(breaks.all[0], { id: 25, position: 100, atMs: 25, kind: 'loss', isFork: true })
})
