import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import { peersOf } from './testing/raft-brokers.ts'
import { MASTER, problemsOf, SLAVE } from './testing/stores.ts'
import { gauge, WitnessGroup } from './testing/witness-group.ts'

const SINGLE = 'apogee_raft_single_copy'

test('a send waits for both data members, with or without the witness', async () => {
  const { follower, group, leader } = await WitnessGroup.running(1)
  follower.simHost.disk.faults.failWhen(({ kind }) => kind !== 'read', { stallMs: 100 })
  for (const inSync of [3, 2]) {
    const before = leader.services.store.watermarks.appended
    await group.send(leader, 'b')
    ok(follower.services.store.watermarks.flushed > before)
    deepEqual([gauge(leader, SINGLE), gauge(leader, 'apogee_raft_voters_in_sync')], [0, inSync])
    group.third.kill()
  }
  deepEqual(
    group.third.simHost.disk.list('/store').filter((name) => name !== 'lock'),
    ['apogee.raft', 'raft'],
  )
})

for (const role of ['leader', 'follower'] as const) {
  test(`the other member serves within 3 s after the ${role} loses power`, async () => {
    const { group, ...members } = await WitnessGroup.running(2)
    const { cluster } = group
    const survivor = group.nodes.find((node) => node !== members[role])!
    await cluster.texts(members.leader, 'orders')
    equal(await cluster.commit(members.leader, 'g', 'orders', 1), ResponseCode.SUCCESS)
    const startMs = cluster.world.clock.monotonicMs()
    members[role].simHost.cutPower()
    await group.send(await group.leader([survivor]), 'b')
    ok(cluster.world.clock.monotonicMs() - startMs < 3000)
    equal(await cluster.offset(survivor, 'g', 'orders'), 1)
    equal(gauge(survivor, SINGLE), 1)

    await members[role].start()
    await group.until(() => gauge(survivor, SINGLE) === 0)
    await group.untilWhole()
    survivor.kill()
    deepEqual(await cluster.allTexts(await group.leader([members[role]]), 'orders'), ['a', 'b'])
  })
}

test('a follower whose disk hangs delays one send, not each', async () => {
  const { follower, group, leader } = await WitnessGroup.running(3)
  const { clock } = group.cluster.world
  follower.simHost.disk.faults.failWhen(({ kind }) => kind !== 'read', { stallMs: 60_000 })
  await group.send(leader, 'b')
  const startMs = clock.monotonicMs()
  await group.send(leader, 'c', 'd', 'e')
  ok(clock.monotonicMs() - startMs < 500)
})

test('a leader with a slow disk hands over to the other data member [full]', async () => {
  const { follower, group, leader } = await WitnessGroup.running(4)
  leader.simHost.disk.faults.failWhen(({ kind }) => kind === 'sync', { stallMs: 2000 })
  for (let i = 0; i < 6; i++) await group.cluster.send(leader, 'orders', 'b')
  equal(await group.leader(), follower)
})

test('minInSyncReplicas=2 fails the send in flight and refuses later ones, but commits offsets', async () => {
  const { follower, group, leader } = await WitnessGroup.running(5, { minInSyncReplicas: 2 })
  const { cluster } = group
  await cluster.texts(leader, 'orders')
  follower.kill()
  match((await cluster.send(leader, 'orders', 'b')).remark!, /unknown whether/)
  match((await cluster.send(leader, 'orders', 'c')).remark!, /1 of minInSyncReplicas=2/)
  equal(gauge(leader, 'apogee_broker_accepts_sends'), 0)
  equal(await cluster.commit(leader, 'g', 'orders', 1), ResponseCode.SUCCESS)
  await follower.start()
  await group.until(() => gauge(leader, SINGLE) === 0)
  await group.send(leader, 'd')
  deepEqual(await cluster.allTexts(leader, 'orders'), ['a', 'b', 'd'])
})

test('a data member alone has no leader [full]', async () => {
  const { follower, group } = await WitnessGroup.running(6)
  follower.kill()
  group.third.kill()
  await group.pass(5000)
  equal(group.hasLeader, false)
})

test('a master and its slave found a group that fails over with their data [full]', async () => {
  const group = new WitnessGroup(7)
  const { cluster } = group
  const [master, slave] = [group.nodes[0]!, group.nodes[1]!]
  await cluster.startNameServers()
  await master.start(MASTER)
  await slave.start(SLAVE)
  await cluster.createTopic(master, 'orders')
  await group.send(master, 'a')
  await group.untilSame()
  await slave.stop()
  await group.send(master, 'b')
  await cluster.texts(master, 'orders')
  await cluster.commit(master, 'g', 'orders', 2)
  await master.stop()

  await group.startWitness()
  await group.join(slave)
  await group.pass(5000)
  equal(group.hasLeader, false)
  await group.join(master)
  await group.leader([master])
  await group.send(master, 'c')
  await group.untilWhole()
  master.kill()
  await group.leader([slave])
  deepEqual(await cluster.allTexts(slave, 'orders'), ['a', 'b', 'c'])
  equal(await cluster.offset(slave, 'g', 'orders'), 2)
})

test('a founder takes no message before the other data member has its snapshot [full]', async () => {
  const group = new WitnessGroup(8)
  const [founder, empty] = [group.nodes[0]!, group.nodes[1]!]
  await group.cluster.startNameServers()
  await founder.start(MASTER)
  await group.cluster.createTopic(founder, 'orders')
  await group.send(founder, 'a')
  await founder.stop()
  await group.startWitness()
  await group.join(founder, empty)
  await group.cluster.until(() => founder.services.ha.raft!.node.role === 'leader', 20_000, 1)
  empty.kill()
  await group.pass(5000)
  equal(group.hasLeader, false)
  // The witness has no mark yet, but has lost none either, so no operator is needed.
  founder.kill()
  await group.join(founder, empty)
  await group.send(await group.leader(), 'b')
})

test('a witness is replaced by a membership change, which updates dLegerWitnesses [full]', async () => {
  const { follower, group, leader } = await WitnessGroup.running(9)
  const next = group.cluster.node('10.0.0.4', {})
  const dLegerPeers = peersOf([...group.nodes, next], ['n0', 'n1', 'n3'])
  const own = { dLegerPeers, dLegerSelfId: 'n3', dLegerWitnesses: 'n3' }
  next.values = { ...next.values, enableDLegerCommitLog: true, ...own }
  match((await group.setPeers(leader, peersOf([group.third], ['n2']))).remark!, /majority/)
  group.third.kill()
  await group.startWitness(next)
  equal((await group.setPeers(leader, dLegerPeers)).code, ResponseCode.SUCCESS)
  await group.until(() =>
    group.nodes.every((node) => node.services.config.values.dLegerWitnesses === 'n3'),
  )
  await group.untilWhole()
  leader.kill()
  await group.send(await group.leader([follower]), 'b')
})

test('a data member becomes a witness only with an empty store, and a differing setting is reported [full]', async () => {
  const group = new WitnessGroup(10, { preferredLeaderId: 'n0' })
  const { nodes, third } = group
  await third.start({ dLegerWitnesses: '' })
  await group.start()
  const leader = await group.leader([nodes[0]!])
  await group.cluster.createTopic(leader, 'orders')
  match(problemsOf(leader), /RAFT_WITNESS_MISMATCH: .* n2/)
  await third.stop()
  third.values.dLegerWitnesses = 'n2'
  await rejects(group.startWitness(), { code: 'RAFT_WITNESS_HAS_LOG' })
  third.kill()
  third.simHost.replaceDisk()
  await group.startWitness()
  await group.untilWhole()
  equal(problemsOf(leader), '')
  leader.kill()
  await group.send(await group.leader([nodes[1]!]), 'a')
})

test('a witness with another secret does not join [full]', async () => {
  const { group, leader } = await WitnessGroup.running(11, { haSharedSecret: 'x'.repeat(32) })
  group.third.kill()
  group.third.values.haSharedSecret = 'y'.repeat(32)
  await group.startWitness()
  await group.until(() => group.codes.has('RAFT_PROOF_WRONG'))
  equal(gauge(leader, 'apogee_raft_voters_in_sync'), 2)
})
