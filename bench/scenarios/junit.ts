// Measures the JUnit library: the time to the first consumed message, the time to a dead letter, and memory use.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { startApache } from '../../e2e/harness/apache.ts'
import {
  type ClientVersion,
  compileJava,
  rocketmqJars,
  rocketmqVersions,
} from '../../e2e/harness/builds.ts'
import { installJunitLibrary } from '../../e2e/harness/junit-library.ts'
import { RunningProcess } from '../../e2e/harness/processes.ts'
import { peakMemoryMiB, processTree } from '../measure/process-usage.ts'
import { type Row, rowOf, type Samples } from '../report/result.ts'
import { type BenchOptions, ONLY_APOGEE, type Outcome, type Scenario } from './scenario.ts'

const SOURCE = join(import.meta.dirname, '../peers/junit/FirstTest.java')
const RESULT_TIMEOUT_MS = 180_000
const CLIENTS: readonly ClientVersion[] = [rocketmqVersions.current, rocketmqVersions.last4]
/** The library sets these properties. For a fair comparison, the clients of Apache's servers get them too. */
const REBALANCE = ['waitInterval=1000', 'minInterval=50'].map(
  (one) => `-Drocketmq.client.rebalance.${one}`,
)

type Values = Record<string, number>

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  if (!options.candidates.includes('apogee')) return ONLY_APOGEE
  const home = join(options.folder, `junit-${Date.now()}`)
  mkdirSync(home, { recursive: true })
  const library = await installJunitLibrary()
  const classPaths = new Map<ClientVersion, string>()
  for (const client of CLIENTS)
    classPaths.set(client, [home, ...library, join(await rocketmqJars(client), '*')].join(':'))
  await compileJava(`${library[0]}:${await rocketmqJars(rocketmqVersions.last4)}`, [SOURCE], home)

  // Round -1 unpacks the server, and builds the class archive of Apache's servers.
  for (let round = -1; round < options.rounds; round++) {
    const add = (candidate: string, client: ClientVersion, values: Values): void => {
      if (round >= 0) samples.add(candidate, client, round, values)
    }
    for (const [client, classPath] of classPaths) {
      add('apogee', client, await firstTest(classPath, home, []))
      if (options.candidates.includes('apache'))
        add('apache', client, await withApache(classPath, home))
    }
  }
  return { rows: CLIENTS.flatMap((client) => rowsOf(client, samples)), notes: [] }
}

async function withApache(classPath: string, home: string): Promise<Values> {
  const startedMs = performance.now()
  const target = await startApache({ dir: join(home, `apache-${Date.now()}`) })
  const readySeconds = (performance.now() - startedMs) / 1000
  try {
    const client = await firstTest(classPath, home, [target.namesrvAddr])
    return { readySeconds, firstMessageSeconds: readySeconds + client['firstMessageSeconds']! }
  } finally {
    await target.kill()
  }
}

async function firstTest(classPath: string, home: string, args: string[]): Promise<Values> {
  const properties = [`-Duser.home=${home}`, `-Dapogee.cache.dir=${home}/cache`, ...REBALANCE]
  const jvm = new RunningProcess({
    name: 'first test',
    command: 'java',
    args: [...properties, '-cp', classPath, 'FirstTest', ...args],
    logFile: join(home, 'first-test.out'),
  })
  try {
    const values = JSON.parse(await jvm.waitForLine(/^\{"first/, RESULT_TIMEOUT_MS)) as Values
    const server = processTree(jvm.pid).find((pid) => pid !== jvm.pid)
    return server === undefined ? values : { ...values, peakMiB: peakMemoryMiB(server) }
  } finally {
    jvm.kill()
    await jvm.exited
  }
}

function rowsOf(client: ClientVersion, samples: Samples): (Row | null)[] {
  const goal = (measure: string, unit: string, limit: number) =>
    ({
      measure: `${client}: ${measure}`,
      unit,
      atLeast: limit,
      aim: limit,
      better: 'lower',
    }) as const
  const own = (value: string): number | null => samples.median('apogee', client, value)
  const apache = samples.median('apache', client, 'firstMessageSeconds')
  return [
    rowOf(goal('first consumed message', 's', 3), own('firstMessageSeconds'), 'limit'),
    rowOf(goal('the same, against Apache', 's', 0.2), own('firstMessageSeconds'), apache),
    rowOf(goal('16 retries and the dead letter', 's', 20), own('deadLetterSeconds'), 'limit'),
    // 150 MB.
    rowOf(goal('peak memory of the server', 'MiB', 143), own('peakMiB'), 'limit'),
  ]
}

export const junit: Scenario = {
  name: 'junit',
  summary: 'the JUnit library: first consumed message, 16 retries and memory',
  run,
}
