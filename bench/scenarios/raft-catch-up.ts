// A follower of a Raft group returns after 2 GB were written without it. Measures how fast it copies them, and how much
// of its send rate the leader keeps meanwhile.
import { join } from 'node:path'
import { logRange } from '../../e2e/harness/broker-facts.ts'
import { createTopic } from '../../e2e/harness/raw-client.ts'
import { until } from '../../e2e/harness/until.ts'
import { ReplicaSet } from '../candidates/pair.ts'
import type { SendReport } from '../load/send-load.ts'
import { median } from '../measure/statistics.ts'
import { type Goal, rowOf, type Samples } from '../report/result.ts'
import { type BenchOptions, ONLY_APOGEE, type Outcome, runLoad, type Scenario } from './scenario.ts'

const MISSED_BYTES = 2e9
const LARGE = 64 * 1024
const TOPIC = 'ReturnTopic'
const LOAD = { topic: TOPIC, queues: 4, connections: 1, inflight: 64, warmup: 0 }
const RUN_SECONDS = 2
const ALONE_RUNS = 3
const RUNS_MAX = 5
const CATCH_UP_MS = 180_000
const MB = 1e6

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  if (!options.candidates.includes('apogee')) {
    return ONLY_APOGEE
  }
  for (let round = 0; round < options.rounds; round++) {
    const folder = join(options.folder, `raft-return-${Date.now()}`)
    const shape = { masters: 3, slaves: false, raft: true, pin: false } as const
    const group = await ReplicaSet.start('apogee', {
      folder,
      flush: 'sync',
      role: 'SYNC_MASTER',
      ...shape,
    })
    try {
      await measure(group, options, samples, round)
    } finally {
      await group.end()
    }
  }
  const of = (name: string): number | null => samples.median('apogee', 'after 2 GB', name)
  const keeps: Goal = {
    measure: 'a follower copies 2 GB: its leader keeps, of sends alone',
    unit: 'x',
    atLeast: 0.7,
    aim: 0.85,
    better: 'higher',
  }
  const copy: Goal = { ...keeps, measure: 'the copy meanwhile', unit: 'MB/s', atLeast: 0, aim: 0 }
  return {
    rows: [rowOf(keeps, of('kept'), 'limit'), rowOf(copy, of('mbPerSecond'), 'limit')],
    notes: [],
  }
}

async function measure(
  group: ReplicaSet,
  options: BenchOptions,
  samples: Samples,
  round: number,
): Promise<void> {
  const leader = await group.leader()
  await createTopic(leader.address, TOPIC, 4)
  const send = (more: object): Promise<SendReport> =>
    runLoad<SendReport>('send-load', leader, { ...LOAD, ...more }, options)
  await send({ connections: 4, inflight: 16, seconds: options.warmupSeconds })
  const away = group.masters.find((one) => one !== leader)!
  await away.kill()
  await send({ size: LARGE, bytes: MISSED_BYTES })
  const aloneRates: number[] = []
  for (let i = 0; i < ALONE_RUNS; i++) {
    aloneRates.push((await send({ seconds: RUN_SECONDS })).perSecond)
  }
  const alone = median(aloneRates)
  const endOf = async (): Promise<number> => {
    return (await logRange(away.address).catch(() => ({ max: 0 }))).max
  }
  const goal = (await logRange(leader.address)).max
  const before = goal - MISSED_BYTES
  await away.start()
  await until('the copy begins', CATCH_UP_MS, async () => (await endOf()) > before + 10 * MB)
  const startedMs = performance.now()
  const from = await endOf()
  const rates: number[] = []
  while ((await endOf()) < goal && rates.length < RUNS_MAX) {
    rates.push((await send({ seconds: RUN_SECONDS })).perSecond)
  }
  const mbPerSecond = ((await endOf()) - from) / MB / ((performance.now() - startedMs) / 1000)
  const during = median(rates)
  samples.add('apogee', 'after 2 GB', round, { alone, during, kept: during / alone, mbPerSecond })
}

export const raftCatchUp: Scenario = {
  name: 'raft-catch-up',
  summary: 'a follower of a Raft group comes back after 2 GB of writes',
  run,
}
