// One product and a Java application, alone on the machine. Products cannot alternate as in turns/, because suspended
// clients lose their long polls and group membership.
import { spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { NATS_STREAM } from '../load/nats-socket.ts'
import { primePageCache } from '../measure/page-cache.ts'
import { jvmCompilerSeconds, processUsage } from '../measure/process-usage.ts'
import { sum } from '../measure/statistics.ts'
import { type ThreadUsage, watchThreads } from '../measure/thread-usage.ts'
import { type Row, rowOf, type Samples } from '../report/result.ts'
import type { BenchOptions } from '../scenarios/scenario.ts'
import { WARM_COMPILER_CORES } from '../turns/turns.ts'
import { type Deployment, deploy, type ProductName, type Setup } from './deployment.ts'
import { JavaLoad, type Rate, type SendFigures, type Subscription } from './java-load.ts'

/** The topic has the name of the stream that a NATS server starts with. */
export const ONE_TOPIC: Subscription = { group: 'bench', topics: [NATS_STREAM], queues: 16 }
const WARM_UP = 'warm-up'
const SYNC_TIMEOUT_MS = 60_000
/** An upper estimate of the disk space for one message and its index entries. */
const GIB_PER_MESSAGE = 2048 / 2 ** 30

type Figures = SendFigures &
  ThreadUsage & {
    serverMicrosPerMessage: number
    clientMicrosPerMessage: number
    /** The share of a core that the compilers of the busiest JVM used. */
    compilerCores: number
  }

export class Trial {
  readonly name: ProductName
  readonly deployment: Deployment
  readonly load: JavaLoad
  readonly options: BenchOptions
  private lastRate = 0

  constructor(name: ProductName, deployment: Deployment, load: JavaLoad, options: BenchOptions) {
    this.name = name
    this.deployment = deployment
    this.load = load
    this.options = options
  }

  async open(subscription: Subscription): Promise<void> {
    await this.deployment.create?.(subscription)
    await this.load.open(subscription)
    await this.load.ready()
  }

  /** Sends until all JVMs have compiled their code, or until the time limit. Returns the rate of the fastest step. */
  async warmUp(rate: Rate, samples: Samples, candidate: string = this.name): Promise<number> {
    const { jvmWarmupSeconds, turnWarmupSeconds: stepSeconds } = this.options
    const hasJvmServer = this.name === 'apache' || this.name === 'kafka'
    const jvms = 1 + (hasJvmServer ? this.deployment.brokers.length : 0)
    let fastest = 0
    for (let step = 0; step * stepSeconds < jvms * jvmWarmupSeconds; step++) {
      const { perSecond, compilerCores, failed, missing } = await this.measure(rate, stepSeconds)
      samples.add(candidate, WARM_UP, step, { perSecond, compilerCores, failed, missing })
      fastest = Math.max(fastest, perSecond)
      if (compilerCores < WARM_COMPILER_CORES) break
    }
    return fastest
  }

  /** CPU time per message excludes the JVMs' compiler threads, which are idle in a long-running process. */
  async measure(rate: Rate, seconds: number): Promise<Figures> {
    const pids = [this.load.pid, ...this.deployment.brokers.map(({ pid }) => pid)]
    const messages = (rate === 'peak' ? this.lastRate : rate) * seconds
    primePageCache(messages * this.deployment.brokers.length * GIB_PER_MESSAGE)
    // The writeback of earlier load would otherwise count as latency.
    if (rate !== 'peak')
      spawnSync('sync', ['-f', this.options.folder], { timeout: SYNC_TIMEOUT_MS })
    const watches = pids.map(watchCpu)
    const serverUsage = watchThreads(pids.slice(1))
    const figures = { ...(await this.load.send(rate, seconds)), ...serverUsage() }
    const used = watches.map((watch) => watch())
    if (figures.delivered === 0) throw new Error(`nothing arrived: ${JSON.stringify(figures)}`)
    this.lastRate = figures.perSecond
    const [client = 0, ...servers] = used.map(({ work }) => (work * 1e6) / figures.delivered)
    return {
      ...figures,
      serverMicrosPerMessage: sum(servers),
      clientMicrosPerMessage: client,
      compilerCores: Math.max(...used.map(({ compiler }) => compiler)) / seconds,
    }
  }

  /** Runs one unmeasured step, in which the servers adapt to a new load. */
  async settle(rate: Rate, samples: Samples): Promise<void> {
    const { failed, missing } = await this.measure(rate, this.options.turnWarmupSeconds)
    samples.add(this.name, WARM_UP, -1, { failed, missing })
  }
}

/** Returns a function that reports the CPU seconds of a process since this call. */
function watchCpu(pid: number): () => { work: number; compiler: number } {
  const totalBefore = processUsage(pid).cpuSeconds
  const compilerBefore = jvmCompilerSeconds(pid)
  return () => {
    const compiler = Math.max(0, jvmCompilerSeconds(pid) - compilerBefore)
    return { work: processUsage(pid).cpuSeconds - totalBefore - compiler, compiler }
  }
}

/** Starts a product and its application on ONE_TOPIC, calls `measure`, and removes both. */
export async function withTrial(
  name: ProductName,
  setup: Setup,
  parent: BenchOptions,
  measure: (trial: Trial) => Promise<void>,
): Promise<void> {
  const options = { ...parent, folder: join(parent.folder, name) }
  await using cleanup = new AsyncDisposableStack()
  cleanup.defer(() => rmSync(options.folder, { recursive: true, force: true }))
  const deployment = await deploy(
    name,
    setup,
    { ...options, flush: 'async', bin: setup.bin },
    cleanup,
  )
  const load = cleanup.use(await JavaLoad.start(deployment.driver, deployment.address, options))
  const trial = new Trial(name, deployment, load, options)
  await trial.open(ONE_TOPIC)
  await measure(trial)
}

/** Returns the goal that none of Apogee's measured messages fails or is missing. */
export function lossRow(title: string, samples: Samples): Row | null {
  const counts = samples.all
    .filter(({ candidate, shape }) => candidate === 'apogee' && shape !== WARM_UP)
    .map(({ values }) => (values['failed'] ?? 0) + (values['missing'] ?? 0))
  const total = counts.length === 0 ? null : sum(counts)
  const measure = `${title}: failed or missing`
  return rowOf({ measure, unit: 'messages', atLeast: 0, aim: 0, better: 'lower' }, total, 'limit')
}
