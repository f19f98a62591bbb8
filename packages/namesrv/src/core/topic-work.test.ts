import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { runSteps, weigh } from '@apogee/base'
import { JOBS_MAX, TopicWork } from './topic-work.ts'

test('one change more than JOBS_MAX finishes the oldest, and all are applied in order', () => {
  const work = new TopicWork()
  const applied: number[] = []
  const changes = Array.from({ length: JOBS_MAX + 2 }, (_, index) => index)
  work.add(weigh(5000))
  for (const index of changes) {
    if (index === JOBS_MAX) equal(applied.length, 0)
    work.after(() => applied.push(index))
  }
  deepEqual(applied, [0])
  runSteps(work.finish())
  deepEqual(applied, changes)
})
