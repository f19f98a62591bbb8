import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { runSteps } from '@apogee/base'
import { DeletedTopics } from './deleted-topics.ts'
import { TopicConfig } from './topic-config.ts'
import { deletionsOf, withDeletions } from './topic-deletions.ts'

const topics = {
  select: (name: string) => (name === 'gone' ? undefined : new TopicConfig(name)),
}

function told(deleted: DeletedTopics, since: string): [string, number][] {
  const answer = runSteps(
    withDeletions(new Map([['deletedSince', since]]), { code: 0 }, { deleted, topics }),
  )
  return [...deletionsOf(answer.fields ?? new Map())]
}

test('a slave hears of the deletions since its last comparison, of topics that exist', () => {
  const deleted = new DeletedTopics(() => 10)
  deleted.add('before', 100)
  deleted.add('gone', 200)
  deleted.add('orders', 200)
  deleted.add('%RETRY%g', 300)
  deepEqual(told(deleted, '200'), [
    ['orders', 200],
    ['%RETRY%g', 300],
  ])
  deepEqual(told(deleted, '301'), [])
  const answer = { code: 0 }
  equal(runSteps(withDeletions(new Map(), answer, { deleted, topics })), answer)
})

test('beyond the limit the newest deletions are told', () => {
  const deleted = new DeletedTopics(() => 1000)
  for (let i = 0; i < 600; i++) deleted.add(`t${i}`, i)
  const ends = told(deleted, '0')
  equal(ends.length, 500)
  deepEqual(ends[0], ['t100', 100])
})

test('a field that is damaged names no deletion', () => {
  deepEqual([...deletionsOf(new Map([['deletedTopics', 'orders;x=y;t=5']]))], [['t', 5]])
})
