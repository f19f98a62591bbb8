// `.ci/run --full` sets APOGEE_FULL=1, and `.ci/run --timing` also sets APOGEE_TIMING=1. Only in the timing run may the
// result of a test depend on the speed of the machine.
import { ok } from 'node:assert/strict'

/** Whether tests run all their variants. */
export function isFullRun(): boolean {
  return isEnabled('APOGEE_FULL')
}

/**
 * Whether to omit the cases that need Apache's servers, an old client, an earlier release or a
 * container. The compatibility run includes every test file that uses this function, with all of its cases.
 */
export function isReleaseRun(): boolean {
  return isEnabled('APOGEE_RELEASE')
}

/** Fails the release run, even if the caller catches the error. Call it before starting what that run must not need. */
export function refuseInReleaseRun(what: string): void {
  if (!isReleaseRun()) return
  process.exitCode = 1
  throw new Error(
    `the release run must not use ${what}; list the file in scripts/test/runs.ts, or omit the case if isReleaseRun()`,
  )
}

/** Whether the tests have an idle machine to themselves. */
export function isTimingRun(): boolean {
  return isEnabled('APOGEE_TIMING')
}

/**
 * Asserts a bound on wall-clock time, throughput or memory. Only the timing run checks it, so never use it for order,
 * duplicates or counts.
 */
export function assertBound(holds: boolean, message: string): void {
  if (isTimingRun()) ok(holds, message)
}

function isEnabled(name: string): boolean {
  const text = process.env[name]
  if (text === undefined || text === '1') return text === '1'
  throw new Error(`${name} must be 1 or unset, but is "${text}"`)
}
