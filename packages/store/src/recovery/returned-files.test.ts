import { deepEqual, equal, ok, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { applyNow } from '@apogee/env'
import type { SimDisk } from '@apogee/env/sim'
import { checkStore } from '../check/check-store.ts'
import { readCheckpoints } from '../checkpoint/apogee-checkpoint.ts'
import { writeAt } from '../file-access.ts'
import { folderOf, removeTree } from '../folders.ts'
import { dropQueueSums } from '../testing/queue-damage.ts'
import { killed, openNew, ROOT, TestStore } from '../testing/store-fixture.ts'

type Snapshot = Map<string, Uint8Array>

const SIZE = 8192
const OPTIONS = { consumeQueueFileSize: 200, indexEntries: 20 }
const BODIES = Array.from({ length: 60 }, (_, i) => `${i}`.padEnd(400, '.'))
const logFile = (file: number): string => `commitlog/${String(file * SIZE).padStart(20, '0')}`
const OLDEST = [logFile(0), logFile(1)]

function send(it: TestStore, bodies: readonly string[]): TestStore {
  for (const body of bodies) it.sendAndWait({ body, keys: body.slice(0, 3) })
  return it
}

async function stopped(it: TestStore): Promise<Snapshot> {
  await it.runFor(2000)
  await it.close()
  return it.world.disk.contents()
}

function remove(disk: SimDisk, names: readonly string[]): void {
  for (const name of names) removeTree(disk, `${ROOT}/${name}`)
}

/** Copies entries of the snapshot into the store, and keeps the other files of a directory. */
function copy(disk: SimDisk, snapshot: Snapshot, names: readonly string[]): void {
  for (const [path, bytes] of snapshot) {
    if (!names.some((name) => `${path}/`.startsWith(`${ROOT}/${name}/`))) continue
    disk.makeFolder(folderOf(path))
    disk.remove(path)
    applyNow(disk, [{ kind: 'replace', path, chunks: [bytes] }])
  }
}

function restore(disk: SimDisk, snapshot: Snapshot, names: readonly string[]): void {
  remove(disk, names)
  copy(disk, snapshot, names)
}

function restart(before: TestStore, change: (disk: SimDisk) => void = () => {}): TestStore {
  const it = new TestStore(killed(before.world), OPTIONS)
  change(it.world.disk)
  it.store.open()
  it.store.repairFrom(() => Promise.resolve(null))
  return it
}

async function repairsOf(it: TestStore): Promise<string[]> {
  const topics = { deletedEnds: new Map(), exists: () => true }
  const { damage } = await it.resolve(checkStore({ ...it.world, root: ROOT, topics }))
  return [...new Set(damage.map(({ repair }) => repair))]
}

/** Checks the messages, their keys and the findings, and that the next start is a usual one. */
async function assertServes(it: TestStore, bodies: readonly string[]): Promise<void> {
  await it.runFor(15_000)
  deepEqual(it.bodies(), bodies)
  for (const key of bodies.map((body) => body.slice(0, 3)))
    equal((await it.resolve(it.store.queryByKey('T', key, 8, 0, 2 ** 50))).records.length, 1, key)
  deepEqual(it.store.damageReport.open, [])
  await it.close()
  deepEqual(await repairsOf(it), [])
  deepEqual(
    restart(it).logs.filter(({ level }) => level === 'warn' || level === 'error'),
    [],
  )
}

/** A stopped store with four log files, and its snapshots after 25 messages and at the end. */
async function filled(): Promise<{ it: TestStore; early: Snapshot; late: Snapshot }> {
  const first = send(openNew(1, OPTIONS), BODIES.slice(0, 25))
  const early = await stopped(first)
  const it = send(restart(first), BODIES.slice(25))
  return { it, early, late: await stopped(it) }
}

for (const names of [OLDEST, ['commitlog']]) {
  test(`${names[0]} is used again, together with the messages sent in its absence`, async () => {
    const { it, late } = await filled()
    const without = send(
      restart(it, (disk) => remove(disk, names)),
      ['new'],
    )
    await without.runFor(2000)
    equal(without.store.damageReport.lostMessages, without.store.minOffset('T', 0))
    await without.close()
    copy(without.world.disk, late, names)
    ok((await repairsOf(without)).every((repair) => repair === 'start'))
    await assertServes(restart(without), [...BODIES, 'new'])
  })
}

test('queue offsets continue if the log is missing at the first start after 0.7.0', async () => {
  const { it, late } = await filled()
  const { checkpoint, own, sidecar } = readCheckpoints(it.world.disk, ROOT)
  const { files: _files, queueSums: _sums, ...older } = own!
  sidecar.saveNow(older, checkpoint)
  const without = restart(it, (disk) => remove(disk, ['commitlog', 'apogee.queues']))
  await stopped(send(without, ['new']))
  equal(without.store.damageReport.lostMessages, BODIES.length)
  const back = restart(without, (disk) => copy(disk, late, ['commitlog']))
  await assertServes(back, [...BODIES, 'new'])
})

test('returned files are noticed without the checkpoint that recorded their absence', async () => {
  const { it, late } = await filled()
  const without = restart(it, (disk) => remove(disk, OLDEST))
  await without.runFor(5000)
  await stopped(
    send(
      without,
      BODIES.map((body) => `n${body}`),
    ),
  )
  remove(without.world.disk, ['apogee.checkpoint'])
  const back = restart(without, (disk) => copy(disk, late, OLDEST))
  equal(back.bodies().length, 2 * BODIES.length)
})

test('a log volume that is mounted under a running store loses nothing', async () => {
  const { it, late } = await filled()
  const without = send(
    restart(it, (disk) => remove(disk, ['commitlog'])),
    ['new'],
  )
  restore(without.world.disk, late, ['commitlog'])
  await stopped(without)
  await assertServes(restart(without), [...BODIES, 'new'])
})

test('files that return before the log drops their placeholders are not deleted', async () => {
  const { it, late } = await filled()
  const without = restart(it, (disk) => remove(disk, OLDEST))
  copy(without.world.disk, late, OLDEST)
  await stopped(without)
  await assertServes(restart(without), BODIES)
})

test('a returned file is saved before the open file takes its place', async () => {
  const { it, late } = await filled()
  const without = send(
    restart(it, (disk) => remove(disk, [logFile(3)])),
    ['new'.padEnd(200)],
  )
  copy(without.world.disk, late, [logFile(3)])
  const files = await stopped(without)
  const [{ fields }] = without.events('log_file_set_aside') as [(typeof it.logs)[0]]
  deepEqual(files.get(fields['keep'] as string), late.get(`${ROOT}/${logFile(3)}`))
})

test('messages that a late mount hides are named, and their offsets are not reused', async () => {
  const { it, late } = await filled()
  const without = send(
    restart(it, (disk) => remove(disk, ['commitlog'])),
    ['new'],
  )
  await stopped(without)
  const back = restart(without, (disk) => restore(disk, late, ['commitlog']))
  await back.runFor(2000)
  const named = back.store.damageReport.open.flatMap(({ messages }) => messages)
  deepEqual(named, [{ topic: 'T', queueId: 0, from: 60, to: 61 }])
  equal(back.sendAndWait().queueOffset, 61)
})

test('a log that is deleted with its queues causes no finding, and offsets continue', async () => {
  let { it } = await filled()
  for (let round = 0; round < 2; round++) {
    it = restart(it, (disk) => remove(disk, ['commitlog', 'consumequeue', 'index']))
    deepEqual(it.store.damageReport.open, [])
    await stopped(it)
  }
  it = send(restart(it), ['new'])
  equal(it.store.maxOffset('T', 0), BODIES.length + 1)
  await assertServes(it, ['new'])
})

test("a restore of Apache's directories outranks the other files, and can be undone", async () => {
  const { it, early, late } = await filled()
  const names = ['commitlog', 'consumequeue', 'index']
  restore(it.world.disk, early, names)
  ok((await repairsOf(it)).every((repair) => repair === 'start'))
  const restored = send(restart(it), ['new'])
  deepEqual(restored.bodies(), [...BODIES.slice(0, 25), 'new'])
  deepEqual(
    restored.store.damageReport.open.filter(({ kind }) => kind !== 'index'),
    [],
  )
  await stopped(restored)
  await assertServes(
    restart(restored, (disk) => restore(disk, late, ['commitlog'])),
    BODIES,
  )
})

test('all messages that an older log lacks are named at the start', async () => {
  const { it, early } = await filled()
  const older = restart(it, (disk) => restore(disk, early, ['commitlog']))
  await older.runFor(2000)
  const named = older.store.damageReport.open.flatMap(({ messages }) => messages)
  deepEqual(named, [{ topic: 'T', queueId: 0, from: 25, to: 60 }])
})

test('checksums that were saved for a restored log do not apply to the original', async () => {
  const { it, early, late } = await filled()
  const names = ['commitlog', 'consumequeue', 'index', 'checkpoint', 'apogee.checkpoint']
  const restored = restart(it, (disk) => restore(disk, early, names))
  await stopped(send(restored, ['new']))
  await assertServes(
    restart(restored, (disk) => restore(disk, late, names)),
    BODIES,
  )
})

test("a topic that Apache's broker has deleted is not rebuilt from its checksums", async () => {
  const it = send(openNew(1, OPTIONS), BODIES)
  it.sendAndWait({ topic: 'deleted' })
  await stopped(it)
  const next = restart(it, (disk) => {
    writeAt(disk, `${ROOT}/lock`, 0, Buffer.from('lock'))
    // A copy of the store gives the files any order in time.
    copy(disk, disk.contents(), ['apogee.checkpoint'])
    remove(disk, ['consumequeue/deleted'])
  })
  deepEqual(next.store.topics(), ['T'])
})

for (const [how, renew] of Object.entries({
  copied: (disk: SimDisk) => copy(disk, disk.contents(), ['lock']),
  deleted: (disk: SimDisk) => remove(disk, ['lock']),
})) {
  test(`a ${how} lock file does not make lost files look like deletions by Apache`, async () => {
    const without = async (name: string): Promise<TestStore> => {
      const it = send(openNew(1, OPTIONS), BODIES)
      it.sendAndWait({ topic: 'other' })
      await stopped(it)
      return restart(it, (disk) => {
        renew(disk)
        remove(disk, [name])
      })
    }
    equal((await without(logFile(0))).events('log_files_missing').length, 1)
    equal((await (await without('consumequeue/other')).getAwaited({ topic: 'other' })).count, 1)
  })
}

for (const name of ['commitlog', logFile(3)]) {
  const crashedWithout = async (): Promise<{ it: TestStore; files: Snapshot }> => {
    const before = send(restart((await filled()).it), ['unsaved'])
    const it = new TestStore(killed(before.world), OPTIONS)
    const files = it.world.disk.contents()
    remove(it.world.disk, [name])
    throws(() => it.store.open(), { code: 'STORE_LOG_MISSING' })
    return { it, files }
  }

  test(`a crashed store waits for ${name}, and reuses no queue offset`, async () => {
    const { it, files } = await crashedWithout()
    const topics = { deletedEnds: new Map(), exists: () => true }
    const { notes } = await it.resolve(checkStore({ ...it.world, root: ROOT, topics }))
    ok(notes.some((note) => note.includes('does not start')))
    const back = restart(it, (disk) => copy(disk, files, [name]))
    await assertServes(send(back, ['new']), [...BODIES, 'unsaved', 'new'])
  })

  test(`a crashed store starts without ${name} once abort is emptied`, async () => {
    const next = new TestStore(killed((await crashedWithout()).it.world), OPTIONS)
    applyNow(next.world.disk, [{ kind: 'replace', path: `${ROOT}/abort`, chunks: [] }])
    ok(next.store.open().endMissing)
    equal(next.sendAndWait().queueOffset, BODIES.length)
  })
}

test('a crashed store whose log is deleted with its queues starts, and reports an older log', async () => {
  const next = new TestStore(killed(restart((await filled()).it).world), OPTIONS)
  remove(next.world.disk, ['commitlog', 'consumequeue', 'index'])
  ok(next.store.open().isOlder)
})

for (const [history, prepare] of Object.entries({
  'a stop': stopped,
  'a kill': (it: TestStore) => it.runFor(2000),
  retention: async (it: TestStore) => {
    await it.runFor(2000)
    it.store.options.retention = { ...it.store.options.retention, reservedMs: 100 }
    equal(it.store.deleteExpiredNow(), 3)
    await stopped(it)
  },
})) {
  test(`a restore after ${history} leaves both checkpoints behind, and survives a kill`, async () => {
    const { it, early } = await filled()
    const later = send(restart(it), ['later'])
    await prepare(later)
    const names = ['commitlog', 'consumequeue', 'index']
    const restored = restart(later, (disk) => restore(disk, early, names))
    await assertServes(restart(send(restored, ['new'])), [...BODIES.slice(0, 25), 'new'])
  })
}

test('older queues without checksums are rebuilt', async () => {
  const { it, early } = await filled()
  dropQueueSums(it.world.disk)
  await assertServes(
    restart(it, (disk) => restore(disk, early, ['consumequeue'])),
    BODIES,
  )
})

test('an older key index is completed', async () => {
  const { it, early } = await filled()
  await assertServes(
    restart(it, (disk) => restore(disk, early, ['index', 'apogee.index'])),
    BODIES,
  )
})

test('later files that a backup was copied over are saved in diverged/', async () => {
  const { it, early, late } = await filled()
  const restored = restart(it, (disk) => copy(disk, early, disk.list(ROOT)))
  deepEqual(restored.bodies(), BODIES.slice(0, 25))
  const files = restored.world.disk.contents()
  deepEqual(
    restored
      .events('log_file_set_aside')
      .slice(-2)
      .map(({ fields }) => files.get(fields['keep'] as string)),
    [2, 3].map((file) => late.get(`${ROOT}/${logFile(file)}`)),
  )
})

test('the check gives the remedy for a missing queue file without checksums', async () => {
  const { it } = await filled()
  remove(it.world.disk, ['apogee.checkpoint', `consumequeue/T/0/${'200'.padStart(20, '0')}`])
  deepEqual(await repairsOf(it), ['rebuild'])
  await assertServes(
    restart(it, (disk) => remove(disk, ['consumequeue'])),
    BODIES,
  )
})

for (const [failing, isDeleted] of [
  [/consumequeue/, true],
  [/consumequeue|apogee/, false],
] as const) {
  test(`queue offsets survive retention and a kill while syncs of ${failing.source} fail`, async () => {
    const it = openNew(1, OPTIONS)
    const { disk } = it.world
    disk.faults.failWhen(({ kind, path }) => kind === 'sync' && failing.test(path), { code: 'EIO' })
    it.sendAndWait({ topic: 'idle' })
    await send(it, BODIES).runFor(2000)
    it.store.options.retention = { ...it.store.options.retention, reservedMs: 100 }
    it.store.deleteExpiredNow()
    await it.runFor(5000)
    equal(disk.exists(`${ROOT}/${logFile(0)}`), !isDeleted)
    const next = restart(it)
    equal(next.sendAndWait({ topic: 'idle', body: 'next' }).queueOffset, 1)
    equal(next.sendAndWait().queueOffset, BODIES.length)
    await next.runFor(15_000)
    equal(next.bodies('idle').at(-1), 'next')
  })
}
