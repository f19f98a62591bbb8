// A release of the chart in a namespace of its own, which enforces the Pod Security level `restricted`.
import { deepEqual } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { rootFolder } from '../harness/builds.ts'
import { until } from '../harness/until.ts'
import type { Cluster } from './cluster/cluster.ts'
import type { Pod } from './cluster/pod-history.ts'

export const chartFolder: string = join(rootFolder, 'deploy', 'helm', 'apogee')

const PAGE = join(rootFolder, 'docs/operating/kubernetes.md')
const HELM_WAIT = '--timeout=600s'
const WAIT_MS = 300_000
/** The test cluster has no cache for DNS, and Apogee's client asks for a new route at once. */
const SHORT_WAITS = ['dnsCacheSeconds=0', 'clientRouteSeconds=1', 'readinessPeriodSeconds=1']
/** Releases that run side by side must fit on the nodes of a small machine. */
export const SMALL_REQUEST = 'broker.resources.requests.cpu=250m'

export interface Credentials {
  readonly accessKey: string
  readonly secretKey: string
}

/** Makes a namespace that refuses pods below the level `restricted`, and warns of workloads that would make such pods. */
export async function createNamespace(cluster: Cluster, name: string): Promise<void> {
  const labels = {
    'pod-security.kubernetes.io/enforce': 'restricted',
    'pod-security.kubernetes.io/warn': 'restricted',
  }
  const namespace = { apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } }
  await cluster.run('kubectl', 'create', '-f', cluster.file(namespace))
}

export class Release {
  /** The name of the release and of its namespace. */
  readonly name: string
  /** The beginning of the names of its objects. */
  readonly prefix: string
  private readonly cluster: Cluster

  private constructor(cluster: Cluster, name: string) {
    this.cluster = cluster
    this.name = name
    this.prefix = `${name}-apogee`
  }

  static async prepare(cluster: Cluster, name: string): Promise<Release> {
    await createNamespace(cluster, name)
    return new Release(cluster, name)
  }

  /** The address that the chart gives to applications in the cluster. */
  get nameservers(): string {
    return `${this.prefix}-namesrv.${this.name}.svc.cluster.local:9876`
  }

  /** Each setting is KEY=VALUE, as for `--set`. Resolves when all pods are ready. */
  async install(...settings: string[]): Promise<void> {
    await this.installChart(chartFolder, '--wait', ...asFlags(settings))
  }

  async installChart(chart: string, ...flags: string[]): Promise<void> {
    const [repository, tag] = this.cluster.image.split(':')
    const image = [`--set=image.repository=${repository}`, `--set-string=image.tag=${tag}`]
    const values = [...image, ...asFlags([...SHORT_WAITS, SMALL_REQUEST])]
    await this.helm('install', this.name, chart, HELM_WAIT, ...values, ...flags)
  }

  async upgrade(...settings: string[]): Promise<void> {
    const flags = ['--reuse-values', '--wait', HELM_WAIT, ...asFlags(settings)]
    await this.helm('upgrade', this.name, chartFolder, ...flags)
  }

  /** Runs the chart's own test, which sends a message and reads it. */
  async test(): Promise<void> {
    await this.helm('test', this.name, HELM_WAIT)
  }

  helm(...args: string[]): Promise<string> {
    return this.cluster.run('helm', `--namespace=${this.name}`, ...args)
  }

  kubectl(...args: string[]): Promise<string> {
    return this.cluster.run('kubectl', `--namespace=${this.name}`, ...args)
  }

  /** Returns the keys of a user whose password the chart has generated. */
  async credentials(user: 'admin' | 'metrics'): Promise<Credentials> {
    const text = await this.kubectl('get', 'secret', `${this.prefix}-access`, '--output=json')
    const password = (JSON.parse(text) as { data: Record<string, string> }).data[
      `${user}-password`
    ]!
    return { accessKey: user, secretKey: Buffer.from(password, 'base64').toString() }
  }

  /** Returns the present and former pods whose names begin with the prefix and `part`, the oldest first. */
  pods(part: string): Pod[] {
    return this.cluster.pods.named(`${this.prefix}-${part}`)
  }

  /** Runs `change`, and waits until each of these pods has a successor, which may not be ready yet. */
  async untilReplaced(parts: readonly string[], change: () => Promise<unknown>): Promise<void> {
    const old = parts.map((part) => this.pods(part).at(-1))
    await change()
    await until(`new pods for ${parts.join(', ')}`, WAIT_MS, () =>
      parts.every((part) => !old.includes(this.pods(part).at(-1))),
    )
  }

  /** Runs the command line as the administrator in a broker's pod, in the way that the chart's notes describe. */
  admin(pod: string, ...words: string[]): Promise<string> {
    const command = ['/etc/apogee/admin', ...words, '--timeout=60s']
    return this.kubectl('exec', `${this.prefix}-${pod}`, '--', ...command)
  }

  /** Creates a user who sends to a topic and reads it as a group. `pod` runs the command. */
  async grant(pod: string, user: string, topic: string, group: string): Promise<Credentials> {
    const roles = ['--sends-to', topic, '--reads', topic, '--as', group, '--output', 'json']
    const granted = await this.admin(pod, 'access', 'grant', user, ...roles)
    return { accessKey: user, secretKey: (JSON.parse(granted) as { password: string }).password }
  }

  /** Checks that no container has ended by itself or by a failed probe. */
  assertNoRestarts(): void {
    const restarted = this.pods('').filter(({ restarts }) => restarts > 0)
    deepEqual(
      restarted.map(({ name }) => name),
      [],
    )
  }
}

/** Returns the first code block in a section of the Kubernetes page. */
export function documentedCommands(heading: string): string {
  const [, section] = readFileSync(PAGE, 'utf8').split(`\n## ${heading}\n`)
  return /```sh\n(.+?)```/s.exec(section!)![1]!
}

export function asFlags(settings: readonly string[]): string[] {
  return settings.map((setting) => `--set=${setting}`)
}
