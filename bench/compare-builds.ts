// Compares the throughput of two builds, for differences that the scenarios cannot resolve.
//   node bench/compare-builds.ts BASELINE_BIN OTHER_BIN [PAIRS] [OTHER_TOPIC_ATTRIBUTES] [--load send|1x1|batch|pull]
// Short alternating turns cancel changes in the machine's speed. Fresh pairs of processes average out the JIT compiler.
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { encodeBatch } from '@apogee/protocol'
import { freePorts, RunningProcess } from '../e2e/harness/processes.ts'
import { createTopic } from '../e2e/harness/raw-client.ts'
import { writeConf } from '../e2e/harness/target.ts'
import { brokerConf } from './candidates/start-candidate.ts'
import { PullConnection } from './load/pull-connection.ts'
import { isStored, SendConnection } from './load/send-connection.ts'
import { sendBody, sendTemplates } from './load/send-templates.ts'
import { median } from './measure/statistics.ts'

const TURNS = 200
/** Requests in each turn. The warmup has as many as all turns together. */
const TURN_REQUESTS = { send: 1000, '1x1': 100, batch: 128, pull: 512 }
const BATCH = { messages: 16, bodySize: 128 }
const PULL_MESSAGES = 4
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

type Load = keyof typeof TURN_REQUESTS

/** Makes `count` requests, and resolves to the milliseconds that it took. */
type Turn = (count: number) => Promise<number>

async function startBuild({ bin, ...topic }: Build, cleanup: AsyncDisposableStack): Promise<Turn> {
  const folder = cleanup.use(mkdtempDisposableSync(join(tmpdir(), 'apogee-bench-'))).path
  const port = (await freePorts(4)) + 2
  const conf = writeConf(folder, 'broker.conf', brokerConf({ folder, flush: 'async' }, port))
  const args = [bin, 'broker', '-c', conf]
  const logFile = join(folder, 'broker.out')
  const broker = new RunningProcess({ name: 'broker', command: process.execPath, args, logFile })
  cleanup.defer(() => broker.kill())
  await broker.waitForLine(/boot success/, BOOT_TIMEOUT_MS)
  await createTopic(`127.0.0.1:${port}`, LOAD.topicPrefix, LOAD.queues, topic)
  const send = await startSends(bin, port, cleanup)
  if (load !== 'pull') return send
  await send(TURN_REQUESTS.pull * PULL_MESSAGES * LOAD.queues)
  return (count) => pull(port, count)
}

function batchBody(): Buffer {
  const messages = Array.from({ length: BATCH.messages }, (_, index) => {
    const properties = { WAIT: 'true', TAGS: 'TagA', UNIQ_KEY: String(index).padStart(32, '0') }
    return {
      flag: 0,
      body: sendBody(BATCH.bodySize),
      properties: new Map(Object.entries(properties)),
    }
  })
  return encodeBatch(messages)
}

async function startSends(bin: string, port: number, cleanup: AsyncDisposableStack): Promise<Turn> {
  const isBatch = load === 'batch'
  const body = isBatch ? batchBody() : sendBody(LOAD.bodySize)
  const templates = sendTemplates({ ...LOAD, bodySize: body.length, isBatch })
  const frames = { templates, templateStart: 0, templateStep: 1, body }
  let turn = Promise.withResolvers<void>()
  const connection = new SendConnection(
    { host: '127.0.0.1', port, tls: false, form: LOAD.form, inFlightMax: inFlight, ...frames },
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
    connection.onAnswers(inFlight)
    await turn.promise
    return performance.now() - startedMs
  }
}

/** Pulls the same messages repeatedly, a few at a time, so that the cost of the request dominates. */
async function pull(port: number, count: number): Promise<number> {
  const done = Promise.withResolvers<void>()
  const queues = Array.from({ length: inFlight }, (_, i) => ({
    queueId: i % LOAD.queues,
    offset: 0,
  }))
  const end = Math.min(count / inFlight, TURN_REQUESTS.pull) * PULL_MESSAGES
  let reading = inFlight
  const wantsMore = (_queueId: number, nextOffset: number): boolean => {
    if (nextOffset < end) return true
    if (--reading === 0) done.resolve()
    return false
  }
  const server = { host: '127.0.0.1', port, tls: false }
  const topic = LOAD.topicPrefix
  const connection = new PullConnection(
    { ...server, group: 'bench', topic, queues, batchMax: PULL_MESSAGES, commits: true },
    { record: () => {}, wantsMore },
  )
  await connection.start()
  const startedMs = performance.now()
  await done.promise
  const tookMs = performance.now() - startedMs
  connection.close()
  return tookMs
}

/** Returns the throughput of `second` divided by that of `first`. */
async function ratioOf(first: Build, second: Build): Promise<number> {
  await using cleanup = new AsyncDisposableStack()
  const [a, b] = [await startBuild(first, cleanup), await startBuild(second, cleanup)]
  const count = TURN_REQUESTS[load]
  await Promise.all([a(count * TURNS), b(count * TURNS)])
  const ratios: number[] = []
  while (ratios.length < TURNS) ratios.push((await a(count)) / (await b(count)))
  return median(ratios)
}

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: { load: { type: 'string', default: 'send' } },
})
const [baselineBin, otherBin, pairs = '20', attributes = ''] = positionals
const isLoad = (name: string): name is Load => Object.hasOwn(TURN_REQUESTS, name)
if (
  baselineBin === undefined ||
  otherBin === undefined ||
  !(Number(pairs) >= 2) ||
  !isLoad(values.load)
)
  throw new Error(
    'usage: compare-builds.ts BASELINE_BIN OTHER_BIN [PAIRS, at least 2] [ATTRIBUTES] [--load send|1x1|batch|pull]',
  )
const load: Load = values.load
const inFlight = load === '1x1' ? 1 : 64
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
