import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { Progress } from './progress.ts'

test('a node that was set back gets the log again, although a late answer has confirmed more', () => {
  const progress = new Progress(900, 0)
  progress.accepted(0, 800)
  progress.lost()
  progress.accepted(800, 900)

  progress.sent(0, 1)
  progress.refused(900, 100)

  equal(progress.match, 0)
  equal(progress.next, 100)
})
