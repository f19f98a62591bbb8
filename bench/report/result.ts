// The result of a scenario: all samples, and a table that compares their medians with the goals.
import type { Machine } from '../measure/machine.ts'
import { median } from '../measure/statistics.ts'

export interface Sample {
  candidate: string
  /** The load that was measured, for example `1x64`. */
  shape: string
  round: number
  values: Readonly<Record<string, number>>
}

type Verdict = 'aim' | 'pass' | 'short'

export interface Row {
  measure: string
  /** The median of Apogee, and the value with which it is compared; null when the goal is a fixed limit. */
  value: number
  reference: number | null
  unit: string
  /** `value / reference`, or `value` when the goal is a fixed limit. */
  ratio: number
  atLeast: number
  aim: number
  verdict: Verdict
}

export interface ScenarioResult {
  scenario: string
  startedAt: string
  machine: Machine
  options: Readonly<Record<string, string | number | boolean | null>>
  samples: readonly Sample[]
  rows: readonly Row[]
  notes: readonly string[]
  /** The candidates whose measurement ended with an error. */
  failed?: readonly string[]
}

export interface Goal {
  measure: string
  unit: string
  atLeast: number
  aim: number
  better: 'higher' | 'lower'
}

/** Collects the samples of one scenario. */
export class Samples {
  readonly failed: Set<string> = new Set()
  all: Sample[] = []

  /** Measures one candidate, replacing its earlier samples. Records a failure, so that the other candidates still run. */
  async attempt(candidate: string, measure: () => Promise<void>): Promise<void> {
    this.all = this.all.filter((sample) => sample.candidate !== candidate)
    this.failed.delete(candidate)
    await measure().catch((error: unknown) => this.fail(candidate, error))
  }

  fail(candidate: string, error: unknown): void {
    console.error(`${candidate} failed:`, error)
    this.failed.add(candidate)
  }

  add(candidate: string, shape: string, round: number, values: Record<string, number>): void {
    this.all.push({ candidate, shape, round, values })
  }

  /** Returns the median over the rounds; null when there is no such sample. */
  median(candidate: string, shape: string, value: string): number | null {
    const found = this.all.flatMap((sample) => {
      const one = sample.values[value]
      return sample.candidate === candidate && sample.shape === shape && one !== undefined
        ? [one]
        : []
    })
    return found.length === 0 ? null : median(found)
  }
}

/** Compares a value with a goal. Returns null when one of the two sides was not measured. */
export function rowOf(
  goal: Goal,
  value: number | null,
  reference: number | null | 'limit',
): Row | null {
  if (value === null || reference === null) return null
  const ratio = reference === 'limit' ? value : value / reference
  const reaches = (limit: number): boolean =>
    goal.better === 'higher' ? ratio >= limit : ratio <= limit
  const verdict = reaches(goal.aim) ? 'aim' : reaches(goal.atLeast) ? 'pass' : 'short'
  const { measure, unit, atLeast, aim } = goal
  const against = reference === 'limit' ? null : reference
  return { measure, value, reference: against, unit, ratio, atLeast, aim, verdict }
}
