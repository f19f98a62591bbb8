// No event loop turn of a broker or NameServer grows with the tables while servers register, replicate and fail over.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { assertShortTurns } from '@apogee/env/testing'
import { FIRST_PAGE, PAGE_FIELD } from '@apogee/protocol'
import { RemotingClient } from '@apogee/remoting'
import { largeGroup, largeTopic, writeLargeTables } from '../testing/large-tables.ts'
import { type BrokerNode, nameServerHost } from '../testing/server-world.ts'
import { MASTER, SLAVE, Stores } from './raft/testing/stores.ts'

/** Encoding or decoding any of these tables in one turn exceeds the bound of `assertShortTurns`. */
const SIZES = { topics: 3000, groups: 3000, retryTopics: 1000 }

function sizesOf({ services: { groups, offsets, topics } }: BrokerNode): number[] {
  return [topics.size, groups.size, offsets.size]
}

async function largeMaster(): Promise<Stores> {
  const stores = new Stores(1, 3)
  writeLargeTables(stores.nodes[0]!.simHost.disk, SIZES)
  await stores.cluster.startNameServers()
  await stores.nodes[0]!.start(MASTER)
  return stores
}

function inShortTurns({ cluster, nodes }: Stores, action: () => Promise<void>): Promise<void> {
  const hosts = [...nodes.map(({ simHost }) => simHost), cluster.world.host(nameServerHost(1))]
  return assertShortTurns(hosts, action)
}

test('a master registers and saves large tables, and its slave copies them, in short turns', async () => {
  const stores = await largeMaster()
  const { cluster } = stores
  const [master, slave] = stores.nodes as [BrokerNode, BrokerNode]
  await slave.start(SLAVE)
  await inShortTurns(stores, async () => {
    await cluster.createTopic(master, 'orders')
    master.services.offsets.removeOffset(largeGroup(7))
    master.services.topics.delete([largeTopic(8)])
    await cluster.until(() => String(sizesOf(slave)) === String(sizesOf(master)))
    equal(slave.services.offsets.queryOffset(largeGroup(2999), largeTopic(2999), 7), 0)
    await cluster.pass(6000)
    master.kill()
    await cluster.pass(3000)
  })
  stores.end()
})

test('a Raft group is founded from large tables and fails over in short turns', async () => {
  const stores = await largeMaster()
  const [founder, ...others] = stores.nodes as [BrokerNode, ...BrokerNode[]]
  await stores.cluster.createTopic(founder, 'orders')
  await stores.send(founder, 'before')
  const sizes = sizesOf(founder)
  await founder.stop()
  await stores.join(founder, ...others)
  await inShortTurns(stores, async () => {
    await stores.until(() => others.every((node) => sizesOf(node)[2]! >= sizes[2]!))
    await stores.pass(1000)
    await stores.send(await stores.leader(), 'founded')
    founder.kill()
    await stores.send(await stores.leader(others), 'after')
    await stores.pass(2000)
  })
  for (const node of others) deepEqual(sizesOf(node).slice(1, 2), sizes.slice(1, 2))
  deepEqual(await stores.cluster.allTexts(others[0]!, 'orders'), ['before', 'founded', 'after'])
  stores.end()
})

test('a slave copies POP progress in short turns, and deletion records in pages', async (t) => {
  const stores = new Stores(1, 2)
  const { cluster } = stores
  const [master, slave] = stores.nodes as [BrokerNode, BrokerNode]
  await cluster.startNameServers()
  await master.start(MASTER)
  const { deletedGroups, offsets } = master.services
  const count = 10_000
  for (let index = 0; index < count; index++) {
    const group = largeGroup(index)
    deletedGroups.merge(`deleted-${group}`, [1, 0])
    for (const topic of ['orders', `%RETRY%${group}+orders`]) {
      offsets.merge([{ group, topic, offsets: [[0, 0]] }])
    }
  }
  const requests = t.mock.method(RemotingClient.prototype, 'invoke').mock
  await slave.start(SLAVE)
  await inShortTurns(stores, async () => {
    await cluster.until(() => slave.services.offsets.size >= 2 * count)
  })
  equal([...slave.services.deletedGroups.entries()].length, count)
  const asked = requests.calls.map((call) => call.arguments[1].fields)
  ok(
    asked.some(
      (fields) => fields?.has('deletionRecordsFrom') && fields.get(PAGE_FIELD) !== FIRST_PAGE,
    ),
  )
  stores.end()
})

test('a Raft member applies the records in its log after a crash in short turns', async () => {
  const stores = await largeMaster()
  const [founder, member, other] = stores.nodes as [BrokerNode, BrokerNode, BrokerNode]
  const offsets = sizesOf(founder)[2]!
  await founder.stop()
  await stores.join(founder, member, other)
  await stores.until(() => sizesOf(member)[2]! >= offsets)
  member.kill()
  await stores.join(member)
  ok(sizesOf(member)[2]! < offsets, 'the offsets are only in the log')
  await inShortTurns(stores, () => stores.until(() => sizesOf(member)[2]! >= offsets))
  stores.end()
})

test('a new Raft leader takes over many locks in short turns', async () => {
  const stores = await Stores.withMessages(1, 3, 'before')
  const leader = await stores.leader()
  const others = stores.nodes.filter((node) => node !== leader)
  const count = 30_000
  for (const { services } of others) {
    for (let index = 0; index < count; index++) {
      services.lockOwners.set(largeGroup(index), ['orders@b@0'], 'client')
    }
  }
  await inShortTurns(stores, async () => {
    leader.kill()
    await stores.until(() => others.some(({ services }) => services.locks.size === count))
  })
  stores.end()
})
