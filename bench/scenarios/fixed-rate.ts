// Compares end-to-end latency and server CPU time with Java clients, at half of the slowest product's peak rate.
import { logRange } from '../../e2e/harness/broker-facts.ts'
import { atCommonRate } from '../applications/common-rate.ts'
import type { ProductName, Setup } from '../applications/deployment.ts'
import { deleteFullFiles, FILE_BYTES, FIRST_DELETION_MS } from '../applications/retention.ts'
import { lossRow, type Trial, withTrial } from '../applications/trial.ts'
import { type Row, rowOf, type Samples } from '../report/result.ts'
import type { BenchOptions, Outcome, Scenario } from './scenario.ts'

const VALUES = {
  p99Ms: { title: 'end-to-end p99', unit: 'ms' },
  p999Ms: { title: 'end-to-end p99.9', unit: 'ms' },
  serverMicrosPerMessage: { title: 'server CPU per message', unit: 'µs' },
}
/** Rates above this share of a product's own peak are not measured. */
const PEAK_SHARE_MAX = 0.85

interface Comparison extends Setup {
  name: string
  title: string
  /** In the expected order of their peaks, lowest first. */
  products: readonly ProductName[]
  /** The goals limit the ratio of these values to those of the best other product. */
  values: readonly (keyof typeof VALUES)[]
  atLeast: number
  aim: number
  /** Further rates, as multiples of the common rate. */
  multiples?: readonly number[]
}

async function measure(
  trial: Trial,
  { shortRetention = false, multiples = [] }: Comparison,
  rateFor: (peak: number) => number,
  samples: Samples,
): Promise<void> {
  const { name, options } = trial
  const { brokers } = trial.deployment
  const deletionsBeginMs = performance.now() + FIRST_DELETION_MS
  const peak = await trial.warmUp(options.rate ?? 'peak', samples)
  if (options.rate === null) samples.add(name, 'peak', 0, { perSecond: peak })
  const rate = options.rate ?? rateFor(peak)
  const deletes = shortRetention && (name === 'apogee' || name === 'apache')
  if (deletes) await Promise.all(brokers.map(({ address }) => deleteFullFiles(name, address)))
  await trial.settle(rate, samples)
  const logStartMiB = async (): Promise<number> =>
    (await logRange(brokers[0]!.address)).min / 2 ** 20
  // The deletion of everything that the warm-up wrote must not fall into a round.
  if (deletes && (await logRange(brokers[0]!.address)).max > FILE_BYTES) {
    while (performance.now() < deletionsBeginMs) await trial.settle(rate, samples)
  }
  const beforeMiB = deletes ? await logStartMiB() : 0
  for (let round = 0; round < options.rounds; round++) {
    samples.add(name, 'fixed', round, { rate, ...(await trial.measure(rate, options.seconds)) })
  }
  if (deletes) samples.add(name, 'retention', 0, { deletedMiB: (await logStartMiB()) - beforeMiB })
  for (const multiple of options.rate === null ? multiples : []) {
    const other = Math.ceil(rate * multiple)
    if (other > peak * PEAK_SHARE_MAX) break
    const figures = await trial.measure(other, options.seconds)
    samples.add(name, `fixed x${multiple}`, 0, { rate: other, ...figures })
  }
}

function goals(comparison: Comparison, samples: Samples): (Row | null)[] {
  const { title, products, values, atLeast, aim } = comparison
  const others = products.filter((name) => name !== 'apogee')
  const against = `${others.length > 1 ? 'the better of ' : ''}${others.join(' and ')}`
  return values.map((value) => {
    const medians = others.map((name) => samples.median(name, 'fixed', value))
    const best = medians.every((median) => median !== null) ? Math.min(...medians) : null
    const measure = `${title}: ${VALUES[value].title}, against ${against}`
    const goal = { measure, unit: VALUES[value].unit, atLeast, aim, better: 'lower' } as const
    return rowOf(goal, samples.median('apogee', 'fixed', value), best)
  })
}

function scenarioOf(comparison: Comparison): Scenario {
  const { title, products, values } = comparison
  const run = async (options: BenchOptions, samples: Samples): Promise<Outcome> => {
    const names = products.filter((name) => options.candidates.includes(name))
    await atCommonRate(names, (name, rateFor) =>
      samples.attempt(name, () =>
        withTrial(name, comparison, options, (one) => measure(one, comparison, rateFor, samples)),
      ),
    )
    return { rows: [...goals(comparison, samples), lossRow(comparison.name, samples)], notes: [] }
  }
  const summary = `${title}: ${VALUES[values[0]!].title} (${products.join(', ')})`
  return { name: comparison.name, summary, run }
}

const LATENCY = {
  title: 'Java, single server',
  driver: 'RemotingDriver',
  shortRetention: true,
  products: ['apache', 'apogee'],
  values: ['p99Ms', 'p999Ms'],
  atLeast: 0.7,
  aim: 0.3,
} as const
const CPU = {
  products: ['apache', 'apogee'],
  values: ['serverMicrosPerMessage'],
  atLeast: 0.4,
  aim: 0.2,
} as const
const COMPARISONS: readonly Comparison[] = [
  { ...LATENCY, name: 'latency', multiples: [0.4, 1.6, 2.4] },
  { ...LATENCY, name: 'raft-latency', title: 'Java, Raft group', raft: true },
  {
    ...LATENCY,
    name: 'peer-latency',
    products: ['apogee', 'nats', 'kafka'],
    values: ['p99Ms'],
    atLeast: 1.2,
    aim: 0.8,
  },
  { ...CPU, name: 'grpc', title: 'Java gRPC SDK', driver: 'GrpcDriver', atLeast: 0.33, aim: 0.15 },
  { ...CPU, name: 'transactions', title: 'Java, transactions', driver: 'TransactionDriver' },
  { ...CPU, name: 'timers', title: 'Java, timers', driver: 'TimerDriver' },
]

export const fixedRateScenarios: readonly Scenario[] = COMPARISONS.map(scenarioOf)
