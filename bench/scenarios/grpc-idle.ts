// Measures the memory and start time that the gRPC port costs a broker without gRPC clients.
import { join } from 'node:path'
import { startApogeeProcess } from '../../e2e/harness/apogee.ts'
import { pause } from '../load/measured-window.ts'
import { processUsage } from '../measure/process-usage.ts'
import { rowOf, type Samples } from '../report/result.ts'
import { type BenchOptions, ONLY_APOGEE, type Outcome, type Scenario } from './scenario.ts'

const IDLE_SECONDS = 6
const PORTS = { 'with gRPC': '0', 'without gRPC': '-1' } as const

/** Starts brokers that no gRPC client connects to, with the port for them and without it. */
async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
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

export const grpcIdle: Scenario = {
  name: 'grpc-idle',
  summary: 'what the port for gRPC clients costs a broker that has none',
  run,
}
