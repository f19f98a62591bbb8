// `.ci/run --full` sets APOGEE_FULL=1. Without it, the result of a test must not depend on the speed of the machine or on
// a seed that changes.
import { ok } from 'node:assert/strict'

/** Whether this is the full run, which uses new seeds, runs every variant, and asserts time and memory bounds. */
export function isFullRun(): boolean {
  const text = process.env['APOGEE_FULL']
  if (text === undefined || text === '1') return text === '1'
  throw new Error(`APOGEE_FULL must be 1 or unset, but is "${text}"`)
}

/** Asserts a bound on wall-clock time, throughput or memory. Only the full run, on a quiet machine, checks it. */
export function assertBound(holds: boolean, message: string): void {
  if (isFullRun()) ok(holds, message)
}
