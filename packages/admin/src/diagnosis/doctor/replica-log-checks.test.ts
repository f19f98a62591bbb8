import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { MigrationWorld } from '../../testing/migration-world.ts'
import { examineReplicaLogs, type Member } from './replica-log-checks.ts'

/** Makes the slave report that its log starts at the current end. */
async function shorten(world: MigrationWorld): Promise<void> {
  await world.pass(2_000)
  const { results } = await world.settle(world.admin.cluster.replicas())
  world.reported.set('commitLogMinOffset', String(results[0]!.offset))
}

test('a slave that has deleted unread messages is reported until they are consumed', async () => {
  const world = await MigrationWorld.pair()
  for (let i = 0; i < 40; i++) await world.sendWith({}, 30_000)
  await world.pass(12_000)
  equal(await world.replicaLog(), '')
  await world.expireFiles()
  match(await world.replicaLog(), /^problem: .*lacks unread messages of billing in orders$/)
  match((await world.check()).failed, /^replica-log/)
  await world.commit('billing', 44)
  match(await world.replicaLog(), /^ok/)
})

for (const product of ['Apache', 'Apogee']) {
  test(`waiting messages of an ${product} master are needed until delivery, even if expired`, async () => {
    const world = await MigrationWorld.pair()
    if (product === 'Apogee') world.apache.clear()
    await world.sendWith({ DELAY: '1' })
    await world.sendWith({ TIMER_DELAY_SEC: '20' })
    await shorten(world)
    await world.sendWith({ TIMER_DELAY_SEC: '3600' })
    world.reported.set('earliestMessageTimeStamp', '1')
    match(
      await world.replicaLog(),
      /^problem: .*lacks timer messages, delayed messages or retries$/,
    )
    await world.pass(30_000)
    match(await world.replicaLog(), /^ok/)
  })
}

test('missing messages without any consumer offset cause a warning', async () => {
  const world = await MigrationWorld.pair()
  await world.commit('billing', 5)
  await world.topic('audit')
  await world.send('audit', 1)
  await shorten(world)
  match(await world.replicaLog(), /^warning: .*no group has an offset: audit$/)
})

test('more timer records than are read do not pass', async () => {
  const world = await MigrationWorld.pair()
  await world.commit('billing', 5)
  await world.sendWith({ TIMER_DELAY_SEC: '3600' })
  for (let i = 0; i < 1000; i++) await world.sendWith({ TIMER_DELAY_SEC: '30' })
  await shorten(world)
  await world.pass(35_000)
  match(await world.replicaLog(), /^skipped: .*only 1000/)
})

function member(brokerId: number, start: number, firstMs: number): Member {
  return {
    clusterName: 'DefaultCluster',
    brokerName: 'broker-a',
    brokerId,
    address: `10.0.0.${brokerId + 1}:10911`,
    config: new Map([
      ['dLegerSelfId', `n${brokerId}`],
      ['fileReservedTime', '72'],
    ]),
    runtime: new Map([
      ['raftRole', brokerId === 0 ? 'leader' : 'follower'],
      ['commitLogMinOffset', String(start)],
      ['commitLogExpiredBelow', '0'],
      ['earliestMessageTimeStamp', String(firstMs)],
    ]),
  }
}

test('the hint for a Raft leader without its first files is to copy them back and make it leader', async () => {
  const world = await MigrationWorld.pair()
  const nowMs = world.deps.now()
  const members = [member(0, 65_536, nowMs), member(1, 0, nowMs)]
  const [check] = await world.settle(examineReplicaLogs(world.admin, members, nowMs))
  equal(check!.status, 'problem')
  match(check!.hint!, /before offset 65536 from 10.0.0.2:10911 .*`apogee broker lead broker-a\/n0`/)
})

test('a replica that has also lost its first file is not suggested as a source of that file', async () => {
  const world = await MigrationWorld.pair()
  const nowMs = world.deps.now()
  const members = [member(0, 65_536, nowMs), member(1, 0, -1)]
  deepEqual(await world.settle(examineReplicaLogs(world.admin, members, nowMs)), [])
})
