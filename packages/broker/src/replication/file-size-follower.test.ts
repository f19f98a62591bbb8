import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { sizeToFollow } from './file-size-follower.ts'
import type { ListedReplica, StoreFacts } from './replica-survey.ts'

const MASTER = {
  brokerRole: 'ASYNC_MASTER',
  enableDLegerCommitLog: false,
  mappedFileSizeCommitLog: 50,
} as const
const SLAVE = { ...MASTER, brokerRole: 'SLAVE' } as const
const MEMBER = { ...SLAVE, enableDLegerCommitLog: true } as const

function replica(
  brokerId: number,
  fileSize: number,
  more: Partial<StoreFacts> = {},
): ListedReplica {
  const empty = { isApogee: true, storeId: null, replicaSetId: null, minOffset: 0, end: 0 }
  const facts = { ...empty, firstMs: -1, fileSize, followsFileSize: true, ...more }
  return { brokerId, address: `10.0.0.${brokerId}:10911`, facts }
}

test('a slave follows only its master', () => {
  equal(sizeToFollow(SLAVE, [replica(2, 10, { end: 1 }), replica(0, 90)]), 90)
  equal(sizeToFollow(SLAVE, [replica(2, 10, { end: 1 })]), 50)
})

test('a master follows only a slave with messages', () => {
  equal(sizeToFollow(MASTER, [replica(1, 10, { followsFileSize: false })]), 50)
  equal(sizeToFollow(MASTER, [replica(1, 10), replica(2, 90, { end: 1 })]), 90)
})

test('a Raft member prefers the leader, then messages, then a configured size, then the smallest', () => {
  const smallest = replica(1, 10)
  const configured = replica(2, 70, { followsFileSize: false })
  const withMessages = replica(3, 80, { end: 1 })
  equal(sizeToFollow(MEMBER, [withMessages, replica(0, 90, { end: 1 })]), 90)
  equal(sizeToFollow(MEMBER, [smallest, configured, withMessages]), 80)
  equal(sizeToFollow(MEMBER, [smallest, configured]), 70)
  equal(sizeToFollow(MEMBER, [smallest, replica(2, 70)]), 10)
  equal(sizeToFollow(MEMBER, [replica(2, 70)]), 50)
})

test('replicas that report no size are ignored', () => {
  const silent = { ...replica(0, 90), facts: null }
  equal(sizeToFollow(MEMBER, [silent, replica(1, 0, { end: 1 }), replica(2, Number.NaN)]), 50)
})
