// Tests of the chart's proxies that need helm, but no control plane.
import { deepEqual, equal, match, notDeepEqual, rejects } from 'node:assert/strict'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { parse, stringify } from 'yaml'
import { temporaryFolder } from '../harness/processes.ts'
import { chartFolder } from './release.ts'
import { find, type Manifest, MONITORING, PROXY, render, warnings } from './templates.ts'

function settingsOf(objects: readonly Manifest[]): Record<string, unknown> {
  return JSON.parse(find(objects, 'ConfigMap', '-config').data['proxy.json']!)
}

const isProxy = ({ metadata }: Manifest): boolean =>
  metadata.labels['app.kubernetes.io/component'] === 'proxy'

for (const mode of ['raft', 'single', 'multi-master', 'async-replica', 'sync-replica']) {
  test(`${mode}: the proxy adds one Service in front of two pods, and restarts no server`, async () => {
    const [before, objects] = [
      await render([`mode=${mode}`]),
      await render([`mode=${mode}`, ...PROXY]),
    ]
    const others = (all: Manifest[]): Manifest[] =>
      all.filter((one) => ['StatefulSet', 'Service'].includes(one.kind) && !isProxy(one))
    deepEqual(others(objects), others(before))
    deepEqual(
      objects.filter(isProxy).map(({ kind }) => kind),
      ['PodDisruptionBudget', 'Service', 'Deployment'],
    )
    const service = find(objects, 'Service', '-proxy').spec
    const deployment = find(objects, 'Deployment', '-proxy').spec
    equal(service['type'], 'LoadBalancer')
    deepEqual(service['ports'], [
      { name: 'client', port: 8080, targetPort: 'client', appProtocol: 'tcp' },
    ])
    deepEqual(deployment.selector, { matchLabels: service.selector })
    equal(deployment['replicas'], 2)
  })
}

test('the advertised address gets the port of the Service, and a change restarts the proxies', async () => {
  const checksums = new Set<unknown>()
  const cases = {
    'mq.example.com:8080': 'proxy.address=mq.example.com',
    'mq.example.com:443': 'proxy.address=mq.example.com:443',
    '[fd00::1]:9876': 'proxy.address=[fd00::1],proxy.service.port=9876',
    'node:30080': 'proxy.address=node,proxy.service.type=NodePort,proxy.service.nodePort=30080',
    'mq-apogee-proxy.shop.svc.cluster.local:8080': 'proxy.service.type=ClusterIP',
  }
  for (const [address, settings] of Object.entries(cases)) {
    const objects = await render(['proxy.enabled=true', settings])
    equal(settingsOf(objects)['remotingAccessAddr'], address)
    const { annotations } = find(objects, 'Deployment', '-proxy').spec.template.metadata
    checksums.add(annotations?.['checksum/config'])
  }
  equal(checksums.size, 5)
})

test('proxy values that cannot work are refused', async () => {
  const nodePort = 'proxy.address=node,proxy.service.type=NodePort'
  const ranges = 'proxy.service.loadBalancerSourceRanges={192.0.2.0/24}'
  for (const [error, ...settings] of [
    [/proxy.address is required with LoadBalancer/],
    [/proxy.service.nodePort is required/, nodePort],
    [/Set proxy.service.type=LoadBalancer/, nodePort, 'proxy.service.nodePort=30080', ranges],
    [/schema.*address/s, 'proxy.address=tcp://mq'],
    [/Set proxy.address instead/, 'proxy.address=mq', 'proxy.config.remotingAccessAddr=mq'],
    [
      /Use the accessControl values/,
      'proxy.address=mq',
      'proxy.config.authenticationEnabled=false',
    ],
  ] as const) {
    await rejects(render(['proxy.enabled=true', ...settings]), error)
  }
})

test("the proxies have the servers' TLS and access control, and their metrics are not exposed", async () => {
  const tls = ['tls.existingSecret=certificate', 'tls.mutual=true']
  const objects = await render([
    ...PROXY,
    ...tls,
    ...MONITORING,
    'proxy.config.maxMessageSize=16777216',
  ])
  const security = (kind: string, suffix: string): string[] => {
    const { command, env } = find(objects, kind, suffix).spec.template.spec.containers[0]!
    return [...command, ...env.map(({ name }) => name)].filter((one) =>
      /^(?:--tls|APOGEE_)/.test(one),
    )
  }
  notDeepEqual(security('Deployment', '-proxy'), [])
  deepEqual(security('Deployment', '-proxy'), security('StatefulSet', '-raft-a'))
  equal(settingsOf(objects)['maxMessageSize'], 16_777_216)
  const metrics = find(objects, 'Service', '-proxies')
  equal(metrics.metadata.labels['apogee/metrics'], 'true')
  equal(metrics.spec['clusterIP'], 'None')
})

test('the proxy has the same defaults with --reuse-values from an earlier chart', async () => {
  const chart = temporaryFolder('chart')
  cpSync(chartFolder, chart, { recursive: true })
  const values = parse(readFileSync(join(chart, 'values.yaml'), 'utf8'))
  delete values.proxy
  writeFileSync(join(chart, 'values.yaml'), stringify(values))
  deepEqual((await render(PROXY, chart)).filter(isProxy), (await render(PROXY)).filter(isProxy))
})

test('the notes name proxy values that have no effect or differ from the brokers', async () => {
  deepEqual(await warnings(PROXY), [])
  for (const [warning, ...settings] of [
    [/without proxy.enabled/, 'proxy.address=mq'],
    [
      /ClusterIP/,
      ...PROXY,
      'proxy.service.type=ClusterIP,proxy.service.loadBalancerSourceRanges={10.0.0.0/8}',
    ],
    [/enableGrpcNamespace differs/, ...PROXY, 'broker.config.enableGrpcNamespace=true'],
  ] as const) {
    match((await warnings(settings)).join(), warning)
  }
})
