import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { divergenceHint } from '@apogee/protocol'
import type { ReplicaStatus } from '../../operations/replica-status.ts'
import { checkGroups, checkReplication } from './replication-checks.ts'

function replica(more: Partial<ReplicaStatus>): ReplicaStatus {
  return {
    clusterName: 'c',
    brokerName: 'a',
    brokerId: 1,
    address: '10.0.0.2:10911',
    name: 'a/1',
    raftRole: null,
    role: 'SLAVE',
    isUp: true,
    offset: 0,
    confirmedOffset: 0,
    lagBytes: 0,
    inSync: true,
    state: 'following',
    problem: null,
    masterHaAddress: '10.0.0.1:10912',
    slaves: null,
    inSyncReplicas: null,
    serves: [],
    ...more,
  }
}

const statusOf = (more: Partial<ReplicaStatus>): string | undefined =>
  checkReplication([replica(more)])[0]?.status
const hintOf = (more: Partial<ReplicaStatus>): string =>
  checkReplication([replica(more)])[0]!.hint ?? ''

test('a slave is well when it follows and is not far behind', () => {
  equal(statusOf({}), 'ok')
  equal(statusOf({ lagBytes: 64 * 1024 * 1024 }), 'warning')
  equal(statusOf({ inSync: false }), 'warning')
  equal(statusOf({ state: null, inSync: null, lagBytes: null }), 'ok')
  equal(statusOf({ state: 'connecting', inSync: null }), 'problem')
})

test('a slave that does not follow is told why, and what to set', () => {
  const refused = { state: 'refused', problem: 'HA_DIVERGED_TOO_FAR: 3 GiB' }
  const [check] = checkReplication([replica(refused)])
  match(check!.message, /10\.0\.0\.1:10912 \(refused\): HA_DIVERGED_TOO_FAR: 3 GiB/)
  match(hintOf(refused), /empty/)
  match(hintOf({ state: 'connecting', masterHaAddress: '127.0.0.1:10912' }), /brokerIP2/)
  match(hintOf({ state: 'connecting' }), /haAllowedPeers/)
  match(hintOf({ state: 'idle', masterHaAddress: null }), /haMasterAddress/)
  match(hintOf({ state: 'refused', problem: 'HA_SECRET_WRONG: x' }), /haSharedSecret/)
  const alone = { state: 'connecting', masterHaAddress: null, problem: 'RAFT_NO_LEADER: x' }
  match(hintOf(alone), /`apogee broker members -b a` shows .* dLegerPeers/)
})

test('haAllowedPeers and an empty store are advised only where they can be the cause', () => {
  for (const [problem, hint] of [
    ['HA_STORE_UNAVAILABLE: its disk is full', /free disk space/],
    ['HA_READ_FAILED: EIO', /master cannot read/],
    ['HA_DIVERGED: 3 bytes', /keep its store/],
    ['HA_LOG_GONE: x: the slave starts a full resync', /keep its store/],
    ['HA_SECRET_NEEDS_APOGEE: x', /remove haSharedSecret/],
    ['HA_PEER_REPLACED: x', /same brokerId/],
    ['HA_PROTOCOL_UNKNOWN: x', /namesrvAddr/],
    ['HA_PROTOCOL_MISMATCH: x', /not its listenPort/],
    ['HA_CONNECTION_LOST: connect ECONNREFUSED', /nothing listens at 10\.0\.0\.1:10912/],
    ['HA_CONNECTION_LOST: getaddrinfo ENOTFOUND mq', /cannot resolve/],
    ['HA_CONNECTION_LOST: unable to verify the first certificate', /TLS handshake/],
  ] as const) {
    match(hintOf({ state: 'connecting', problem }), hint)
    doesNotMatch(hintOf({ state: 'connecting', problem }), /haAllowedPeers|empty one/)
  }
  match(hintOf({ state: 'connecting', raftRole: 'follower' }), /dLegerPeers/)
})

test('a synchronous master is judged by its own inSyncReplicas', () => {
  const checkOf = (inSyncReplicas: number, slaves: number, required: number): string => {
    const master = replica({ brokerId: 0, role: 'SYNC_MASTER', inSyncReplicas, slaves })
    const [check] = checkReplication([master], [new Map([['inSyncReplicas', `${required}`]])])
    return `${check!.status}: ${check!.hint}`
  }
  match(checkOf(2, 1, 3), /^problem: producers get SLAVE_NOT_AVAILABLE: start its slave/)
  match(checkOf(1, 1, 2), /^problem: .* a connected slave is behind/)
  doesNotMatch(checkOf(1, 0, 1), /SLAVE_NOT_AVAILABLE/)
})

test('a divergence is a problem of the master and of the slave, with the command that resolves it', () => {
  const problem = `HA_DIVERGED_TOO_FAR: 2 messages. Nothing was deleted: ${divergenceHint('a')}`
  for (const brokerId of [0, 1]) {
    const [check] = checkReplication([replica({ brokerId, problem })])
    deepEqual(
      [check!.status, check!.message],
      ['problem', 'HA_DIVERGED_TOO_FAR: 2 messages. Nothing was deleted'],
    )
    match(check!.hint!, /`apogee broker resolve-divergence -b a --keep master`/)
  }
})

test('a synchronous master without a slave in sync is a problem, an asynchronous one is not', () => {
  const master = { brokerId: 0, role: 'SYNC_MASTER', state: null, slaves: 1 }
  equal(statusOf({ ...master, inSyncReplicas: 1 }), 'problem')
  equal(statusOf({ ...master, inSyncReplicas: 2 }), 'ok')
  deepEqual(checkReplication([replica({ ...master, role: 'ASYNC_MASTER', inSyncReplicas: 1 })]), [])
})

test('while a master is away its slave is not told to follow it', () => {
  equal(statusOf({ state: 'idle', serves: ['read'] }), 'skipped')
})

test('a broker that did not answer is left to another check', () => {
  deepEqual(checkReplication([replica({ isUp: false })]), [])
})

test('each problem that a broker of a Raft group reports is a problem', () => {
  const text = 'RAFT_BOOTSTRAP_WAITING: n0 waits for n2'
  const broker = { brokerName: 'raft', runtime: new Map([['raftProblem_0', text]]) }
  const checks = checkGroups([broker, broker])
  deepEqual(
    checks.map(({ message, status }) => [status, message]),
    [['problem', text]],
  )
})

test('a broker of a Raft group that its master does not hear is named, though it is not registered', () => {
  const runtime = new Map([
    ['raftRole', 'leader'],
    ['raftLeader', 'n1'],
    ['raftMembers', 'n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-host-c:40911;n3-10.0.0.4:40911'],
    ['raftLearners', 'n3'],
    ['raftStored', 'n0=7,n2=7'],
  ])
  const well = checkGroups([{ brokerName: 'raft', runtime }])
  deepEqual([well.length, well[0]!.status], [1, 'ok'])
  const [check] = checkGroups([
    { brokerName: 'raft', runtime: new Map([...runtime, ['raftStored', 'n0=7']]) },
  ])
  equal(check!.status, 'warning')
  equal(check!.message, 'its leader cannot reach raft/n2 host-c:40911: 2 of 3 members are running')
  match(check!.hint!, /`apogee broker add-member`.* if fewer than 2 are running/)
  const follower = new Map([...runtime, ['raftRole', 'follower']])
  deepEqual(
    checkGroups([
      { brokerName: 'raft', runtime: follower },
      { brokerName: 'b', runtime: null },
    ]),
    [],
  )
})
