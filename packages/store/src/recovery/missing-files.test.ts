import { deepEqual, equal, ok, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { processKill, type SimDisk } from '@apogee/env/sim'
import { removeTree } from '../folders.ts'
import type { MessageStore } from '../message-store.ts'
import type { MessageStoreOptions } from '../options.ts'
import { killed, openNew, ROOT, TestStore, testOptions } from '../testing/store-fixture.ts'
import { damagedFiles } from './plan-open.ts'
import { readStoreFacts } from './store-facts.ts'

const SIZE = 8192
const BODIES = Array.from({ length: 60 }, (_, i) => `${i}`.padEnd(400, '.'))
const pathOf = (file: number): string =>
  `${ROOT}/commitlog/${String(file * SIZE).padStart(20, '0')}`

/** A store with four log files, all covered by its checkpoint. Each call gives the same log. */
async function filled(): Promise<TestStore> {
  const it = openNew(1)
  for (const body of BODIES) it.sendAndWait({ body })
  await it.runFor(3000)
  equal(Math.floor(it.store.maxPhysicalOffset / SIZE), 3)
  return it
}

function reopened(
  before: TestStore,
  damage: (disk: SimDisk) => void,
  options: Partial<MessageStoreOptions> = {},
): TestStore {
  const it = new TestStore(killed(before.world), options)
  damage(it.world.disk)
  it.store.open()
  return it
}

/** Opens the files of `source` on the clock of `it`. */
function beside(it: TestStore, source: TestStore): MessageStore {
  const { clock, prng } = it.world
  const disk = source.world.disk.crash(processKill(prng.fork()), clock)
  const { store } = new TestStore({ ...it.world, disk }, { scrubBytesPerSecond: 0 })
  store.open()
  return store
}

/** Makes `it` repair its log from `replica`. Returns the offsets of the requests. */
function connect(it: TestStore, replica: TestStore): number[] {
  const store = beside(it, replica)
  const requests: number[] = []
  it.store.repairFrom(async (offset, size) => {
    requests.push(offset)
    const { bytes, from } = await store.readPiece(offset, offset + size)
    return bytes.length > 0 ? bytes : { from, isFinal: true }
  })
  return requests
}

function zero(disk: SimDisk, file: number, from: number, to = SIZE): void {
  const handle = disk.open(pathOf(file))
  handle.writeNow(Buffer.alloc(to - from), from)
  handle.close()
}

function truncate(disk: SimDisk, file: number, size: number): void {
  const handle = disk.open(pathOf(file))
  handle.truncate(size)
  handle.close()
}

function bytesOf({ world }: TestStore, file: number): Buffer {
  const bytes = Buffer.alloc(SIZE)
  const handle = world.disk.open(pathOf(file))
  equal(handle.readNow(bytes, 0, SIZE, 0), SIZE)
  handle.close()
  return bytes
}

const NO_REPLICA = (): Promise<null> => Promise.resolve(null)
const FAULTS: Record<string, (disk: SimDisk) => void> = {
  'a deleted first file': (disk) => disk.remove(pathOf(0)),
  'a deleted middle file': (disk) => disk.remove(pathOf(1)),
  'a deleted last file': (disk) => disk.remove(pathOf(3)),
  'a deleted folder': (disk) => {
    for (const file of [0, 1, 2, 3]) disk.remove(pathOf(file))
    disk.remove(`${ROOT}/commitlog`)
  },
  'a truncated middle file': (disk) => truncate(disk, 2, 3000),
  'a truncated last file': (disk) => truncate(disk, 3, 1200),
  'an older version of the last file': (disk) => zero(disk, 3, 1200),
}

for (const [fault, damage] of Object.entries(FAULTS)) {
  for (const state of ['stopped', 'killed', 'running']) {
    test(`${fault} of a ${state} store is reported and repaired in large pieces`, async () => {
      const [before, replica] = [await filled(), await filled()]
      if (state === 'stopped') await before.close()
      if (state === 'running') damage(before.world.disk)
      const it = state === 'running' ? before : reopened(before, damage, { replica: true })
      const requests = connect(it, replica)
      await it.runFor(9000)
      const { damageReport } = it.store
      ok(damageReport.foundByKind.log_file > 0)
      deepEqual(damageReport.open, [])
      ok(requests.length <= 4, `${requests.length} requests`)
      for (const file of [0, 1, 2, 3]) deepEqual(bytesOf(it, file), bytesOf(replica, file))
      await it.close()
      const next = reopened(it, () => {})
      deepEqual(next.bodies(), BODIES)
      deepEqual(next.store.damageReport.open, [])
    })
  }

  test(`${fault} is found without changing the stopped store`, async () => {
    const it = await filled()
    await it.close()
    deepEqual(damagedFiles(readStoreFacts(it.world.disk, testOptions())), [])
    damage(it.world.disk)
    const names = it.world.disk.list(`${ROOT}/commitlog`)
    // Only a check of the records finds zeros in a file of the right size.
    equal(
      damagedFiles(readStoreFacts(it.world.disk, testOptions())).length > 0,
      !fault.includes('older version'),
    )
    deepEqual(it.world.disk.list(`${ROOT}/commitlog`), names)
  })
}

for (const fault of [
  'a deleted last file',
  'a deleted folder',
  'an older version of the last file',
]) {
  test(`a store without replicas reuses no queue offset after ${fault}`, async () => {
    const before = await filled()
    const end = fault === 'a deleted folder' ? 4 * SIZE : before.store.maxPhysicalOffset
    await before.close()
    const it = reopened(before, FAULTS[fault]!)
    it.store.repairFrom(NO_REPLICA)
    await it.runFor(1000)
    deepEqual(
      it.store.damageReport.open.map(({ isLost, kind, to }) => [kind, to, isLost]),
      [['log_file', end, true]],
    )
    equal(it.sendAndWait().queueOffset, BODIES.length)
  })
}

test('a store without replicas still refuses a truncated file, and changes nothing', async () => {
  const before = await filled()
  await before.close()
  const it = new TestStore(killed(before.world))
  truncate(it.world.disk, 2, 3000)
  it.world.disk.remove(pathOf(0))
  throws(() => it.store.open(), { code: 'STORE_CONFIG_MISMATCH' })
  equal(it.world.disk.exists(pathOf(0)), false)
})

test('a truncated last file without a checkpoint opens only with replicas, which must provide the end', async () => {
  const before = await filled()
  await before.close()
  const alone = new TestStore(killed(before.world))
  truncate(alone.world.disk, 3, 1200)
  alone.world.disk.remove(`${ROOT}/apogee.checkpoint`)
  throws(() => alone.store.open(), { code: 'STORE_CONFIG_MISMATCH' })

  const it = new TestStore(killed(alone.world), { replica: true })
  const { end, endMissing } = it.store.open()
  ok(endMissing)
  ok(end > 3 * SIZE && end <= 3 * SIZE + 1200, `the log ends at ${end}`)
  equal(it.events('log_file_truncated').length, 1)
  const bodies = it.bodies()
  deepEqual(bodies, BODIES.slice(0, bodies.length))
})

/** Like `filled`, with three messages of the topic Q in each of these files. With `expires`, the first file is gone. */
async function withQuietQueue(files: readonly number[], expires: boolean): Promise<TestStore> {
  const it = openNew(1)
  const fileNow = (): number => Math.floor(it.store.maxPhysicalOffset / SIZE)
  for (const file of [0, 1, 2, 3]) {
    while (fileNow() < file) it.sendAndWait({ body: BODIES[0]! })
    if (!files.includes(file)) continue
    for (let i = 0; i < 3; i++) it.sendAndWait({ topic: 'Q', body: `${file}.${i}` })
  }
  await it.runFor(3000)
  if (expires) {
    await it.close()
    it.world.disk.remove(pathOf(0))
    const next = reopened(it, () => {})
    next.store.repairFrom(NO_REPLICA)
    await next.runFor(3000)
    equal(next.store.minPhysicalOffset, SIZE)
    return next
  }
  return it
}

for (const [title, files, expires] of [
  ['all its messages', [2], false],
  ['all its messages after retention', [0, 2], true],
  ['its first messages after retention', [0, 2, 3], true],
] as const) {
  test(`readers of a rebuilt queue wait for the repair of ${title}`, async () => {
    const before = await withQuietQueue(files, expires)
    const replica = await withQuietQueue(files, expires)
    const expected = before.bodies('Q')
    const offset = before.store.minOffset('Q', 0)
    await before.close()
    const damage = (disk: SimDisk): void => {
      disk.remove(pathOf(2))
      removeTree(disk, `${ROOT}/consumequeue`)
    }
    const it = reopened(before, damage, { replica: true })
    ok(it.store.minOffset('Q', 0) <= offset, 'the damaged messages count as expired')
    connect(it, replica)
    const { messages } = await it.getAwaited({ topic: 'Q', offset })
    const bodies = messages.map(({ body }) => Buffer.from(body).toString())
    deepEqual(bodies, expected)
  })
}

test('deleted oldest files are reported once, and the log then starts behind them', async () => {
  const before = await filled()
  await before.close()
  const it = reopened(before, (disk) => {
    for (const file of [0, 1]) disk.remove(pathOf(file))
  })
  it.store.repairFrom(NO_REPLICA)
  await it.runFor(120_000)
  deepEqual(
    it.store.damageReport.open.map(({ from, isLost, to }) => [from, to, isLost]),
    [[0, 2 * SIZE, true]],
  )
  equal(it.store.minPhysicalOffset, 2 * SIZE)
  equal(it.world.disk.exists(pathOf(1)), false)
  equal(it.store.lacksRecords, false)
  const next = reopened(it, () => {})
  equal(next.events('log_files_missing').length, 0)
  deepEqual(next.store.damageReport.open, [])
})

for (const checkpoint of ['apogee.checkpoint', 'checkpoint']) {
  test(`the oldest file is reported if it is deleted together with ${checkpoint}`, async () => {
    const it = reopened(await filled(), (disk) => {
      for (const path of [pathOf(0), `${ROOT}/${checkpoint}`]) disk.remove(path)
    })
    deepEqual(
      it.store.damageReport.open.map(({ from, to }) => [from, to]),
      [[0, SIZE]],
    )
  })
}

test('expired files are not reported if the checkpoint is lost after a crash', async () => {
  const before = await filled()
  before.store.options.retention = { ...before.store.options.retention, reservedMs: 100 }
  equal(before.store.deleteExpiredNow(), 3)
  await before.runFor(500)
  const it = reopened(before, (disk) => disk.remove(`${ROOT}/apogee.checkpoint`))
  deepEqual(it.store.damageReport.open, [])
})

test('the oldest files are kept as long as a replica has not answered', async () => {
  const it = reopened(await filled(), FAULTS['a deleted first file']!)
  it.store.repairFrom(() => Promise.reject(new Error('no answer')))
  await it.runFor(5000)
  equal(it.store.minPhysicalOffset, 0)
  equal(it.store.damageReport.open[0]?.isLost, false)
  const next = reopened(it, () => {})
  connect(next, await filled())
  await next.runFor(1000)
  deepEqual(next.bodies(), BODIES)
})

test('deleted oldest files are not fetched again onto a nearly full disk', async () => {
  const retention = { ...testOptions().retention, forcedRatio: 0 }
  const it = reopened(await filled(), FAULTS['a deleted first file']!, { retention })
  const requests = connect(it, await filled())
  await it.runFor(1000)
  equal(it.store.minPhysicalOffset, SIZE)
  deepEqual(requests, [])
})

test('deleted oldest files that may return stay in the log, unless the disk is nearly full', async () => {
  for (const [forcedRatio, start] of [
    [1, 0],
    [0, SIZE],
  ] as const) {
    const retention = { ...testOptions().retention, forcedRatio }
    const it = new TestStore(
      killed((await filled()).world),
      { retention },
      { mayReturn: () => true },
    )
    it.world.disk.remove(pathOf(0))
    it.store.open()
    it.store.repairFrom(NO_REPLICA)
    await it.runFor(1000)
    equal(it.store.minPhysicalOffset, start)
  }
})

test('the oldest files of a running store are reported and dropped, too', async () => {
  const it = await filled()
  it.store.repairFrom(NO_REPLICA)
  equal(it.bodies().length, BODIES.length)
  for (const file of [0, 1]) it.world.disk.remove(pathOf(file))
  await it.runFor(11_000)
  equal(it.store.minPhysicalOffset, 2 * SIZE)
  equal(it.store.damageReport.lostMessages, it.store.minOffset('T', 0))
  deepEqual(it.world.disk.list(`${ROOT}/commitlog`).length, 2)
})

test('a crash at any moment of retention raises no alarm', async () => {
  for (let steps = 0, isDone = false; !isDone; steps++) {
    const it = await filled()
    it.store.options.retention = { ...it.store.options.retention, reservedMs: 100 }
    equal(it.store.deleteExpiredNow(), 3)
    for (let i = 0; i < steps; i++) {
      it.world.clock.step()
      await new Promise(setImmediate)
    }
    isDone = !it.world.disk.exists(pathOf(2))
    const next = reopened(it, () => {})
    deepEqual(next.store.damageReport.open, [])
    deepEqual(next.events('queues_rebuilt'), [])
  }
})

test('files that another broker has deleted raise no alarm', async () => {
  const before = await filled()
  await before.close()
  await before.runFor(90_000)
  // Apache's broker writes to this file, and leaves the times of its checkpoint if it gets no message.
  const lock = before.world.disk.open(`${ROOT}/lock`, { create: true })
  lock.writeNow(Buffer.from('lock'), 0)
  lock.close()
  for (const lost of [[], [`${ROOT}/apogee.checkpoint`]]) {
    const it = reopened(before, (disk) => {
      for (const path of [pathOf(0), ...lost]) disk.remove(path)
    })
    deepEqual(it.store.damageReport.open, [])
    equal(it.store.minPhysicalOffset, SIZE)
  }
})

test('the last file is restored from its handle while messages are written to it', async () => {
  const it = await filled()
  it.store.repairFrom(NO_REPLICA)
  it.world.disk.remove(pathOf(3))
  const bodies = [...BODIES]
  for (let i = 0; i < 12; i++) {
    bodies.push(`late ${i}`)
    it.send({ body: bodies.at(-1)! })
    await it.runFor(1000)
  }
  equal(it.events('log_file_restored').length, 1)
  deepEqual(reopened(it, () => {}).bodies(), bodies)
})

test('a last file that is deleted just before a clean stop is restored', async () => {
  const it = await filled()
  it.world.disk.remove(pathOf(3))
  await it.close()
  deepEqual(reopened(it, () => {}).bodies(), BODIES)
})

test('a record that no replica has costs only that record', async () => {
  const replica = await filled()
  const [from, to] = [20, 21].map((offset) => replica.store.positionOf('T', 0, offset))
  zero(replica.world.disk, 1, from! - SIZE, from! - SIZE + 50)
  const it = reopened(await filled(), FAULTS['a deleted middle file']!, { replica: true })
  connect(it, replica)
  await it.runFor(5000)
  deepEqual(
    it.store.damageReport.open.map((damage) => [damage.from, damage.to, damage.isLost]),
    [[from, to, true]],
  )
  equal(it.events('log_range_lost').length, 1)
  deepEqual(bytesOf(it, 1).subarray(to! - SIZE), bytesOf(replica, 1).subarray(to! - SIZE))
})

test('a replica that serves single records repairs whole files with their padding', async () => {
  const replica = await filled()
  const it = reopened(await filled(), FAULTS['a deleted folder']!, { replica: true })
  const store = beside(it, replica)
  it.store.repairFrom((offset) => store.readRecord(offset, 0, true))
  await it.runFor(5000)
  deepEqual(it.store.damageReport.open, [])
  for (const file of [0, 1, 2, 3]) deepEqual(bytesOf(it, file), bytesOf(replica, file))
})

test('more damaged ranges than the checkpoint can list all survive a restart', async () => {
  const fill = (): [TestStore, number[]] => {
    const store = openNew(2, { checkpointIntervalMs: 60_000 })
    const sent = Array.from({ length: 200 }, () => store.sendAndWait({ body: 'x'.repeat(50) }))
    return [store, sent.map(({ physicalOffset }) => physicalOffset)]
  }
  const [[before, places], [replica]] = [fill(), fill()]
  const damaged = reopened(before, (disk) => {
    for (const at of places.filter((_, i) => i % 2 === 0))
      disk.corrupt(pathOf(Math.floor(at / SIZE)), (at % SIZE) + 100, 0xff)
  })
  damaged.store.repairFrom(() => Promise.resolve({ from: Infinity, isFinal: false }))
  await damaged.runFor(3000)
  equal(damaged.store.damageReport.open.length, 100)
  await damaged.close()
  const it = reopened(damaged, () => {})
  await replica.close()
  connect(it, replica)
  await it.runFor(5000)
  equal(it.store.lacksRecords, false)
  equal(it.bodies().length, 200)
})
