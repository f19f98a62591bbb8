import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import type { Logger } from '@apogee/base'
import { testSeed } from '@apogee/base/testing'
import { ResponseCode } from '@apogee/protocol'
import { textsOf } from '../testing/requests.ts'
import { MASTER_HOST, ReplicaPair, SLAVE_HOST } from './testing/replica-pair.ts'

// The master's machine loses power, and its log comes back without its end. The slave holds it.

const SEED = testSeed(70_001)

interface Happened {
  events: Map<string, Record<string, unknown>>
  log: Logger
}

function recorder(): Happened {
  const events = new Map<string, Record<string, unknown>>()
  const note = (fields: object): void => {
    const { event, ...rest } = fields as { event: string }
    events.set(event, rest)
  }
  return { events, log: { debug() {}, info: note, warn: note, error: note } as unknown as Logger }
}

/** A synchronous pair whose second message is on the slave, and on no disk of the master's. */
async function promisedPair(seed: number): Promise<ReplicaPair> {
  const pair = await new ReplicaPair(seed, { brokerRole: 'SYNC_MASTER' }).start()
  const { cluster, master } = pair
  equal((await pair.send('kept')).code, ResponseCode.SUCCESS)
  await cluster.until(() => {
    const { appended, flushed } = master.services.store.watermarks
    return flushed === appended
  })
  equal((await pair.send('promised')).code, ResponseCode.SUCCESS)
  await pair.untilSame()
  return pair
}

const losePower = (pair: ReplicaPair, host: string): void =>
  pair.cluster.world.host(host).cutPower({ keep: 0, damage: 0 })

test('SEND_OK of a synchronous pair survives a power cut of the master', async () => {
  const pair = await promisedPair(SEED)
  const { cluster, master, slave } = pair
  let restarts = 0
  slave.broker!.onRestartNeeded(() => restarts++)
  losePower(pair, MASTER_HOST)
  await pair.masterReturns()
  equal((await pair.send('new')).code, ResponseCode.SLAVE_NOT_AVAILABLE)
  await pair.untilInSync()
  await pair.untilSame()
  deepEqual(textsOf(await pair.pull(master, 0)), ['kept', 'promised', 'new'])
  deepEqual(textsOf(await pair.pull(slave, 0)), ['kept', 'promised', 'new'])
  equal(restarts, 0)
  equal(await cluster.offset(master, 'g', 'orders'), -1)
  await pair.stop()
})

test('a slave that was started anew meanwhile is heard too', async () => {
  const pair = await promisedPair(SEED + 1)
  const { master, slave } = pair
  losePower(pair, MASTER_HOST)
  await slave.stop()
  await slave.start()
  await pair.masterReturns()
  deepEqual(textsOf(await pair.pull(master, 0)), ['kept', 'promised'])
  await pair.stop()
})

test('a master serves without slaves that do not answer in time, and says what that may cost', async () => {
  const pair = await promisedPair(SEED + 2)
  const { cluster, master, slave } = pair
  const { events, log } = recorder()
  losePower(pair, MASTER_HOST)
  slave.kill()
  cluster.log = log
  const startMs = pair.nowMs
  await pair.masterReturns()
  ok(pair.nowMs - startMs >= 30_000)
  deepEqual(events.get('ha_tail_recovery_incomplete'), { taken: 0, missing: [1] })
  deepEqual(textsOf(await pair.pull(master, 0)), ['kept'])
  // The messages that the master gave up do not come back, even when the master loses power once more.
  losePower(pair, MASTER_HOST)
  await pair.masterReturns()
  deepEqual(textsOf(await pair.pull(master, 0)), ['kept'])
  await master.stop()
})

test('a kill while the end of the log is missing does not settle it', async () => {
  const pair = await promisedPair(SEED + 3)
  const { cluster, master } = pair
  losePower(pair, MASTER_HOST)
  cluster.world.network.partition([MASTER_HOST], [SLAVE_HOST])
  const starting = master.start().catch(() => {})
  await cluster.pass(2000)
  master.kill()
  cluster.world.network.heal()
  await Promise.race([starting, cluster.pass(100)])
  await pair.masterReturns()
  deepEqual(textsOf(await pair.pull(master, 0)), ['kept', 'promised'])
  await pair.stop()
})

test('a master without slaves waits for nobody', async () => {
  const pair = new ReplicaPair(SEED + 4)
  await pair.startMaster()
  await pair.send('alone')
  losePower(pair, MASTER_HOST)
  const startMs = pair.nowMs
  await pair.masterReturns()
  ok(pair.nowMs - startMs < 1000)
  await pair.master.stop()
})

test('SEND_OK waits until the master has saved that the slave follows', async () => {
  const pair = new ReplicaPair(SEED + 5, { brokerRole: 'SYNC_MASTER' })
  const { cluster, master, slave } = pair
  await pair.startMaster()
  equal((await pair.send('kept')).code, ResponseCode.SLAVE_NOT_AVAILABLE)
  await cluster.pass(2000)
  const { faults } = cluster.world.host(MASTER_HOST).disk
  const isSaved = ({ kind, path }: { kind: string; path: string }): boolean =>
    kind === 'sync' && path.includes('replicaState')
  faults.failWhen(isSaved, { stallMs: 5000 })
  await slave.start()
  await pair.untilInSync()
  equal((await pair.send('promised')).code, ResponseCode.SUCCESS)
  losePower(pair, MASTER_HOST)
  faults.clear()
  await pair.masterReturns()
  deepEqual(textsOf(await pair.pull(master, 0)), ['kept', 'promised'])
  await pair.stop()
})
