// Compares sends in batches of 64 KiB: Apogee's client and broker against Kafka's client and broker.
import { mkdtempDisposableSync } from 'node:fs'
import { join } from 'node:path'
import { CEILING, WITHOUT_INDEX } from '../ceilings/experiment.ts'
import { Products } from '../clients/products.ts'
import { type Goal, rowOf, type Samples } from '../report/result.ts'
import { type Contender, compareInTurns } from '../turns/turns.ts'
import type { BenchOptions, Outcome, Scenario } from './scenario.ts'

/** The aim for 1 KiB is the speed of the disk, which is no fixed ratio. Its row therefore repeats the limit. */
const SIZES = [
  { shape: '100 bytes', size: 100, atLeast: 0.5, aim: 1 },
  { shape: '1 KiB', size: 1024, atLeast: 1.3, aim: 1.3 },
] as const

/** Each size gets new servers, whose stores are then deleted to limit disk use. */
async function measure(
  shape: string,
  size: number,
  options: BenchOptions,
  samples: Samples,
): Promise<void> {
  await using cleanup = new AsyncDisposableStack()
  const folder = cleanup.use(mkdtempDisposableSync(join(options.folder, 'size-'))).path
  const products = cleanup.adopt(new Products({ ...options, folder }), (all) => all.end())
  const contenders: Contender[] = []
  if (options.candidates.includes('kafka'))
    contenders.push((await products.kafka()).producing('kafka', size))
  if (options.candidates.includes('apogee')) {
    const startClient = await products.apogee()
    contenders.push(startClient('lists').producing('apogee', size))
    contenders.push(startClient('auto-batch').producing('apogee autoBatch', size))
  }
  if (options.ceilings) {
    const own = new Products({ ...options, folder: join(folder, CEILING) })
    cleanup.defer(() => own.end())
    const startClient = await own.apogee({ experiment: 'no-write', brokerConf: WITHOUT_INDEX })
    contenders.push(startClient('lists').producing(CEILING, size))
  }
  await compareInTurns(contenders, shape, options, samples)
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const notes = ['the aim for 1 KiB is the speed of the disk; its rows repeat the limit']
  for (const { shape, size } of SIZES) await measure(shape, size, options, samples)
  const rows = SIZES.flatMap(({ shape, atLeast, aim }) => {
    const goal: Omit<Goal, 'measure'> = { unit: '/s', atLeast, aim, better: 'higher' }
    const rate = (name: string): number | null => samples.median(name, shape, 'perSecond')
    const lists = { ...goal, measure: `batches, ${shape}, against kafka` }
    const singles = { ...goal, measure: `single sends with autoBatch, ${shape}, against kafka` }
    return [
      rowOf(lists, rate('apogee'), rate('kafka')),
      rowOf(singles, rate('apogee autoBatch'), rate('kafka')),
    ]
  })
  return { rows, notes }
}

export const batches: Scenario = {
  name: 'batches',
  summary: "sends in batches of 64 KiB: our client and broker, and Kafka's",
  run,
}
