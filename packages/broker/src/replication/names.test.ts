import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import { RaftBrokers } from './raft/testing/raft-brokers.ts'
import { type BrokerNode, ClusterWorld } from './slave/testing/cluster-world.ts'

const SEED = 39_100
const BY_NAME = { haAllowedPeers: '', dLegerPeers: 'n0-b0:40911;n1-b1:40911;n2-b2:40911' }

function groupByName(): RaftBrokers {
  const group = new RaftBrokers(SEED, 3, BY_NAME)
  for (const [i, { host }] of group.nodes.entries()) {
    group.cluster.world.network.setName(`b${i}`, [host])
  }
  return group
}

/** Lets the machine of `node` vanish, and starts its broker with the same disk and `name` at the address `to`. */
async function move(cluster: ClusterWorld, node: BrokerNode, name: string, to: string) {
  node.simHost.cutPower()
  cluster.world.moveHost(node.host, to)
  cluster.world.network.setName(name, [to])
  const moved = cluster.node(to, { ...node.values, bindAddress: to })
  await moved.start()
  return moved
}

for (const delayMs of [1_500, 5_000]) {
  test(`a group of host names elects and fails over while DNS takes ${delayMs} ms`, async () => {
    const group = groupByName()
    const { network, clock } = group.cluster.world
    network.delayLookups(delayMs)
    await group.start()
    ok(clock.monotonicMs() < delayMs + 4_000)
    const first = await group.leader()
    await group.cluster.pass(1_000)
    first.simHost.cutPower()
    const lostMs = clock.monotonicMs()
    await group.leader(group.nodes.filter((node) => node !== first))
    ok(clock.monotonicMs() - lostMs < 4_000)
  })
}

test('a member is admitted when its name resolves late, and when the name has moved', async () => {
  const group = groupByName()
  const { cluster, nodes } = group
  const { network } = cluster.world
  network.setName('b2', [])
  await cluster.startNameServers()
  for (const node of nodes) await node.start()
  await cluster.pass(2_000)
  network.setName('b2', [nodes[2]!.host])
  await group.lead(nodes[2]!)
  const moved = await move(cluster, nodes[1]!, 'b1', '10.0.0.11')
  ok((await cluster.until(() => moved.services.ha.raft!.node.leader === 'n2')) < 4_000)
  nodes[2]!.kill()
  const leader = await group.leader([nodes[0]!, moved])
  equal((await cluster.createTopic(leader, 'orders')).code, ResponseCode.SUCCESS)
  ok(!nodes[0]!.services.ha.raft!.node.isAllowed(nodes[1]!.host))
})

test('a master and a slave that know each other by name follow each other to new addresses', async () => {
  const cluster = new ClusterWorld(SEED)
  cluster.world.network.setName('master', ['10.0.0.1'])
  cluster.world.network.setName('slave', ['10.0.0.2'])
  await cluster.startNameServers()
  const values = { brokerIP1: 'master', haAllowedPeers: 'slave', haTakeBackTimeout: 0 }
  const first = cluster.node('10.0.0.1', { ...values, flushDiskType: 'SYNC_FLUSH' })
  const slave = cluster.slave('10.0.0.2')
  for (const node of [first, slave]) await node.start()
  await cluster.until(() => first.services.ha.master!.connected === 1)
  const master = await move(cluster, first, 'master', '10.0.0.11')
  await cluster.createTopic(master, 'orders')
  await cluster.send(master, 'orders', 'one')
  const hasCopied = ({ services }: BrokerNode): boolean =>
    [...services.topics.all()].some(({ topicName }) => topicName === 'orders') &&
    services.store.watermarks.dispatched > 0
  await cluster.until(() => hasCopied(slave), 12_000)
  const moved = await move(cluster, slave, 'slave', '10.0.0.12')
  await cluster.send(master, 'orders', 'two')
  await cluster.pass(3_000)
  deepEqual(await cluster.texts(moved, 'orders'), ['one', 'two'])
})

/** An address for clients that no broker reaches. */
function outside({ host }: BrokerNode): string {
  return host.replace('10.0.0.', '192.0.2.')
}

test('a slave that reaches only brokerIP2 copies log and tables, and gives them back', async () => {
  const cluster = new ClusterWorld(SEED)
  await cluster.startNameServers()
  const [master, slave] = [cluster.node('10.0.0.1'), cluster.slave('10.0.0.2')]
  for (const node of [master, slave])
    await node.start({ brokerIP1: outside(node), brokerIP2: node.host })
  await cluster.createTopic(master, 'orders')
  await cluster.send(master, 'orders', 'one')
  await cluster.commit(master, 'TOOLS_CONSUMER', 'orders', 1)
  await cluster.pass(3_000)
  deepEqual(await cluster.texts(slave, 'orders'), ['one'])
  equal(await cluster.offset(slave, 'TOOLS_CONSUMER', 'orders'), 1)
  for (const { services } of [master, slave]) {
    ok((await cluster.settle(services.copies.fetch(0, 0, () => true))) !== null)
  }
  master.simHost.replaceDisk()
  await master.start()
  deepEqual(await cluster.texts(master, 'orders'), ['one'])
  equal(await cluster.offset(master, 'TOOLS_CONSUMER', 'orders'), 1)
})

test('a master with an empty volume finds its slave by name while DNS takes 5 s', async () => {
  const cluster = new ClusterWorld(SEED)
  const { network } = cluster.world
  network.setName('ns', cluster.nameServerHosts)
  network.setName('slave', ['10.0.0.2'])
  await cluster.startNameServers()
  const [master, slave] = [cluster.node('10.0.0.1'), cluster.slave('10.0.0.2')]
  await master.start({ namesrvAddr: 'ns:9876' })
  await slave.start({ brokerIP1: 'slave' })
  await cluster.createTopic(master, 'orders')
  await cluster.send(master, 'orders', 'one')
  await cluster.pass(3_000)
  master.simHost.replaceDisk()
  network.delayLookups(5_000)
  await master.start()
  deepEqual(await cluster.texts(master, 'orders'), ['one'])
})

test('a slave asks at the address for clients when the main port is closed at brokerIP2', async () => {
  const cluster = new ClusterWorld(SEED)
  await cluster.startNameServers()
  const [master, slave] = [cluster.node('10.0.0.1'), cluster.slave('10.0.0.2')]
  await master.start({ brokerIP2: '192.0.2.1' })
  await slave.start()
  await cluster.until(() => slave.services.client.peek(master.address)?.established === true, 6_000)
})

test('a follower that reaches only the address in dLegerPeers forwards sends', async () => {
  const group = new RaftBrokers(SEED)
  for (const node of group.nodes) node.values.brokerIP1 = outside(node)
  await group.start()
  const leader = await group.leader()
  await group.cluster.createTopic(leader, 'orders')
  await group.cluster.pass(1_000)
  const follower = group.nodes.find((node) => node !== leader)!
  equal((await group.cluster.send(follower, 'orders', 'one')).code, ResponseCode.SUCCESS)
})
