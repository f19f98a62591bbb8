// A data member has missed messages, and the only member that has them fails.
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import { BackupMachine } from '../../backup/testing/backup-machine.ts'
import { pullRequest } from '../../testing/requests.ts'
import { problemsOf } from './testing/stores.ts'
import { WitnessGroup } from './testing/witness-group.ts'

/** Both data members are down. `stale` has the message a, and `survivor` has a and b. */
async function bothDown(seed: number, first: 'leader' | 'follower' = 'follower') {
  const { group, ...members } = await WitnessGroup.running(seed)
  const stale = members[first]
  const survivor = group.nodes.find((node) => node !== stale)!
  const backup = survivor.simHost.backUp()
  stale.kill()
  await group.send(await group.leader([survivor]), 'b')
  await group.pass(200)
  survivor.kill()
  return { backup, group, stale, survivor }
}

for (const first of ['follower', 'leader'] as const) {
  test(`a stale former ${first} serves its part of the log, and waits for the survivor`, async () => {
    const { group, stale, survivor } = await bothDown(1, first)
    await stale.start()
    await group.untilStale(stale)
    equal(group.hasLeader, false)
    match(problemsOf(stale), /lacks \d+ bytes.*accept-loss/)
    deepEqual(await group.cluster.allTexts(stale, 'orders'), ['a'])
    notEqual(await group.cluster.route('orders'), null)
    await survivor.start()
    equal(await group.leader([survivor]), survivor)
    await group.untilWhole()
    deepEqual(await group.cluster.allTexts(stale, 'orders'), ['a', 'b'])
    match((await group.acceptLoss(stale)).remark!, /RAFT_NOT_STALE/)
  })
}

type Scene = Awaited<ReturnType<typeof bothDown>>

const LOSSES: Record<string, (scene: Scene) => Promise<unknown>> = {
  'the witness has lost power': ({ group }) => {
    group.third.simHost.cutPower()
    return group.startWitness()
  },
  'the survivor has an empty store': ({ survivor }) => {
    survivor.simHost.replaceDisk()
    return survivor.start()
  },
  'the survivor has an older store': ({ backup, survivor }) => {
    survivor.simHost.restore(backup)
    return survivor.start()
  },
  'the survivor and the witness have empty stores': async ({ group, survivor }) => {
    group.third.kill()
    for (const { simHost } of [group.third, survivor]) simHost.replaceDisk()
    await group.startWitness()
    await survivor.start()
  },
}

for (const [name, lose] of Object.entries(LOSSES)) {
  test(`a stale member leads only after the loss is accepted, when ${name} [full]`, async () => {
    const scene = await bothDown(2)
    const { group, stale, survivor } = scene
    await lose(scene)
    await stale.start()
    await group.untilStale(stale)
    await group.pass(10_000)
    equal(group.hasLeader, false)
    equal(stale.services.outer.registeredCount, 1)

    equal((await group.acceptLoss(stale)).code, ResponseCode.SUCCESS)
    await group.send(await group.leader([stale]), 'c')
    if (!survivor.simHost.isRunning) await survivor.start()
    await group.pass(2000)
    await group.untilWhole()
    deepEqual(await group.shown(), [
      ['a', 'c'],
      ['a', 'c'],
    ])
  })
}

test('a backup that is newer than the stale store leads once that store is emptied [full]', async () => {
  const { follower: stale, group, leader } = await WitnessGroup.running(12)
  stale.kill()
  await group.send(leader, 'b')
  const machine = new BackupMachine(group.cluster, () => leader.address)
  await machine.backUp()
  await group.send(leader, 'lost')
  leader.kill()
  await machine.restoreTo(leader)
  stale.simHost.replaceDisk()
  for (const node of group.nodes) await node.start()
  await group.untilStale(leader)
  equal((await group.acceptLoss(leader)).code, ResponseCode.SUCCESS)
  await group.send(await group.leader([leader]), 'c')
  await group.untilWhole()
  deepEqual(await group.cluster.allTexts(stale, 'orders'), ['a', 'b', 'c'])
})

test('a restored member that is re-elected without the emptied member still recovers [full]', async () => {
  const { follower: emptied, group, leader: restored } = await WitnessGroup.running(12)
  const { cluster } = group
  emptied.kill()
  await group.send(restored, 'b')
  const machine = new BackupMachine(cluster, () => restored.address)
  await machine.backUp()
  await group.send(restored, 'lost')
  restored.kill()
  await machine.restoreTo(restored)
  emptied.simHost.replaceDisk()
  for (const node of group.nodes) await node.start()
  await group.untilStale(restored)

  // The emptied member fails after it has acknowledged the first record of the term, and before it hears of the commit.
  const { node } = restored.services.ha.raft!
  const killAtCommit = (): void => {
    if (node.role === 'leader' && !node.isDoubtful) emptied.kill()
    else cluster.world.clock.after(1, killAtCommit)
  }
  killAtCommit()
  await group.acceptLoss(restored)
  await group.until(() => !emptied.simHost.isRunning)
  await group.pass(1000)
  const { term } = node
  restored.simHost.pause()
  await group.pass(1500)
  restored.simHost.resume()
  await group.until(() => node.role === 'leader' && node.term > term)
  await emptied.start()
  ok(node.tables.isFounder && emptied.services.ha.raft!.node.isDoubtful)

  await cluster.until(() => !emptied.services.ha.raft!.node.isDoubtful, 5000)
  await group.send(await group.leader(), 'c')
  await group.untilWhole()
  deepEqual(await cluster.allTexts(emptied, 'orders'), ['a', 'b', 'c'])
})

test('an offset from the lost part skips no later message [full]', async () => {
  const { group, stale } = await bothDown(3)
  await stale.start()
  await group.untilStale(stale)
  await group.acceptLoss(stale)
  await group.send(await group.leader([stale]), 'c', 'd')
  deepEqual(await group.cluster.texts(stale, 'orders', 2), [])
  deepEqual(await group.cluster.texts(stale, 'orders', 1), ['c', 'd'])
})

for (const holder of ['stale', 'survivor'] as const) {
  test(`an offset that the ${holder} member accepted before the loss skips no message`, async () => {
    const { backup, group, ...members } = await bothDown(3)
    const { cluster } = group
    const { stale, survivor } = members
    survivor.simHost.restore(backup)
    for (const node of group.nodes) await node.start()
    await group.untilStale(stale)
    await group.pass(3000)
    members[holder].services.groups.find('g')
    equal(await cluster.commit(members[holder], 'g', 'orders', 2), ResponseCode.SUCCESS)
    await group.acceptLoss(stale)
    await group.send(await group.leader([stale]), 'c', 'd')
    const pulled = await cluster.ask(stale.address, pullRequest({ queueOffset: 2 }))
    equal(pulled.fields.get('nextBeginOffset'), '1')
    deepEqual(await cluster.texts(stale, 'orders', 1), ['c', 'd'])
    await group.pass(3000)
    const stored = group.nodes.map(({ services }) => services.offsets.queryOffset('g', 'orders', 0))
    deepEqual(stored, [1, 1])
  })
}

test('running as a single master does not make a stale member eligible [full]', async () => {
  const { group, stale } = await bothDown(4)
  await group.runAlone(stale, 'x'.repeat(10_000))
  await group.join(stale)
  await group.untilStale(stale)
  await group.pass(10_000)
  equal(stale.services.ha.raft!.node.elections, 0)
})

test('two empty data members do not found a new group beside a witness with a mark [full]', async () => {
  const { group, stale } = await bothDown(5)
  for (const node of group.nodes) {
    node.simHost.replaceDisk()
    await node.start()
  }
  await group.untilStale(stale)
  equal(group.hasLeader, false)
  await group.acceptLoss(stale)
  await group.leader()
})

for (const role of ['leader', 'follower'] as const) {
  test(`a ${role}'s backup that reaches the mark but lacks a later commit is stale`, async () => {
    const { group, ...members } = await WitnessGroup.running(6)
    const restored = members[role]
    const markEnd = (): number => group.witness.node!.mark.end
    await group.pass(2000)
    const idleEnd = markEnd()
    await group.send(members.leader, 'b')
    await group.until(() => markEnd() > idleEnd)
    const backup = restored.simHost.backUp()
    const backupEnd = restored.services.store.watermarks.flushed
    await group.send(members.leader, 'c')
    await group.pass(200)
    for (const node of group.nodes) node.kill()
    ok(markEnd() <= backupEnd)

    restored.simHost.restore(backup)
    await restored.start()
    await group.pass(5000)
    equal(group.hasLeader, false)
    match(problemsOf(restored), /RAFT_MEMBER_STALE.*lacks \d+ bytes/)
    await group.acceptLoss(restored)
    deepEqual(await group.cluster.allTexts(await group.leader([restored]), 'orders'), ['a', 'b'])
  })
}
