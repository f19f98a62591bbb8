// The guarantees in docs/operating/witness.md, with real processes. procedures.test.ts follows its procedures.

import { deepEqual, equal, match, notEqual } from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { assertBound, isReleaseRun } from '@apogee/base/testing'
import { commitOffset, committedOffset } from '../harness/broker-facts.ts'
import type { BrokerNode } from '../harness/broker-node.ts'
import { apogeeBin, rootFolder } from '../harness/builds.ts'
import { type Cluster, peersOf } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { createTopic } from '../harness/raw-client.ts'
import type { BrokerConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { sendWhole } from './one-send.ts'
import {
  bodies,
  get,
  type Members,
  prepareGroup,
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

/** Starts the members that are down. Returns the leader, which may have changed, once it commits with two copies. */
async function restoreCopies(group: Cluster): Promise<BrokerNode> {
  let { leader } = await startGroup(group)
  await until('the leader reports two copies', WAIT_MS, async () => {
    leader = await group.leader(group.nodes.slice(0, 2))
    const response = await get(leader, '/metrics')
    return singleCopy(0).test(await response.text())
  })
  return leader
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
    await restoreCopies(group)
    await survivor.stop()
    await untilLeads(group, stale)
    deepEqual(await bodies(stale), ['a', 'b'])
  })
}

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
  await untilLeads(group, leader)
  await commitOffset(leader.address, 'billing', TOPIC, 0, 0)
  match((await sendWhole(leader.address, TOPIC, 'refused')).remark, /minInSyncReplicas=2/)
  deepEqual([await bodies(leader), await offsetAt(leader)], [['a'], 0])
  await send(await restoreCopies(group), 'b')
})

/** The last release without witnesses. A shallow clone does not have it. */
const RELEASE = '875286f1'
const skip =
  isReleaseRun() || spawnSync('git', ['cat-file', '-e', RELEASE], { cwd: rootFolder }).status !== 0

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
  // The command fails during an election.
  const add = `broker add-member n2 -p ${witness.haAddress}`
  await untilShown(group, add, /joins as a learner|is already a member/)
  await untilShown(group, 'broker members', /n2 +witness +joining/)
  await fill(leader)
  await untilAnswers(witness, '/readyz', /^503.*RAFT_VERSION_MISMATCH/)
  await untilShown(group, 'doctor', /n2.*cannot vote yet/)
  await old.stop()
  await untilAnswers(leader, '/readyz', /^503/)
  old.command = [apogeeBin, 'broker']
  await failOver(group)
})
