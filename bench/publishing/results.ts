// The stored results of the published scenarios.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { median } from '../measure/statistics.ts'
import type { Sample, ScenarioResult } from '../report/result.ts'

/** A value over the rounds. */
export interface Figure {
  median: number
  min: number
  max: number
}

/** Selects a value in the samples of a scenario. */
export type Source = readonly [scenario: string, shape: string, value: string]

export function readResults(folder: string): ScenarioResult[] {
  const names = existsSync(folder) ? readdirSync(folder).sort() : []
  return names
    .filter((name) => name.endsWith('.json'))
    .map((name) => JSON.parse(readFileSync(join(folder, name), 'utf8')) as ScenarioResult)
}

/** Returns the reasons why the results cannot be published. */
export function problemsOf(
  results: readonly ScenarioResult[],
  scenarios: readonly string[],
): string[] {
  const problems = scenarios
    .filter((name) => results.filter(({ scenario }) => scenario === name).length > 1)
    .map((name) => `${name} has more than one result`)
  for (const { scenario, machine } of results) {
    if (!scenarios.includes(scenario)) problems.push(`${scenario} is not a published scenario`)
    else if (machine.dirty) problems.push(`${scenario} was measured with uncommitted changes`)
  }
  return problems
}

export function hasResult(results: readonly ScenarioResult[], scenario: string): boolean {
  return results.some((one) => one.scenario === scenario)
}

export function hasFailed(
  results: readonly ScenarioResult[],
  scenario: string,
  candidate: string,
): boolean {
  return results.some(
    (one) => one.scenario === scenario && one.failed?.includes(candidate) === true,
  )
}

export function samplesOf(
  results: readonly ScenarioResult[],
  scenario: string,
  candidate: string,
): Sample[] {
  const samples = results.find((one) => one.scenario === scenario)?.samples ?? []
  return samples.filter((sample) => sample.candidate === candidate)
}

/** Throws if the value was not measured, so that a page never omits a row silently. */
export function figureOf(
  results: readonly ScenarioResult[],
  [scenario, shape, value]: Source,
  candidate: string,
): Figure {
  const values = samplesOf(results, scenario, candidate)
    .filter((sample) => sample.shape === shape)
    .map((sample) => sample.values[value] ?? Number.NaN)
  if (values.length === 0 || !values.every(Number.isFinite)) {
    throw new Error(`${scenario} has no ${value} for ${candidate} (${shape})`)
  }
  return { median: median(values), min: Math.min(...values), max: Math.max(...values) }
}
