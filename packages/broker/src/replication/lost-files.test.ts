import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { removeTree } from '@apogee/store'
import { RaftBrokers } from './raft/testing/raft-brokers.ts'
import type { BrokerNode, ClusterWorld } from './slave/testing/cluster-world.ts'
import { ReplicaPair } from './testing/replica-pair.ts'

const SEED = 84_100
const FILE_SIZE = 65_536
const FILES = { mappedFileSizeCommitLog: FILE_SIZE, flushDiskType: 'SYNC_FLUSH' } as const
/** Three files of the log. */
const TEXTS = Array.from({ length: 30 }, (_, i) => `${i}`.padEnd(5000))

function remove(node: BrokerNode, ...files: number[]): void {
  for (const file of files) {
    node.simHost.disk.remove(`/store/commitlog/${String(file * FILE_SIZE).padStart(20, '0')}`)
  }
}

async function fill(cluster: ClusterWorld, node: BrokerNode): Promise<void> {
  for (const text of TEXTS) await cluster.send(node, 'orders', text)
  await cluster.pass(2500)
}

async function filledPair(seed: number): Promise<ReplicaPair> {
  const pair = await new ReplicaPair(seed, FILES, FILES).start()
  await fill(pair.cluster, pair.master)
  return pair
}

async function assertHealed(
  cluster: ClusterWorld,
  nodes: readonly BrokerNode[],
  texts: string[],
): Promise<void> {
  for (const node of nodes) {
    const { store } = node.services
    await cluster.until(() => !store.lacksRecords && store.maxOffset('orders', 0) >= texts.length)
    deepEqual(store.damageReport.open, [])
    deepEqual(await cluster.allTexts(node, 'orders'), texts)
    equal(node.simHost.disk.exists('/store/diverged'), false)
  }
}

const LOSSES: Record<string, { master: number[]; slave: number[] }> = {
  'the master loses its first file': { master: [0], slave: [] },
  'the master loses its middle file': { master: [1], slave: [] },
  'the master loses all files': { master: [0, 1, 2], slave: [] },
  'the slave loses all files': { master: [], slave: [0, 1, 2] },
  'both lose different files': { master: [0, 2], slave: [1] },
}

for (const [loss, files] of Object.entries(LOSSES)) {
  test(`a pair heals after ${loss}, although the slave starts late`, async () => {
    const pair = await filledPair(SEED)
    const { cluster, master, slave } = pair
    await pair.stop()
    remove(master, ...files.master)
    remove(slave, ...files.slave)
    await master.start()
    await cluster.pass(3000)
    await slave.start()
    await pair.untilInSync()
    equal((await pair.send('next')).fields.get('queueOffset'), '30')
    await assertHealed(cluster, [master, slave], [...TEXTS, 'next'])
    await pair.stop()
  })
}

function empty({ simHost }: BrokerNode): void {
  for (const folder of ['commitlog', 'consumequeue', 'index'])
    removeTree(simHost.disk, `/store/${folder}`)
}

for (const topology of ['pair', 'Raft group'] as const) {
  test(`a ${topology} reports no loss after the log and the queues of all its brokers were deleted`, async () => {
    const group = topology === 'pair' ? null : await new RaftBrokers(SEED, 3, FILES).start()
    const pair = group === null ? await new ReplicaPair(SEED, FILES, FILES).start() : null
    const { cluster } = group ?? pair!
    const nodes = group?.nodes ?? [pair!.slave, pair!.master]
    const master = async (): Promise<BrokerNode> => (await group?.leader()) ?? pair!.master
    await cluster.createTopic(await master(), 'orders', 1)
    await fill(cluster, await master())
    const leader = await master()
    for (const node of nodes) if (node !== leader) await node.stop()
    await leader.stop()
    for (const node of nodes) empty(node)
    for (const node of nodes) await node.start()
    await cluster.pass(group === null ? 3000 : 35_000)
    equal((await cluster.send(await master(), 'orders', 'next')).fields.get('queueOffset'), '30')
    await cluster.pass(3000)
    for (const node of nodes) await node.stop()
    // The last leader has records that were never committed. If another member is elected, it truncates them.
    const truncated: BrokerNode[] = []
    for (const node of nodes) {
      await node.start()
      node.broker!.onRestartNeeded(() => truncated.push(node))
    }
    await cluster.pass(20_000)
    for (const node of truncated) await node.start()
    await cluster.pass(35_000)
    for (const node of nodes) {
      deepEqual(await cluster.texts(node, 'orders', 30), ['next'])
      deepEqual(node.services.store.damageReport.open, [])
    }
  })
}

test('a master whose log and queues were deleted gets its messages back from a slave', async () => {
  const pair = await filledPair(SEED)
  const { cluster, master, slave } = pair
  await master.stop()
  empty(master)
  await master.start()
  await cluster.pass(12_000)
  await assertHealed(cluster, [master, slave], TEXTS)
  equal(master.services.store.damageReport.emptiedBelow, 0)
})

test('a killed master that has lost its last file also recovers the messages behind its checkpoint', async () => {
  const pair = await filledPair(SEED + 1)
  const { cluster, master, slave } = pair
  await pair.send('latest')
  await pair.untilSame()
  master.kill()
  remove(master, 2)
  await pair.masterReturns()
  await pair.untilInSync()
  await pair.send('next')
  await assertHealed(cluster, [master, slave], [...TEXTS, 'latest', 'next'])
  await pair.stop()
})

for (const state of ['running', 'stopped'] as const) {
  test(`repairing a file that a ${state} master has lost restores no message of a deleted topic`, async () => {
    const pair = await new ReplicaPair(SEED + 5, FILES, FILES).start()
    const { cluster, master, slave } = pair
    for (const topic of ['recreated', 'deleted', 'last']) {
      await cluster.createTopic(master, topic, 1)
      for (const text of ['old 0', 'old 1']) await cluster.send(master, topic, text)
      await cluster.deleteTopic(master, topic)
    }
    await cluster.createTopic(master, 'recreated', 1)
    await cluster.send(master, 'recreated', 'new')
    await fill(cluster, master)
    if (state === 'stopped') await master.stop()
    remove(master, 0)
    if (state === 'stopped') await master.start()
    await cluster.pass(11_000)
    await assertHealed(cluster, [master, slave], TEXTS)
    deepEqual(await cluster.allTexts(master, 'recreated'), ['new'])
    equal(master.services.store.maxOffset('deleted', 0), 0)
    await pair.stop()
  })
}

test('a slave takes a file from another slave while the master is down', async () => {
  const pair = await filledPair(SEED + 2)
  const { cluster, slave } = pair
  const sibling = cluster.slave('10.0.0.3', { ...FILES, brokerId: 2 })
  await sibling.start()
  await assertHealed(cluster, [sibling], TEXTS)
  await pair.stop()
  remove(slave, 1)
  await slave.start()
  await assertHealed(cluster, [slave], TEXTS)
})

for (const end of ['stop', 'kill'] as const) {
  test(`a Raft group heals when each member has lost a different file after a ${end}`, async () => {
    const group = await new RaftBrokers(SEED + 3, 3, FILES).start()
    const { cluster, nodes } = group
    await cluster.createTopic(await group.leader(), 'orders', 1)
    await fill(cluster, await group.leader())
    for (const [file, node] of nodes.entries()) {
      await node[end]()
      remove(node, file)
    }
    await Promise.all(nodes.map((node) => node.start()))
    await cluster.pass(16_000)
    const leader = await group.leader()
    await cluster.send(leader, 'orders', 'next')
    await assertHealed(cluster, nodes, [...TEXTS, 'next'])
    await group.stop()
  })
}

test('a running Raft leader gets its deleted files back', async () => {
  const group = await new RaftBrokers(SEED + 4, 3, FILES).start()
  const { cluster, nodes } = group
  const leader = await group.leader()
  await cluster.createTopic(leader, 'orders', 1)
  await fill(cluster, leader)
  remove(leader, 0, 1, 2)
  await cluster.pass(11_000)
  equal(leader.simHost.disk.list('/store/commitlog').length, 3)
  await leader.stop()
  await leader.start()
  await group.leader()
  await cluster.pass(2000)
  await assertHealed(cluster, nodes, TEXTS)
  await group.stop()
})
