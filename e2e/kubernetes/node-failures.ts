// Drains a broker's node and loses another under traffic, with the commands of kubernetes.md. These tests affect every
// pod on a node, so no other release may run meanwhile.
import { equal, notEqual } from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { until } from '../harness/until.ts'
import type { Cluster } from './cluster/cluster.ts'
import { disconnect, GATEWAY } from './cluster/network.ts'
import type { Pod } from './cluster/pod-history.ts'
import {
  assertNoFailure,
  describeSends,
  lead,
  type Scene,
  untilMembers,
  useRaftRelease,
} from './raft-release.ts'
import { documentedCommands, type Release } from './release.ts'
import { assertStored } from './traffic.ts'

const WAIT_MS = 300_000

interface Leader {
  readonly id: string
  readonly pod: Pod
  readonly node: string
}

export function testNodeFailures(cluster: Cluster): void {
  const step = useRaftRelease(cluster, 'nodes', 'broker.antiAffinity=required')
  step("a drain of the leader's node moves the member with its volume, and fails no send", drain)
  step(
    "the group survives the loss of the leader's node, and recovers the member on another",
    loseNode,
  )
}

async function drain(scene: Scene, t: TestContext): Promise<void> {
  const { release, traffic, java } = scene
  const leader = await placeLeader(scene)
  const volume = await volumeOf(release, leader.pod)
  const report = await traffic.during(async () => {
    await runSection(scene, 'Drain a node', leader)
    await untilMoved(scene, leader)
  })
  assertNoFailure(t, report)
  equal(report.consumed, report.acknowledged)
  await java.assertConsumed(t)
  equal(leader.pod.exitCode, 0)
  equal(await volumeOf(release, leader.pod), volume)
  release.assertNoRestarts()
  await release.kubectl('uncordon', leader.node)
}

async function loseNode(scene: Scene, t: TestContext): Promise<void> {
  const { cluster, release, admin, administrator, traffic, java } = scene
  const leader = await placeLeader(scene)
  const volume = await volumeOf(release, leader.pod)
  // This returns only after the two remaining members have acknowledged and delivered further messages.
  const outage = await traffic.during(async () => {
    await disconnect(leader.node)
    await release.kubectl(
      'wait',
      '--for=condition=Ready=Unknown',
      '--timeout=300s',
      `node/${leader.node}`,
    )
  })
  t.diagnostic(`outage: ${describeSends(outage)}`)
  equal(outage.consumed, outage.acknowledged)

  const recovery = await traffic.during(async () => {
    await cluster.powerOff(leader.node)
    await runSection(scene, 'Recover from a lost node', leader)
    await untilMoved(scene, leader)
  })
  assertNoFailure(t, recovery)
  equal(recovery.consumed, recovery.acknowledged)
  await java.assertConsumed(t)
  notEqual(await volumeOf(release, leader.pod), volume)

  // As the leader, the recovered member serves every message from its new volume.
  await lead(admin, leader.id)
  await assertStored(release.nameservers, administrator, traffic.acknowledged.slice())
  release.assertNoRestarts()
}

/** Transfers the leadership to a member that is not on the gateway, and if possible shares its node with a NameServer. */
async function placeLeader({ release, admin }: Scene): Promise<Leader> {
  await untilMembers(admin, 3)
  const nameservers = currentPods(release, 'namesrv')
  const members = currentPods(release, 'raft-a').filter(({ node }) => node !== GATEWAY.name)
  const shared = members.find(({ node }) => nameservers.some((other) => other.node === node))
  const pod = shared ?? members[0]!
  const id = `n${pod.name.at(-1)}`
  await lead(admin, id)
  return { id, pod, node: pod.node! }
}

async function runSection(
  { cluster, release }: Scene,
  heading: string,
  leader: Leader,
): Promise<void> {
  const script = documentedCommands(heading)
    .replaceAll('NODE', leader.node)
    .replaceAll('mq-apogee-raft-a-1', leader.pod.name)
  await cluster.shell(release.name, script)
}

/** Waits until all servers are ready on other nodes, and the group is complete. */
async function untilMoved({ release, admin }: Scene, { node }: Leader): Promise<void> {
  await until(`ready pods outside ${node}`, WAIT_MS, () =>
    currentPods(release, '').every((pod) => pod.isReady && pod.node !== node),
  )
  await untilMembers(admin, 3)
}

/** Returns the latest pod of each name. */
function currentPods(release: Release, part: string): Pod[] {
  return [...new Map(release.pods(part).map((pod) => [pod.name, pod])).values()]
}

function volumeOf(release: Release, pod: Pod): Promise<string> {
  return release.kubectl('get', `pvc/store-${pod.name}`, '--output=jsonpath={.spec.volumeName}')
}
