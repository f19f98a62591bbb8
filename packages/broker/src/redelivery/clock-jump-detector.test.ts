import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import type { Clock } from '@apogee/env'
import { ClockJumpDetector } from './clock-jump-detector.ts'

test('a record that was on its way while the clock was set twice is older than both changes', () => {
  let wallMs = 1_000_000
  const clockJumps = new ClockJumpDetector({ wallMs: () => wallMs, monotonicMs: () => 0 } as Clock)
  const stored = [wallMs]
  for (const byMs of [500_000, 60_000]) {
    wallMs += byMs
    clockJumps.detectJump()
    stored.push(wallMs)
  }
  deepEqual(
    stored.map((storedMs) => clockJumps.changesSince(storedMs)),
    [2, 1, 0],
  )
})

test('a new record is not older than two changes of the clock that cancel each other', () => {
  let wallMs = 1_000_000
  const clockJumps = new ClockJumpDetector({ wallMs: () => wallMs, monotonicMs: () => 0 } as Clock)
  for (const byMs of [60_001, -60_000]) {
    wallMs += byMs
    clockJumps.detectJump()
  }
  deepEqual(clockJumps.changesSince(wallMs - 3), 0)
})
