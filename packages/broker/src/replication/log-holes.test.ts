import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { RaftBrokers } from './raft/testing/raft-brokers.ts'
import type { BrokerNode, ClusterWorld } from './slave/testing/cluster-world.ts'
import { ReplicaPair } from './testing/replica-pair.ts'

const SEED = 83_300
const FILE_SIZE = 65_536
const FILES = { mappedFileSizeCommitLog: FILE_SIZE } as const
const COUNT = 30
/** The distance of some fields of a record from its body, for the body `last`. */
const FIELDS = { magic: -84, 'queue offset': -61, topic: 6, body: 1 }

const pathOf = (offset: number): string =>
  `/store/commitlog/${String(offset - (offset % FILE_SIZE)).padStart(20, '0')}`

function overwrite(node: BrokerNode, offset: number, bytes: Buffer): void {
  const file = node.simHost.disk.open(pathOf(offset))
  file.writeNow(bytes, offset % FILE_SIZE)
  file.syncNow()
  file.close()
}

/** Fills three files of the log, and returns the place of each message. */
async function fill(cluster: ClusterWorld, node: BrokerNode): Promise<number[]> {
  for (let i = 0; i < COUNT; i++) await cluster.send(node, 'orders', `${i}`.padEnd(5000))
  await cluster.pass(100)
  return Array.from({ length: COUNT }, (_, i) => node.services.store.positionOf('orders', 0, i))
}

/** Checks that the node has exactly the messages outside of `[from, to)`, each at its offset. */
function hasAllBut(node: BrokerNode, places: number[], from: number, to: number): void {
  const { store } = node.services
  equal(store.maxOffset('orders', 0), COUNT)
  for (const [i, place] of places.entries()) {
    if (place < from || place >= to) equal(store.positionOf('orders', 0, i), place)
  }
  ok(store.lacksRecords)
}

const HOLES = {
  'a damaged part': (places: number[]) => [places[3]!, places[5]!],
  'an emptied file': () => [FILE_SIZE, 2 * FILE_SIZE],
}

for (const [what, holeOf] of Object.entries(HOLES)) {
  test(`a master with ${what} in its log seeds a slave, which follows again after restarts`, async () => {
    const pair = new ReplicaPair(SEED, FILES, FILES)
    const { cluster, master, slave } = pair
    await pair.startMaster()
    const places = await fill(cluster, master)
    const [from, to] = holeOf(places) as [number, number]
    await master.stop()
    overwrite(master, from, Buffer.alloc(to - from))
    await master.start()
    await slave.start()
    await pair.untilSame()
    hasAllBut(slave, places, from, to)
    await pair.stop()
    await master.start()
    await slave.start()
    await pair.send('more')
    await pair.untilSame()
    deepEqual(await cluster.texts(slave, 'orders', COUNT), ['more'])
    await pair.stop()
  })
}

test('a hole that grows at its end does not stop the seeding of another slave', async () => {
  const pair = new ReplicaPair(SEED, FILES, FILES)
  const { cluster, master, slave } = pair
  await pair.startMaster()
  const places = await fill(cluster, master)
  await master.stop()
  overwrite(master, places[3]!, Buffer.alloc(places[5]! - places[3]!))
  await master.start()
  await slave.start()
  await pair.untilSame()
  await pair.stop()
  overwrite(master, places[5]!, Buffer.alloc(places[7]! - places[5]!))
  slave.simHost.replaceDisk()
  await master.start()
  await slave.start()
  await pair.untilSame()
  hasAllBut(slave, places, places[3]!, places[7]!)
  await pair.stop()
})

test('a master with an unreadable part of its log seeds a slave, which repairs the hole when the disk recovers', async () => {
  const pair = new ReplicaPair(SEED + 1, FILES, FILES)
  const { cluster, master, slave } = pair
  await pair.startMaster()
  const places = await fill(cluster, master)
  await master.stop()
  await master.start()
  let isBad = true
  const bad = places[3]! + 2000
  master.simHost.disk.faults.failWhen(
    (call) =>
      isBad &&
      call.kind === 'read' &&
      call.path === pathOf(0) &&
      call.position <= bad &&
      bad < call.position + call.length,
    { code: 'EIO' },
  )
  await slave.start()
  await cluster.pass(10_000)
  await pair.untilSame()
  hasAllBut(slave, places, places[2]!, places[5]!)
  isBad = false
  await cluster.until(() => !slave.services.store.lacksRecords)
  equal((await cluster.allTexts(slave, 'orders')).length, COUNT)
  await pair.stop()
})

test('a slave with a hole follows at once when its master has the messages again', async () => {
  const pair = new ReplicaPair(SEED + 5, FILES, FILES)
  const { cluster, master, slave } = pair
  await pair.startMaster()
  const [from, , to] = (await fill(cluster, master)).slice(-4) as [number, number, number]
  await master.stop()
  const backup = master.simHost.backUp()
  overwrite(master, from, Buffer.alloc(to - from))
  await master.start()
  await slave.start()
  await pair.untilSame()
  // By now the slave asks for the missing records only rarely.
  await cluster.pass(30_000)
  await master.stop()
  master.simHost.restore(backup)
  await master.start()
  await cluster.until(() => {
    const { problem, state } = slave.services.ha.slave!.status
    return state === 'following' || problem?.code === 'HA_DIVERGED_TOO_FAR'
  })
  equal(slave.services.ha.slave!.status.state, 'following')
  equal(slave.services.store.lacksRecords, false)
})

test('a Raft group whose copies all have the same hole seeds a new store', async () => {
  const group = await new RaftBrokers(SEED + 2, 3, FILES).start()
  const { cluster, nodes } = group
  await cluster.createTopic(await group.leader(), 'orders', 1)
  const places = await fill(cluster, await group.leader())
  await group.untilSame()
  await group.stop()
  for (const node of nodes) overwrite(node, places[3]!, Buffer.alloc(100))
  for (const node of nodes) await node.start()
  const leader = await group.leader()
  const fresh = nodes.find((node) => node !== leader)!
  await fresh.stop()
  fresh.simHost.replaceDisk()
  await fresh.start()
  await group.untilSame()
  hasAllBut(fresh, places, places[3]!, places[4]!)
  await group.stop()
})

/** Sends three messages, and returns where in the log the body of the last one is. */
async function sendLast(cluster: ClusterWorld, node: BrokerNode): Promise<number> {
  for (const text of ['one', 'two', 'last']) await cluster.send(node, 'orders', text)
  await cluster.pass(100)
  return node.services.store.positionOf('orders', 0, 2) + 88
}

for (const [field, distance] of Object.entries(FIELDS)) {
  for (const which of ['master', 'slave'] as const) {
    test(`a damaged ${field} of the last message of a ${which} is repaired after a clean restart`, async () => {
      const pair = await new ReplicaPair(SEED + 3, FILES, FILES).start()
      const { cluster, master, slave } = pair
      const body = await sendLast(cluster, master)
      await pair.untilSame()
      const node = pair[which]
      await node.stop()
      overwrite(node, body + distance, Buffer.from('X'))
      await node.start()
      equal((await pair.send('next')).fields.get('queueOffset'), '3')
      slave.noticesCuts = true
      for (let i = 0; i < 10; i++) {
        await cluster.pass(500)
        if (slave.isCut) await slave.start()
      }
      await pair.untilSame()
      deepEqual(await cluster.allTexts(node, 'orders'), ['one', 'two', 'last', 'next'])
      await pair.stop()
    })
  }
}

test('a damaged head of the last message of a Raft member is repaired after a clean restart', async () => {
  const group = await new RaftBrokers(SEED + 4, 3, FILES).start()
  const { cluster, nodes } = group
  const leader = await group.leader()
  await cluster.createTopic(leader, 'orders', 1)
  const body = await sendLast(cluster, leader)
  await group.untilSame()
  const node = nodes.find((one) => one !== leader)!
  await node.stop()
  overwrite(node, body - 88, Buffer.alloc(64))
  await node.start()
  await cluster.pass(2000)
  await group.lead(node)
  equal((await cluster.send(node, 'orders', 'next')).fields.get('queueOffset'), '3')
  deepEqual(await cluster.allTexts(node, 'orders'), ['one', 'two', 'last', 'next'])
  await group.stop()
})
