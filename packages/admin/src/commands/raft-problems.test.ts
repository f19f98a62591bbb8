import { deepEqual, match, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { raftProblems } from '../operations/raft-operations.ts'
import { AdminWorld } from '../testing/admin-world.ts'

const WHERE = { brokerName: 'raft' }
const RAFT = {
  ...WHERE,
  enableDLegerCommitLog: true,
  dLegerPeers: 'n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-10.0.0.3:40911',
}

test('broker members says for whom a new group waits, and which command an edited dLegerPeers needs', async () => {
  const world = new AdminWorld(31)
  await world.startNameServer()
  for (const i of [0, 1]) await world.startBroker(i + 1, { ...RAFT, dLegerSelfId: `n${i}` })
  const waits = /RAFT_BOOTSTRAP_WAITING: .* waits for n2 at 10.0.0.3:40911/
  await rejects(world.rows('broker members', WHERE), waits)
  await world.startBroker(3, { ...RAFT, dLegerSelfId: 'n2' })
  await world.rows('broker members', WHERE)
  await world.pass(500)
  for (const host of ['10.0.0.1', '10.0.0.2', '10.0.0.3']) world.machine(host).kill()
  await world.startBroker(1, { ...RAFT, dLegerSelfId: 'n0', dLegerPeers: 'n0-10.0.0.1:40911' })
  await world.pass(1500)
  const edited = /RAFT_PEERS_EDITED: .*`apogee broker remove-member -b raft -m n1`/
  await rejects(world.rows('broker members', WHERE), edited)
})

for (const diverged of [
  [0, 1],
  [0, 1, 2],
]) {
  test(`resolve-divergence keeps one log of a Raft group in which ${diverged.length} of 3 differ`, async () => {
    const world = new AdminWorld(32)
    await world.startNameServer()
    const start = (i: number): ReturnType<typeof world.startBroker> =>
      world.startBroker(i + 1, { ...RAFT, dLegerSelfId: `n${i}` })
    // These brokers have been groups of their own, and then masters.
    for (const i of diverged) {
      const dLegerSelfId = `n${i}`
      const dLegerPeers = `${dLegerSelfId}-10.0.0.${i + 1}:40911`
      const alone = await world.startBroker(i + 1, { ...RAFT, dLegerSelfId, dLegerPeers })
      await world.until(() => alone.services!.config.values.brokerId === 0)
      await world.settle(alone.stop(0))
      await world.settle((await world.startBroker(i + 1, WHERE)).stop(0))
    }
    const brokers = [await start(0), await start(1), await start(2)]
    const kept = brokers[1]!
    const emptied: number[] = []
    for (const [i, broker] of brokers.entries()) broker.onRestartNeeded(() => emptied.push(i))
    await world.pass(3000)
    const { results } = await world.settle(
      world.admin.brokers.status({ brokerAddr: '10.0.0.2:10911' }),
    )
    const [problem] = raftProblems(results[0]!.value)
    match(problem!, /^RAFT_LOG_DIFFERS: .*n1 has offsets 0 to \d+ .* -b raft --keep n1`/)
    await rejects(world.run('broker resolve-divergence', { ...WHERE, keep: 'both' }), /neither/)
    await world.run('broker resolve-divergence', { ...WHERE, keep: 'n1' })
    deepEqual(kept.services!.logBreaks.all.at(-1)?.isFork, true)
    await world.until(() => emptied.length === diverged.length - 1)
    if (emptied.includes(2)) await start(2)
    const { identity } = (await start(0)).services!
    await world.until(() => kept.services!.config.values.brokerId === 0)
    deepEqual(identity.replicaSetId, kept.services!.identity.replicaSetId)
  })
}
