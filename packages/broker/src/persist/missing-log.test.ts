import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { DamageReport, removeTree } from '@apogee/store'
import { ReplicaPair } from '../replication/testing/replica-pair.ts'

const FILES = { mappedFileSizeCommitLog: 65_536, brokerRole: 'ASYNC_MASTER' } as const
const SAVED = '/store/config/missingLog.json'
const WHOLE = { damageReport: new DamageReport(), minPhysicalOffset: 0 }

/** A master that has never had a slave runs without its log, and the group `slow` has skipped three messages. */
async function withoutLog(): Promise<ReplicaPair> {
  const pair = new ReplicaPair(86_100, FILES, {})
  const { cluster, master } = pair
  await pair.startMaster()
  for (const group of ['slow', 'fast']) master.services.groups.find(group)
  await cluster.fill(master, 'orders', 5)
  await cluster.commit(master, 'slow', 'orders', 2)
  await cluster.commit(master, 'fast', 'orders', 5)
  await master.stop()
  master.simHost.disk.rename('/store/commitlog', '/volume')
  await master.start()
  await cluster.commit(master, 'slow', 'orders', 5)
  return pair
}

test('a group that has skipped missing messages is rewound once when they return', async () => {
  const { cluster, master } = await withoutLog()
  const offsets = async (): Promise<number[]> => [
    await cluster.offset(master, 'slow', 'orders'),
    await cluster.offset(master, 'fast', 'orders'),
  ]
  await master.stop()
  await master.start()
  await cluster.pass(70_000)
  deepEqual(await offsets(), [5, 5])
  await master.stop()
  removeTree(master.simHost.disk, '/store/commitlog')
  master.simHost.disk.rename('/volume', '/store/commitlog')
  await master.start()
  deepEqual(await offsets(), [2, 5])
  equal(master.simHost.disk.exists(SAVED), false)
})

test('a consumer that skipped messages without committing is reset to its committed offset', async () => {
  const { cluster, master } = await withoutLog()
  await cluster.commit(master, 'slow', 'orders', 1)
  await master.stop()
  removeTree(master.simHost.disk, '/store/commitlog')
  master.simHost.disk.rename('/volume', '/store/commitlog')
  await master.start()
  const { offsets } = master.services
  equal(offsets.queryThenEraseResetOffset('orders', 'slow', 0), 1)
  equal(offsets.hasOffsetReset('orders', 'fast', 0), false)
})

test('the saved progress expires with the file that follows the missing ones', async () => {
  const { cluster, master } = await withoutLog()
  const { store } = master.services
  await cluster.fill(master, 'orders', 600)
  equal(master.simHost.disk.exists(SAVED), true)
  store.options.retention = { ...store.options.retention, reservedMs: 0 }
  await cluster.pass(1000)
  store.deleteExpiredNow()
  await cluster.pass(5000)
  equal(master.simHost.disk.exists(SAVED), false)
})

test('a log that is still missing is reported by every start, until it returns', async () => {
  const { master } = await withoutLog()
  const reported = (): string[] => master.services.store.damageReport.open.map(({ kind }) => kind)
  await master.stop()
  await master.start()
  deepEqual(reported(), ['log_file'])
  await master.stop()
  removeTree(master.simHost.disk, '/store/commitlog')
  master.simHost.disk.rename('/volume', '/store/commitlog')
  await master.start()
  deepEqual(reported(), [])
})

test('a repaired range does not restart the services once a Raft leader has rewound it', async () => {
  const { missingLog } = (await withoutLog()).master.services
  let restarts = 0
  missingLog.whenReturned(() => restarts++)
  missingLog.hooks(true, () => true).afterReturn!()
  equal(restarts, 1)
  missingLog.rewoundTo(0, WHOLE)
  missingLog.whenReturned(() => restarts++)
  equal(restarts, 1)
})

test('a follower remembers the part of a range that is still missing after a rewind', async () => {
  const { missingLog } = (await withoutLog()).master.services
  missingLog.rewoundTo(100, WHOLE)
  equal(missingLog.formerStart(100), 0)
  equal(missingLog.formerStart(101), 101)
})

for (const hasLed of [false, true]) {
  test(`a follower forgets a rewound range after the repair, unless it was leader meanwhile; was leader: ${hasLed}`, async () => {
    const { missingLog, store } = (await withoutLog()).master.services
    const extent = { ...WHOLE, minPhysicalOffset: store.minPhysicalOffset }
    missingLog.rewoundTo(0, extent)
    equal(missingLog.isEmpty, false)
    if (hasLed) await missingLog.takeReturned(store, () => Promise.resolve())
    extent.minPhysicalOffset = 0
    missingLog.hooks(true, () => true).afterReturn!()
    equal(missingLog.isEmpty, !hasLed)
  })
}

test('replicas are sent the last 16 missing ranges, and one range that spans all earlier ones', async () => {
  const { missingLog, store } = (await withoutLog()).master.services
  missingLog.keepOnly({ from: 0, to: 0 })
  const ranges = Array.from({ length: 20 }, (_, at) => [100 * at, 100 * at + 10] as const)
  for (const _ of [1, 2]) missingLog.adopt(ranges, store)
  deepEqual(missingLog.noted, [[0, 310], ...ranges.slice(4)])
})
