// Measures the send latency of a Java application while another consumer group reads a backlog from disk.
import { join } from 'node:path'
import { until } from '../../e2e/harness/until.ts'
import { JavaLoad } from '../applications/java-load.ts'
import { lossRow, ONE_TOPIC, type Trial, withTrial } from '../applications/trial.ts'
import { evictFromPageCache } from '../measure/page-cache.ts'
import { diskReadMiB } from '../measure/process-usage.ts'
import { type Goal, rowOf, type Samples } from '../report/result.ts'
import { type BenchOptions, ONLY_APOGEE, type Outcome, runLoad, type Scenario } from './scenario.ts'

const TOPIC = 'Backlog'
const BACKLOG = { ...ONE_TOPIC, topics: [TOPIC] }
const BODY_BYTES = 1024
const READ_TIMEOUT_MS = 300_000

async function startReading(reader: JavaLoad, group: string, count: number): Promise<void> {
  await reader.open({ ...BACKLOG, group })
  const hasRead = async (): Promise<boolean> => (await reader.received()) >= count
  await until(`${group} reads ${count} messages`, READ_TIMEOUT_MS, hasRead, { failFast: true })
}

async function measure(trial: Trial, samples: Samples, notes: string[]): Promise<void> {
  const { deployment, name, options } = trial
  const broker = deployment.brokers[0]!
  const bytes = options.sizesGb[0]! * 1e9
  const count = bytes / BODY_BYTES
  await deployment.create?.(BACKLOG)
  const fill = { topic: TOPIC, queues: BACKLOG.queues, size: BODY_BYTES, bytes, warmup: 0 }
  await runLoad('send-load', broker, fill, options)
  // The reader has its own JVM, so that its garbage collections do not pause the producer.
  await using reader = await JavaLoad.start(deployment.driver, deployment.address, options)
  await startReading(reader, 'warm_up', count / 2)
  await reader.close()
  const peak = await trial.warmUp(options.rate ?? 'peak', samples)
  const rate = options.rate ?? Math.ceil(peak / 2)
  await trial.settle(rate, samples)
  for (let round = 0; round < options.rounds; round++) {
    evictFromPageCache(join(options.folder, 'store'))
    samples.add(name, 'alone', round, { rate, ...(await trial.measure(rate, options.seconds)) })
    await startReading(reader, `reader_${round}`, 1)
    const before = { read: await reader.received(), diskMiB: diskReadMiB(broker.pid) }
    const startedMs = performance.now()
    const figures = await trial.measure(rate, options.seconds)
    const read = await reader.received()
    const readPerSecond = ((read - before.read) * 1000) / (performance.now() - startedMs)
    const diskMiB = diskReadMiB(broker.pid) - before.diskMiB
    samples.add(name, 'with reader', round, { rate, ...figures, readPerSecond, diskMiB })
    if (read >= count) notes.push(`the backlog ended during round ${round}; increase --sizes`)
    await reader.close()
  }
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  if (!options.candidates.includes('apogee')) return ONLY_APOGEE
  const notes: string[] = []
  const setup = { driver: 'RemotingDriver' } as const
  await samples.attempt('apogee', () =>
    withTrial('apogee', setup, options, (trial) => measure(trial, samples, notes)),
  )
  const title = 'Java, send p99 while a backlog is read from disk, against without'
  const goal: Goal = { measure: title, unit: 'ms', atLeast: 2, aim: 1.2, better: 'lower' }
  const p99 = (shape: string): number | null => samples.median('apogee', shape, 'sendP99Ms')
  const rows = [rowOf(goal, p99('with reader'), p99('alone')), lossRow('catch-up', samples)]
  return { rows, notes }
}

export const catchUp: Scenario = {
  name: 'catch-up',
  summary: 'Java: send latency while another group reads a backlog from disk',
  run,
}
