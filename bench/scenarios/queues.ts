// Compares the peak throughput of a Java producer and consumer on many queues with that on 16.
import { lossRow, type Trial, withTrial } from '../applications/trial.ts'
import { type Goal, rowOf, type Samples } from '../report/result.ts'
import type { BenchOptions, Outcome, Scenario } from './scenario.ts'

const PRODUCTS = ['apogee', 'apache', 'kafka'] as const
const QUEUES_PER_TOPIC = 100

async function measure(trial: Trial, samples: Samples): Promise<void> {
  const { rounds, seconds, shapes, topics: length } = trial.options
  const measureShape = async (shape: string): Promise<void> => {
    for (let round = 0; round < rounds; round++) {
      samples.add(trial.name, shape, round, await trial.measure('peak', seconds))
    }
  }
  const includesFew = shapes.length === 0 || shapes.includes('few')
  if (includesFew) {
    await trial.warmUp('peak', samples)
    await measureShape('few')
  }
  if (shapes.length > 0 && !shapes.includes('many')) return
  // The topics are created only now, so that their periodic work does not slow down the baseline.
  await trial.load.close()
  const topics = Array.from({ length }, (_, index) => `Many${index}`)
  await trial.open({ group: 'many', topics, queues: QUEUES_PER_TOPIC })
  // The first message of a queue creates its files.
  await trial.load.send(length * QUEUES_PER_TOPIC, 2)
  if (!includesFew) await trial.warmUp('peak', samples)
  await trial.settle('peak', samples)
  await measureShape('many')
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  for (const name of PRODUCTS.filter((one) => options.candidates.includes(one))) {
    await samples.attempt(name, () =>
      withTrial(name, { driver: 'RemotingDriver' }, options, (trial) => measure(trial, samples)),
    )
  }
  const count = (options.topics * QUEUES_PER_TOPIC).toLocaleString('en')
  const title = `Java, sent and consumed on ${count} queues, against 16`
  const goal: Goal = { measure: title, unit: '/s', atLeast: 0.7, aim: 0.9, better: 'higher' }
  const rate = (shape: string): number | null => samples.median('apogee', shape, 'perSecond')
  return { rows: [rowOf(goal, rate('many'), rate('few')), lossRow('queues', samples)], notes: [] }
}

export const queues: Scenario = {
  name: 'queues',
  summary: 'Java: throughput on 10,000 queues against 16 (apogee, apache, kafka)',
  run,
}
