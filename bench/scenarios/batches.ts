// Compares sends in batches of 64 KiB: Apogee's client and broker against Kafka's client and broker.
import type { ClientProcess } from '../clients/client-process.ts'
import { Products } from '../clients/products.ts'
import { freeGiB } from '../measure/machine.ts'
import { type Goal, rowOf, type Samples } from '../report/result.ts'
import { type BenchOptions, interleave, type Outcome, type Scenario } from './scenario.ts'

/** The aim for 1 KiB is the speed of the disk, which is no fixed ratio. Its row therefore repeats the limit. */
const SIZES = [
  { shape: '100 bytes', size: 100, gibPerSecond: 0.5, atLeast: 0.5, aim: 1 },
  { shape: '1 KiB', size: 1024, gibPerSecond: 1.2, atLeast: 1.3, aim: 1.3 },
] as const
/** The warm-up alternates between the sizes in runs of this length, because the JVM compiles again for a new size. */
const WARM_RUN_SECONDS = 2
/** No further round begins when less disk space than this is free. */
const FREE_GIB_MIN = 15

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const { warmupSeconds, seconds } = options
  const products = new Products(options)
  const notes = ['the aim for 1 KiB is the speed of the disk; its rows repeat the limit']
  const names = new Map<ClientProcess, string>()
  const warmUp = async (name: string, client: ClientProcess): Promise<void> => {
    names.set(client, name)
    client.resume()
    const untilMs = performance.now() + (name === 'kafka' ? options.jvmWarmupSeconds * 1000 : 0)
    do {
      for (const { size } of SIZES)
        await client.run('produce', size, 0, Math.min(seconds, WARM_RUN_SECONDS))
    } while (performance.now() < untilMs)
    client.suspend()
  }
  try {
    if (options.candidates.includes('apogee')) {
      const startClient = await products.apogee()
      await warmUp('apogee', startClient('lists'))
      await warmUp('apogee autoBatch', startClient('auto-batch'))
    }
    if (options.candidates.includes('kafka')) await warmUp('kafka', await products.kafka())
    for (let round = 0; round < options.rounds; round++) {
      if (freeGiB(options.folder) < FREE_GIB_MIN) {
        notes.push(`ended after ${round} rounds: the disk is nearly full`)
        break
      }
      for (const { shape, size, gibPerSecond } of SIZES) {
        const measure = async (client: ClientProcess): Promise<void> => {
          const values = await client.run('produce', size, warmupSeconds, seconds)
          samples.add(names.get(client) ?? '', shape, round, values)
        }
        await interleave([...names.keys()], 1, measure, gibPerSecond * (warmupSeconds + seconds))
      }
    }
  } finally {
    await products.end()
  }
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
