import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ManualClock } from '@apogee/env/testing'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import type { Answer, AnyTypedHandler, Request } from '@apogee/remoting'
import { lockQueueHandlers } from './lock-queue.ts'
import { type LockLog, RebalanceLockManager } from './rebalance-lock-manager.ts'

/** The log of a Raft group that commits nothing by itself. */
class SlowLog implements LockLog {
  reason: string | null = null
  isFull = false
  end = 0
  committed = 0
  readonly waiting: ((isCommitted: boolean) => void)[] = []

  refusal(): string | null {
    return this.reason
  }

  write(): number {
    return this.isFull ? -1 : ++this.end
  }

  isCommitted(end: number): boolean {
    return end <= this.committed
  }

  whenCommitted(_end: number, done: (isCommitted: boolean) => void): void {
    this.waiting.push(done)
  }

  settle(isCommitted: boolean): void {
    if (isCommitted) this.committed = this.end
    for (const done of this.waiting.splice(0)) done(isCommitted)
  }
}

function bench(): { log: SlowLog; lock: (clientId: string) => Answer | Promise<Answer> } {
  const log = new SlowLog()
  const locks = new RebalanceLockManager({}, { clock: new ManualClock() })
  locks.lead(new Map([['g', new Map([['orders@broker-a@1', 'old']])]]), log)
  const handler = lockQueueHandlers({ locks }).find(
    ({ code }) => code === RequestCode.LOCK_BATCH_MQ,
  ) as AnyTypedHandler
  const lock = (clientId: string): Answer | Promise<Answer> => {
    const mqSet = [0, 1].map((queueId) => ({ topic: 'orders', brokerName: 'broker-a', queueId }))
    const body = Buffer.from(JSON.stringify({ consumerGroup: 'g', clientId, mqSet }))
    return handler.handle({ body } as Request<unknown>) as Answer | Promise<Answer>
  }
  return { log, lock }
}

function queuesOf({ body }: Answer): number[] {
  const { lockOKMQSet } = JSON.parse(String(body)) as { lockOKMQSet: { queueId: number }[] }
  return lockOKMQSet.map(({ queueId }) => queueId)
}

test('in a Raft group, a new owner is told when the group knows, and a renewal is answered at once', async () => {
  const { lock, log } = bench()
  const first = lock('a')
  ok(first instanceof Promise)
  // The same client asks again before the group has committed its lock.
  const second = lock('a')
  ok(second instanceof Promise)
  log.settle(true)
  deepEqual([queuesOf(await first), queuesOf(await second)], [[0], [0]])
  const renewal = lock('a')
  ok(!(renewal instanceof Promise))
  deepEqual(queuesOf(renewal), [0])
  equal(log.end, 1)
})

test('in a Raft group, a lock that the next master may not know is not given', async () => {
  const { lock, log } = bench()
  log.isFull = true
  deepEqual(queuesOf(await lock('a')), [])
  log.isFull = false
  const lost = lock('b')
  log.settle(false)
  equal((await lost).code, ResponseCode.SERVICE_NOT_AVAILABLE)
  log.settle(true)
  log.reason = 'no majority of the group answers'
  const refused = await lock('b')
  equal(refused.code, ResponseCode.SERVICE_NOT_AVAILABLE)
  equal(refused.remark, log.reason)
})
