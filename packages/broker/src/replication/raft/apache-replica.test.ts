import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import { applyNow } from '@apogee/env'
import { encodeRecord, type MessageExt } from '@apogee/protocol'
import { prepareFolders } from '@apogee/store'
import { encodeCheckpoint } from '../../timer/timer-checkpoint.ts'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { SMALL_FILES } from '../testing/small-files.ts'
import { isLeader } from './testing/raft-brokers.ts'
import { MASTER, problemsOf, SLAVE, Stores } from './testing/stores.ts'
import { WitnessGroup } from './testing/witness-group.ts'

type Files = Record<string, Buffer | string>

function write({ simHost }: BrokerNode, files: Files): void {
  const { disk } = simHost.boot()
  prepareFolders(disk, ['/store/commitlog', '/store/config'])
  for (const [name, content] of Object.entries(files))
    applyNow(disk, [{ kind: 'replace', path: `/store/${name}`, chunks: [Buffer.from(content)] }])
  simHost.kill()
}

function storedBy(
  address: string,
  properties: Record<string, string> = {},
): Pick<MessageExt, 'properties' | 'storeHost'> {
  return { storeHost: { address, port: 10_911 }, properties: new Map(Object.entries(properties)) }
}

function logOf(...records: ReturnType<typeof storedBy>[]): Files {
  const file = Buffer.alloc(SMALL_FILES.mappedFileSizeCommitLog!)
  const zeros = { queueId: 0, flag: 0, sysFlag: 0, reconsumeTimes: 0, preparedTransactionOffset: 0 }
  const fields = {
    ...zeros,
    topic: 'orders',
    body: Buffer.from('m'),
    bornTimestamp: 1,
    storeTimestamp: 1,
  }
  let physicalOffset = 0
  for (const [queueOffset, one] of records.entries()) {
    const record = encodeRecord({
      ...fields,
      ...one,
      version: 1,
      bornHost: one.storeHost,
      queueOffset,
      physicalOffset,
    })
    physicalOffset += record.copy(file, physicalOffset)
  }
  return { [`commitlog/${'0'.repeat(20)}`]: file }
}

function tablesOf(offset: number | null, ...topics: string[]): Files {
  const rows = topics.map(
    (topicName) =>
      [topicName, { topicName, readQueueNums: 3, writeQueueNums: 3, perm: 6 }] as const,
  )
  return {
    'config/topics.json': JSON.stringify({ topicConfigTable: Object.fromEntries(rows) }),
    'config/consumerOffset.json': `{"offsetTable":{${offset === null ? '' : `"orders@g":{0:${offset}}`}}}`,
  }
}

function timersAt(dueMs: number): Files {
  const version = { stateVersion: 0, timestamp: 0, counter: 0 }
  return { 'config/timercheck': encodeCheckpoint({ dueMs, logEnd: 0, queueOffset: 0 }, version) }
}

const CURRENT = tablesOf(0, 'orders', 'idle')
/** From before an offset reset and the deletion of two topics, so these tables look more advanced. */
const STALE = tablesOf(1, 'orders', 'gone-1', 'gone-2')
const WITHOUT_OFFSETS = tablesOf(null, 'orders')

/** Each returns the files of both stores, then those of only the master, and those of only the slave. */
const PASTS: Record<string, (master: string, slave: string) => [Files, Files, Files]> = {
  'equal logs': (master) => [logOf(storedBy(master)), {}, STALE],
  'a lagging slave': (master) => [
    logOf(storedBy(master)),
    logOf(storedBy(master), storedBy(master)),
    STALE,
  ],
  'a master that lost its end': (master) => [
    logOf(storedBy(master), storedBy(master)),
    logOf(storedBy(master)),
    STALE,
  ],
  'deliveries after a failover': (master, slave) => [
    logOf(
      storedBy(slave),
      storedBy(master),
      storedBy(slave, { REAL_TOPIC: 'orders' }),
      storedBy(slave, { TIMER_DEQUEUE_MS: '1' }),
    ),
    {},
    STALE,
  ],
  'no message since a failover': (_, slave) => [
    { ...logOf(storedBy(slave)), epochFileCheckpoint: '2\n0\n1-0\n2-98\n' },
    timersAt(9000),
    { ...STALE, ...timersAt(6000) },
  ],
  'a failover during the shutdown': (master) => [
    { ...logOf(storedBy(master)), ...timersAt(6000), epochFileCheckpoint: '1\n0\n1-0\n' },
    {},
    { ...WITHOUT_OFFSETS, ...timersAt(9000), epochFileCheckpoint: '2\n0\n1-0\n2-98\n' },
  ],
  'new addresses': () => [logOf(storedBy('10.9.9.9')), {}, WITHOUT_OFFSETS],
  'an Apogee slave': (master) => [
    logOf(storedBy(master)),
    {},
    { ...STALE, 'config/replicaState.json': '{"wasSlave":true,"slaves":[]}' },
  ],
}

async function assertCurrent(stores: Stores): Promise<void> {
  await stores.leader()
  await stores.pass(5000)
  await stores.send(await stores.leader(), 'first')
  for (const node of stores.nodes) {
    const { topics } = node.services
    deepEqual([topics.select('idle')?.readQueueNums, topics.select('gone-1')], [3, undefined])
    equal(await stores.cluster.offset(node, 'g', 'orders'), 0)
  }
}

for (const [past, filesOf] of Object.entries(PASTS)) {
  test(`the tables of an Apache master found the group, although its slave starts first: ${past}`, () =>
    seeds({ quick: 2, long: 16 }).each(async (seed) => {
      const prng = new Prng(seed * 100 + past.length)
      const index = prng.below(2)
      const values = { ...SMALL_FILES, preferredLeaderId: `n${index}` }
      const stores = seed % 2 === 0 ? new Stores(seed, 3, values) : new WitnessGroup(seed, values)
      const [slave, master] = [stores.nodes[index]!, stores.nodes[1 - index]!]
      const [shared, ofMaster, ofSlave] = filesOf(master.host, slave.host)
      write(master, { ...shared, ...CURRENT, ...ofMaster })
      write(slave, { ...shared, ...ofSlave })
      await stores.cluster.startNameServers()
      if (stores instanceof WitnessGroup) await stores.startWitness()
      await stores.join(...stores.nodes.filter((node) => node !== master))
      await stores.pass(8000)
      ok(!isLeader(slave))
      match(problemsOf(slave), /RAFT_/)
      await stores.join(master)
      await stores.pass(prng.below(1500))
      const restarted = stores.nodes[prng.below(2)]!
      restarted.kill()
      await stores.join(restarted)
      await assertCurrent(stores)
      stores.end()
    }))
}

async function pair(): Promise<[Stores, BrokerNode, BrokerNode]> {
  const stores = new Stores(1, 3, SMALL_FILES)
  const [slave, master] = stores.nodes as [BrokerNode, BrokerNode]
  write(master, { ...logOf(storedBy(master.host)), ...CURRENT })
  write(slave, { ...logOf(storedBy(master.host)), ...STALE })
  await stores.cluster.startNameServers()
  return [stores, master, slave]
}

test("with dLegerBootstrap, an Apache master's store does not wait for the third member", async () => {
  const [stores, master, slave] = await pair()
  await slave.start()
  await master.start({ dLegerBootstrap: true })
  equal(await stores.leader([master, slave]), master)
  await stores.join(stores.nodes[2]!)
  await assertCurrent(stores)
  stores.end()
})

test('after a rollback to Apache, the stores must run as a master and its slave before they form a group again', async () => {
  const [stores, master, slave] = await pair()
  await stores.join(...stores.nodes)
  await assertCurrent(stores)
  await stores.lead(master)
  for (const node of [slave, stores.nodes[2]!, master]) await node.stop()
  for (const node of [master, slave]) {
    write(node, { timerwheel: 'x', lock: 'lock by Apogee\n' })
    await rejects(stores.join(node), { code: 'RAFT_STATE_OUTDATED' })
    await node.start(node === master ? MASTER : SLAVE)
  }
  await stores.send(master, 'alone')
  await stores.pass(5000)
  for (const node of [master, slave]) await node.stop()
  await stores.join(...stores.nodes)
  await assertCurrent(stores)
  stores.end()
})

test('a rollback to RocketMQ 4 is detected by its tables', async () => {
  const { follower, group } = await WitnessGroup.running(1)
  await follower.stop()
  write(follower, { lock: 'lock by Apogee\n' })
  await group.join(follower)
  await follower.stop()
  write(follower, {
    ...CURRENT,
    'config/topics.json.bak': STALE['config/topics.json']!,
    lock: 'lock by Apogee\n',
  })
  await rejects(group.join(follower), { code: 'RAFT_STATE_OUTDATED' })
  group.end()
})

test('a member rejoins its group after Apache has failed to start on its store', async () => {
  const [stores, master] = await pair()
  write(master, { lock: 'lock by Apogee\n' })
  await stores.join(...stores.nodes)
  await assertCurrent(stores)
  await master.stop()
  write(master, { timerwheel: 'x' })
  await stores.join(master)
  await assertCurrent(stores)
  stores.end()
})

test('a pair that was rolled back forms a group with its former witness again', async () => {
  const { follower, group, leader } = await WitnessGroup.running(1)
  for (const node of [follower, leader]) await node.stop()
  group.third.kill()
  for (const node of [leader, follower]) {
    write(node, { timerwheel: 'x', lock: 'lock by Apogee\n' })
    await node.start(node === leader ? MASTER : SLAVE)
  }
  await group.cluster.createTopic(leader, 'later')
  await group.send(leader, 'alone')
  await group.pass(5000)
  for (const node of [leader, follower]) await node.stop()
  await group.startWitness()
  await group.join(follower, leader)
  await group.send(await group.leader(), 'again')
  ok((await group.leader()).services.topics.select('later'))
  group.end()
})
