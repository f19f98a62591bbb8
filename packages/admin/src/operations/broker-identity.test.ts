import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { brokerIdentity, mixedSoftwareText, softwareOf } from './broker-identity.ts'
import type { BrokerStatus } from './where.ts'

const runtimeOf = (entries: Record<string, string>): Map<string, string> =>
  new Map(Object.entries(entries))

function broker(brokerId: number, entries: Record<string, string> | null): BrokerStatus {
  const runtime = entries === null ? null : runtimeOf(entries)
  return { clusterName: 'c', brokerName: 'a', brokerId, address: `host:${brokerId}`, runtime }
}

test('members are named by their dLegerSelfId, also those that do not answer', () => {
  const all = [
    broker(0, null),
    broker(1, { raftRole: 'pre-candidate', raftLeader: '', raftClients: 'n2-host:0' }),
    broker(2, null),
    broker(4, { raftRole: 'follower', raftLearners: 'n3' }),
  ]
  deepEqual(
    all.map((one) => brokerIdentity(one, all)),
    [
      { name: 'a/n2', raftRole: null },
      { name: 'a/n0', raftRole: 'candidate' },
      { name: 'a/n1', raftRole: null },
      { name: 'a/n3', raftRole: 'learner' },
    ],
  )
})

test("builds of Apogee, its earlier version and Apache's broker are told apart", () => {
  const earlier = { brokerVersionDesc: 'V5_3_3', apogeeHaVersion: '1' }
  const now = { ...earlier, apogeeVersion: '0.2.0', apogeeCommit: '1a2b3c4d' }
  equal(softwareOf(runtimeOf(now)), 'Apogee 0.2.0 (1a2b3c4d)')
  equal(softwareOf(runtimeOf(earlier)), 'Apogee 0.1.0 (unknown)')
  equal(softwareOf(runtimeOf({ brokerVersionDesc: 'V5_5_0' })), 'RocketMQ 5.5.0')
  const brokers = new Map(Object.entries({ a: 'x', b: 'x' }))
  equal(mixedSoftwareText(brokers), null)
  equal(
    mixedSoftwareText(brokers.set('c', 'y')),
    'the brokers run different versions: x on a, b; y on c',
  )
})
