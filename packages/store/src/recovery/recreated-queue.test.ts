import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { removeTree } from '../folders.ts'
import { killed, openNew, ROOT, TestStore } from '../testing/store-fixture.ts'

test('a rebuild keeps the later messages of a queue that was recreated in a damaged range', async () => {
  const it = openNew(1)
  for (const body of ['old 0', 'old 1', 'old 2', 'old 3']) it.sendAndWait({ body })
  it.store.deleteTopic('T')
  await it.runFor(1000)
  const { physicalOffset } = it.sendAndWait({ body: 'damaged' })
  for (const body of ['new 1', 'new 2']) it.sendAndWait({ body })
  await it.close()

  const next = new TestStore(killed(it.world), { ...it.store.options, replica: true })
  const { disk } = next.world
  disk.corrupt(`${ROOT}/commitlog/00000000000000000000`, physicalOffset + 5, 0xff)
  removeTree(disk, `${ROOT}/consumequeue`)
  disk.remove(`${ROOT}/apogee.index`)
  // The store is opened without a record of the deletion.
  next.store.open(new Map())
  const { messages } = await next.getAwaited({ offset: 1 })
  deepEqual(
    messages.map(({ body }) => Buffer.from(body).toString()),
    ['new 1', 'new 2'],
  )
})
