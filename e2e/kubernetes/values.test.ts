// Tests of the chart's values that need helm, but no control plane.
import { deepEqual, doesNotMatch, equal, match, ok, rejects } from 'node:assert/strict'
import { once } from 'node:events'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { mustRun, temporaryFolder } from '../harness/processes.ts'
import { chartFolder } from './release.ts'
import {
  BACKUP,
  find,
  type Manifest,
  MONITORING,
  PLATFORM,
  parentChart,
  REMOTE_BACKUP,
  render,
  warnings,
} from './templates.ts'

/** Returns the names of the StatefulSets whose pods a Service selects. */
function selected(objects: readonly Manifest[], service: Manifest): string[] {
  const isSelected = ({ kind, metadata, spec }: Manifest): boolean => {
    if (kind !== 'StatefulSet') return false
    const labels: Record<string, string> = {
      ...spec.template.metadata.labels,
      'statefulset.kubernetes.io/pod-name': `${metadata.name}-0`,
    }
    return Object.entries(service.spec.selector).every(([key, value]) => labels[key] === value)
  }
  return objects.filter(isSelected).map(({ metadata }) => metadata.name)
}

test('each alias of a copied chart has its own names, and selects only its own pods', async () => {
  const aliases = ['apogee', 'one', 'two']
  const settings = aliases.flatMap((alias) => MONITORING.map((one) => `${alias}.${one}`))
  settings.push('one.enabled=true', 'two.groups=2', 'unused.enabled=false')
  const objects = await render(settings, parentChart([...aliases, 'unused']))
  equal(new Set(objects.map(({ kind, metadata }) => kind + metadata.name)).size, objects.length)
  for (const service of objects.filter(({ kind }) => kind === 'Service')) {
    const owners = new Set(selected(objects, service).map((name) => name.split('-')[1]))
    deepEqual([...owners], [service.metadata.name.split('-')[1]], service.metadata.name)
  }
})

test('platform values reach the resources, and no selector', async () => {
  const objects = await render([...PLATFORM, 'serviceAccount.create=true'])
  for (const { metadata } of objects) equal(metadata.labels['team'], 'shop', metadata.name)
  const { selector, template } = find(objects, 'StatefulSet', '-raft-a').spec
  deepEqual(selector, find(await render([]), 'StatefulSet', '-raft-a').spec.selector)
  equal(template.metadata.labels['team'], 'shop')
  equal(template.spec['serviceAccountName'], find(objects, 'ServiceAccount', '').metadata.name)
  equal(template.spec.containers[0]!.image, 'apogee:1234567')
  deepEqual(template.spec.containers[0]!.volumeMounts.at(-1), { name: 'more', mountPath: '/more' })
  deepEqual(template.spec['topologySpreadConstraints'], [
    {
      labelSelector: selector,
      maxSkew: 1,
      topologyKey: 'zone',
      whenUnsatisfiable: 'DoNotSchedule',
    },
  ])
  const hook = find(objects, 'Job', '-prepare').spec.template
  equal(hook.spec['serviceAccountName'], undefined)
  for (const pod of [hook, find(objects, 'Pod', '-test')])
    equal(pod.metadata.annotations?.['mesh'], 'off')
  deepEqual(find(objects, 'Service', '-grpc').spec['loadBalancerSourceRanges'], ['10.0.0.0/8'])
  equal(
    find(objects, 'PodDisruptionBudget', '-raft-a').spec['unhealthyPodEvictionPolicy'],
    'AlwaysAllow',
  )
})

test('servers and probes listen on the address family of their pod', async () => {
  for (const { spec } of (await render([])).filter(({ kind }) => kind === 'StatefulSet')) {
    const { command } = spec.template.spec.containers[0]!
    ok(!command.some((word) => word.startsWith('--http-host')))
    const args = [...command.slice(2, 5), 'sh', '-c', 'echo "$ROCKETMQ_BIND_ADDRESS $0"']
    const run = (env: Record<string, string>): Promise<string> =>
      mustRun({ command: 'sh', args, env, timeoutMs: 60_000 })
    match(await run({ POD_IP: 'fd00::7' }), /^:: --http-host=::$/m)
    match(await run({ POD_IP: '10.0.0.7' }), /^ --http-host=0.0.0.0$/m)
    match(await run({ POD_IP: '10.0.0.7', ROCKETMQ_HTTP_HOST: '::' }), /=::$/m)
  }
})

test('a small volume is accepted, and leaves the file sizes to the broker', async () => {
  for (const settings of [
    ['broker.storage.size=2Gi'],
    ['broker.storage.size=1Gi', 'broker.allowSmallVolume=false'],
  ]) {
    doesNotMatch(JSON.stringify(await render(settings)), /mappedFileSize|maxIndexNum/)
  }
})

test('a restriction that other values would defeat is refused, and the error names the fix', async () => {
  const ranges = 'loadBalancerSourceRanges={192.0.2.0/24}'
  for (const [error, ...settings] of [
    [/Set external.type=LoadBalancer/, 'external.enabled=true', `external.${ranges}`],
    [/Set grpc.service.type=LoadBalancer/, 'grpc.service.type=NodePort', `grpc.service.${ranges}`],
    [/broker.config.httpHost.*network policy/, 'broker.config.httpHost=127.0.0.1'],
    [/nameserver.config.httpPort.*network policy/, 'nameserver.config.httpPort=-1'],
  ] as const) {
    await rejects(render(settings), error)
  }
  await render(['broker.config.httpHost=::'])
})

test('source ranges restrict every external load balancer', async () => {
  const objects = await render([
    'external.enabled=true,external.type=LoadBalancer,external.host=x-{pod}',
    'external.loadBalancerSourceRanges={192.0.2.0/24}',
    'stableAddress.external=true',
  ])
  const balancers = objects.filter(({ spec }) => spec?.['type'] === 'LoadBalancer')
  deepEqual(
    balancers.map(({ spec }) => spec['loadBalancerSourceRanges']),
    Array.from({ length: 5 }, () => ['192.0.2.0/24']),
  )
})

test('the notes name each value that has no effect', async () => {
  deepEqual(await warnings([...PLATFORM, 'broker.config.httpPort=8082']), [])
  const unused = {
    enabled: 'enabled=false',
    'grpc.service': 'grpc.service.loadBalancerSourceRanges={192.0.2.0/24}',
    'tls.mutual': 'tls.existingSecret=tls,tls.mode=permissive,tls.mutual=true',
    stableAddress: 'mode=single,stableAddress.enabled=true',
    'The values under external': 'external.loadBalancerSourceRanges={192.0.2.0/24}',
    backup: 'backup.existingClaim=backups',
    serviceAccount: 'serviceAccount.annotations.role=mq',
    'console.hosts': 'console.hosts={a},nameserver.config.consoleHosts=b',
    'broker.config.httpPort': 'broker.config.httpPort=9090',
  }
  match(
    (await warnings(Object.values(unused))).join('\n'),
    new RegExp(`^${Object.keys(unused).join('.*\n')}.*$`),
  )
  const others = ['tls.mode=permissive', 'stableAddress.enabled=false,stableAddress.external=true']
  match((await warnings(others)).join('\n'), /^tls.mode .*\nstableAddress.address .*$/)
})

test("the notes warn when a server's own setting opens a restricted console", async () => {
  const variable = 'broker.env[0].name=ROCKETMQ_CONSOLE_MODE,broker.env[0].value=ON'
  deepEqual(await warnings(['console.enabled=false', variable]), [
    'console.enabled=false has no effect on broker pods, because broker.env ROCKETMQ_CONSOLE_MODE=ON overrides it.',
  ])
  const modes = ['broker.config.consoleMode=OFF', 'nameserver.config.consoleMode=ON']
  deepEqual(await warnings(['console.readOnly=true', ...modes]), [
    'console.readOnly=true has no effect on nameserver pods, because nameserver.config.consoleMode=ON overrides it.',
  ])
})

test('a witness serves no clients, avoids the data members and shares their disruption budget', async () => {
  const objects = await render(['witness.enabled=true', 'external.enabled=true'])
  const sets = ['mq-apogee-raft-a', 'mq-apogee-witness-a']
  const services = objects.filter(
    (one) => one.kind === 'Service' && selected(objects, one).includes(sets[1]!),
  )
  deepEqual(
    services.map(({ metadata }) => metadata.name),
    ['mq-apogee-witnesses'],
  )
  equal(find(objects, 'StatefulSet', '-raft-a').spec['replicas'], 2)
  const labelSelector = {
    matchExpressions: [{ key: 'apogee/statefulset', operator: 'In', values: sets }],
  }
  deepEqual(find(objects, 'PodDisruptionBudget', '-raft-a').spec.selector, labelSelector)
  equal(find(objects, 'PodDisruptionBudget', '-witness-a'), undefined)
  deepEqual(find(objects, 'StatefulSet', '-witness-a').spec.template.spec['affinity'], {
    podAntiAffinity: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        { labelSelector, topologyKey: 'kubernetes.io/hostname' },
      ],
    },
  })
  match(
    JSON.stringify(find(objects, 'ConfigMap', '-config')),
    /dLegerWitnesses=n2.*;n2-mq-apogee-witness-a-0/,
  )
  await rejects(render(['witness.enabled=true', 'members=5']), /requires mode=raft and members=3/)
})

test('a stopping witness waits while one data member is not ready, up to its limit', async () => {
  const witness = find(await render(['witness.enabled=true']), 'StatefulSet', '-witness-a')
  const { command } = witness.spec.template.spec.containers[0]!.lifecycle.preStop.exec
  let refusals = 6
  await using server = createServer(({ url }, response) => {
    const isDown = url === '/down/readyz' || (url === '/restarting/readyz' && refusals-- > 0)
    response.writeHead(isDown ? 503 : 200).end()
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const stop = (maxSeconds: string, ...states: string[]): Promise<string> => {
    const members = states.map(
      (state) => `127.0.0.1:${(server.address() as AddressInfo).port}/${state}`,
    )
    const args = [...command.slice(command.indexOf('node') + 1, -4), '2', maxSeconds, ...members]
    return mustRun({ command: process.execPath, args, timeoutMs: 60_000 })
  }
  await Promise.all([
    stop('600', 'up', 'restarting'),
    stop('600', 'down', 'down'),
    stop('3', 'up', 'down'),
  ])
  ok(refusals < 0)
})

function backupPod(objects: readonly Manifest[]): Manifest['spec'] {
  return (find(objects, 'CronJob', '-backup').spec['jobTemplate'] as Manifest).spec.template.spec
}

test("rclone runs the unchanged script before and after the backup, without the cluster's secrets", async () => {
  const objects = await render([...REMOTE_BACKUP, 'groups=2', 'tls.existingSecret=certificate'])
  const pod = backupPod(objects)
  const [download, backup] = pod['initContainers'] as typeof pod.containers
  const variables = [
    { name: 'BROKER_NAMES', value: 'broker-a broker-b' },
    { name: 'REMOTE', value: 'vault:mq' },
  ]
  for (const [step, container] of Object.entries({ download, upload: pod.containers[0] })) {
    const { command, env, image, volumeMounts } = container!
    match(image, /rclone\/rclone:/)
    deepEqual(command, ['sh', '/etc/apogee/backup-transfer', step])
    deepEqual(env.slice(-2), variables)
    deepEqual(
      volumeMounts.map(({ name }) => name),
      ['rclone', 'tmp', 'config', 'backups'],
    )
  }
  deepEqual(backup!.env.at(-1), variables[1])
  const fileOf = (name: string): string =>
    readFileSync(join(chartFolder, `files/${name}.sh`), 'utf8')
  equal(backup!.command.at(-1), fileOf('backup'))
  for (const name of ['backup-remote', 'backup-transfer'])
    equal(find(objects, 'ConfigMap', '-config').data[name]!.trim(), fileOf(name).trim())
})

test('a scheduled check of the bucket mounts neither the backups nor the passwords', async () => {
  const settings = [...BACKUP, ...REMOTE_BACKUP]
  equal(find(await render(settings), 'CronJob', '-check'), undefined)
  const objects = await render([...settings, 'backup.remote.checkSchedule=@weekly'])
  const { spec } = find(objects, 'CronJob', '-check')
  equal(spec['schedule'], '@weekly')
  const pod = (spec['jobTemplate'] as Manifest).spec.template.spec
  equal(pod['initContainers'], undefined)
  deepEqual(pod.containers[0]!.command, ['sh', '/etc/apogee/backup-transfer', 'check'])
  deepEqual(pod.containers[0]!.env, backupPod(objects).containers[0]!.env)
  for (const list of [pod['volumes'] as { name: string }[], pod.containers[0]!.volumeMounts]) {
    deepEqual(list.map(({ name }) => name).sort(), ['config', 'rclone', 'tmp'])
  }
})

test('only the backup and check pods get the service account of the backups', async () => {
  const own = ['backup.serviceAccountName=bucket', 'backup.remote.checkSchedule=@weekly']
  const objects = await render([...REMOTE_BACKUP, ...own, 'serviceAccount.name=mq'])
  const users = objects.filter((one) =>
    JSON.stringify(one).includes('"serviceAccountName":"bucket"'),
  )
  deepEqual(users, [find(objects, 'CronJob', '-backup'), find(objects, 'CronJob', '-check')])
  match((await warnings(own.slice(0, 1))).join(), /without backup.enabled/)
})

test('backups need a claim only without a remote, and a remote needs its Secret', async () => {
  const temporary = 'backup.remote.temporaryVolume.emptyDir.sizeLimit=1Gi'
  for (const [source, ...settings] of [
    [{ emptyDir: {} }],
    [{ emptyDir: { sizeLimit: '1Gi' } }, temporary],
    [{ persistentVolumeClaim: { claimName: 'backups' } }, ...BACKUP],
  ] as const) {
    const volumes = backupPod(await render([...REMOTE_BACKUP, ...settings]))['volumes'] as object[]
    deepEqual(volumes.slice(-2), [
      { name: 'backups', ...source },
      { name: 'rclone', secret: { secretName: 'rclone', defaultMode: 0o440 } },
    ])
  }
  await rejects(render(['backup.enabled=true']), /backup.existingClaim must name/)
  await rejects(render([...BACKUP, 'backup.remote.path=vault:mq']), /existingSecret must name/)
  await rejects(render([...REMOTE_BACKUP, 'backup.remote.path=/mq']), /schema.*path/s)
  deepEqual(await warnings(REMOTE_BACKUP), [])
  for (const [warning, ...settings] of [
    [/without backup.enabled/, 'backup.remote.path=vault:mq'],
    [/without backup.remote.path/, ...BACKUP, 'backup.remote.existingSecret=rclone'],
    [/with backup.existingClaim/, ...BACKUP, ...REMOTE_BACKUP, temporary],
  ] as const) {
    match((await warnings(settings)).join(), warning)
  }
})

test('several Raft groups prefer leaders on different nodes, and a second group restarts no pod', async () => {
  const rendered = async (...settings: string[]): Promise<[conf: string, pod: string]> => {
    const objects = await render(settings)
    const pod = find(objects, 'StatefulSet', '-raft-a').spec.template
    return [JSON.stringify(find(objects, 'ConfigMap', '-config')), JSON.stringify(pod)]
  }
  const [one, two] = [await rendered(), await rendered('groups=2')]
  doesNotMatch(one[0], /preferredLeaderId/)
  match(two[0], /\\npreferredLeaderId=n0\\n/)
  match(two[1], /"apps.kubernetes.io\/pod-index":"0"/)
  equal(two[1], one[1])
  const [own] = await rendered('groups=2', 'broker.config.preferredLeaderId=n1')
  doesNotMatch(own, /preferredLeaderId=n0/)
  // An upgrade with --reuse-values from an earlier chart has no such value.
  for (const value of ['false', 'null']) {
    const texts = await rendered('groups=2', `broker.spreadLeaders=${value}`)
    doesNotMatch(texts.join(), /preferredLeaderId|pod-index/)
  }
})

test('an upgrade adds no preferred leader to Raft groups that were installed without one', async () => {
  const chart = temporaryFolder('chart')
  cpSync(chartFolder, chart, { recursive: true })
  // `helm template` cannot look up objects, so this copy reads the installed one from a file.
  const template = join(chart, 'templates/config.yaml')
  const lookup = /lookup "v1" "ConfigMap" .+"-config"\)/
  writeFileSync(
    template,
    readFileSync(template, 'utf8').replace(lookup, '.Files.Get "installed.json" | fromJson'),
  )
  const prefersAfter = async (...settings: string[]): Promise<boolean> => {
    const installed = find(await render(settings), 'ConfigMap', '-config')
    writeFileSync(join(chart, 'installed.json'), JSON.stringify(installed))
    const upgraded = find(await render(['groups=2'], chart), 'ConfigMap', '-config')
    return JSON.stringify(upgraded).includes('preferredLeaderId=n0')
  }
  equal(await prefersAfter('groups=2', 'broker.spreadLeaders=false'), false)
  equal(await prefersAfter('groups=2'), true)
  equal(await prefersAfter('groups=1'), true)
})
