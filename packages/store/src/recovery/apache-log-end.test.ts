import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { killed, openNew, ROOT, TestStore } from '../testing/store-fixture.ts'
import { LogWalker } from './log-walker.ts'

test('the first start on an Apache store does not search all of its preallocated space', async (t) => {
  const options = { commitLogFileSize: 128 << 20 }
  const it = openNew(1, options)
  it.sendAndWait({ body: 'last' })
  await it.close()
  it.world.disk.remove(`${ROOT}/apogee.checkpoint`)
  const search = t.mock.method(LogWalker.prototype, 'search')
  const next = new TestStore(killed(it.world), options)
  next.store.open()
  deepEqual(next.bodies(), ['last'])
  const lengths = search.mock.calls.map(({ arguments: [from, limit] }) => limit - from)
  ok(lengths.length > 0 && Math.max(...lengths) <= 64 << 20, String(lengths))
})
