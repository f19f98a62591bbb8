import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '@apogee/env'
import { openPair, settle, stream } from './testing/replica-pair.ts'
import { killed, openNew, ROOT, TestStore } from './testing/store-fixture.ts'

const TIMEOUT_MS = 3000
const CHECKPOINTED_MS = 5000
const MEMBER = { flushDiskType: 'SYNC_FLUSH', replica: true } as const

function untilStored(node: TestStore): void {
  const { replication } = node.store
  node.runUntil(() => replication.stored === replication.appended)
}

test('a former leader reuses the queue offsets of truncated messages', async () => {
  const node = openNew(1, MEMBER)
  const log = node.store.joinRaftGroup(TIMEOUT_MS)
  ok(log.lead())
  node.send({ body: 'committed' })
  const { physicalOffset } = node.send({ body: 'truncated' })
  untilStored(node)
  log.commit(physicalOffset)
  node.runUntilVisible()
  log.follow()
  await node.resolve(new Promise<void>((done) => log.truncate(physicalOffset, done)))

  ok(log.lead())
  equal(node.send({ body: 'next' }).queueOffset, 1)
  log.commit(log.replication.appended)
  settle(node)
  deepEqual(node.bodies(), ['committed', 'next'])
})

test('a range that is truncated after a checkpoint is not recovered as damage', async () => {
  const node = openNew(4, MEMBER)
  const log = node.store.joinRaftGroup(TIMEOUT_MS)
  ok(log.lead())
  node.send({ body: 'committed' })
  const { physicalOffset } = node.send({ body: 'truncated' })
  untilStored(node)
  log.commit(physicalOffset)
  await node.resolve(sleep(node.world.clock, CHECKPOINTED_MS))
  log.follow()
  await node.resolve(new Promise<void>((done) => log.truncate(physicalOffset, done)))

  const { damaged, end, from } = new TestStore(killed(node.world), MEMBER).store.open()
  deepEqual({ damaged, end, from }, { damaged: [], end: physicalOffset, from: physicalOffset })
})

test('a follower leads only after its whole log is dispatched', () => {
  const pair = openPair(2, {}, MEMBER)
  const { master: leader, slave: follower } = pair
  const log = follower.store.joinRaftGroup(TIMEOUT_MS)
  const { size } = leader.sendAndWait()
  stream(pair, () => size)
  untilStored(follower)
  equal(log.lead(), false)

  log.commit(size)
  settle(follower)
  ok(log.lead())
  equal(follower.send().queueOffset, 1)
})

for (const isDamaged of [true, false]) {
  const outcome = isDamaged ? 'doubtful after recovery truncates' : 'trusted after recovery keeps'
  test(`a log is ${outcome} its synced records`, () => {
    const node = openNew(3, MEMBER)
    ok(node.store.joinRaftGroup(TIMEOUT_MS).lead())
    node.send()
    const { physicalOffset, size } = node.send()
    untilStored(node)
    const world = killed(node.world)
    if (isDamaged) {
      const file = world.disk.open(`${ROOT}/commitlog/${'0'.repeat(20)}`)
      file.writeNow(Buffer.alloc(size, 0xff), physicalOffset)
      file.close()
    }

    const { store } = new TestStore(world, MEMBER)
    equal(store.open().end, isDamaged ? physicalOffset : physicalOffset + size)
    equal(store.joinRaftGroup(TIMEOUT_MS).isDoubtful, isDamaged)
  })
}
