import { deepEqual, equal } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { runPlan } from './run.ts'
import { history } from './script.ts'

/** Consumers skip the messages of a log that is missing on both brokers. */
function outage(replica: string): string[] {
  const unmounts = ['a0', replica].map((name) => `unmount the log of ${name}`)
  return ['stop all', ...unmounts, 'restart all', 'consume']
}

describe('a promoted replica rewinds consumers when missing log files have returned only on that replica', () => {
  history('single+standby', 'aged', [...outage('b0'), 'mount the log of b0', 'switch to b'])
  history('single+standby', 'aged', [
    ...outage('b0'),
    'cut the links of b0',
    'mount the log of b0',
    'restart b0',
    'switch to b with loss',
  ])
  history('async', 'aged', [...outage('a1'), 'mount the log of a1', 'kill a0', 'promote a1'])
})

test('a promoted replica does not repeat the rewind of its master', async () => {
  const returns = ['mount the log of a0', 'consume', 'mount the log of a1', 'wait for 11 minutes']
  const steps = [...outage('a1'), ...returns, 'kill a0', 'promote a1']
  const plan = { seed: 1, keepsMaster: true, layout: 'async', from: 'filled', steps } as const
  const events: string[] = []
  const { breach } = await runPlan(plan, (line) => {
    if (/ a1 .*"record_repaired","offset":0,/.test(line)) events.push('returned')
    if (/ a1 .*log_files_returned/.test(line)) events.push('rewound')
  })
  equal(breach, null)
  deepEqual(events, ['returned'])
})

describe('a site switch is refused if the standby lacks log files that have just returned on the primary', () => {
  history(
    'single+standby',
    'filled',
    [...outage('b0'), 'restart all', 'mount the log of a0', 'switch to b'],
    {
      seed: 2105,
    },
  )
})

describe('a standby that founds a Raft group with an older config/ rewinds its consumer groups', () => {
  history(
    'witness+standby',
    'aged',
    ['cut the links of b0', 'undo at b', 'put back the older config of b0'],
    { seed: 68171 },
  )
})

describe('running consumers are rewound when an older config/ lacks the log break that a promotion recorded', () => {
  history(
    'single+standby',
    'after a disaster',
    [
      'start a0',
      'put back the older config of b0',
      'put back the older config/consumerOffset.json of b0',
      'consume',
      'stop b0',
    ],
    { seed: 68545, keepsMaster: false },
  )
})
