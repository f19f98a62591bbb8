// The options of `npm run sim`.
import { parseArgs } from 'node:util'
import { BUGS } from './bugs/catalogue.ts'
import type { HuntOptions } from './hunt.ts'
import { type Job, SIMULATOR_NAMES, type SimulatorName } from './simulators.ts'

export const USAGE: string = `npm run sim -- [NAME | all] [options]
  --seed N       replay this seed and print its history
    --quiet      print only the plan and the result
    --only 0,2   keep only these faults or steps of the seed, or none
  --seeds N      run N seeds, from --seed or 1 (default: 100)
  --minutes M    run seeds for M minutes, from --seed or a new one; "all" divides the time
  --bug BUG      plant a bug; "list" describes the bugs, and "all" finds a seed for each

NAME defaults to cluster, or to the simulator that is recorded for the bug:
${SIMULATOR_NAMES.map((name) => `  ${name}`).join('\n')}`

/** The simulators of `all`, with their shares of the time. `cluster` itself draws the topologies that are missing here. */
const SHARES: readonly (readonly [SimulatorName, number])[] = [
  ['cluster', 0.125],
  ['cluster:witness', 0.1],
  ['groups', 0.1],
  ['failover', 0.1],
  ['failover:timed', 0.025],
  ['failover:proxy', 0.05],
  ['failover:proxy-timed', 0.025],
  ['dedup', 0.05],
  ['combinations', 0.05],
  ['combinations:retries', 0.025],
  ['damage', 0.05],
  ['damage:rebuild', 0.025],
  ['history', 0.075],
  ['standby', 0.05],
  ['raft', 0.025],
  ['raft:witness', 0.025],
  ['replication', 0.05],
  ['replication:stores', 0.05],
]

export type Command =
  | { kind: 'help' | 'list-bugs' | 'find-bugs' }
  | { kind: 'replay'; job: Job; bug: string | undefined; isQuiet: boolean }
  | { kind: 'hunt'; hunts: HuntOptions[]; bug: string | undefined }

/** Throws if the arguments are invalid. `newSeed` is the first seed of `--minutes`. */
export function parseCommand(args: string[], newSeed: number): Command {
  const text = { type: 'string' } as const
  const flag = { type: 'boolean' } as const
  const { positionals, values } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      seed: text,
      seeds: text,
      minutes: text,
      only: text,
      bug: text,
      quiet: flag,
      help: flag,
    },
  })
  const { bug, help = false, only, quiet = false } = values
  if (help) return { kind: 'help' }
  if (bug === 'list' || bug === 'all') {
    if (positionals.length + Object.keys(values).length > 1)
      throw new Error(`--bug ${bug} takes no other arguments`)
    return { kind: bug === 'list' ? 'list-bugs' : 'find-bugs' }
  }
  const name = chooseSimulator(positionals, bug)
  const seed = parseInteger('--seed', values.seed, 0)
  const seeds = parseInteger('--seeds', values.seeds, 1)
  const minutes = parseMinutes(values.minutes)
  if (seeds !== undefined && minutes !== undefined)
    throw new Error('--seeds and --minutes cannot be used together')
  if (seed !== undefined && (seeds ?? minutes) === undefined) {
    if (name === 'all') throw new Error('a replay needs the name of one simulator, not "all"')
    const job = { simulator: name, seed, only: parseOnly(only, name) }
    return { kind: 'replay', job, bug, isQuiet: quiet }
  }
  if (only !== undefined || quiet)
    throw new Error('--only and --quiet need --seed, without --seeds or --minutes')
  const shares = name === 'all' ? SHARES : [[name, 1] as const]
  const hunts = shares.map(([simulator, share]): HuntOptions => {
    if (minutes === undefined) return { simulator, firstSeed: seed ?? 1, seeds: seeds ?? 100 }
    const durationMs = minutes * 60_000 * share
    return { simulator, firstSeed: seed ?? newSeed, seeds: Number.POSITIVE_INFINITY, durationMs }
  })
  return { kind: 'hunt', hunts, bug }
}

function chooseSimulator(names: string[], bugName: string | undefined): SimulatorName | 'all' {
  const bug = BUGS.find(({ name }) => name === bugName)
  if (bugName !== undefined && bug === undefined)
    throw new Error(`unknown bug "${bugName}"; --bug list shows the names`)
  if (names.length > 1) throw new Error(`expected one simulator, but got ${names.join(' and ')}`)
  if (names.length === 0) return bug !== undefined && 'seed' in bug ? bug.simulator : 'cluster'
  const name = [...SIMULATOR_NAMES, 'all' as const].find((one) => one === names[0])
  if (name === undefined) throw new Error(`unknown simulator "${names[0]}"`)
  return name
}

function parseInteger(option: string, text: string | undefined, min: number): number | undefined {
  if (text === undefined) return undefined
  if (/^\d{1,15}$/.test(text) && Number(text) >= min) return Number(text)
  throw new Error(`${option} must be an integer of at least ${min}, but is "${text}"`)
}

function parseMinutes(text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  if (Number.isFinite(Number(text)) && Number(text) > 0) return Number(text)
  throw new Error(`--minutes must be a number above 0, but is "${text}"`)
}

function parseOnly(text: string | undefined, simulator: SimulatorName): number[] | undefined {
  if (text === undefined) return undefined
  if (/^(?:raft|replication)/.test(simulator))
    throw new Error(`${simulator} does not support --only`)
  if (text === 'none') return []
  if (/^\d+(?:,\d+)*$/.test(text)) return text.split(',').map(Number)
  throw new Error(`--only must be "none" or indexes separated by commas, but is "${text}"`)
}
