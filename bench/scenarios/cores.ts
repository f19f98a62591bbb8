// Compares two masters that get one load each with one master that gets both loads. The CPU time of the main thread
// bounds the rate of one master, and the CPU time of all threads bounds the rate of a machine.
import type { Candidate } from '../candidates/candidate.ts'
import type { SendReport } from '../load/send-load.ts'
import { type Goal, rowOf, type Samples } from '../report/result.ts'
import {
  type BenchOptions,
  interleave,
  type LoadArguments,
  ONLY_APOGEE,
  type Outcome,
  runLoad,
  type Scenario,
  startAll,
  stopAll,
  warmUp,
} from './scenario.ts'
import { SHAPES } from './send.ts'

const LOADS = 2
const BUSY_SHAPES = SHAPES.filter(({ shape }) => shape !== '1x1')

async function run(given: BenchOptions, samples: Samples): Promise<Outcome> {
  // Pinning would put both masters on one core.
  const options = { ...given, pin: false }
  const masters = await startAll(['apogee', 'apogee'], options, 'async')
  if (masters.length === 0) return ONLY_APOGEE
  const setups = [masters.slice(0, 1), masters].map((used) => ({
    name: used.length === 1 ? 'one master' : 'two masters',
    used,
    suspend: (): void => {
      for (const master of used) master.suspend()
    },
    resume: (): void => {
      for (const master of used) master.resume()
    },
  }))
  try {
    for (const master of masters) await warmUp(master, options, { connections: 4, inflight: 16 })
    for (const { shape, connections, inflight } of BUSY_SHAPES) {
      const load = {
        connections,
        inflight,
        seconds: options.seconds,
        warmup: options.warmupSeconds,
      }
      await interleave(setups, options.rounds, async ({ name, used }, round) => {
        samples.add(name, shape, round, await measure(used, load, options))
      })
    }
  } finally {
    await stopAll(masters)
  }
  const rows = BUSY_SHAPES.map(({ shape }) => {
    const title = `two masters against one, two loads of ${shape}, to compare`
    const goal: Goal = { measure: title, unit: '/s', atLeast: 0, aim: 0, better: 'higher' }
    const rate = (name: string): number | null => samples.median(name, shape, 'perSecond')
    return rowOf(goal, rate('two masters'), rate('one master'))
  })
  return { rows, notes: ['the loads use the same cores as the masters'] }
}

async function measure(
  masters: readonly Candidate[],
  load: LoadArguments,
  options: BenchOptions,
): Promise<Record<string, number>> {
  const reports = await Promise.all(
    Array.from({ length: LOADS }, (_, index) => {
      const master = masters[index % masters.length] as Candidate
      return runLoad<SendReport>('send-load', master, load, options)
    }),
  )
  const sumPerSecond = (amountOf: (report: SendReport) => number | null): number =>
    reports.reduce((sum, report) => sum + (amountOf(report) ?? 0) / report.seconds, 0)
  const perSecond = sumPerSecond(({ stored }) => stored)
  // Each load reports the whole CPU time of its master, so a shared master is in the sum more than once.
  const loadsPerMaster = LOADS / masters.length
  const allCores = sumPerSecond((report) => report.serverCpuSeconds) / loadsPerMaster
  const mainCores = sumPerSecond((report) => report.serverMainThreadSeconds) / loadsPerMaster
  const loadCores = sumPerSecond((report) => report.clientCpuSeconds)
  return {
    perSecond,
    mainThreadMicrosPerMessage: (mainCores * 1e6) / perSecond,
    allThreadsMicrosPerMessage: (allCores * 1e6) / perSecond,
    loadMicrosPerMessage: (loadCores * 1e6) / perSecond,
    masterCores: allCores,
    loadCores,
  }
}

export const cores: Scenario = { name: 'cores', summary: 'two masters against one', run }
