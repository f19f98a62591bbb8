// Measures a production setup: three replicas with access control and TLS, while producers and a consumer group run.
import { BENCH_GROUP } from '../candidates/bench-user.ts'
import { BENCH_USER } from '../load/frames.ts'
import { type Goal, rowOf, type Samples } from '../report/result.ts'
import type { BenchOptions, Outcome, Scenario } from './scenario.ts'
import { compareReplicas } from './three-replicas.ts'

const SHAPE = { shape: '4x16', connections: 4, inflight: 16 }
/** Messages are signed in advance, so that the load does not limit the rate. */
const LOAD = { user: BENCH_USER, keys: 2048, tls: 1, group: BENCH_GROUP }
const GOAL: Goal = {
  measure: 'production, sent and consumed, against apache',
  unit: '/s',
  atLeast: 8,
  aim: 15,
  better: 'higher',
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  await compareReplicas({ secure: true, shapes: [SHAPE], load: LOAD, others: [] }, options, samples)
  const rate = (name: string): number | null =>
    samples.median(name, SHAPE.shape, 'consumedPerSecond')
  return { rows: [rowOf(GOAL, rate('apogee'), rate('apache'))], notes: [] }
}

export const production: Scenario = {
  name: 'production',
  summary: 'three replicas, access control, TLS, producers and a consumer group',
  run,
}
