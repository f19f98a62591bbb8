import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { testSeed } from '@apogee/base/testing'
import { BATCH_MESSAGES_MAX, splitBatch } from './batch-split.ts'
import { avoidMsOf, FaultStrategy } from './broker-health.ts'
import {
  attemptTimeoutMs,
  isRetriedRefusal,
  pauseBeforeAttempt,
  sendStatusOf,
} from './send-retry.ts'

const SEED = testSeed(77)

test('a batch is cut where the next message would not fit, and none is lost or turned', () => {
  deepEqual(splitBatch([], 10), [])
  deepEqual(splitBatch([4, 4, 4], 8), [
    [0, 2],
    [2, 3],
  ])
  deepEqual(splitBatch([20, 1, 20], 10), [
    [0, 1],
    [1, 2],
    [2, 3],
  ])
  const many = new Array<number>(BATCH_MESSAGES_MAX + 1).fill(1)
  deepEqual(splitBatch(many, 1_000_000), [
    [0, BATCH_MESSAGES_MAX],
    [BATCH_MESSAGES_MAX, BATCH_MESSAGES_MAX + 1],
  ])
})

test('property: frames follow each other without a gap, and one of several messages fits', () => {
  const prng = new Prng(SEED)
  for (let round = 0; round < 1_000; round++) {
    const sizes = Array.from({ length: prng.below(30) }, () => prng.below(60))
    const maxBytes = 1 + prng.below(100)
    const frames = splitBatch(sizes, maxBytes)
    let next = 0
    for (const [from, to] of frames) {
      equal(from, next, `seed ${SEED}`)
      ok(to > from, `seed ${SEED}`)
      const bytes = sizes.slice(from, to).reduce((sum, size) => sum + size, 0)
      ok(to === from + 1 || bytes <= maxBytes, `seed ${SEED}`)
      next = to
    }
    equal(next, sizes.length, `seed ${SEED}`)
  }
})

test('latencies keep others away for the times of the table', () => {
  const table = [
    [49, 0],
    [100, 0],
    [549, 0],
    [550, 2_000],
    [1_800, 5_000],
    [3_000, 6_000],
    [5_000, 10_000],
    [15_000, 30_000],
    [60_000, 30_000],
  ]
  for (const [latencyMs, forMs] of table) equal(avoidMsOf(latencyMs!), forMs)
})

test('a broker is avoided until its time is over or it has answered fast', () => {
  const faults = new FaultStrategy()
  equal(faults.sent('a', 600, false, 1_000), 2_000)
  ok(faults.isAvoided('a', 2_999))
  ok(!faults.isAvoided('a', 3_000))
  equal(faults.sent('b', 1, true, 1_000), 10_000)
  ok(faults.isAvoided('b', 10_999))
  faults.sent('b', 1, false, 2_000)
  ok(!faults.isAvoided('b', 2_000))
})

test('exactly the codes of the table are tried again, and four mean stored', () => {
  const all = Array.from({ length: 2_100 }, (_, code) => code)
  const retried = all.filter((code) => isRetriedRefusal(code, 'sending message is forbidden'))
  deepEqual(retried, [1, 2, 14, 16, 17, 204, 205, 1500])
  deepEqual(
    all.filter((code) => sendStatusOf(code) !== null),
    [0, 10, 11, 12],
  )
})

test('a wrong key is no reason to try again, a broker without write permission is', () => {
  const refusals: [code: number, remark: string | null, isRetried: boolean][] = [
    [16, 'check signature failed.', false],
    [16, 'User:a has no permission to access Topic:T from 10.0.0.1, no matched policies', false],
    [16, null, false],
    [16, 'the broker[10.0.0.1] sending message is forbidden', true],
    [16, 'the topic[T] sending message is forbidden', true],
    [1, 'org.apache.rocketmq.acl.common.AclException: Check signature failed for a', false],
    [1, 'store putMessage return null', true],
    [1, null, true],
  ]
  for (const [code, remark, isRetried] of refusals) {
    equal(isRetriedRefusal(code, remark), isRetried, `${code} ${remark}`)
  }
})

test('attempts end with the retries or the deadline, and wait only where the last one failed', () => {
  equal(pauseBeforeAttempt(1, 2, true, 3_000), 0)
  equal(pauseBeforeAttempt(3, 2, true, 3_000), null)
  equal(pauseBeforeAttempt(1, 2, true, 0), null)
  equal(pauseBeforeAttempt(1, 2, false, 3_000), 100)
  equal(pauseBeforeAttempt(2, 2, false, 3_000), 400)
  equal(pauseBeforeAttempt(2, 2, false, 400), null)
  equal(pauseBeforeAttempt(9, 20, false, 3_000), 2_000)
})

test('an attempt leaves time for one at another broker, and the last one takes all that is left', () => {
  equal(attemptTimeoutMs(0, 2, true, 3_000), 1_500)
  equal(attemptTimeoutMs(1, 2, true, 1_500), 750)
  equal(attemptTimeoutMs(2, 2, true, 750), 750)
  equal(attemptTimeoutMs(0, 0, true, 3_000), 3_000)
  equal(attemptTimeoutMs(0, 2, false, 3_000), 3_000)
  equal(attemptTimeoutMs(0, 2, true, 300), 200)
  equal(attemptTimeoutMs(0, 2, true, 150), 150)
})
