// Runs mutants in a worker, and replaces the worker when a mutant has hung or crashed it.
import { resolve } from 'node:path'
import { Worker } from 'node:worker_threads'
import type { Coverage, Job, Report } from './worker.ts'

export type Outcome = 'killed' | 'hung' | 'survived'

const ROOT = resolve(import.meta.dirname, '../..')
const HEAP_MB_MAX = 1024
const WATCH_MS = 100
/** A mutant counts as hung if its CPU time or its hit count exceeds that of the unmutated run by these factors. */
const CPU_FACTOR = 3
const HITS_FACTOR = 100
const CPU_MS_MIN = 2000
const HITS_MIN = 10_000
/** Loading the modules may take this many times as long as a mutant. */
const LOAD_FACTOR = 10

type Trial = NonNullable<Job['mutants']>[number]

/** Resolves to the outcome of each mutant. `texts`: the instrumented sources. Rejects if a test fails without a mutant. */
export async function runMutants(
  texts: Job['texts'],
  tests: readonly string[],
  ids: readonly string[],
): Promise<Map<string, Outcome>> {
  const base = { texts, testFiles: tests.map((file) => resolve(ROOT, file)) }
  const dry = await runWorker({ ...base, mutants: null, isActiveAtLoad: false }, Infinity)
  const coverage = dry.reports.find((one) => one.kind === 'coverage')?.coverage
  if (coverage === undefined) throw dry.error ?? new Error('the tests have ended the worker')
  const cpuMsMax = CPU_MS_MIN + CPU_FACTOR * coverage.tests.reduce((ms, one) => ms + one.cpuMs, 0)
  const outcomes = new Map<string, Outcome>()
  const warm = ids.filter((id) => !coverage.atLoad.includes(id))
  const cold = ids.filter((id) => coverage.atLoad.includes(id))
  for (const batch of [warm, ...cold.map((id) => [id])]) {
    const isActiveAtLoad = batch !== warm
    const mutants = batch.map((id) => trialOf(id, coverage, isActiveAtLoad))
    while (mutants.length > 0) {
      const { error, isHung, reports } = await runWorker(
        { ...base, mutants, isActiveAtLoad },
        cpuMsMax,
      )
      if (reports.length === 0 && !isActiveAtLoad) throw error ?? new Error('the tests do not load')
      const tested = reports.filter((one) => one.kind === 'tested')
      for (const { isKilled } of tested)
        outcomes.set(mutants.shift()!.id, isKilled ? 'killed' : 'survived')
      const isAborted = isHung || error !== null || tested.length === 0
      if (isAborted && mutants.length > 0)
        outcomes.set(mutants.shift()!.id, isHung ? 'hung' : 'killed')
    }
  }
  return outcomes
}

function trialOf(id: string, coverage: Coverage, isAtLoad: boolean): Trial {
  const tests = coverage.tests.filter(({ hits }) => isAtLoad || id in hits)
  const hitsMax = HITS_MIN + HITS_FACTOR * Math.max(0, ...tests.map(({ hits }) => hits[id] ?? 0))
  return { id, tests: tests.map(({ index }) => index), hitsMax }
}

/** `cpuMsMax` limits the time between two reports. It counts CPU time, so that a busy machine kills no mutant. */
function runWorker(
  job: Job,
  cpuMsMax: number,
): Promise<{ reports: Report[]; error: unknown; isHung: boolean }> {
  const result = { reports: [] as Report[], error: null as unknown, isHung: false }
  const worker = new Worker(new URL('./worker.ts', import.meta.url), {
    workerData: job,
    resourceLimits: { maxOldGenerationSizeMb: HEAP_MB_MAX },
  })
  let since = process.cpuUsage()
  const watch = setInterval(() => {
    const { system, user } = process.cpuUsage(since)
    const limitMs = result.reports.length === 0 ? cpuMsMax * LOAD_FACTOR : cpuMsMax
    result.isHung ||= (system + user) / 1000 > limitMs
    if (result.isHung) void worker.terminate()
  }, WATCH_MS)
  worker.on('message', (report: Report) => {
    if (!result.isHung) result.reports.push(report)
    since = process.cpuUsage()
  })
  worker.on('error', (error) => {
    result.error = error
  })
  return new Promise((done) => {
    worker.on('exit', () => {
      clearInterval(watch)
      done(result)
    })
  })
}
