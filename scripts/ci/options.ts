import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { RUNS, type Run } from '../test/runs.ts'
import { isResumable } from './passed.ts'

export const USAGE = `.ci/run [RUN] [OPTION...] [SECTION...]

Without RUN, the gate runs.
  --release        the gate, and every test that needs only this checkout's servers and current clients
  --compatibility  the tests that need Apache's servers, old clients, earlier releases or containers
  --full           both: every suite, with fixed seeds and no bounds on time or memory
  --timing         the tests that have such bounds, one at a time; needs an idle machine
  --explore        the randomized tests and the simulators, with new seeds

  --list           print the selected sections instead of running them
  --since REF      select the suites that the changes since this commit affect
  --jobs N         run N sections at a time; the default is the number of cores
  --again          with --release, --compatibility or --full: also run the sections that have passed on this commit
  --minutes M      with --explore: the time for the simulators; the default is 20`

export class UsageError extends Error {}

export interface Options {
  readonly run: Run
  /** The sections on the command line. */
  readonly names: readonly string[]
  readonly since: string | undefined
  readonly jobs: number
  readonly minutes: number
  readonly isAgain: boolean
  readonly isList: boolean
  readonly isHelp: boolean
}

/** These change what the tests check, so that a pass would say nothing about the commit. */
const RESERVED_VARIABLES = [
  'APOGEE_FULL',
  'APOGEE_RELEASE',
  'APOGEE_TIMING',
  'APOGEE_LONG',
  'APOGEE_SEED',
  'APOGEE_BIN',
  'APOGEE_CASE',
  'INTEROP_TARGET',
  'INTEROP_SDKS',
  'EXCHANGE_SELF_CHECK',
  'MIXED_SELF_CHECK',
  'BRIDGES_SELF_CHECK',
]

export function readOptions(args: readonly string[], env: NodeJS.ProcessEnv): Options {
  const { positionals: names, values } = parse(args)
  const [run = 'gate', otherRun] = RUNS.filter((one) => one !== 'gate' && values[one] === true)
  if (otherRun !== undefined) throw new UsageError(`--${run} cannot be used with --${otherRun}`)
  if (values.again === true && !isResumable(run)) {
    throw new UsageError('--again requires --full, --release or --compatibility')
  }
  if (values.minutes !== undefined && run !== 'explore') {
    throw new UsageError('--minutes requires --explore')
  }
  if (values.jobs !== undefined && run === 'timing') {
    throw new UsageError('--jobs cannot be used with --timing, which runs one test at a time')
  }
  if (values.since !== undefined && names.length > 0) {
    throw new UsageError('--since cannot be used with section names')
  }
  for (const name of RESERVED_VARIABLES) {
    const isAllowed = name === 'APOGEE_SEED' && run === 'explore'
    if (env[name] === undefined || isAllowed) continue
    throw new UsageError(`${name} must not be set for .ci/run; unset it, or use npm run test:NAME`)
  }
  const cores = Math.max(2, availableParallelism())
  return {
    run,
    names,
    since: values.since,
    jobs: run === 'timing' ? 1 : (positiveInteger('jobs', values.jobs) ?? cores),
    minutes: positiveInteger('minutes', values.minutes) ?? 20,
    isAgain: values.again === true,
    isList: values.list === true,
    isHelp: values.help === true,
  }
}

function parse(args: readonly string[]) {
  const flag = { type: 'boolean' } as const
  const text = { type: 'string' } as const
  const runs = { release: flag, compatibility: flag, full: flag, timing: flag, explore: flag }
  const flags = { ...runs, again: flag, list: flag, help: flag }
  const options = { ...flags, since: text, jobs: text, minutes: text }
  try {
    return parseArgs({ args: [...args], options, allowPositionals: true })
  } catch (cause) {
    throw new UsageError((cause as Error).message, { cause })
  }
}

function positiveInteger(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  if (/^[1-9]\d{0,5}$/.test(text)) return Number(text)
  throw new UsageError(`--${name} must be a positive integer, but is "${text}"`)
}
