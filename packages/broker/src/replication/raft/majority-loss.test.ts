// Two of three members lose their disks, and with them a message that a consumer has read.
import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import { pullRequest } from '../../testing/requests.ts'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { Stores } from './testing/stores.ts'

/** `survivor` has only the first of two messages. The other members are down, and their disks are empty. */
async function loseMajority(seed: number) {
  const stores = await Stores.withMessages(seed, 3, 'a')
  const leader = await stores.leader()
  const survivor = stores.nodes.find((node) => node !== leader)!
  const emptied = stores.nodes.filter((node) => node !== survivor)
  const { network } = stores.cluster.world
  network.partition(
    [survivor.host],
    emptied.map(({ host }) => host),
  )
  await stores.send(leader, 'lost')
  for (const node of emptied) {
    node.kill()
    node.simHost.replaceDisk()
  }
  await stores.pass(5000)
  network.heal()
  return { emptied, stores, survivor }
}

async function assertRewound(stores: Stores, leader: BrokerNode): Promise<void> {
  const { cluster } = stores
  await stores.send(leader, 'b', 'c')
  const pulled = await cluster.ask(leader.address, pullRequest({ queueOffset: 2 }))
  equal(pulled.fields.get('nextBeginOffset'), '1')
  deepEqual(await cluster.texts(leader, 'orders', 1), ['b', 'c'])
}

test('a consumer that returns late after a majority loss skips no new message', async () => {
  const { emptied, stores } = await loseMajority(1)
  await stores.join(...emptied)
  await assertRewound(stores, await stores.leader())
})

test('an offset that the survivor accepted before its election is lowered', async () => {
  const { emptied, stores, survivor } = await loseMajority(2)
  survivor.services.groups.find('g')
  equal(await stores.cluster.commit(survivor, 'g', 'orders', 2), ResponseCode.SUCCESS)
  await stores.join(...emptied)
  await assertRewound(stores, await stores.leader())
  await stores.pass(3000)
  const stored = stores.nodes.map(({ services }) => services.offsets.queryOffset('g', 'orders', 0))
  deepEqual(stored, [1, 1, 1])
})

test('a majority loss is recorded once, although the new leader crashes at its first commit', async () => {
  const { emptied, stores, survivor } = await loseMajority(3)
  const member = survivor.services.ha.raft!
  const { appended } = survivor.services.store.replication
  // Without role changes, the leader writes no snapshot of its tables.
  member.changed = () => {}
  await stores.join(...emptied)
  await stores.until(() =>
    emptied.every(({ services }) => services.ha.raft!.node.commit > appended),
  )
  await stores.pass(1000)
  survivor.kill()
  await assertRewound(stores, await stores.leader(emptied))
  await stores.join(survivor)
  await stores.untilSame()
  stores.end()
  await stores.join(...stores.nodes)
  await stores.leader()
  await stores.untilSame()
  for (const { services } of stores.nodes) equal(services.logBreaks.losses.length, 1)
})

test('losing one disk is not recorded as a data loss', async () => {
  const stores = await Stores.withMessages(4, 3, 'a')
  stores.end()
  stores.nodes[0]!.simHost.replaceDisk()
  await stores.join(...stores.nodes)
  deepEqual((await stores.leader()).services.logBreaks.losses, [])
})
