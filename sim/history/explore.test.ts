// The subset of the enumeration that runs in the CI gate. `npm run histories` runs the full depth.
import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import type { Failure } from '../hunt.ts'
import { simulate } from '../simulators.ts'
import { allStarts, enumerate, type Start } from './explore.ts'
import { LAYOUTS } from './layouts.ts'
import { drawPlan, isStoreFault } from './plan.ts'
import { stepsOf } from './steps.ts'

const IN_PROCESS = { size: 1, run: simulate }

const SLICE: readonly Start[] = [
  { layout: 'single', from: 'aged', depth: 1 },
  { layout: 'single+standby', from: 'filled', depth: 1, kinds: ['lose-log', 'replace', 'damage'] },
  { layout: 'async', from: 'degraded', depth: 1, kinds: ['lose-log', 'restore', 'roles'] },
]

for (const start of SLICE) {
  test(`every history of one step from ${start.layout}, ${start.from} passes`, async () => {
    const failures: Failure[] = []
    const { histories, states } = await enumerate(IN_PROCESS, start, (one) => failures.push(one))
    deepEqual(
      failures.map(({ breach, settings }) => `${settings}: ${breach}`),
      [],
    )
    ok(states > 5 && states <= histories, `${histories} histories reach ${states} states`)
  })
}

test('the full depth covers every layout, and names only kinds of steps that exist', () => {
  const starts = allStarts()
  deepEqual(new Set(starts.map(({ layout }) => layout)), new Set(LAYOUTS))
  const known = new Set(
    LAYOUTS.flatMap((one) => [...stepsOf(one).values()].map(({ kind }) => kind)),
  )
  deepEqual(
    starts.flatMap(({ kinds = [] }) => kinds).filter((kind) => !known.has(kind)),
    [],
  )
})

test('a sampled history has at most the given number of store faults', () => {
  const mostFaults = (faultsMax?: number): number => {
    const plans = Array.from({ length: 100 }, (_, seed) => drawPlan(seed, faultsMax))
    const counts = plans.map(({ layout, steps }) =>
      steps.filter((one) => isStoreFault(layout, one)),
    )
    return Math.max(...counts.map(({ length }) => length))
  }
  deepEqual([mostFaults(0), mostFaults(1)], [0, 1])
  ok(mostFaults() > 2)
})
