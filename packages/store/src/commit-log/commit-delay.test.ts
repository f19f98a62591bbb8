import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { fc } from '@apogee/base/testing/fast-check'
import { sleep } from '@apogee/env'
import { openNew } from '../testing/store-fixture.ts'
import { CommitDelay } from './commit-delay.ts'

const LARGE = { commitLogFileSize: 1 << 20, pendingBytesMax: 1 << 20 }

/** A leader that has synced one batch of `count` sends, which is not committed yet. */
function leaderWith(count: number) {
  const node = openNew(1, { flushDiskType: 'SYNC_FLUSH', replica: true, ...LARGE })
  const raft = node.store.joinRaftGroup(3000)
  const log = node.store.commitLog
  ok(raft.lead())
  const send = (messages: number, size = 10): void => {
    for (let i = 0; i < messages; i++) node.send({ body: 'x'.repeat(size) })
  }
  send(count)
  node.runUntil(() => log.stored === log.appended)
  const first = log.batches
  const batchesAfter = async (ms: number): Promise<number> => {
    await node.resolve(sleep(node.world.clock, ms))
    return log.batches - first
  }
  return { log, node, raft, send, batchesAfter, commit: () => raft.commit(log.written) }
}

test('a leader merges waiting sends with the next sends of acknowledged producers', async () => {
  const { batchesAfter, commit, send } = leaderWith(6)
  send(4)
  equal(await batchesAfter(1), 0)
  commit()
  send(5)
  equal(await batchesAfter(1), 0)
  send(1)
  equal(await batchesAfter(1), 1)
})

test('a batch starts within 5 ms although the previous one is not committed', async () => {
  const { batchesAfter, send } = leaderWith(8)
  send(1)
  equal(await batchesAfter(4), 0)
  equal(await batchesAfter(2), 1)
})

test('a batch starts within 3 ms although acknowledged producers stay silent', async () => {
  const { batchesAfter, commit, send } = leaderWith(8)
  commit()
  send(1)
  equal(await batchesAfter(2), 0)
  equal(await batchesAfter(2), 1)
})

test('fewer than eight concurrent sends are not delayed', async () => {
  const { batchesAfter, send } = leaderWith(6)
  send(1)
  equal(await batchesAfter(1), 1)
})

test('a send after an idle period is not delayed', async () => {
  const { batchesAfter, commit, send } = leaderWith(8)
  commit()
  await batchesAfter(4)
  send(1)
  equal(await batchesAfter(1), 1)
})

test('a large batch is not delayed', async () => {
  const { batchesAfter, send } = leaderWith(8)
  send(256, 1024)
  ok((await batchesAfter(1)) > 0)
})

test('no order of sends, commits and leadership changes leaves a record unwritten', async () => {
  const step = fc.tuple(fc.constantFrom('send', 'send', 'commit', 'depose'), fc.nat(12), fc.nat(4))
  await fc.assert(
    fc.asyncProperty(fc.array(step), async (steps) => {
      const { batchesAfter, commit, log, node, raft, send } = leaderWith(8)
      for (const [action, count, pauseMs] of steps) {
        if (action === 'send') send(count)
        else if (action === 'commit') commit()
        else {
          raft.follow()
          await node.resolve(new Promise<void>((done) => raft.truncate(log.written, done)))
          commit()
          node.runUntil(() => raft.lead())
        }
        await batchesAfter(pauseMs)
      }
      await batchesAfter(200)
      equal(log.stored, log.appended)
    }),
  )
})

test('producers that send without waiting for acknowledgements are rarely delayed', () => {
  const delay = new CommitDelay(openNew(1).world.clock, () => {})
  let held = 0
  for (let i = 0; i < 1000; i++) {
    delay.committed(16)
    if (delay.holds(4, false)) held++
    delay.batchStarted(12)
  }
  ok(held < 10, `${held} batches were delayed`)
})

test('a delay that keeps timing out affects few batches, and resumes when it succeeds', () => {
  const node = openNew(1)
  let timeouts = 0
  const delay = new CommitDelay(node.world.clock, () => timeouts++)
  const heldOf = (batches: number, timesOut: boolean): number => {
    let held = 0
    for (let i = 0; i < batches; i++) {
      delay.committed(16)
      if (delay.holds(8, false)) {
        held++
        if (timesOut) node.runUntil(() => timeouts === held)
      }
      delay.batchStarted(16)
    }
    return held
  }
  ok(heldOf(1000, true) < 25)
  heldOf(256, false)
  equal(heldOf(100, false), 100)
})
