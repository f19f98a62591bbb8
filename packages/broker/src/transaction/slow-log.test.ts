import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode, SystemTopic } from '@apogee/protocol'
import { type TransactionScene, transactionScene } from '../testing/transactions.ts'

const SEED = 540

async function slowScene(): Promise<TransactionScene & { stallNextWrite: () => void }> {
  const scene = await transactionScene(SEED, {
    flushDiskType: 'SYNC_FLUSH',
    syncFlushTimeout: 2000,
    transactionCheckMax: 1,
  })
  return {
    ...scene,
    stallNextWrite: () => {
      scene.world.host.disk.faults.failWhen(
        ({ kind, path }) => kind === 'write' && path.includes('/commitlog/'),
        { stallMs: 4000 },
        1,
      )
    },
  }
}

test('a message whose commit a slow disk takes late comes once', async () => {
  const { producer, stallNextWrite, texts, world } = await slowScene()
  const prepared = await producer.prepared('pay', 'one')
  stallNextWrite()
  equal((await producer.end(prepared, 'commit')).code, ResponseCode.SUCCESS)
  await world.pass(90_000)
  deepEqual(await texts('pay'), ['one'])
  deepEqual(producer.checks, [])
  await world.stop()
})

test('a message that is given up while the disk is slow is given up once', async () => {
  const { producer, stallNextWrite, texts, world } = await slowScene()
  await producer.prepared('pay', 'one')
  while (producer.checks.length === 0) await world.pass(1000)
  stallNextWrite()
  await world.pass(120_000)
  deepEqual(await texts(SystemTopic.TRANS_CHECK_MAX_TIME), ['one'])
  await world.stop()
})

test('a transaction is still checked after the sync of its copy has stalled for several rounds', async () => {
  const { producer, world } = await transactionScene(SEED, {
    flushDiskType: 'SYNC_FLUSH',
    syncFlushTimeout: 2000,
    transactionCheckInterval: 1000,
    transactionTimeOut: 1000,
  })
  // This transaction keeps the rounds running.
  await producer.prepared('pay', 'immune', [['CHECK_IMMUNITY_TIME_IN_SECONDS', '3600']])
  await producer.prepared('pay', 'one')
  world.host.disk.faults.failWhen(
    ({ kind, path }) => kind === 'sync' && path.includes('/commitlog/'),
    { stallMs: 10_000 },
    1,
  )
  await world.pass(10_000)
  equal(producer.checks.length, 1)
  await world.pass(10_000)
  ok(producer.checks.length > 1, 'the broker has forgotten the transaction')
  await world.stop()
})
