// Measures the send throughput and CPU time of a Raft group of three, compared with a single master, Apache's DLedger and
// three NATS replicas. Apogee's group and `nats-sync` sync before they acknowledge; the others use the page cache.
import { type Goal, type Row, rowOf, type Samples } from '../report/result.ts'
import { singleServer } from '../turns/raw-sends.ts'
import { type BenchOptions, type Outcome, type Scenario, startAll, stopAll } from './scenario.ts'
import { SHAPES, selectedShapes } from './send.ts'
import { compareReplicas } from './three-replicas.ts'

const DEEP_SHAPE = { shape: '1x1024', connections: 1, inflight: 1024 }

const AGAINST: Readonly<Record<string, Readonly<Record<string, readonly [number, number]>>>> = {
  '1x64': { apache: [8, 15], nats: [0.7, 1.2] },
  '16x4': { apache: [8, 15], nats: [0.9, 1.2] },
  '1x1': { apache: [1.5, 3] },
  '1x1024': { nats: [1, 1.5] },
}
const CPU_GOAL: Goal = {
  measure: 'CPU per message of the whole Raft group, 1x64, against a single master',
  unit: 'µs',
  atLeast: 4,
  aim: 2.5,
  better: 'lower',
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  await using cleanup = new AsyncDisposableStack()
  const single = cleanup.adopt(
    await startAll(['apogee'], { ...options, pin: false }, 'async'),
    stopAll,
  )
  const others = single.map((one) => ({ ...singleServer(one, 'single'), onlyShape: '1x64' }))
  const shapes = selectedShapes(options, [...SHAPES, DEEP_SHAPE])
  await compareReplicas({ secure: false, shapes, load: {}, others }, options, samples)
  return { rows: rows(samples), notes: [] }
}

function rows(samples: Samples): (Row | null)[] {
  const rates = Object.entries(AGAINST).flatMap(([shape, peers]) =>
    Object.entries(peers).map(([other, [atLeast, aim]]) => {
      const measure = `Raft group of three, ${shape}, against ${other}`
      const goal: Goal = { measure, unit: '/s', atLeast, aim, better: 'higher' }
      const rate = (name: string): number | null => samples.median(name, shape, 'perSecond')
      return rowOf(goal, rate('apogee'), rate(other))
    }),
  )
  const cpu = (name: string): number | null => samples.median(name, '1x64', 'cpuMicrosPerMessage')
  return [...rates, rowOf(CPU_GOAL, cpu('apogee'), cpu('single'))]
}

export const raftWrites: Scenario = {
  name: 'raft-writes',
  summary: "a Raft group of three: sends, beside a single master, Apache's DLedger and NATS",
  run,
}
