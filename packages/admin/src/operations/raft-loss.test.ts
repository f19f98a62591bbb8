import { deepEqual, equal, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { leastStale } from './raft-loss.ts'

function member(brokerId: number, end: number, raftMissingBytes: string) {
  const said = { raftRole: 'follower', raftWitnessesConnected: 'n2', raftMissingBytes }
  return {
    broker: { clusterName: 'c', brokerName: 'a', brokerId, address: `mq${brokerId}:1` },
    value: new Map(Object.entries({ ...said, commitLogMaxOffset: String(end) })),
  }
}

const choose = (...results: ReturnType<typeof member>[]) =>
  leastStale('a', { results, problems: [] })

test('the stale member with the most data is chosen', () => {
  deepEqual(choose(member(1, 10, '90'), member(2, 70, '30')), {
    name: 'a/n1',
    address: 'mq2:1',
    missingBytes: 30,
  })
  equal(choose(member(1, 10, 'unknown')).missingBytes, null)
})

test('no loss is accepted while another member may have the messages', () => {
  const stale = member(1, 10, '90')
  throws(() => choose(stale, member(2, 100, '')), /a\/n1, which has the most data/)
  const problems = [{ target: 'mq2:1', code: 'ADMIN_TIMEOUT', message: '', retriable: true }]
  throws(() => leastStale('a', { results: [stale], problems }), /mq2:1 does not respond/)
})

test('a restored backup that is newer than another store needs that store emptied', () => {
  const [older, restored] = [member(1, 10, '90'), member(2, 70, 'unknown')]
  older.value.set('raftLastTerm', '5')
  restored.value.set('raftLastTerm', '0')
  throws(() => choose(older, restored), /stop a\/n0, move its store aside/)
  older.value.set('raftLastTerm', '0')
  equal(choose(older, restored).name, 'a/n1')
})
