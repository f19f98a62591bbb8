import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { testSeed } from '@apogee/base/testing'
import { DeleteSubscriptionGroupRequestHeader, RequestCode } from '@apogee/protocol'
import { RaftBrokers } from './raft/testing/raft-brokers.ts'
import type { BrokerNode, ClusterWorld } from './slave/testing/cluster-world.ts'
import { ReplicaPair } from './testing/replica-pair.ts'
import { SMALL_FILES } from './testing/small-files.ts'

const SEED = testSeed(74_000)
const TOPIC = 'doomed-topic'
const GROUP = 'doomed-group'

function startPair(seed: number): Promise<ReplicaPair> {
  return new ReplicaPair(seed, SMALL_FILES, SMALL_FILES).start()
}

/** Creates the topic and the group, with messages, offsets and a retry topic, and waits for the replicas. */
async function create(cluster: ClusterWorld, master: BrokerNode, messages = 3): Promise<void> {
  await cluster.createTopic(master, TOPIC)
  master.services.groups.find(GROUP)
  master.services.retryOwners.createForPull(GROUP, 1)
  for (const topic of [TOPIC, 'orders']) {
    if (messages > 0) await cluster.fill(master, topic, messages)
    await cluster.commit(master, GROUP, topic, Math.min(messages, 2))
  }
  await cluster.pass(3000)
}

async function remove(cluster: ClusterWorld, master: BrokerNode): Promise<void> {
  await cluster.deleteTopic(master, TOPIC)
  const code = RequestCode.DELETE_SUBSCRIPTIONGROUP
  const header = { groupName: GROUP, cleanOffset: true }
  await cluster.call(master.address, code, DeleteSubscriptionGroupRequestHeader, header)
}

/** Fills two files, and returns the end of the log before them. */
async function fill(cluster: ClusterWorld, master: BrokerNode): Promise<number> {
  const end = master.services.store.maxPhysicalOffset
  for (let i = 0; i < 9; i++) await cluster.send(master, 'orders', 'x'.repeat(16_000))
  await cluster.pass(1500)
  return end
}

/** Runs retention on `nodes` until their logs start after `end`, and until their tables are saved. */
async function expire(
  cluster: ClusterWorld,
  nodes: readonly BrokerNode[],
  end: number,
): Promise<void> {
  for (const { simHost } of nodes) simHost.jumpWall(100 * 3_600_000)
  const isExpired = (): boolean => {
    for (const { services } of nodes) services.store.deleteExpiredNow()
    return nodes.every(({ services }) => services.store.minPhysicalOffset > end)
  }
  await cluster.until(isExpired, 120_000, 1000)
  await cluster.pass(3000)
  isExpired()
  await cluster.pass(6000)
}

function textOf({ simHost }: BrokerNode, path: string): string {
  const file = simHost.disk.open(`/store/${path}`)
  const bytes = Buffer.alloc(file.size())
  file.readNow(bytes, 0, bytes.length, 0)
  file.close()
  return bytes.toString()
}

/** Returns the files in config/, and the other places, that still have one of the two names. */
function tracesAt(node: BrokerNode): string[] {
  const { services, simHost } = node
  const traces = simHost.disk
    .list('/store/config')
    .filter((name) => name.endsWith('.json') && textOf(node, `config/${name}`).includes('doomed'))
  const { fences, loggedDeletions, store } = services
  if (fences.deletedAt(GROUP) >= 0) traces.push('fences')
  if (loggedDeletions.topics.size + loggedDeletions.groups.size > 0) traces.push('logged')
  if (store.topicNames().has(TOPIC)) traces.push('queues')
  return traces.sort()
}

const RECORDS = ['deletedGroups.json', 'deletedTopics.json', 'fences']

test('a master and its slave keep deletion records until retention passes them', async () => {
  const { cluster, master, slave } = await startPair(SEED)
  const before = await fill(cluster, master)
  await create(cluster, master)
  await remove(cluster, master)
  await expire(cluster, [master, slave], before)
  deepEqual([master, slave].map(tracesAt), [RECORDS, RECORDS])
  await expire(cluster, [master, slave], await fill(cluster, master))
  deepEqual([master, slave].map(tracesAt), [[], []])
})

test('a slave with shorter retention keeps a group record for as long as its master lists it', async () => {
  const { cluster, master, slave } = await startPair(SEED + 1)
  await create(cluster, master)
  await remove(cluster, master)
  // A slave records the deletion of a retry topic at the log offset at which it learns of it.
  await cluster.until(() => slave.services.topics.select(`%RETRY%${GROUP}`) === undefined)
  const end = await fill(cluster, master)
  await expire(cluster, [slave], end)
  deepEqual(tracesAt(slave), ['deletedGroups.json'])
  await expire(cluster, [master, slave], end)
  deepEqual(tracesAt(slave), [])
})

test('a slave does not apply a deletion again when its record expires between two syncs', async () => {
  const { cluster, master, slave } = await startPair(SEED + 7)
  await create(cluster, master)
  await slave.stop()
  await slave.start({ haMetadataIntervalMs: 60_000 })
  await cluster.pass(3000)
  await remove(cluster, master)
  await expire(cluster, [master], await fill(cluster, master))
  await cluster.until(() => slave.services.deletedGroups.has(GROUP), 120_000)
  await expire(cluster, [master, slave], await fill(cluster, master))
  await cluster.pass(70_000)
  deepEqual(tracesAt(slave), [])
})

for (const messages of [3, 0]) {
  test(`a slave with ${messages} messages that was down until the records expired restores nothing`, async () => {
    const pair = await startPair(SEED + 2)
    const { cluster, master, slave } = pair
    await create(cluster, master, messages)
    pair.cut()
    await cluster.commit(slave, GROUP, 'orders', messages)
    await slave.stop()
    pair.heal()
    await remove(cluster, master)
    await expire(cluster, [master], await fill(cluster, master))
    deepEqual(tracesAt(master), [])
    await slave.start()
    if (messages > 0) await pair.restartWish(slave)()
    await pair.untilFollowing()
    await cluster.pass(8000)
    deepEqual([master, slave].map(tracesAt), [[], []])
  })
}

test('an offset from before a reseed skips no message of a recreated topic', async () => {
  const pair = await startPair(SEED + 6)
  const { cluster, master, slave } = pair
  await create(cluster, master)
  pair.cut()
  await cluster.commit(slave, 'g', TOPIC, 3)
  await slave.stop()
  pair.heal()
  await remove(cluster, master)
  await expire(cluster, [master], await fill(cluster, master))
  await cluster.pass(600_000)
  await create(cluster, master, 5)
  await slave.start()
  await pair.restartWish(slave)()
  await cluster.until(() => slave.services.slaveOffsets.size === 0)
  equal(master.services.offsets.queryOffset('g', TOPIC, 0), 0)
})

for (const isRecreated of [false, true]) {
  test(`a slave applies a deletion that only its log has; topic recreated: ${isRecreated}`, async () => {
    const pair = await startPair(SEED + 3)
    const { cluster, master, slave } = pair
    await create(cluster, master)
    await slave.stop()
    await slave.start({ haMetadataIntervalMs: 60_000 })
    await cluster.pass(3000)
    await remove(cluster, master)
    const end = await fill(cluster, master)
    await pair.untilSame()
    await cluster.commit(slave, GROUP, 'orders', 3)
    ok(slave.services.topics.select(TOPIC))
    await slave.stop()
    await expire(cluster, [master], end)
    if (isRecreated) await cluster.createTopic(master, TOPIC)
    await slave.start({ haMetadataIntervalMs: 1000 })
    await cluster.pass(8000)
    equal(slave.services.store.minPhysicalOffset, 0)
    equal(master.services.offsets.queryOffset(GROUP, 'orders', 0), -1)
    if (isRecreated) deepEqual(await cluster.texts(slave, TOPIC), [])
    else deepEqual([master, slave].map(tracesAt), [[], RECORDS])
  })
}

test('a master that returns after its successor has expired the records restores nothing', async () => {
  const pair = await startPair(SEED + 4)
  const { cluster, master, slave } = pair
  await create(cluster, master)
  await pair.stop()
  await slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  await remove(cluster, slave)
  await expire(cluster, [slave], await fill(cluster, slave))
  await slave.stop()
  await slave.start({ brokerRole: 'SLAVE', brokerId: 1 })
  await master.start()
  await pair.restartWish(master)()
  await pair.untilFollowing()
  await cluster.pass(8000)
  deepEqual([master, slave].map(tracesAt), [[], []])
})

test('Raft members drop the records, and one that was down restores nothing as the leader', async () => {
  const group = await new RaftBrokers(SEED + 5, 3, SMALL_FILES).start()
  const { cluster, nodes } = group
  const leader = await group.leader()
  const down = nodes.find((node) => node !== leader)!
  const running = nodes.filter((node) => node !== down)
  await cluster.createTopic(leader, 'orders')
  await create(cluster, leader)
  cluster.world.network.partition(
    [down.host],
    running.map(({ host }) => host),
  )
  await cluster.pass(3000)
  for (const topic of [TOPIC, 'orders']) await cluster.commit(down, GROUP, topic, 3)
  equal(down.services.slaveOffsets.size, 2)
  await down.stop()
  cluster.world.network.heal()
  await remove(cluster, leader)
  await expire(cluster, running, await fill(cluster, leader))
  deepEqual(running.map(tracesAt), [[], []])
  await down.start()
  await cluster.until(() => down.isCut)
  await down.start()
  await group.untilSame()
  await group.lead(down)
  await cluster.pass(8000)
  deepEqual(nodes.map(tracesAt), [[], [], []])
})

test('Raft members drop expired terms, and omit them from the next saved state', async () => {
  const group = await new RaftBrokers(SEED + 7, 3, SMALL_FILES).start()
  const { cluster, nodes } = group
  const restartLeader = async (): Promise<void> => {
    const node = await group.leader()
    await node.stop()
    await node.start()
    await group.leader()
    await group.untilSame()
  }
  for (let i = 0; i < 5; i++) await restartLeader()
  const leader = await group.leader()
  await cluster.createTopic(leader, 'orders')
  ok(leader.services.ha.raft!.node.terms.length >= 6)
  await expire(cluster, nodes, await fill(cluster, leader))
  for (const { services } of nodes) equal(services.ha.raft!.node.terms.length, 1)
  for (let i = 0; i < 2; i++) await restartLeader()
  for (const node of nodes) {
    for (const path of ['raft/state-0', 'raft/state-1'])
      ok(JSON.parse(textOf(node, path).split('\n')[0]!).state.terms.length <= 3)
  }
})

test('expired log breaks are reduced to the newest, and keep only the readers that exist', async () => {
  const pair = await startPair(SEED + 8)
  const { cluster, master } = pair
  const { logBreaks, positions, store } = master.services
  await create(cluster, master)
  for (const atMs of [1, 2, 3]) logBreaks.addLoss(store.maxPhysicalOffset, atMs)
  for (const consumerGroup of ['g', GROUP]) await pair.pull(master, 0, 0, { consumerGroup })
  for (const reader of ['g@doomed-host', 'doomed-while-connected'])
    positions.served(reader, 'orders', 0, 0, 1)
  await remove(cluster, master)
  const end = await fill(cluster, master)
  logBreaks.addLoss(store.maxPhysicalOffset, 4)
  await expire(cluster, [master], end)
  deepEqual(
    logBreaks.all.map(({ atMs }) => atMs),
    [3, 4],
  )
  await expire(cluster, [master], await fill(cluster, master))
  const { breaks, readers } = JSON.parse(textOf(master, 'config/logBreaks.json'))
  equal(breaks.length, 1)
  deepEqual(readers, [['orders', 'g', [[0, breaks[0].id - 1]]]])
})

test('log holes and file ages expire with their files', async () => {
  const pair = new ReplicaPair(SEED + 9, SMALL_FILES, SMALL_FILES)
  const { cluster, master, slave } = pair
  await pair.startMaster()
  await fill(cluster, master)
  const damaged = master.services.store.positionOf('orders', 0, 1)
  await master.stop()
  const file = master.simHost.disk.open(`/store/commitlog/${'0'.repeat(20)}`)
  file.writeNow(Buffer.alloc(200), damaged)
  file.close()
  await master.start()
  await slave.start()
  await pair.untilSame()
  equal(JSON.parse(textOf(master, 'config/logHoles.json')).length, 1)
  ok('0' in JSON.parse(textOf(master, 'config/fileAges.json')))
  await expire(cluster, [master, slave], damaged)
  equal(textOf(master, 'config/logHoles.json'), '[]')
  await cluster.until(
    () => [master, slave].every(({ services }) => !services.store.lacksRecords),
    120_000,
    1000,
  )
  await slave.stop()
  await cluster.pass(600_000)
  equal(textOf(master, 'config/fileAges.json'), '{}')
})

test('offset lookups and the timer counts of deleted topics expire', async () => {
  const pair = await startPair(SEED + 10)
  const { cluster, master } = pair
  const { lookups, timers } = master.services
  await create(cluster, master)
  for (const topic of [TOPIC, 'orders'])
    await pair.send('later', { topic, properties: 'TIMER_DELAY_MS\u00011000\u0002' })
  await cluster.pass(3000)
  equal(timers.topics.size, 2)
  lookups.record('old:1', 'orders', 0, { offset: 1, timestamp: null })
  await remove(cluster, master)
  const end = await fill(cluster, master)
  lookups.record('new:1', 'orders', 0, { offset: 2, timestamp: null })
  await expire(cluster, [master], end)
  deepEqual(
    ['old:1', 'new:1'].map((client) => lookups.highest(client, 'orders', 0)),
    [-1, 2],
  )
  deepEqual([...timers.topics.keys()], ['orders'])
})
