// Servers that cannot take part in a planned stop, because they hang or are still starting, must not get its grace period.
// That of a witness, and those of the starting servers here, exceed the time limit of these tests.
import { deepEqual, equal, notEqual } from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { assertBound } from '@apogee/base/testing'
import { until } from '../harness/until.ts'
import type { Cluster } from './cluster/cluster.ts'
import type { Pod } from './cluster/pod-history.ts'
import { lead, type Scene, useRaftRelease } from './raft-release.ts'
import { chartFolder, documentedCommands, Release } from './release.ts'

const WAIT_MS = 300_000
/** Six failed probes, their grace period, and the start of the new container. */
const RESTART_MS = 90_000
const BLOCK_STARTUP =
  'console.log("blocked"); Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)'

export function testHungServers(cluster: Cluster): void {
  const step = useRaftRelease(cluster, 'hung', 'witness.enabled=true', 'nameserver.replicas=1')
  step('a hung leader, witness and NameServer are restarted by their probes', restartByProbes)
  step('a hung witness gets a new volume, and becomes ready under traffic', replaceWitness)
  step('a hung leader is restarted with the documented command', restartLeader)
}

export function testStartingServers(cluster: Cluster): void {
  test('a server that is deleted before it handles signals stops at once', () =>
    cluster.reporting('starting', () => deleteWhileStarting(cluster)))
}

async function restartByProbes({ release, admin, java }: Scene, t: TestContext): Promise<void> {
  await lead(admin, 'n0')
  const parts = ['raft-a-0', 'witness-a-0', 'namesrv-0']
  const pods = await Promise.all(parts.map((part) => hang(release, part)))
  const tookMs = await until('the restarts', WAIT_MS, () => pods.every((pod) => pod.restarts > 0))
  t.diagnostic(`restarted after ${Math.round(tookMs)} ms`)
  assertBound(tookMs < RESTART_MS, `the restarts took ${tookMs} ms`)
  await untilReady(release)
  await java.assertConsumed(t)
  deepEqual(
    [...pods, ...release.pods('raft-a-1')].map(({ restarts }) => restarts),
    [1, 1, 1, 0],
  )
}

async function replaceWitness(scene: Scene, t: TestContext): Promise<void> {
  const claim = `pvc/store-${scene.release.prefix}-witness-a-0`
  const volume = (): Promise<string> =>
    scene.release.kubectl('get', claim, '--output=jsonpath={.spec.volumeName}')
  const before = await volume()
  await hangAndRun(scene, 'witness-a-0', 'Replace a lost volume')
  notEqual(await volume(), before)
  await scene.java.assertConsumed(t)
}

async function restartLeader(scene: Scene, t: TestContext): Promise<void> {
  await lead(scene.admin, 'n1')
  await hangAndRun(scene, 'raft-a-1', 'Restart a hung server')
  await scene.java.assertConsumed(t)
}

/** Freezes the server of a pod, and replaces the pod with the commands of a section. */
async function hangAndRun(
  { cluster, release }: Scene,
  part: string,
  heading: string,
): Promise<void> {
  const pod = await hang(release, part)
  const script = documentedCommands(heading).replaceAll('mq-apogee-raft-a-1', pod.name)
  await release.untilReplaced([part], () => cluster.shell(release.name, script))
  await untilReady(release)
}

async function hang(release: Release, part: string): Promise<Pod> {
  const pod = release.pods(part).at(-1)!
  const script = '. /usr/local/lib/apogee/common.sh; kill -STOP "$(servers "*")"'
  await release.kubectl('exec', pod.name, '--', 'sh', '-c', script)
  return pod
}

async function untilReady(release: Release): Promise<void> {
  const parts = ['raft-a-0', 'raft-a-1', 'witness-a-0', 'namesrv-0']
  await until('ready servers', WAIT_MS, () =>
    parts.every((part) => release.pods(part).at(-1)!.isReady),
  )
}

async function deleteWhileStarting(cluster: Cluster): Promise<void> {
  const release = await Release.prepare(cluster, 'starting')
  const value = `--import=data:text/javascript,${encodeURIComponent(BLOCK_STARTUP)}`
  const env = [{ name: 'NODE_OPTIONS', value }]
  const values = cluster.file({ broker: { env }, nameserver: { env, replicas: 1 } })
  const waits = '--set=clientRouteSeconds=600,shutdownTimeoutSeconds=600'
  await release.installChart(chartFolder, '--set=mode=multi-master', `--values=${values}`, waits)
  for (const part of ['broker-0', 'broker-1', 'namesrv-0']) {
    const isBlocked = async (): Promise<boolean> =>
      (await release.kubectl('logs', `${release.prefix}-${part}`)).includes('blocked')
    await until(`the start of ${part}`, WAIT_MS, isBlocked, { pollMs: 2000 })
  }
  await release.kubectl('delete', 'statefulset', '--all')
  const pods = release.pods('')
  await until('the end of the pods', WAIT_MS, () => pods.every((pod) => pod.exitCode !== undefined))
  equal(pods.map(({ exitCode }) => exitCode).join(), '143,143,143')
}
