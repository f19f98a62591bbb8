import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { isMalformed } from '@apogee/base'
import { testSeed } from '@apogee/base/testing'
import {
  type BrokerConflict,
  decodeBody,
  GetBrokerMemberGroupRequestHeader,
  GetBrokerMemberGroupResponseBody,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { type BrokerNode, ClusterWorld } from '../replication/slave/testing/cluster-world.ts'

const SEED = testSeed(81_000)
const [FIRST, SECOND] = ['10.0.9.1', '10.0.9.2'] as const
const { SERVICE_NOT_AVAILABLE, SUCCESS } = ResponseCode

/** A running master with one message. */
async function running(
  seed: number,
  nameServers: readonly string[] = [FIRST],
): Promise<{ cluster: ClusterWorld; master: BrokerNode }> {
  const cluster = new ClusterWorld(seed, nameServers)
  await cluster.startNameServers()
  const master = cluster.node('10.0.0.1')
  await master.start()
  await cluster.createTopic(master, 'orders')
  await cluster.send(master, 'orders', 'one')
  await cluster.pass(200)
  return { cluster, master }
}

/** A stopped broker whose store has a message of its own, and a higher state version than any other. */
async function foreign(
  cluster: ClusterWorld,
  values: Partial<BrokerConfigValues> = {},
): Promise<BrokerNode> {
  const node = cluster.node('10.0.0.7', { ...values, namesrvAddr: '' })
  await node.start()
  node.services.topics.takeOver()
  await cluster.createTopic(node, 'orders')
  await cluster.send(node, 'orders', 'foreign')
  await node.stop()
  node.values = { ...node.values, namesrvAddr: cluster.nameservers.join(';') }
  return node
}

async function group(
  cluster: ClusterWorld,
  host: string = FIRST,
): Promise<{ brokerAddrs: Map<number, string>; conflicts: BrokerConflict[] | null }> {
  const header = { clusterName: 'DefaultCluster', brokerName: 'broker-a' }
  const code = RequestCode.GET_BROKER_MEMBER_GROUP
  const answer = await cluster.call(`${host}:9876`, code, GetBrokerMemberGroupRequestHeader, header)
  const body = decodeBody(GetBrokerMemberGroupResponseBody, answer.body)
  ok(!isMalformed(body))
  return body.brokerMemberGroup!
}

/** Returns all addresses that a NameServer names for a brokerId within `ms`. */
async function namedWithin(cluster: ClusterWorld, ms: number, brokerId = 0): Promise<string[]> {
  const named = new Set<string>()
  for (let passedMs = 0; passedMs < ms; passedMs += 50) {
    const address = (await group(cluster)).brokerAddrs.get(brokerId)
    if (address !== undefined) named.add(address)
    await cluster.pass(50)
  }
  return [...named]
}

async function restartNameServer(cluster: ClusterWorld): Promise<void> {
  cluster.world.host(FIRST).kill()
  await cluster.pass(100)
  await cluster.startNameServers(FIRST)
}

const COPIES: Record<string, (cluster: ClusterWorld, master: BrokerNode) => Promise<BrokerNode>> = {
  'an empty store': (cluster) => Promise.resolve(cluster.node('10.0.0.7')),
  'a store with other messages and a higher state version': (cluster) => foreign(cluster),
  'a store of another cluster': (cluster) => foreign(cluster, { brokerClusterName: 'other' }),
  "a copy of the master's store": (cluster, master) => {
    const node = cluster.node('10.0.0.7')
    node.simHost.restore(master.simHost.backUp())
    return cluster.pass(2000).then(() => node)
  },
}

for (const [what, make] of Object.entries(COPIES)) {
  test(`${what} never gets the route of a live master, also when the NameServer restarts`, async () => {
    const { cluster, master } = await running(SEED)
    const copy = await make(cluster, master)
    const starting = copy.boot().start()
    deepEqual(await namedWithin(cluster, 1500), [master.address])
    await cluster.settle(starting)
    equal((await cluster.send(copy, 'orders', 'lost')).code, SERVICE_NOT_AVAILABLE)
    equal(copy.services.outer.refusedFor, master.address)
    const [conflict] = (await group(cluster)).conflicts!
    equal(conflict?.refused.brokerAddr, copy.address)
    deepEqual([conflict.holder.brokerAddr, conflict.holder.hasMessages], [master.address, true])

    cluster.world.network.partition([master.host], [FIRST])
    await restartNameServer(cluster)
    deepEqual(await namedWithin(cluster, 2000), [])
    cluster.world.network.heal()
    deepEqual(await namedWithin(cluster, 5000), [master.address])
    equal((await cluster.send(master, 'orders', 'two')).code, SUCCESS)
    await copy.stop()
    await cluster.pass(100)
    equal((await group(cluster)).conflicts, null)
  })

  test(`${what} does not take over while the master that it has met restarts`, async () => {
    const { cluster, master } = await running(SEED)
    const copy = await make(cluster, master)
    await copy.start()
    await master.stop()
    deepEqual(await namedWithin(cluster, 3000), [])
    equal((await cluster.send(copy, 'orders', 'lost')).code, SERVICE_NOT_AVAILABLE)
    await master.start()
    equal((await cluster.send(master, 'orders', 'two')).code, SUCCESS)
  })
}

test('a newcomer takes no send before its first answer, and is refused if it cannot reach the master', async () => {
  const { cluster, master } = await running(SEED + 1)
  const copy = cluster.node('10.0.0.7')
  cluster.world.network.partition([master.host], [copy.host])
  cluster.world.host(FIRST).pause()
  const starting = copy.boot().start()
  await cluster.pass(2500)
  match((await cluster.send(copy, 'orders', 'lost')).remark ?? '', /is not registered yet/)
  cluster.world.host(FIRST).resume()
  await cluster.settle(starting)
  deepEqual(await namedWithin(cluster, 3000), [master.address])
  match((await cluster.send(copy, 'orders', 'lost')).remark ?? '', /was replaced by/)
})

test('a refused broker gets the place when the master turns out to be dead', async () => {
  const { cluster, master } = await running(SEED + 2)
  master.simHost.cutPower()
  const next = cluster.node('10.0.0.7')
  await next.start()
  equal(next.services.outer.refusedFor, master.address)
  await cluster.until(() => next.services.outer.refusedFor === null, 25_000)
  equal((await cluster.send(next, 'orders', 'new')).code, SUCCESS)
})

test('the same store at a new address gets its place although its old connection is open', async () => {
  const { cluster, master } = await running(SEED + 3)
  const moved = cluster.node('10.0.0.7')
  moved.simHost.restore(master.simHost.backUp())
  master.simHost.cutPower()
  await moved.start()
  equal((await group(cluster)).brokerAddrs.get(0), moved.address)
  equal((await cluster.send(moved, 'orders', 'two')).code, SUCCESS)
})

test('an empty master gives its place to the store with the messages', async () => {
  const { cluster, master } = await running(SEED + 4)
  await master.stop()
  const empty = cluster.node('10.0.0.7')
  await empty.start()
  await cluster.pass(3000)
  await master.start()
  equal((await group(cluster)).brokerAddrs.get(0), master.address)
  await cluster.until(() => empty.services.outer.replacedBy === master.address, 3000)
  equal((await cluster.send(empty, 'orders', 'lost')).code, SERVICE_NOT_AVAILABLE)
})

test('a running master gets its place back from a store that a restarted NameServer heard first', async () => {
  const { cluster, master } = await running(SEED + 5)
  const other = await foreign(cluster)
  await cluster.pass(2000)
  cluster.world.network.partition([master.host], [FIRST])
  await restartNameServer(cluster)
  await other.start()
  equal((await group(cluster)).brokerAddrs.get(0), other.address)
  cluster.world.network.heal()
  await cluster.until(() => other.services.outer.replacedBy === master.address)
  equal((await group(cluster)).brokerAddrs.get(0), master.address)
  equal((await cluster.send(master, 'orders', 'two')).code, SUCCESS)
})

test('of two empty masters that start at once, one ends up with the place at both NameServers', async () => {
  const cluster = new ClusterWorld(SEED + 6, [FIRST, SECOND])
  await cluster.startNameServers()
  const nodes = [cluster.node('10.0.0.1'), cluster.node('10.0.0.7')]
  await cluster.settle(Promise.all(nodes.map((node) => node.boot().start())))
  await cluster.pass(5000)
  const serving = nodes.filter(({ services }) => services.outer.refusedFor === null)
  equal(serving.length, 1)
  for (const host of [FIRST, SECOND]) {
    equal((await group(cluster, host)).brokerAddrs.get(0), serving[0]!.address)
  }
})

test("a copy that advertises the master's address neither replaces nor unregisters it", async () => {
  const { cluster, master } = await running(SEED + 7)
  const copy = cluster.node('10.0.0.7', { brokerIP1: master.host })
  await copy.start()
  equal((await cluster.send(copy, 'orders', 'lost')).code, SERVICE_NOT_AVAILABLE)
  equal((await group(cluster)).conflicts?.[0]?.refused.hasMessages, false)
  await copy.stop()
  deepEqual(await namedWithin(cluster, 200), [master.address])
})

test('a second slave with the same brokerId gets the id only when the first has left', async () => {
  const { cluster } = await running(SEED + 8)
  const [first, second] = [cluster.slave('10.0.0.2'), cluster.slave('10.0.0.3')]
  await first.start()
  await cluster.until(() => first.services.claim.hasMessages)
  await cluster.pass(200)
  await second.start()
  deepEqual(await namedWithin(cluster, 2500, 1), [first.address])
  equal(second.services.outer.refusedFor, first.address)
  await first.stop()
  await cluster.until(() => second.services.outer.registeredCount === 1, 2000)
})

test('a waiting master restarts for the messages of the slaves when the other master has left', async () => {
  const { cluster, master } = await running(SEED + 9)
  const slave = cluster.slave('10.0.0.2')
  await slave.start()
  await cluster.until(() => slave.services.topics.select('orders') !== undefined)
  const copy = cluster.node('10.0.0.7')
  copy.noticesCuts = true
  // The copy cannot tell whether the master lives, so it only waits.
  cluster.world.network.partition([master.host], [copy.host])
  await copy.start()
  master.kill()
  await cluster.until(() => copy.isCut, 5000)
  await copy.start()
  deepEqual(await cluster.texts(copy, 'orders'), ['one'])
})

for (const brokerName of ['broker-a', 'broker-b']) {
  test(`a ${brokerName} on the machine of a master that has vanished removes the stale route at once`, async () => {
    const { cluster, master } = await running(SEED + 10)
    master.simHost.cutPower()
    master.simHost.replaceDisk()
    await master.start({ brokerName })
    equal(master.services.outer.refusedFor, null)
    equal((await group(cluster)).brokerAddrs.size, brokerName === 'broker-a' ? 1 : 0)
  })
}

test('the leader of an empty Raft group gets neither the route of a live master nor messages', async () => {
  const { cluster, master } = await running(SEED + 11)
  const raft = { enableDLegerCommitLog: true, dLegerPeers: 'n0-10.0.0.7:40911', dLegerSelfId: 'n0' }
  const leader = cluster.node('10.0.0.7', raft)
  await leader.start()
  deepEqual(await namedWithin(cluster, 3000), [master.address])
  equal(leader.services.outer.refusedFor, master.address)
  equal((await cluster.send(leader, 'orders', 'lost')).code, SERVICE_NOT_AVAILABLE)
  equal(leader.services.claim.hasMessages, false)
})
