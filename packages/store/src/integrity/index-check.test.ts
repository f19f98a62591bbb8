import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import type { SimDisk } from '@apogee/env/sim'
import { findDamagedIndexFiles } from '../index-file/check-closed-index.ts'
import { entryPosition, slotPosition } from '../index-file/layout.ts'
import { killed, openNew, ROOT, TestStore, testOptions } from '../testing/store-fixture.ts'

const SIZES = { slots: 8, entries: 16 }
const OPTIONS = { indexSlots: SIZES.slots, indexEntries: SIZES.entries, scrubIntervalMs: 5000 }
const KEYS = Array.from({ length: 40 }, (_, i) => `key-${i}`)

const pathOf = (disk: SimDisk, file: number): string =>
  `${ROOT}/index/${disk.list(`${ROOT}/index`)[file]}`

/** A store with three synced index files, the last of which is not full. */
async function filled(): Promise<TestStore> {
  const it = openNew(1, OPTIONS)
  for (const keys of KEYS) it.sendAndWait({ keys, body: keys })
  await it.runFor(12_000)
  return it
}

function reopened(before: TestStore, damage: (disk: SimDisk) => void = () => {}): TestStore {
  const it = new TestStore(killed(before.world), OPTIONS)
  damage(it.world.disk)
  it.store.open()
  return it
}

async function keysNotFound(it: TestStore, keys = KEYS): Promise<string[]> {
  const missed: string[] = []
  for (const key of keys) {
    const { records } = await it.resolve(it.store.queryByKey('T', key, 8, 0, 2 ** 50))
    if (records.length !== 1) missed.push(key)
  }
  return missed
}

function write(disk: SimDisk, path: string, position: number, bytes: Buffer): void {
  const file = disk.open(path)
  file.writeNow(bytes, position)
  file.close()
}

const FIELDS = {
  'the begin time': 3,
  'the end offset': 29,
  'the count': 39,
  'a slot': slotPosition(3) + 3,
  'the hash of an entry': entryPosition(SIZES, 4) + 1,
  'the offset of an entry': entryPosition(SIZES, 4) + 11,
  'the time of an entry': entryPosition(SIZES, 4) + 13,
  'the link of an entry': entryPosition(SIZES, 4) + 19,
}
const FAULTS: Record<string, (disk: SimDisk, path: string) => void> = {
  deletion: (disk, path) => disk.remove(path),
  truncation: (disk, path) => disk.open(path).truncate(100),
  'an empty older version': (disk, path) =>
    write(disk, path, 0, Buffer.alloc(entryPosition(SIZES, SIZES.entries))),
}
for (const [field, position] of Object.entries(FIELDS)) {
  FAULTS[`a flipped bit in ${field}`] = (disk, path) => disk.corrupt(path, position, 1)
}

for (const [fault, damage] of Object.entries(FAULTS)) {
  test(`the index is rebuilt after ${fault}`, async () => {
    const cases = [
      ['stopped', 2],
      ['killed', 1],
      ['running', 0],
      ['running', 2],
    ] as const
    for (const [state, file] of cases) {
      const before = await filled()
      const path = pathOf(before.world.disk, file)
      if (state === 'stopped') await before.close()
      damage(before.world.disk, path)
      const options = testOptions(OPTIONS)
      const found = await before.resolve(findDamagedIndexFiles(before.world.disk, options, 0))
      // After a crash, the newest file may have slots and entries beyond its count.
      if (state === 'stopped' || file < 2) equal(found[0]?.file, path)
      const it = state === 'running' ? before : reopened(before)
      await it.runFor(22_000)
      const { foundByKind, repairedByKind } = it.store.damageReport
      deepEqual([state, foundByKind.index, repairedByKind.index], [state, 1, 1])
      deepEqual(await keysNotFound(it), [])
    }
  })
}

test('a query that meets damage says that it is incomplete, and starts the rebuild', async () => {
  const it = await filled()
  it.store.options.scrubBytesPerSecond = 0
  write(it.world.disk, pathOf(it.world.disk, 0), slotPosition(0), Buffer.alloc(32, 1))
  const result = await it.resolve(it.store.queryByKey('T', KEYS[0]!, 8, 0, 2 ** 50))
  equal(result.restBelowOffset, -1)
  await it.runFor(500)
  deepEqual(await keysNotFound(it), [])
})

test('crashes at any moment of a flush raise no alarm', async () => {
  let it = await filled()
  const keys = [...KEYS]
  for (let round = 0; round < 24; round++) {
    await it.runFor(9900)
    for (let i = 0; i < 3; i++) {
      keys.push(`round-${round}-${i}`)
      it.sendAndWait({ keys: keys.at(-1)! })
    }
    await it.runFor(1000)
    for (let step = 0; step < round * 2; step++) {
      it.world.clock.step()
      await new Promise(setImmediate)
    }
    equal(it.store.damageReport.foundByKind.index, 0)
    it = reopened(it)
  }
  await it.runFor(22_000)
  equal(it.store.damageReport.foundByKind.index, 0)
  deepEqual(await keysNotFound(it, keys), [])
})

test('files without a checksum raise no alarm, and get one from the scrub', async () => {
  const before = await filled()
  await before.close()
  const it = reopened(before, (disk) => disk.remove(`${ROOT}/apogee.checkpoint`))
  await it.runFor(12_000)
  equal(it.store.damageReport.foundByKind.index, 0)
  await it.close()
  const position = FIELDS['the time of an entry']
  const next = reopened(it, (disk) => disk.corrupt(pathOf(disk, 0), position, 1))
  await next.runFor(12_000)
  equal(next.store.damageReport.repairedByKind.index, 1)
})

test('keys behind a damaged record are indexed, and its own after its repair', async () => {
  const before = await filled()
  const offset = before.store.positionOf('T', 0, 5)
  const record = await before.resolve(before.store.readRecord(offset, 0, true))
  await before.close()
  const it = reopened(before, (disk) => {
    disk.remove(pathOf(disk, 0))
    write(disk, `${ROOT}/commitlog/${'0'.repeat(20)}`, offset, Buffer.alloc(16))
  })
  await it.runFor(12_000)
  deepEqual(await keysNotFound(it), [KEYS[5]])
  ok(it.store.lacksRecords)
  it.store.repairFrom((at) => Promise.resolve(at === offset ? record : null))
  await it.runFor(12_000)
  deepEqual(await keysNotFound(it), [])
})

for (const restarts of [false, true]) {
  test(`a damaged key is indexed after its repair${restarts ? ' and an immediate restart' : ''}`, async () => {
    const before = await filled()
    const offset = before.store.positionOf('T', 0, 5)
    const record = await before.resolve(before.store.readRecord(offset, 0, true))
    const keyOffset = offset + Buffer.from(record!).lastIndexOf(KEYS[5]!)
    await before.close()
    let it = reopened(before, (disk) => {
      disk.remove(pathOf(disk, 0))
      write(disk, `${ROOT}/commitlog/${'0'.repeat(20)}`, keyOffset, Buffer.from('x'))
    })
    await it.runFor(12_000)
    it.store.repairFrom((at) => Promise.resolve(at === offset ? record : null))
    for (let ms = 0; ms < 1500 && it.store.lacksRecords; ms += 10) await it.runFor(10)
    if (restarts) {
      await it.close()
      it = reopened(it)
      deepEqual(it.events('index_file_dropped'), [], 'the discarded files are not missed')
    }
    await it.runFor(12_000)
    deepEqual(await keysNotFound(it), [])
  })
}
