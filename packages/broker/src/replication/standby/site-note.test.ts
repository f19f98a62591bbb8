import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { changeFor, decodeNote, encodeNote, isStranger, type SiteNote } from './site-note.ts'
import { NO_SITE, type SiteState } from './site-state.ts'
import { noteOf } from './testing/site-scene.ts'

const FIRST = { epoch: 3, previousEpoch: 0, forkAt: 100 }
const AWAY = { epoch: 9, previousEpoch: 3, forkAt: 500 }
const SWITCH = { ...AWAY, before: FIRST }
const SWITCH_BACK = { epoch: 12, previousEpoch: 9, forkAt: 700, before: AWAY }

function change(
  own: Partial<SiteState>,
  note: Partial<SiteNote>,
  isSameSite: boolean,
): Partial<SiteState> | null {
  return changeFor({ ...NO_SITE, epoch: 3, ...own }, noteOf(note), isSameSite)
}

test('a note is malformed if a field is missing or has the wrong type', () => {
  const note = noteOf({ otherSites: ['a:9876'], role: 'standby' })
  deepEqual(decodeNote(encodeNote(note)), note)
  for (const key of Object.keys(note))
    equal(decodeNote(encodeNote({ ...note, [key]: undefined })), null, key)
  for (const wrong of [
    { role: 'master' },
    { epoch: 1.5 },
    { site: 1 },
    { before: { epoch: 1 } },
    { otherSites: 'a' },
    { otherSites: ['a', 1] },
  ])
    equal(decodeNote(encodeNote({ ...note, ...wrong } as SiteNote)), null)
  for (const text of ['', '{', 'null', '5']) equal(decodeNote(Buffer.from(text)), null)
})

test('a note is limited to 16 KiB', () => {
  const text = encodeNote(noteOf()).toString()
  deepEqual(decodeNote(Buffer.from(text.padEnd(16_384))), noteOf())
  equal(decodeNote(Buffer.from(text.padEnd(16_385))), null)
})

test("a note from another site's standby only adds that site to a primary's known sites", () => {
  const note = { ...SWITCH, role: 'standby' } as const
  deepEqual(change({ otherSites: ['c:9876'] }, note, false), { otherSites: ['b:9876', 'c:9876'] })
  equal(change({ otherSites: ['b:9876'] }, note, false), null)
  equal(change({}, { ...note, site: '' }, false), null)
  equal(change({ role: 'standby' }, note, false), null)
})

test('a note without a later epoch changes nothing', () => {
  for (const isSameSite of [true, false])
    for (const epoch of [2, 3]) equal(change({}, { epoch }, isSameSite), null)
})

test('a later primary at another site makes a primary its standby', () => {
  const demoted = { ...SWITCH, role: 'standby', otherSites: ['b:9876'], isSeeded: true }
  deepEqual(change({}, SWITCH, false), { ...demoted, ownFrom: 500 })
  // After a missed switch, the common part is unknown.
  deepEqual(change({ epoch: 2 }, SWITCH, false), { ...demoted, ownFrom: 0 })
  deepEqual(change({ standbyOf: 'b-public:9876' }, SWITCH, false)!.otherSites, [
    'b-public:9876',
    'b:9876',
  ])
})

test('a standby stays a standby when another site has switched', () => {
  const own = { role: 'standby', otherSites: ['a:9876'] } as const
  deepEqual(change(own, SWITCH, false), { ...SWITCH, ...own })
})

test('a broker takes the role of a broker of its own site that knows a later switch', () => {
  const promoted = {
    ...SWITCH,
    role: 'primary',
    otherSites: [],
    dropsRaftState: false,
    promotion: 'replica',
    ownFrom: -1,
  }
  deepEqual(change({ role: 'standby' }, SWITCH, true), promoted)
  const note = { ...SWITCH, role: 'standby', otherSites: ['c:9876'] } as const
  deepEqual(change({}, note, true), { ...note, isSeeded: true, ownFrom: 500 })
})

test('a primary that has missed a switch and the switch back is demoted as of the first switch', () => {
  const own = { otherSites: ['a:9876'], standbyOf: 'a:9876' }
  const demoted = { ...AWAY, role: 'standby', isSeeded: true, ownFrom: 500 }
  const ofOwnSite = { ...SWITCH_BACK, otherSites: ['c:9876'] }
  deepEqual(change(own, ofOwnSite, true), { ...demoted, otherSites: ['a:9876', 'c:9876'] })
  const ofStandby = { ...SWITCH_BACK, role: 'standby' } as const
  deepEqual(change(own, ofStandby, false), { ...demoted, otherSites: ['a:9876', 'b:9876'] })
  // Earlier versions do not report the switch before the latest one.
  for (const before of [undefined, FIRST]) {
    const { epoch, ownFrom } = change(own, { ...ofOwnSite, before }, true)!
    deepEqual([epoch, ownFrom], [9, 0])
  }
})

test('any other broker that has missed both switches adopts the latest one', () => {
  const own = { otherSites: ['a:9876'] }
  for (const [changed, role] of [
    [change({}, SWITCH_BACK, true), 'primary'],
    [change({ ...own, epoch: 9 }, SWITCH_BACK, true), 'primary'],
    [change({ ...own, role: 'standby' }, SWITCH_BACK, true), 'primary'],
    [change(own, SWITCH_BACK, false), 'standby'],
  ] as const)
    deepEqual([changed!.epoch, changed!.role], [12, role])
})

test('a restored primary adopts the latest switch from its standby', () => {
  deepEqual(change({}, { ...SWITCH_BACK, role: 'standby' }, false), {
    ...SWITCH_BACK,
    otherSites: ['b:9876'],
  })
})

test('a caller belongs to another cluster only if its NameServers differ from those of the known site', () => {
  const followed = { site: 'inner:9876', settings: {} }
  const known = { ...NO_SITE, otherSites: ['a1:9876;a2:9876', 'old:9876'] }
  const configured = { ...known, standbyOf: 'a1:9876' }
  const strangers = (own: SiteState, role: SiteNote['role'] = 'primary'): string[] =>
    ['a2:9876;a3:9876', 'old:9876', 'inner:9876', 'c:9876'].filter((site) =>
      isStranger(own, noteOf({ site, role })),
    )
  deepEqual(strangers(NO_SITE), [])
  deepEqual(strangers(known), ['inner:9876', 'c:9876'])
  deepEqual(strangers(known, 'standby'), [])
  deepEqual(strangers(configured), [])
  deepEqual(strangers({ ...configured, followed }), ['c:9876'])
  deepEqual(strangers({ ...configured, followed, role: 'standby' }, 'standby'), ['c:9876'])
})

test('a note with a malformed optional field is rejected', () => {
  const problems = [{ code: 'A', message: 'b' }]
  const valid = noteOf({
    defects: problems,
    notReady: [],
    place: 'n0',
    expectedSite: 'a:1',
    followed: { site: '', settings: { a: 'b' } },
  })
  deepEqual(decodeNote(encodeNote(valid)), valid)
  for (const fields of [
    { defects: {} },
    { notReady: [...problems, { code: 'A' }] },
    { place: 0 },
    { expectedSite: null },
    { followed: { site: '', settings: null } },
    { followed: { settings: {} } },
    { followed: { site: '', settings: { a: 'b', c: 1 } } },
  ])
    equal(decodeNote(Buffer.from(JSON.stringify({ ...valid, ...fields }))), null)
})
