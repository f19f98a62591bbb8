import { deepEqual, equal, fail, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { mockClock } from './mock-clock.ts'
import { requireSendOk, Traffic } from './traffic.ts'

test('Traffic records acknowledgements, failures, latencies and the longest gap', async (t) => {
  const advance = mockClock(t)
  const send = async (id: number): Promise<number> => {
    await sleep(2)
    return requireSendOk({ id, status: id === 1 ? 'FLUSH_DISK_TIMEOUT' : 'SEND_OK' }).id
  }
  const traffic = new Traffic<number>().start(send, { pauseMs: 3, failurePauseMs: 10 })
  await advance(24)
  deepEqual(traffic.acknowledged, [0, 2, 3])
  deepEqual(traffic.failures, [
    { id: 1, reason: 'Error: status FLUSH_DISK_TIMEOUT', at: new Date(7) },
  ])
  deepEqual(traffic.latenciesMs, [2, 2, 2, 2])
  equal(traffic.longestGapMs, 17)
})

test('stop waits for the sends in flight and begins no more', async (t) => {
  const advance = mockClock(t)
  const traffic = new Traffic<number>().start((id) => sleep(5, id), { inFlight: 3 })
  const atStop = traffic.stop().then(() => traffic.acknowledged.toSorted((a, b) => a - b))
  await advance(20)
  deepEqual(await atStop, [0, 1, 2])
  equal(traffic.attempts, 3)
})

test('waitForAcknowledged counts only new acknowledgements', async (t) => {
  const advance = mockClock(t)
  const traffic = new Traffic().start(async () => {}, { pauseMs: 10 })
  await advance(35)
  const waiting = traffic.waitForAcknowledged(2, 100)
  await advance(20)
  equal(await waiting, 20)
})

test('a closed client ends its loop, and the timeout error lists the failures', async (t) => {
  const advance = mockClock(t)
  const traffic = new Traffic()
  traffic.start(() => fail(new Error('busy')), { isClosed: () => traffic.attempts === 3 })
  const message = '2 sends: not in 15 ms; 0 acknowledged, 3 x Error: busy'
  await Promise.all([rejects(traffic.waitForAcknowledged(2, 15), { message }), advance(20)])
})
