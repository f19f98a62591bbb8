// Seeds and sizes of random tests. Two variables of the environment change them, and only this file reads these:
//
// - APOGEE_SEED=n replays the run with the seed n.
// - APOGEE_LONG=1 selects the long form of a test, and a larger number multiplies its runs. Together with APOGEE_SEED,
//   the runs begin at that seed.
import { afterEach, type TestContext } from 'node:test'

/** A number for each form of a test. `npm run test:seeds` runs the files that name a `long` one. */
interface Counts {
  readonly quick: number
  /** The default is `quick`. */
  readonly long?: number
}

/** Consecutive seeds. */
export interface Seeds extends Iterable<number> {
  readonly first: number
  readonly count: number
  /** Whether a single seed is replayed. It need not show everything that a test expects of all its seeds together. */
  readonly isReplay: boolean
  /** Plays one seed after the other. The error of the first that fails tells how to replay it. */
  each(play: (seed: number) => unknown): Promise<void>
}

/** Returns the seeds of a test that plays many. They begin at `first`, or at 1. */
export function seeds(options: Counts & { readonly first?: number }): Seeds {
  const first = chosenSeed() ?? options.first ?? 1
  const isReplay = chosenSeed() !== null && longFactor() === null
  const count = isReplay ? 1 : runCount(options)
  const all = Array.from({ length: count }, (_, index) => first + index)
  const each = async (play: (seed: number) => unknown): Promise<void> => {
    for (const seed of all) {
      try {
        await play(seed)
      } catch (cause) {
        const message = cause instanceof Error ? cause.message : String(cause)
        throw new Error(`APOGEE_SEED=${seed}: ${message}`, { cause })
      }
    }
  }
  return { first, count, isReplay, each, [Symbol.iterator]: () => all.values() }
}

/** Returns the one seed of a test file. Call it at the top of the file: each failure then tells how to replay it. */
export function testSeed(usual: number): number {
  const seed = chosenSeed() ?? usual
  afterEach((context) => {
    const t = context as TestContext
    if (!t.passed) t.diagnostic(`Replay this run with ${replayOf(seed)}`)
  })
  return seed
}

/** Like `testSeed`, for a file that `.ci/run --explore` runs with new seeds. */
export function randomSeed(): number {
  return testSeed(runSeed())
}

/** Returns APOGEE_SEED if it is set, and otherwise 1. */
export function runSeed(): number {
  return chosenSeed() ?? 1
}

/** Returns how many rounds, kills or the like a test has. APOGEE_LONG multiplies the long number. */
export function runCount({ quick, long = quick }: Counts): number {
  const factor = longFactor()
  return factor === null ? quick : long * factor
}

/** Returns a value that differs between the forms of a test, and that cannot be multiplied. */
export function byForm<T>({ quick, long }: { readonly quick: T; readonly long: T }): T {
  return longFactor() === null ? quick : long
}

/** Returns the variables that replay a seed in the present form. */
export function replayOf(seed: number): string {
  const factor = longFactor()
  return factor === null ? `APOGEE_SEED=${seed}` : `APOGEE_SEED=${seed} APOGEE_LONG=${factor}`
}

function chosenSeed(): number | null {
  return readInteger('APOGEE_SEED', 0)
}

function longFactor(): number | null {
  return readInteger('APOGEE_LONG', 1)
}

function readInteger(name: string, min: number): number | null {
  const text = process.env[name]
  if (text === undefined) return null
  if (/^\d{1,15}$/.test(text) && Number(text) >= min) return Number(text)
  throw new Error(`${name} must be an integer of at least ${min}, but is "${text}"`)
}
