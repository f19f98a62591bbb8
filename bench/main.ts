// `npm run bench -- [scenario ...] [options]` runs the given scenarios one after another, or all of them.
import './candidates/use-built-package.ts'
import './candidates/use-shipped-timeouts.ts'
import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { endAllProcesses } from '../e2e/harness/processes.ts'
import { candidateNames } from './candidates/candidate.ts'
import { DEFAULT_BASELINE } from './candidates/earlier-build.ts'
import { CEILING } from './ceilings/experiment.ts'
import { hotFunctions, printHotFunctions, readProfiles } from './measure/cpu-profile.ts'
import { machineFacts, watchSteal } from './measure/machine.ts'
import { printResult, writeResult } from './report/print.ts'
import { Samples, type ScenarioResult } from './report/result.ts'
import { aged } from './scenarios/aged.ts'
import { backlog } from './scenarios/backlog.ts'
import { batches } from './scenarios/batches.ts'
import { catchUp } from './scenarios/catch-up.ts'
import { compressedBacklog } from './scenarios/compressed-backlog.ts'
import { contention } from './scenarios/contention.ts'
import { convert } from './scenarios/convert.ts'
import { dedup } from './scenarios/dedup.ts'
import { denseBacklog, slowDisks } from './scenarios/disk-reads.ts'
import { everydayScenarios } from './scenarios/everyday.ts'
import { fixedRateScenarios } from './scenarios/fixed-rate.ts'
import { grpcIdle } from './scenarios/grpc-idle.ts'
import { grpcTransport } from './scenarios/grpc-transport.ts'
import { integrity } from './scenarios/integrity.ts'
import { junit } from './scenarios/junit.ts'
import { masters } from './scenarios/masters.ts'
import { memory } from './scenarios/memory.ts'
import { pop } from './scenarios/pop.ts'
import { production } from './scenarios/production.ts'
import { proxy } from './scenarios/proxy.ts'
import { queues } from './scenarios/queues.ts'
import { raftCatchUp } from './scenarios/raft-catch-up.ts'
import { raftOutage } from './scenarios/raft-outage.ts'
import { raftWrites } from './scenarios/raft-writes.ts'
import { replicationAsync } from './scenarios/replication-async.ts'
import { replicationCatchUp } from './scenarios/replication-catch-up.ts'
import { replicationSync, replicationSyncFlush } from './scenarios/replication-writes.ts'
import { restart } from './scenarios/restart.ts'
import { scale } from './scenarios/scale.ts'
import type { BenchOptions, Scenario } from './scenarios/scenario.ts'
import { security } from './scenarios/security.ts'
import { sendAsync, sendSync } from './scenarios/send.ts'
import { standby } from './scenarios/standby.ts'
import { start } from './scenarios/start.ts'
import { witness } from './scenarios/witness.ts'

const scenarios: readonly Scenario[] = [
  sendAsync,
  sendSync,
  masters,
  batches,
  backlog,
  denseBacklog,
  slowDisks,
  production,
  security,
  dedup,
  aged,
  integrity,
  proxy,
  grpcIdle,
  grpcTransport,
  ...fixedRateScenarios,
  ...everydayScenarios,
  catchUp,
  contention,
  pop,
  compressedBacklog,
  queues,
  scale,
  start,
  junit,
  restart,
  convert,
  memory,
  replicationSync,
  replicationSyncFlush,
  replicationAsync,
  replicationCatchUp,
  raftWrites,
  raftCatchUp,
  raftOutage,
  witness,
  standby,
]

const HOT_FUNCTIONS = 30

const HELP = `npm run bench -- [scenario ...] [options]

Scenarios:
${scenarios.map(({ name, summary }) => `  ${name.padEnd(24)}${summary}`).join('\n')}

Options:
  --candidates LIST   which of ${candidateNames.join(',')} to measure (all)
  --rounds N          rounds of A B A B (5)
  --seconds S         measured time of one candidate in one round (5)
  --turn S            length of a turn, where candidates alternate within a round (1)
  --warmup S          unmeasured load before a run (2), or one warm-up step with turns or Java clients (15)
  --jvm-warmup S      load that a JVM gets before the first round; with turns or Java clients, the limit (40)
  --shapes LIST       which loads of the send, queues, scale, slow-disks and contention scenarios to measure,
                      such as 1x64,16x4 (all)
  --phases LIST       which phases of the scale, contention and standby scenarios to run, such as reconnect,idle (all)
  --ceilings          also measure Apogee without some required work (see bench/README.md)
  --pin               server on core 0, load on core 1 (needs taskset)
  --minutes M         length of the memory scenario (10)
  --sizes LIST        sizes of the restart, convert and standby scenarios in GB; catch-up, integrity and contention use the first
                      (2,10; convert and standby: 0.5,5; contention: 0.8)
  --rate N            messages per second of the Java application, or of integrity; skips the peak (half of the peak);
                      also the steady rate of standby (5000)
  --topics N          topics of 100 queues in the queues scenario (100)
  --baseline COMMIT   what the integrity and everyday scenarios compare with (${DEFAULT_BASELINE}); adds a candidate to contention
  --link MBIT         rate of each broker's link in the contention scenario, or between the sites in standby (1000)
  --start-topics N    topics with messages in the second start of the integrity scenario (10000)
  --folder DIR        where the stores go (.cache/bench)
  --profile           profile Apogee and list its hottest functions (implies --no-write)
  --results DIR       where the results go (.cache/bench-results)
  --no-write          print only
`

const { values, positionals } = parseArgs({
  allowPositionals: true,
  allowNegative: true,
  options: {
    candidates: { type: 'string', default: candidateNames.join(',') },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '5' },
    turn: { type: 'string', default: '1' },
    warmup: { type: 'string' },
    'jvm-warmup': { type: 'string', default: '40' },
    shapes: { type: 'string' },
    phases: { type: 'string' },
    results: {
      type: 'string',
      default: join(import.meta.dirname, '..', '.cache', 'bench-results'),
    },
    ceilings: { type: 'boolean', default: false },
    pin: { type: 'boolean', default: false },
    minutes: { type: 'string', default: '10' },
    sizes: { type: 'string' },
    rate: { type: 'string' },
    topics: { type: 'string', default: '100' },
    baseline: { type: 'string' },
    link: { type: 'string', default: '1000' },
    'start-topics': { type: 'string', default: '10000' },
    folder: { type: 'string', default: join(import.meta.dirname, '..', '.cache', 'bench') },
    profile: { type: 'boolean', default: false },
    write: { type: 'boolean', default: true },
    help: { type: 'boolean', default: false },
  },
})

function positive(text: string, name: string): number {
  const value = Number(text)
  if (!(value > 0)) throw new Error(`--${name}: not a positive number: ${text}`)
  return value
}

function benchOptions(): BenchOptions {
  const wanted = values.candidates.split(',')
  const unknown = wanted.filter((name) => !candidateNames.some((one) => one === name))
  if (unknown.length > 0) throw new Error(`--candidates: unknown: ${unknown.join(', ')}`)
  if (values.ceilings && values.profile)
    throw new Error('--ceilings cannot be combined with --profile')
  return {
    candidates: candidateNames.filter((name) => wanted.includes(name)),
    rounds: positive(values.rounds, 'rounds'),
    seconds: positive(values.seconds, 'seconds'),
    turnSeconds: positive(values.turn, 'turn'),
    warmupSeconds: positive(values.warmup ?? '2', 'warmup'),
    turnWarmupSeconds: positive(values.warmup ?? '15', 'warmup'),
    jvmWarmupSeconds: positive(values['jvm-warmup'], 'jvm-warmup'),
    shapes: values.shapes?.split(',') ?? [],
    phases: values.phases?.split(',') ?? [],
    ceilings: values.ceilings,
    pin: values.pin,
    profileFolder: values.profile ? join(values.folder, `profiles-${process.pid}`) : null,
    folder: values.folder,
    minutes: positive(values.minutes, 'minutes'),
    sizesGb: (values.sizes ?? '2,10').split(',').map((size) => positive(size, 'sizes')),
    rate: values.rate === undefined ? null : positive(values.rate, 'rate'),
    topics: positive(values.topics, 'topics'),
    baseline: values.baseline ?? null,
    linkMbit: positive(values.link, 'link'),
    startTopics: positive(values['start-topics'], 'start-topics'),
  }
}

async function runScenario(scenario: Scenario, options: BenchOptions): Promise<void> {
  const startedAt = new Date().toISOString()
  const folder = join(options.folder, `${scenario.name}-${process.pid}`)
  mkdirSync(folder, { recursive: true })
  if (options.profileFolder !== null) mkdirSync(options.profileFolder, { recursive: true })
  const samples = new Samples()
  const steal = watchSteal()
  try {
    const { rows, notes } = await scenario.run({ ...options, folder }, samples)
    if (options.ceilings && !samples.all.some(({ candidate }) => candidate === CEILING))
      console.warn(`--ceilings: ${scenario.name} ran no ceiling experiment`)
    const { candidates, sizesGb, folder: _folder, profileFolder, ...plain } = options
    const result: ScenarioResult = {
      scenario: scenario.name,
      startedAt,
      machine: machineFacts(folder),
      options: {
        ...plain,
        shapes: plain.shapes.join(','),
        phases: plain.phases.join(','),
        candidates: candidates.join(','),
        sizesGb: sizesGb.join(','),
      },
      samples: samples.all,
      failed: [...samples.failed],
      rows: rows.filter((row) => row !== null),
      notes: [...notes, `steal time: ${(steal() * 100).toFixed(1)} % of the wanted CPU time`],
    }
    printResult(result)
    if (samples.failed.size > 0) process.exitCode = 1
    if (profileFolder !== null) printProfiles(profileFolder)
    else if (values.write) writeResult(result, values.results)
  } finally {
    // A server that failed to start can still be running.
    await endAllProcesses()
    rmSync(folder, { recursive: true, force: true })
  }
}

function printProfiles(folder: string): void {
  console.log(`\n  own time of Apogee's functions (profiles in ${folder})`)
  printHotFunctions(hotFunctions(readProfiles(folder)), HOT_FUNCTIONS)
}

if (values.help) console.log(HELP)
else {
  const names = positionals.length > 0 ? positionals : scenarios.map(({ name }) => name)
  const options = benchOptions()
  for (const name of names) {
    const scenario = scenarios.find((one) => one.name === name)
    if (scenario === undefined) throw new Error(`no scenario ${name}\n\n${HELP}`)
    const ownSizes = values.sizes === undefined ? scenario.sizesGb : undefined
    await runScenario(scenario, { ...options, sizesGb: ownSizes ?? options.sizesGb })
  }
}
