import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { planStart, type StartFacts, type StartStep } from './plan-start.ts'

const MASTER: StartFacts = {
  isRaft: false,
  isSlave: false,
  isFounder: false,
  isStandby: false,
  hasOwnTail: false,
  endsAtFork: false,
  hasDamagedLog: false,
  hasOlderBreaks: false,
  hasLostOffsets: false,
  logEnd: 500,
  hasUserTables: true,
  wasSlave: false,
  isConverted: false,
  tailRecovery: null,
  endMissing: false,
  isOlder: false,
  lacksQueueBounds: false,
}
const SLAVE = { isSlave: true, wasSlave: true }
const MEMBER = { ...SLAVE, isRaft: true }
const PENDING = { brokerId: 1, isChosen: false }
const CHOSEN = { brokerId: 1, isChosen: true }

const ALWAYS: readonly StartStep[] = [
  'openIdentity',
  'giveUpSlaveOffsets',
  'recoverTopics',
  'recordStart',
  'importTimers',
  'recordReturned',
  'saveTimers',
  'saveState',
]
const ofMaster = (before = '', after = ''): string =>
  `forgetConversion giveUpRaftTables ${before} recoverTail giveUpRepairs ${after} advanceQueues boundOffsets rewindReturned recordRole foundReplicaSet`
const ofSlave = (steps = ''): string => `forgetConversion giveUpRaftTables ${steps} recordRole`
const LOSS = 'markLoss saveLoss'

/** The steps other than ALWAYS. */
const CASES: [title: string, facts: Partial<StartFacts>, steps: string][] = [
  ['a master', {}, ofMaster()],
  ['a master after a power cut', { endMissing: true }, ofMaster(LOSS)],
  ['a master with an older log', { isOlder: true }, ofMaster(LOSS)],
  ['a master with a pending tail recovery', { tailRecovery: PENDING }, ofMaster(LOSS)],
  [
    'a master with damage and rebuilt queues',
    { lacksQueueBounds: true },
    ofMaster('', 'repairQueueBounds'),
  ],
  ['a master with a damaged log', { hasDamagedLog: true }, ofMaster('', 'repairRecreated')],
  ['a master that was in a converted group', { isConverted: true }, ofMaster()],
  ['a promoted slave', { wasSlave: true }, ofMaster(`takeOverTopics ${LOSS}`)],
  [
    'a standby that is promoted to a master',
    { wasSlave: true, isFounder: true },
    ofMaster(`takeOverTopics ${LOSS}`),
  ],
  ['a slave', SLAVE, ofSlave()],
  [
    'a slave with every sign of loss',
    { ...SLAVE, endMissing: true, isOlder: true, lacksQueueBounds: true, tailRecovery: CHOSEN },
    ofSlave(),
  ],
  ['a slave of a site that was a standby', { ...SLAVE, hasOwnTail: true }, ofSlave()],
  ['a slave that has given up its side', { ...SLAVE, endsAtFork: true }, ofSlave('lowerOffsets')],
  ['a standby', { ...SLAVE, isStandby: true }, ofSlave('dropReplicaOffsets')],
  [
    'a former primary',
    { isSlave: true, isStandby: true, hasOwnTail: true },
    ofSlave('dropReplicaOffsets lowerOffsets'),
  ],
  ['a member', MEMBER, 'detectConversion joinGroupOffsets'],
  ['a converted member', { ...MEMBER, isConverted: true }, 'joinGroupOffsets'],
  [
    'a converted member that has lost its log',
    { ...MEMBER, isConverted: true, logEnd: 0 },
    'forgetConversion detectConversion joinGroupOffsets',
  ],
  [
    'an empty member',
    { ...MEMBER, logEnd: 0, hasUserTables: false },
    'forgetConversion joinGroupOffsets',
  ],
  [
    'a standby that founds a group',
    { ...MEMBER, isFounder: true },
    'detectConversion dropReplicaOffsets lowerOffsets takeOverTopics markLoss advanceQueues joinGroupOffsets',
  ],
  [
    'a standby with an older config/ that founds a group',
    { ...MEMBER, isFounder: true, hasLostOffsets: true, hasOlderBreaks: true },
    'detectConversion dropReplicaOffsets lowerOffsets rewindRecreated takeOverTopics markLoss advanceQueues recordLostBreaks joinGroupOffsets',
  ],
  [
    'a member with an older config/',
    { ...MEMBER, hasLostOffsets: true, hasOlderBreaks: true },
    'detectConversion joinGroupOffsets',
  ],
  [
    'a slave with an older logBreaks.json',
    { ...SLAVE, hasOlderBreaks: true },
    ofSlave('recordLostBreaks'),
  ],
]

for (const [title, facts, expected] of CASES) {
  test(`the steps of ${title}`, () => {
    const { steps } = planStart({ ...MASTER, ...facts })
    deepEqual(
      steps.filter((step) => !ALWAYS.includes(step)),
      expected.split(/ +/),
    )
  })
}

test('only a master that adopts the log of a chosen slave starts from the divergence', () => {
  const starts = [
    {},
    { tailRecovery: PENDING },
    { tailRecovery: CHOSEN },
    { ...SLAVE, tailRecovery: CHOSEN },
  ]
  deepEqual(
    starts.map((facts) => planStart({ ...MASTER, ...facts }).divergedAt),
    [null, null, 500, null],
  )
})

function allFacts(): StartFacts[] {
  const choices = { logEnd: [0, 500], tailRecovery: [null, PENDING, CHOSEN] }
  let all = [MASTER]
  for (const key of Object.keys(MASTER)) {
    const values = (Reflect.get(choices, key) as unknown[] | undefined) ?? [false, true]
    all = all.flatMap((facts) => values.map((value) => ({ ...facts, [key]: value })))
  }
  return all
}

/** Each step comes before the others in its row. See plan-start.ts for the reasons. */
const BEFORE: [StartStep, ...StartStep[]][] = [
  ['forgetConversion', 'detectConversion'],
  ['detectConversion', 'openIdentity', 'saveTimers', 'saveState'],
  ['openIdentity', 'recoverTail', 'foundReplicaSet'],
  ['giveUpSlaveOffsets', 'recoverTail'],
  ['giveUpRaftTables', 'recoverTail'],
  ['takeOverTopics', 'recoverTail', 'recoverTopics'],
  ['markLoss', 'saveLoss', 'recordStart'],
  ['saveLoss', 'recoverTail', 'recordRole'],
  ['recoverTail', 'giveUpRepairs', 'repairQueueBounds', 'recordStart', 'foundReplicaSet'],
  ['giveUpRepairs', 'advanceQueues', 'recoverTopics'],
  ['repairQueueBounds', 'advanceQueues'],
  ['giveUpRepairs', 'repairRecreated', 'recoverTopics'],
  ['advanceQueues', 'recoverTopics', 'boundOffsets'],
  ['recoverTail', 'recordLostBreaks'],
  ['recordLostBreaks', 'recordStart'],
  ['recordStart', 'saveState'],
  ['recoverTopics', 'recordRole'],
  ['importTimers', 'rewindReturned'],
  ['recordReturned', 'rewindReturned'],
  ['rewindReturned', 'saveTimers'],
  ['recordRole', 'foundReplicaSet', 'saveState'],
  ['foundReplicaSet', 'saveState'],
]

test('for all facts, no step removes evidence before it has been used', () => {
  for (const facts of allFacts()) {
    const { steps } = planStart(facts)
    const about = JSON.stringify(facts)
    const has = (step: StartStep): boolean => steps.includes(step)
    ok(ALWAYS.every(has), about)
    for (const [first, ...later] of BEFORE)
      for (const step of later.filter(has))
        if (steps.indexOf(first) > steps.indexOf(step))
          ok(false, `${step} precedes ${first}: ${about}`)
    // A master's offsets are never dropped or lowered before it has queried its slaves.
    ok(facts.isSlave || !(has('dropReplicaOffsets') || has('lowerOffsets')), about)
    equal(has('saveLoss'), has('markLoss') && has('recoverTail'), about)
    equal(has('recordRole'), !has('joinGroupOffsets'), about)
  }
})
