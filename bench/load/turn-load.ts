// A raw producer that sends in turns, and keeps its connections and compiled code between them. Its input has commands:
//   send SECONDS   sends for this long, and waits for the last response
//   report         returns the figures of all turns since the previous report
// It prints `done N JSON` after its Nth command.
import { createInterface } from 'node:readline'
import { consumeAsGroup } from './group-consumer.ts'
import { Histogram } from './histogram.ts'
import { MeasuredWindow } from './measured-window.ts'
import { loadOptions } from './options.ts'
import { isStored } from './send-connection.ts'
import { senders } from './senders.ts'

const ZERO = { stored: 0, refused: 0, consumed: 0, seconds: 0, serverCpu: 0, clientCpu: 0 }

const options = loadOptions()
const latency = new Histogram()
let totals = { ...ZERO }
let rssMiB = 0
let consumed = 0
let untilMs = 0
let drained = Promise.withResolvers<void>()

const connections = senders(options, {
  answered: (stampMs, nowMs, code) => {
    if (isStored(code)) {
      totals.stored++
      latency.recordMs(nowMs - stampMs)
    } else totals.refused++
  },
  closed: (error) => {
    throw error ?? new Error('the server closed a connection')
  },
})
for (const connection of connections) {
  connection.onAnswers = (count) => {
    const nowMs = performance.now()
    if (nowMs < untilMs) connection.send(count, nowMs)
    else if (connections.every(({ inFlight }) => inFlight === 0)) drained.resolve()
  }
}

async function send(seconds: number): Promise<void> {
  const window = new MeasuredWindow(options.serverPid, options.groupPids)
  // A consumer gets no credit for catching up between turns.
  consumed = 0
  drained = Promise.withResolvers()
  untilMs = performance.now() + seconds * 1000
  for (const connection of connections) connection.send(options.inFlight, performance.now())
  await drained.promise
  const used = window.report()
  totals.consumed += consumed
  totals.seconds += used.seconds
  totals.serverCpu += used.serverCpuSeconds ?? 0
  totals.clientCpu += used.clientCpuSeconds
  rssMiB = used.serverRssMiB ?? 0
}

function report(): Record<string, number> {
  const { stored, refused, seconds, serverCpu, clientCpu } = totals
  const { p50Ms, p99Ms } = latency.summary()
  const figures = {
    perSecond: stored / seconds,
    ...(options.group === '' ? {} : { consumedPerSecond: totals.consumed / seconds }),
    p50Ms,
    p99Ms,
    refused,
    cpuMicrosPerMessage: (serverCpu * 1e6) / Math.max(1, stored),
    clientCores: clientCpu / seconds,
    rssMiB,
  }
  totals = { ...ZERO }
  latency.clear()
  return figures
}

if (options.group !== '') await consumeAsGroup(options, () => consumed++)
await Promise.all(connections.map((connection) => connection.open()))
let commands = 0
for await (const line of createInterface({ input: process.stdin })) {
  const [command, seconds] = line.split(' ')
  if (command === 'send') await send(Number(seconds))
  else if (command !== 'report') throw new Error(`no command ${command}`)
  console.log(`done ${++commands} ${JSON.stringify(command === 'report' ? report() : {})}`)
}
process.exit()
