import { equal, fail, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { mockClock } from './mock-clock.ts'
import { until } from './until.ts'

test('until polls at the given interval and returns the elapsed time', async (t) => {
  const advance = mockClock(t)
  const waiting = until('ready', 100, async () => Date.now() >= 25, { pollMs: 10 })
  await advance(30)
  equal(await waiting, 30)
})

test('until retries errors, and reports the last error and the state on timeout', async (t) => {
  const advance = mockClock(t)
  const waiting = until('ready', 150, () => fail(`down at ${Date.now()}`), {
    state: () => '0 of 3',
  })
  const message = 'ready: not in 150 ms (down at 200); 0 of 3'
  await Promise.all([rejects(waiting, { message }), advance(200)])
})

test('until rejects with the first error when failFast is set', async () => {
  await rejects(
    until('ready', 100, () => fail('down'), { failFast: true }),
    { message: 'down' },
  )
})
