// The two variants of this simulator, for its tests and for `npm run sim`. Each returns how often each event occurred.
import { demand } from '@apogee/base/testing/breach'
import { drainPromises } from '@apogee/env/sim'
import { History, type HistoryOptions, type HistoryResult } from './history.ts'
import { memoryShape, storeShape } from './history-plan.ts'
import { makeMemoryLog } from './memory-node-log.ts'
import { makeStoreLogs } from './store-node-log.ts'

/** One seed in this many is run twice, and must give the same result. */
const TWICE_EVERY = 50

type Note = HistoryOptions['note']
type Counts = HistoryResult['counts']

export function runInMemory(seed: number, note?: Note): Promise<Counts> {
  return run({ seed, shape: memoryShape, makeLog: makeMemoryLog }, note)
}

export function runWithStores(seed: number, note?: Note): Promise<Counts> {
  return run({ seed, shape: storeShape, makeLog: makeStoreLogs(), drain: drainPromises }, note)
}

async function run(options: HistoryOptions, note: Note): Promise<Counts> {
  const result = await new History(note === undefined ? options : { ...options, note }).run()
  if (options.seed % TWICE_EVERY === 0) {
    const first = summarize(result)
    const second = summarize(await new History(options).run())
    demand(first === second, 'two runs of this seed differ', first, second)
  }
  return result.counts
}

function summarize({ convergedMs, events, messages }: HistoryResult): string {
  return `${events} events, ${messages} messages, converged after ${convergedMs} ms`
}
