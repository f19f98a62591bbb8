// Measures the latency from send to receive on Apogee's broker and on a peer, at half of the rate that the peer reaches.
// The peers are Apache's broker and NATS.
import { createTopics } from '../../e2e/harness/raw-client.ts'
import type { Candidate } from '../candidates/candidate.ts'
import type { LatencyReport } from '../load/latency-load.ts'
import type { SendReport } from '../load/send-load.ts'
import { median } from '../measure/statistics.ts'
import { type Row, rowOf, type Samples } from '../report/result.ts'
import {
  type BenchOptions,
  interleave,
  type Outcome,
  runLoad,
  type Scenario,
  startAll,
  stopAll,
  warmUp,
} from './scenario.ts'

const QUEUES = 8
const TOPIC = 'LatencyTopic'
const LOAD = { topic: TOPIC, queues: QUEUES, connections: 4, inflight: 16 }
/** The rate when no peer is measured. */
const RATE_WITHOUT_PEER = 20_000
const LIMITS = { apache: { atLeast: 1 / 2, aim: 1 / 5 }, nats: { atLeast: 1, aim: 1 / 2 } } as const

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const candidates = await startAll(['apogee', 'apache', 'nats'], options, 'async')
  const rows: (Row | null)[] = []
  try {
    for (const candidate of candidates) {
      if (candidate.name !== 'nats') await createTopics(candidate.address, [TOPIC], QUEUES)
      await warmUp(candidate, options, LOAD)
      candidate.suspend()
    }
    const ours = candidates.filter(({ name }) => name === 'apogee')
    for (const [name, limits] of Object.entries(LIMITS)) {
      const peer = candidates.find((one) => one.name === name)
      if (peer === undefined) continue
      const rate = Math.round((await topRate(peer, options)) / 2)
      await measureAt(rate, [...ours, peer], options, samples)
      for (const candidate of candidates) candidate.suspend()
      const measure = `send-to-receive p99 at ${rate}/s, against ${name}`
      const goal = { measure, unit: 'ms', ...limits, better: 'lower' } as const
      const p99 = (of: string): number | null => samples.median(of, `${rate}/s`, 'p99Ms')
      rows.push(rowOf(goal, p99('apogee'), p99(name)))
    }
    if (rows.length === 0) await measureAt(RATE_WITHOUT_PEER, ours, options, samples)
  } finally {
    await stopAll(candidates)
  }
  return { rows, notes: [] }
}

/** Returns the median rate of sends with 64 in flight on one connection. */
async function topRate(peer: Candidate, options: BenchOptions): Promise<number> {
  const { seconds, warmupSeconds: warmup } = options
  const load = { ...LOAD, connections: 1, inflight: 64, seconds, warmup }
  const rates: number[] = []
  await interleave([peer], options.rounds, async () => {
    rates.push((await runLoad<SendReport>('send-load', peer, load, options)).perSecond)
  })
  return median(rates)
}

async function measureAt(
  rate: number,
  candidates: readonly Candidate[],
  options: BenchOptions,
  samples: Samples,
): Promise<void> {
  const { seconds, warmupSeconds: warmup } = options
  const paced = { ...LOAD, inflight: 1024, rate, seconds, warmup }
  await interleave(candidates, options.rounds, async (candidate, round) => {
    const report = await runLoad<LatencyReport>('latency-load', candidate, paced, options)
    samples.add(candidate.name, `${rate}/s`, round, {
      p50Ms: report.sendToReceive.p50Ms,
      p99Ms: report.sendToReceive.p99Ms,
      p999Ms: report.sendToReceive.p999Ms,
      ackP99Ms: report.sendToAck.p99Ms,
      perSecond: report.perSecond,
      missing: report.sent - report.received,
      owed: report.owed,
      serverCores: (report.serverCpuSeconds ?? 0) / report.seconds,
      clientCores: report.clientCpuSeconds / report.seconds,
    })
  })
}

export const latency: Scenario = { name: 'latency', summary: 'send-to-receive latency', run }
