import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { hasExpired, type LogFacts, planShortening, type Shortening } from './plan-shortening.ts'

const FACTS: LogFacts = {
  role: 'slave',
  start: 100,
  end: 500,
  lastDeletionAt: -1,
  hasMessages: true,
  ageMs: 0,
  reservedMs: 1000,
}
const BEHIND = { cause: 'behind', expiredBelow: 0, isCopy: true } as const
const EXPIRED = { ...BEHIND, expiredBelow: 500 }
const MEMBER = { role: 'member' } as const

function planText(shortening: Shortening, facts: Partial<LogFacts>): string {
  const plan = planShortening(shortening, { ...FACTS, ...facts })
  return [
    plan.end === null ? 'discard' : `end ${plan.end}`,
    plan.savedFrom !== null && `save ${plan.savedFrom}`,
    plan.isPermanent && 'kept',
    plan.forkAt !== null && `fork ${plan.forkAt}`,
    plan.dropsProgress && 'progress',
    plan.dropsTables && 'tables',
  ]
    .filter((part) => part !== false)
    .join(', ')
}

const CASES: [title: string, shortening: Shortening, facts: Partial<LogFacts>, plan: string][] = [
  ['a resized log', { cause: 'resized', fileSize: 1 }, {}, 'discard'],
  [
    'a diverged slave',
    { cause: 'diverged', at: 300 },
    {},
    'end 300, save 300, kept, fork 300, progress',
  ],
  [
    'a diverged standby',
    { cause: 'diverged', at: 300 },
    { role: 'standby' },
    'end 300, save 300, kept, fork 300, progress',
  ],
  [
    'a divergence before the start',
    { cause: 'diverged', at: 0 },
    {},
    'discard, save 100, kept, fork 100, progress, tables',
  ],
  [
    'a deletion in the removed part',
    { cause: 'diverged', at: 300 },
    { lastDeletionAt: 300 },
    'discard, save 300, kept, fork 300, progress, tables',
  ],
  [
    'a slave that an operator has overruled',
    { cause: 'chosen', at: 300 },
    {},
    'end 300, save 300, kept, fork 300, progress, tables',
  ],
  [
    'a master that an operator has overruled',
    { cause: 'chosen', at: 300 },
    { role: 'master' },
    'end 300, save 300, kept, fork 300',
  ],
  [
    'a member that an operator has overruled',
    { cause: 'chosen', at: 300 },
    MEMBER,
    'discard, save 300, kept',
  ],
  [
    'a member that has applied a deletion in the diverged part',
    { cause: 'diverged', at: 300 },
    { ...MEMBER, lastDeletionAt: 400 },
    'discard, save 300, kept',
  ],
  [
    'a member whose last deletion ends at the divergence',
    { cause: 'diverged', at: 300 },
    { ...MEMBER, lastDeletionAt: 300 },
    'end 300, save 300, kept',
  ],
  ['uncommitted records', { cause: 'uncommitted', at: 100 }, MEMBER, 'end 100, save 100'],
  ['control records', { cause: 'control', at: 300 }, {}, 'end 300, save 300'],
  [
    'control records with a deletion',
    { cause: 'control', at: 300 },
    { lastDeletionAt: 400 },
    'discard, save 300, kept, fork 300, progress, tables',
  ],
  ['a copy that has expired', EXPIRED, {}, 'discard, progress, tables'],
  ['a copy that may not have expired', BEHIND, {}, 'discard, save 100, kept, progress, tables'],
  [
    'a log that the other broker may never have had',
    { ...EXPIRED, isCopy: false },
    {},
    'discard, save 100, kept, progress, tables',
  ],
  [
    'an expired copy with its own end',
    { ...BEHIND, expiredBelow: 300, ownFrom: 300 },
    {},
    'discard, save 300, kept, fork 300, progress, tables',
  ],
  [
    'a log without a common part',
    { ...EXPIRED, ownFrom: 0 },
    {},
    'discard, save 100, kept, fork 100, progress, tables',
  ],
  ['a member that is behind', { ...EXPIRED, ownFrom: 900 }, MEMBER, 'discard'],
]

for (const [title, shortening, facts, plan] of CASES) {
  test(`the plan for ${title}`, () => equal(planText(shortening, facts), plan))
}

test('messages count as expired only if retention has reached them at one of the two brokers', () => {
  equal(hasExpired({ ...FACTS, ageMs: 999 }, 499), false)
  equal(hasExpired(FACTS, 500), true)
  equal(hasExpired({ ...FACTS, ageMs: 1000 }, 0), true)
  equal(hasExpired({ ...FACTS, hasMessages: false }, 0), true)
})
