import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { formatProperties, liteQueueOf } from '@apogee/protocol'
import { removeTree } from '../folders.ts'
import { copyForeign } from '../testing/foreign-records.ts'
import { killed, openNew, ROOT, TestStore } from '../testing/store-fixture.ts'

const LITE = liteQueueOf('T', 'a')

/** Returns a replica that has copied two lite messages from an Apache master. */
function replica(queueName = LITE): TestStore {
  const it = openNew(1, { replica: true })
  for (const body of ['0', '1']) {
    const properties = formatProperties([
      ['__LITE_TOPIC', 'a'],
      ['INNER_MULTI_DISPATCH', queueName],
      ['INNER_MULTI_QUEUE_OFFSET', body],
    ])
    copyForeign(it, { body: 'plain' })
    copyForeign(it, { body, properties })
  }
  return it
}

function reopened(it: TestStore): TestStore {
  const next = new TestStore(killed(it.world))
  next.store.open()
  return next
}

test("a replica and a rebuild list Apache's lite messages in their lite queues", async () => {
  const it = replica()
  deepEqual(it.bodies(LITE), ['0', '1'])
  await it.close()
  removeTree(it.world.disk, `${ROOT}/consumequeue`)
  it.world.disk.remove(`${ROOT}/apogee.checkpoint`)
  deepEqual(reopened(it).bodies(LITE), ['0', '1'])
})

test('a lite queue that Apache has expired is not rebuilt', async () => {
  const it = replica()
  await it.close()
  removeTree(it.world.disk, `${ROOT}/consumequeue/${LITE}`)
  it.world.disk.remove(`${ROOT}/apogee.checkpoint`)
  equal(reopened(it).store.liteQueueNames().size, 0)
})

test("a record is never listed in another topic's lite queue", () => {
  equal(replica(liteQueueOf('other', 'a')).store.liteQueueNames().size, 0)
})

test('the files of a RocksDB database in consumequeue/ are not topics', async () => {
  const it = openNew(1)
  it.sendAndWait({ topic: 'ORDERS' })
  await it.close()
  for (const name of ['CURRENT', 'MANIFEST-000005', '000004.log'])
    it.world.disk.open(`${ROOT}/consumequeue/${name}`, { create: true }).close()
  deepEqual([...reopened(it).store.topicNames()], ['ORDERS'])
})
