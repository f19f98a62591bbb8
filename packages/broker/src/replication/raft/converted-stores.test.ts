import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import { type MessageExt, MessageSysFlag, SystemTopic } from '@apogee/protocol'
import { convertStore } from '@apogee/store'
import { DLedgerStore } from '@apogee/store/testing'
import { readMessage } from '../../redelivery/read-message.ts'
import { CommitLookup } from '../../transaction/commit-lookup.ts'
import { readHalf } from '../../transaction/half-record.ts'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { isLeader } from './testing/raft-brokers.ts'
import { MASTER, problemsOf, Stores } from './testing/stores.ts'
import { WitnessGroup } from './testing/witness-group.ts'

const FILE_SIZE = 65_536
const ORDERS = 20
const SIZES = {
  mappedFileSizeCommitLog: FILE_SIZE,
  mappedFileSizeConsumeQueue: 2000,
  maxMessageSize: 16_384,
  maxHashSlotNum: 64,
  maxIndexNum: 1000,
}

async function setUp(seed: number, preferredLeaderId = ''): Promise<Stores> {
  const stores = new Stores(seed, 3, { ...SIZES, preferredLeaderId })
  await stores.cluster.startNameServers()
  return stores
}

/** Gives a node a DLedger store, converts it ahead, and finishes after `stop` has changed it. */
async function seedMember(
  { cluster, nodes }: Stores,
  node: BrokerNode,
  stop: (old: DLedgerStore) => void,
): Promise<void> {
  await node.start(MASTER)
  const target = node.services.store.options
  await node.stop()
  node.simHost.replaceDisk()
  const env = node.simHost.boot()
  const selfId = `n${nodes.indexOf(node)}`
  const old = new DLedgerStore(env.disk, '/old', 0, { fileSize: FILE_SIZE, selfId })
  old.add({ topic: 'gone-early' })
  for (let i = 0; i < 8; i++) old.add({ topic: 'filler', body: Buffer.alloc(10_000) })
  for (const topic of ['gone', 'again']) for (const queueId of [0, 1]) old.add({ topic, queueId })
  old.commit()
  // All records have the store host of n1.
  const source = { ...old.source, addresses: [`127.0.0.1:${nodes.indexOf(node)}`] }
  const work = { clock: env.clock, disk: env.disk, source, target }
  await cluster.settle(convertStore({ ...work, isAhead: true }))
  stop(old)
  await cluster.settle(convertStore(work))
  node.simHost.cutPower()
}

function addOrders(old: DLedgerStore, count: number): void {
  old.add({ topic: 'again', queueOffset: 0, body: Buffer.from('new') })
  for (let i = 0; i < count; i++) old.add({ topic: 'orders', body: Buffer.alloc(4000, 65 + i) })
}

/** Only the leader knows the deletions, an idle topic, and an offset that was reset. */
function stopLeader(old: DLedgerStore, count = ORDERS): void {
  for (const topic of ['gone-early', 'gone', 'again']) old.deleteTopic(topic)
  addOrders(old, count)
  const rows = ['idle', 'again', 'orders'].map(
    (topicName) =>
      [topicName, { topicName, readQueueNums: 3, writeQueueNums: 3, perm: 6 }] as const,
  )
  old.write(
    'config/topics.json',
    Buffer.from(JSON.stringify({ topicConfigTable: Object.fromEntries(rows) })),
  )
  old.write('config/consumerOffset.json', Buffer.from('{"offsetTable":{"orders@g":{0:2}}}'))
}

function stopFollower(old: DLedgerStore, count = ORDERS): void {
  addOrders(old, count)
  old.write('config/consumerOffset.json', Buffer.from('{"offsetTable":{"orders@g":{0:5}}}'))
}

/** Checks each member as the leader, before and after a restart. */
async function assertFounded(stores: Stores): Promise<void> {
  const { cluster, nodes } = stores
  await stores.leader()
  await stores.pass(3000)
  await stores.send(await stores.leader(), 'first')
  for (let round = 0; round < 2; round++) {
    for (const node of nodes) {
      await stores.pass(2000)
      await stores.lead(node)
      const { store, topics } = node.services
      equal((await cluster.allTexts(node, 'orders')).length, ORDERS + 1)
      equal(await cluster.offset(node, 'g', 'orders'), 2)
      deepEqual(await cluster.allTexts(node, 'again'), ['new'])
      deepEqual([store.maxOffset('again', 1), store.maxOffset('gone', 0)], [0, 0])
      const queues = ['idle', 'gone', 'gone-early'].map(
        (name) => topics.select(name)?.readQueueNums,
      )
      deepEqual(queues, [3, undefined, undefined])
    }
    stores.end()
    if (round === 0) await stores.join(...nodes)
  }
}

test("seeded members found a group with the longest log and the former leader's tables, in any start order", () =>
  seeds({ quick: 3, long: 20 }).each(async (seed) => {
    const prng = new Prng(seed)
    const stores = await setUp(seed, prng.chance(0.5) ? 'n1' : '')
    const [leader, longest, rival] = [prng.below(3), prng.below(3), prng.below(3)]
    for (const [i, node] of stores.nodes.entries()) {
      await seedMember(stores, node, (old) => {
        const stop = i === leader ? stopLeader : stopFollower
        stop(old, i === longest || prng.chance(0.3) ? ORDERS : 5 + prng.below(ORDERS - 5))
        old.vote(`n${i === rival ? i : leader}`)
        if (prng.chance(0.5)) old.disk.remove(`/old/${old.fileOf(0)}`)
      })
    }
    const late = stores.nodes[prng.below(3)]!
    const early = stores.nodes.filter((node) => node !== late)
    await stores.join(...early)
    await stores.pass(8000)
    ok(!early.some(isLeader))
    match(problemsOf(early[0]!), /RAFT_MEMBERS_AWAITED/)
    await stores.join(late)
    await stores.pass(prng.below(2000))
    const restarted = stores.nodes[prng.below(3)]!
    restarted.kill()
    await stores.join(restarted)
    await assertFounded(stores)
  }))

test('empty members copy a converted store without its deleted topics', async () => {
  const stores = await setUp(1)
  await seedMember(stores, stores.nodes[1]!, stopLeader)
  await stores.join(...stores.nodes)
  await assertFounded(stores)
})

test('without the store that has the deciding vote, the last record identifies the leader', async () => {
  const stores = await setUp(1)
  for (const [i, stop] of [stopFollower, stopLeader].entries()) {
    await seedMember(stores, stores.nodes[i]!, (old) => {
      stop(old)
      old.vote(`n${i}`)
    })
  }
  await stores.join(...stores.nodes)
  await assertFounded(stores)
})

test('a converted store founds a group with a witness, and a seeded or empty member', async () => {
  for (const isSeeded of [true, false]) {
    const group = new WitnessGroup(1, SIZES)
    await group.cluster.startNameServers()
    if (isSeeded) await seedMember(group, group.nodes[0]!, stopFollower)
    await seedMember(group, group.nodes[1]!, stopLeader)
    await group.startWitness()
    await group.join(...group.nodes)
    await assertFounded(group)
  }
})

test('a member with the uncommitted entries of a deposed leader is refused, and joins with an empty store', async () => {
  const stores = await setUp(1)
  const [deposed, follower, leader] = stores.nodes as [BrokerNode, BrokerNode, BrokerNode]
  await seedMember(stores, deposed, (old) => {
    stopFollower(old, ORDERS - 1)
    old.add({ topic: 'orders' })
  })
  for (const [node, stop] of [
    [follower, stopFollower],
    [leader, stopLeader],
  ] as const) {
    await seedMember(stores, node, (old) => {
      stop(old)
      old.vote('n2')
    })
  }
  await stores.join(...stores.nodes)
  await stores.pass(8000)
  ok(!stores.nodes.some(isLeader))
  match(problemsOf(leader), /RAFT_LOG_DIFFERS/)
  deposed.simHost.replaceDisk()
  await stores.join(deposed)
  await assertFounded(stores)
})

test('a converted store that has run as a master founds the group with its own tables', async () => {
  const stores = await setUp(1)
  for (const [i, node] of stores.nodes.entries()) {
    await seedMember(stores, node, i === 2 ? stopLeader : stopFollower)
  }
  await stores.runAlone(stores.nodes[2]!)
  await stores.join(...stores.nodes)
  await assertFounded(stores)
})

test('a converted commit without an op record is matched with its half message', async () => {
  const stores = await setUp(1)
  const node = stores.nodes[0]!
  const fields = { UNIQ_KEY: 'key', REAL_TOPIC: 'orders', REAL_QID: '0', PGROUP: 'p' }
  const properties = new Map(Object.entries(fields))
  await seedMember(stores, node, (old) => {
    const add = (bornTimestamp: number): MessageExt =>
      old.add({ topic: SystemTopic.TRANS_HALF, properties, bornTimestamp })
    const preparedTransactionOffset = [add(1), add(2)][0]!.physicalOffset
    const sysFlag = MessageSysFlag.TRANSACTION_COMMIT
    old.add({ topic: 'orders', properties, sysFlag, preparedTransactionOffset })
  })
  await node.start(MASTER)
  const { config, store } = node.services
  const lookup = new CommitLookup(config, { ...node.services, clock: stores.cluster.world.clock })
  const isCommitted = async (offset: number): Promise<boolean> => {
    const record = await store.readRecord(store.positionOf(SystemTopic.TRANS_HALF, 0, offset))
    const message = readMessage(record)!
    return await lookup.isCommitted(readHalf(message)!, message, false)
  }
  deepEqual(await stores.cluster.settle(Promise.all([0, 1].map(isCommitted))), [true, false])
  stores.end()
})
