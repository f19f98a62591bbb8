import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { NotReady, type SiteProblem } from '@apogee/protocol'
import {
  type Colleague,
  defectsOf,
  notReadyOf,
  type SiteFacts,
  type StandbyFacts,
} from './readiness.ts'

const {
  BEHIND,
  INCOMPLETE,
  NO_QUORUM,
  NOT_PROMOTABLE,
  OLD_MEMBER,
  READ_ONLY,
  REJECTS_SENDS,
  SETTINGS,
} = NotReady
const HEALTHY: StandbyFacts = {
  link: null,
  lagMs: 2000,
  outdated: '',
  isRepairing: false,
  lacksUnconsumed: false,
  settingChanges: [],
  sendObstacle: null,
  isRegistered: true,
}
const ALONE: SiteFacts = {
  place: 'master',
  defects: [],
  isSeeded: true,
  replicaPlaces: ['slave'],
  copiesNeeded: 1,
  colleagues: [],
  oldMembers: [],
}
const MEMBER = { place: 'n0', replicaPlaces: ['n1', 'n2'], copiesNeeded: 2 }

const problems = (...codes: string[]): SiteProblem[] =>
  codes.map((code) => ({ code, message: 'it is so' }))
const codesOf = (list: readonly SiteProblem[]): string[] => list.map(({ code }) => code)
let colleagues = 0
const colleague = (place: string | undefined, ...codes: string[]): Colleague => ({
  address: `host:${colleagues++}`,
  place,
  defects: problems(...codes),
})

const DEFECTS: readonly (readonly [string, Partial<StandbyFacts>, ...string[]])[] = [
  ['a current standby', {}],
  ['a broken link', { link: problems('LINK')[0]!, lagMs: null }, 'LINK'],
  ['an unknown lag', { lagMs: null }, BEHIND],
  ['a lag above 2 s', { lagMs: 2001 }, BEHIND],
  ['outdated tables', { outdated: 'old' }, BEHIND],
  ['a pending repair', { isRepairing: true }, BEHIND],
  ['a deleted backlog', { lacksUnconsumed: true }, INCOMPLETE],
  ['other settings', { settingChanges: ['has a', 'has b'] }, SETTINGS],
  ['no write permission', { sendObstacle: { kind: 'setting', reason: '' } }, READ_ONLY],
  ['a full disk', { sendObstacle: { kind: 'disk', reason: '' } }, REJECTS_SENDS],
  ['no NameServer', { isRegistered: false }, REJECTS_SENDS],
]

for (const [name, facts, ...codes] of DEFECTS)
  test(`the defects of ${name} are [${codes.join()}]`, () => {
    const defects = defectsOf({ ...HEALTHY, ...facts })
    deepEqual(codesOf(defects), codes)
    deepEqual(
      defects.filter(({ message }) => message === ''),
      [],
    )
  })

const SITES: readonly (readonly [string, Partial<SiteFacts>, ...string[]])[] = [
  ['a lone standby', {}],
  ['a standby without saved tables', { isSeeded: false }, BEHIND],
  ['a new standby without a link', { isSeeded: false, defects: problems('LINK') }, 'LINK'],
  ['old members', { oldMembers: ['a:1'] }, OLD_MEMBER],
  ['one member of three', MEMBER, NO_QUORUM],
  ['two members of three', { ...MEMBER, colleagues: [colleague('n1')] }],
  ['a second member that runs 0.9.0', { ...MEMBER, colleagues: [{ address: 'old:1' }] }],
  [
    'a second standby outside the group',
    { ...MEMBER, colleagues: [colleague('master')] },
    NO_QUORUM,
  ],
  [
    'two brokers with one ID',
    { ...MEMBER, copiesNeeded: 3, colleagues: [colleague('n1'), colleague('n1')] },
    NO_QUORUM,
  ],
  [
    'a second member with a full disk',
    { ...MEMBER, colleagues: [colleague('n1', REJECTS_SENDS)] },
    NO_QUORUM,
  ],
  ['a second member that is behind', { ...MEMBER, colleagues: [colleague('n1', BEHIND)] }, BEHIND],
  [
    'a third member with a full disk',
    { ...MEMBER, colleagues: [colleague('n1'), colleague('n2', REJECTS_SENDS, BEHIND)] },
  ],
  [
    'members with other settings',
    { ...MEMBER, colleagues: [colleague('n1', SETTINGS), colleague('n2', SETTINGS, INCOMPLETE)] },
    SETTINGS,
    INCOMPLETE,
  ],
  [
    'a group without a link',
    { ...MEMBER, defects: problems('LINK'), colleagues: [colleague('n1', 'LINK')] },
    'LINK',
  ],
  ['a synchronous master without a slave', { copiesNeeded: 2 }, NO_QUORUM],
  [
    'a synchronous master with two read-only slaves',
    { copiesNeeded: 3, colleagues: [colleague('slave', READ_ONLY), colleague('slave', READ_ONLY)] },
  ],
  [
    'a slave without its master',
    { place: 'slave', colleagues: [colleague('slave')] },
    NOT_PROMOTABLE,
  ],
  [
    'a slave with a defect of its own',
    {
      place: 'slave',
      defects: problems(INCOMPLETE),
      colleagues: [{ ...colleague('master'), notReady: [] }],
    },
    INCOMPLETE,
  ],
  [
    'a slave of an unready master',
    { place: 'slave', colleagues: [{ ...colleague('master'), notReady: problems(INCOMPLETE) }] },
    BEHIND,
  ],
]

for (const [name, facts, ...codes] of SITES)
  test(`the reasons of ${name} are [${codes.join()}]`, () => {
    const reasons = notReadyOf({ ...ALONE, ...facts })
    deepEqual(codesOf(reasons), codes)
    deepEqual(
      reasons.filter(({ message }) => message === ''),
      [],
    )
  })

test('the reasons are truncated to fit into a note, and the truncation is marked', () => {
  const [defect] = defectsOf({ ...HEALTHY, settingChanges: ['x'.repeat(5000)] })
  match(defect!.message, /^it x{597}…$/)
  equal(notReadyOf({ ...ALONE, defects: problems(...'abcdefghijk'.split('')) }).length, 8)
})

test('a slave that is behind does not also report that its master is not ready', () => {
  const master = { ...colleague('master'), notReady: problems(SETTINGS) }
  const facts = {
    ...ALONE,
    place: 'slave',
    defects: problems(BEHIND, READ_ONLY),
    colleagues: [colleague('slave'), master],
  }
  deepEqual(notReadyOf(facts), problems(BEHIND, READ_ONLY))
})

test('a slave with another defect also reports that its master is not ready', () => {
  const master = { ...colleague('master'), notReady: problems(SETTINGS) }
  const facts = { ...ALONE, place: 'slave', defects: problems(READ_ONLY), colleagues: [master] }
  deepEqual(codesOf(notReadyOf(facts)), [READ_ONLY, BEHIND])
})
