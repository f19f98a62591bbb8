// Measures a start: the time until the ready line, and until the first message is consumed.
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { mustRun, RunningProcess } from '../../e2e/harness/processes.ts'
import { publishedEntry } from '../clients/published-entry.ts'
import { pause } from '../load/measured-window.ts'
import { PullConnection } from '../load/pull-connection.ts'
import { SendConnection } from '../load/send-connection.ts'
import { sendTemplates } from '../load/send-templates.ts'
import { processTree } from '../measure/process-usage.ts'
import { type Goal, rowOf, type Samples } from '../report/result.ts'
import { type BenchOptions, ONLY_APOGEE, type Outcome, type Scenario } from './scenario.ts'

const ROOT = join(import.meta.dirname, '..', '..')
const TOPIC = 'FirstMessage'
const PREPARE_TIMEOUT_MS = 300_000
const BOOT_TIMEOUT_MS = 30_000
const MESSAGE_TIMEOUT_MS = 10_000

/** The two ways that the README describes: from a checkout, and from the installed package. */
async function commands(): Promise<{ shape: string; command: string; args: string[] }[]> {
  const launcher = join(await publishedEntry('apogee'), '../../bin/apogee.js')
  return [
    { shape: 'npm start', command: 'npm', args: ['start', '--silent', '--'] },
    { shape: 'apogee start', command: process.execPath, args: [launcher, 'start'] },
  ]
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  if (!options.candidates.includes('apogee')) {
    return ONLY_APOGEE
  }
  // This puts the checkout into its state after `npm ci`, so round 0 is a user's first start.
  await mustRun({
    command: 'npm',
    args: ['run', 'prepare'],
    cwd: ROOT,
    timeoutMs: PREPARE_TIMEOUT_MS,
  })
  const ways = await commands()
  for (let round = 0; round < options.rounds; round++) {
    for (const { shape, command, args } of ways) {
      const folder = join(options.folder, `start-${Date.now()}`)
      samples.add('apogee', shape, round, await startOnce(command, args, folder))
      await pause(0.2)
    }
  }
  const rows = ways.flatMap(({ shape }) => {
    const goal = { unit: 's', better: 'lower' } as const
    // npm needs some time of its own.
    const atLeast = shape === 'npm start' ? 1 : 0.5
    const ready: Goal = { ...goal, measure: `${shape} to ready`, atLeast, aim: atLeast / 2 }
    const first: Goal = { ...goal, measure: `${shape} to first message`, atLeast: 1, aim: 0.4 }
    return [
      rowOf(ready, samples.median('apogee', shape, 'readySeconds'), 'limit'),
      rowOf(first, samples.median('apogee', shape, 'firstMessageSeconds'), 'limit'),
    ]
  })
  return { rows, notes: [] }
}

async function startOnce(
  command: string,
  args: readonly string[],
  folder: string,
): Promise<Record<string, number>> {
  mkdirSync(folder, { recursive: true })
  const portsFile = join(folder, 'ports.json')
  const own = ['--store', join(folder, 'store'), '--ports-file', portsFile]
  const ports = ['--port', '0', '--namesrv-port', '0', '--http-port', '0']
  const startedMs = performance.now()
  const running = new RunningProcess({
    name: 'apogee start',
    command,
    args: [...args, ...own, ...ports],
    cwd: ROOT,
    logFile: join(folder, 'start.out'),
  })
  try {
    await running.waitForLine(/boot success/, BOOT_TIMEOUT_MS)
    const readySeconds = (performance.now() - startedMs) / 1000
    const { broker } = JSON.parse(readFileSync(portsFile, 'utf8')) as { broker: number }
    await inTime(firstMessage(broker))
    return { readySeconds, firstMessageSeconds: (performance.now() - startedMs) / 1000 }
  } finally {
    // npm does not pass a signal on to the processes that it has started. End the server itself; npm ends after it.
    if (running.running) process.kill(processTree(running.pid).at(-1) ?? running.pid, 'SIGTERM')
    await running.exited
  }
}

async function inTime(work: Promise<void>): Promise<void> {
  const late = Promise.withResolvers<void>()
  const timer = setTimeout(
    () => late.reject(new Error(`no message in ${MESSAGE_TIMEOUT_MS} ms`)),
    MESSAGE_TIMEOUT_MS,
  )
  await Promise.race([work, late.promise]).finally(() => clearTimeout(timer))
}

/** Sends one message to a topic that does not exist yet, and pulls it. */
async function firstMessage(port: number): Promise<void> {
  const host = '127.0.0.1'
  const body = Buffer.alloc(1024, 'x')
  const templates = sendTemplates({
    topicPrefix: TOPIC,
    topics: 1,
    queues: 1,
    bodySize: body.length,
    form: 'binary',
  })
  const stored = Promise.withResolvers<void>()
  const producer = new SendConnection(
    {
      host,
      port,
      form: 'binary',
      templates,
      templateStart: 0,
      templateStep: 1,
      body,
      inFlightMax: 1,
    },
    {
      answered: (_stampMs, _nowMs, code) =>
        code === 0 ? stored.resolve() : stored.reject(new Error(`send answered with ${code}`)),
      closed: (error) => stored.reject(error ?? new Error('connection closed')),
    },
  )
  await producer.open()
  producer.send(1, 0)
  await stored.promise
  const received = Promise.withResolvers<void>()
  const consumer = new PullConnection(
    { host, port, group: 'first', topic: TOPIC, queues: [{ queueId: 0, offset: 0 }], batchMax: 1 },
    { record: () => received.resolve(), wantsMore: () => true },
  )
  await consumer.start()
  await received.promise
  consumer.close()
  producer.close()
}

export const start: Scenario = {
  name: 'start',
  summary: 'a start from a checkout and of the package: to ready and first message',
  run,
}
