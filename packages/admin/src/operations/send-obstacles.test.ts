import { deepEqual, equal, match, notEqual, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { type BrokerNode, isLeader } from '@apogee/broker/testing'
import { examine } from '../diagnosis/doctor/examine.ts'
import { checkSuccessor } from '../diagnosis/migration/set-checks.ts'
import { AdminWorld, RAFT_PEERS } from '../testing/admin-world.ts'
import { sendObstacleOf } from './send-obstacles.ts'

async function fill(world: AdminWorld, { simHost }: BrokerNode): Promise<void> {
  simHost.disk.setCapacity(2 ** 36, 2 ** 41)
  await world.pass(15_000)
}

async function set(world: AdminWorld, node: BrokerNode, key: string, value: number): Promise<void> {
  await world.run('broker set-config', { brokerAddr: node.address, key, value: String(value) })
  await world.pass(3000)
}

async function risksOf(world: AdminWorld, server: string): Promise<string> {
  const { risks } = await world.settle(world.admin.maintenance.canStop(server))
  return risks.map(({ message, risk }) => `${risk}: ${message}`).join('\n')
}

async function findings(world: AdminWorld): Promise<string> {
  const { admin } = world
  const { clock, namesrvAddrs: nameservers } = admin.transport
  const deps = { admin, nameservers, timeoutMs: 1000, now: () => clock.wallMs(), ownHosts: [] }
  const checks = await world.settle(examine(deps))
  return checks.flatMap(({ message, status }) => (status === 'ok' ? [] : message)).join('\n')
}

async function raftGroup(): Promise<[AdminWorld, BrokerNode[]]> {
  const world = await AdminWorld.start(1, 0)
  const raft = { brokerName: 'raft', enableDLegerCommitLog: true, dLegerPeers: RAFT_PEERS }
  const nodes = [0, 1, 2].map((id) =>
    world.node(`10.0.0.${id + 1}`, { ...raft, dLegerSelfId: `n${id}` }),
  )
  for (const node of nodes) await node.start()
  await world.pass(5000)
  await world.settle(world.admin.raft.lead('raft', 'n0'))
  await world.pass(2000)
  return [world, nodes]
}

type Cause = (world: AdminWorld, master: BrokerNode) => Promise<unknown>

const CAUSES: Readonly<Record<string, Cause>> = {
  'its disk is full': fill,
  'brokerPermission=4': (world, master) => set(world, master, 'brokerPermission', 4),
  startAcceptSendRequestTimeStamp: (world, master) =>
    set(world, master, 'startAcceptSendRequestTimeStamp', 9e12),
  'routes are read-only': (world) => world.run('broker drain', { brokerName: 'broker-2' }),
  'in-sync replicas not enough': async (_world, master) => {
    master.kill()
    await master.start({ brokerRole: 'SYNC_MASTER', minInSyncReplicas: 2 })
  },
  'being retired': (world) =>
    world.settle(world.admin.retirement.retire('broker-2', { waitMs: 0 }), 100_000),
}

for (const [reason, cause] of Object.entries(CAUSES)) {
  test(`another master does not count if it rejects sends: ${reason}`, async () => {
    const world = await AdminWorld.start(1, 1)
    const other = world.node('10.0.0.2', { brokerName: 'broker-2' })
    await other.start()
    await world.topic('orders')
    equal((await risksOf(world, 'broker-1')).includes('last-master'), false)
    await cause(world, other)
    match(await risksOf(world, 'broker-1'), new RegExp(`last-master: .*broker-2: .*${reason}`))
    const output = await world.run('cluster replicas')
    deepEqual(output.kind === 'table' && output.rows.map(({ serves }) => serves), [
      ['write', 'read'],
      ['read'],
    ])
    match(output.notes!.join(), new RegExp(`broker-2 accepts no sends: .*${reason}`))
  })
}

test('doctor reports a master that rejects sends for a reason that no other check detects', async () => {
  const world = await AdminWorld.start(1, 1, { startAcceptSendRequestTimeStamp: 9e12 })
  match(await findings(world), /rejects sends: it has startAcceptSendRequestTimeStamp/)
})

test('a read-only follower does not take over from a writable leader', async () => {
  const [world, [first, readOnly, writable]] = await raftGroup()
  await set(world, readOnly!, 'brokerPermission', 4)
  match(await findings(world), /would reject sends as the leader: it has brokerPermission=4/)
  await rejects(world.run('broker lead', { id: 'n1' }), /n1 cannot take over: it has brokerPerm/)
  const preference = { key: 'preferredLeaderId', value: 'n1', updateAllBroker: 'true' }
  await world.run('broker set-config', { ...preference, clusterName: 'DefaultCluster' })
  await world.pass(5000)
  equal(isLeader(first!), true)
  equal(await risksOf(world, 'raft/n0'), '')
  await first!.stop()
  await world.pass(5000)
  equal(isLeader(writable!), true)
})

test('a leader is not stopped or removed if its followers are read-only, but they can still elect a leader', async () => {
  const [world, [first, ...followers]] = await raftGroup()
  for (const node of followers) await set(world, node, 'brokerPermission', 4)
  match(await risksOf(world, 'raft/n0'), /^last-master: no other member .*raft\/n1: it has broker/)
  const refusal = /no remaining member would accept sends/
  await rejects(world.run('broker remove-member', { id: 'n0' }), refusal)
  const peers = RAFT_PEERS.split(';').slice(1).join(';')
  await rejects(world.run('broker set-members', { peers, waitSeconds: '1' }), refusal)
  first!.kill()
  await world.until(() => followers.some(isLeader))
})

test('a Raft group that is drained on purpose can change its leader and its members', async () => {
  const [world, nodes] = await raftGroup()
  for (const node of nodes) await set(world, node, 'brokerPermission', 4)
  equal(await risksOf(world, 'raft/n0'), '')
  await world.run('broker lead', { id: 'n1' })
  await world.pass(2000)
  await world.run('broker remove-member', { id: 'n1' })
  await world.pass(5000)
  equal((await world.rows('broker members')).length, 2)
})

test('a member is not removed if the quorum would then need a full disk', async () => {
  const [world, nodes] = await raftGroup()
  await fill(world, nodes[1]!)
  await rejects(world.run('broker remove-member', { id: 'n2' }), /no quorum of working disks/)
  await world.run('broker remove-member', { id: 'n1' })
})

test('Apache brokers are checked by their disk usage and settings', () => {
  const kindOf = (runtime: Record<string, string>, config = {}): string | undefined =>
    sendObstacleOf(
      { brokerId: 0, runtime: new Map(Object.entries(runtime)) },
      { config: new Map(Object.entries(config)), nowMs: 1000 },
    )?.kind
  equal(kindOf({ commitLogDiskRatio: '0.89', startAcceptSendRequestTimeStamp: '999' }), undefined)
  equal(kindOf({ commitLogDiskRatio: '0.91' }), 'disk')
  equal(kindOf({ commitLogDiskRatio: '0.91' }, { diskSpaceWarningLevelRatio: '95' }), undefined)
  equal(kindOf({}, { brokerPermission: '4' }), 'setting')
  equal(kindOf({ startAcceptSendRequestTimeStamp: '1001' }), 'setting')
  const sync = { brokerRole: 'SYNC_MASTER', minInSyncReplicas: '2' }
  equal(kindOf({ inSyncReplicas: '1' }, sync), 'replicas')
})

test('a migration is blocked by a successor with a full disk, but not by a read-only one', async () => {
  const world = await AdminWorld.start(1, 1, { haAllowedPeers: '10.0.0.0/24' })
  const slave = world.node('10.0.0.2', {
    brokerName: 'broker-1',
    brokerRole: 'SLAVE',
    brokerId: 1,
  })
  await slave.start()
  const status = async (): Promise<string | undefined> => {
    const { results } = await world.settle(world.admin.cluster.status())
    return checkSuccessor({ ...results[1]!, config: new Map() }, 0)[0]?.status
  }
  equal(await status(), undefined)
  await set(world, slave, 'brokerPermission', 4)
  equal(await status(), 'warning')
  await fill(world, slave)
  equal(await status(), 'problem')
  notEqual(await risksOf(world, 'broker-1'), '')
})
