import type { Run } from '../test/runs.ts'
import type { PassedSections } from './passed.ts'
import type { Result } from './run-section.ts'

const FAILURE_LINES = 60
const TAIL_LINES = 30

/** Prints why sections failed, because many viewers show only the end of a long log, and then a row for each section. */
export function printSummary(
  passedEarlier: readonly { readonly name: string }[],
  results: readonly Result[],
  seed: string | undefined,
): void {
  const failed = results.filter(({ failure }) => failure !== null)
  for (const { name, output } of failed) console.log(`\n==> ${name} failed:\n${excerpt(output)}`)
  console.log(`\n${row('', 'wall s', 'CPU s', '')}`)
  for (const { name } of passedEarlier) console.log(row(name, '', '', 'ok earlier on this commit'))
  for (const { cpuSeconds, failure, name, seconds } of results) {
    console.log(row(name, seconds, cpuSeconds, failure ?? 'ok'))
  }
  const totalCpuSeconds = results.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0)
  console.log(row('total', Math.round(process.uptime()), totalCpuSeconds, ''))
  if (failed.length === 0) return
  const names = failed.map(({ name }) => name)
  console.error(`failed: ${names.join(' ')}`)
  // The simulators choose and print their own seeds.
  const seeded = names.filter((name) => name !== 'new-seeds')
  if (seed !== undefined && seeded.length > 0) {
    console.error(`Replay with: APOGEE_SEED=${seed} .ci/run --explore ${seeded.join(' ')}`)
  }
}

/** Says whether all sections of a run have passed on this commit, including those that were not selected this time. */
export function verdictOf(
  run: Run,
  all: readonly { readonly name: string }[],
  passed: PassedSections,
): string {
  if (passed.commit === null) return `The ${run} run is not recorded: the files are not committed.`
  const commit = passed.commit.slice(0, 8)
  const open = all.map(({ name }) => name).filter((name) => !passed.has(name))
  if (open.length === 0) return `All sections of the ${run} run have passed on ${commit}.`
  return `The ${run} run is incomplete on ${commit}. Not passed: ${open.join(' ')}`
}

/** Returns the test runner's list of failing tests without Node's own stack frames, or else the end of the output. */
export function excerpt(output: string): string {
  const lines = output.trimEnd().split('\n')
  const first = lines.findIndex((line) => line.endsWith('failing tests:'))
  if (first < 0) return lines.slice(-TAIL_LINES).join('\n')
  const own = lines.slice(first).filter((line) => !/^ +at .*node:/.test(line))
  return own.slice(0, FAILURE_LINES).join('\n')
}

function row(name: string, wall: number | string, cpu: number | string, result: string): string {
  return `${name.padEnd(12)} ${String(wall).padStart(6)} ${String(cpu).padStart(6)}  ${result}`.trimEnd()
}
