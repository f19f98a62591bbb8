import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { bugIn } from './run.ts'

test('a logged programming error is a violation, and a logged disk error is not', () => {
  const overflow = new RangeError('Maximum call stack size exceeded')
  equal(
    bugIn({ event: 'task_failed', err: overflow }),
    'bug: task_failed was logged with RangeError: Maximum call stack size exceeded',
  )
  equal(bugIn({ event: 'flush_failed', err: new Error('ENOSPC') }), null)
})
