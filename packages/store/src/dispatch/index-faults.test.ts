import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { DiskFailure } from '@apogee/env'
import { STORED } from '../commit-log/ack-queue.ts'
import { APPEND_BUSY, APPEND_OK } from '../commit-log/commit-log-options.ts'
import { killed, openNew, TestStore } from '../testing/store-fixture.ts'

const SIZES = { indexEntries: 5000, indexSlots: 5000 }

async function hasKey(it: TestStore, key: string): Promise<boolean> {
  const found = await it.resolve(it.store.queryByKey('T', key, 4, 0, 1e15))
  return found.records.length === 1
}

test('pages of the key index that cannot be read hold up neither queues nor new keys', async () => {
  for (const clean of [true, false]) {
    const it = openNew(1, SIZES)
    for (let i = 0; i < 40; i++) it.sendAndWait({ body: `${i}`, keys: `old${i}` })
    await it.runFor(12_000)
    if (clean) await it.close()
    const again = new TestStore(killed(it.world), SIZES)
    again.store.open()
    const isIndexRead = (call: { path: string; kind: string }): boolean =>
      call.kind === 'read' && call.path.includes('/index/')
    again.world.disk.faults.failWhen(isIndexRead, { code: 'EIO' })
    for (let i = 0; i < 100; i++) {
      again.send({ body: `${i}`.padEnd(1000), keys: `new${i}` })
      await again.runFor(20)
    }
    ok(again.acks.every(({ outcome }) => outcome === STORED))
    equal(again.store.maxOffset('T', 0), 140)
    equal(again.events('dispatch_failed').length, 0)
    equal(again.events('index_file_read_failed').length, 1, 'told once')
    for (const key of ['new0', 'new50', 'new99']) ok(await hasKey(again, key), key)
    again.world.disk.faults.clear()
    await again.close()
    const last = new TestStore(killed(again.world), SIZES)
    last.store.open()
    await last.runFor(100)
    for (const key of ['old0', 'old39', 'new0', 'new99']) ok(await hasKey(last, key), key)
  }
})

test('a store opens with a key index that cannot be read, and builds it again from the log', async () => {
  for (const kinds of [['read'], ['read', 'open'], ['read', 'open', 'remove', 'list']]) {
    const it = openNew(2, SIZES)
    for (let i = 0; i < 40; i++) it.sendAndWait({ body: `${i}`, keys: `old${i}` })
    await it.runFor(12_000)
    const next = killed(it.world)
    next.disk.faults.failWhen((call) => kinds.includes(call.kind) && call.path.includes('/index'), {
      code: 'EIO',
    })
    const again = new TestStore(next, SIZES)
    again.store.open()
    again.sendAndWait({ body: 'on', keys: 'new' })
    equal(again.bodies().length, 41)
    again.world.disk.faults.clear()
    const last = new TestStore(killed(again.world), SIZES)
    last.store.open()
    await last.runFor(2000)
    for (const key of ['old0', 'old39', 'new'])
      ok(await hasKey(last, key), `${kinds.join()} ${key}`)
  }
})

test('acknowledged messages that cannot be dispatched have a limit, and more are refused as busy', async () => {
  const it = openNew(3)
  it.sendAndWait()
  const queue = it.store.consumeQueue('T', 0)
  const arrived = (): void => {
    throw new DiskFailure('EIO', 'read', '/data')
  }
  queue.waiter = { arrived }
  let taken = 0
  for (let i = 0; i < 200; i++) {
    const { status } = it.send({ body: 'x'.repeat(1000) })
    ok(status === APPEND_OK || status === APPEND_BUSY)
    if (status === APPEND_OK) taken++
    await it.runFor(20)
  }
  const { appended, dispatched } = it.store.watermarks
  ok(taken < 70 && appended - dispatched <= it.store.options.pendingBytesMax, `${taken}`)
  queue.waiter = null
  await it.runFor(1000)
  equal(it.send().status, APPEND_OK)
  await it.runFor(1000)
  equal(it.bodies().length, taken + 2)
})
