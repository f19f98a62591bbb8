import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { PullSysFlag, RequestCode, ResponseCode } from '@apogee/protocol'
import { BackupMachine } from '../backup/testing/backup-machine.ts'
import { RaftBrokers } from '../replication/raft/testing/raft-brokers.ts'
import type { BrokerNode } from '../replication/slave/testing/cluster-world.ts'
import { ReplicaPair } from '../replication/testing/replica-pair.ts'
import { heartbeatRequest, type PullHeader, pullRequest } from '../testing/requests.ts'
import { FORWARD_ONLY_FIELD } from '../versions/table-version.ts'

/** Pulls from the master. Returns the offset to which the consumer is moved, or −1. */
async function movedTo(
  pair: ReplicaPair,
  offset: number,
  changes: Partial<PullHeader> = {},
): Promise<number> {
  const { code, fields } = await pair.pull(pair.master, offset, 0, { maxMsgNums: 1, ...changes })
  return code === ResponseCode.PULL_OFFSET_MOVED ? Number(fields.get('nextBeginOffset')) : -1
}

/** A master returns to a state with four messages and the committed offset 2, and then gets ten new messages. */
async function after(
  event: 'restore' | 'snapshot' | 'empty store' | 'power cut' | 'kill',
): Promise<ReplicaPair> {
  const pair = new ReplicaPair(1)
  const { cluster, master } = pair
  await pair.startMaster()
  await cluster.fill(master, 'orders', 4)
  await cluster.commit(master, 'g', 'orders', 2)
  await cluster.pass(6000)
  const machine = new BackupMachine(cluster, () => master.address)
  await machine.backUp()
  if (event === 'restore') await machine.restoreTo(master)
  else if (event === 'empty store') master.simHost.replaceDisk()
  else if (event === 'power cut') master.simHost.cutPower()
  else if (event === 'kill') master.kill()
  else await master.stop()
  await master.start()
  await cluster.fill(master, 'orders', 10)
  return pair
}

for (const event of ['restore', 'snapshot', 'empty store', 'power cut'] as const) {
  test(`${event}: each late consumer is rewound to its first unfinished message`, async () => {
    const pair = await after(event)
    await pair.cluster.pass(130_000)
    await pair.cluster.ask(pair.master.address, heartbeatRequest({}))
    const back = event === 'empty store' ? 0 : 2
    const push = (offset: number): Promise<number> =>
      movedTo(pair, offset, { sysFlag: 5, commitOffset: back })
    deepEqual([await push(8), await push(back), await push(8)], [back, -1, back])
  })
}

test('a restore is remembered over restarts, for commits and for groups that the backup lacks', async () => {
  const pair = await after('restore')
  const { cluster, master } = pair
  const reading = { consumerGroup: 'reading' }
  equal(await movedTo(pair, 4, reading), -1)
  equal(await movedTo(pair, 8), 2)
  await master.stop()
  await master.start()
  await cluster.commit(master, 'g', 'orders', 8)
  equal(await cluster.offset(master, 'g', 'orders'), 4)
  equal(await movedTo(pair, 8, { sysFlag: 5, commitOffset: 8 }), 4)
  equal(await movedTo(pair, 8, { consumerGroup: 'unknown' }), 4)
  equal(await movedTo(pair, 8, reading), -1)
  await cluster.ask(
    master.address,
    heartbeatRequest({ group: 'all', messageModel: 'BROADCASTING' }),
  )
  equal(await movedTo(pair, 8, { consumerGroup: 'all' }), 4)
})

test('a lite pull consumer is rewound if master and slave may both be restored from snapshots', async () => {
  const pair = await new ReplicaPair(2).start()
  const { cluster, master } = pair
  await cluster.fill(master, 'orders', 4)
  await cluster.commit(master, 'g', 'orders', 2)
  await pair.untilSame()
  await master.stop()
  await pair.masterReturns()
  await pair.untilInSync()
  await cluster.fill(master, 'orders', 10)
  const lite = { sysFlag: PullSysFlag.SUBSCRIPTION | PullSysFlag.LITE_PULL }
  const subVersion = Math.ceil(cluster.world.clock.wallMs())
  equal(await movedTo(pair, 8, lite), 2)
  equal(await movedTo(pair, 8, { ...lite, subVersion }), -1)
})

test('offsets of operators, a lookup and the seek of a new consumer are not rewound', async () => {
  const pair = await after('power cut')
  const { cluster, master } = pair
  master.services.offsets.assignResetOffset('orders', 'g', 0, 12)
  deepEqual([await movedTo(pair, 8), await movedTo(pair, 12)], [12, -1])
  master.services.groups.find('clone')
  await cluster.commit(master, 'clone', 'orders', 12)
  equal(await cluster.offset(master, 'clone', 'orders'), 12)
  const set = { consumerGroup: 'clone', topic: 'orders', queueId: '0', commitOffset: '13' }
  const marked = new Map(Object.entries(set)).set('byOperator', 'true')
  await cluster.ask(master.address, { code: RequestCode.UPDATE_CONSUMER_OFFSET, fields: marked })
  equal(await cluster.offset(master, 'clone', 'orders'), 13)
  const handover = new Map(Object.entries(set)).set(FORWARD_ONLY_FIELD, 'true')
  master.services.groups.find('stale')
  handover.set('consumerGroup', 'stale')
  await cluster.ask(master.address, { code: RequestCode.UPDATE_CONSUMER_OFFSET, fields: handover })
  equal(await cluster.offset(master, 'stale', 'orders'), 4)
  const lite = { consumerGroup: 'lite', sysFlag: PullSysFlag.SUBSCRIPTION | PullSysFlag.LITE_PULL }
  equal(await movedTo(pair, 8, lite), 4)
  equal(
    await movedTo(pair, 8, { ...lite, subVersion: Math.ceil(cluster.world.clock.wallMs()) }),
    -1,
  )
  const fields = new Map(Object.entries({ topic: 'orders', queueId: '0' }))
  await cluster.ask(master.address, { code: RequestCode.GET_MAX_OFFSET, fields })
  equal(await movedTo(pair, 14, { consumerGroup: 'new' }), -1)
})

test('a lost position that a replica reports is not accepted as a clone', async () => {
  const { cluster, master } = await after('restore')
  master.services.offsets.commitOffset('other', 'orders', 0, 8)
  const header = { consumerGroup: 'g', topic: 'orders', queueId: '0', commitOffset: '8' }
  const fields = new Map(Object.entries(header)).set('forwardOnly', 'true')
  await cluster.ask(master.address, { code: RequestCode.UPDATE_CONSUMER_OFFSET, fields })
  equal(await cluster.offset(master, 'g', 'orders'), 4)
})

test('a lost position that a slave hands over after the consumer was rewound is not stored', async () => {
  const pair = await after('restore')
  const { cluster, master } = pair
  await pair.slave.start()
  await pair.untilInSync()
  equal(await movedTo(pair, 4), -1)
  const header = { consumerGroup: 'g', topic: 'orders', queueId: '0', commitOffset: '8' }
  const fields = new Map(Object.entries(header)).set(FORWARD_ONLY_FIELD, 'true')
  await cluster.ask(master.address, { code: RequestCode.UPDATE_CONSUMER_OFFSET, fields })
  equal(await cluster.offset(master, 'g', 'orders'), 4)
})

test('a seek after a kill is not rewound', async () => {
  equal(await movedTo(await after('kill'), 8), -1)
})

for (const event of ['kill', 'cutPower'] as const) {
  test(`${event}: a consumer that returns from the slave is rewound only over a gap`, async () => {
    const pair = await new ReplicaPair(1, { brokerRole: 'SYNC_MASTER' }).start()
    const { cluster, master, slave } = pair
    await cluster.fill(master, 'orders', 4)
    await cluster.commit(master, 'g', 'orders', 4)
    await cluster.pass(6000)
    master.simHost[event]()
    await pair.masterReturns()
    await pair.untilInSync()
    await cluster.fill(master, 'orders', 6)
    await pair.untilSame()
    equal((await pair.pull(slave, 4)).fields.get('nextBeginOffset'), '10')
    equal(await movedTo(pair, 10, { sysFlag: 5, commitOffset: 10 }), -1)
    await pair.pull(slave, 7, 0, { consumerGroup: 'ahead' })
    equal(await movedTo(pair, 10, { consumerGroup: 'ahead' }), event === 'kill' ? -1 : 4)
  })
}

test('a promoted slave rewinds a consumer that was ahead of it', async () => {
  const pair = await new ReplicaPair(1).start()
  await pair.cluster.fill(pair.master, 'orders', 4)
  await pair.untilSame()
  await pair.stop()
  await pair.slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  await pair.cluster.fill(pair.slave, 'orders', 10)
  equal((await pair.pull(pair.slave, 8)).fields.get('nextBeginOffset'), '4')
})

/** A Raft group returns to four messages, with `count` restored members and the others empty, and gets ten new ones. */
async function restoredGroup(count: number) {
  const group = await new RaftBrokers(1).start()
  const { cluster, nodes } = group
  let leader = await group.leader()
  await cluster.fill(leader, 'orders', 4)
  const machine = new BackupMachine(cluster, () => leader.address)
  await machine.backUp()
  for (const node of nodes) node.simHost.replaceDisk()
  for (const node of nodes.slice(0, count)) await machine.restoreTo(node)
  for (const node of nodes) await node.start()
  leader = await group.leader()
  await cluster.fill(leader, 'orders', 10)
  await cluster.pass(3000)
  const next = async (node: BrokerNode, queueOffset: number, more: Partial<PullHeader> = {}) => {
    const pull = pullRequest({ queueOffset, maxMsgNums: 1, ...more })
    return Number((await cluster.ask(node.address, pull)).fields.get('nextBeginOffset'))
  }
  return { cluster, group, leader, next, nodes, others: nodes.filter((one) => one !== leader) }
}

test('a Raft group that is restored from a backup rewinds a running consumer', async () => {
  const { cluster, leader, nodes } = await restoredGroup(3)
  const pull = pullRequest({ queueOffset: 8, sysFlag: 5, commitOffset: 8 })
  for (const node of [nodes.find((one) => one !== leader)!, leader]) {
    const { fields } = await cluster.ask(node.address, pull)
    await cluster.pass(6000)
    equal(fields.get('nextBeginOffset'), '4')
  }
})

test('a leader that was not restored rewinds only the consumers that have not returned yet', async () => {
  const { cluster, group, leader, next, others } = await restoredGroup(1)
  deepEqual([await next(leader, 8), await next(leader, 4)], [4, 5])
  await cluster.pass(1500)
  leader.kill()
  const second = await group.leader(others)
  deepEqual([await next(second, 5), await next(second, 8, { consumerGroup: 'late' })], [6, 4])
})

for (const isDown of [false, true]) {
  test(`a follower accepts no lost position while its leader is ${isDown ? 'down' : 'up'}`, async () => {
    const { cluster, leader, next, others } = await restoredGroup(1)
    const follower = others[0]!
    if (isDown) for (const node of [leader, others[1]!]) node.kill()
    equal(await next(follower, 8), 4)
    await cluster.commit(follower, 'g', 'orders', 8)
    equal(follower.services.offsets.queryOffset('g', 'orders', 0), 4)
    equal(await next(follower, 8, { sysFlag: 5, commitOffset: 8 }), 4)
    deepEqual([await next(follower, 4), await next(isDown ? follower : leader, 5)], [5, 6])
  })
}

test('a consumer that is stopped over two restores is rewound to the first one', async () => {
  const pair = await after('restore')
  const { cluster, master } = pair
  const machine = new BackupMachine(cluster, () => master.address)
  await machine.backUp()
  await machine.restoreTo(master)
  await master.start()
  equal(await movedTo(pair, 8, { sysFlag: 5, commitOffset: 8 }), 4)
})

test('a slave asks its master before it serves a position that may be lost', async () => {
  const pair = await after('restore')
  await pair.slave.start()
  await pair.untilInSync()
  await pair.untilSame()
  await pair.cluster.pass(3000)
  await pair.cluster.ask(pair.slave.address, heartbeatRequest({}))
  const { code, fields } = await pair.pull(pair.slave, 8, 0, { commitOffset: 8 })
  deepEqual([code, fields.get('nextBeginOffset')], [ResponseCode.PULL_OFFSET_MOVED, '4'])
})

test('a stopped broadcast consumer is rewound once in a recreated topic, also after a restart', async () => {
  const pair = new ReplicaPair(1)
  const { cluster, master } = pair
  const join = () => cluster.ask(master.address, heartbeatRequest({ messageModel: 'BROADCASTING' }))
  const restart = async (): Promise<void> => {
    await master.stop()
    await master.start()
    await join()
  }
  await pair.startMaster()
  await cluster.fill(master, 'orders', 5)
  await join()
  equal(await movedTo(pair, 0), -1)
  await restart()
  await cluster.deleteTopic(master, 'orders')
  await cluster.fill(master, 'orders', 8)
  await restart()
  deepEqual([await movedTo(pair, 5), await movedTo(pair, 0)], [0, -1])
  await restart()
  equal(await movedTo(pair, 1), -1)
})
