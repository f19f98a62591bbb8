// The life of a release with the chart's defaults, a Raft group with access control, while clients send and consume.
// The tests run in order, and each can also run alone.
import { deepEqual, equal, match, notEqual, ok, rejects } from 'node:assert/strict'
import { after, before, type TestContext, test } from 'node:test'
import { type Admin, connectAdmin, RocketMQ } from 'apogee'
import { until } from '../harness/until.ts'
import type { Cluster } from './cluster/cluster.ts'
import { JavaTraffic } from './java-traffic.ts'
import { type Credentials, Release } from './release.ts'
import { assertStored, GROUP, ReleaseTraffic, type SendReport, TOPIC } from './traffic.ts'

const NAME = 'raft'
const BROKER_NAME = 'broker-a'
const WAIT_MS = 300_000
const TRANSFER = 'the leader transfers leadership to this member'

export interface Scene {
  readonly cluster: Cluster
  readonly release: Release
  readonly admin: Admin
  readonly administrator: Credentials
  readonly traffic: ReleaseTraffic
  readonly java: JavaTraffic
}

type Step = (title: string, run: (scene: Scene, t: TestContext) => Promise<void>) => void

/** Installs a Raft release with traffic for the current suite, and returns a function that declares a test of it. */
export function useRaftRelease(cluster: Cluster, name: string, ...settings: string[]): Step {
  let scene: Scene
  before(() =>
    cluster.reporting(name, async () => {
      scene = await install(cluster, name, settings)
    }),
  )
  after(async () => {
    if (scene === undefined) return
    await scene.java.stop()
    await scene.traffic.stop()
    await scene.admin.close()
    await scene.release.helm('uninstall', scene.release.name)
  })
  return (title, run) => {
    test(title, (t) => cluster.reporting(name, () => run(scene, t)))
  }
}

export function testRaftRelease(cluster: Cluster): void {
  const step = useRaftRelease(cluster, NAME)
  step(
    'a new release refuses unsigned clients, and lets one pod be evicted at a time',
    checkInstalled,
  )
  step('a rolling upgrade transfers the leadership, and fails no send', upgrade)
  step('the leader and a NameServer lose their volumes, and get their data back', loseVolumes)
  step('the group grows to five members and shrinks to three, and fails no send', scale)
  step('the stable address is disabled and enabled again, and no send fails', toggleStableAddress)
  step('the member that lost its volume has every acknowledged message', checkMessages)
}

async function install(cluster: Cluster, name: string, settings: string[]): Promise<Scene> {
  const release = await Release.prepare(cluster, name)
  await release.install(...settings)
  const { nameservers } = release
  const administrator = await release.credentials('admin')
  await release.admin('raft-a-0', 'topic', 'create', TOPIC)
  const shop = await release.grant('raft-a-0', 'shop', TOPIC, GROUP)
  const java = await JavaTraffic.start(release, 'raft-a-0')
  const traffic = new ReleaseTraffic(nameservers, shop)
  await traffic.start()
  const admin = await connectAdmin({ nameservers, credentials: administrator })
  return { cluster, release, admin, administrator, traffic, java }
}

async function checkInstalled({ release, admin }: Scene): Promise<void> {
  await untilMembers(admin, 3)
  await using stranger = new RocketMQ({ nameservers: release.nameservers })
  const producer = await stranger.producer({ timeoutMs: WAIT_MS })
  await rejects(producer.send({ topic: TOPIC, body: 'unsigned' }), { code: 'RMQ_NO_PERMISSION' })
  const allowsOne = '--for=jsonpath={.status.disruptionsAllowed}=1'
  const budgets = ['raft-a', 'namesrv'].map((part) => `pdb/${release.prefix}-${part}`)
  await release.kubectl('wait', allowsOne, '--timeout=300s', ...budgets)
}

async function upgrade({ release, admin, traffic, java }: Scene, t: TestContext): Promise<void> {
  const logs = (...flags: string[]): Promise<string> =>
    release.kubectl(
      'logs',
      `--selector=apogee/statefulset=${release.prefix}-raft-a`,
      '--tail=-1',
      ...flags,
    )
  const transfers = (log: string): number => log.split(TRANSFER).length - 1
  // Kubernetes stops the last pod first, so that the leader stops while both others are still to come.
  await lead(admin, 'n2')
  const old = [...release.pods('raft-a'), ...release.pods('namesrv')]
  const transfersBefore = transfers(await logs())
  // The log of a pod is deleted with it.
  const oldLogs = logs('--follow')
  const report = await traffic.during(async () => {
    await release.upgrade(
      'broker.config.fileReservedTime=168',
      'nameserver.podAnnotations.restart=once',
    )
    await untilMembers(admin, 3)
  })
  assertNoFailure(t, report)
  await java.assertConsumed(t)
  deepEqual(
    old.map(({ exitCode }) => exitCode),
    [0, 0, 0, 0, 0],
  )
  const transfersAfter = transfers(await oldLogs) + transfers(await logs())
  ok(transfersAfter - transfersBefore >= 2, 'each leader has named its successor')
  match(
    await release.admin('raft-a-0', 'broker', 'get-config', 'fileReservedTime'),
    /(?:\b168\b.*){3}/s,
  )
  release.assertNoRestarts()
}

async function loseVolumes(scene: Scene, t: TestContext): Promise<void> {
  const { release, admin, traffic, java } = scene
  await lead(admin, 'n1')
  const parts = ['raft-a-1', 'namesrv-0']
  const pods = parts.map((part) => `${release.prefix}-${part}`)
  const claims = ['pvc', ...pods.map((pod) => `store-${pod}`)]
  const claimIds = async (): Promise<string[]> => {
    return (await release.kubectl('get', ...claims, '--output=jsonpath={..uid}')).split(' ')
  }
  const [oldClaims, oldPods] = [await claimIds(), parts.map((part) => release.pods(part).at(-1)!)]
  const report = await traffic.during(async () => {
    await release.kubectl('delete', '--wait=false', ...claims)
    // Without a grace period the servers get SIGKILL, as if their machine had failed.
    await release.kubectl('delete', 'pod', '--grace-period=0', '--force', ...pods)
    await until('new pods', WAIT_MS, () => {
      const latest = parts.map((part) => release.pods(part).at(-1)!)
      return latest.every((pod) => !oldPods.includes(pod) && pod.isReady)
    })
    await untilMembers(admin, 3)
  })
  t.diagnostic(describeSends(report))
  await java.assertConsumed(t)
  for (const [index, id] of (await claimIds()).entries()) notEqual(id, oldClaims[index])
  release.assertNoRestarts()
}

async function scale({ release, admin, traffic, java }: Scene, t: TestContext): Promise<void> {
  const before = release.pods('raft-a').length
  const report = await traffic.during(async () => {
    await release.upgrade('members=5')
    await untilMembers(admin, 5)
    await lead(admin, 'n4')
    await release.upgrade('members=3')
    await untilMembers(admin, 3)
    await until('the end of two pods', WAIT_MS, () => {
      return release
        .pods('raft-a')
        .slice(before)
        .every(({ exitCode }) => exitCode !== undefined)
    })
  })
  assertNoFailure(t, report)
  await java.assertConsumed(t)
  const added = release.pods('raft-a').slice(before)
  deepEqual(
    added.map(({ exitCode }) => exitCode),
    [0, 0],
    'only the new pods have started',
  )
  release.assertNoRestarts()
}

async function toggleStableAddress(
  { release, admin, traffic, java }: Scene,
  t: TestContext,
): Promise<void> {
  const master = async (): Promise<string> => {
    return (await admin.topics.route(TOPIC)).brokerDatas[0]!.brokerAddrs.get(0)!
  }
  const stable = `${release.prefix}-raft-a.${NAME}.svc.cluster.local:10915`
  equal(await master(), stable)
  const report = await traffic.during(async () => {
    await release.upgrade('stableAddress.enabled=false')
    match(await master(), /:10911$/)
    await java.assertConsumed(t)
    // Without a stable address, each stopping leader would forward the requests of Java clients for 32 s.
    await java.stop()
    await release.upgrade('stableAddress.enabled=true')
    equal(await master(), stable)
  })
  assertNoFailure(t, report)
}

async function checkMessages(scene: Scene, t: TestContext): Promise<void> {
  const { release, admin, administrator, traffic } = scene
  await traffic.during(() => lead(admin, 'n1'))
  const bodies = traffic.acknowledged.slice()
  await assertStored(release.nameservers, administrator, bodies)
  equal(await leaderOf(admin), 'n1')
  t.diagnostic(`${bodies.length} messages`)
}

/** Waits until the group consists of exactly `count` members, all of which vote and are reachable. */
export async function untilMembers(admin: Admin, count: number): Promise<void> {
  const wanted = Array.from({ length: count }, (_, index) => `n${index} up`)
  await until(`${count} members`, WAIT_MS, async () => {
    const members = await admin.raft.members(BROKER_NAME)
    deepEqual(members.map(({ id, state }) => `${id} ${state}`).toSorted(), wanted)
    return members.every(({ raftRole }) => raftRole === 'leader' || raftRole === 'follower')
  })
}

async function leaderOf(admin: Admin): Promise<string | undefined> {
  return (await admin.raft.members(BROKER_NAME)).find(({ raftRole }) => raftRole === 'leader')?.id
}

export async function lead(admin: Admin, id: string): Promise<void> {
  await until(`the leadership of ${id}`, WAIT_MS, async () => {
    if ((await leaderOf(admin)) === id) return true
    await admin.raft.lead(BROKER_NAME, id)
    return false
  })
}

export function describeSends({ acknowledged, consumed, failures, longestMs }: SendReport): string {
  return `${acknowledged} sends acknowledged, ${consumed} consumed, ${failures.length} failed, the slowest in ${Math.round(longestMs)} ms`
}

export function assertNoFailure(t: TestContext, report: SendReport): void {
  t.diagnostic(describeSends(report))
  deepEqual(report.failures, [])
}
