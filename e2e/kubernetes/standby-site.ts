// Follows "A standby site" in kubernetes.md, with a namespace for each site.
import { deepEqual, match } from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '../harness/until.ts'
import type { Cluster } from './cluster/cluster.ts'
import { POD_RANGE } from './cluster/network.ts'
import { Release } from './release.ts'

const POD = 'raft-a-0'
const WAIT_MS = 120_000
const SETTINGS = ['members=1', 'nameserver.replicas=1', `standby.peers={${POD_RANGE}}`]

export function testStandbySite(cluster: Cluster): void {
  test('a standby release takes over, keeps its role in a new pod, and hands back', () =>
    cluster.reporting('east', () => cluster.reporting('west', () => switchAndReturn(cluster))))
}

async function switchAndReturn(cluster: Cluster): Promise<void> {
  const east = await Release.prepare(cluster, 'east')
  const west = await Release.prepare(cluster, 'west')
  await east.install(...SETTINGS)
  await east.admin(POD, 'topic', 'create', 'orders')
  await east.admin(POD, 'send', 'orders', 'order-1')

  const secret = await east.kubectl('get', 'secret', `${east.prefix}-access`, '--output=json')
  const copy = { ...(JSON.parse(secret) as object), metadata: { name: 'access' } }
  await west.kubectl('create', '-f', cluster.file(copy))
  await west.install(
    ...SETTINGS,
    'accessControl.existingSecret=access',
    `standby.of=${east.prefix}-nameservers.east.svc.cluster.local:9876`,
  )
  await untilFollowing(west)
  await west.test()

  await west.admin(POD, 'standby', 'switch', '--yes')
  await west.admin(POD, 'send', 'orders', 'order-2')
  await west.upgrade('commonLabels.team=shop')
  await west.admin(POD, 'send', 'orders', 'order-3')

  await untilFollowing(east)
  await east.admin(POD, 'standby', 'switch', '--yes')
  const read = await east.admin(POD, 'tail', 'orders', '--from=first', '--no-follow')
  deepEqual(read.match(/order-\d/g)?.sort(), ['order-1', 'order-2', 'order-3'])
  deepEqual([east.pods(POD).length, west.pods(POD).length], [1, 2])
  for (const release of [east, west]) {
    release.assertNoRestarts()
    await release.kubectl('delete', 'statefulset', '--all')
  }
}

async function untilFollowing(release: Release): Promise<void> {
  await until(`${release.name} can take over`, WAIT_MS, async () => {
    const plan = await release.admin(POD, 'standby', 'switch', '--dry-run', '--output=json')
    match(plan, /"action": ?"switch"/)
    return true
  })
}
