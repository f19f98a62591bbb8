import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import type { ApogeeCheckpointValues } from '../checkpoint/apogee-checkpoint.ts'
import {
  damagedFiles,
  forgetsCheckpoint,
  type OpenPlan,
  type OpenRole,
  type OpenStep,
  planOpen,
  type StoreFacts,
} from './plan-open.ts'

const ROLES: readonly OpenRole[] = ['alone', 'unknown', 'replicated', 'member']
const nameOf = (start: number): string => String(start).padStart(20, '0')
const full = (...starts: number[]): StoreFacts['files'] =>
  starts.map((start) => ({ start, size: 100 }))
const short = (start: number, size: number): StoreFacts['files'] => [
  { start, size, lastRecord: start + Math.max(0, size - 5) },
]

/** Versions up to 0.7.0 do not record the files. */
const OLD: ApogeeCheckpointValues = {
  dispatchedThrough: 340,
  flushedThrough: 350,
  indexedThrough: 330,
  logEnd: 350,
  missing: [],
}
const OWN = { ...OLD, files: { start: 0, size: 100 } }
const INTACT: StoreFacts = {
  root: '/store',
  folder: '/log',
  fileSize: 100,
  files: full(0, 100, 200, 300),
  own: OWN,
  formerStart: null,
  isRestoring: false,
  crashed: false,
  isCopy: false,
  isLossAccepted: false,
  hasApacheRun: false,
  hasQueuesBeyondLog: false,
  isRestored: false,
}
const CRASHED = { crashed: true, own: { ...OWN, logEnd: null } }
const NO_LOG = { files: [], hasQueuesBeyondLog: true }
const NO_END = { files: full(0, 100, 200), hasQueuesBeyondLog: true }
const withLast = (size: number): StoreFacts['files'] => [...full(0, 100, 200), ...short(300, size)]

function stepText(step: OpenStep): string {
  if (step.kind === 'forget_checkpoint') return 'forget'
  if (step.kind === 'report_absent') return `absent ${step.absent.from}-${step.absent.to}`
  if (step.kind === 'report_damage')
    return step.damaged.map(({ flaw, from, to }) => `${flaw} ${from}-${to}`).join(' ')
  if (step.kind === 'save_checkpoint') return `save ${step.values.flushedThrough}`
  return `${step.kind.replace('_file', '')} ${step.start}`
}

function textOf(plan: OpenPlan): string {
  return plan.refusal === null ? plan.steps.map(stepText).join(', ') : plan.refusal.code
}

const GAP = 'STORE_CORRUPT'
const SIZE = 'STORE_CONFIG_MISMATCH'
const MISSING = 'STORE_LOG_MISSING'
const CONTINUE = 'absent 0-400, begin 400, save 400'
const RECREATE_ALL =
  'missing 0-100 missing 100-200 missing 200-300 missing 300-350, save 350, recreate 0, recreate 100, recreate 200, recreate 300'
const RECREATE_LAST = 'missing 300-350, save 350, recreate 300'

/** The plans for `alone`, `unknown`, `replicated` and `member`. The last one given also applies to the later roles. */
const CASES: [title: string, facts: Partial<StoreFacts>, ...plans: string[]][] = [
  ['an intact store', {}, ''],
  ['an intact store after a crash', CRASHED, ''],
  ['a new store', { files: [], own: null }, ''],
  ['a store of Apache', { own: null }, ''],
  ['an unfinished restore', { ...NO_LOG, isRestoring: true }, 'STORE_RESTORE_INCOMPLETE'],
  ['a copy without its last file', { ...CRASHED, ...NO_END, isCopy: true, isRestored: true }, ''],
  ['a copy with a gap', { ...CRASHED, isCopy: true, files: full(0, 200, 300) }, GAP],
  [
    'a restored store',
    { ...NO_END, isRestored: true },
    'forget',
    'forget',
    'forget',
    RECREATE_LAST,
  ],
  [
    'a restored store after a crash',
    { ...CRASHED, ...NO_END, isRestored: true },
    'forget',
    'forget',
    'forget',
    RECREATE_LAST,
  ],
  [
    'a restored store with a gap',
    { files: full(0, 200, 300), isRestored: true },
    GAP,
    GAP,
    'forget, missing 100-200, recreate 100',
    'missing 100-200, save 350, recreate 100',
  ],

  ['no log', NO_LOG, CONTINUE, RECREATE_ALL],
  ['no log and no queues', { files: [] }, CONTINUE, RECREATE_ALL],
  ['no log after a crash', { ...CRASHED, ...NO_LOG }, MISSING, RECREATE_ALL],
  [
    'no log after a crash, with an emptied abort',
    { ...CRASHED, ...NO_LOG, isLossAccepted: true },
    CONTINUE,
    RECREATE_ALL,
  ],
  ['no log and no queues after a crash', { ...CRASHED, files: [] }, CONTINUE, RECREATE_ALL],
  [
    'no log after retention',
    { ...NO_LOG, own: { ...OWN, files: { start: 300, size: 100 } } },
    'absent 300-400, begin 400, save 400',
    RECREATE_LAST,
  ],
  ['no log after Apache has run', { ...NO_LOG, hasApacheRun: true }, CONTINUE, ''],
  ['no log of an earlier version', { ...NO_LOG, own: OLD }, CONTINUE, ''],
  [
    'no log of an earlier version after a crash',
    { ...NO_LOG, crashed: true, own: OLD },
    MISSING,
    '',
  ],
  ['no log and no queues of an earlier version', { files: [], own: OLD }, ''],
  ['no log and another file size', { ...NO_LOG, fileSize: 50 }, ''],
  ['a log that never had a record', { files: [], own: { ...OWN, flushedThrough: 0 } }, ''],
  [
    'no file of an empty log after a crash',
    {
      ...NO_LOG,
      crashed: true,
      own: { ...OWN, flushedThrough: 400, files: { start: 400, size: 100 } },
    },
    'begin 400, save 400',
    '',
  ],
  [
    'an empty log that has moved its start',
    { files: full(100), own: { ...OWN, flushedThrough: 400, files: { start: 400, size: 100 } } },
    '',
  ],

  ['no last file', NO_END, RECREATE_LAST],
  ['no last file of an earlier version', { ...NO_END, own: OLD }, RECREATE_LAST],
  ['no last file after a crash', { ...CRASHED, ...NO_END }, MISSING, RECREATE_LAST],
  ['no last file and no queues after a crash', { ...CRASHED, files: NO_END.files }, RECREATE_LAST],
  [
    'no first and last file after a crash',
    { ...CRASHED, ...NO_END, files: full(100, 200) },
    MISSING,
    'missing 0-100 missing 300-350, save 350, recreate 0, recreate 300',
  ],
  [
    'no last file after a crash, and another file size',
    { ...CRASHED, ...NO_END, fileSize: 50 },
    SIZE,
  ],
  [
    'no first files',
    { files: full(200, 300) },
    'missing 0-100 missing 100-200, save 350, recreate 100, recreate 0',
  ],
  [
    'no first files and no checkpoint',
    { files: full(200, 300), own: null, formerStart: 0 },
    'missing 0-100 missing 100-200, recreate 100, recreate 0',
  ],
  ['no checkpoint after retention', { files: full(200, 300), own: null, formerStart: 200 }, ''],
  ['no first files after Apache has run', { files: full(200, 300), hasApacheRun: true }, ''],
  ['no first files of an earlier version', { files: full(200, 300), own: OLD }, ''],
  [
    'files that have returned before the start',
    { own: { ...OWN, files: { start: 200, size: 100 } } },
    '',
  ],
  ['a gap', { files: full(0, 200, 300) }, GAP, GAP, 'missing 100-200, save 350, recreate 100'],
  [
    'a gap and no first file',
    { files: full(100, 300) },
    GAP,
    GAP,
    'missing 0-100 missing 200-300, save 350, recreate 0, recreate 200',
  ],
  [
    'a gap beyond the checkpoint',
    { files: full(0, 100, 200, 300, 500) },
    GAP,
    GAP,
    'missing 400-500, save 500, recreate 400',
  ],
  ['a stray file name', { files: full(0, 100, 200, 300, 10_000_600) }, GAP],
  ['a name that does not fit the size', { files: full(50), own: null }, GAP],
  ['a name that does not fit the size, and a gap', { files: full(0, 250) }, GAP],

  [
    'a truncated middle file',
    { ...CRASHED, files: [...full(0), ...short(100, 40), ...full(200, 300)] },
    SIZE,
    SIZE,
    'truncated 135-200, save 350, extend 100',
  ],
  [
    'a truncated first file',
    { files: [...short(0, 40), ...full(100, 200, 300)] },
    SIZE,
    SIZE,
    'truncated 35-100, save 350, extend 0',
  ],
  [
    'a truncated last file',
    { files: withLast(40) },
    SIZE,
    SIZE,
    'truncated 335-350, save 350, extend 300',
  ],
  [
    'a truncated last file after a crash',
    { ...CRASHED, files: withLast(40) },
    'truncated 335-350, save 350, extend 300',
  ],
  ['an emptied last file', { files: withLast(0) }, 'truncated 300-350, save 350, extend 300'],
  [
    'a short last file with all records',
    { files: withLast(50) },
    SIZE,
    SIZE,
    'truncated 350-350, save 350, extend 300',
  ],
  ['a short last file with all records after a crash', { ...CRASHED, files: withLast(50) }, ''],
  [
    'a short last file without a checkpoint',
    { own: null, files: withLast(40) },
    SIZE,
    SIZE,
    'truncated 340-340, extend 300',
  ],
  ['an empty last file without a checkpoint', { own: null, files: withLast(0) }, ''],
  [
    'a file that is too long',
    { ...CRASHED, files: [...full(100, 200), { start: 300, size: 101 }] },
    SIZE,
  ],
  ['a larger configured size', { fileSize: 400, files: full(0) }, SIZE],
  [
    'a larger configured size without a checkpoint',
    { fileSize: 400, files: full(0), own: null },
    SIZE,
  ],
]

for (const [title, facts, ...plans] of CASES) {
  test(`the plan for ${title}`, () => {
    deepEqual(
      ROLES.map((role) => textOf(planOpen({ ...INTACT, ...facts }, role))),
      ROLES.map((_, i) => plans[i] ?? plans.at(-1)),
    )
  })
}

test('a log continues after its absent files with a checkpoint that has no old range', () => {
  const own = { ...OWN, missing: [[10, 20] as const] }
  const ends = { dispatchedThrough: 400, flushedThrough: 400, files: { start: 400, size: 100 } }
  deepEqual(planOpen({ ...INTACT, ...NO_LOG, own }, 'alone'), {
    refusal: null,
    steps: [
      { kind: 'report_absent', absent: { file: `/log/${nameOf(0)}`, from: 0, to: 400 } },
      { kind: 'begin_file', start: 400 },
      { kind: 'save_checkpoint', values: { ...OWN, ...ends } },
    ],
  })
})

test('the checkpoint keeps its missing ranges, and adds the ranges that have lost records', () => {
  const own = { ...OWN, missing: [[10, 20] as const] }
  const files = [...full(0, 200), ...short(300, 50)]
  const damaged = [
    { flaw: 'missing', file: `/log/${nameOf(100)}`, start: 100, from: 100, to: 200 },
    { flaw: 'truncated', file: `/log/${nameOf(300)}`, start: 300, from: 350, to: 350 },
  ]
  deepEqual(planOpen({ ...INTACT, files, own }, 'replicated'), {
    refusal: null,
    steps: [
      { kind: 'report_damage', damaged },
      { kind: 'save_checkpoint', values: { ...OWN, missing: [...own.missing, [100, 200]] } },
      { kind: 'recreate_file', start: 100 },
      { kind: 'extend_file', start: 300 },
    ],
  })
})

test('the longest gap that counts as lost files is recreated', () => {
  const facts = { ...INTACT, files: full(0, 100, 200, 300, 10_000_500) }
  equal(planOpen(facts, 'replicated').refusal, null)
})

test('a copy keeps its checkpoint, against which recovery checks it', () => {
  equal(forgetsCheckpoint({ ...INTACT, isRestored: true, isCopy: true }, 'alone'), false)
})

const MESSAGES: [facts: Partial<StoreFacts>, ...parts: string[]][] = [
  [{ isRestoring: true }, 'into /store has not finished'],
  [{ ...CRASHED, ...NO_LOG }, '/log lacks all its files', 'empty the file /store/abort'],
  [{ ...CRASHED, ...NO_END }, `/log lacks the files after ${nameOf(200)}`],
  [{ files: full(100, 300) }, `${nameOf(300)} does not follow 100`, `from /log/${nameOf(200)} on`],
  [{ files: withLast(40) }, `${nameOf(300)} has 40 bytes, but mappedFileSizeCommitLog is 100`],
]

test('each refusal names the files', () => {
  for (const [facts, ...parts] of MESSAGES) {
    const { message } = planOpen({ ...INTACT, ...facts }, 'alone').refusal!
    for (const part of parts) equal(message.includes(part), true, message)
  }
})

test('after a crash, the end of the log counts as missing only if there is a checkpoint and the last files are gone', () => {
  const facts = { ...INTACT, ...CRASHED, hasQueuesBeyondLog: true }
  equal(textOf(planOpen({ ...facts, own: null, files: [] }, 'alone')), '')
  equal(textOf(planOpen({ ...facts, files: full(0, 200, 300) }, 'alone')), GAP)
  equal(textOf(planOpen({ ...facts, files: withLast(20) }, 'alone')) === MISSING, false)
})

test('no file counts as damaged if any file does not match the configured size', () => {
  deepEqual(damagedFiles({ ...INTACT, files: full(0, 250) }), [])
  deepEqual(damagedFiles({ ...INTACT, files: [...full(0), { start: 200, size: 101 }] }), [])
})

test('missing files are found at any offset, up to the synced end and a limit', () => {
  const startsFor = (first: number, flushedThrough: number): number[] => {
    const own = { ...OWN, flushedThrough, files: { start: first, size: 100 } }
    return damagedFiles({ ...INTACT, own, files: full(first) }).map(({ start }) => start)
  }
  deepEqual(startsFor(1e9, 1e9 + 200), [1e9 + 100])
  deepEqual(startsFor(0, 1e9), [])
})

test('a crashed store whose only copy is at another site does not start without its log', () => {
  equal(textOf(planOpen({ ...INTACT, ...CRASHED, ...NO_LOG }, 'remote')), MISSING)
})
