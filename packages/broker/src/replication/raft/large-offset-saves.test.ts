import { equal } from 'node:assert/strict'
import { test } from 'node:test'
import { offsetSaveDelayMs } from '../../offset/save-delay.ts'
import { Stores } from './testing/stores.ts'

const OFFSETS = 900_000

/** Returns a group whose members report a large offset table, and whose leader has just accepted a commit. */
async function groupAfterCommit() {
  const stores = await Stores.withMessages(1, 3, 'a', 'b')
  await stores.pass(11_000)
  for (const { services } of stores.nodes) {
    Object.defineProperty(services.offsets, 'size', { value: OFFSETS })
  }
  const leader = await stores.leader()
  leader.services.offsets.commitOffset('readers', 'orders', 0, 2)
  return { leader, stores }
}

test('only a Raft member delays the save of a large offset table', async (t) => {
  const { leader, stores } = await groupAfterCommit()
  const saves = stores.nodes.map(({ services }) => t.mock.method(services.offsets, 'allToKeep'))
  await stores.pass(20_000)
  for (const { mock } of saves) equal(mock.callCount(), 0)
  await stores.pass(11_000)
  for (const { mock } of saves) equal(mock.callCount(), 1)
  const single = { ...leader.services.config.values, enableDLegerCommitLog: false }
  equal(offsetSaveDelayMs(single, OFFSETS), single.flushConsumerOffsetInterval)
  stores.end()
})

test('a commit survives the crash of all members before the delayed save', async () => {
  const { stores } = await groupAfterCommit()
  await stores.pass(15_000)
  for (const node of stores.nodes) node.kill()
  await stores.join(...stores.nodes)
  const { services } = await stores.leader()
  equal(services.offsets.queryOffset('readers', 'orders', 0), 2)
  stores.end()
})
