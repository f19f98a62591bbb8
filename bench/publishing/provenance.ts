// Says when and on which machine each scenario was measured. The commits are in the raw results.
import { median } from '../measure/statistics.ts'
import type { ScenarioResult } from '../report/result.ts'
import { table } from './markdown.ts'

const STEAL_PERCENT_MAX = 5
const COMPILER_CORES_MAX = 0.1

function machineOf({ machine }: ScenarioResult): string {
  const { cores, cpuModel, memoryGiB, disk, kernel, node, java } = machine
  const hardware = `${cores} cores (${cpuModel}), ${memoryGiB} GiB of memory, ${disk}`
  return `${hardware}, ${kernel}, Node.js ${node}, ${java}`
}

/** Names the scenarios that other guests of the host slowed down. */
function disturbances(results: readonly ScenarioResult[]): string[] {
  const named = results.flatMap(({ scenario, notes }) => {
    const percent = Number(/steal time: ([\d.]+) %/.exec(notes.join())?.[1])
    return percent > STEAL_PERCENT_MAX ? [`\`${scenario}\` (${percent} %)`] : []
  })
  return named.length === 0
    ? []
    : [`High CPU steal time makes these scenarios less reliable: ${named.join(', ')}.`]
}

/** Names the runs in which a client or server JVM had not finished its warm-up. */
function unfinishedWarmUps(results: readonly ScenarioResult[]): string[] {
  const named: string[] = []
  for (const { scenario, samples } of results) {
    const rounds = samples.filter(
      ({ shape, values }) => 'compilerCores' in values && !shape.endsWith('warm-up'),
    )
    for (const [name, own] of Map.groupBy(rounds, ({ candidate }) => candidate)) {
      const cores = median(own.map(({ values }) => values['compilerCores']!))
      if (cores > COMPILER_CORES_MAX) named.push(`\`${scenario}\` (${name})`)
    }
  }
  if (named.length === 0) return []
  return [
    `A client or server JVM was still compiling in these runs, so they can understate the product: ${named.join(', ')}.`,
  ]
}

export function provenance(results: readonly ScenarioResult[]): string {
  const rows = [...Map.groupBy(results, machineOf)].map(([machine, run]) => [
    run.map(({ scenario }) => `\`${scenario}\``).join(', '),
    [...new Set(run.map(({ startedAt }) => startedAt.slice(0, 10)))].sort().join(', '),
    machine,
  ])
  const origins = table(['Scenarios', 'Dates', 'Machine'], rows)
  return [origins, ...disturbances(results), ...unfinishedWarmUps(results)].join('\n\n')
}
