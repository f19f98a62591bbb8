// Loads the instrumented sources and the tests once, and then switches from mutant to mutant.
import { registerHooks } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parentPort, workerData } from 'node:worker_threads'
import { type CollectedTest, collected } from './collected-tests.ts'

/** The mutants whose code is reached in a run with no active mutant. */
export interface Coverage {
  /** The mutants reached while the modules load. Each of these needs a new worker. */
  readonly atLoad: string[]
  /** The mutants reached by each test, fastest test first. `index` is the test's position in definition order. */
  readonly tests: { index: number; cpuMs: number; hits: Record<string, number> }[]
}

export interface Job {
  readonly texts: ReadonlyMap<string, string>
  readonly testFiles: readonly string[]
  /** If null, the worker measures coverage instead. */
  readonly mutants: readonly { id: string; tests: number[]; hitsMax: number }[] | null
  /** Whether the first mutant must be active while the modules load. */
  readonly isActiveAtLoad: boolean
}

export type Report =
  | { kind: 'coverage'; coverage: Coverage }
  | { kind: 'loaded' }
  | { kind: 'tested'; isKilled: boolean }

/** The global object through which instrumented code is controlled. */
interface Switches {
  activeMutant?: string | undefined
  currentTestId?: string
  hitCount?: number
  hitLimit?: number
  mutantCoverage?: { static: object; perTest: Record<string, Record<string, number>> }
}

const job = workerData as Job
const switches: Switches = {}
Object.assign(globalThis, { ['__stryker__']: switches })
const report = (one: Report): void => parentPort!.postMessage(one)

registerHooks({
  resolve: (specifier, context, next) =>
    next(
      specifier === 'node:test' ? `${import.meta.dirname}/collected-tests.ts` : specifier,
      context,
    ),
  load(url, context, next) {
    const loaded = next(url, context)
    const source = url.startsWith('file:') ? job.texts.get(fileURLToPath(url)) : undefined
    return source === undefined ? loaded : { ...loaded, source }
  },
})

/** Resolves to the errors of the test, including those of its background work. */
async function errorsOf(test: CollectedTest): Promise<unknown[]> {
  const errors: unknown[] = []
  const add = (error: unknown): void => void errors.push(error)
  const { promise: idle, reject } = Promise.withResolvers<never>()
  const onIdle = (): void => reject(new Error('the test waits for a promise that never settles'))
  process.on('uncaughtException', add).on('beforeExit', onIdle)
  await Promise.race([test.run(), idle]).catch(add)
  await setImmediate()
  process.off('uncaughtException', add).off('beforeExit', onIdle)
  return errors
}

async function measure(): Promise<Coverage> {
  const atLoad = Object.keys(switches.mutantCoverage?.static ?? {})
  const tests: Coverage['tests'] = []
  for (const [index, test] of collected.entries()) {
    switches.currentTestId = `test ${index}`
    const before = process.threadCpuUsage()
    const errors = await errorsOf(test)
    if (errors.length > 0)
      throw new Error(`"${test.name}" fails without a mutant`, { cause: errors[0] })
    const { system, user } = process.threadCpuUsage(before)
    const hits = switches.mutantCoverage?.perTest[switches.currentTestId] ?? {}
    tests.push({ index, cpuMs: (system + user) / 1000, hits })
  }
  return { atLoad, tests: tests.sort((a, b) => a.cpuMs - b.cpuMs) }
}

async function firstFailing(tests: readonly number[]): Promise<CollectedTest | null> {
  for (const index of tests) {
    switches.hitCount = 0
    if ((await errorsOf(collected[index]!)).length > 0) return collected[index]!
  }
  return null
}

if (job.isActiveAtLoad) switches.activeMutant = job.mutants![0]!.id
for (const file of job.testFiles) await import(pathToFileURL(file).href)
report({ kind: 'loaded' })
if (job.mutants === null) report({ kind: 'coverage', coverage: await measure() })
for (const { hitsMax, id, tests } of job.mutants ?? []) {
  switches.activeMutant = id
  switches.hitLimit = hitsMax
  const failing = await firstFailing(tests)
  switches.activeMutant = undefined
  // A mutant that has left broken state behind would make all later ones look killed.
  const isSpoiled = job.isActiveAtLoad || (failing !== null && (await errorsOf(failing)).length > 0)
  report({ kind: 'tested', isKilled: failing !== null })
  if (isSpoiled) break
}
process.exit()
