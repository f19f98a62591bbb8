import { deepEqual, equal, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { isLeader } from '@apogee/broker/testing'
import { AdminWorld, BROKER_2, NAMESRV, RAFT_PEERS } from '../../testing/admin-world.ts'

const MEMBERS = ['raft/n0', 'raft/n1', 'raft/n2']

async function risksOf(world: AdminWorld, servers: readonly string[]): Promise<string[]> {
  const checks = await world.settle(
    Promise.all(servers.map((one) => world.admin.maintenance.canStop(one))),
  )
  return checks.map(({ risks }) => risks.map(({ risk }) => risk).join())
}

async function raftGroup(dLegerWitnesses = ''): Promise<AdminWorld> {
  const world = await AdminWorld.start(1, 0)
  const raft = {
    brokerName: 'raft',
    enableDLegerCommitLog: true,
    dLegerPeers: RAFT_PEERS,
    dLegerWitnesses,
    preferredLeaderId: 'n0',
  }
  const nodes = [0, 1, 2].map((id) =>
    world.node(`10.0.0.${id + 1}`, { ...raft, dLegerSelfId: `n${id}` }),
  )
  for (const node of nodes) {
    if (node.values.dLegerSelfId !== dLegerWitnesses) await node.start()
    else await world.settle(node.bootWitness(() => node.kill()).start())
  }
  await world.until(() => isLeader(nodes[0]!))
  await world.pass(3000)
  return world
}

test('a Raft member can stop only while the others form a quorum', async () => {
  const world = await raftGroup()
  deepEqual(await risksOf(world, MEMBERS), ['', '', ''])
  world.machine('10.0.0.3').kill()
  deepEqual(await risksOf(world, MEMBERS), ['quorum', 'quorum', ''])
  equal((await world.run('cluster can-stop', { server: BROKER_2, wait: '2' })).isNegative, true)
  await rejects(risksOf(world, ['raft/n7']), { code: 'ADMIN_BROKER_NOT_FOUND' })
})

test('a leader cannot stop while its followers are cut off from each other, and --wait outlasts the cut', async () => {
  const world = await raftGroup()
  const { clock, network } = world.world
  network.block('10.0.0.2', '10.0.0.3')
  await world.pass(20_000)
  deepEqual(await risksOf(world, MEMBERS), ['quorum', '', ''])
  clock.after(3000, () => network.heal())
  equal((await world.run('cluster can-stop', { server: 'raft/n0', wait: '30' })).isNegative, false)
})

test('a witness counts as a vote, but not as a copy', async () => {
  const world = await raftGroup('n2')
  deepEqual(await risksOf(world, [...MEMBERS, '10.0.0.3:40911']), ['', '', '', ''])
  world.machine('10.0.0.2').kill()
  await world.pass(5000)
  deepEqual(await risksOf(world, MEMBERS), ['quorum,last-copy', '', 'quorum'])
})

test('a master needs an in-sync slave and another master, and a synchronous slave needs a substitute', async () => {
  const world = await AdminWorld.start(1, 1, {
    brokerRole: 'SYNC_MASTER',
    haAllowedPeers: '10.0.0.0/24',
  })
  const servers = ['broker-1', 'broker-1/1']
  const slave = { brokerName: 'broker-1', brokerRole: 'SLAVE' } as const
  deepEqual(await risksOf(world, ['broker-1']), ['last-copy,last-master'])
  await world.startBroker(2, { ...slave, brokerId: 1 })
  await world.pass(3000)
  deepEqual(await risksOf(world, servers), ['last-master', 'sync-replicas'])
  const allowing = (allow: string) => world.run('cluster can-stop', { server: 'broker-1', allow })
  equal((await allowing('last-master')).isNegative, false)
  await rejects(allowing('unknown'), { code: 'ADMIN_USAGE' })
  await world.startBroker(3, { ...slave, brokerId: 2 })
  await world.startBroker(4)
  await world.pass(3000)
  deepEqual(await risksOf(world, servers), ['', ''])
  world.world.network.block('10.0.2.1', '10.0.0.1')
  deepEqual(await risksOf(world, servers), ['unknown', 'unknown'])
})

test('a NameServer can stop only if another one lists every broker', async () => {
  const both = [NAMESRV, '10.0.1.2:9876']
  const world = new AdminWorld(1, {}, both)
  await world.startNameServer()
  await world.startBroker(1)
  deepEqual(await risksOf(world, both), ['last-nameserver', ''])
  await world.startNameServer(2)
  deepEqual(await risksOf(world, both), ['last-nameserver', ''])
  world.machine('10.0.0.1').kill()
  await world.startBroker(1, { namesrvAddr: both.join(';') })
  deepEqual(await risksOf(world, both), ['', ''])
})
