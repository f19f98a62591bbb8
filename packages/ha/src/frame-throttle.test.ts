import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { SimClock } from '@apogee/env/sim'
import { FrameThrottle } from './frame-throttle.ts'

const FRAME = 256 * 1024
const FAR = 1 << 30

/** How many bytes go out in a second, when the log grows by `growth` bytes a millisecond. */
function copiedInASecond(growth: number, gap = FAR): number {
  const pace = new FrameThrottle(new SimClock(), () => {})
  let copied = 0
  // A frame takes half a millisecond by itself.
  for (let nowMs = 0; nowMs < 1000; nowMs += 0.5) {
    nowMs += pace.waitMs(FRAME, { end: FAR + nowMs * growth, gap }, nowMs)
    copied += FRAME
  }
  return copied
}

test('a copy goes as fast as it can while nobody sends, and to a node that is nearly level', () => {
  equal(copiedInASecond(0), 2000 * FRAME)
  equal(copiedInASecond(30_000, 1 << 20), 2000 * FRAME)
})

test('while messages come in a copy is slower, and still faster than the log grows', () => {
  ok(copiedInASecond(1000) < 400 * FRAME)
  for (const growth of [30_000, 100_000]) {
    ok(copiedInASecond(growth) > 1.2 * 1000 * growth, `${growth} bytes a millisecond`)
  }
})

test('the lag shrinks by 32 KiB in a millisecond or a quarter of the growth, and not much faster', () => {
  for (const [growth, surplus] of [
    [20_000, 32_768],
    [200_000, 50_000],
  ] as const) {
    // The first 50 ms are not throttled, because the growth is not known yet.
    const unthrottled = 100 * FRAME
    const perMs = (copiedInASecond(growth) - unthrottled) / 950 - growth
    ok(perMs > surplus && perMs < 1.15 * surplus, `${perMs} at a growth of ${growth}`)
  }
})
