// Receives and acknowledges messages by POP with the remoting protocol, one by one as Java's client does, and in batches.
import { createTopics } from '../../e2e/harness/raw-client.ts'
import type { PopReport } from '../load/pop-load.ts'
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
const BYTES = 100e6
const SHAPES = [
  { shape: 'acknowledged one by one', batch: 0 },
  { shape: 'acknowledged in batches', batch: 1 },
] as const
/** Number of unmeasured runs for each shape. Both brokers compile their code for POP only under this load. */
const WARM_RUNS = 2

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const candidates = await startAll(['apogee', 'apache'], options, 'async')
  const load = { queues: QUEUES, consumers: 2, inflight: 4, bytes: BYTES, warmup: 1 }
  try {
    for (const candidate of candidates) {
      const sends = { queues: QUEUES, connections: 1, inflight: 64 }
      await warmUp(candidate, options, sends)
      for (let warm = 0; warm < WARM_RUNS; warm++) {
        for (const { batch } of SHAPES) {
          const topic = `PopWarm${warm}x${batch}`
          await createTopics(candidate.address, [topic], QUEUES)
          await runLoad<PopReport>('pop-load', candidate, { ...load, batch, topic }, options)
        }
      }
    }
    for (const { batch, shape } of SHAPES) {
      await interleave(candidates, options.rounds, async (candidate, round) => {
        const topic = `Pop${round}x${batch}`
        await createTopics(candidate.address, [topic], QUEUES)
        const args = { ...load, batch, topic }
        const report = await runLoad<PopReport>('pop-load', candidate, args, options)
        samples.add(candidate.name, shape, round, {
          perSecond: report.perSecond,
          cpuMicrosPerMessage: ((report.serverCpuSeconds ?? 0) * 1e6) / report.messages,
          clientCores: report.clientCpuSeconds / report.seconds,
        })
      })
    }
  } finally {
    await stopAll(candidates)
  }
  const rows = SHAPES.map(({ shape }): Row | null => {
    const goal = { measure: `POP, ${shape}, against apache`, unit: '/s', atLeast: 1.5, aim: 3 }
    const of = (name: string): number | null => samples.median(name, shape, 'perSecond')
    return rowOf({ ...goal, better: 'higher' }, of('apogee'), of('apache'))
  })
  const notes = [
    `Apache's broker gets ${options.jvmWarmupSeconds} s of sends before it counts, and each broker ${2 * WARM_RUNS} runs`,
  ]
  return { rows, notes }
}

export const pop: Scenario = {
  name: 'pop',
  summary: 'messages received and acknowledged by POP: Apogee, Apache',
  run,
}
