import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import type { Admin } from '@apogee/admin'
import { ConsoleWorld } from '../testing/console-world.ts'
import { replicaViews } from './brokers.ts'
import type { ReplicaView } from './views.ts'

test('a witness is up while a member is connected to it, although it is not registered', async () => {
  for (const raftWitnessesConnected of ['n2', '']) {
    const group = { raftMembers: 'n0-a:1;n1-b:1;n2-c:1', raftWitnesses: 'n2' }
    const said = { ...group, raftRole: 'leader', raftLeader: 'n0', raftWitnessesConnected }
    const leader = { clusterName: 'c', brokerName: 'a', brokerId: 0, address: 'a:2' }
    const results = [{ ...leader, runtime: new Map(Object.entries(said)) }]
    const admin = { cluster: { status: async () => ({ results, problems: [] }) } }
    const views = await replicaViews(admin as unknown as Admin)
    deepEqual(
      views.results.map(({ isUp, raftRole }) => `${raftRole} ${isUp}`),
      ['leader true', 'null false', `witness ${raftWitnessesConnected !== ''}`],
    )
  }
})

test('the API returns the cuts that a leader reports', async () => {
  const said = { raftCuts: 'n1>n2,n2>n1,n4>n3', raftNextElection: 'succeeds' }
  const leader = { clusterName: 'c', brokerName: 'a', brokerId: 0, address: 'a:2' }
  const results = [{ ...leader, runtime: new Map(Object.entries(said)) }]
  const admin = { cluster: { status: async () => ({ results, problems: [] }) } }
  const [view] = (await replicaViews(admin as unknown as Admin)).results
  const pairs = [
    { from: 'n1', to: 'n2', isMutual: true },
    { from: 'n4', to: 'n3', isMutual: false },
  ]
  deepEqual(view!.cuts, { pairs, nextElection: 'succeeds' })
})

test("the API returns each broker's scrub and damage", async () => {
  const world = await ConsoleWorld.open(76_001, false)
  const replica = async (): Promise<ReplicaView> =>
    (await world.call<{ results: ReplicaView[] }>('cluster.replicas', {})).value.results[0]!
  deepEqual((await replica()).damage, null)
  const place = { kind: 'record', file: '/store/commitlog/0', from: 10, to: 20 } as const
  const messages = [{ topic: 'orders', queueId: 1, from: 2, to: 4 }]
  world.master.services.store.damageReport.lost(place, messages)
  world.master.services.config.update(new Map([['scrubBytesPerSecond', '0']]))
  const { damage, scrub } = await replica()
  deepEqual(damage?.unrepaired, [{ ...place, isLost: true, lostMessages: 2, messages }])
  deepEqual([scrub?.state, scrub?.isOverdue], ['off', false])
})

test('the API returns the role and lag of a standby', async () => {
  const lag = { ms: 1500, messages: 12, isEstimate: false }
  const runtime = new Map([['siteStatus', JSON.stringify({ role: 'standby', lag })]])
  const results = [
    { clusterName: 'c', brokerName: 'a', brokerId: 1_000_000, address: 'a:2', runtime },
  ]
  const admin = { cluster: { status: async () => ({ results, problems: [] }) } }
  const [view] = (await replicaViews(admin as unknown as Admin)).results
  deepEqual([view!.role, view!.serves, view!.site?.lag], ['STANDBY', [], lag])
})
