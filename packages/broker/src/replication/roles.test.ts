import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { testSeed } from '@apogee/base/testing'
import { ResponseCode } from '@apogee/protocol'
import type { Role } from '../config/role.ts'
import { RaftBrokers } from './raft/testing/raft-brokers.ts'
import { ReplicaPair } from './testing/replica-pair.ts'

const SEED = testSeed(60_900)
const FLAGS = ['isMaster', 'isReplica', 'isElected', 'isStranded', 'hasReplicas'] as const

const flagsOf = (role: Role): string[] => FLAGS.filter((flag) => role[flag])

test('a SYNC_MASTER refuses writes below minInSyncReplicas, and remembers a stopped slave', async () => {
  const values = { brokerRole: 'SYNC_MASTER', inSyncReplicas: 2, minInSyncReplicas: 2 } as const
  const pair = new ReplicaPair(SEED, values)
  await pair.startMaster()
  const { role } = pair.master.services
  deepEqual(flagsOf(role), ['isMaster'])
  equal(role.leaderAddress, null)
  equal(role.writeRefusal()?.code, ResponseCode.SYSTEM_ERROR)
  await pair.slave.start()
  await pair.untilInSync()
  equal(role.writeRefusal(), null)
  await pair.slave.stop()
  await pair.cluster.until(() => role.writeRefusal() !== null)
  deepEqual(flagsOf(role), ['isMaster', 'hasReplicas'])
  await pair.master.stop()
})

test('a slave has a leader address only while it follows its master', async () => {
  const pair = await new ReplicaPair(SEED + 1).start()
  const { role } = pair.slave.services
  equal(role.leaderAddress, pair.master.address)
  equal(role.writeRefusal(), null)
  await pair.master.stop()
  await pair.cluster.until(() => role.leaderAddress === null)
  deepEqual(flagsOf(role), ['isReplica'])
  await pair.slave.stop()
})

test('the role of a Raft member follows a leadership transfer and a hung disk', async () => {
  const group = await new RaftBrokers(SEED + 2).start()
  const first = await group.leader()
  const next = group.nodes.find((node) => node !== first)!
  const { role } = next.services
  await group.until(() => role.leaderAddress === first.address)
  deepEqual(flagsOf(role), ['isReplica', 'isElected', 'hasReplicas'])
  equal(role.writeRefusal()?.code, ResponseCode.SERVICE_NOT_AVAILABLE)

  await group.lead(next)
  deepEqual(flagsOf(role), ['isMaster', 'isElected', 'hasReplicas'])
  equal(role.leaderAddress, null)
  equal(role.writeRefusal(), null)
  ok(!first.services.role.isMaster)

  await group.cluster.createTopic(next, 'orders')
  const { faults } = next.simHost.disk
  faults.failWhen(({ kind }) => kind === 'sync', { stallMs: 20_000 })
  await group.cluster.send(next, 'orders', 'late')
  await group.until(() => role.isStranded)
  equal(role.writeRefusal(true)?.code, ResponseCode.SERVICE_NOT_AVAILABLE)
  faults.clear()
  await group.cluster.pass(20_000)
  await group.stop()
})
