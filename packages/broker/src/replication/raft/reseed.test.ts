import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import { sendRequest } from '../../testing/requests.ts'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { RaftBrokers } from './testing/raft-brokers.ts'
import { problemsOf, Stores } from './testing/stores.ts'

const SEED = 63_000
const SMALL = { mappedFileSizeCommitLog: 65_536 }

/** Lets retention delete, on the running brokers, everything that their logs have now. */
async function expire(stores: Stores, running: readonly BrokerNode[]): Promise<void> {
  const leader = await stores.leader(running)
  const { appended } = leader.services.store.watermarks
  await stores.cluster.createTopic(leader, 'filler')
  for (let i = 0; i < 16; i++) await stores.cluster.send(leader, 'filler', 'x'.repeat(10_000))
  await stores.pass(1500)
  for (const { simHost } of running) simHost.jumpWall(100 * 3_600_000)
  await stores.until(() => {
    for (const { services } of running) services.store.deleteExpiredNow()
    return running.every(({ services }) => services.store.replication.minOffset > appended)
  })
}

async function smallGroup(seed: number): Promise<Stores> {
  const stores = await new Stores(seed, 3, SMALL).start()
  await stores.cluster.createTopic(await stores.leader(), 'orders')
  await stores.send(await stores.leader(), 'one', 'two')
  await stores.untilSame()
  return stores
}

test('a member whose next bytes have expired reseeds, also when it is killed meanwhile', async () => {
  const stores = await smallGroup(SEED)
  const { cluster, nodes } = stores
  const leader = await stores.leader()
  const behind = nodes.find((node) => node !== leader)!
  await cluster.createTopic(leader, 'gone')
  await cluster.fill(leader, 'gone', 3)
  await cluster.texts(leader, 'gone')
  await cluster.commit(leader, 'g', 'gone', 2)
  await stores.until(() => behind.services.offsets.queryOffset('g', 'gone', 0) === 2)
  const { term } = behind.services.ha.raft!.node
  await behind.stop()
  await cluster.deleteTopic(leader, 'gone')
  await stores.send(leader, 'three')
  await expire(
    stores,
    nodes.filter((node) => node !== behind),
  )
  await behind.start()
  await cluster.until(() => behind.isCut)
  await behind.start()
  equal(behind.services.ha.raft!.node.term, term)
  await cluster.until(() => behind.services.store.replication.minOffset > 0, 5000, 1)
  behind.kill()
  await behind.start()
  await stores.untilSame()
  await stores.lead(behind)
  equal(behind.services.topics.select('gone'), undefined)
  equal(behind.services.offsets.queryOffset('g', 'gone', 0), -1)
  await stores.send(await stores.leader(), 'four')
  deepEqual(await cluster.texts(behind, 'orders', 3), ['four'])
  stores.end()
})

test('the store of another replica set neither reseeds nor changes a term', async () => {
  const stores = await smallGroup(SEED + 1)
  const [foreign, ...others] = stores.nodes as [BrokerNode, BrokerNode, BrokerNode]
  stores.end()
  const backup = foreign.simHost.backUp()
  for (const node of stores.nodes) node.simHost.replaceDisk()
  await stores.join(...stores.nodes)
  await stores.leader()
  await stores.untilSame()
  await foreign.stop()
  await expire(stores, others)
  const leader = await stores.leader(others)
  const { term } = leader.services.ha.raft!.node
  foreign.simHost.restore(backup)
  await foreign.start()
  const { appended } = foreign.services.store.watermarks
  await stores.pass(5000)
  ok(problemsOf(leader).includes('RAFT_REPLICA_SET_MISMATCH'), problemsOf(leader))
  equal(foreign.services.store.watermarks.appended, appended)
  equal(leader.services.ha.raft!.node.term, term)
  stores.end()
})

test('the largest message is replicated, also to brokers whose own limit is lower', async () => {
  const group = new RaftBrokers(SEED + 2, 2, { mappedFileSizeCommitLog: 32 << 20 })
  const [large, follower] = group.nodes as [BrokerNode, BrokerNode]
  large.values = { ...large.values, maxMessageSize: 16_000_000 }
  await group.start()
  await group.lead(large)
  await group.cluster.createTopic(large, 'orders')
  const request = sendRequest({ topic: 'orders' }, Buffer.alloc(16_000_000, 'x'))
  // The follower passes the request on, and then gets the record.
  equal((await group.cluster.ask(follower.address, request)).code, ResponseCode.SUCCESS)
  for (const node of group.nodes) node.kill()
})

test('a reseed that was interrupted brings no offset of a deleted topic back', async () => {
  const stores = await smallGroup(SEED + 3)
  const { cluster, nodes } = stores
  const leader = await stores.leader()
  const [behind, other] = nodes.filter((node) => node !== leader) as [BrokerNode, BrokerNode]
  await cluster.texts(leader, 'orders')
  await cluster.commit(leader, 'g', 'orders', 2)
  await stores.untilSame()
  behind.kill()
  await cluster.deleteTopic(leader, 'orders')
  await cluster.createTopic(leader, 'orders')
  await expire(stores, [leader, other])
  await behind.start()
  behind.simHost.disk.faults.failWhen(
    ({ kind, path }) => kind === 'remove' && path.includes('commitlog/'),
    { code: 'EIO' },
  )
  await cluster.pass(4000)
  behind.simHost.cutPower()
  await behind.start()
  await stores.untilSame()
  await stores.lead(behind)
  equal(await cluster.offset(behind, 'g', 'orders'), -1)
  stores.end()
})
