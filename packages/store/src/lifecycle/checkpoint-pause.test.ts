import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import type { DiskCall } from '@apogee/env/sim'
import { ApogeeCheckpoint } from '../checkpoint/apogee-checkpoint.ts'
import { Checkpoint } from '../checkpoint/checkpoint.ts'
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
  const many = await syncsWith(300)
  ok(many >= 2 * 300 && many <= 4 * 300, `${many} syncs of 300 queues`)
})

test('a fixed checkpoint interval also applies to many queues', async () => {
  const syncs = await syncsWith(300, false)
  ok(syncs > 4 * 300, `${syncs} syncs of 300 queues`)
})

test('at a low rate, every tenth checkpoint syncs the queues, unless the interval is fixed', async () => {
  equal(await syncsWith(1), SECONDS)
  ok((await syncsWith(1, false)) >= 5 * SECONDS)
})

test('every checkpoint syncs the log, and the queues follow when the traffic pauses', async () => {
  const it = openNew(1, { commitLogFileSize: 1 << 20 })
  const saved = () => {
    const { root } = it.store.options
    const checkpoint = new Checkpoint(`${root}/checkpoint`, it.world.disk)
    checkpoint.load()
    return new ApogeeCheckpoint(`${root}/apogee.checkpoint`, it.world.disk).load(checkpoint)!
  }
  await it.runFor(500)
  for (let second = 0; second < 5; second++) {
    it.send({})
    await it.runFor(1000)
    equal(saved().flushedThrough, it.store.maxPhysicalOffset)
  }
  ok(saved().dispatchedThrough < it.store.maxPhysicalOffset)
  await it.runFor(1000)
  equal(saved().dispatchedThrough, it.store.maxPhysicalOffset)
})
