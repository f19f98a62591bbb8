// Upgrades from earlier charts, and the commands that Helm's output and kubernetes.md give to an operator.
import { deepEqual, doesNotMatch, equal, match, ok, rejects } from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { until } from '../harness/until.ts'
import type { Cluster } from './cluster/cluster.ts'
import { STORAGE_CLASS } from './cluster/storage.ts'
import { JavaTraffic } from './java-traffic.ts'
import { asFlags, chartFolder, documentedCommands, Release, SMALL_REQUEST } from './release.ts'
import { parentChart } from './templates.ts'
import { ReleaseTraffic, TOPIC } from './traffic.ts'

/** kubectl can wait forever for the deletion of a pod that its StatefulSet has already recreated. */
const NO_WAIT = '--wait=false'
const WAIT_MS = 300_000
/** Archives of earlier charts, named after their commits. */
const CHARTS = join(import.meta.dirname, 'charts')
/** The pods wait for this volume, as they would for a wrong image. */
const BROKEN = 'tls.existingSecret=missing'

type Scenario = (cluster: Cluster, release: Release, t: TestContext) => Promise<void>

export function testUpgrades(cluster: Cluster): void {
  for (const [index, file] of readdirSync(CHARTS).entries()) {
    const title = `a release of ${file} upgrades in place, and fails no send`
    scenario(cluster, `old${index}`, title, (_, release) => upgrade(release, join(CHARTS, file)))
  }
  const title = 'a witness restarts after its data members, and no send fails'
  scenario(cluster, 'witness', title, upgradeWitness)
}

export function testProcedures(cluster: Cluster): void {
  scenario(
    cluster,
    'mq',
    'volumes grow, and a backup is restored with saved and with new passwords',
    followPage,
  )
  scenario(cluster, 'masters', 'a master is added, retired and removed', scaleMasters)
  scenario(
    cluster,
    'broken',
    'the command that a waiting upgrade prints repairs a Raft group',
    repair,
  )
  scenario(cluster, 'again', 'a reinstalled release keeps its messages and users', reinstall)
  scenario(
    cluster,
    'alias',
    'an alias of an earlier chart keeps its names and its pods',
    upgradeAlias,
  )
  scenario(cluster, 'applied', 'a second rendering cannot replace the passwords', applyTwice)
}

function scenario(cluster: Cluster, name: string, title: string, run: Scenario): void {
  test(title, (t) =>
    cluster.reporting(name, async () => {
      await run(cluster, await Release.prepare(cluster, name), t)
      await cluster.shell(name, 'kubectl delete statefulset --all')
    }),
  )
}

async function upgrade(release: Release, chart: string): Promise<void> {
  await release.installChart(chart, '--wait')
  await release.admin('raft-a-0', 'topic', 'create', TOPIC)
  await upgradeUnderTraffic(release)
  equal(release.pods('raft-a').length, 6)
}

async function upgradeUnderTraffic(release: Release): Promise<void> {
  const traffic = new ReleaseTraffic(release.nameservers, await release.credentials('admin'))
  await traffic.start()
  const change = (): Promise<void> =>
    release.upgrade('serviceAccount.create=true', 'commonLabels.team=shop')
  try {
    deepEqual((await traffic.during(change)).failures, [])
  } finally {
    await traffic.stop()
  }
  release.assertNoRestarts()
}

async function upgradeWitness(_cluster: Cluster, release: Release, t: TestContext): Promise<void> {
  await release.install('witness.enabled=true', 'nameserver.replicas=1')
  await release.kubectl(
    'wait',
    '--for=jsonpath={.status.expectedPods}=3',
    '--timeout=300s',
    'pdb/witness-apogee-raft-a',
  )
  await rejects(release.upgrade('witness.enabled=false'), /cannot change/)
  await release.admin('raft-a-0', 'topic', 'create', TOPIC)
  await using java = await JavaTraffic.start(release, 'raft-a-0')
  await upgradeUnderTraffic(release)
  await java.assertConsumed(t)
  const ended = [...release.pods('raft-a'), ...release.pods('witness-a')]
    .filter(({ finishedAt }) => finishedAt !== undefined)
    .toSorted((a, b) => a.finishedAt!.localeCompare(b.finishedAt!))
  deepEqual(
    ended.map(({ name }) => name),
    ['raft-a-1', 'raft-a-0', 'witness-a-0'].map((part) => `${release.prefix}-${part}`),
  )
}

async function upgradeAlias(cluster: Cluster, release: Release): Promise<void> {
  const [repository, tag] = cluster.image.split(':')
  const settings = [BROKEN, SMALL_REQUEST, 'groups=2', `image.repository=${repository}`]
  const flags = [
    ...asFlags(settings.map((one) => `one.${one}`)),
    `--set-string=one.image.tag=${tag}`,
  ]
  await release.helm(
    'install',
    'alias',
    parentChart(['one'], join(CHARTS, '875286f1.tgz')),
    ...flags,
  )
  const chart = parentChart(['one'])
  // Without lookups, the hook stops the upgrade and prints the step.
  for (const [name, step] of [
    ['', 'Set fullnameOverride=alias-apogee'],
    ['alias-apogee', 'kubectl label pod'],
  ] as const) {
    const only = [
      '--show-only=charts/one/templates/hooks.yaml',
      `--set=one.fullnameOverride=${name}`,
    ]
    const hook = cluster.file(await release.helm('template', 'alias', chart, ...flags, ...only))
    await release.kubectl('create', '-f', hook)
    await release.kubectl('wait', '--for=condition=failed', '--timeout=300s', '-f', hook)
    ok((await release.kubectl('logs', '--selector=job-name', '--tail=-1')).includes(step))
  }
  const names = (): Promise<string> => release.kubectl('get', 'statefulset', '--output=name')
  const selector = (): Promise<string> =>
    release.kubectl('get', 'service/alias-apogee-brokers', '--output=jsonpath={.spec.selector}')
  const before = await names()
  await release.helm('upgrade', 'alias', chart, '--no-hooks', ...flags)
  doesNotMatch(await selector(), /installation/)
  const podIds = async (): Promise<string[]> =>
    (await release.kubectl('get', 'pod', '--output=jsonpath={.items[*].metadata.uid}')).split(' ')
  const oldIds = await podIds()
  await release.kubectl('delete', 'pod', '--all', NO_WAIT)
  await until('the old pods are deleted', WAIT_MS, async () => {
    return !(await podIds()).some((id) => oldIds.includes(id))
  })
  await release.helm('upgrade', 'alias', chart, '--no-hooks', ...flags)
  match(await selector(), /installation/)
  equal(await names(), before)
}

async function repair(cluster: Cluster, release: Release, t: TestContext): Promise<void> {
  await release.installChart(
    chartFolder,
    ...asFlags([BROKEN, 'nameserver.replicas=1', 'broker.storage.size=1.5Gi']),
  )
  await rejects(
    release.upgrade('broker.storage.className=other'),
    /delete pvc -l apogee\/statefulset=broken-apogee-raft-a/,
  )
  await rejects(
    release.upgrade('members=1', 'hookTimeoutSeconds=30'),
    /Repair broker-a with members=3 first/,
  )
  await upgradeAndRepair(cluster, release)
  await release.test()

  // The same failure, in a release that has messages and clients.
  await release.admin('raft-a-0', 'topic', 'create', TOPIC)
  await using java = await JavaTraffic.start(release, 'raft-a-0')
  await release.untilReplaced(['raft-a-2'], () =>
    release.helm('upgrade', 'broken', chartFolder, '--reuse-values', `--set=${BROKEN}`),
  )
  const others = ['raft-a-0', 'raft-a-1']
  await release.untilReplaced(others, () =>
    release.kubectl('delete', 'pod', NO_WAIT, ...others.map((part) => `${release.prefix}-${part}`)),
  )
  await upgradeAndRepair(cluster, release)
  await java.assertConsumed(t)
}

/** Upgrades with the correct values, and meanwhile runs the command that the upgrade prints. */
async function upgradeAndRepair(cluster: Cluster, release: Release): Promise<void> {
  const upgrading = `helm upgrade broken ${chartFolder} --reuse-values --set tls.existingSecret= --wait >repair.log 2>&1`
  const podsBefore = release.pods('raft-a-2').length
  const follow = async (): Promise<void> => {
    await until('the rollout', WAIT_MS, () => release.pods('raft-a-2').length > podsBefore)
    const [step] = /kubectl delete pod [^\\\n]+/.exec(
      readFileSync(join(cluster.dir, 'repair.log'), 'utf8'),
    )!
    await cluster.shell('default', step)
  }
  await Promise.all([cluster.shell('broken', upgrading), follow()])
}

async function scaleMasters(_cluster: Cluster, release: Release, t: TestContext): Promise<void> {
  await release.install('mode=multi-master', 'nameserver.replicas=1')
  await release.admin('broker-0', 'topic', 'create', TOPIC)
  await using java = await JavaTraffic.start(release, 'broker-0')

  await release.upgrade('masters=3')
  await release.admin('broker-0', 'topic', 'create', TOPIC)
  await until('a send to the new master', WAIT_MS, () => java.brokerNames.has('broker-c'))
  await java.assertConsumed(t, 'a new master')

  await rejects(release.upgrade('masters=2'), /broker retire.*confirmShape=multi-master-2/)
  await release.admin('broker-0', 'broker', 'retire', 'broker-c', '--yes', '--wait=240')
  await release.upgrade('masters=2', 'confirmShape=multi-master-2')
  const [removed] = release.pods('broker-2')
  await until('the end of the retired master', WAIT_MS, () => removed!.exitCode !== undefined)
  equal(removed!.exitCode, 0)
  await java.assertConsumed(t, 'a retired master')
  release.assertNoRestarts()
}

async function reinstall(_cluster: Cluster, release: Release, t: TestContext): Promise<void> {
  const settings = ['mode=single', 'nameserver.replicas=1', 'broker.storage.size=1Gi']
  await release.install(...settings)
  await release.admin('broker-0', 'topic', 'create', TOPIC)
  await using java = await JavaTraffic.start(release, 'broker-0')
  await release.untilReplaced(['broker-0', 'namesrv-0'], async () => {
    await release.helm('uninstall', release.name)
    await release.install(...settings)
  })
  await java.assertConsumed(t)
}

async function applyTwice(cluster: Cluster, release: Release): Promise<void> {
  const apply = `helm template applied ${chartFolder} --show-only templates/secret.yaml | kubectl apply -f -`
  await cluster.shell('applied', apply)
  const before = await release.credentials('admin')
  await rejects(cluster.shell('applied', apply), /immutable/)
  deepEqual(await release.credentials('admin'), before)
}

/** Runs the first code block of a section. */
async function runSection(cluster: Cluster, heading: string): Promise<void> {
  await cluster.shell(
    'mq',
    documentedCommands(heading)
      .replaceAll('deploy/helm/apogee', chartFolder)
      .replace('registry.example.com/apogee:VERSION', cluster.image)
      .replace('--timeout=1h', '--timeout=300s'),
  )
}

async function followPage(cluster: Cluster, release: Release, t: TestContext): Promise<void> {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } }
  const claim = {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'mq-backups' },
    spec,
  }
  await release.kubectl('create', '-f', cluster.file(claim))
  await release.install(
    'nameserver.replicas=1',
    `broker.storage.className=${STORAGE_CLASS}`,
    'monitoring.serviceMonitor.enabled=true',
  )
  equal(
    await release.kubectl('get', 'secret/mq-apogee-access', '--output=jsonpath={.immutable}'),
    '',
  )
  await release.admin('raft-a-0', 'topic', 'create', TOPIC)
  await release.admin('raft-a-0', 'send', TOPIC, 'saved')
  await using java = await JavaTraffic.start(release, 'raft-a-0')

  await rejects(release.upgrade('broker.storage.size=50Gi'), /patch .*50Gi.*--cascade=orphan/s)
  await runSection(cluster, 'Grow a volume')
  await java.assertConsumed(t, 'volume growth')
  await runSection(cluster, 'Back up')
  await java.assertConsumed(t, 'backup')
  equal(release.pods('raft-a').length, 3)

  await deleteRelease(cluster, release)
  java.skipDiscarded(t)
  await restore(cluster, release)
  await java.assertConsumed(t, 'restore')
  await java.stop()

  await deleteRelease(cluster, release)
  await cluster.shell('mq', "sed -i 's/$/new/' mq-access.env")
  await restore(cluster, release)
}

async function deleteRelease(cluster: Cluster, release: Release): Promise<void> {
  await release.helm('uninstall', 'mq')
  await runSection(cluster, 'Uninstall')
  await release.kubectl('delete', 'secret', '--all')
}

async function restore(cluster: Cluster, release: Release): Promise<void> {
  await runSection(cluster, 'Restore')
  match(await release.admin('raft-a-1', 'tail', TOPIC, '--from=first', '--no-follow'), /saved/)
  const [, password] = /metrics-password=(.+)/.exec(
    readFileSync(join(cluster.dir, 'mq-access.env'), 'utf8'),
  )!
  const headers = { authorization: `Basic ${btoa(`metrics:${password}`)}` }
  await until('a scrape that reports the stable address', WAIT_MS, async () => {
    const page = await fetch('http://mq-apogee-raft-a-1.mq-apogee-brokers.mq:8082/metrics', {
      headers,
    })
    equal(page.status, 200)
    return /^apogee_raft_client_address_up.* 1$/m.test(await page.text())
  })
}
