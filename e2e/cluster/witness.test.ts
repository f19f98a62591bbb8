// The guarantees and procedures in docs/operating/witness.md, with real processes.

import { deepEqual, equal, match, notEqual } from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { assertBound } from '@apogee/base/testing'
import { caughtUp, commitOffset, committedOffset } from '../harness/broker-facts.ts'
import type { BrokerNode } from '../harness/broker-node.ts'
import { apogeeBin, rootFolder } from '../harness/builds.ts'
import { type Cluster, peersOf } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { createTopic } from '../harness/raw-client.ts'
import type { BrokerConf } from '../harness/target.ts'
import { sendWhole } from './one-send.ts'
import {
  bodies,
  type Members,
  openPorts,
  prepareGroup,
  run,
  send,
  startGroup,
  TOPIC,
  untilAnswers,
  untilLeads,
  untilShown,
  WAIT_MS,
} from './witness-steps.ts'

const ACCEPT = 'broker accept-loss -b broker-a'
const singleCopy = (value: number): RegExp =>
  new RegExp(`^apogee_raft_single_copy\\S* ${value}`, 'm')
const offsetAt = ({ address }: BrokerNode) => committedOffset(address, 'billing', TOPIC, 0)

/** Sends and consumes the message a. */
async function fill(member: BrokerNode): Promise<void> {
  await createTopic(member.address, TOPIC, 1)
  await send(member, 'a')
  await bodies(member)
  await commitOffset(member.address, 'billing', TOPIC, 0, 1)
}

async function running(t: TestContext, conf: BrokerConf = {}) {
  const group = await prepareGroup(t)
  group.set(conf)
  const roles = await startGroup(group)
  await fill(roles.leader)
  return { group, witness: group.nodes[2]!, ...roles }
}

/** Kills the leader, and checks that the other data member has what `fill` has written. */
async function failOver(group: Cluster): Promise<void> {
  const { follower, leader } = await startGroup(group)
  await leader.kill()
  await untilLeads(group, follower)
  await send(follower, 'b')
  deepEqual([await bodies(follower), await offsetAt(follower)], [['a', 'b'], 1])
}

test('without the witness, a send needs both data members [full]', async (t) => {
  const { follower, group, leader, witness } = await running(t)
  await witness.kill()
  await send(leader, 'b')
  await leader.loseDisk()
  await untilAnswers(follower, '/readyz', /^503/)
  notEqual((await sendWhole(follower.address, TOPIC, 'refused')).code, 0)
  await witness.start()
  await untilLeads(group, follower)
  deepEqual(await bodies(follower), ['a', 'b'])
})

for (const role of ['leader', 'follower'] as const) {
  test(`the ${role} fails, and cannot lead until it has caught up [full]`, async (t) => {
    const { follower, group, leader } = await running(t)
    const [stale, survivor] = role === 'leader' ? [leader, follower] : [follower, leader]
    const startMs = performance.now()
    await stale.kill()
    await untilLeads(group, survivor)
    await send(survivor, 'b')
    const tookMs = Math.round(performance.now() - startMs)
    t.diagnostic(`served after ${tookMs} ms`)
    assertBound(tookMs < 3000, `served after ${tookMs} ms`)
    equal(await offsetAt(survivor), 1)
    await untilAnswers(survivor, '/metrics', singleCopy(1))

    await survivor.kill()
    await stale.start()
    await untilAnswers(stale, '/readyz', /^503.*RAFT_MEMBER_STALE/)
    deepEqual(await bodies(stale), ['a'])
    await startGroup(group)
    await untilAnswers(survivor, '/metrics', singleCopy(0))
    await survivor.stop()
    await untilLeads(group, stale)
    deepEqual(await bodies(stale), ['a', 'b'])
  })
}

test('after the only copy is lost, an operator must accept the loss [full]', async (t) => {
  const { follower, group, leader } = await running(t)
  await follower.kill()
  await send(leader, 'lost')
  await leader.loseDisk()
  await Promise.all([leader.start(), follower.start()])
  await untilShown(
    group,
    ACCEPT,
    new RegExp(`${follower.name} will lead without at least \\d+ bytes`),
  )
  match(await run(group, `${ACCEPT} --yes`), /is the leader/)
  await send(follower, 'c')
  await startGroup(group)
  await follower.stop()
  await untilLeads(group, leader)
  deepEqual(await bodies(leader), ['a', 'c'])
})

test('the loss of both data members can be accepted [full]', async (t) => {
  const { follower, group, leader } = await running(t)
  await Promise.all([leader.loseDisk(), follower.loseDisk()])
  await Promise.all([leader.start(), follower.start()])
  await untilShown(group, `${ACCEPT} --yes`, /is the leader/)
  await startGroup(group)
})

test('minInSyncReplicas=2 refuses sends with one copy, but serves consumers [full]', async (t) => {
  const { follower, group, leader } = await running(t, { minInSyncReplicas: 2 })
  await follower.kill()
  await commitOffset(leader.address, 'billing', TOPIC, 0, 0)
  match((await sendWhole(leader.address, TOPIC, 'refused')).remark, /minInSyncReplicas=2/)
  deepEqual([await bodies(leader), await offsetAt(leader)], [['a'], 0])
  await startGroup(group)
  await untilAnswers(leader, '/metrics', singleCopy(0))
  await send(leader, 'b')
})

test('a master and its slave become a group with their data [full]', async (t) => {
  const group = await prepareGroup(t)
  const [master, slave] = group.nodes as Members
  const confs = [master.conf, slave.conf] as const
  master.set({ enableDLegerCommitLog: false, brokerRole: 'SYNC_MASTER' })
  slave.set({ enableDLegerCommitLog: false, brokerRole: 'SLAVE', brokerId: 1 })
  await master.start()
  await slave.start()
  await untilShown(group, 'doctor', /2 replicas in sync/)
  await fill(master)
  await caughtUp(master.address, slave.address, WAIT_MS)
  await master.stop()
  await slave.stop()
  master.conf = confs[0]
  slave.conf = confs[1]
  await failOver(group)
})

test('one of three full members becomes a witness [full]', async (t) => {
  const { group, witness } = await running(t, { dLegerWitnesses: '' })
  group.set({ dLegerWitnesses: 'n2' })
  await witness.stop()
  const refused = spawnSync(process.execPath, [...witness.command, '-c', witness.writeConf()], {
    timeout: WAIT_MS,
  })
  match(`${refused.status} ${refused.output.join()}`, /^3 .*RAFT_WITNESS_HAS_LOG/s)
  await witness.loseDisk()
  await startGroup(group)
  for (const member of group.nodes.slice(0, 2)) {
    await member.stop()
    await startGroup(group)
  }
  await failOver(group)
})

test('set-members replaces a data member, and then the witness [full]', async (t) => {
  const { group, leader } = await running(t)
  const steps = [
    [group.nodes.indexOf(leader), 'n3', 'n2'],
    [2, 'n4', 'n2;n4'],
  ] as const
  for (const [index, id, dLegerWitnesses] of steps) {
    const [old, next] = [group.nodes[index]!, await group.placeNewcomer(id)]
    openPorts(next)
    next.set({ dLegerWitnesses })
    await next.start()
    group.nodes[index] = next
    const line = `broker set-members ${peersOf(group.nodes)} --linger 1 --wait 30 --yes`
    match(await run(group, line), /has the members of the list/)
    await old.kill()
  }
  // Its file still lists the old witness.
  await group.nodes[2]!.stop()
  await failOver(group)
})

/** The last release without witnesses. A shallow clone does not have it. */
const RELEASE = '875286f1'
const skip = spawnSync('git', ['cat-file', '-e', RELEASE], { cwd: rootFolder }).status !== 0

function releasedProgram(): string {
  const parent = temporaryFolder('release')
  // The release finds its own packages first, and then the dependencies of this checkout.
  symlinkSync(join(rootFolder, 'node_modules'), join(parent, 'node_modules'))
  const dir = join(parent, RELEASE)
  mkdirSync(join(dir, 'node_modules/@apogee'), { recursive: true })
  execFileSync(
    'git',
    ['archive', '-o', join(dir, 'source.tar'), RELEASE, 'package.json', 'packages'],
    { cwd: rootFolder },
  )
  execFileSync('tar', ['-xf', 'source.tar'], { cwd: dir })
  for (const name of readdirSync(join(dir, 'packages')))
    symlinkSync(join(dir, 'packages', name), join(dir, 'node_modules/@apogee', name))
  return join(dir, 'packages/apogee/bin/apogee.js')
}

test('a witness stays a learner until all members are upgraded [full]', { skip }, async (t) => {
  const group = await prepareGroup(t)
  const [leader, old, witness] = group.nodes as Members
  old.command = [releasedProgram(), 'broker']
  for (const member of [leader, old]) {
    member.set({
      dLegerPeers: peersOf([leader, old]),
      dLegerWitnesses: '',
      preferredLeaderId: 'n0',
    })
    await member.start()
  }
  await untilLeads(group, leader)
  await witness.start()
  await run(group, `broker add-member n2 -p ${witness.haAddress}`)
  await untilShown(group, 'broker members', /n2 +witness +joining/)
  await fill(leader)
  await untilAnswers(witness, '/readyz', /^503.*RAFT_VERSION_MISMATCH/)
  match(await run(group, 'doctor'), /n2.*cannot vote yet/)
  await old.stop()
  await untilAnswers(leader, '/readyz', /^503/)
  old.command = [apogeeBin, 'broker']
  await failOver(group)
})
