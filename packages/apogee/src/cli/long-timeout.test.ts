import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { longTimeout } from './long-timeout.ts'

test('a timeout above 2^32 ms fires on time, and can be cancelled until then', (t) => {
  const { timers } = t.mock
  timers.enable({ apis: ['setTimeout'] })
  const fired: string[] = []
  longTimeout(() => fired.push('kept'), 2 ** 32 + 1)
  const cancelled = longTimeout(() => fired.push('cancelled'), 2 ** 32 + 1)
  for (const ms of [2 ** 31 - 1, 2 ** 31 - 1, 2]) timers.tick(ms)
  deepEqual([...fired], [])
  cancelled.cancel()
  timers.tick(1)
  deepEqual(fired, ['kept'])
})
