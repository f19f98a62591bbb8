import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import type { SiteProblem } from '@apogee/protocol'
import { SWITCH_PENDING } from './role-switch.ts'
import { LOG_END, noteOf, SiteScene, WALL_MS } from './testing/site-scene.ts'
import { markIn, setMark } from './write-stop.ts'

const STANDBY = { role: 'standby', isSeeded: true, epoch: 3 } as const
const LATER = noteOf({ epoch: 9, previousEpoch: 3, forkAt: LOG_END })

async function refusal(it: SiteScene, switching = it.roles.promote(false)): Promise<string> {
  const { code, message } = (await it.outcome(switching)) as SiteProblem
  return `${code}: ${message}`
}

test('a planned promotion drains, makes everything durable, and only then saves the role', async () => {
  const it = new SiteScene({ ...STANDBY, ownFrom: 400 })
  it.standby.commonEnd = 400
  it.peers.local.push('local')
  setMark(it.topics, { epoch: 4, storeId: 'own' })
  equal(it.roles.isSwitching, false)
  equal(await it.outcome(it.roles.promote(false)), null)
  deepEqual(it.calls, [
    `drain ${WALL_MS}`,
    'stop table copy',
    'stop log copy',
    'sync log',
    'save tables',
    'save site',
    'tell local',
    'tell remote',
  ])
  const { epoch, forkAt, ownFrom, previousEpoch, promotion, role } = it.state
  deepEqual([role, promotion, epoch, previousEpoch], ['primary', 'founder', WALL_MS, 3])
  deepEqual(it.state.before, { epoch: 3, previousEpoch: 0, forkAt: 0 })
  deepEqual([forkAt, ownFrom, markIn(it.topics)], [400, -1, null])
  deepEqual([it.restarts, it.roles.isSwitching], [[null], true])
  deepEqual(it.warnings, [
    { event: 'site_promoted', acceptsLoss: false, logEnd: 400, lastMessageMs: 7 },
  ])
})

test('a promotion that accepts loss does not drain, and waits only briefly for unresponsive peers', async () => {
  const it = new SiteScene(STANDBY)
  it.isPeerSilent = true
  const switching = it.roles.promote(true)
  equal(await it.outcome(switching, 150), 'pending')
  equal(await it.outcome(switching, 150), null)
  deepEqual([it.calls[0], it.restarts], ['stop table copy', [null]])
})

test('only a seeded standby that is not configured as a slave can be promoted', async () => {
  match(new SiteScene().roles.obstacle!, /not a standby/)
  const empty = new SiteScene({ role: 'standby' })
  match(await refusal(empty), /^STANDBY_NOT_PROMOTABLE: .* does not have the primary's topics/)
  const slave = new SiteScene(STANDBY)
  slave.siteFile.configured = 'slave'
  match(await refusal(slave), /^STANDBY_NOT_PROMOTABLE: .* promote its master/)
  deepEqual([empty.calls, slave.calls], [[], []])
})

test('a failed drain changes nothing, and each attempt has a higher epoch than all known ones', async () => {
  const it = new SiteScene({ ...STANDBY, epoch: 2 * WALL_MS })
  it.drainProblem = { code: 'STANDBY_BEHIND', message: 'wait' }
  for (let i = 0; i < 2; i++) equal(await refusal(it), 'STANDBY_BEHIND: wait')
  setMark(it.topics, { epoch: 3 * WALL_MS, storeId: 'other' })
  await refusal(it)
  deepEqual(it.calls, ['drain 2000001', 'drain 2000002', 'drain 3000001'])
  deepEqual([it.roles.isSwitching, it.state.role, it.restarts], [false, 'standby', []])
})

test('a promotion is refused during another one, and ends when the broker stops', async () => {
  const it = new SiteScene(STANDBY)
  const [first, second] = [it.roles.promote(false), it.roles.promote(true)]
  it.roles.stop()
  match(await refusal(it, second), /^STANDBY_SWITCH_FAILED: the broker is changing its role/)
  match(await refusal(it, first), /^STANDBY_SWITCH_FAILED: the broker is restarting/)
  match(await refusal(it), /changing its role/)
  deepEqual([it.roles.isSwitching, it.calls.length], [false, 1])
})

const FAILURES: [string, string, (it: SiteScene) => unknown][] = [
  [
    'its log cannot be synced',
    'the commit log could not be synced',
    (it) => Object.assign(it, { isDurable: false }),
  ],
  [
    'its log is not written in time',
    'the commit log could not be synced',
    (it) => it.log.confirmed--,
  ],
  [
    'its tables cannot be saved',
    'disk full',
    (it) => Object.assign(it, { tableError: new Error('disk full') }),
  ],
  [
    'its role cannot be saved',
    'disk full',
    (it) => Object.assign(it, { saveError: new Error('disk full') }),
  ],
  ['it is stopped', 'the broker is stopping', (it) => it.clock.soon(() => it.roles.stop())],
]

for (const [cause, error, arrange] of FAILURES) {
  test(`a standby restarts as a standby if ${cause}`, async () => {
    const it = new SiteScene(STANDBY)
    it.log.confirmed--
    it.clock.after(10, () => it.log.confirmed++)
    arrange(it)
    equal(await it.outcome(it.roles.promote(true), 5100), error)
    deepEqual([it.state.role, it.restarts, it.roles.isSwitching], ['standby', [null], true])
  })
}

test('a promotion waits for the writes of its log', async () => {
  const it = new SiteScene(STANDBY)
  it.log.confirmed--
  const switching = it.roles.promote(true)
  equal(await it.outcome(switching, 4900), 'pending')
  it.log.confirmed++
  equal(await it.outcome(switching), null)
})

test('only the lone standby of a Raft group becomes a group of one member', async () => {
  const groupAfter = async (
    state: object,
    values: object,
    arrange?: (it: SiteScene) => unknown,
  ): Promise<string> => {
    const it = new SiteScene(
      { ...STANDBY, followsRaft: true, ...state },
      { standbyOf: 'a:9876', ...values },
    )
    arrange?.(it)
    equal(await it.outcome(it.roles.promote(true)), null)
    return it.state.group
  }
  equal(await groupAfter({}, {}), 'n0-10.2.0.1:10912')
  equal(await groupAfter({ group: 'n0-old:1' }, {}), 'n0-old:1')
  equal(await groupAfter({ followsRaft: false }, {}), '')
  equal(await groupAfter({}, { standbyOf: '' }), '')
  equal(await groupAfter({}, { haListenPort: 0 }), '')
  equal(await groupAfter({}, {}, (it) => it.peers.local.push('local')), '')
  equal(await groupAfter({}, {}, (it) => Object.assign(it.siteFile, { configured: 'member' })), '')
})

test('only an operator who accepts loss resumes a master whose switch is pending', async () => {
  const it = new SiteScene({ epoch: 3, previousEpoch: 2 })
  deepEqual([await it.outcome(it.roles.promote(true)), it.calls], [null, []])
  setMark(it.topics, { epoch: 2 * WALL_MS, storeId: 'peer' })
  match(await refusal(it), /^STANDBY_SWITCH_PENDING: .*--accept-loss/)
  it.role.isMaster = false
  equal(await it.outcome(it.roles.promote(true)), SWITCH_PENDING)
  it.role.isMaster = true
  equal(await it.outcome(it.roles.promote(true)), null)
  const { epoch, forkAt, previousEpoch } = it.state
  deepEqual([epoch, previousEpoch, forkAt], [2 * WALL_MS + 1, 0, LOG_END])
  deepEqual([it.writes.isStopped, it.restarts], [false, []])
})

test('a founding member overrules the witness only while its log and tables are unchanged since the promotion', () => {
  const isOverruled = (state: object, source: string | null): boolean => {
    const it = new SiteScene({ epoch: 3, forkAt: LOG_END, ...state })
    if (source !== null) it.joinRaft().node.tables.current.source = source
    it.roles.overruleWitness()
    return it.calls.includes('overrule witness')
  }
  equal(isOverruled({}, 'master'), true)
  equal(isOverruled({ epoch: 0 }, 'master'), false)
  equal(isOverruled({ forkAt: 400 }, 'master'), false)
  equal(isOverruled({}, 'group'), false)
  equal(isOverruled({}, null), false)
})

test('a primary that learns of a later switch is fenced at once, and restarts as a standby', async () => {
  const it = new SiteScene({ epoch: 3 })
  const learning = it.roles.learn(LATER, false)
  equal(it.writes.isStopped, true)
  await it.outcome(learning)
  deepEqual([it.state.role, it.calls, it.restarts], ['standby', ['suspend', 'save site'], [null]])
  deepEqual(it.warnings, [{ event: 'site_fenced', by: 'peer:10911', switchedAtMs: 9 }])
  await it.outcome(it.roles.learn(noteOf({ epoch: 10 }), false))
  equal(it.state.epoch, 9)
})

test('a primary restarts once if two notes tell it of the switch', async () => {
  const it = new SiteScene({ epoch: 3 })
  await it.outcome(Promise.all([it.roles.learn(LATER, false), it.roles.learn(LATER, false)]))
  deepEqual([it.state.ownFrom, it.restarts], [LOG_END, [null]])
})

test('a primary that cannot save its demotion stays fenced, and tries again', async () => {
  const it = new SiteScene()
  it.saveError = new Error('disk full')
  equal(await it.outcome(it.roles.learn(LATER, false)), 'disk full')
  deepEqual([it.writes.isStopped, it.restarts], [true, []])
  it.saveError = null
  await it.outcome(it.roles.learn(LATER, false))
  deepEqual(it.restarts, [null])
})

test('a demoted single-member group remembers the members that were added to it', async () => {
  const dLegerPeers = 'n0-10.2.0.1:10912;n1-10.2.0.2:10912'
  const it = new SiteScene({ group: 'n0-10.2.0.1:10912' }, { dLegerPeers })
  await it.outcome(it.roles.learn(LATER, false))
  equal(it.state.group, dLegerPeers)
})

test("another cluster's switch demotes only a store without messages", async () => {
  const it = new SiteScene()
  const foreign = { ...LATER, replicaSetId: 'other' }
  await it.outcome(it.roles.learn(foreign, false))
  deepEqual(it.calls, [])
  await it.outcome(
    it.roles.learn({ ...foreign, role: 'standby', epoch: 0, previousEpoch: 0 }, false),
  )
  deepEqual([it.state.otherSites, it.calls], [['b:9876'], ['save site']])
  it.store.hasQueuedMessages = false
  await it.outcome(it.roles.learn(foreign, false))
  equal(it.state.role, 'standby')
})

test('a member resumes without a restart when its own site has overruled the switch', async () => {
  const it = new SiteScene({ epoch: 3 })
  setMark(it.topics, { epoch: 5, storeId: 'peer' })
  equal(await it.outcome(it.roles.learn(noteOf({ epoch: 3 }), true)), undefined)
  deepEqual(it.calls, ['suspend'])
  await it.outcome(it.roles.learn(noteOf({ epoch: 9, forkAt: LOG_END }), true))
  deepEqual([it.state.epoch, it.writes.isStopped, it.restarts], [9, false, []])
})

test('a standby joins the promoted broker of its site', async () => {
  const it = new SiteScene(STANDBY)
  await it.outcome(it.roles.learn(LATER, true))
  deepEqual(it.calls, ['stop table copy', 'stop log copy', 'save site'])
  deepEqual([it.state.role, it.state.promotion, it.restarts], ['primary', 'replica', [null]])
})

test('a standby first truncates what the promoted broker lacks', async () => {
  for (const [commonEnd, forkAt] of [
    [400, LOG_END],
    [LOG_END, 400],
  ] as const) {
    const it = new SiteScene(STANDBY)
    it.standby.commonEnd = commonEnd
    await it.outcome(it.roles.learn({ ...LATER, forkAt }, true))
    deepEqual([it.state.role, it.restarts], ['standby', [{ cause: 'diverged', at: 400 }]])
    match(await refusal(it), /changing its role/)
  }
})

test('a diverged standby records the fork when it is promoted', async () => {
  for (const [hasCommonPart, fork] of [
    [true, 'fork at 300'],
    [false, 'fork at 0'],
  ] as const) {
    const it = new SiteScene(STANDBY)
    it.divergences.push({ hasCommonPart, slave: { from: 300 } })
    equal(await it.outcome(it.roles.promote(true)), null)
    equal(it.calls[0], fork)
  }
})

test('a rejoining member that gets two notes about a missed switch stays a standby until it restarts', async () => {
  const it = new SiteScene({ role: 'primary', epoch: 1, otherSites: ['other'] })
  const learn = (): Promise<void> => it.roles.learn({ ...LATER, role: 'primary' }, true)
  await it.outcome(Promise.all([learn(), learn()]))
  deepEqual([it.state.role, it.state.epoch], ['standby', 3])
})

test('a store without an identity learns a switch only from its own site', async () => {
  for (const isSameSite of [true, false]) {
    const it = new SiteScene({ role: 'primary' })
    it.identity.replicaSetId = null
    const note = { ...LATER, role: isSameSite ? 'standby' : 'primary' } as const
    await it.outcome(it.roles.learn(note, isSameSite))
    equal(it.state.role, isSameSite ? 'standby' : 'primary')
  }
})

test('a demoted primary can be promoted again, but not if its volume was replaced', async () => {
  for (const replicaSetId of ['set', 'other']) {
    const it = new SiteScene()
    it.store.hasQueuedMessages = false
    await it.outcome(it.roles.learn({ ...LATER, replicaSetId }, false))
    deepEqual([it.state.role, it.state.isSeeded], ['standby', replicaSetId === 'set'])
  }
})

test('a store with messages ignores a site switch of another replica set at the same site', async () => {
  const it = new SiteScene()
  await it.outcome(it.roles.learn({ ...LATER, role: 'standby', replicaSetId: 'other' }, true))
  deepEqual([it.state.role, it.calls], ['primary', []])
})
