// One run of the scale scenario: takes a site through its phases, and records the time and the stalls of each.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { largeGroup, largeTopic } from '@apogee/broker/testing'
import { apogeeCommand, startApogeeProcess } from '../../e2e/harness/apogee.ts'
import { apogeeBin } from '../../e2e/harness/builds.ts'
import { callConsole } from '../../e2e/harness/console.ts'
import { runCommand } from '../../e2e/harness/processes.ts'
import { until } from '../../e2e/harness/until.ts'
import { BROKER_NAME } from '../candidates/candidate.ts'
import { peakMemoryMiB, processUsage } from '../measure/process-usage.ts'
import { reachConnectionLimit, reachLiteTopicLimit, reachTableLimits } from './limits.ts'
import { Probe } from './probe.ts'
import { Site, type SiteOptions } from './site.ts'

export interface TrialOptions extends SiteOptions {
  readonly connections: number
  readonly isAtLimit: boolean
  readonly idleSeconds: number
  /** The names of the phases to run after the first connect; empty for all. */
  readonly phases: readonly string[]
}

export interface Phase {
  readonly name: string
  /** `read`: a list or a scrape. `command`: any other administration. `clients`: mass traffic or a failover. */
  readonly kind: 'read' | 'command' | 'clients'
  readonly seconds: number
  /** Of the busiest broker. On a busy machine, it tells more than `seconds`. */
  readonly cpuSeconds: number
  /** Of the process that runs the consumers. If it is close to `seconds`, that process was the bottleneck. */
  readonly loadCpuSeconds: number
  readonly brokerStallMs: number
  readonly namesrvStallMs: number
  readonly failedSends: number
}

export interface TrialResult {
  readonly phases: Phase[]
  readonly values: Record<string, number>
  /** Phases that failed, and the reasons for failed sends. */
  readonly problems: string[]
}

const CONSUMERS = new URL('./consumers.ts', import.meta.url)
const OVERVIEW_CALLS = ['history.cluster', 'topics.list', 'groups.overview', 'doctor.examine']
const TIMEOUT_MS = 120_000
/** A phase includes the saves and registrations that follow it. */
const AFTERMATH_MS = 1000

export class Trial {
  private readonly options: TrialOptions
  private readonly site: Site
  private readonly result: TrialResult = { phases: [], values: { failedPhases: 0 }, problems: [] }
  private probe!: Probe
  private consumers: ChildProcess | null = null
  private readonly knownPhases = new Set<string>()

  constructor(options: TrialOptions) {
    this.options = options
    this.site = new Site(options)
  }

  async run(): Promise<TrialResult> {
    const { site, options } = this
    const { values, problems } = this.result
    await using cleanup = new AsyncDisposableStack()
    cleanup.defer(() => site.end())
    await site.start()
    this.probe = cleanup.adopt(new Probe(site.address), (probe) => probe.close())
    this.probe.start()
    await this.untilSendsSucceed()
    this.probe.failures.clear()
    const term = site.term()
    const consumers = fork(CONSUMERS, [String(options.connections), ...site.clientAddresses])
    cleanup.defer(() => void consumers.kill())
    this.consumers = consumers
    await this.phase('first connect', 'clients', () => untilConsuming(consumers))
    await this.administer()
    await this.phase('reconnect', 'clients', async () => {
      consumers.send('reconnect')
      await untilConsuming(consumers)
    })
    if (options.isAtLimit) await this.reachLimits()
    await this.measureIdle()
    values['failedSends'] = this.probe.failed
    for (const [reason, count] of this.probe.failures) problems.push(`${count} sends: ${reason}`)
    values['peakMiB'] = Math.max(...site.brokers.map(({ pid }) => peakMemoryMiB(pid)))
    if (options.isRaft) {
      values['elections'] = site.term() - term
      await this.killLeader()
    } else if (options.isAtLimit) {
      await this.phase('lite topic limit', 'clients', () => reachLiteTopicLimit(site.address))
    }
    const unknown = options.phases.filter((name) => !this.knownPhases.has(name))
    if (unknown.length > 0) problems.push(`--phases: this shape has no ${unknown.join(', ')}`)
    return this.result
  }

  private async administer(): Promise<void> {
    const { folder } = this.options
    const command = (kind: Phase['kind'], name: string, ...words: string[]): Promise<void> =>
      this.phase(name, kind, () =>
        apogeeCommand([...name.split(' '), ...words, '-n', this.site.namesrvAddr]),
      )
    await this.phase('/metrics', 'read', () => this.scrape())
    for (const noun of ['topic', 'group', 'client']) await command('read', `${noun} list`)
    await this.openOverview()
    await command('command', 'topic create', 'new-topic')
    await command('command', 'group create', 'new-group')
    await command('command', 'group lag', largeGroup(0))
    await command('command', 'topic describe', largeTopic(0))
    await command('command', 'group delete', 'new-group', '--yes')
    await command('command', 'topic delete', 'new-topic', '--yes')
    await command('command', 'metadata export', join(folder, 'metadata.json'))
    await command('command', 'backup', '-b', BROKER_NAME, '--to', join(folder, 'backup'))
    // The exit code of `doctor` reports its findings.
    const args = [apogeeBin, 'doctor', '-n', this.site.namesrvAddr]
    await this.phase('doctor', 'command', () =>
      runCommand({ command: process.execPath, args, timeoutMs: TIMEOUT_MS }),
    )
  }

  private async scrape(): Promise<void> {
    const { conf } = await this.site.leader()
    const signal = AbortSignal.timeout(TIMEOUT_MS)
    const response = await fetch(`http://127.0.0.1:${conf['httpPort']}/metrics`, { signal })
    this.result.values['metricsMiB'] = (await bodyOf(response)).length / 2 ** 20
  }

  private async openOverview(): Promise<void> {
    if (!this.includes('console overview')) return
    const args = ['-n', this.site.namesrvAddr, '--port', '0']
    const { ports, running } = await startApogeeProcess('console', args, this.options.folder)
    const call = async (name: string): Promise<string> =>
      await bodyOf(await callConsole(`http://127.0.0.1:${ports.http}`, name))
    await this.phase('console overview', 'read', () => Promise.all(OVERVIEW_CALLS.map(call)))
    await running.stop()
  }

  private async reachLimits(): Promise<void> {
    const { site } = this
    const { address } = await site.leader()
    await this.phase('table limits', 'command', () => reachTableLimits(address, site.namesrvAddr))
    if (this.options.isRaft) return
    await this.phase('connection limit', 'command', () => reachConnectionLimit(address))
  }

  /** Consumers keep polling and sending heartbeats. */
  private async measureIdle(): Promise<void> {
    this.probe.stop()
    if (!this.includes('idle')) return
    await sleep(5 * AFTERMATH_MS)
    await this.phase('idle', 'command', () => sleep(this.options.idleSeconds * 1000))
    const { cpuSeconds, seconds } = this.result.phases.at(-1)!
    this.result.values['idlePercent'] = (100 * cpuSeconds) / seconds
  }

  private async killLeader(): Promise<void> {
    if (!this.includes('leader killed')) return
    const leader = await this.site.leader()
    this.probe.start()
    await this.untilSendsSucceed()
    this.probe.takePauseMs()
    await this.phase('leader killed', 'clients', async () => {
      await leader.kill()
      // Includes the time in which the consumers move to the new leader.
      await sleep(10_000)
      await this.untilSendsSucceed()
      this.result.values['pauseSeconds'] = this.probe.takePauseMs() / 1000
    })
  }

  private async untilSendsSucceed(): Promise<void> {
    const wanted = this.probe.acknowledged + 200
    await until('sends succeed', TIMEOUT_MS, () => this.probe.acknowledged >= wanted)
  }

  private includes(name: string): boolean {
    const { phases } = this.options
    this.knownPhases.add(name)
    return name === 'first connect' || phases.length === 0 || phases.includes(name)
  }

  private async phase(
    name: string,
    kind: Phase['kind'],
    work: () => Promise<unknown>,
  ): Promise<void> {
    if (!this.includes(name)) return
    const { phases, problems, values } = this.result
    const loadCpu = (): number => processUsage(this.consumers!.pid!).cpuSeconds
    const loadCpuBefore = loadCpu()
    const [fromMs, failedBefore] = [Date.now(), this.probe.failed]
    const cpuBefore = this.site.cpuSeconds()
    await work().catch((error: unknown) => {
      values['failedPhases']!++
      problems.push(`${name} failed: ${String(error).slice(0, 500)}`)
      console.error(`  ${problems.at(-1)}`)
    })
    const seconds = (Date.now() - fromMs) / 1000
    const cpuSeconds = Math.max(...this.site.cpuSeconds().map((now, at) => now - cpuBefore[at]!))
    const loadCpuSeconds = Math.round(100 * (loadCpu() - loadCpuBefore)) / 100
    await sleep(AFTERMATH_MS)
    const failedSends = this.probe.failed - failedBefore
    const phase = {
      name,
      kind,
      seconds,
      cpuSeconds,
      loadCpuSeconds,
      failedSends,
      ...this.site.stalls(fromMs, Date.now()),
    }
    phases.push(phase)
    console.error(`  ${JSON.stringify({ ...phase, cpuSeconds: cpuSeconds.toFixed(2) })}`)
  }
}

async function untilConsuming(consumers: ChildProcess): Promise<void> {
  await once(consumers, 'message', { signal: AbortSignal.timeout(TIMEOUT_MS) })
}

async function bodyOf(response: Response): Promise<string> {
  const text = await response.text()
  if (!response.ok) throw new Error(`${response.url}: ${response.status} ${text}`)
  return text
}
