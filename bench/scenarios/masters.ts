// Measures how sends scale with the number of masters. Each is limited to a quarter of a core, so that a small machine can
// simulate a large one.
import { existsSync, mkdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Candidate } from '../candidates/candidate.ts'
import { startCandidate } from '../candidates/start-candidate.ts'
import type { SendReport } from '../load/send-load.ts'
import { sum } from '../measure/statistics.ts'
import { rowOf, type Samples } from '../report/result.ts'
import {
  type BenchOptions,
  interleave,
  ONLY_APOGEE,
  type Outcome,
  runLoad,
  type Scenario,
  warmUp,
} from './scenario.ts'

const MASTERS = 4
const QUOTA = { micros: 5000, periodMicros: 20_000 }
const LOAD = { size: 1024, inflight: 64 }
const CGROUPS = '/sys/fs/cgroup'
const V1 = join(CGROUPS, 'cpu')

/** Moves the process into a new cgroup with the quota, and returns the folder of that cgroup. */
function limitCpu(pid: number): string {
  const isV1 = existsSync(V1)
  if (!isV1) writeFileSync(join(CGROUPS, 'cgroup.subtree_control'), '+cpu')
  const cgroup = join(isV1 ? V1 : CGROUPS, `apogee-bench-${pid}`)
  mkdirSync(cgroup)
  const files = isV1
    ? { 'cpu.cfs_period_us': QUOTA.periodMicros, 'cpu.cfs_quota_us': QUOTA.micros }
    : { 'cpu.max': `${QUOTA.micros} ${QUOTA.periodMicros}` }
  for (const [file, value] of Object.entries({ ...files, 'cgroup.procs': pid }))
    writeFileSync(join(cgroup, file), String(value))
  return cgroup
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  if (!options.candidates.includes('apogee')) return ONLY_APOGEE
  await using cleanup = new AsyncDisposableStack()
  const servers: Candidate[] = []
  for (let index = 0; index < MASTERS; index++) {
    const folder = join(options.folder, `master-${index}`)
    const server = await startCandidate('apogee', { ...options, folder, flush: 'async' })
    await warmUp(server, options, LOAD)
    const cgroup = limitCpu(server.pid)
    cleanup.defer(() => server.kill().then(() => rmdirSync(cgroup)))
    servers.push(server)
  }
  const load = { ...LOAD, warmup: options.warmupSeconds, seconds: options.seconds }
  const layouts = [servers.slice(0, 1), servers].map((all) => ({ name: String(all.length), all }))
  await interleave(layouts, options.rounds, async ({ all, name }, round) => {
    const reports = await Promise.all(
      all.map((server) => runLoad<SendReport>('send-load', server, load, options)),
    )
    samples.add('apogee', name, round, { perSecond: sum(reports.map((one) => one.perSecond)) })
  })
  const measure = 'sends to four masters, against one'
  const goal = { measure, unit: '/s', atLeast: 3.5, aim: 4, better: 'higher' } as const
  const [one, four] = layouts.map(({ name }) => samples.median('apogee', name, 'perSecond'))
  return { rows: [rowOf(goal, four!, one!)], notes: ['each master has a quarter of a core'] }
}

export const masters: Scenario = {
  name: 'masters',
  summary: 'sends to four masters against one, each limited to a quarter of a core (root)',
  run,
}
