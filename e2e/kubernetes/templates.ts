// Renders the chart without a cluster.
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { condaProgram } from '../harness/builds.ts'
import { mustRun, temporaryFolder } from '../harness/processes.ts'
import { asFlags, chartFolder } from './release.ts'

type Labels = Readonly<Record<string, string>>

interface Probe {
  readonly terminationGracePeriodSeconds?: number
}

export interface Manifest {
  readonly kind: string
  readonly metadata: { name: string; labels: Labels; annotations?: Labels }
  readonly data: Labels
  readonly spec: {
    readonly [field: string]: unknown
    readonly selector: Labels
    readonly template: Manifest
    readonly containers: {
      name: string
      command: string[]
      env: { name: string; value?: string }[]
      image: string
      volumeMounts: { name: string }[]
      startupProbe: Probe
      livenessProbe: Probe
      lifecycle: { preStop: { exec: { command: string[] } } }
    }[]
  }
}

export const MONITORING: readonly string[] = ['serviceMonitor', 'prometheusRule', 'dashboard'].map(
  (part) => `monitoring.${part}.enabled=true`,
)
export const BACKUP: readonly string[] = ['backup.enabled=true', 'backup.existingClaim=backups']
export const REMOTE_BACKUP: readonly string[] = [
  'backup.enabled=true',
  'backup.remote.path=vault:mq',
  'backup.remote.existingSecret=rclone',
]
export const PROXY: readonly string[] = ['proxy.enabled=true', 'proxy.address=mq.example.com']
export const PLATFORM: readonly string[] = [
  ...BACKUP,
  'image.tag=1234567',
  'commonLabels.team=shop',
  'jobs.podAnnotations.mesh=off',
  'grpc.service.type=LoadBalancer',
  'grpc.service.loadBalancerSourceRanges={10.0.0.0/8}',
  'broker.extraVolumes[0].name=more,broker.extraVolumes[0].secret.secretName=more',
  'broker.extraVolumeMounts[0].name=more,broker.extraVolumeMounts[0].mountPath=/more',
  ...['maxSkew=1', 'topologyKey=zone', 'whenUnsatisfiable=DoNotSchedule'].map(
    (field) => `broker.topologySpreadConstraints[0].${field}`,
  ),
]

/** Renders the release `mq` in the namespace `shop`. */
export async function render(
  settings: readonly string[],
  chart: string = chartFolder,
): Promise<Manifest[]> {
  const args = ['template', 'mq', chart, '--namespace=shop', ...asFlags(settings)]
  const text = await mustRun({ command: await condaProgram('helm'), args, timeoutMs: 60_000 })
  return parseAllDocuments(text).flatMap((one) => (one.toJS() as Manifest | null) ?? [])
}

export function find(objects: readonly Manifest[], kind: string, suffix: string): Manifest {
  return objects.find((one) => one.kind === kind && one.metadata.name === `mq-apogee${suffix}`)!
}

/** Returns the warnings in the notes of an installation. */
export async function warnings(settings: readonly string[]): Promise<string[]> {
  const args = ['install', 'mq', chartFolder, '--dry-run=client', ...asFlags(settings)]
  const env = { KUBECONFIG: '/dev/null' }
  const text = await mustRun({ command: await condaProgram('helm'), args, env, timeoutMs: 60_000 })
  return text.match(/(?<=^WARNING: ).*/gm) ?? []
}

/** Writes a chart that depends on a copy of `chart` once for each alias, and returns its folder. */
export function parentChart(aliases: readonly string[], chart: string = chartFolder): string {
  const folder = temporaryFolder('parent')
  mkdirSync(join(folder, 'charts'))
  cpSync(chart, join(folder, 'charts', basename(chart)), {
    recursive: true,
    verbatimSymlinks: true,
  })
  const dependencies = aliases.map((alias) => ({
    name: 'apogee',
    version: '*',
    alias,
    condition: `${alias}.enabled`,
  }))
  writeFileSync(
    join(folder, 'Chart.yaml'),
    JSON.stringify({ apiVersion: 'v2', name: 'parent', version: '1.0.0', dependencies }),
  )
  return folder
}
