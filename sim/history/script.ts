import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import type { Layout } from './layouts.ts'
import type { Plan } from './plan.ts'
import { runPlan } from './run.ts'

/** Registers a test that replays one history. */
export function history(
  layout: Layout,
  from: string,
  steps: readonly string[],
  options: Partial<Pick<Plan, 'keepsMaster' | 'seed'>> = {},
): void {
  test(`${layout}, ${from}: ${steps.join('; ')}`, async () => {
    const performed: string[] = []
    const plan = { seed: 1, keepsMaster: true, layout, from, steps, ...options }
    const { breach } = await runPlan(plan, (line) => {
      performed.push(...(/ STEP (.*)/.exec(line)?.slice(1) ?? []))
    })
    equal(breach, null)
    deepEqual(performed.slice(-steps.length - 1, -1), steps, 'every step must be possible')
  })
}
