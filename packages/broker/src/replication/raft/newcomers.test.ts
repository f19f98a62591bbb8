import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import { brokerHost } from '../../testing/server-world.ts'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { isLeader, peersOf, RaftBrokers } from './testing/raft-brokers.ts'

const SEED = 29_100
/** Brokers know each other by dLegerPeers alone. */
const ALLOWED = { haAllowedPeers: '' }

for (const isKilled of [true, false]) {
  const how = isKilled ? 'was down' : 'did not hear the master'
  test(`a broker that ${how} while another one joined follows the new one when that leads`, async () => {
    const group = await new RaftBrokers(SEED, 3, ALLOWED).start()
    const { cluster, nodes } = group
    const [first, second, away] = nodes as [BrokerNode, BrokerNode, BrokerNode]
    await group.lead(first)
    if (isKilled) away.kill()
    else cluster.world.network.partition([away.host], [first.host])
    const dLegerPeers = peersOf([...nodes, cluster.node(brokerHost(4))], ['n0', 'n1', 'n2', 'n3'])
    const raft = { enableDLegerCommitLog: true, dLegerSelfId: 'n3', dLegerPeers }
    const fresh = cluster.node(brokerHost(4), { ...ALLOWED, ...raft })
    await fresh.start()
    equal((await group.setPeers(first, dLegerPeers)).code, ResponseCode.SUCCESS)
    await cluster.until(() => first.services.ha.raft!.node.membership.voters.length === 4)
    await group.lead(fresh)
    if (isKilled) await away.start()
    await cluster.until(() => away.services.ha.raft!.node.leader === 'n3')
    await cluster.until(() => away.services.config.values.dLegerPeers === dLegerPeers)
    for (const node of [fresh, away, first, second]) await node.stop()
  })
}

test('a broker that was down while the master moved to another port copies what it lacks', async () => {
  const group = await new RaftBrokers(SEED + 1, 3, ALLOWED).start()
  const { cluster, nodes } = group
  const [first, away, moved] = nodes as [BrokerNode, BrokerNode, BrokerNode]
  await group.lead(first)
  await cluster.createTopic(first, 'orders')
  await group.untilSame()
  away.kill()
  await moved.stop()
  const before = moved.services.config.values.dLegerPeers
  const dLegerPeers = before.replace(`${moved.host}:40911`, `${moved.host}:40999`)
  await moved.start({ dLegerPeers })
  equal((await group.setPeers(await group.leader(), dLegerPeers)).code, ResponseCode.SUCCESS)
  await group.lead(moved)
  equal((await cluster.send(moved, 'orders', 'new')).code, ResponseCode.SUCCESS)
  await away.start()
  await cluster.until(() => away.services.store.maxOffset('orders', 0) === 1)
  await group.stop()
})

test('a stranger at the port of a group does not disturb an election', async () => {
  const group = new RaftBrokers(SEED + 2, 3, ALLOWED)
  const { cluster, nodes } = group
  const { clock } = cluster.world
  let reached = 0
  const info = (fields: { event?: string }): void => {
    if (fields.event === 'raft_peer_reached') reached++
  }
  cluster.log = { ...cluster.log, info }
  await group.start()
  await cluster.pass(1000)
  const first = await group.leader()
  const others = nodes.filter((node) => node !== first)
  first.kill()
  reached = 0
  const { net } = cluster.world.host('127.0.0.1').boot()
  const knock = (): void => {
    for (const { host } of others) net.connect({ host, port: 40_911, timeoutMs: 1000 })
    if (!others.some(isLeader)) clock.after(1, knock)
  }
  knock()
  await group.leader(others)
  equal(reached, 0)
  for (const node of others) await node.stop()
})
