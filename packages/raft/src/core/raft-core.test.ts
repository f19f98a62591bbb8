import { deepEqual, equal, ok } from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { AppendAnswer, RaftMessage } from './messages.ts'
import { RaftCore } from './raft-core.ts'
import type { RaftAction, RaftOptions, Restored } from './state.ts'
import type { TermStart } from './term-table.ts'

const OPTIONS: RaftOptions = {
  id: 'a',
  electionMs: 100,
  heartbeatMs: 20,
  noticeMs: 0,
  driftMs: 10,
  frameBytes: 1000,
  windowBytes: 4000,
  preferredLeaders: [],
}
const THREE = { voters: ['a', 'b', 'c'], learners: [] }

/** A node whose log consists of the given terms, as in the figures of the paper: a digit for each byte. */
function node(
  log: string,
  more: Partial<Restored> = {},
  options: Partial<RaftOptions> = {},
): RaftCore {
  const terms: TermStart[] = []
  for (const [from, digit] of Array.from(log).entries()) {
    if (Number(digit) !== terms.at(-1)?.term) terms.push({ term: Number(digit), from })
  }
  const term = terms.at(-1)?.term ?? 0
  const members = [{ from: -1, members: THREE }]
  const restored = {
    term,
    vote: null,
    terms,
    members,
    min: 0,
    end: log.length,
    commit: 0,
    isDoubtful: false,
    ...more,
  }
  return new RaftCore({ ...OPTIONS, ...options }, restored, 0, () => 0)
}

function sent(core: RaftCore): [to: string, message: RaftMessage][] {
  return core
    .takeActions()
    .filter((action): action is Extract<RaftAction, { kind: 'send' }> => action.kind === 'send')
    .map(({ message, to }) => [to, message])
}

/** `a` is elected by `b`, and has appended the record of its term. */
function elect(core: RaftCore, nowMs: number): void {
  core.tick(nowMs)
  core.receive(
    'b',
    { kind: 'vote', isPre: true, isGranted: true, isDoubtful: false, term: core.term + 1 },
    nowMs,
  )
  core.receive(
    'b',
    { kind: 'vote', isPre: false, isGranted: true, isDoubtful: false, term: core.term },
    nowMs,
  )
  core.appended(core.end + 1, nowMs)
  core.stored(core.end, nowMs)
}

function stored(core: RaftCore, end: number, sentMs: number): AppendAnswer {
  const about = { isAccepted: true, from: end, stored: end, hintTerm: 0, hintEnd: 0 }
  return { kind: 'append-answer', term: core.term, sentMs, ...about }
}

function hintOf(message: RaftMessage): Pick<AppendAnswer, 'hintEnd' | 'hintTerm'> {
  ok(message.kind === 'append-answer' && message.isAccepted)
  return { hintEnd: message.hintEnd, hintTerm: message.hintTerm }
}

describe('a voter', () => {
  test('stores its term and its vote at once, before it answers', () => {
    const core = node('11')
    const request = { kind: 'vote-request', term: 2, isPre: false, lastTerm: 1, end: 2 } as const
    core.receive('c', { ...request, isTransfer: true }, 100)
    const actions = core.takeActions()
    deepEqual(actions[0], { kind: 'save', term: 2, vote: 'c' })
    deepEqual(
      actions.map(({ kind }) => kind),
      ['save', 'role', 'send'],
    )
  })
})

describe('a planned change of the leader', () => {
  test('hands over what was accepted before, and only once its clients have their answers', () => {
    const core = node('1')
    elect(core, 100)
    core.receive('b', stored(core, 2, 100), 101)
    core.setAcceptedEnd(4)
    equal(core.transferTo('b', 102), null)
    const asked = (): boolean => sent(core).some(([, { kind }]) => kind === 'take-over')
    equal(asked(), false, 'two records are not written yet')
    core.setAcceptedEnd(9)
    core.appended(4, 103)
    equal(core.mayGrow, false)
    core.receive('b', stored(core, 4, 103), 104)
    equal(asked(), false, 'they are not on the disk of the leader, whose clients wait')
    core.stored(4, 105)
    equal(core.commit, 4)
    equal(asked(), true)
  })

  test('does not wait for its own disk when that is slow', () => {
    const core = node('1')
    elect(core, 100)
    core.appended(3, 101)
    equal(core.transferTo('b', 102), null)
    core.receive('b', stored(core, 3, 101), 103)
    core.tick(151)
    equal(core.isTransferring && core.mayServe(151), true)
    core.tick(152)
    equal(core.mayServe(152), false, 'b was asked to take over')
  })
})

describe('a leader that becomes unfit', () => {
  /** Follower c has more of the log than b. */
  function leader(): RaftCore {
    const core = node('1')
    elect(core, 100)
    core.appended(3, 100)
    core.receive('b', stored(core, 2, 100), 101)
    core.receive('c', stored(core, 3, 100), 101)
    return core
  }

  function successors(core: RaftCore, nowMs: number): string[] {
    core.takeActions()
    core.setFit(false, nowMs, 'its disk is full')
    equal(core.role, 'follower')
    return sent(core).flatMap(([to, { kind }]) => (kind === 'take-over' ? [to] : []))
  }

  test('asks the follower with the longest log to start an election', () => {
    deepEqual(successors(leader(), 102), ['c'])
  })

  test('skips witnesses and unresponsive followers', () => {
    const core = leader()
    core.setWitness('c', true)
    deepEqual(successors(core, 102), ['b'])
    deepEqual(successors(leader(), 190), [])
  })

  test('names no second candidate during a transfer', () => {
    const core = leader()
    core.stored(3, 101)
    core.transferTo('c', 101)
    deepEqual(successors(core, 102), [])
  })
})

describe('preferred leaders', () => {
  test('the first preferred leader that has everything takes over, unless the leader comes before it', () => {
    const takesOver = (preferredLeaders: string[], able: string[]): string[] => {
      const core = node('1', {}, { preferredLeaders })
      elect(core, 100)
      for (const id of ['b', 'c']) {
        core.receive(id, stored(core, able.includes(id) ? 2 : 1, 100), 101)
      }
      core.takeActions()
      core.tick(102)
      return sent(core).flatMap(([to, { kind }]) => (kind === 'take-over' ? [to] : []))
    }
    deepEqual(takesOver(['b', 'c'], ['b', 'c']), ['b'])
    deepEqual(takesOver(['c', 'b'], ['b', 'c']), ['c'])
    deepEqual(takesOver(['b', 'c'], ['c']), ['c'])
    deepEqual(takesOver(['b', 'a', 'c'], ['c']), [])
    deepEqual(takesOver([], ['b', 'c']), [])
  })

  test('a node that may not lead says so, and is asked to take over only when it may again', () => {
    const follower = node('1')
    const heartbeat = { kind: 'append', term: 1, from: 1, prevTerm: 1, entryTerm: 1 } as const
    const answer = (): RaftMessage => {
      const about = { length: 0, members: null, commit: 0, sentMs: 0 }
      follower.receive('a', { ...heartbeat, ...about }, 1)
      return sent(follower).at(-1)![1]
    }
    const fit = answer()
    follower.setFit(false, 1, 'its disk is full')
    const unfit = answer()
    const core = node('1', {}, { preferredLeaders: ['b'] })
    elect(core, 100)
    core.receive('b', { ...stored(core, 2, 100), ...hintOf(unfit) }, 101)
    core.tick(102)
    equal(core.transferTo('b', 102)?.code, 'RAFT_NOT_FIT')
    equal(core.mayAppend(102), true)
    core.receive('b', { ...stored(core, 2, 100), ...hintOf(fit) }, 103)
    core.tick(104)
    equal(core.isTransferring, true)
  })
})
