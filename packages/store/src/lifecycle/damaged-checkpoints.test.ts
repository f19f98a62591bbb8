import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import type { SimDisk } from '@apogee/env/sim'
import { MessageStore } from '../message-store.ts'
import {
  killed,
  openNew,
  ROOT,
  recordingLogger,
  TestStore,
  testOptions,
} from '../testing/store-fixture.ts'

const BODIES = Array.from({ length: 40 }, (_, i) => `${i}`.padEnd(400, '.'))

function contentOf(disk: SimDisk, path: string): Buffer {
  const file = disk.open(path)
  const bytes = Buffer.alloc(file.size())
  file.readNow(bytes, 0, bytes.length, 0)
  file.close()
  return bytes
}

function replace(disk: SimDisk, path: string, bytes: Buffer): void {
  const file = disk.open(path, { create: true })
  file.truncate(0)
  file.writeNow(bytes, 0)
  file.close()
}

/** Returns an open store, and the content that the file had when half of the messages were sent. */
async function filled(path: string): Promise<{ it: TestStore; older: Buffer }> {
  const it = openNew(1)
  for (const body of BODIES.slice(0, 20)) it.sendAndWait({ body, keys: body })
  await it.runFor(5000)
  const older = contentOf(it.world.disk, path)
  for (const body of BODIES.slice(20, 38)) it.sendAndWait({ body, keys: body })
  await it.runFor(6000)
  for (const body of BODIES.slice(38)) it.sendAndWait({ body, keys: body })
  return { it, older }
}

const FLIPPED = { checkpoint: [2, 7, 10, 18], 'apogee.checkpoint': [40, 4136], abort: [0, 8] }

for (const [name, positions] of Object.entries(FLIPPED)) {
  test(`damage to the file ${name} loses no message and no key`, async () => {
    const path = `${ROOT}/${name}`
    for (const fault of ['deleted', 'reverted', ...positions]) {
      for (const isClean of [true, false]) {
        const { it: before, older } = await filled(path)
        if (isClean) await before.close()
        const it = new TestStore(killed(before.world))
        const { disk } = it.world
        if (fault === 'deleted') disk.remove(path)
        else if (typeof fault === 'string') replace(disk, path, older)
        else if (disk.exists(path)) disk.corrupt(path, fault, 0x10)
        it.store.open()
        deepEqual(it.bodies(), BODIES)
        await it.runFor(100)
        for (const key of [BODIES[0]!, BODIES[30]!, BODIES[39]!]) {
          equal((await it.resolve(it.store.queryByKey('T', key, 8, 0, 2 ** 50))).records.length, 1)
        }
        equal(it.sendAndWait().queueOffset, BODIES.length)
      }
    }
  })
}

test('a crashed store without its abort file may lack the end of its log', async () => {
  const path = `${ROOT}/abort`
  const it = new TestStore(killed((await filled(path)).it.world))
  it.world.disk.remove(path)
  ok(it.store.open().endMissing)
})

test('a crashed Raft member without apogee.checkpoint reads all control records again', async () => {
  const path = `${ROOT}/apogee.checkpoint`
  const { clock, disk } = killed((await filled(path)).it.world)
  disk.remove(path)
  for (const name of ['raft/state-0', 'config/topics.json']) {
    replace(disk, `${ROOT}/${name}`, Buffer.from('{}'))
  }
  const deps = { clock, disk, log: recordingLogger([]), control: (): void => {} }
  equal(new MessageStore(testOptions(), deps).open().from, 0)
})
