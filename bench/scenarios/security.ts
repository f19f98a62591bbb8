// Measures what signatures and TLS cost Apogee's client and broker together.
import { join } from 'node:path'
import { CEILING } from '../ceilings/experiment.ts'
import { Products } from '../clients/products.ts'
import { type Goal, rowOf, type Samples } from '../report/result.ts'
import { type Contender, compareInTurns } from '../turns/turns.ts'
import { type BenchOptions, ONLY_APOGEE, type Outcome, type Scenario } from './scenario.ts'

const BODY_SIZE = 1024
const SHAPE = '1x64'
const SETUPS = [
  { name: 'plain', signed: false, tls: false },
  { name: 'signed', signed: true, tls: false },
  { name: 'tls', signed: false, tls: true },
  { name: 'signed-tls', signed: true, tls: true },
] as const
const CEILING_SETUP = { name: CEILING, tls: true, experiment: 'bare-hash' } as const
const GOAL: Goal = {
  measure: 'signed and TLS against plain, our client and broker',
  unit: '/s',
  atLeast: 0.6,
  aim: 0.75,
  better: 'higher',
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  if (!options.candidates.includes('apogee')) return ONLY_APOGEE
  await using cleanup = new AsyncDisposableStack()
  const contenders: Contender[] = []
  for (const { name, ...setup } of options.ceilings ? [...SETUPS, CEILING_SETUP] : SETUPS) {
    const products = new Products({ ...options, folder: join(options.folder, name) })
    cleanup.defer(() => products.end())
    const client = (await products.apogee(setup))(name === CEILING ? 'bare-hash' : 'singles')
    contenders.push(client.producing(name, BODY_SIZE))
  }
  await compareInTurns(contenders, SHAPE, options, samples)
  const rate = (name: string): number | null => samples.median(name, SHAPE, 'perSecond')
  return { rows: [rowOf(GOAL, rate('signed-tls'), rate('plain'))], notes: [] }
}

export const security: Scenario = {
  name: 'security',
  summary: 'our client and broker: plain, signed, with TLS, and with both',
  run,
}
