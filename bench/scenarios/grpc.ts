// Measures what the gRPC clients of RocketMQ 5 get, and what the port for them costs a broker that has none.
import { join } from 'node:path'
import { startApogeeProcess } from '../../e2e/harness/apogee.ts'
import { createGroup, createTopics, waitForRoute } from '../../e2e/harness/raw-client.ts'
import { type GrpcServer, startGrpcServer } from '../candidates/grpc-server.ts'
import { pairNames } from '../candidates/pair.ts'
import type { GrpcReport } from '../load/grpc-load.ts'
import { pause } from '../load/measured-window.ts'
import { processUsage } from '../measure/process-usage.ts'
import { type Goal, type Row, rowOf, type Samples } from '../report/result.ts'
import {
  type BenchOptions,
  interleave,
  type LoadArguments,
  ONLY_APOGEE,
  type Outcome,
  runLoad,
  type Scenario,
  stopAll,
} from './scenario.ts'

const SENDS = 'sends, 1x64'
const RECEIVES = 'receives with acknowledgement'
const QUEUES = 8
const ROUTE_MS = 60_000
/** Bytes of messages for each run of the consumers, which must not come to their end. */
const BACKLOG_BYTES = 150e6
const IDLE_SECONDS = 6
const PORTS = { 'with gRPC': '0', 'without gRPC': '-1' } as const

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  const servers: GrpcServer[] = []
  try {
    for (const name of pairNames.filter((one) => options.candidates.includes(one))) {
      const folder = join(options.folder, `grpc-${name}-${Date.now()}`)
      servers.push(await startGrpcServer(name, { ...options, flush: 'async', folder }))
    }
    for (const server of servers) await warmUp(server, options)
    await interleave(servers, options.rounds, async (server, round) => {
      const load = { topic: 'BenchSend', inflight: 64, warmup: options.warmupSeconds }
      samples.add(server.name, SENDS, round, await measure(server, load, options))
    })
    await interleave(servers, options.rounds, async (server, round) => {
      const topic = `BenchReceive${round}`
      await fill(server, topic, options)
      const load = { topic, receivers: 16, warmup: 1 }
      samples.add(server.name, RECEIVES, round, await measure(server, load, options))
    })
  } finally {
    await stopAll(servers)
  }
  return { rows: rows(samples), notes: [] }
}

async function warmUp(server: GrpcServer, options: BenchOptions): Promise<void> {
  await createTopic(server, 'BenchSend')
  const isApache = server.name === 'apache'
  const seconds = isApache ? options.jvmWarmupSeconds : options.warmupSeconds
  const load = { topic: 'BenchSend', warmup: 0, seconds }
  await runLoad<GrpcReport>('grpc-load', server, load, options)
  const receive = { ...load, receivers: 16, seconds: isApache ? 10 : 2 }
  await runLoad<GrpcReport>('grpc-load', server, receive, options)
}

async function createTopic({ brokerAddr, namesrvAddr }: GrpcServer, topic: string): Promise<void> {
  await createTopics(brokerAddr, [topic], QUEUES)
  // Apache's proxy refuses the settings of a consumer whose group does not exist.
  await createGroup(brokerAddr, `${topic}-group`)
  await waitForRoute(namesrvAddr, topic, ROUTE_MS)
}

/** Fills a topic over the remoting protocol, which is faster. */
async function fill(server: GrpcServer, topic: string, options: BenchOptions): Promise<void> {
  await createTopic(server, topic)
  const port = Number(server.brokerAddr.split(':')[1])
  const load = {
    topic,
    queues: QUEUES,
    connections: 4,
    inflight: 32,
    bytes: BACKLOG_BYTES,
    warmup: 0,
  }
  await runLoad('send-load', { port, pid: server.pid }, load, options)
}

async function measure(
  server: GrpcServer,
  load: LoadArguments,
  options: BenchOptions,
): Promise<Record<string, number>> {
  const { seconds } = options
  const report = await runLoad<GrpcReport>('grpc-load', server, { ...load, seconds }, options)
  const { count, failed, latency, perSecond, serverCpuSeconds } = report
  return {
    perSecond,
    p50Ms: latency.p50Ms,
    p99Ms: latency.p99Ms,
    refused: Object.values(failed).reduce((sum, one) => sum + one, 0),
    ...(count === 0 ? {} : { cpuMicrosPerMessage: ((serverCpuSeconds ?? 0) * 1e6) / count }),
    clientCores: report.clientCpuSeconds / report.seconds,
    rssMiB: report.serverRssMiB ?? 0,
  }
}

/** Starts brokers that no gRPC client connects to, with the port for them and without it. */
async function runIdle(options: BenchOptions, samples: Samples): Promise<Outcome> {
  if (!options.candidates.includes('apogee')) {
    return ONLY_APOGEE
  }
  for (let round = 0; round < options.rounds; round++) {
    for (const [shape, port] of Object.entries(PORTS)) {
      const folder = join(options.folder, `grpc-idle-${Date.now()}`)
      const args = ['--port', '0', '--namesrv-port', '0', '--http-port', '0']
      const own = ['--store', join(folder, 'store'), '--set', `grpcServerPort=${port}`]
      const startedMs = performance.now()
      const { running } = await startApogeeProcess('start', [...args, ...own], folder)
      const readyMs = performance.now() - startedMs
      await pause(IDLE_SECONDS)
      samples.add('apogee', shape, round, { readyMs, rssMiB: processUsage(running.pid).rssMiB })
      await running.stop()
    }
  }
  const more = (what: string): number | null => {
    const [withPort, without] = Object.keys(PORTS).map((shape) =>
      samples.median('apogee', shape, what),
    )
    return withPort == null || without == null ? null : withPort - without
  }
  const memory = { measure: 'idle memory for the gRPC port', unit: 'MiB', atLeast: 15, aim: 5 }
  const time = { measure: 'time of a start for the gRPC port', unit: 'ms', atLeast: 60, aim: 20 }
  return {
    rows: [
      rowOf({ ...memory, better: 'lower' }, more('rssMiB'), 'limit'),
      rowOf({ ...time, better: 'lower' }, more('readyMs'), 'limit'),
    ],
    notes: [],
  }
}

function rows(samples: Samples): (Row | null)[] {
  const all: (Row | null)[] = []
  for (const shape of [SENDS, RECEIVES]) {
    const value = (name: string, what: string): number | null => samples.median(name, shape, what)
    const rate: Goal = {
      measure: `gRPC ${shape}, against apache`,
      unit: '/s',
      atLeast: 1.5,
      aim: 3,
      better: 'higher',
    }
    // A server that gave no message was not measured.
    all.push(rowOf(rate, value('apogee', 'perSecond'), value('apache', 'perSecond') || null))
    const measure = `gRPC ${shape}, CPU for each message, against apache`
    const cpu: Goal = { measure, unit: 'µs', atLeast: 1 / 2, aim: 1 / 4, better: 'lower' }
    const name = 'cpuMicrosPerMessage'
    all.push(rowOf(cpu, value('apogee', name), value('apache', name)))
  }
  return all
}

export const grpc: Scenario = {
  name: 'grpc',
  summary: 'gRPC clients: sends, and receives with acknowledgement',
  run,
}

export const grpcIdle: Scenario = {
  name: 'grpc-idle',
  summary: 'what the port for gRPC clients costs a broker that has none',
  run: runIdle,
}
