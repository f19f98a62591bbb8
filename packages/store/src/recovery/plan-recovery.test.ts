import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { planRecovery } from './plan-recovery.ts'

const FILES = { minOffset: 1000, endOffset: 4000, fileStarts: () => [1000, 2000, 3000] }

/** Returns `from`, `whole` and `durableThrough`. */
function planFor(dispatchedThrough: number, flushedThrough: number, hasQueues = true): unknown[] {
  const { durableThrough, from, whole } = planRecovery(FILES, {
    sidecar: { dispatchedThrough, flushedThrough },
    physicMsgTimestamp: 0,
    logicsMsgTimestamp: 0,
    hasQueues,
    crashed: true,
    firstStoreTime: () => -1,
  })
  return [from, whole, durableThrough]
}

test('recovery begins where the queues end', () => {
  deepEqual(planFor(2500, 3500), [2500, false, 3500])
  deepEqual(planFor(500, 3500), [1000, true, 3500])
  deepEqual(planFor(2500, 3500, false), [1000, true, 3500])
})

test('queues that are ahead of the synced log are not trusted', () => {
  deepEqual(planFor(3500, 2500), [2500, false, 2500])
  deepEqual(planFor(4500, 4500), [4000, false, 4000])
  deepEqual(planFor(3500, 500), [1000, true, 1000])
})
