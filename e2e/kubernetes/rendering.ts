// Tests of the chart that start no pod: the linter, the verdict of the API server, and the schema of the values.
import { equal, match } from 'node:assert/strict'
import { before, test } from 'node:test'
import type { Cluster } from './cluster/cluster.ts'
import { asFlags, chartFolder, createNamespace } from './release.ts'

import { MONITORING, PLATFORM, PROXY, REMOTE_BACKUP } from './templates.ts'

const NAMESPACE = 'rendering'

const ACCEPTED: Readonly<Record<string, readonly string[]>> = {
  'the defaults': [],
  single: ['mode=single', 'accessControl.enabled=false', 'nameserver.replicas=1'],
  'multi-master': ['mode=multi-master', 'masters=3', 'broker.antiAffinity=required'],
  'async-replica': ['mode=async-replica', 'masters=2', 'accessControl.existingSecret=keys'],
  'sync-replica': ['mode=sync-replica', 'slaves=2', 'broker.storage.className=fast'],
  'two Raft groups with node ports': [
    'groups=2',
    'members=5',
    'external.enabled=true',
    'external.host=mq.example.com',
    'stableAddress.external=true',
    'grpc.service.type=NodePort',
  ],
  'load balancers': [
    'external.enabled=true',
    'external.type=LoadBalancer',
    'external.host=mq-{pod}.example.com',
    'stableAddress.external=true',
    'grpc.service.type=LoadBalancer',
  ],
  'platform values': [...PLATFORM, 'tls.existingSecret=certificate', 'tls.caSecret=authority'],
  'a proxy and backups to a bucket': [...PROXY, ...REMOTE_BACKUP, ...MONITORING],
  witnesses: ['witness.enabled=true', 'groups=2', ...MONITORING],
  'TLS and monitoring': ['tls.existingSecret=certificate', 'tls.mutual=true', ...MONITORING],
}

/** Values that the schema refuses, each with the name that the error must have. */
const REFUSED: readonly (readonly [string, ...string[]])[] = [
  ['mode', 'mode=cluster'],
  ['members', 'members=4'],
  ['slaves', 'slaves=1'],
  ['replicas', 'replicas=3'],
  ['dLegerPeers', 'broker.config.dLegerPeers=n0-elsewhere:40911'],
  ['existingSecret', 'tls.mutual=true'],
  ['existingSecret', 'tls.caSecret=authority'],
  ['host', 'external.enabled=true', 'external.type=LoadBalancer'],
]

/** Defines the Prometheus Operator's two kinds, without its schemas: any `spec` passes. */
export async function defineMonitoringKinds(cluster: Cluster): Promise<void> {
  const group = 'monitoring.coreos.com'
  const spec = { type: 'object', 'x-kubernetes-preserve-unknown-fields': true }
  const schema = { openAPIV3Schema: { type: 'object', properties: { spec } } }
  const items = ['ServiceMonitor', 'PrometheusRule'].map((kind) => {
    const plural = `${kind.toLowerCase()}s`
    const versions = [{ name: 'v1', served: true, storage: true, schema }]
    return {
      apiVersion: 'apiextensions.k8s.io/v1',
      kind: 'CustomResourceDefinition',
      metadata: { name: `${plural}.${group}` },
      spec: { group, scope: 'Namespaced', names: { kind, plural }, versions },
    }
  })
  const file = cluster.file({ apiVersion: 'v1', kind: 'List', items })
  await cluster.run('kubectl', 'create', '-f', file)
  await cluster.run('kubectl', 'wait', '--for=condition=Established', '--timeout=120s', '-f', file)
}

export function testRendering(cluster: Cluster): void {
  const template = ['template', 'mq', chartFolder, `--namespace=${NAMESPACE}`]
  before(async () => {
    await createNamespace(cluster, NAMESPACE)
    await cluster.run(
      'kubectl',
      'wait',
      '--for=create',
      '--timeout=120s',
      '-n',
      NAMESPACE,
      'serviceaccount/default',
    )
  })

  for (const [name, settings] of Object.entries(ACCEPTED)) {
    test(`${name}: the linter and the API server find no fault`, async () => {
      await cluster.run('helm', 'lint', '--strict', chartFolder, ...asFlags(settings))
      const objects = cluster.file(await cluster.run('helm', ...template, ...asFlags(settings)))
      const strictly = ['--dry-run=server', '--validate=strict', '--warnings-as-errors']
      const created = await cluster.run(
        'kubectl',
        'create',
        '-n',
        NAMESPACE,
        ...strictly,
        '-f',
        objects,
      )
      match(created, /^statefulset\.apps\/mq-apogee-(?:raft-a|broker) created/m)
    })
  }

  test('the schema refuses unknown and contradictory values, and names them', async () => {
    for (const [named, ...settings] of REFUSED) {
      const { code, stderr } = await cluster.attempt('helm', ...template, ...asFlags(settings))
      equal(code, 1, settings.join(' '))
      match(stderr, new RegExp(`schema.*${named}`, 's'))
    }
  })
}
