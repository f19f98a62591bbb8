import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { killed, openNew, ROOT, TestStore } from '../testing/store-fixture.ts'

test('a log that cannot be read while the index catches up is read again', async () => {
  const it = openNew(7, { indexEntries: 5000, indexSlots: 5000 })
  for (let i = 0; i < 60; i++) it.sendAndWait({ body: `${i}`, keys: `k${i}` })
  await it.runFor(12_000)
  for (let i = 60; i < 90; i++) it.sendAndWait({ body: `${i}`.padEnd(1000), keys: `k${i}` })
  const again = new TestStore(killed(it.world), { indexEntries: 5000, indexSlots: 5000 })
  again.store.open()
  const isLogRead = (path: string, kind: string): boolean =>
    path.includes('/commitlog/') && kind === 'read'
  again.world.disk.faults.failWhen((call) => isLogRead(call.path, call.kind), { code: 'EIO' })
  await again.runFor(2000)
  again.world.disk.faults.clear()
  await again.runFor(2000)
  ok(again.events('index_catch_up_failed').length > 0, 'the case was met')
  for (const key of ['k3', 'k59', 'k75', 'k89']) {
    const found = await again.resolve(again.store.queryByKey('T', key, 4, 0, 1e15))
    equal(found.records.length, 1, key)
  }
  await again.close()
})

test('padding with a damaged size hides no keys of the next file from the index', async () => {
  const it = openNew(8)
  const sent = Array.from({ length: 30 }, (_, i) =>
    it.sendAndWait({ body: 'x'.repeat(300), keys: `k${i}` }),
  )
  const next = sent.findIndex(({ physicalOffset }) => physicalOffset >= 8192)
  const { physicalOffset, size } = sent[next - 1]!
  await it.close()
  const { disk } = it.world
  disk.corrupt(`${ROOT}/commitlog/00000000000000000000`, physicalOffset + size + 2, 0x04)
  for (const name of disk.list(`${ROOT}/index`)) disk.remove(`${ROOT}/index/${name}`)
  const again = new TestStore(killed(it.world))
  again.store.open()
  await again.runFor(2000)
  const found = await again.resolve(again.store.queryByKey('T', `k${next}`, 4, 0, 1e15))
  equal(found.records.length, 1)
  await again.close()
})
