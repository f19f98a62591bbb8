import { equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import type { Broker } from '@apogee/broker'
import { brokerNotReady } from './broker-readiness.ts'

const APPENDED = 1000
const MIB = 1 << 20

/** Returns the readiness of a registered replica that follows. With `node`, it is the member n1 of a Raft group. */
function reasonOf(masterOffset: number, node?: object): string | null {
  const follower = {
    admission: { witnesses: {} },
    replication: { stored: APPENDED },
    unfitness: null,
    isSettled: true,
    heardCommit: APPENDED,
    membership: { voters: ['n0', 'n1'] },
  }
  const services = {
    config: { values: { brokerId: 2, dLegerSelfId: 'n1', namesrvAddr: 'namesrv:9876' } },
    store: { failure: null, commitLog: { full: false } },
    diskWatch: { problem: null },
    site: { status: () => null },
    outer: { refusedFor: null, registeredCount: 1 },
    ha: {
      slave: { status: { state: 'following', masterOffset, maxOffset: APPENDED } },
      raft:
        node === undefined
          ? null
          : { node: { ...follower, tables: { isComplete: true }, ...node } },
    },
  }
  return brokerNotReady({ services } as unknown as Broker)
}

test('a slave is ready when it lacks only what is in flight', () => {
  equal(reasonOf(8 * MIB), null)
  equal(reasonOf(17 * MIB), 'is still catching up with its master')
})

test('a follower is ready when it has caught up and counts for the quorum', () => {
  equal(reasonOf(APPENDED, { heardCommit: 8 * MIB }), null)
  match(String(reasonOf(APPENDED, { tables: { isComplete: false } })), /metadata snapshot/)
  const learner = { membership: { voters: ['n0'] } }
  for (const node of [{ heardCommit: 17 * MIB }, { isDoubtful: true }, learner]) {
    match(String(reasonOf(APPENDED, node)), /^is still catching up with its leader$/)
  }
})

test('beside a witness, a follower is ready only when it has the whole committed log', () => {
  const admission = { witnesses: { needsAllCopies: true } }
  equal(reasonOf(APPENDED, { admission }), null)
  for (const heardCommit of [0, APPENDED + 1])
    match(String(reasonOf(APPENDED, { admission, heardCommit })), /catching up/)
})
