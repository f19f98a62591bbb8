// Measures the cost of `dedup.window`: sends with it against sends without it, and the memory of an entry.
import { DedupTable } from '@apogee/broker/testing'
import { createTopic } from '../../e2e/harness/raw-client.ts'
import { rowOf, type Samples } from '../report/result.ts'
import { compareSends, type Server, singleServer } from '../turns/raw-sends.ts'
import {
  type BenchOptions,
  ONLY_APOGEE,
  type Outcome,
  type Scenario,
  startAll,
  stopAll,
} from './scenario.ts'

const SIZES = [128, 1024]
const TOPICS = { apogee: {}, 'apogee dedup': { attributes: '+dedup.window=120' } }
/** A second connection would repeat the message IDs of the first. */
const LOAD = { topic: 'BenchTopic', queues: 4, connections: 1, inflight: 64 }
/** One more than a power of two, where the table has the most unused slots. */
const ENTRIES = 2 ** 19 + 1

function bytesPerEntry(): number {
  const table = new DedupTable()
  for (let i = 0; i < ENTRIES; i++) table.add(i, i, 0)
  const arrays = Object.values(table).filter((field) => ArrayBuffer.isView(field))
  return arrays.reduce((sum, { byteLength }) => sum + byteLength, 0) / ENTRIES
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  if (!options.candidates.includes('apogee')) return ONLY_APOGEE
  for (const size of SIZES) {
    await using cleanup = new AsyncDisposableStack()
    const servers: Server[] = []
    for (const [name, settings] of Object.entries(TOPICS)) {
      const broker = cleanup.adopt(await startAll(['apogee'], options, 'async'), stopAll)[0]!
      await createTopic(broker.address, LOAD.topic, LOAD.queues, settings)
      servers.push(singleServer(broker, name))
    }
    await compareSends(servers, { ...LOAD, shape: `${size} B`, size }, options, samples)
  }
  const sends = SIZES.map((size) => {
    const rate = (name: string): number | null => samples.median(name, `${size} B`, 'perSecond')
    const measure = `sends of ${size} B with deduplication against without`
    const goal = { measure, unit: '/s', atLeast: 0.85, aim: 0.9, better: 'higher' } as const
    return rowOf(goal, rate('apogee dedup'), rate('apogee'))
  })
  const memory = {
    measure: 'table memory per entry, worst case',
    unit: 'B',
    atLeast: 100,
    aim: 100,
    better: 'lower',
  } as const
  return { rows: [...sends, rowOf(memory, bytesPerEntry(), 'limit')], notes: [] }
}

export const dedup: Scenario = {
  name: 'dedup',
  summary: 'sends with deduplication against without, and bytes per entry',
  run,
}
