// Sampled histories in which a repair of the log or of a queue has failed. See scripts.test.ts.
import { equal, match } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { runPlan } from './run.ts'
import { history } from './script.ts'

describe('a range that both logs lack is not reported as a divergence after a backup made it a hole on the master', () => {
  history('async', 'filled', ['empty the test cluster', 'back up', 'restart a0'], { seed: 76240 })
})

describe('the rebuild of a damaged queue finds records that were repaired meanwhile', () => {
  history(
    'sync',
    'aged',
    ['promote a1', 'put back the older commitlog of a1', 'put back the older consumequeue of a1'],
    { seed: 85614, keepsMaster: false },
  )
})

describe("a repair does not overwrite intact messages with a diverged slave's records", () => {
  history(
    'sync',
    'alone',
    [
      'restore the backup on a0',
      'recreate the topic',
      'put back the older commitlog of a0',
      'send',
    ],
    { seed: 85926, keepsMaster: false },
  )
})

describe('a repaired message is reported as lost if a returned file has another message at its queue offset', () => {
  history(
    'single+standby',
    'unmounted',
    ['stop b0', 'delete checkpoint of a0', 'send', 'start site b'],
    { seed: 1000897, keepsMaster: false },
  )
})

describe("a leader does not mistake lost messages for padding when its follower's log ends before them", () => {
  history(
    'witness',
    'degraded',
    [
      'send',
      'delete the middle log file of a0',
      'kill the next start of a1 after save 17',
      'kill a0',
    ],
    { seed: 90610 },
  )
})

test('a master refuses to start if it needs a lost record and its slave is down', async () => {
  const steps = ['stop all', 'delete commitlog of a0', 'delete consumequeue of a0', 'start a0']
  const lines: string[] = []
  const plan = { seed: 1, keepsMaster: true, layout: 'async', from: 'aged', steps } as const
  const { breach } = await runPlan(plan, (line) => lines.push(line))
  equal(breach, null)
  match(lines.join('\n'), /a0 refuses to start: STORE_REPAIR_PENDING/)
})

describe('a damaged offset table is not repaired with the older offsets of a slave that was down', () => {
  history(
    'sync',
    'aged',
    ['stop a1', 'consume', 'stop a0', 'zero config/consumerOffset.json of a0'],
    { seed: 98118, keepsMaster: false },
  )
})

describe('a master that repeats a deletion at its start waits for the rebuild of a queue', () => {
  history(
    'single+standby',
    'aged',
    [
      'stop b0',
      'put back the older consumequeue of a0',
      'delete commitlog of a0',
      'put back the older config of a0',
    ],
    { seed: 99577 },
  )
})

describe("the messages of a recreated topic are resent if the leader has lost the record of the topic's deletion", () => {
  history(
    'witness',
    'degraded',
    ['restore the backup on a1', 'stop a2', 'delete commitlog of a0'],
    { seed: 100126, keepsMaster: false },
  )
})

describe('the rebuild of a queue is repeated when the log range that it has waited for is lost', () => {
  history(
    'single+standby',
    'filled',
    [
      'kill b0',
      'expire',
      'send',
      'put back the older consumequeue of a0',
      'delete commitlog of a0',
    ],
    { seed: 103573 },
  )
})

describe('diverged files that return on a reseeded standby do not hide its later messages', () => {
  history(
    'witness+standby',
    'after a disaster',
    ['unmount the log of a1', 'shorten the retention of the master', 'start a1'],
    { seed: 101831 },
  )
})

describe('a first log file is repaired after it was deleted with a checkpoint and the lock file', () => {
  const deletions = ['the first log file', 'apogee.checkpoint', 'lock']
  history('single+standby', 'filled', [
    'stop a0',
    ...deletions.map((what) => `delete ${what} of a0`),
    'start a0',
    'consume',
    'switch to b',
  ])
})

describe("a former master does not hide its divergence by repairing its log with the new master's records", () => {
  const partition = ['send', 'stop a1', 'cut the links of a1', 'send', 'send', 'start a1']
  const mounts = ['mount the log of a0', 'mount the log of a1']
  history('async', 'unmounted', [...partition, 'promote a1', 'kill a1', ...mounts], {
    seed: 1004980,
  })
})

describe('a broker restored from a snapshot taken while its log volume was unmounted needs that volume mounted again', () => {
  history('single', 'unmounted', ['back up', 'mount the log of a0', 'roll a0 back to its snapshot'])
})
