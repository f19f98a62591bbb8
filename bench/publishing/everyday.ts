// The table of CPU time and latency by rate, which is the sizing guide.
import type { ScenarioResult } from '../report/result.ts'
import { table, withSpread } from './markdown.ts'
import { figureOf, hasFailed, samplesOf } from './results.ts'

const SERVERS = [
  ['Single master', 'everyday', 'apogee'],
  ['Single master, Apache RocketMQ', 'everyday', 'apache'],
  ['Raft group, all three members', 'everyday-raft', 'apogee'],
  ['Single master, gRPC SDK', 'everyday-grpc', 'apogee'],
] as const

export function everyday(results: readonly ScenarioResult[]): string {
  const rows = SERVERS.flatMap(([title, scenario, candidate]) => {
    const server = hasFailed(results, scenario, candidate) ? `${title} (run failed)` : title
    const shapes = new Set(samplesOf(results, scenario, candidate).map(({ shape }) => shape))
    shapes.delete('warm-up')
    return [...shapes].reverse().map((shape) => {
      const cell = (value: string): string =>
        withSpread(figureOf(results, [scenario, shape, value], candidate))
      const latencies = shape === 'idle' ? ['', ''] : [cell('p50Ms'), cell('p99Ms')]
      return [server, shape, cell('cores'), ...latencies]
    })
  })
  return table(['Server', 'Messages', 'Cores', 'p50, ms', 'p99, ms'], rows)
}
