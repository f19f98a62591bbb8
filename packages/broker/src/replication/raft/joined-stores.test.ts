import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { formatProperties, ResponseCode } from '@apogee/protocol'
import { sendRequest } from '../../testing/requests.ts'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { isLeader } from './testing/raft-brokers.ts'
import { MASTER, SLAVE, Stores } from './testing/stores.ts'

// Brokers whose stores have a past of their own are started as one Raft group.

const SEED = 15_000
const EMPTY = { storePathRootDir: '/empty' } as const

/** A master has messages, and its slave has them too. Both are stopped. */
async function masterAndSlave(seed: number): Promise<Stores> {
  const stores = new Stores(seed)
  const { cluster, nodes } = stores
  const [master, slave] = nodes as [BrokerNode, BrokerNode]
  await cluster.startNameServers()
  await master.start(MASTER)
  await cluster.createTopic(master, 'orders')
  await slave.start(SLAVE)
  await stores.send(master, 'both')
  await cluster.until(() => slave.services.store.maxOffset('orders', 0) === 1)
  return stores
}

/** A group with one message, whose brokers were then stopped. The last one has the end of the log. */
async function stoppedGroup(seed: number): Promise<Stores> {
  const stores = new Stores(seed)
  await stores.start()
  const leader = await stores.leader()
  await stores.cluster.createTopic(leader, 'orders')
  await stores.send(leader, 'group')
  await stores.untilSame()
  await stores.stop()
  return stores
}

test('masters with messages of their own do not become one group, and say why', async () => {
  const stores = new Stores(SEED)
  const { cluster, nodes } = stores
  await cluster.startNameServers()
  for (const node of nodes) {
    await node.start(MASTER)
    await cluster.createTopic(node, 'orders')
    await cluster.fill(node, 'orders', 3)
    await node.stop()
  }
  await stores.join(...nodes)
  await stores.pass(10_000)
  ok(!nodes.some(isLeader))
  ok(stores.codes.has('RAFT_LOG_DIFFERS'), [...stores.codes].join(', '))
  stores.end()
})

test('a master and its slave that has taken messages as the master do not become one group', async () => {
  const stores = await masterAndSlave(SEED + 1)
  const { nodes } = stores
  const [master, slave] = nodes as [BrokerNode, BrokerNode]
  await slave.stop()
  await stores.send(master, 'old1', 'old2')
  await master.stop()
  await stores.runAlone(slave, 'new1', 'new2', 'new3')
  await stores.join(...nodes)
  await stores.pass(10_000)
  ok(!nodes.some(isLeader))
  ok(stores.codes.has('RAFT_LOG_DIFFERS'), [...stores.codes].join(', '))
  // The operator chooses one of the two.
  slave.kill()
  await slave.start(EMPTY)
  await stores.leader()
  await stores.untilSame()
  deepEqual(new Set((await stores.shown()).map(String)), new Set(['both,old1,old2']))
  stores.end()
})

test('messages that only the master has are not lost when its slave and an empty broker join it', async () => {
  for (let seed = SEED + 10; seed < SEED + 16; seed++) {
    const stores = await masterAndSlave(seed)
    const { nodes } = stores
    const [master, slave, empty] = nodes as [BrokerNode, BrokerNode, BrokerNode]
    await slave.stop()
    await stores.send(master, 'last')
    await master.stop()
    await stores.join(master, slave, empty)
    await stores.leader()
    await stores.untilSame()
    deepEqual(await stores.shown(), [
      ['both', 'last'],
      ['both', 'last'],
      ['both', 'last'],
    ])
    stores.end()
  }
})

test('a master leads the group that it forms with two empty brokers', async () => {
  for (let seed = SEED + 20; seed < SEED + 26; seed++) {
    const stores = await masterAndSlave(seed)
    const { nodes } = stores
    await nodes[0]!.stop()
    await nodes[1]!.stop()
    nodes[1]!.values = { ...nodes[1]!.values, ...EMPTY }
    await stores.join(...nodes)
    equal(await stores.leader(), nodes[0])
    await stores.untilSame()
    deepEqual(await stores.shown(), [['both'], ['both'], ['both']])
    stores.end()
  }
})

test('a group waits for its leader when that dies while an empty broker copies its log', async () => {
  const stores = new Stores(SEED + 4)
  const { cluster, nodes } = stores
  const [master, second, empty] = nodes as [BrokerNode, BrokerNode, BrokerNode]
  await cluster.startNameServers()
  await master.start(MASTER)
  await cluster.createTopic(master, 'orders')
  for (let i = 0; i < 20; i++) await stores.send(master, 'x'.repeat(250_000))
  await master.stop()
  const logEnd = (node: BrokerNode): number => node.services.store.watermarks.appended
  await stores.join(...nodes)
  await stores.leader([master])
  await stores.untilSame()
  empty.simHost.replaceDisk()
  await stores.join(empty)
  await stores.until(() => logEnd(empty) > 0)
  ok(logEnd(empty) < logEnd(master))
  master.kill()
  await stores.pass(5000)
  ok(![second, empty].some(isLeader))
  ok(stores.codes.has('RAFT_MEMBERS_AWAITED'))
  await stores.join(master)
  await stores.leader()
  await stores.untilSame()
  stores.end()
})

test('a group goes on with the messages that one of its brokers took alone', async () => {
  for (let seed = SEED + 30; seed < SEED + 36; seed++) {
    const stores = await stoppedGroup(seed)
    const [first, second, alone] = stores.nodes as [BrokerNode, BrokerNode, BrokerNode]
    await stores.runAlone(alone, 'alone1', 'alone2')
    await stores.join(...(seed % 2 === 0 ? [first, second, alone] : [alone, second, first]))
    await stores.send(await stores.leader(), 'after')
    await stores.untilSame()
    for (const texts of await stores.shown()) {
      deepEqual(texts, ['group', 'alone1', 'alone2', 'after'])
    }
    stores.end()
  }
})

test('a broker that took messages alone stays out of a group that has gone on without it', async () => {
  const stores = await stoppedGroup(SEED + 2)
  const [first, second, alone] = stores.nodes as [BrokerNode, BrokerNode, BrokerNode]
  await stores.runAlone(alone, 'alone')
  await stores.join(first, second)
  await stores.send(await stores.leader([first, second]), 'after')
  await stores.join(alone)
  await stores.pass(10_000)
  ok(stores.codes.has('RAFT_LOG_DIFFERS'), [...stores.codes].join(', '))
  deepEqual(await stores.shown(), [['group', 'after'], ['group', 'after'], []])
  // Its messages are still there.
  await alone.stop()
  await alone.start(MASTER)
  deepEqual(await stores.cluster.allTexts(alone, 'orders'), ['group', 'alone'])
  stores.end()
})

test('a broker that took messages alone stays out of a group that has deleted all messages from before', async () => {
  const stores = await stoppedGroup(SEED + 5)
  const [first, second, alone] = stores.nodes as [BrokerNode, BrokerNode, BrokerNode]
  await stores.runAlone(alone, 'alone')
  const { appended: end } = alone.services.store.watermarks
  await stores.join(first, second)
  const group = [first, second]
  const leader = await stores.leader(group)
  for (let i = 0; i < 14; i++) await stores.send(leader, 'x'.repeat(250_000))
  await stores.pass(1500)
  for (const { simHost } of group) simHost.jumpWall(80 * 3_600_000)
  await stores.until(() => {
    for (const { services } of group) services.store.deleteExpiredNow()
    return group.every(({ services }) => services.store.replication.minOffset > end)
  })
  await stores.join(alone)
  await stores.pass(500)
  const { logs } = alone.services.ha.raft!.node
  const answer = logs.answer.bind(logs)
  let greetings = 0
  logs.answer = (...both) => {
    greetings++
    return answer(...both)
  }
  await stores.pass(10_000)
  ok(stores.codes.has('RAFT_LOG_DIFFERS'), [...stores.codes].join(', '))
  ok(!isLeader(alone) && isLeader(await stores.leader(group)))
  // The others try again, but at a pace that costs nothing.
  ok(greetings > 2 && greetings <= 12, `${greetings}`)
  stores.end()
})

test('the last broker of a lost majority and the brokers that are found again do not mix their messages', async () => {
  for (let seed = SEED + 40; seed < SEED + 44; seed++) {
    const stores = new Stores(seed)
    const { cluster, nodes } = stores
    await stores.start()
    const leader = await stores.leader()
    await cluster.createTopic(leader, 'orders')
    await stores.send(leader, 'group')
    await stores.untilSame()
    const last = nodes.find((node) => node !== leader)!
    last.kill()
    await stores.send(leader, 'lost1', 'lost2')
    for (const node of nodes) node.kill()
    await stores.runAlone(last, ...Array.from({ length: seed % 4 }, (_, i) => `alone${i}`), 'alone')
    await stores.join(...nodes)
    await stores.pass(10_000)
    ok(stores.codes.has('RAFT_LOG_DIFFERS'), [...stores.codes].join(', '))
    const found = await stores.shown()
    for (const [place, texts] of found.entries()) {
      deepEqual(texts, nodes[place] === last ? [] : ['group', 'lost1', 'lost2'])
    }
    stores.end()
  }
})

test('brokers of a former group that were a master and its slaves form a group without copying', async () => {
  const stores = await stoppedGroup(SEED + 3)
  const [third, slave, master] = stores.nodes as [BrokerNode, BrokerNode, BrokerNode]
  await master.start(MASTER)
  await stores.send(master, 'alone1')
  await slave.start(SLAVE)
  await stores.send(master, 'alone2')
  await stores.until(() => slave.services.store.maxOffset('orders', 0) === 3)
  await slave.stop()
  await master.stop()
  await stores.join(slave, third, master)
  await stores.send(await stores.leader(), 'after')
  await stores.untilSame()
  for (const texts of await stores.shown()) {
    deepEqual(texts, ['group', 'alone1', 'alone2', 'after'])
  }
  stores.end()
})

test('a broker that was connected before the group went on without it does not lead the others later', async () => {
  let found = 0
  for (let seed = SEED + 50; seed < SEED + 58; seed++) {
    const stores = await stoppedGroup(seed)
    const { network } = stores.cluster.world
    const [first, second, alone] = stores.nodes as [BrokerNode, BrokerNode, BrokerNode]
    await stores.runAlone(alone, 'alone')
    // `second` connects to both others, which do not reach each other. `first` has waited longer for a leader.
    network.partition([first.host], [alone.host])
    await stores.join(first, second)
    await stores.pass(300)
    await stores.join(alone)
    if ((await stores.leader()) !== first) {
      stores.end()
      continue
    }
    found++
    await stores.send(first, 'after')
    await stores.pass(1000)
    first.kill()
    await stores.pass(5000)
    ok(![second, alone].some(isLeader))
    network.heal()
    await stores.join(first)
    await stores.leader([first, second])
    await stores.pass(2000)
    deepEqual(await stores.shown(), [['group', 'after'], ['group', 'after'], []])
    ok(stores.codes.has('RAFT_LOG_DIFFERS'), [...stores.codes].join(', '))
    stores.end()
  }
  ok(found > 0)
})

const SLAVE_OFFSETS = '/store/config/slaveOffsets.json'

/** Makes the file of offsets on a stopped broker one that an earlier version has written. */
function leaveOffset(node: BrokerNode, offset: number): void {
  const text = `{"offsetTable":{"orders@g":{0:${offset}}}}`
  const { disk } = node.simHost.boot()
  const file = disk.open(SLAVE_OFFSETS, { create: true })
  file.truncate(text.length)
  file.writeNow(Buffer.from(text), 0)
  file.syncNow()
  file.close()
  node.kill()
}

const offsetsOf = ({ nodes }: Stores): number[] =>
  nodes.map(({ services }) => services.offsets.queryOffset('g', 'orders', 0))

test('offsets that an earlier version has left on a broker of a group do not come back', async () => {
  const stores = await stoppedGroup(SEED + 20)
  const { cluster, nodes } = stores
  leaveOffset(nodes[1]!, 1)
  await stores.join(...nodes)
  const leader = await stores.leader()
  await cluster.texts(leader, 'orders')
  equal(await cluster.commit(leader, 'g', 'orders', 0), ResponseCode.SUCCESS)
  await stores.pass(8000)
  deepEqual(offsetsOf(stores), [0, 0, 0])
  await stores.stop()
})

test('offsets that consumers committed to a slave of an earlier version reach the group that it joins', async () => {
  const stores = await masterAndSlave(SEED + 21)
  const [master, slave, third] = stores.nodes as [BrokerNode, BrokerNode, BrokerNode]
  await master.stop()
  await slave.stop()
  leaveOffset(slave, 1)
  // The slave hears no leader at its first start, and dies.
  await stores.join(slave)
  await stores.cluster.pass(3000)
  slave.kill()
  await stores.join(master, slave, third)
  await stores.until(() => offsetsOf(stores).every((offset) => offset === 1))
  await stores.stop()
})

test('delayed messages that a master has delivered do not come again when it founds a group and dies soon', async () => {
  const stores = new Stores(SEED + 22)
  const { cluster, nodes } = stores
  const [master, ...others] = nodes as [BrokerNode, ...BrokerNode[]]
  await cluster.startNameServers()
  await master.start(MASTER)
  await cluster.createTopic(master, 'orders')
  const properties = formatProperties([['DELAY', '1']])
  await cluster.ask(master.address, sendRequest({ topic: 'orders', properties }, 'late'))
  await cluster.until(() => master.services.store.maxOffset('orders', 0) === 1)
  await master.stop()
  await stores.join(...nodes)
  await stores.leader([master])
  await cluster.pass(200)
  master.kill()
  const next = await stores.leader(others)
  await cluster.pass(5000)
  deepEqual(await cluster.allTexts(next, 'orders'), ['late'])
  stores.end()
})
