import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { HeldProgress } from './held-progress.ts'

/** Offers progress by its log end; `log` moves the slave's log. */
function setUp(): { taken: number[]; offer: (logEnd: number) => void; log: (end: number) => void } {
  let end = 0
  const taken: number[] = []
  const held = new HeldProgress(() => end)
  return {
    taken,
    offer: (logEnd) => held.offer({ logEnd, apply: () => taken.push(logEnd) }),
    log: (to) => {
      end = to
      held.applyCaughtUp()
    },
  }
}

test('progress is taken over when the log has come as far as the master had', () => {
  const { log, offer, taken } = setUp()
  log(10)
  offer(10)
  offer(20)
  deepEqual(taken, [10])
  log(19)
  deepEqual(taken, [10])
  log(20)
  deepEqual(taken, [10, 20])
})

test('a log that is always behind gets on: the oldest progress waits, and the newest', () => {
  const { log, offer, taken } = setUp()
  for (const logEnd of [10, 20, 30, 40]) offer(logEnd)
  log(15)
  deepEqual(taken, [10])
  offer(50)
  log(60)
  deepEqual(taken, [10, 40, 50])
})

test('progress of a log that its master has lost does not keep back what comes after', () => {
  const { log, offer, taken } = setUp()
  offer(100)
  offer(120)
  offer(50)
  log(50)
  deepEqual(taken, [50])
})
