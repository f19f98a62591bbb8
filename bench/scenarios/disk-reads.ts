// Compares the broker's reads of a backlog with those of earlier releases: from the page cache, and from slow disks.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RELEASES } from '../../e2e/differential/compare.ts'
import { mustRun } from '../../e2e/harness/processes.ts'
import { createTopics } from '../../e2e/harness/raw-client.ts'
import type { Candidate } from '../candidates/candidate.ts'
import { earlierBuild } from '../candidates/earlier-build.ts'
import { withEnvironment } from '../candidates/node-options.ts'
import { startCandidate } from '../candidates/start-candidate.ts'
import { BODY_BYTES, sendAll, type Topic, templatesOf } from '../contention/stored-log.ts'
import { PullConnection } from '../load/pull-connection.ts'
import { watchThreads } from '../measure/thread-usage.ts'
import { rowOf, type Samples } from '../report/result.ts'
import { type BenchOptions, ONLY_APOGEE, type Outcome, type Scenario } from './scenario.ts'

const COMMITS: Readonly<Record<string, string>> = RELEASES
const FILLER: Topic = { name: 'Filler', queues: 4 }
/** The number of later messages that evict a backlog from the broker's memory. */
const NEWER_MESSAGES = 40_000
const DENSE = { topic: { name: 'Dense', queues: 16 }, messages: 400_000, warmupPasses: 3 }
/** One in `every` messages of the log belongs to the backlog. All backlogs but the last exceed the broker's block cache. */
const BACKLOGS = [
  { every: 1, messages: 40_000 },
  { every: 5, messages: 8000 },
  { every: 20, messages: 2000 },
  { every: 200, messages: 600 },
].map((one) => ({ ...one, topic: { name: `OneIn${one.every}`, queues: 4 } }))
const LATENCIES_MS = [0.1, 1, 5]
const COMPILE_TIMEOUT_MS = 60_000
const READ_TIMEOUT_MS = 120_000

interface Build {
  readonly name: string
  readonly server: Candidate
}

/** Starts a broker from the checkout and one from each release. */
async function startBuilds(
  releases: readonly string[],
  options: BenchOptions,
  cleanup: AsyncDisposableStack,
  environment: Readonly<Record<string, string>> = {},
): Promise<Build[]> {
  const builds: Build[] = []
  for (const name of ['apogee', ...releases]) {
    const bin = name === 'apogee' ? undefined : await earlierBuild(COMMITS[name]!)
    const own = {
      bin,
      folder: join(options.folder, name),
      conf: name === '0.7.0' ? {} : { scrubBytesPerSecond: 0 },
      profileFolder: name === 'apogee' ? options.profileFolder : null,
    }
    const server = await withEnvironment(environment, () =>
      startCandidate('apogee', { ...options, ...own, flush: 'async' }),
    )
    cleanup.defer(() => server.stop())
    builds.push({ name, server })
  }
  return builds
}

/** Stores `messages` messages in the topic, each followed by `every - 1` filler messages. */
async function store(
  { address }: Candidate,
  topic: Topic,
  messages: number,
  every = 1,
): Promise<void> {
  for (const { name, queues } of [topic, FILLER]) await createTopics(address, [name], queues)
  const fillers = templatesOf(FILLER, BODY_BYTES)
  const others = Array.from({ length: every - 1 }, (_, index) => fillers[index % fillers.length]!)
  const templates = templatesOf(topic, BODY_BYTES).flatMap((one) => [one, ...others])
  const rejected = await sendAll(address, templates, messages * every, BODY_BYTES, 256)
  if (rejected > 0) throw new Error(`${address} rejected ${rejected} sends`)
}

/** Reads a whole topic like a default push consumer that only counts. */
async function readAll(
  { pid, port }: Candidate,
  group: string,
  { name: topic, queues }: Topic,
  messages: number,
): Promise<Record<string, number>> {
  const done = Promise.withResolvers<void>()
  let count = 0
  const starts = Array.from({ length: queues }, (_, queueId) => ({ queueId, offset: 0 }))
  const connection = new PullConnection(
    { host: '127.0.0.1', port, tls: false, group, topic, queues: starts, batchMax: 32 },
    {
      record: () => {
        if (++count === messages) done.resolve()
      },
      wantsMore: (_queueId, nextOffset) => nextOffset < messages / queues,
    },
  )
  using cleanup = new DisposableStack()
  cleanup.defer(() => connection.close())
  const timeOut = (): void => done.reject(new Error(`${count} of ${messages} messages arrived`))
  cleanup.use(setTimeout(timeOut, READ_TIMEOUT_MS))
  const usage = watchThreads([pid])
  const startedMs = performance.now()
  await Promise.all([connection.start(), done.promise])
  const tookMs = performance.now() - startedMs
  const cpuMicros = (usage().cores * tookMs * 1000) / messages
  return { tookMs, perSecond: (messages * 1000) / tookMs, cpuMicros }
}

async function runDense(options: BenchOptions, samples: Samples): Promise<Outcome> {
  if (!options.candidates.includes('apogee')) return ONLY_APOGEE
  await using cleanup = new AsyncDisposableStack()
  const { messages, topic, warmupPasses } = DENSE
  const builds = await startBuilds(['0.7.0'], options, cleanup)
  for (const { server } of builds) {
    await store(server, topic, messages)
    await store(server, FILLER, NEWER_MESSAGES)
  }
  await mustRun({ command: 'sync', args: [], timeoutMs: READ_TIMEOUT_MS })
  for (let round = -warmupPasses; round < options.rounds; round++) {
    for (const { name, server } of builds) {
      const figures = await readAll(server, `group${round}`, topic, messages)
      if (round >= 0) samples.add(name, 'dense', round, figures)
    }
  }
  const goals = [
    [
      'perSecond',
      { measure: 'dense backlog, against 0.7.0', unit: '/s', atLeast: 1, aim: 1, better: 'higher' },
    ],
    [
      'cpuMicros',
      {
        measure: 'CPU time for it, against 0.7.0',
        unit: 'µs',
        atLeast: 1.3,
        aim: 1,
        better: 'lower',
      },
    ],
  ] as const
  const rows = goals.map(([value, goal]) =>
    rowOf(goal, samples.median('apogee', 'dense', value), samples.median('0.7.0', 'dense', value)),
  )
  return {
    rows,
    notes: ['the reference is 0.7.0, which does not verify the records that it has written'],
  }
}

async function runSlowDisks(options: BenchOptions, samples: Samples): Promise<Outcome> {
  if (!options.candidates.includes('apogee')) return ONLY_APOGEE
  await using cleanup = new AsyncDisposableStack()
  const [library, latencyFile] = [join(options.folder, 'slow.so'), join(options.folder, 'latency')]
  const source = join(import.meta.dirname, '..', 'measure', 'slow-disk.c')
  const args = ['-O2', '-shared', '-fPIC', '-o', library, source]
  await mustRun({ command: 'gcc', args, timeoutMs: COMPILE_TIMEOUT_MS })
  const releases = ['0.8.0', '0.9.0']
  const environment = { LD_PRELOAD: library, SLOW_DISK_FILE: latencyFile }
  const builds = await startBuilds(releases, options, cleanup, environment)
  for (const { server } of builds) {
    for (const { every, messages, topic } of BACKLOGS) await store(server, topic, messages, every)
    await store(server, FILLER, NEWER_MESSAGES)
  }
  await mustRun({ command: 'sync', args: [], timeoutMs: READ_TIMEOUT_MS })
  const cases = LATENCIES_MS.flatMap((latencyMs) =>
    BACKLOGS.map((one) => ({ ...one, latencyMs, shape: `1in${one.every}-${latencyMs}ms` })),
  ).filter(({ shape }) => options.shapes.length === 0 || options.shapes.includes(shape))
  for (let round = 0; round < options.rounds; round++) {
    for (const [index, { latencyMs, messages, shape, topic }] of cases.entries()) {
      writeFileSync(latencyFile, String(latencyMs * 1000))
      for (const { name, server } of builds) {
        const figures = await readAll(server, `group${round}-${index}`, topic, messages)
        samples.add(name, shape, round, figures)
      }
    }
  }
  const rows = cases.map(({ shape }) => {
    const tookMs = (name: string): number => samples.median(name, shape, 'tookMs')!
    const goal = {
      measure: `backlog ${shape}, against the better release`,
      unit: 'ms',
      atLeast: 1.25,
      aim: 1,
      better: 'lower',
    } as const
    return rowOf(goal, tookMs('apogee'), Math.min(...releases.map(tookMs)))
  })
  return { rows, notes: [`the reference is the better of ${releases.join(' and ')}`] }
}

export const denseBacklog: Scenario = {
  name: 'dense-backlog',
  summary: 'a backlog from the page cache to a reader that only counts, against 0.7.0',
  run: runDense,
}

export const slowDisks: Scenario = {
  name: 'slow-disks',
  summary: 'backlogs of four densities on disks of three latencies, against 0.8.0 and 0.9.0',
  run: runSlowDisks,
}
