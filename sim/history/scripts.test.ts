// Histories that have lost or skipped messages. The explorer prints a failure in this form.
import { describe } from 'node:test'
import { history } from './script.ts'

describe('a replica keeps the messages that its master has lost', () => {
  history('single+standby', 'filled', ['delete commitlog of a0', 'send'])
  history('single+standby', 'filled', ['give a0 an empty volume'])
  history('single+standby', 'filled', ['delete the middle log file of a0'])
  history('single+standby', 'filled', [
    'give a0 an empty volume',
    'delete the first log file of b0',
  ])
  history('single+standby', 'aged', ['give a0 an empty volume', 'send'], { keepsMaster: false })
  history('async', 'alone', ['delete commitlog of a0', 'send'])
  history('async', 'alone', ['restore the backup on a0', 'send'], { keepsMaster: false })
})

describe('damage hides no valid record', () => {
  history('async', 'degraded', ['delete config of a0', 'flip a bit in the last message of a1'])
  history('single', 'aged', ['put back the older commitlog of a0', 'delete config of a0'])
  history('raft', 'filled', [
    'stop all',
    ...['a0', 'a1', 'a2'].map((one) => `delete commitlog of ${one}`),
  ])
  history('single', 'filled', [
    'flip a bit in the first message of a0',
    'delete consumequeue, checkpoint, abort of a0',
  ])
  history('async', 'promoted', ['flip a bit in the middle message of a1', 'wait for 11 minutes'])
  history('async', 'degraded', [
    'flip a bit in the first message of a0',
    'delete apogee.queues of a0',
  ])
  history('async', 'degraded', ['flip a bit in the last message of a0', 'delete checkpoint of a0'])
  history('async', 'promoted', ['roll a1 back to its snapshot', 'delete commitlog of a1'])
  history('async+standby', 'aged', ['empty the test cluster', 'delete checkpoint of a0'], {
    seed: 6017,
    keepsMaster: false,
  })
})

describe('a switch back after a disaster skips nothing', () => {
  history('single+standby', 'after a disaster', ['start a0', 'switch to a'])
  history('raft+standby', 'after a disaster', ['start site a', 'switch to a'])
  history('raft+standby', 'after a disaster', ['start a0', 'switch to a'])
  history('raft+standby', 'after a disaster', ['start a0', 'start a1', 'switch to a'])
})

describe('committed offsets and topic deletions are preserved', () => {
  history('single', 'filled', ['unmount the log of a0', 'consume', 'check the store of a0'])
  history('async', 'degraded', ['consume', 'stop a0', 'zero config/consumerOffset.json of a0'])
  history('single', 'filled', ['delete the topic on Apache'])
  for (const save of [1, 3])
    history('single', 'filled', [
      `kill the next start of a0 after save ${save}`,
      'delete the topic on Apache',
    ])
  history('single', 'aged', ['delete lock of a0'])
  history('raft', 'aged', ['put back the older config of a0'])
  history('async', 'alone', ['give a0 an empty volume', 'send'])
  history('async', 'aged', [
    'put back the older consumequeue of a0',
    'put back the older commitlog of a0',
  ])
  history('single+standby', 'filled', ['give a0 an empty volume', 'send'], { keepsMaster: false })
  history('async', 'aged', ['kill a0', 'consume'])
  history('single', 'aged', ['unmount the log of a0', 'consume'], { seed: 13212 })
  history('async', 'alone', ['recreate the topic', 'send', 'promote a1'])
  history('async+standby', 'after a disaster', [
    'flip a bit in the middle message of b0',
    'put back the older commitlog of a1',
    'start a1',
  ])
  history(
    'witness',
    'degraded',
    [
      'send',
      'cut the links of a0',
      'put back the older commitlog of a1',
      "give a0 a copy of its peer's store",
    ],
    { seed: 12154 },
  )
  history('async', 'filled', [
    'kill a0',
    'restore the backup on a1',
    'roll a0 back to its snapshot',
  ])
})

describe('no damage is reported for an intact or emptied store', () => {
  history('async', 'filled', ['run on Apache', 'run on Apache'])
  history('single', 'filled', ['empty the test cluster'])
  history('single+standby', 'filled', ['empty the test cluster', 'restart all'])
  history('single', 'aged', ['delete the topic on Apache', 'run on Apache'])
})

describe('a standby is ready only if it can take over', () => {
  history('single+standby', 'filled', ['shorten the retention of b0 for a while', 'switch to b'])
  history('single+standby', 'filled', [
    'start a copy of a0 as another cluster',
    'kill site a',
    'switch to b with loss',
  ])
  history('single+standby', 'filled', [
    'point b0 at another cluster, and correct that',
    'switch to b',
  ])
  history('masters+standby', 'filled', ['fill the disk of b1', 'switch to b'])
  history('masters+standby', 'filled', ['switch to b, and kill a standby when the writes stop'])
  history('raft+standby', 'switched', ['stop a1', 'stop a2', 'switch to a'])
  history('sync+standby', 'switched', ['shorten the retention of a1 for a while'])
  history('sync+standby', 'switched', ['shorten the retention of a1 for a while', 'switch to a'])
  history('sync+standby', 'switched', ['delete config of b0'])
  history('raft+standby', 'switched', ['give a0 an empty volume', 'switch to a'])
  history('witness+standby', 'switched', ['give a0 an empty volume', 'switch to a'])
  history('raft+standby', 'switched', ['stop a1', 'switch to a'])
  history('single+standby', 'after a disaster', ['start a0', 'undo at a'])
})

describe('the old site rejoins after a disaster', () => {
  history('raft+standby', 'after a disaster', ['restore the backup on a0'])
  history('async+standby', 'after a disaster', [
    'start a1',
    'give a0 an empty volume',
    'give b0 an empty volume',
  ])
  history('async+standby', 'after a disaster', ['delete config of a1'])
  history('raft+standby', 'after a disaster', ['send', 'delete the last log file of b0'])
  history('witness+standby', 'after a disaster', ["give a0 a copy of its peer's store"])
  history('sync+standby', 'after a disaster', ['recreate the topic', 'delete commitlog of b0'])
})

describe('offsets are bounded after the queues of a deleted topic were removed', () => {
  history('single', 'aged', ['kill a0', 'put back the older commitlog of a0'])
})

describe('hanging reads skip no message, and are not mistaken for damage', () => {
  history('single', 'filled', ['restart a0, and consume while reads of its consumequeue hang'])
  history('async', 'filled', ['restart a0, and consume while reads of its commitlog hang'])
})

describe('a master that is kept after a divergence rewinds the consumers of the other side', () => {
  history(
    'async',
    'filled',
    ['empty the test cluster', 'consume', 'roll a0 back to its snapshot'],
    { seed: 14800 },
  )
})

describe('a follower gets past a range that its leader has lost', () => {
  history(
    'witness',
    'degraded',
    ['kill a0', 'start a0', 'consume', 'put back the older commitlog of a0'],
    { seed: 14974 },
  )
  history(
    'witness+standby',
    'degraded',
    ['delete the first log file of a0', 'send', 'delete the last log file of a0'],
    { seed: 15407, keepsMaster: false },
  )
})

describe("doctor's advice restores the messages that a promoted standby had deleted early", () => {
  history(
    'witness+standby',
    'switched',
    ['shorten the retention of a0 for a while', 'give b0 an empty volume'],
    { seed: 15263 },
  )
})

describe('a former primary repairs its log only up to the switch', () => {
  history(
    'witness+standby',
    'after a disaster',
    [
      'delete the middle log file of a0',
      'start a0',
      'delete commitlog of b0',
      'switch to a with loss',
    ],
    { seed: 11 },
  )
})

describe('the .bak file does not restore offsets from before a truncation', () => {
  history(
    'single+standby',
    'after a disaster',
    [
      'start a0',
      'stop all',
      'zero config/consumerOffset.json of a0',
      'roll b0 back to its snapshot',
    ],
    { seed: 16009, keepsMaster: false },
  )
})

describe('the only member of a Raft group keeps leading while it repairs its log', () => {
  history(
    'raft+standby',
    'after a disaster',
    [
      'restart all',
      'flip a bit in the last message of b0',
      'misdirect a write to the middle message of b0',
      'kill b0',
    ],
    { seed: 16245 },
  )
})

describe('standby resend reports the records that a former primary lost after the switch', () => {
  history(
    'witness+standby',
    'after a disaster',
    ['delete the middle log file of a0', 'delete the middle log file of a1'],
    { seed: 16619, keepsMaster: false },
  )
})

describe('a primary without its site.json tells its slave about the latest switch', () => {
  history(
    'async+standby',
    'alone',
    ['switch to b', 'switch to a with loss', 'delete config of a0'],
    { seed: 17729 },
  )
})

describe('a master starts while the reads of its system queues hang', () => {
  history(
    'async',
    'degraded',
    [
      'restart a0, and consume while reads of its consumequeue hang',
      'consume',
      'cut the links of a1',
      'zero config/topics.json of a0',
    ],
    { seed: 17788, keepsMaster: false },
  )
})

describe('a group is rewound when an intact copy replaces a damaged log file', () => {
  history(
    'single',
    'filled',
    [
      'misdirect a write to the middle message of a0',
      'consume',
      'put back the older commitlog of a0',
    ],
    { seed: 18204 },
  )
})

describe('a restored backup beside an older member is reported as a divergence', () => {
  history(
    'raft',
    'degraded',
    ['restore the backup on a2', 'roll a0 back to its snapshot', 'restore the backup on a1'],
    { seed: 18284 },
  )
})

describe('a member that still has records whose loss was accepted is replaced', () => {
  history(
    'witness',
    'degraded',
    [
      'roll a2 back to its snapshot',
      'unmount the log of a1',
      'unmount the log of a0',
      'mount the log of a1',
    ],
    { seed: 18814, keepsMaster: false },
  )
})

describe('a standby keeps its copy of a record that is damaged twice at the primary', () => {
  history(
    'single+standby',
    'filled',
    ['flip a bit in the last message of a0', 'flip a bit in the last message of a0'],
    { seed: 19129, keepsMaster: false },
  )
})

describe('resend delivers messages that are newer than the deletion of their topic', () => {
  history('sync', 'alone', ['recreate the topic', 'promote a1', 'send'], {
    seed: 18930,
    keepsMaster: false,
  })
})

describe('a recreated topic rewinds its consumers after the loss of the first log file', () => {
  history(
    'witness',
    'aged',
    ['stop a1', 'delete commitlog of a1', 'delete the first log file of a0'],
    { seed: 19090, keepsMaster: false },
  )
})

describe('a former primary waits for the log files with its unreplicated messages', () => {
  history('raft+standby', 'after a disaster', ['send', 'unmount the log of a0', 'start site a'], {
    seed: 19173,
    keepsMaster: false,
  })
})

describe('a kill after a truncation is not reported as damage', () => {
  history('masters+standby', 'after a disaster', ['restart all', 'kill site a'], { seed: 21015 })
})

describe('a consumer that returns after a restart of a rolled-back broker is rewound', () => {
  history('single', 'filled', ['consume', 'roll a0 back to its snapshot', 'send', 'restart a0'])
})

describe('a consumer of a replaced store is rewound in every queue after a restart', () => {
  history(
    'masters+standby',
    'filled',
    [
      'restart a0, and consume while reads of its consumequeue are slow',
      'give a0 an empty volume',
      'send',
      'restart a0, and consume while reads of its commitlog are slow',
    ],
    { seed: 22011 },
  )
})
