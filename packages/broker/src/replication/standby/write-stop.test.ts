import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import type { SiteNote } from './site-note.ts'
import { fakeTopics, LOG_END, noteOf, SiteScene } from './testing/site-scene.ts'
import { markIn, setMark } from './write-stop.ts'

const MARK = { epoch: 5, storeId: 'peer' }
const NOT_MASTER = 'the broker is not the master'
const NOT_CONFIRMED = 'the end of the commit log is not confirmed'

function stop(it: SiteScene, mark = MARK): Promise<number | string> {
  return it.writes.stop(mark, () => it.role.isMaster)
}

test('the mark is one attribute of a topic, in the released format', () => {
  const topics = fakeTopics()
  const attributes = (): unknown => Object.fromEntries(topics.select('')!.attributes)
  setMark(topics, MARK)
  deepEqual([markIn(topics), attributes()], [MARK, { other: 'kept', 'site.switch': '5:peer' }])
  setMark(topics, null)
  deepEqual([markIn(topics), attributes()], [null, { other: 'kept' }])
})

test('a stop seals the log, suspends the services, and saves the mark', async () => {
  const it = new SiteScene()
  it.writes.onChange = () => it.calls.push('changed')
  equal(await it.outcome(stop(it), 0), LOG_END)
  deepEqual([it.writes.isStopped, it.log.isSealed, it.writes.pending], [true, true, MARK])
  deepEqual(it.calls, ['suspend', 'changed', 'save tables'])
  deepEqual(it.warnings, [{ event: 'site_writes_stopped', standby: 'peer' }])
})

test('a mark from the last run stops a primary, unless a later switch has happened', () => {
  const topics = fakeTopics()
  setMark(topics, MARK)
  equal(new SiteScene({ epoch: 4 }, {}, topics).writes.isStopped, true)
  equal(new SiteScene({ epoch: 5 }, {}, topics).writes.isStopped, false)
  const { writes } = new SiteScene({ role: 'standby' }, {}, topics)
  deepEqual([writes.isStopped, writes.pending], [false, null])
})

test('a stop waits for background copies, unless the writes are stopped already', async () => {
  const it = new SiteScene()
  it.isBusy = true
  const stopping = stop(it)
  deepEqual([await it.outcome(stopping), it.writes.isStopped], ['pending', false])
  it.isBusy = false
  equal(await it.outcome(stopping), LOG_END)
  it.isBusy = true
  equal(await it.outcome(stop(it, { ...MARK, epoch: 6 })), LOG_END)
})

test('a stop is refused for an old epoch, and during the switch of another standby', async () => {
  const it = new SiteScene({ epoch: 5 })
  equal(await it.outcome(stop(it)), 'a later switch has happened')
  equal(await it.outcome(stop(it, { ...MARK, epoch: 6 })), LOG_END)
  equal(
    await it.outcome(stop(it, { epoch: 7, storeId: 'other' })),
    'another standby has begun a switch',
  )
  deepEqual(it.writes.pending, { ...MARK, epoch: 6 })
})

const DEPOSITIONS: Record<string, (it: SiteScene) => void> = {
  'loses its role': (it) => {
    it.role.isMaster = false
  },
  'is elected again': (it) => {
    it.ha.raft!.node.term++
  },
}

for (const [event, depose] of Object.entries(DEPOSITIONS)) {
  test(`a stop fails if the leader ${event} meanwhile`, async () => {
    const busy = new SiteScene()
    busy.joinRaft()
    busy.isBusy = true
    const waiting = stop(busy)
    depose(busy)
    deepEqual([await busy.outcome(waiting), busy.writes.isStopped], [NOT_MASTER, false])
    const saving = new SiteScene()
    saving.joinRaft()
    const stopping = stop(saving)
    depose(saving)
    equal(await saving.outcome(stopping), NOT_CONFIRMED)
  })
}

test('a stop waits up to two seconds for the quorum', async () => {
  for (const [confirmed, expected] of [
    [LOG_END, LOG_END],
    [LOG_END - 1, NOT_CONFIRMED],
  ] as const) {
    const it = new SiteScene()
    it.joinRaft()
    it.log.confirmed = 0
    const stopping = stop(it)
    equal(await it.outcome(stopping, 1900), 'pending')
    deepEqual(it.calls, ['suspend', 'append progress', 'save tables'])
    it.log.confirmed = confirmed
    equal(await it.outcome(stopping, 200), expected)
  }
})

test('a stop fails if the mark may not be durable, and the writes stay stopped', async () => {
  const it = new SiteScene()
  it.joinRaft().tables.isDoubtful = true
  equal(await it.outcome(stop(it)), NOT_CONFIRMED)
  it.tableError = new Error('disk full')
  equal(await it.outcome(stop(it)), 'the topics could not be saved: disk full')
  equal(it.writes.isStopped, true)
})

test('writes resume only on a later response from the standby that requested the switch', async () => {
  const it = new SiteScene()
  const hear = (fields: Partial<SiteNote>, askedMs = it.clock.monotonicMs()): boolean => {
    it.writes.resumeIfAbandoned(noteOf({ role: 'standby', ...fields }), askedMs)
    return it.writes.isStopped
  }
  equal(hear({}), false)
  await it.outcome(stop(it))
  const repeatedMs = it.clock.monotonicMs()
  await it.outcome(stop(it))
  equal(hear({}, repeatedMs), true)
  for (const fields of [
    { storeId: 'other' },
    { role: 'primary' },
    { isSwitching: true },
    { epoch: 5 },
  ] as const)
    equal(hear(fields), true)
  it.writes.apply()
  deepEqual([hear({ epoch: 4 }), it.log.isSealed, it.calls.at(-1)], [false, false, 'resume'])
  deepEqual(it.warnings.at(-1), { event: 'site_switch_abandoned', standby: 'peer:10911' })
})

test('a member that gets the mark from its leader ignores responses to earlier requests', async () => {
  const it = new SiteScene()
  setMark(it.topics, { ...MARK, epoch: 4 })
  await it.runFor(100)
  const askedMs = it.clock.monotonicMs() - 1
  setMark(it.topics, MARK)
  it.writes.resumeIfAbandoned(noteOf({ role: 'standby' }), askedMs)
  equal(it.writes.isStopped, true)
})

test('a fence lasts for the rest of the run', () => {
  const it = new SiteScene()
  it.writes.fence()
  setMark(it.topics, null)
  deepEqual([it.writes.isStopped, it.calls], [true, ['suspend']])
})
