// Compares the send throughput of two builds at 1x64, for differences that the scenarios cannot resolve.
//   node bench/compare-builds.ts BASELINE_BIN OTHER_BIN [PAIRS] [OTHER_TOPIC_ATTRIBUTES]
// Short alternating turns cancel changes in the machine's speed. Fresh pairs of processes average out the JIT compiler.
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePorts, RunningProcess } from '../e2e/harness/processes.ts'
import { createTopic } from '../e2e/harness/raw-client.ts'
import { writeConf } from '../e2e/harness/target.ts'
import { brokerConf } from './candidates/start-candidate.ts'
import { isStored, SendConnection } from './load/send-connection.ts'
import { sendBody, sendTemplates } from './load/send-templates.ts'
import { median } from './measure/statistics.ts'

const IN_FLIGHT = 64
const WARMUP_MESSAGES = 200_000
const TURNS = 200
const TURN_MESSAGES = 1000
const BOOT_TIMEOUT_MS = 30_000
const LOAD = {
  topicPrefix: 'BenchTopic',
  topics: 1,
  queues: 4,
  bodySize: 1024,
  form: 'binary',
} as const

interface Build {
  bin: string
  attributes?: string
}

/** Sends `count` messages, and resolves to the milliseconds that it took. */
type Send = (count: number) => Promise<number>

async function startBuild({ bin, ...topic }: Build, cleanup: AsyncDisposableStack): Promise<Send> {
  const folder = cleanup.use(mkdtempDisposableSync(join(tmpdir(), 'apogee-bench-'))).path
  const port = (await freePorts(4)) + 2
  const conf = writeConf(folder, 'broker.conf', brokerConf({ folder, flush: 'async' }, port))
  const args = [bin, 'broker', '-c', conf]
  const logFile = join(folder, 'broker.out')
  const broker = new RunningProcess({ name: 'broker', command: process.execPath, args, logFile })
  cleanup.defer(() => broker.kill())
  await broker.waitForLine(/boot success/, BOOT_TIMEOUT_MS)
  await createTopic(`127.0.0.1:${port}`, LOAD.topicPrefix, LOAD.queues, topic)
  const frames = {
    templates: sendTemplates(LOAD),
    templateStart: 0,
    templateStep: 1,
    body: sendBody(LOAD.bodySize),
  }
  let turn = Promise.withResolvers<void>()
  const connection = new SendConnection(
    { host: '127.0.0.1', port, tls: false, form: LOAD.form, inFlightMax: IN_FLIGHT, ...frames },
    {
      answered: (_stampMs, _nowMs, code) => {
        if (!isStored(code)) turn.reject(new Error(`${bin} refused a send with code ${code}`))
      },
      closed: () => turn.reject(new Error(`${bin} closed the connection`)),
    },
  )
  await connection.open()
  cleanup.defer(() => connection.close())
  return async (count) => {
    const startedMs = performance.now()
    let unsent = count
    turn = Promise.withResolvers()
    connection.onAnswers = (answers) => {
      const more = Math.min(answers, unsent)
      unsent -= more
      connection.send(more, 0)
      if (connection.inFlight === 0) turn.resolve()
    }
    connection.onAnswers(IN_FLIGHT)
    await turn.promise
    return performance.now() - startedMs
  }
}

/** Returns the throughput of `second` divided by that of `first`. */
async function ratioOf(first: Build, second: Build): Promise<number> {
  await using cleanup = new AsyncDisposableStack()
  const [a, b] = [await startBuild(first, cleanup), await startBuild(second, cleanup)]
  await Promise.all([a(WARMUP_MESSAGES), b(WARMUP_MESSAGES)])
  const ratios: number[] = []
  while (ratios.length < TURNS) ratios.push((await a(TURN_MESSAGES)) / (await b(TURN_MESSAGES)))
  return median(ratios)
}

const [baselineBin, otherBin, pairs = '20', attributes = ''] = process.argv.slice(2)
if (baselineBin === undefined || otherBin === undefined || !(Number(pairs) >= 2))
  throw new Error(
    'usage: compare-builds.ts BASELINE_BIN OTHER_BIN [PAIRS, at least 2] [ATTRIBUTES]',
  )
const baseline = { bin: baselineBin }
const other = { bin: otherBin, attributes }
const results: number[] = []
for (let pair = 0; pair < Number(pairs); pair++) {
  const ratio =
    pair % 2 === 0 ? await ratioOf(baseline, other) : 1 / (await ratioOf(other, baseline))
  results.push(ratio)
  console.log(`pair ${pair + 1}: ${ratio.toFixed(3)}`)
}
const mean = results.reduce((sum, one) => sum + one) / results.length
const variance = results.reduce((sum, one) => sum + (one - mean) ** 2, 0) / (results.length - 1)
const error = Math.sqrt(variance / results.length)
console.log(
  `throughput against the baseline: ${mean.toFixed(3)}, standard error ${error.toFixed(3)}`,
)
