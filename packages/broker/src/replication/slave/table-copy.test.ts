import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { testSeed } from '@apogee/base/testing'
import { DeleteSubscriptionGroupRequestHeader, RequestCode } from '@apogee/protocol'
import { REVIVE_GROUP } from '../../offset/applied-fences.ts'
import { ReplicaPair } from '../testing/replica-pair.ts'
import type { BrokerNode } from './testing/cluster-world.ts'

const SEED = testSeed(82_000)

/** A pair with three messages in `orders`, of which the group `g` has consumed two. The master takes nothing back. */
async function filledPair(seed: number): Promise<ReplicaPair & { events: string[] }> {
  const pair = new ReplicaPair(seed, { haTakeBackTimeout: 0 })
  const { cluster, master, slave } = pair
  const events: string[] = []
  const warn = (fields: object): void => {
    const { event, table = '' } = fields as { event: string; table?: string }
    events.push(`${event} ${table}`.trim())
  }
  cluster.log = { ...cluster.log, warn }
  await pair.start()
  await cluster.fill(master, 'orders', 3)
  await cluster.commit(master, 'g', 'orders', 2)
  await pair.untilSame()
  await cluster.until(() => offsetAt(slave) === 2)
  return Object.assign(pair, { events })
}

function offsetAt({ services }: BrokerNode, group = 'g'): number {
  return services.offsets.queryOffset(group, 'orders', 0)
}

async function deleteGroup(
  pair: ReplicaPair,
  groupName: string,
  cleanOffset: boolean,
): Promise<void> {
  const code = RequestCode.DELETE_SUBSCRIPTIONGROUP
  const header = { groupName, cleanOffset }
  await pair.cluster.call(pair.master.address, code, DeleteSubscriptionGroupRequestHeader, header)
}

for (const brokerName of ['broker-b', 'broker-a']) {
  test(`a slave exchanges no tables with a foreign ${brokerName} at its master's address`, async () => {
    const { cluster, master, slave } = await filledPair(SEED)
    await master.stop()
    await cluster.commit(slave, 'g', 'orders', 3)
    cluster.world.network.partition([master.host], [slave.host])
    master.simHost.replaceDisk()
    await master.start({ brokerName })
    await cluster.createTopic(master, 'orders', 2)
    await cluster.createTopic(master, 'theirs')
    for (let i = 0; i < 9; i++) await cluster.send(master, 'orders', `theirs ${i}`)
    cluster.world.network.heal()
    await cluster.pass(8000)
    equal(offsetAt(master), -1)
    equal(master.services.groups.select('g'), undefined)
    equal(slave.services.topics.select('theirs'), undefined)
    equal(slave.services.topics.select('orders')?.readQueueNums, 4)
    equal(offsetAt(slave), 3)
    equal(slave.services.store.maxOffset('orders', 0), 3)
  })
}

test('a slave takes no tables from another store than the one whose log it copies', async () => {
  const { cluster, master, slave } = await filledPair(SEED + 1)
  const other = cluster.node('10.0.0.7', { namesrvAddr: '' })
  await other.start()
  await cluster.createTopic(other, 'theirs')
  await slave.stop()
  await slave.start({ haMasterAddress: `${master.host}:10912`, haPeerProtocol: 'apogee' })
  await cluster.pass(500)
  slave.services.outer.master.answered('elsewhere', other.address, `${other.host}:10912`)
  await cluster.pass(3000)
  equal(slave.services.ha.slave?.status.state, 'following')
  equal(slave.services.outer.master.addresses?.masterAddr, other.address)
  equal(slave.services.topics.select('theirs'), undefined)
})

test('a slave keeps what its master has lost, says so, and has it as the next master', async () => {
  const { cluster, events, master, slave } = await filledPair(SEED + 2)
  await cluster.createTopic(master, 'idle')
  const mode = { topic: 'orders', consumerGroup: 'g', mode: 'POP', popShareQueueNum: 0 } as const
  master.services.modes.set(mode)
  await cluster.until(() => slave.services.modes.find('orders', 'g') !== undefined)
  await master.stop()
  const { disk } = master.simHost
  for (const name of disk.list('/store/config')) disk.remove(`/store/config/${name}`)
  await master.start()
  master.services.groups.find('h')
  await cluster.commit(master, 'h', 'orders', 1)
  await cluster.until(() => offsetAt(slave, 'h') === 1)
  await cluster.pass(2500)
  deepEqual(
    events.filter((event) => event.startsWith('ha_slave_only_entries')),
    [
      'ha_slave_only_entries topics',
      'ha_slave_only_entries groups',
      'ha_slave_only_entries offsets',
    ],
  )
  master.kill()
  await slave.stop()
  await slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  const { groups, modes, topics } = slave.services
  ok(topics.select('idle') && groups.select('g') && modes.find('orders', 'g'))
  equal(offsetAt(slave), 2)
})

test('a topic that only the slave has goes when an operator deletes it on the master', async () => {
  const { cluster, master, slave } = await filledPair(SEED + 3)
  await cluster.createTopic(master, 'idle')
  await cluster.until(() => slave.services.topics.select('idle') !== undefined)
  await slave.stop()
  master.services.topics.delete(['idle'])
  await slave.start()
  await cluster.pass(2000)
  ok(slave.services.topics.select('idle'))
  await cluster.deleteTopic(master, 'idle')
  await cluster.until(() => slave.services.topics.select('idle') === undefined, 2000)
})

test('a master that records no deletion is believed when it drops what it has listed', async () => {
  const { cluster, master, slave } = await filledPair(SEED + 4)
  const { groups, offsets, topics } = master.services
  offsets.removeOffset('g')
  groups.delete('g')
  await cluster.until(() => offsetAt(slave) === -1 && !slave.services.groups.select('g'), 3000)
  topics.delete(['orders'])
  await cluster.until(() => slave.services.store.queuesOf('orders').length === 0, 3000)
  equal(slave.services.topics.select('orders'), undefined)
})

test('deletions reach a slave that was away, however many and across a restart of the master', async () => {
  const pair = await filledPair(SEED + 5)
  const { cluster, master, slave } = pair
  await slave.stop()
  await cluster.deleteTopic(master, 'orders')
  const { deleted, store } = master.services
  for (let i = 0; i < 600; i++) deleted.add(`later-${i}`, store.maxPhysicalOffset)
  await deleteGroup(pair, 'g', false)
  await master.stop()
  await master.start()
  await slave.start()
  await cluster.until(() => slave.services.groups.select('g') === undefined)
  equal(slave.services.topics.select('orders'), undefined)
  deepEqual(slave.services.store.queuesOf('orders'), [])
  equal(offsetAt(slave), -1)
})

test('a group that was deleted with its offsets and created again has no old offset on the slave', async () => {
  const pair = await filledPair(SEED + 6)
  const { cluster, master, slave } = pair
  await slave.stop()
  await deleteGroup(pair, 'g', true)
  master.services.groups.find('g')
  await slave.start()
  await cluster.until(() => offsetAt(slave) === -1, 3000)
  ok(slave.services.groups.select('g'))

  // The same record does not delete the offsets of the new group later.
  await cluster.commit(master, 'g', 'orders', 1)
  await cluster.until(() => offsetAt(slave) === 1)
  await slave.stop()
  master.services.offsets.removeOffset('g')
  await slave.start()
  await cluster.pass(2000)
  equal(offsetAt(slave), 1)
})

test('a kept offset does not count messages that the slave copies later', async () => {
  const { cluster, master, slave } = await filledPair(SEED + 7)
  await cluster.commit(master, 'g', 'orders', 5)
  await cluster.until(() => offsetAt(slave) === 5)
  await slave.stop()
  master.services.offsets.removeOffset('g')
  await cluster.fill(master, 'orders', 4)
  await slave.start()
  await cluster.until(() => offsetAt(slave) === 3, 3000)
})

for (const [name, offset, listsOtherQueue, expected] of [
  ['drops POP progress that its master lacks when an offset is lowered', 1, false, -1],
  ['also drops it when the master lists another revive queue', 1, true, -1],
  ['keeps POP progress that its master lacks when no offset is lowered', 2, true, 0],
] as const) {
  test(`a slave ${name}`, async () => {
    const { cluster, master, slave } = await filledPair(SEED + 20)
    const topic = 'rmq_sys_REVIVE_LOG_DefaultCluster'
    const progressOf = (queueId: number): number =>
      slave.services.offsets.queryOffset(REVIVE_GROUP, topic, queueId)
    const { offsets } = master.services
    offsets.commitOffset(REVIVE_GROUP, topic, 0, 0)
    await cluster.until(() => progressOf(0) === 0)
    await slave.stop()
    // The table of a master that has restarted from an older file.
    offsets.removeTable(topic, REVIVE_GROUP)
    if (listsOtherQueue) offsets.commitOffset(REVIVE_GROUP, topic, 1, 0)
    offsets.commitOffset('g', 'orders', 0, offset)
    offsets.commitOffset('marker', 'orders', 0, 1)
    await slave.start()
    await cluster.until(() => offsetAt(slave, 'marker') === 1)
    deepEqual([offsetAt(slave), progressOf(0)], [offset, expected])
  })
}
