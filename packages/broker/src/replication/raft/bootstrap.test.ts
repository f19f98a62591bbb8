import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { isLeader } from './testing/raft-brokers.ts'
import { problemsOf, Stores } from './testing/stores.ts'

const SEED = 61_000
/** Several elections, each of which could give the group a master. */
const ELECTIONS_MS = 6000
const ORDERED = { dLegerBootstrap: true }

type Three = [BrokerNode, BrokerNode, BrokerNode]

test('a new group waits for all its members, says for whom, and begins when the last one comes', async () => {
  const stores = new Stores(SEED)
  const [a, b, c] = stores.nodes as Three
  await stores.cluster.startNameServers()
  await stores.join(a, b)
  await stores.pass(ELECTIONS_MS)
  ok(![a, b].some(isLeader))
  ok(stores.codes.has('RAFT_BOOTSTRAP_WAITING'))
  match(problemsOf(a), /waits for n2 at 10.0.0.3:40911 \(RAFT_PEER_AWAY\)\./)
  await stores.join(c)
  // The members have agreed, so the group begins although one of them dies before the first election.
  await stores.until(() => [a, b].every((node) => problemsOf(node) === ''))
  c.kill()
  await stores.leader([a, b])
  await stores.join(c)
  await stores.untilSame()
  const ids = new Set(stores.nodes.map(({ services }) => services.identity.replicaSetId))
  deepEqual([ids.size, ids.has(null)], [1, false])
  stores.end()
})

test('a group begins whenever a member crashes in its bootstrap, and has one replica set', async () => {
  const moments = ['pre-candidate', 'candidate', 'leader']
  for (const [place, role] of moments.entries()) {
    const stores = new Stores(SEED + 10 + place)
    const { cluster, nodes } = stores
    let victim: BrokerNode | undefined
    const info = (fields: { event: string; role?: string }): void => {
      if (fields.role !== role || victim !== undefined) return
      victim = nodes.find(({ services }) => services.ha.raft!.node.role !== 'follower')!
      cluster.world.network.partition(
        [victim.host],
        nodes.filter((one) => one !== victim).map(({ host }) => host),
      )
    }
    cluster.log = { ...cluster.log, info }
    await cluster.startNameServers()
    await stores.join(...nodes)
    await stores.until(() => victim !== undefined)
    victim!.kill()
    cluster.world.network.heal()
    const leader = await stores.leader(nodes.filter((node) => node !== victim))
    await stores.join(victim!)
    await stores.until(() => victim!.services.ha.raft!.node.isSettled)
    await stores.untilSame()
    const { replicaSetId } = leader.services.identity
    for (const { services } of nodes) equal(services.identity.replicaSetId, replicaSetId ?? 'none')
    stores.end()
  }
})

test('dLegerBootstrap lets a majority begin, but never beside a member that has data', async () => {
  const stores = new Stores(SEED + 1)
  const [a, b, c] = stores.nodes as Three
  await stores.cluster.startNameServers()
  await a.start(ORDERED)
  await b.start()
  await stores.cluster.createTopic(await stores.leader([a, b]), 'orders')
  await stores.send(await stores.leader([a, b]), 'one')
  await stores.until(() => b.services.store.maxOffset('orders', 0) === 1)
  stores.end()
  // The broker with the data runs, but refuses the others, which have another secret.
  a.simHost.replaceDisk()
  await b.start({ haSharedSecret: 'other' })
  for (const node of [a, c]) await node.start(ORDERED)
  await stores.pass(ELECTIONS_MS)
  ok(!stores.nodes.some(isLeader))
  b.kill()
  await b.start({ haSharedSecret: '' })
  equal(await stores.leader(), b)
  await stores.untilSame()
  deepEqual(await stores.shown(), [['one'], ['one'], ['one']])
  stores.end()
})

for (const size of [3, 5]) {
  test(`a group of ${size} that has lost all disks but one goes on with that one, and not before`, async () => {
    const stores = await Stores.withMessages(SEED + size, size, 'one')
    const [survivor, ...lost] = stores.nodes as Three
    stores.end()
    for (const node of lost) node.simHost.replaceDisk()
    await stores.join(...lost)
    await stores.pass(ELECTIONS_MS)
    ok(!lost.some(isLeader))
    await stores.join(survivor)
    equal(await stores.leader(), survivor)
    ok(stores.codes.has('RAFT_MAJORITY_LOST'))
    await stores.untilSame()
    for (const texts of await stores.shown()) deepEqual(texts, ['one'])
    stores.end()
  })
}

for (const [key, code] of [
  ['brokerClusterName', 'RAFT_CLUSTER_MISMATCH'],
  ['brokerName', 'RAFT_NAME_MISMATCH'],
] as const) {
  test(`a node with another ${key} is refused`, async () => {
    const stores = new Stores(SEED + 2, 2, { dLegerGroup: 'shared' })
    await stores.nodes[0]!.start()
    await stores.nodes[1]!.start({ [key]: 'other' })
    await stores.until(() => problemsOf(stores.nodes[0]!).includes(code))
    stores.end()
  })
}

test('a copy of the broker.conf of a member neither disturbs that member nor counts in its place', async () => {
  const stores = await Stores.withMessages(SEED + 4, 3, 'one')
  const leader = await stores.leader()
  const [member, down] = stores.nodes.filter((node) => node !== leader) as Three
  const copy = stores.cluster.node('10.0.0.9', { ...member.values, bindAddress: '10.0.0.9' })
  down.kill()
  await copy.start()
  await stores.until(() => problemsOf(copy).includes('RAFT_ID_TWICE'))
  await stores.pass(2000)
  await stores.send(leader, 'two')
  member.kill()
  ok((await stores.cluster.send(leader, 'orders', 'three')).code !== ResponseCode.SUCCESS)
  copy.kill()
  stores.end()
})
