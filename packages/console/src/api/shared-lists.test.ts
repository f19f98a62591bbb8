import { equal, notEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { DeadLetterWorld } from '@apogee/admin/testing'
import { SharedLists } from './shared-lists.ts'

test('only concurrent calls of one user share a list, and not across a change', async () => {
  const world = await DeadLetterWorld.start(59_200)
  const lists = new SharedLists()
  const read = (user: string) => lists.topics({ admin: world.admin, user })
  const calls = [read('alice'), read('alice'), read('bob')]
  lists.invalidate()
  const [first, second, ofBob, changed] = await world.settle(Promise.all([...calls, read('alice')]))
  equal(first, second)
  notEqual(first, ofBob)
  notEqual(first, changed)
  notEqual(changed, await world.settle(read('alice')))
})
