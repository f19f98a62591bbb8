import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import type { DiskCall } from '@apogee/env/sim'
import { openNew } from '../testing/store-fixture.ts'

const SECONDS = 3

/** Returns the number of queue file syncs while every queue gets ten messages a second. */
async function syncsWith(queues: number, scalesCheckpointInterval = true): Promise<number> {
  const it = openNew(1, {
    checkpointIntervalMs: 100,
    scalesCheckpointInterval,
    commitLogFileSize: 1 << 20,
    indexEnabled: false,
  })
  let syncs = 0
  const count = ({ kind, path }: DiskCall): boolean => {
    if (kind === 'sync' && path.includes('/consumequeue/')) syncs++
    return false
  }
  it.world.disk.faults.failWhen(count, { code: 'EIO' })
  for (let round = 0; round < SECONDS * 10; round++) {
    for (let queueId = 0; queueId < queues; queueId++) it.send({ queueId })
    await it.runFor(100)
  }
  equal(it.store.maxOffset('T', queues - 1), SECONDS * 10)
  return syncs
}

test('checkpoints become less frequent as more queues are written', async () => {
  const [few, many] = [await syncsWith(1), await syncsWith(300)]
  ok(few >= 5 * SECONDS, `${few} syncs of one queue`)
  ok(many >= 2 * 300 && many <= 4 * 300, `${many} syncs of 300 queues`)
})

test('a fixed checkpoint interval also applies to many queues', async () => {
  const syncs = await syncsWith(300, false)
  ok(syncs > 4 * 300, `${syncs} syncs of 300 queues`)
})
