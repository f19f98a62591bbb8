import { doesNotThrow, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { ReplicaState } from './replica-state.ts'

const PHASES = ['starting', 'master', 'slave'] as const
const CHANGES: [name: string, change: (state: ReplicaState) => void, allowed: string[]][] = [
  ['load', (state) => state.load(false, []), ['starting']],
  ['started', (state) => state.started(false, true), ['starting']],
  ['setConverted', (state) => state.setConverted(undefined), ['starting']],
  ['endTailRecovery', (state) => state.endTailRecovery([]), ['starting']],
  ['follows', (state) => state.follows(1), ['starting', 'master']],
  [
    'beginTailRecovery',
    (state) => state.beginTailRecovery({ brokerId: 1, isChosen: false }),
    ['starting', 'master'],
  ],
  ['compared', (state) => state.compared('copied'), ['slave']],
]

for (const [name, change, allowed] of CHANGES) {
  test(`${name} is allowed only for: ${allowed.join(', ')}`, () => {
    for (const phase of PHASES) {
      const state = new ReplicaState()
      if (phase !== 'starting') state.started(phase === 'slave', true)
      if (allowed.includes(phase)) doesNotThrow(() => change(state))
      else throws(() => change(state), { name: 'AssertionError' })
    }
  })
}
