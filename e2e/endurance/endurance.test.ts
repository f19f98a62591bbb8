import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { assertBound } from '@apogee/base/testing'
import { heapProblems } from './heap-limit.ts'
import { runEndurance } from './run.ts'

const DURATION_MS = 5 * 60_000

test('five minutes of churn and maintenance lose no message', {
  timeout: 5 * DURATION_MS,
}, async () => {
  const { growths, problems } = await runEndurance(DURATION_MS)
  deepEqual(problems, [])
  const excesses = heapProblems(growths, DURATION_MS)
  assertBound(excesses.length === 0, excesses.join('\n'))
})
