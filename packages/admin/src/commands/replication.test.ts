import { deepEqual, equal, match, notEqual, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { Admin } from '../admin.ts'
import { BrokerOperations } from '../operations/broker-operations.ts'
import { RaftOperations } from '../operations/raft-operations.ts'
import { AdminWorld, BROKER_1, BROKER_2, CLUSTER, RAFT_PEERS } from '../testing/admin-world.ts'

/** broker-1 with a slave on the machine of broker-2, which follows it when this returns. */
async function pair(
  seed: number,
  role: 'SYNC_MASTER' | 'ASYNC_MASTER' = 'SYNC_MASTER',
  brokerClusterName: string = CLUSTER,
): Promise<AdminWorld> {
  const world = new AdminWorld(seed, { haAllowedPeers: '10.0.0.0/24' })
  await world.startNameServer()
  await world.startBroker(1, { brokerRole: role })
  const slave = { brokerName: 'broker-1', brokerRole: 'SLAVE', brokerId: 1 } as const
  await world.startBroker(2, { ...slave, brokerClusterName })
  await world.topic('T')
  await world.pass(15_000)
  await world.send('T', 5)
  await world.pass(2_000)
  return world
}

test('cluster replicas shows who is in sync, how far each is and who serves', async () => {
  const world = await pair(1)
  const [master, slave, ...others] = await world.rows('cluster replicas')
  deepEqual(others, [])
  deepEqual(
    [master!['broker'], master!['brokerId'], master!['role'], master!['inSyncReplicas']],
    ['broker-1', 0, 'SYNC_MASTER', 2],
  )
  deepEqual(master!['serves'], ['write', 'read'])
  deepEqual(
    [slave!['brokerId'], slave!['role'], slave!['lagBytes'], slave!['inSync'], slave!['state']],
    [1, 'SLAVE', 0, true, 'following'],
  )
  equal(slave!['offset'], master!['offset'])
  ok(Number(master!['offset']) > 0)
  deepEqual(slave!['serves'], [])
  world.machine('10.0.0.1').kill()
  await world.pass(2_000)
  const rows = await world.rows('cluster replicas')
  deepEqual(
    rows.map((row) => [row['brokerId'], row['serves']]),
    [[1, ['read']]],
  )
})

test('haStatus shows a master with each of its slaves, and a slave with its master', async () => {
  const world = await pair(2, 'ASYNC_MASTER')
  const [master, slave] = await world.rows('haStatus', { clusterName: CLUSTER })
  deepEqual(
    [master!['address'], master!['role'], master!['lagBytes'], master!['inSync']],
    [BROKER_1, 'MASTER', 0, true],
  )
  match(String(master!['peer']), /^10\.0\.0\.2:\d+$/)
  equal(master!['inSyncSlaves'], 1)
  equal(master!['peerOffset'], master!['offset'])
  deepEqual(
    [slave!['address'], slave!['role'], slave!['peer'], slave!['isFollowing']],
    [BROKER_2, 'SLAVE', '10.0.0.1:10912', true],
  )
  equal(slave!['offset'], master!['offset'])
  const own = await world.rows('haStatus', { brokerAddr: BROKER_2 })
  deepEqual(
    own.map((row) => row['role']),
    ['SLAVE'],
  )
})

test('a master without slaves is one row without a peer; the look repeats itself', async () => {
  const world = await AdminWorld.start(3)
  const [row, ...others] = await world.rows('broker replication', { brokerAddr: BROKER_1 })
  deepEqual(others, [])
  deepEqual([row!['role'], row!['peer'], row!['inSyncSlaves']], ['MASTER', null, 0])
  const options = { brokerAddr: BROKER_1, intervalSeconds: '1' }
  equal((await world.stream('haStatus', options, 2)).length, 2)
})

test('haStatus asks every broker when none is named', async () => {
  const world = await pair(4)
  const rows = await world.rows('haStatus')
  deepEqual(
    rows.map((row) => row['role']),
    ['MASTER', 'SLAVE'],
  )
})

test('cluster list and broker status tell roles and replicas', async () => {
  const world = await pair(5)
  const [master, slave] = await world.rows('clusterList')
  deepEqual([master!['role'], master!['slaves'], master!['inSyncReplicas']], ['SYNC_MASTER', 1, 2])
  deepEqual([slave!['role'], slave!['lagBytes']], ['SLAVE', 0])
  const rows = await world.rows('brokerStatus', { brokerAddr: BROKER_2 })
  const said = new Map(rows.map((row) => [row['key'], row['value']]))
  equal(said.get('brokerRole'), 'SLAVE')
  equal(said.get('replicationState'), 'following')
})

test('a topic made in a cluster has its queues on every master, and slaves are not asked', async () => {
  const world = await pair(6)
  await world.startBroker(3)
  const rows = await world.rows('topic create', {
    clusterName: CLUSTER,
    topic: 'U',
    writeQueues: '4',
    readQueues: '4',
  })
  deepEqual(
    rows.map((row) => [row['broker'], row['writeQueues']]),
    [
      ['broker-1', 4],
      ['broker-3', 4],
    ],
  )
  await world.pass(12_000)
  const route = await world.settle(world.admin.topics.route('U'))
  deepEqual(
    new Map(route.queueDatas.map((one) => [one.brokerName, one.writeQueueNums])),
    new Map([
      ['broker-1', 4],
      ['broker-3', 4],
    ]),
  )
})

test('topics and groups are shown by the slave while the master is away', async () => {
  const world = await pair(8)
  await world.run('group create', { group: 'billing' })
  await world.pass(3_000)
  const before = (await world.rows('topic describe', { topic: 'T' })).length
  equal(before, 1)
  world.machine('10.0.0.1').kill()
  await world.pass(2_000)
  const [topic] = await world.rows('topic describe', { topic: 'T' })
  equal(topic!['address'], BROKER_2)
  const groups = await world.rows('group list')
  ok(groups.some((row) => row['group'] === 'billing'))
  await rejects(world.run('topic create', { topic: 'V' }), {
    code: 'ADMIN_BROKER_NOT_FOUND',
  })
})

test('a slave refuses a command that only masters carry out, and says so', async () => {
  const world = await pair(7)
  await rejects(
    world.run('topic create', { brokerAddr: BROKER_2, topic: 'V' }),
    (error: Error & { code: string }) => {
      match(error.message, /master/)
      return true
    },
  )
})

test('getBrokerEpoch shows the terms of a Raft group; other brokers say that they have none', async () => {
  const world = await AdminWorld.startRaft(6)
  await world.startBroker(4)
  await world.pass(3_000)
  const rows = await world.rows('getBrokerEpoch', { brokerName: 'raft' })
  deepEqual(
    rows.map((row) => [row['broker'], row['epoch'], row['startOffset']]),
    [0, 1, 2].map(() => ['raft', 1, 0]),
  )
  ok(Number(rows[0]!['endOffset']) > 0)
  await rejects(world.rows('broker epochs', { brokerName: 'broker-4' }), /not in a Raft group/)
  const missing = world.rows('broker epochs', { brokerName: 'broker-9' })
  await rejects(missing, /no broker named broker-9 is registered/)
})

test('a Raft group gets and loses brokers, and another master, by commands', async () => {
  const world = new AdminWorld(7)
  await world.startNameServer()
  const peers = (...ids: number[]): string =>
    ids.map((id) => `n${id}-10.0.0.${id + 1}:40911`).join(';')
  const start = (id: number, dLegerPeers: string): Promise<unknown> =>
    world.startBroker(id + 1, {
      brokerName: 'raft',
      enableDLegerCommitLog: true,
      dLegerPeers,
      dLegerSelfId: `n${id}`,
    })
  for (const id of [0, 1, 2]) await start(id, peers(0, 1, 2))
  await world.startBroker(9)
  await world.pass(3_000)
  const roles = async (): Promise<Record<string, unknown>> => {
    const rows = await world.rows('broker members', { brokerName: 'raft' })
    return Object.fromEntries(rows.map(({ id, role }) => [id, role]))
  }
  await start(3, peers(0, 1, 2, 3))
  const where = { brokerName: 'raft' }
  await world.run('broker add-member', { ...where, id: 'n3', peerAddress: '10.0.0.4:40911' })
  await world.pass(3_000)
  await world.run('broker lead', { ...where, id: 'n3' })
  deepEqual(await roles(), { n0: 'follower', n1: 'follower', n2: 'follower', n3: 'leader' })
  // The one that leads: it hands over first.
  await world.run('broker remove-member', { ...where, id: 'n3' })
  await world.pass(3_000)
  const left = await roles()
  deepEqual(Object.keys(left).sort(), ['n0', 'n1', 'n2'])
  equal(Object.values(left).filter((role) => role === 'leader').length, 1)
  const unknown = world.run('broker lead', { ...where, id: 'n7' })
  await rejects(unknown, /raft has no member n7: its members are n0, n1, n2/)
  await rejects(world.rows('broker members', { brokerName: 'broker-9' }), /is not a Raft group/)
  // Commands wait while the group elects a master.
  const leader = Object.keys(left).find((id) => left[id] === 'leader')!
  world.machine(`10.0.0.${Number(leader.slice(1)) + 1}`).kill()
  await world.pass(100)
  const next = await roles()
  notEqual(next[leader], 'leader')
})

test('commands for a Raft group say so when nothing is to be done, an option is wrong, or no master is there', async () => {
  const world = await AdminWorld.startRaft(10)
  await world.pass(3_000)
  const add = (id: string, peerAddress: string): Promise<unknown> =>
    world.run('broker add-member', { brokerName: 'raft', id, peerAddress })
  match(JSON.stringify(await add('n1', '10.0.0.2:40911')), /n1 is already a member of raft/)
  await rejects(add('n3', '10.0.0.4'), { code: 'ADMIN_USAGE', message: /10\.0\.0\.4 is not of/ })
  await rejects(world.run('broker lead', { brokerName: 'raft', id: 'n7' }), {
    hint: '`apogee broker members -b raft` shows their addresses',
  })
  for (const host of ['10.0.0.1', '10.0.0.2']) world.machine(host).kill()
  await world.pass(3_000)
  await rejects(world.rows('broker members', { brokerName: 'raft' }), {
    code: 'ADMIN_BROKER_NOT_FOUND',
    message: `raft has no leader: it elects one when a quorum of its members is running (${RAFT_PEERS})`,
  })
})

test('broker lead changes nothing when a preferred master that runs would take over again', async () => {
  const world = await AdminWorld.startRaft(9, { preferredLeaderId: 'n0;n1' })
  await world.pass(3_000)
  const leader = async (): Promise<unknown> => {
    const rows = await world.rows('broker members', { brokerName: 'raft' })
    return rows.find(({ role }) => role === 'leader')?.['id']
  }
  equal(await leader(), 'n0')
  const before = await world.rows('broker epochs', { brokerName: 'raft' })
  await rejects(world.run('broker lead', { brokerName: 'raft', id: 'n1' }), {
    code: 'ADMIN_REFUSED',
    message: 'n0 would take over from n1 again, because raft has preferredLeaderId=n0;n1',
  })
  await world.pass(1_000)
  const after = await world.rows('broker epochs', { brokerName: 'raft' })
  deepEqual([await leader(), after.length], ['n0', before.length])
  world.machine('10.0.0.1').kill()
  await world.pass(5_000)
  equal(await leader(), 'n1')
  await rejects(world.run('broker lead', { brokerName: 'raft', id: 'n2' }), /n1 would take over/)
})

test("a transfer on the console's transport outlasts a stall of the leader, and restores preferredLeaderId", async (t) => {
  const world = await AdminWorld.startRaft(9)
  await world.pass(3_000)
  const { brokers, raft } = new Admin(world.admin.transport.sparing(5_000))
  const members = await world.settle(raft.members('raft'))
  const { id } = members.find(({ role }) => role === 'follower')!
  const setConfig = brokers.setConfig.bind(brokers)
  const mocked = t.mock.method(BrokerOperations.prototype, 'setConfig')
  mocked.mock.mockImplementationOnce(async (where, entries) => {
    const answers = await setConfig(where, entries)
    const leader = world.machineAt(where.brokerAddr!)
    leader.pause()
    world.admin.transport.clock.after(3_000, () => leader.resume())
    return answers
  })
  await world.settle(raft.lead('raft', id))
  const { results } = await world.settle(brokers.config({ brokerName: 'raft' }))
  deepEqual(
    results.map(({ value }) => value.get('preferredLeaderId')),
    ['', '', ''],
  )
})

test('broker lead restores preferredLeaderId after a lost response, and reports an election', async (t) => {
  const world = await AdminWorld.startRaft(9)
  await world.pass(3_000)
  const { cluster, transport } = world.admin
  const brokers = new BrokerOperations(transport, cluster)
  const admin = { brokers, raft: new RaftOperations(transport, cluster, brokers) }
  const members = await world.settle(admin.raft.members('raft'))
  const { id } = members.find(({ role }) => role === 'follower')!
  const setConfig = admin.brokers.setConfig.bind(admin.brokers)
  const mocked = t.mock.method(BrokerOperations.prototype, 'setConfig')
  mocked.mock.mockImplementationOnce(async (where, entries) => {
    await setConfig(where, entries)
    throw new Error('the response was lost')
  })
  await rejects(world.settle(admin.raft.lead('raft', id)), /the response was lost/)
  await world.pass(3_000)
  const { results } = await world.settle(admin.brokers.config({ brokerName: 'raft' }))
  deepEqual(
    results.map(({ value }) => value.get('preferredLeaderId')),
    ['', '', ''],
  )

  const status = admin.brokers.status.bind(admin.brokers)
  t.mock.method(admin.brokers, 'status').mock.mockImplementationOnce(async (where) => {
    const answers = await status(where)
    const leaderless = answers.results.map((one) => ({
      ...one,
      value: new Map(one.value).set('raftLeader', ''),
    }))
    return { ...answers, results: leaderless }
  })
  await rejects(world.settle(admin.raft.lead('raft', id)), { code: 'ADMIN_BUSY', retriable: true })
})

test('a change of the configuration of a cluster tells that slaves keep theirs', async () => {
  const world = await pair(7)
  const change = { clusterName: CLUSTER, key: 'fileReservedTime', value: '48' }
  const masters = await world.run('broker set-config', change)
  match(masters.notes!.join(), /slaves keep their own fileReservedTime; use `-a true`/)
  const all = await world.run('broker set-config', { ...change, updateAllBroker: 'true' })
  deepEqual(all.notes, [])
})

test('a change tells which brokers it has not reached because their master is away', async () => {
  const world = await pair(8)
  await world.startBroker(3)
  const spread = { topic: 'spread' }
  const group = { group: 'billing' }
  deepEqual((await world.run('topic create', spread)).problems, [])
  world.machineAt(BROKER_1).kill()
  await world.pass(2_000)
  const where = { clusterName: CLUSTER }
  for (const [name, raw] of [
    ['topic create', { topic: 'late' }],
    ['topic perm', { ...spread, ...where, perm: '4' }],
    ['group reset-offset', { ...group, ...spread, to: 'latest', dryRun: true }],
    ['topic delete', { ...spread, dryRun: true }],
    ['topic delete', spread],
    ['group create', group],
    ['group delete', group],
    ['broker set-config', { ...where, key: 'fileReservedTime', value: '48' }],
  ] as const) {
    const messages = (await world.run(name, raw)).problems!.map(({ message }) => message)
    match(messages.join(), /^broker-1 is skipped because its master is down[^,]*$/, name)
  }
  const { address } = await world.settle(world.admin.cluster.master('broker-3'))
  const here = { topic: 'late', brokerAddr: address }
  deepEqual((await world.run('topic create', here)).problems, [])
})

test('a broker whose name is in two clusters is listed, asked and counted once', async () => {
  const world = await pair(9, 'ASYNC_MASTER', 'other')
  const rows = await world.rows('clusterList')
  deepEqual(
    rows.map((row) => [row['cluster'], row['brokerId']]),
    [
      [CLUSTER, 0],
      [CLUSTER, 1],
    ],
  )
  equal((await world.rows('clusterList', { clusterName: 'other' })).length, 2)
  equal((await world.rows('topic create', { topic: 'once' })).length, 1)
})

test('cluster replicas shows that a master with brokerPermission=4 serves only reads', async () => {
  const world = await AdminWorld.start(1, 1, { brokerPermission: 4 })
  deepEqual((await world.rows('cluster replicas'))[0]!['serves'], ['read'])
  deepEqual((await world.settle(world.admin.cluster.replicas())).results[0]!.serves, ['read'])
})
