import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { Stores } from './testing/stores.ts'

test('a new leader that removes the queues of a deleted topic rewinds its groups', async () => {
  const stores = await Stores.withMessages(21, 3, 'a', 'b')
  const leader = await stores.leader()
  leader.services.groups.find('g')
  await stores.cluster.commit(leader, 'g', 'orders', 2)
  await stores.pass(2000)
  const next = stores.nodes.find((node) => node !== leader)!
  // Only this member knows of the deletion, as when the group has continued with older tables.
  const { deleted, store } = next.services
  deleted.add('orders', store.maxPhysicalOffset)
  await stores.lead(next)
  equal(await stores.cluster.offset(next, 'g', 'orders'), 0)
})
