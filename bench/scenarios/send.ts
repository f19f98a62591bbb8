// Compares sends to Apogee with the floor, Apache's broker and NATS, including the CPU time that the broker needs.

import { join } from 'node:path'
import type { CandidateName, FlushMode } from '../candidates/candidate.ts'
import { startCandidate } from '../candidates/start-candidate.ts'
import { CEILING, WITHOUT_INDEX, withExperiment } from '../ceilings/experiment.ts'
import type { SendReport } from '../load/send-load.ts'
import { type Goal, type Row, rowOf, type Samples } from '../report/result.ts'
import { compareSends, singleServer } from '../turns/raw-sends.ts'
import {
  type BenchOptions,
  type LoadArguments,
  type LoadTarget,
  type Outcome,
  runLoad,
  type Scenario,
  startAll,
  stopAll,
} from './scenario.ts'

export interface Shape {
  shape: string
  connections: number
  inflight: number
}

export const SHAPES: readonly Shape[] = [
  { shape: '1x64', connections: 1, inflight: 64 },
  { shape: '16x4', connections: 16, inflight: 4 },
  { shape: '1x1', connections: 1, inflight: 1 },
]

/** Returns those of a scenario's shapes that `--shapes` selects. */
export function selectedShapes({ shapes }: BenchOptions, all: readonly Shape[] = SHAPES): Shape[] {
  return all.filter(({ shape }) => shapes.length === 0 || shapes.includes(shape))
}

const CANDIDATES: readonly CandidateName[] = ['floor', 'apogee', 'apache', 'nats']

/** The limit and the aim of Apogee's rate over that of another candidate. */
type Limits = Partial<Record<CandidateName, readonly [number, number]>>

const LIMITS: Readonly<Record<FlushMode, Readonly<Record<string, Limits>>>> = {
  async: {
    '1x64': { floor: [0.75, 0.9], apache: [4, 5], nats: [1.1, 1.5] },
    '16x4': { floor: [0.75, 0.9], apache: [3.2, 5], nats: [1.1, 1.5] },
    '1x1': { floor: [0.8, 0.95] },
  },
  sync: {
    '1x64': { floor: [0.75, 0.9], apache: [1.8, 2.5] },
    '16x4': { floor: [0.75, 0.9], apache: [1.8, 2.5] },
    '1x1': { floor: [0.8, 0.95] },
  },
}
const CPU_LIMITS = [1 / 2, 1 / 3] as const

/** Runs a load once and returns its rate and latencies, and the server's CPU time for each message. */
export async function measureSends(
  candidate: LoadTarget,
  load: LoadArguments,
  options: BenchOptions,
): Promise<Record<string, number>> {
  const report = await runLoad<SendReport>('send-load', candidate, load, options)
  const refused = Object.values(report.failed).reduce((sum, count) => sum + count, 0)
  return {
    perSecond: report.perSecond,
    p50Ms: report.latency.p50Ms,
    p99Ms: report.latency.p99Ms,
    refused,
    cpuMicrosPerMessage: ((report.serverCpuSeconds ?? 0) * 1e6) / Math.max(1, report.stored),
    clientCores: report.clientCpuSeconds / report.seconds,
    rssMiB: report.serverRssMiB ?? 0,
  }
}

function sendScenario(flush: FlushMode): Scenario {
  const run = async (options: BenchOptions, samples: Samples): Promise<Outcome> => {
    const candidates = await startAll(CANDIDATES, options, flush)
    try {
      const servers = candidates.map((candidate) => singleServer(candidate))
      if (options.ceilings) {
        const own = {
          ...options,
          flush,
          folder: join(options.folder, CEILING),
          conf: WITHOUT_INDEX,
        }
        const ceiling = await withExperiment('no-checksum', () => startCandidate('apogee', own))
        candidates.push(ceiling)
        servers.push(singleServer(ceiling, CEILING))
      }
      // The JVM's long warm-up comes first, because the others would close connections that are idle for so long.
      servers.sort((a, b) => Number(b.name === 'apache') - Number(a.name === 'apache'))
      for (const shape of selectedShapes(options))
        await compareSends(servers, shape, options, samples)
    } finally {
      await stopAll(candidates)
    }
    return { rows: rows(flush, samples), notes: [] }
  }
  return {
    name: `send-${flush}`,
    summary: `sends, ${flush} flush: ${CANDIDATES.join(', ')}`,
    run,
  }
}

function rows(flush: FlushMode, samples: Samples): (Row | null)[] {
  const all: (Row | null)[] = []
  for (const { shape } of SHAPES) {
    const ours = samples.median('apogee', shape, 'perSecond')
    for (const [other, [atLeast, aim]] of Object.entries(LIMITS[flush][shape] ?? {})) {
      const measure = `${flush} flush, ${shape}, against ${other}`
      const goal: Goal = { measure, unit: '/s', atLeast, aim, better: 'higher' }
      all.push(rowOf(goal, ours, samples.median(other, shape, 'perSecond')))
    }
  }
  const [atLeast, aim] = CPU_LIMITS
  const measure = `${flush} flush, broker CPU for each message, against apache`
  const goal: Goal = { measure, unit: 'µs', atLeast, aim, better: 'lower' }
  const cpu = (name: string): number | null => samples.median(name, '1x64', 'cpuMicrosPerMessage')
  all.push(rowOf(goal, cpu('apogee'), cpu('apache')))
  return all
}

export const sendAsync: Scenario = sendScenario('async')
export const sendSync: Scenario = sendScenario('sync')
