import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { NotReady, type SiteProblem } from '@apogee/protocol'
import { LOG_END, noteOf, SiteScene, WALL_MS } from './testing/site-scene.ts'
import { markIn, setMark } from './write-stop.ts'

const STANDBY = { role: 'standby', isSeeded: true, epoch: 3 } as const
const FOLLOWED = { site: 'a:9876', settings: { fileReservedTime: '720' } }

async function refusal(it: SiteScene, step: Promise<SiteProblem | null>): Promise<string> {
  const { code, message } = (await it.outcome(step)) as SiteProblem
  return `${code}: ${message}`
}

async function prepared(): Promise<SiteScene> {
  const it = new SiteScene(STANDBY)
  equal(await it.outcome(it.roles.prepare('one', false)), null)
  deepEqual([it.roles.isSwitching, it.state.role], [true, 'standby'])
  return it
}

test('a commit promotes with the prepared epoch, even if the link is down', async () => {
  const it = await prepared()
  it.objections = [{ code: 'STANDBY_PRIMARY_UNREACHABLE', message: '' }]
  const committing = it.roles.commit('one')
  it.roles.abort('one')
  match(await refusal(it, it.roles.commit('one')), /^STANDBY_SWITCH_FAILED: .*changing its role/)
  equal(await it.outcome(committing), null)
  await it.runFor(30_000)
  deepEqual(
    [it.state.role, it.state.epoch, it.state.standbyEnd, it.roles.isSwitching],
    ['primary', WALL_MS, LOG_END, true],
  )
})

test('a primary accepts a repeated commit, and cannot be prepared', async () => {
  const it = new SiteScene()
  equal(await it.outcome(it.roles.commit('one')), null)
  match(await refusal(it, it.roles.prepare('one', false)), /is not a standby/)
})

const ENDS: Record<string, readonly [(it: SiteScene) => unknown, RegExp]> = {
  'an abort': [(it) => it.roles.abort('one'), /has stopped waiting/],
  '25 s': [(it) => it.runFor(25_000), /has stopped waiting/],
  'a later epoch': [(it) => Object.assign(it.state, { epoch: WALL_MS }), /the primary has resumed/],
  'the loss of the quorum': [
    (it) => it.objections.push({ code: NotReady.NO_QUORUM, message: 'too few' }),
    /too few/,
  ],
  'a full disk': [
    (it) => it.objections.push({ code: NotReady.REJECTS_SENDS, message: 'full' }),
    /full/,
  ],
}

for (const [cause, [act, reason]] of Object.entries(ENDS))
  test(`a prepared switch cannot be committed after ${cause}`, async () => {
    const it = await prepared()
    await act(it)
    const text = await refusal(it, it.roles.commit('one'))
    match(text, /^STANDBY_SWITCH_ABORTED: /)
    match(text, reason)
    deepEqual([it.roles.isSwitching, it.state.role], [false, 'standby'])
  })

test('a new attempt replaces a prepared one, which can then neither commit nor abort', async () => {
  const it = await prepared()
  await it.runFor(20_000)
  equal(await it.outcome(it.roles.prepare('two', false)), null)
  match(await refusal(it, it.roles.commit('one')), /ABORTED/)
  it.roles.abort('one')
  await it.runFor(20_000)
  equal(await it.outcome(it.roles.commit('two')), null)
})

test('an attempt that is still copying cannot commit, and fails after an abort', async () => {
  const it = new SiteScene(STANDBY)
  const preparing = it.roles.prepare('one', false)
  const early = it.roles.commit('one')
  it.roles.abort('one')
  equal(it.roles.isSwitching, true)
  match(await refusal(it, early), /ABORTED/)
  match(await refusal(it, preparing), /the switch was aborted/)
  equal(it.roles.isSwitching, false)
})

test('a promotion that accepts loss replaces a prepared switch', async () => {
  const it = await prepared()
  equal(await it.outcome(it.roles.promote(true)), null)
  equal(it.state.role, 'primary')
})

test('only the master resumes writes after an abort, and only for the attempt that stopped them', async () => {
  const it = new SiteScene()
  const mark = { epoch: 5, storeId: 'peer', attempt: 'one' }
  it.roles.abort('zero')
  setMark(it.topics, mark)
  it.roles.abort('two')
  it.role.isMaster = false
  it.roles.abort('one')
  deepEqual(markIn(it.topics), mark)
  it.role.isMaster = true
  it.roles.abort('one')
  equal(it.writes.isStopped, false)
  equal(await it.outcome(it.writes.stop(mark, () => true)), 'the switch was aborted')
})

test("a primary that keeps its role raises its epoch above the other site's, and notifies its replicas", async () => {
  const it = new SiteScene({ epoch: 3, previousEpoch: 2, forkAt: 100 })
  it.peers.local.push('local')
  equal(await it.outcome(it.roles.keep(2 * WALL_MS)), null)
  deepEqual([it.state.epoch, it.state.previousEpoch, it.state.forkAt], [2 * WALL_MS + 1, 2, 100])
  deepEqual(it.calls, ['save site', 'tell local'])
  setMark(it.topics, { epoch: 3 * WALL_MS, storeId: 'peer' })
  equal(await it.outcome(it.roles.keep(0)), null)
  deepEqual([it.writes.isStopped, it.state.forkAt], [false, LOG_END])
})

test('a standby, a replica and a broker that is being fenced cannot stay the primary', async () => {
  const [standby, replica, fenced] = [new SiteScene(STANDBY), new SiteScene(), new SiteScene()]
  replica.role.isMaster = false
  for (const it of [standby, replica])
    match(await refusal(it, it.roles.keep(0)), /no longer the master/)
  void fenced.roles.learn(noteOf({ epoch: 9 }), false)
  match(await refusal(fenced, fenced.roles.keep(0)), /has been fenced/)
  equal(fenced.state.epoch, 9)
})

test('a store with other messages is fenced only by a broker that has followed its site', async () => {
  for (const [expectedSite, role] of [
    [undefined, 'primary'],
    ['c:9876', 'primary'],
    ['a2:9876', 'standby'],
  ]) {
    const it = new SiteScene({}, { namesrvAddr: 'a1:9876;a2:9876' })
    await it.outcome(
      it.roles.learn(noteOf({ epoch: 9, replicaSetId: 'other', expectedSite }), false),
    )
    deepEqual([it.state.role, it.state.isSeeded], [role, false])
  }
})

test('a new member takes the retention that its site has inherited', async () => {
  const adopts = async (it: SiteScene, fields = {}, isSameSite = true): Promise<boolean> => {
    await it.outcome(it.roles.learn(noteOf({ followed: FOLLOWED, ...fields }), isSameSite))
    return it.state.followed === FOLLOWED
  }
  const member = new SiteScene()
  member.identity.replicaSetId = null
  equal(await adopts(member), true)
  equal(member.config.values.fileReservedTime, 720)
  equal(await adopts(new SiteScene()), true)
  equal(await adopts(new SiteScene(), {}, false), false)
  equal(await adopts(new SiteScene(), { replicaSetId: 'other' }), false)
  equal(await adopts(new SiteScene(), { role: 'standby' }), false)
  equal(await adopts(new SiteScene({ followed: { ...FOLLOWED } })), false)
})

test('a founder drops its Raft state only if no member runs an earlier version', async () => {
  for (const [place, drops] of [
    ['n1', true],
    [undefined, false],
  ] as const) {
    const it = new SiteScene(STANDBY)
    Object.assign(it.peers, { local: [{ note: null }, { note: { place } }] })
    await it.outcome(it.roles.promote(true))
    equal(it.state.dropsRaftState, drops)
    const member = new SiteScene({ ...STANDBY, dropsRaftState: !drops })
    await member.outcome(
      member.roles.learn(
        noteOf({ epoch: 9, forkAt: LOG_END, dropsRaftState: drops || undefined }),
        true,
      ),
    )
    deepEqual([member.state.promotion, member.state.dropsRaftState], ['replica', drops])
  }
})
