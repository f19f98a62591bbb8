import { deepEqual, doesNotThrow, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { ReplicaState, UNNAMED } from './replica-state.ts'

const PHASES = ['starting', 'master', 'slave'] as const
const CHANGES: [name: string, change: (state: ReplicaState) => void, allowed: string[]][] = [
  ['load', (state) => state.load(false, []), ['starting']],
  ['started', (state) => state.started(false, true, 0), ['starting']],
  ['setConverted', (state) => state.setConverted(undefined), ['starting']],
  ['endTailRecovery', (state) => state.endTailRecovery([], 0), ['starting']],
  ['follows', (state) => state.follows(1, 0), ['starting', 'master']],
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
      if (phase !== 'starting') state.started(phase === 'slave', true, 0)
      if (allowed.includes(phase)) doesNotThrow(() => change(state))
      else throws(() => change(state), { name: 'AssertionError' })
    }
  })
}

function master(wasSlave: boolean, slaves: number[], missing: number[] = []): ReplicaState {
  const state = new ReplicaState()
  state.load(wasSlave, slaves)
  state.endTailRecovery(missing, 100)
  state.started(false, true, 100)
  return state
}

const holders = (state: ReplicaState): number[][] => [99, 100, 200].map((at) => state.holdersOf(at))

test('a slave that was absent at startup counts as a possible copy of the log up to that point, until it reconnects', () => {
  const state = master(false, [1, 2], [2])
  deepEqual(holders(state), [[1, 2], [1], [1]])
  state.follows(2, 0)
  deepEqual(holders(state), [
    [1, 2],
    [1, 2],
    [1, 2],
  ])
})

test('a slave that disconnects counts as a possible copy of the log up to that point', () => {
  const state = master(false, [1])
  state.observe([1], { start: 0, end: 100 })
  for (const end of [200, 300]) state.observe([], { start: 0, end })
  deepEqual(holders(state), [[1], [1], []])
})

test('a replaced master counts as a possible copy of the log up to the promotion, until it rejoins as a slave', () => {
  const state = master(true, [])
  deepEqual(holders(state), [[UNNAMED], [], []])
  state.follows(1, 0)
  deepEqual(holders(state), [[1], [1], [1]])
})

test('an Apache slave counts as a possible copy of the log up to where it disconnected', () => {
  const state = master(false, [])
  state.observe([UNNAMED], { start: 0, end: 100 })
  deepEqual(holders(state), [[UNNAMED], [UNNAMED], [UNNAMED]])
  for (const end of [200, 300]) state.observe([], { start: 0, end })
  deepEqual(holders(state), [[UNNAMED], [UNNAMED], []])
})

test('a former replica is forgotten once its part of the log has expired', () => {
  const state = master(false, [1], [1])
  state.observe([], { start: 99, end: 300 })
  deepEqual([...state.absent], [[1, 100]])
  state.observe([], { start: 100, end: 300 })
  deepEqual([...state.absent], [])
})
