import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { makeWorld } from '../testing/store-fixture.ts'
import { FullDevice } from './full-device.ts'

test('when the quota is exhausted, writes are retried with backoff, and resume when it is raised', () => {
  const { clock, disk } = makeWorld(1)
  let isUsedUp = true
  let attempts = 0
  const device: FullDevice = new FullDevice({
    clock,
    disk,
    folder: () => '/',
    resumeBytes: 1,
    ended: () => false,
    busy: () => false,
    syncAgain: () => {},
    told: (isFull) => {
      if (isFull || !isUsedUp) return
      attempts++
      clock.soon(() => device.becomeFull())
    },
  })
  device.becomeFull()
  clock.runUntil(() => false, 60_000)
  ok(attempts > 10 && attempts < 30, `${attempts} attempts`)
  isUsedUp = false
  clock.runUntil(() => false, 3100)
  equal(device.isFull, false)
})
