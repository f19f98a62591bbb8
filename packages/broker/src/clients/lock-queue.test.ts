import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import type { Clock } from '@apogee/env'
import { encodeBody, LockBatchRequestBody } from '@apogee/protocol'
import { lockQueueHandlers } from './lock-queue.ts'
import { RebalanceLockManager } from './rebalance-lock-manager.ts'

const clock = { monotonicMs: () => 0 } as unknown as Clock
const mqSet = [{ topic: 'orders', brokerName: 'broker-a', queueId: 0 }]
const body = encodeBody(LockBatchRequestBody, {
  consumerGroup: 'g',
  clientId: 'a',
  onlyThisBroker: false,
  mqSet,
})

for (const [name, unlock, isKept] of [
  ['a one-way unlock that the lock request has overtaken', { opaque: 6, oneway: true }, true],
  ['a later one-way unlock', { opaque: 8, oneway: true }, false],
  ['an unlock that awaits its response', { opaque: 6, oneway: false }, false],
  ['an unlock on a new connection', { opaque: 6, oneway: true, port: 2 }, false],
] as const) {
  test(`${name} ${isKept ? 'keeps' : 'frees'} the lock`, () => {
    const locks = new RebalanceLockManager({}, { clock })
    const requests = [{ opaque: 7, oneway: false }, unlock]
    for (const [index, handler] of lockQueueHandlers({ locks }).entries()) {
      const request = { port: 1, ...requests[index] }
      const connection = { remoteAddress: `10.0.0.2:${request.port}` }
      const { handle } = handler as unknown as { handle: (request: object) => void }
      handle({ ...request, body, connection })
    }
    equal(locks.size, isKept ? 1 : 0)
  })
}
