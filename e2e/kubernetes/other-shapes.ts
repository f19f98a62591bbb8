// Installs the four other shapes, each with other options of the chart, and sends and reads a message in each.
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { connectAdmin } from 'apogee'
import { apogeeBin, rocketmqVersions } from '../harness/builds.ts'
import { callConsole, openConsole } from '../harness/console.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { mustRun, temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import type { Cluster } from './cluster/cluster.ts'
import { GATEWAY, OUTSIDE_HOST } from './cluster/network.ts'
import { type Credentials, Release } from './release.ts'

const WAIT_MS = 300_000
/** Kubernetes does not assign this node port by itself. */
const PROXY_PORT = 30_080

type Scenario = (release: Release, settings: string[], cluster: Cluster) => Promise<void>

const SHAPES: [mode: string, title: string, run: Scenario][] = [
  ['single', 'it runs without access control, and under any user id', runAsAnyUser],
  [
    'multi-master',
    'a client outside the cluster uses both masters through node ports, and through the proxy alone',
    sendFromOutside,
  ],
  [
    'async-replica',
    'the user of the ServiceMonitor reads the metrics, and the console is read-only',
    readMetrics,
  ],
  [
    'sync-replica',
    'with mutual TLS, a send waits for the slave, and plain text is refused',
    sendWithTls,
  ],
]

export function testOtherShapes(cluster: Cluster): void {
  for (const [mode, title, run] of SHAPES) {
    test(`${mode}: ${title}`, () =>
      cluster.reporting(mode, async () => {
        const release = await Release.prepare(cluster, mode)
        await run(release, [`mode=${mode}`, 'nameserver.replicas=1'], cluster)
        release.assertNoRestarts()
        await release.kubectl('delete', 'statefulset,deployment', '--all')
      }))
  }
}

function consoleOf({ name, prefix }: Release): string {
  return `http://${prefix}-console.${name}:8082`
}

async function runAsAnyUser(release: Release, settings: string[]): Promise<void> {
  const ids = ['runAsUser=1000660000', 'runAsGroup=0', 'fsGroup=1000660000']
  await release.install(
    ...settings,
    'accessControl.enabled=false',
    ...ids.map((id) => `podSecurityContext.${id}`),
  )
  await release.test()
  match(await (await fetch(`${consoleOf(release)}/console/`)).text(), /CONSOLE_NOT_OPEN/)
}

async function readMetrics(release: Release, settings: string[]): Promise<void> {
  await release.install(
    ...settings,
    'monitoring.serviceMonitor.enabled=true',
    'console.readOnly=true',
  )
  await release.test()
  const { accessKey, secretKey } = await release.credentials('metrics')
  const headers = { authorization: `Basic ${btoa(`${accessKey}:${secretKey}`)}` }
  for (const [pod, service] of [
    ['broker-0', 'brokers'],
    ['broker-1', 'brokers'],
    ['namesrv-0', 'nameservers'],
  ]) {
    const url = `http://${release.prefix}-${pod}.${release.prefix}-${service}.${release.name}:8082/metrics`
    equal((await fetch(url)).status, 401)
    await until(`the metrics of ${pod}`, WAIT_MS, async () => (await fetch(url, { headers })).ok)
  }
  const admin = await release.credentials('admin')
  ok((await openConsole(consoleOf(release), admin)).includes('apogee-helm-test'))
  const change = await callConsole(consoleOf(release), 'topics.create', { topic: 'orders' }, admin)
  match(await change.text(), /CONSOLE_READ_ONLY/)
}

async function sendWithTls(release: Release, settings: string[], cluster: Cluster): Promise<void> {
  await createCertificate(cluster, release)
  const hosts = `console.hosts={${new URL(consoleOf(release)).hostname}}`
  await release.install(
    ...settings,
    'tls.existingSecret=certificate',
    'tls.caConfigMap=authority',
    'tls.mutual=true',
    hosts,
  )
  await release.test()
  match(
    await release.admin('broker-0', 'send', 'apogee-helm-test', 'twice', '--output=json'),
    /SEND_OK/,
  )
  const credentials = await release.credentials('admin')
  ok((await openConsole(consoleOf(release), credentials)).includes('apogee-helm-test'))
  await using plain = await connectAdmin({ nameservers: release.nameservers, credentials })
  await rejects(plain.topics.list(), { code: 'ADMIN_NAMESRV_UNREACHABLE' })
}

/** Sends and reads with the command line, from a host that reaches neither the pods nor the cluster's DNS. */
async function sendFromOutside(
  release: Release,
  settings: string[],
  cluster: Cluster,
): Promise<void> {
  await release.install(
    ...settings,
    'external.enabled=true',
    `proxy.enabled=true,proxy.address=${GATEWAY.address},proxy.resources.requests.cpu=50m`,
    `proxy.service.type=NodePort,proxy.service.nodePort=${PROXY_PORT}`,
  )
  const { accessKey, secretKey } = await release.credentials('admin')
  const env = {
    HOME: cluster.dir,
    NAMESRV_ADDR: `${GATEWAY.address}:30876`,
    APOGEE_ACCESS_KEY: accessKey,
    APOGEE_SECRET_KEY: secretKey,
  }
  const outside = (...words: string[]): Promise<string> => {
    const args = ['netns', 'exec', OUTSIDE_HOST, process.execPath, apogeeBin, ...words]
    return mustRun({ command: 'ip', args, env, timeoutMs: WAIT_MS })
  }
  // kube-proxy opens a node port a moment after its pod is ready. This command fails unless it reaches every broker.
  await until('the node ports', WAIT_MS, async () => (await outside('cluster', 'list')) !== '')
  await outside('topic', 'create', 'orders', '--readQueueNums=1', '--writeQueueNums=1')
  await outside('send', 'orders', '--lines', '--file', cluster.file('one\ntwo\n'))
  const read = await outside('tail', 'orders', '--from=first', '--no-follow', '--format={{broker}}')
  deepEqual(read.trim().split('\n').toSorted(), ['broker-a', 'broker-b'])

  // The proxy's Service is then the only way into the release.
  const direct = ['namesrv', 'broker-0', 'broker-1'].map(
    (part) => `${release.prefix}-${part}-external`,
  )
  await release.kubectl('delete', 'service', ...direct)
  await sendThroughProxy({ accessKey, secretKey })
}

/** Sends to both masters with the Java client, and consumes these messages and the earlier two. */
async function sendThroughProxy(credentials: Credentials): Promise<void> {
  const java = await startJavaClient({
    version: rocketmqVersions.current,
    namesrvAddr: `${GATEWAY.address}:${PROXY_PORT}`,
    dir: temporaryFolder('java'),
    inside: ['ip', 'netns', 'exec', OUTSIDE_HOST],
  })
  try {
    const args = { ...credentials, topic: 'orders' }
    const { sent } = await java.run('send', { ...args, count: 4, prefix: 'proxy' })
    deepEqual(new Set(sent.map((one) => one.brokerName)), new Set(['broker-a', 'broker-b']))
    const name = 'billing'
    await java.run('start-consumer', { ...args, name, group: name, instance: name, from: 'FIRST' })
    await java.run('await-consumer', { name, expected: 6, timeoutMs: 80_000, settleMs: 0 })
    const { received } = await java.run('stop-consumer', { name })
    const bodies = ['one', 'two', ...sent.map(({ body }) => body)]
    deepEqual(new Set(received.map(({ body }) => body)), new Set(bodies))
  } finally {
    await java.kill()
  }
}

/** Makes a Secret with a certificate that is its own authority, for the names that the chart's page asks for. */
async function createCertificate(cluster: Cluster, release: Release): Promise<void> {
  const [key, certificate] = [join(cluster.dir, 'tls.key'), join(cluster.dir, 'tls.crt')]
  const names = ['*.PREFIX-brokers', 'PREFIX-nameservers', 'PREFIX-namesrv'].map((name) => {
    return `DNS:${name.replace('PREFIX', release.prefix)}.${release.name}.svc.cluster.local`
  })
  const args = ['req', '-x509', '-nodes', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256']
  args.push('-subj', '/CN=apogee', '-addext', `subjectAltName=${names.join(',')}`)
  args.push('-keyout', key, '-out', certificate)
  await mustRun({ command: 'openssl', args, timeoutMs: WAIT_MS })
  const files = [`tls.key=${key}`, `tls.crt=${certificate}`]
  await release.kubectl('create', 'configmap', 'authority', `--from-file=ca.crt=${certificate}`)
  await release.kubectl(
    'create',
    'secret',
    'generic',
    'certificate',
    ...files.map((file) => `--from-file=${file}`),
  )
}
