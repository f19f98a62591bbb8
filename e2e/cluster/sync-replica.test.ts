// Tests a master of the role SYNC_MASTER with its slave. After SEND_OK, a message is still there when the master is
// killed. When the master cannot guarantee that, it gives other answers.

import { deepEqual, equal } from 'node:assert/strict'
import { afterEach, describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { assertBound, randomSeed, runCount } from '@apogee/base/testing'
import { Cluster } from '../harness/cluster.ts'
import { haStatus } from '../harness/ha-status.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { History } from '../kill/history.ts'
import { Load, queues, readAll, topic } from '../kill/load.ts'
import { assertSameLogs } from './compare-logs.ts'
import { sendOnce } from './one-send.ts'

const SEED = randomSeed()
const KILLS = runCount({ quick: 3 })
const OK = 0
const SYSTEM_ERROR = 1
const SLAVE_NOT_AVAILABLE = 11
const FLUSH_SLAVE_TIMEOUT = 12
/** The master is killed after this many SEND_OK. This is a number and not a time, because machines differ in speed. */
const ENOUGH = 200
/**
 * No answer in these tests may take this long. An answer that comes within a third of this time has not waited for the
 * slave.
 */
const FOREVER_MS = 30_000

let cluster: Cluster

async function start(conf: Record<string, string | number | boolean>): Promise<void> {
  const dir = temporaryFolder('sync-replica')
  cluster = await Cluster.start({ dir, topology: 'sync-replica', conf })
  await cluster.createTopic(topic, queues)
  await cluster.waitUntilInSync()
}

/**
 * Kills the master under full load, and checks the messages on the slave alone. Then the master returns, and the next
 * round begins.
 */
async function kills(flushDiskType: string, t: TestContext): Promise<void> {
  await start({ flushDiskType, slaveTimeout: FOREVER_MS, syncFlushTimeout: FOREVER_MS })
  const { master, slave } = cluster
  const random = new Prng(SEED)
  const history = new History()
  const positions = new Map<number, number>()
  let nextId = 0
  for (let round = 0; round < KILLS; round++) {
    const load = new Load(history, random, nextId, positions)
    await load.start(master.address)
    await load.waitForMore(ENOUGH)
    await sleep(random.below(1200))
    await master.kill()
    await load.stop()
    nextId = load.nextId
    const { acknowledged, consumed, refused } = load.counts
    equal(refused, 0, JSON.stringify([...load.refusals]))
    const shown = await readAll(slave.address)
    t.diagnostic(
      `round ${round}: ${acknowledged} SEND_OK, ${consumed} consumed, ${shown.length} on the slave`,
    )
    deepEqual(history.judge(shown), [], `seed ${SEED}`)
    await master.start()
    await cluster.waitUntilInSync()
  }
  deepEqual(history.judge(await readAll(master.address)), [], `seed ${SEED}`)
  t.diagnostic(`${assertSameLogs(master.storeDir, slave.storeDir)} equal bytes in both logs`)
}

async function timed(work: () => Promise<number>): Promise<{ code: number; tookMs: number }> {
  const began = performance.now()
  const code = await work()
  return { code, tookMs: performance.now() - began }
}

describe(`synchronous double write, seed ${SEED}`, () => {
  afterEach(() => cluster?.kill())

  for (const flushDiskType of ['ASYNC_FLUSH', 'SYNC_FLUSH']) {
    test(`${flushDiskType}: after ${KILLS} kills of the master all that was SEND_OK is on the slave, in its place`, (t) =>
      kills(flushDiskType, t))
  }

  test('without a slave the answer is SLAVE_NOT_AVAILABLE, at once; with it SEND_OK again', async () => {
    await start({ slaveTimeout: FOREVER_MS })
    const { master, slave } = cluster
    const send = (): Promise<number> => sendOnce(master.address, topic)
    equal(await send(), OK)
    await slave.kill()
    const { code, tookMs } = await timed(send)
    equal(code, SLAVE_NOT_AVAILABLE)
    assertBound(tookMs < FOREVER_MS / 3, `${tookMs} ms`)
    await slave.start()
    await cluster.waitUntilInSync()
    equal(await send(), OK)
    await slave.stop()
    equal(await send(), SLAVE_NOT_AVAILABLE)
  })

  test('a slave that hangs: FLUSH_SLAVE_TIMEOUT, then SLAVE_NOT_AVAILABLE at once, SEND_OK when it is back', async () => {
    await start({ slaveTimeout: 1000 })
    const { master, slave } = cluster
    const send = (): Promise<number> => sendOnce(master.address, topic)
    slave.suspend()
    equal(await send(), FLUSH_SLAVE_TIMEOUT)
    equal(await send(), SLAVE_NOT_AVAILABLE)
    slave.resume()
    await cluster.waitUntilInSync()
    equal(await send(), OK)
  })

  test('WAIT=false does not wait for a slave that hangs', async () => {
    await start({ slaveTimeout: FOREVER_MS, haHousekeepingInterval: FOREVER_MS })
    const { master, slave } = cluster
    slave.suspend()
    const { code, tookMs } = await timed(() => sendOnce(master.address, topic, false))
    slave.resume()
    equal(code, OK)
    assertBound(tookMs < FOREVER_MS / 3, `${tookMs} ms`)
  })

  test('minInSyncReplicas refuses before anything is stored', async () => {
    await start({ minInSyncReplicas: 2 })
    const { master, slave } = cluster
    equal(await sendOnce(master.address, topic), OK)
    await slave.kill()
    await until('the master misses its slave', FOREVER_MS, async () => {
      return (await haStatus(master.address)).inSyncSlaveNums === 0
    })
    const before = (await readAll(master.address)).length
    equal(await sendOnce(master.address, topic), SYSTEM_ERROR)
    equal((await readAll(master.address)).length, before)
  })

  test('inSyncReplicas=1 waits for nobody, as the original without saying so', async () => {
    await start({ inSyncReplicas: 1, slaveTimeout: FOREVER_MS })
    const { master, slave } = cluster
    slave.suspend()
    const code = await sendOnce(master.address, topic)
    slave.resume()
    equal(code, OK)
  })
})
