import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { isLeader, RaftBrokers } from './testing/raft-brokers.ts'

const SEED = 52_700
/** Several elections, each of which could give the group a master. */
const ELECTIONS_MS = 15_000

test('a broker with an empty disk elects no master that lacks messages which its old disk had', async () => {
  const group = await new RaftBrokers(SEED).start()
  const { cluster, nodes } = group
  const first = await group.leader()
  const [away, broken] = nodes.filter((node) => node !== first) as [BrokerNode, BrokerNode]
  await cluster.createTopic(first, 'orders')
  await group.untilSame()
  away.kill()
  equal((await cluster.send(first, 'orders', 'on two disks')).code, ResponseCode.SUCCESS)
  broken.simHost.replaceDisk()
  first.kill()
  await away.start()
  await broken.start()
  await cluster.pass(ELECTIONS_MS)
  equal(
    nodes.some((node) => node !== first && isLeader(node)),
    false,
  )
  await first.start()
  equal(await group.leader(), first)
  await group.untilSame()
  for (const node of nodes) deepEqual(await cluster.allTexts(node, 'orders'), ['on two disks'])
  await group.stop()
})

test('a broker with an empty disk has its whole vote again once it has everything', async () => {
  const group = await new RaftBrokers(SEED + 1).start()
  const { cluster, nodes } = group
  const first = await group.leader()
  const [other, broken] = nodes.filter((node) => node !== first) as [BrokerNode, BrokerNode]
  await cluster.createTopic(first, 'orders')
  await group.untilSame()
  broken.simHost.replaceDisk()
  await broken.start()
  equal((await cluster.send(first, 'orders', 'one')).code, ResponseCode.SUCCESS)
  await group.untilSame()
  first.kill()
  const next = await group.leader([other, broken])
  deepEqual(await cluster.allTexts(next, 'orders'), ['one'])
  await first.start()
  await group.stop()
})

test('a connected member that has copied nothing is not reported as in sync', async () => {
  const group = await new RaftBrokers(SEED).start()
  const leader = await group.leader()
  const empty = group.nodes.find((node) => node !== leader)!
  empty.simHost.replaceDisk()
  await empty.start()
  empty.simHost.disk.faults.failWhen(({ kind }) => kind !== 'read', { stallMs: 60_000 })
  await group.cluster.pass(1000)
  const { connected, inSyncReplicas } = leader.services.ha.master!
  deepEqual({ connected, inSyncReplicas }, { connected: 2, inSyncReplicas: 2 })
})

test('empty members copy a log that names an old address of the only survivor [full]', async () => {
  const group = await new RaftBrokers(58).start()
  const { cluster, nodes } = group
  await cluster.createTopic(await group.leader(), 'orders')
  let dLegerPeers = nodes[0]!.values.dLegerPeers!
  // The first change records the old address of the member that moves second.
  const survivor = nodes[1]!
  for (const moved of [nodes[0]!, survivor]) {
    await moved.stop()
    const leader = await group.leader(nodes.filter((node) => node !== moved))
    dLegerPeers = dLegerPeers.replace(`${moved.host}:40911`, `${moved.host}:40912`)
    equal((await group.setPeers(leader, dLegerPeers)).code, ResponseCode.SUCCESS)
    await moved.start({ dLegerPeers })
    await cluster.send(leader, 'orders', moved.host)
    await group.untilSame()
  }
  for (const node of nodes.filter((one) => one !== survivor)) {
    node.kill()
    node.simHost.replaceDisk()
  }
  for (const node of nodes) if (node !== survivor) await node.start({ dLegerPeers })
  await cluster.pass(3000)
  await group.leader([survivor])
  await group.untilSame()
  equal((await cluster.allTexts(nodes[2]!, 'orders')).length, 2)
})
