// Histories in which some messages are missing on both a master and its replica, and become available again later.
// See scripts.test.ts.
import { doesNotMatch, equal, match } from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Layout } from './layouts.ts'
import { runPlan } from './run.ts'
import { history } from './script.ts'

/** The only intact copy of the messages that `fault` removes from a replica is on the master's unmounted volume. */
function skipAfter(fault: string): string[] {
  return ['stop all', fault, 'unmount the log of a0', 'restart all', 'consume']
}

/** Resolves to the trace of a history, which must pass. */
async function traceOf(layout: Layout, from: string, steps: string[], seed = 1): Promise<string> {
  const lines: string[] = []
  const plan = { seed, keepsMaster: true, layout, from, steps }
  const { breach } = await runPlan(plan, (line) => lines.push(line))
  equal(breach, null)
  return lines.join('\n')
}

describe('a promoted replica rewinds consumers when messages return that its master had lost', () => {
  history('async', 'filled', [...skipAfter('delete the middle log file of a1'), 'promote a1'])
  // Here the slave records the loss only after it has copied the offsets of the consumers that skipped the message.
  history('async', 'skipped', ['delete config of a1', 'promote a1'])
  history('async', 'unmounted', ['promote a1'], { seed: 114244 })
})

test('a promoted slave rewinds consumers to a returned message without the operator restarting it', async () => {
  const [beforeAdvice] = (await traceOf('async', 'skipped', ['promote a1'])).split(
    'operator follows',
  )
  match(beforeAdvice!, /a1 warn .*log_files_returned/)
})

for (const [layout, promotion] of [
  ['async', 'promote a1'],
  ['single+standby', 'switch to b'],
] as const) {
  test(`${layout}: a replica that has repaired a lost message does not repeat its master's rewind`, async () => {
    const steps = ['mount the log of a0', 'consume', 'consume', promotion]
    const trace = await traceOf(layout, 'skipped', steps)
    match(trace, /a0 warn .*log_files_returned/)
    doesNotMatch(trace, /(?:a1|b0) warn .*log_files_returned/)
  })
}

describe("a promoted slave rewinds the running consumers that have not yet seen its master's rewind", () => {
  history('async', 'unmounted', ['mount the log of a0', 'promote a1'])
})

describe('a standby fetches its lost first log file when that file returns on the primary', () => {
  const steps = skipAfter('delete the first log file of b0')
  history('single+standby', 'filled', [...steps, 'mount the log of a0', 'consume', 'switch to b'])
})

test('a standby reports no loss while its primary waits for a member that has the messages', async () => {
  const steps = ['stop a0', 'delete the first log file of b0', 'consume', 'start a0']
  const trace = await traceOf(
    'witness+standby',
    'degraded',
    [...steps, 'unmount the log of a0'],
    113759,
  )
  match(trace, /b0 \w+ .*record_repaired/)
  doesNotMatch(trace, /log_range_lost/)
})

describe('a former leader does not trust a consumer position that it served before lost messages returned', () => {
  const slowRestart = 'restart a0, and consume while reads of its consumequeue are slow'
  const steps = [
    'consume',
    'send',
    slowRestart,
    'consume',
    'delete consumequeue, checkpoint, abort of a2',
  ]
  history('raft', 'skipped', [...steps, 'stop a0', 'consume', 'consume', 'consume'], {
    seed: 119948,
  })
})

describe('consumers are rewound even if the broker that recorded the skipped messages no longer has those messages', () => {
  history(
    'single+standby',
    'skipped',
    ['put back the older commitlog of b0', 'switch to b with loss'],
    { seed: 2000026 },
  )
  history('async', 'skipped', ['promote a1', 'give a1 an empty volume'], { seed: 2000138 })
  history('async', 'unmounted', ['stop a1', 'mount the log of a1', 'send', 'promote a1'], {
    seed: 2000483,
    keepsMaster: false,
  })
})

describe('a starting master ignores an offset that a consumer committed to the slave after missing a rewind', () => {
  history('async', 'skipped', ['mount the log of a0', 'stop a0', 'consume'], { seed: 2000105 })
})

describe('a master that has lost config/ learns from its slave that it had rewound consumers', () => {
  history('async', 'skipped', ['mount the log of a0', 'delete config of a0'], { seed: 2001110 })
})

describe('the scrub finds a hole record that a returned log file has put in place of a repaired message', () => {
  history('raft', 'skipped', ['give a1 an empty volume', 'kill a1', 'unmount the log of a1'], {
    seed: 2000292,
  })
})

describe('a promoted slave does not keep the offset of a consumer that has missed the rewind', () => {
  history('async', 'skipped', ['mount the log of a0', 'stop a0', 'consume', 'promote a1'])
})

describe('a slave drops the offsets that it accepted before it learned of a rewind', () => {
  const steps = ['stop a0', 'consume', 'mount the log of a0', 'start a0', 'promote a1']
  history('async', 'unmounted', steps)
})
