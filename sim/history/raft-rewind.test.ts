import { deepEqual, equal } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { runPlan } from './run.ts'
import { history } from './script.ts'

/** Both data members declare a log range lost, and consumers skip it. The unmounted volume of a1 still has the range. */
const SKIPPED = [
  'stop a0',
  'unmount the log of a1',
  'start a0',
  'misdirect a write to the middle message of a0',
  'consume',
]

async function countRewinds(steps: readonly string[]): Promise<number> {
  let rewinds = 0
  const plan = { seed: 49_678, keepsMaster: false, layout: 'witness', from: 'aged', steps } as const
  const { breach } = await runPlan(plan, (line) => {
    if (line.includes('"log_files_returned"')) rewinds++
  })
  equal(breach, null)
  return rewinds
}

test('a Raft group rewinds consumers once when a new leader has messages that they skipped', async () => {
  equal(await countRewinds(SKIPPED), 1)
})

test('a Raft group rewinds consumers once when its leader repairs messages that they skipped', async () => {
  equal(await countRewinds([...SKIPPED, 'stop a1', 'mount the log of a1']), 1)
})

test('a Raft leader rewinds a consumer group that had no offset before it skipped messages under another leader', async () => {
  equal(await countRewinds([...SKIPPED, 'start a1', 'stop a1']), 1)
})

test('every member fetches the oldest log files when they return on one member', async () => {
  const unmounts = ['a0', 'a1', 'a2'].map((name) => `unmount the log of ${name}`)
  const outage = ['stop all', ...unmounts, 'restart all', 'wait for 11 minutes', 'consume']
  const steps = [...outage, 'mount the log of a1', 'wait for 11 minutes', 'wait for 11 minutes']
  const repaired = new Set<string>()
  let isOver = false
  const plan = { seed: 1, keepsMaster: true, layout: 'raft', from: 'filled', steps } as const
  const { breach } = await runPlan(plan, (line) => {
    isOver ||= line.includes('the operator brings everything back')
    const name = / (a\d) warn .*"record_repaired","offset":0,/.exec(line)?.[1]
    if (name !== undefined && !isOver) repaired.add(name)
  })
  equal(breach, null)
  deepEqual([...repaired].sort(), ['a0', 'a1', 'a2'])
})

describe('running consumers are rewound when a whole Raft group is restored from volume snapshots', () => {
  const restores = ['a0', 'a1', 'a2'].map((name) => `roll ${name} back to its snapshot`)
  history('raft', 'filled', ['stop all', ...restores])
})
