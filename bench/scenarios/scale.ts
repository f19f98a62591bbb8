// Measures a single master and a Raft group with many topics, groups and connections, up to the documented limits.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { type Row, rowOf, type Samples } from '../report/result.ts'
import { ROOM } from '../scale/limits.ts'
import { type Phase, Trial, type TrialResult } from '../scale/trial.ts'
import { type BenchOptions, ONLY_APOGEE, type Outcome, type Scenario } from './scenario.ts'

const LARGE_TARGETS = { stall: 50, pause: 3, reconnect: 15, read: 3, idle: 5, memory: 600 }
const LIMIT_TARGETS = { stall: 150, pause: 5, reconnect: 60, read: 10, idle: 20, memory: 2048 }

/** Each connection adds a retry topic, which counts toward topicsMax. */
const SIZES = {
  small: { tables: { topics: 1000, groups: 1000 }, connections: 500, targets: LARGE_TARGETS },
  large: { tables: { topics: 10_000, groups: 10_000 }, connections: 5000, targets: LARGE_TARGETS },
  limit: {
    tables: {
      topics: 84_000,
      retryTopics: 15_000,
      groups: 100_000 - ROOM,
      offsets: 1_000_000 - ROOM,
    },
    connections: 16_000 - ROOM,
    targets: LIMIT_TARGETS,
  },
}

const SHAPES = Object.entries(SIZES).flatMap(([size, site]) =>
  ['master', 'raft'].map((topology) => ({
    ...site,
    shape: `${topology}-${size}`,
    isRaft: topology === 'raft',
    isAtLimit: size === 'limit',
  })),
)

function rowsOf(
  { shape, targets }: (typeof SHAPES)[number],
  { phases, values }: TrialResult,
): (Row | null)[] {
  const row = (what: string, unit: string, target: number, value?: number): Row | null => {
    const goal = { measure: `${shape}: ${what}`, unit, atLeast: target, aim: target }
    return rowOf({ ...goal, better: 'lower' }, value ?? null, 'limit')
  }
  const highest = (all: number[]): number | undefined =>
    all.length === 0 ? undefined : Math.max(...all)
  const slowest = (some: Phase[]): number | undefined => highest(some.map(({ seconds }) => seconds))
  const stalls = phases
    .filter(({ kind }) => kind !== 'clients')
    .flatMap(({ brokerStallMs, namesrvStallMs }) => [brokerStallMs, namesrvStallMs])
  const reconnects = phases.filter(({ name }) => name === 'reconnect')
  const reads = phases.filter(({ kind }) => kind === 'read')
  return [
    row('longest stall during administration', 'ms', targets.stall, highest(stalls)),
    row('refused sends', '', 0, values['failedSends']),
    row('elections without a failure', '', 0, values['elections']),
    row('leader killed: pause in sends', 's', targets.pause, values['pauseSeconds']),
    row('all clients reconnect', 's', targets.reconnect, slowest(reconnects)),
    row('slowest list, scrape or overview', 's', targets.read, slowest(reads)),
    row('idle CPU of a broker', '%', targets.idle, values['idlePercent']),
    row('peak memory of a broker', 'MiB', targets.memory, values['peakMiB']),
    row('failed commands and limit checks', '', 0, values['failedPhases']),
  ]
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  if (!options.candidates.includes('apogee')) return ONLY_APOGEE
  const outcome: Outcome = { rows: [], notes: ['a stall is CPU time of the main thread'] }
  const { profileFolder, seconds, shapes } = options
  const chosen = SHAPES.filter(({ shape }) => shapes.length === 0 || shapes.includes(shape))
  if (chosen.length === 0) outcome.notes.push(`--shapes: ${SHAPES.map((one) => one.shape).join()}`)
  for (const site of chosen) {
    const folder = join(options.folder, site.shape)
    const result = await new Trial({
      ...site,
      folder,
      profileFolder,
      idleSeconds: 6 * seconds,
      phases: options.phases,
    }).run()
    rmSync(folder, { recursive: true })
    for (const { name, kind: _, ...values } of result.phases) {
      samples.add('apogee', `${site.shape}: ${name}`, 0, values)
    }
    samples.add('apogee', site.shape, 0, result.values)
    outcome.rows.push(...rowsOf(site, result))
    outcome.notes.push(...result.problems.map((problem) => `${site.shape}: ${problem}`))
  }
  return outcome
}

export const scale: Scenario = {
  name: 'scale',
  summary:
    'up to 100,000 topics and groups and 16,000 connections; --shapes master-large,raft-limit',
  run,
}
