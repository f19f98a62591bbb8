import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { RECORD_MAGIC } from '@apogee/protocol'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { isLeader } from './testing/raft-brokers.ts'
import { Stores } from './testing/stores.ts'

const SEED = 62_000
const ELECTIONS_MS = 6000
const BOTH = ['all', 'two']

async function group(seed: number): Promise<[Stores, BrokerNode, BrokerNode, BrokerNode]> {
  const stores = await Stores.withMessages(seed, 3, 'all')
  const leader = await stores.leader()
  const [restored, lagging] = stores.nodes.filter((node) => node !== leader)
  return [stores, leader, restored!, lagging!]
}

async function expectBoth(stores: Stores): Promise<void> {
  await stores.leader()
  await stores.untilSame()
  deepEqual(await stores.shown(), [BOTH, BOTH, BOTH])
  stores.end()
}

test('a restored backup elects nobody who lacks messages, when a peer has seen a later start', async () => {
  const [stores, leader, restored, lagging] = await group(SEED)
  await restored.stop()
  const backup = restored.simHost.backUp()
  await stores.join(restored)
  await stores.until(() => restored.services.ha.raft!.node.peers.every((one) => one.isConnected))
  await stores.pass(100)
  lagging.kill()
  await stores.send(leader, 'two')
  leader.kill()
  restored.simHost.restore(backup)
  await stores.join(restored, lagging)
  await stores.pass(ELECTIONS_MS)
  ok(stores.codes.has('RAFT_STORE_OLDER'))
  ok(![restored, lagging].some(isLeader))
  await stores.join(leader)
  await stores.untilSame()
  // The node has its whole vote again.
  await stores.until(() => restored.services.ha.raft!.node.isSettled)
  await stores.pass(200)
  leader.kill()
  await stores.leader([restored, lagging])
  await stores.join(leader)
  await expectBoth(stores)
})

test('a snapshot of a running broker is noticed by the leader to which it had acknowledged more', async () => {
  const [stores, leader, restored, lagging] = await group(SEED + 1)
  const backup = restored.simHost.backUp()
  lagging.kill()
  await stores.send(leader, 'two')
  restored.simHost.restore(backup)
  const { log } = stores.cluster
  const warn = (fields: { event: string; code?: string }, sentence: string): void => {
    if (fields.code === 'RAFT_STORE_OLDER') leader.kill()
    log.warn(fields, sentence)
  }
  stores.cluster.log = { ...log, warn }
  await stores.join(restored, lagging)
  await stores.pass(ELECTIONS_MS)
  ok(stores.codes.has('RAFT_STORE_OLDER'))
  ok(![restored, lagging].some(isLeader))
  await stores.join(leader)
  await expectBoth(stores)
})

test('a snapshot that nobody can notice does not win against a broker that runs and has more', async () => {
  for (let seed = SEED + 10; seed < SEED + 13; seed++) {
    const [stores, restored, complete, lagging] = await group(seed)
    const backup = restored.simHost.backUp()
    lagging.kill()
    await stores.send(restored, 'two')
    complete.kill()
    restored.simHost.restore(backup)
    await stores.join(restored, lagging)
    await stores.pass(300)
    await stores.join(complete)
    equal(await stores.leader(), complete)
    await expectBoth(stores)
  }
})

test('a copy of the volume of a member that lags elects nobody who lacks messages', async () => {
  const [stores, leader, ...followers] = await group(SEED + 2)
  // The member that has started later is the source, so that its starts do not give the copy away.
  const [cloned, lagging] = followers
  lagging.kill()
  await stores.send(leader, 'two')
  leader.kill()
  cloned.simHost.restore(lagging.simHost.backUp())
  await stores.join(cloned, lagging)
  await stores.pass(ELECTIONS_MS)
  ok(!followers.some(isLeader))
  await stores.join(leader)
  await expectBoth(stores)
})

test('a member that has lost only config/ gets its tables from its log before it leads', async () => {
  const [stores, leader, lost] = await group(SEED + 3)
  const { cluster } = stores
  await cluster.createTopic(leader, 'idle')
  await cluster.texts(leader, 'orders')
  await cluster.commit(leader, 'g', 'orders', 1)
  await stores.untilSame()
  const folder = `${lost.services.config.values.storePathRootDir}/config`
  await lost.stop()
  const { disk } = lost.simHost
  for (const name of disk.list(folder)) disk.remove(`${folder}/${name}`)
  await stores.join(lost)
  await stores.lead(lost)
  equal(await cluster.offset(lost, 'g', 'orders'), 1)
  ok(lost.services.topics.select('idle') !== undefined)
  stores.end()
})

test('a member whose log ends where the others have a hole rejoins, and repairs it', async () => {
  const [stores, leader, intact, lagging] = await group(SEED + 4)
  const { cluster, nodes } = stores
  await stores.pass(2000)
  lagging.kill()
  await stores.send(leader, 'two')
  intact.kill()
  const place = leader.services.store.positionOf('orders', 0, 1)
  await leader.stop()
  leader.simHost.disk.corrupt(`/store/commitlog/${'0'.repeat(20)}`, place + RECORD_MAGIC, 0xff)
  await stores.join(leader, lagging)
  await cluster.until(() => lagging.services.store.lacksRecords, 60_000, 500)
  await stores.join(intact)
  await cluster.until(() => !nodes.some(({ services }) => services.store.lacksRecords), 90_000, 500)
  deepEqual(await cluster.allTexts(await stores.leader(), 'orders'), BOTH)
  stores.end()
})
