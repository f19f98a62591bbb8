import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { Progress } from './progress.ts'

test('a node that was set back gets the log again, although a late answer has confirmed more', () => {
  const progress = new Progress(900, 0)
  progress.handleAccepted(0, 800)
  progress.handleDisconnect()
  progress.handleAccepted(800, 900)

  progress.sent(0, 1)
  progress.handleRejected(900, 100)

  equal(progress.match, 0)
  equal(progress.next, 100)
})
