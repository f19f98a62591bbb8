// Histories that sampling has found, most of them with several faults. See scripts.test.ts.
import { equal, match } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { runPlan } from './run.ts'
import { history } from './script.ts'

describe('a master rewinds consumer groups when a slave that it did not know of provides a lost message', () => {
  history('async', 'alone', [
    'restore the backup on a0',
    'flip a bit in the middle message of a0',
    'consume',
  ])
})

describe("an offset table from before a topic's deletion is not mistaken for a manually edited table", () => {
  history(
    'masters+standby',
    'aged',
    ['delete apogee.tables of a0', 'put back the older config/consumerOffset.json of a0'],
    { seed: 23499, keepsMaster: false },
  )
})

describe('consumers are rewound when a leader reuses the offsets of lost messages', () => {
  history(
    'raft',
    'degraded',
    ['send', 'kill a0', 'put back the older commitlog of a0', 'delete commitlog of a2'],
    { seed: 23168, keepsMaster: false },
  )
})

describe("a master's older offset table does not revive the offsets of a recreated topic", () => {
  history(
    'async+standby',
    'aged',
    ['kill site a', 'put back the older config/consumerOffset.json of a0', 'start a1'],
    { seed: 23789 },
  )
})

describe('repaired records that follow a lost record are added to their queue', () => {
  history(
    'raft',
    'aged',
    [
      'check the store of a1',
      'delete apogee.checkpoint of a0',
      'put back the older commitlog of a0',
    ],
    { seed: 24056 },
  )
})

describe('consumers are rewound when returned log files begin with a damaged record', () => {
  history(
    'masters',
    'aged',
    ['flip a bit in the first message of a1', 'unmount the log of a1', 'consume'],
    { seed: 24758, keepsMaster: false },
  )
})

describe('records that a repair copies from a diverged log are served', () => {
  history(
    'async',
    'promoted',
    [
      'roll a1 back to its snapshot',
      'send',
      'put back the older config of a1',
      'put back the older commitlog of a1',
    ],
    { seed: 24964 },
  )
})

describe('a consumer group that skips a damaged message before its range is declared lost is rewound', () => {
  history('async', 'degraded', [
    'delete config of a0',
    'misdirect a write to the middle message of a0',
  ])
})

describe('a slave reuses the queue offset of a record that a repair has replaced', () => {
  history('async', 'promoted', ['delete the middle log file of a0', 'roll a1 back to its snapshot'])
})

describe("consumers are rewound after reading a deleted topic from a slave that missed the topic's recreation", () => {
  history('sync', 'alone', ['recreate the topic', 'send', 'send', 'stop a0', 'start a1'], {
    seed: 28026,
    keepsMaster: false,
  })
  const lagging = [
    'recreate the topic',
    'send',
    'consume',
    'send',
    'send',
    'send',
    'stop a0',
    'start a1',
    'consume',
  ]
  history('sync', 'alone', lagging)
  history('async', 'alone', [...lagging, 'stop a1', 'start a0', 'consume'])
})

describe('a queue that was deleted and recreated inside a repaired range has the new messages', () => {
  history(
    'async',
    'aged',
    ['kill a0', 'put back the older config of a1', 'put back the older commitlog of a1'],
    { seed: 28324, keepsMaster: false },
  )
})

describe('a consumer is rewound when both the master and its slave were restored', () => {
  history(
    'async',
    'aged',
    ['send', 'stop a1', 'restore the backup on a1', 'stop a0', 'roll a0 back to its snapshot'],
    { seed: 28720, keepsMaster: false },
  )
})

describe('a replayed control record does not restore the offsets of a deleted topic', () => {
  history(
    'witness',
    'aged',
    [
      'kill a1',
      'restart a0, and consume while reads of its commitlog hang',
      'put back the older consumequeue of a0',
      'put back the older commitlog of a0',
      'put back the older config/consumerOffset.json of a1',
    ],
    { seed: 29026 },
  )
})

describe('a replica serves a recreated topic whose first message is in a hole', () => {
  history(
    'single+standby',
    'after a disaster',
    ['unmount the log of b0', 'recreate the topic', 'send'],
    { seed: 30025, keepsMaster: false },
  )
})

describe('consumers skip nothing if the offset table predates a topic deletion whose record is lost', () => {
  history(
    'masters',
    'aged',
    ['put back the older commitlog of a1', 'send', 'put back the older config of a1'],
    { seed: 30554 },
  )
})

describe('consume queues that are deleted while the log is unmounted keep their end offsets', () => {
  history(
    'single',
    'aged',
    ['unmount the log of a0', 'delete consumequeue, checkpoint, abort of a0', 'send'],
    { seed: 32268 },
  )
})

describe('an emptied store reports no loss after an interrupted start', () => {
  history(
    'async+standby',
    'alone',
    ['kill the next start of a0 after save 1', 'start a1', 'empty the test cluster'],
    { seed: 31577, keepsMaster: false },
  )
})

describe('accept-loss works while a queue is being rebuilt', () => {
  history(
    'witness',
    'degraded',
    [
      'kill a0',
      "give a0 a copy of its peer's store",
      'put back the older consumequeue of a0',
      'kill a2',
      'flip a bit in the last message of a0',
    ],
    { seed: 31030 },
  )
})

describe("a standby that has lost its tables keeps a recreated topic's messages", () => {
  history('single+standby', 'after a disaster', ['recreate the topic', 'delete config of b0'], {
    seed: 31753,
  })
})

describe('a repair replaces the units of a deleted topic', () => {
  history(
    'async+standby',
    'aged',
    [
      'restart a0',
      'send',
      'kill a0',
      'put back the older commitlog of a0',
      'put back the older config of a0',
    ],
    { seed: 31841, keepsMaster: false },
  )
})

describe("a standby's log is not truncated in the middle of a record", () => {
  history(
    'sync+standby',
    'switched',
    ['roll b0 back to its snapshot', 'promote a1', 'roll a1 back to its snapshot'],
    { seed: 32107 },
  )
})

describe('consumers are rewound to a returned log even after config/ was deleted', () => {
  history('single', 'filled', ['unmount the log of a0', 'consume', 'delete config of a0'], {
    seed: 41064,
    keepsMaster: false,
  })
})

describe('a repair adds no unit of a deleted topic to the end of the new queue', () => {
  history('raft', 'degraded', ['delete commitlog of a1', 'recreate the topic', 'send'], {
    seed: 41840,
  })
})

describe('consumers are rewound after the file that recorded a loss was replaced by an older copy', () => {
  history(
    'single',
    'filled',
    ['consume', 'roll a0 back to its snapshot', 'put back the older config of a0', 'send'],
    { seed: 42600, keepsMaster: false },
  )
})

describe('a replica follows a master that reuses the offset of a damaged message', () => {
  history(
    'single+standby',
    'aged',
    [
      'give a0 an empty volume',
      'stop b0',
      'roll b0 back to its snapshot',
      'flip a bit in the middle message of b0',
    ],
    { seed: 42649, keepsMaster: false },
  )
})

describe('a member repairs the end of a returned log file from the other members instead of padding it', () => {
  history(
    'raft+standby',
    'switched',
    [
      'stop a0',
      'unmount the log of a0',
      'switch to a with loss',
      'recreate the topic',
      'start a0',
      'shorten the retention of the master',
    ],
    { seed: 45765, keepsMaster: false },
  )
})

describe('a leader repairs its log from followers that are waiting for its damaged records', () => {
  history(
    'raft',
    'degraded',
    ['send', 'kill a2', 'delete the middle log file of a2', 'delete commitlog of a0'],
    { seed: 46148, keepsMaster: false },
  )
})

describe('a deletion whose control record is lost reaches the other members', () => {
  history('witness', 'aged', ['stop a0', 'recreate the topic', 'delete commitlog of a1'], {
    seed: 48118,
    keepsMaster: false,
  })
})

test('a crashed master without its log accepts no message until its slave returns', async () => {
  const steps = [
    'kill a0',
    'roll a0 back to its snapshot',
    'unmount the log of a0',
    'start a0',
    'send',
  ]
  const lines: string[] = []
  const plan = { seed: 50286, keepsMaster: false, layout: 'sync', from: 'alone', steps } as const
  const { breach } = await runPlan(plan, (line) => lines.push(line))
  equal(breach, null)
  match(lines.join('\n'), /a0 refuses to start: STORE_REPAIR_PENDING/)
})

describe("consumers skip nothing if the offset table predates a topic deletion on Apache's broker", () => {
  history(
    'masters',
    'filled',
    ['delete the topic on Apache', 'send', 'put back the older config/consumerOffset.json of a0'],
    { seed: 51926, keepsMaster: false },
  )
})

describe("consumers are rewound to the point at which a slave's log diverged", () => {
  history(
    'sync',
    'filled',
    ['cut the links of a1', 'give a0 an empty volume', 'send', 'stop all'],
    { seed: 51954 },
  )
})

describe('files that are still missing after others have returned are reported', () => {
  history(
    'single',
    'filled',
    ['unmount the log of a0', 'stop all', 'mount the log of a0', 'delete the first log file of a0'],
    { seed: 52476, keepsMaster: false },
  )
})

describe('doctor reports a divergence that only the member with a damaged log can see', () => {
  history(
    'raft',
    'filled',
    ['stop a1', 'restore the backup on a1', 'put back the older commitlog of a1'],
    { seed: 58376, keepsMaster: false },
  )
})

describe('doctor has a remedy for a replica whose log ends inside a lost range', () => {
  const unmounts = ['a0', 'a1', 'a2'].map((name) => `unmount the log of ${name}`)
  const later = ['consume', 'stop a2', 'check the store of a1', 'cut the links of a2']
  history('raft', 'filled', ['stop all', ...unmounts, 'restart all', ...later], { seed: 113 })
})

describe('a consumer that skipped messages is rewound even if its offset commit was lost', () => {
  const unmounts = ['a0', 'a1', 'a2'].map((name) => `unmount the log of ${name}`)
  const later = ['consume', 'restart a2', 'kill a2', 'consume', 'check the store of a1', 'start a2']
  history('raft', 'filled', ['stop all', ...unmounts, 'restart all', ...later], {
    seed: 413,
    keepsMaster: false,
  })
})

describe('a rewind reaches a running consumer after the master has restarted again', () => {
  const outage = ['stop all', 'unmount the log of a0', 'unmount the log of a1', 'restart all']
  history('async', 'filled', [...outage, 'consume', 'mount the log of a1', 'consume', 'send'], {
    seed: 1011,
    keepsMaster: false,
  })
})

describe('a rewind is not undone by the offsets of a slave that has missed the rewind', () => {
  const outage = ['stop all', 'unmount the log of a0', 'unmount the log of a1', 'restart all']
  const failover = ['cut the links of a1', 'send', 'kill a0', 'promote a1']
  history('async', 'filled', [...outage, 'consume', ...failover], {
    seed: 1606,
    keepsMaster: false,
  })
  const divergence = ['recreate the topic', 'cut the links of a1', 'send', 'kill a1']
  history('async', 'aged', [...outage, 'consume', ...divergence], {
    seed: 1627,
    keepsMaster: false,
  })
})

describe("an empty master copies its slave's whole log, even if its own log starts at a later offset", () => {
  history('async', 'promoted', ['give a1 an empty volume', 'send', 'delete commitlog of a1'], {
    seed: 61132,
    keepsMaster: false,
  })
})

describe('a replica whose tables may lack a deletion copies the whole log after a divergence', () => {
  history(
    'raft+standby',
    'after a disaster',
    ['recreate the topic', 'put back the older config of b0'],
    { seed: 65289 },
  )
})

describe('a repair of a range in which a topic was recreated drops the queue entries of the deleted topic', () => {
  history(
    'witness+standby',
    'aged',
    [
      'put back the older commitlog of a0',
      'stop b0',
      'put back the older commitlog of b0',
      'put back the older config of b0',
    ],
    { seed: 69851 },
  )
})

describe('a repair of the log does not wait for the rebuild of a queue', () => {
  history(
    'masters+standby',
    'aged',
    ['kill a0', 'put back the older commitlog of b0', 'put back the older consumequeue of b0'],
    { seed: 71667 },
  )
})

describe('a restored primary can be promoted although an earlier site switch left standbyOf set', () => {
  const switches = ['switch to b', 'follow the advice', 'switch to a']
  history('single+standby', 'filled', [
    ...switches,
    'stop all',
    'restore the backup on a0',
    'give b0 an empty volume',
  ])
})

describe('a master with an older log and config serves the repaired messages of a recreated topic', () => {
  history(
    'sync+standby',
    'aged',
    ['stop a0', 'put back the older commitlog of a0', 'put back the older config of a0'],
    { seed: 80455 },
  )
})

describe('a replica serves a recreated topic whose first messages expired before they could be repaired', () => {
  history('async', 'aged', ['expire', 'put back the older commitlog of a1'], {
    seed: 171049024,
    keepsMaster: false,
  })
})

describe('a group that starts while the log is missing receives the messages that return', () => {
  history(
    'single',
    'filled',
    ['give a0 an empty volume', 'send', 'unmount the log of a0', 'consume', 'kill a0'],
    { seed: 80916 },
  )
})

describe('a kill during the first save after Apache has run leaves no checksum mismatch', () => {
  history(
    'sync',
    'aged',
    ['delete the topic on Apache', 'stop a0', 'kill the next start of a0 after save 1'],
    { seed: 77994 },
  )
})

describe('a restored master rewinds consumers for a loss that is recorded in the log it recovers from its slave', () => {
  history(
    'sync+standby',
    'after a disaster',
    ['start site a', 'switch to a', 'restore the backup on a0'],
    { seed: 81547 },
  )
})

describe('a rebuild keeps the new queue of a topic that was recreated in a lost part of the log', () => {
  history(
    'sync',
    'aged',
    [
      'kill a1',
      'put back the older config of a1',
      'put back the older commitlog of a1',
      'shorten the retention of the master',
    ],
    { seed: 81474 },
  )
})

describe('consumers receive the messages of the first log files that a master lost together with its checkpoint', () => {
  const steps = ['stop a0', 'delete the first log file of a0', 'delete apogee.checkpoint of a0']
  history('single+standby', 'filled', [...steps, 'start a0', 'consume', 'switch to b'])
  history('sync', 'filled', [...steps, 'start a0', 'consume', 'promote a1'])
  history('raft', 'filled', [...steps, 'start a0', 'consume', 'stop a0'])
})

describe("doctor's advice restores a master's first log files when the evidence of their loss is gone too", () => {
  const losses = ['the first log file', 'apogee.checkpoint', 'lock']
  const steps = ['stop a0', ...losses.map((what) => `delete ${what} of a0`), 'start a0', 'consume']
  for (const layout of ['single+standby', 'sync', 'raft'] as const) history(layout, 'filled', steps)
})

describe('the logged advice restores a Raft group whose members cannot register', () => {
  history(
    'raft',
    'aged',
    ['kill a0', 'restore the backup on a2', 'restore the backup on a0', 'delete config of a1'],
    { seed: 80036, keepsMaster: false },
  )
})

describe("doctor's advice restarts a broker name of which only empty standbys are left", () => {
  history(
    'sync+standby',
    'switched',
    [
      'kill b0',
      'give a0 an empty volume',
      "give a1 a copy of its peer's store",
      'give b0 an empty volume',
    ],
    { seed: 84031, keepsMaster: false },
  )
})

describe('a master rewinds consumers that have read messages that only its standby knew of', () => {
  history(
    'async+standby',
    'alone',
    ['roll a0 back to its snapshot', 'send', 'consume', 'give a0 an empty volume'],
    { seed: 94325, keepsMaster: false },
  )
})

describe("a Raft member serves a topic again after an accepted loss has undone the topic's deletion", () => {
  history(
    'witness',
    'filled',
    ['stop a0', 'recreate the topic', 'stop a1', 'start a0', 'follow the advice'],
    { seed: 101134 },
  )
})
