import { deepEqual, equal, ok, rejects, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import { powerCut } from '@apogee/env/sim'
import type { MessageExt } from '@apogee/protocol'
import { prepareFolders, removeTree } from '../folders.ts'
import { DLedgerStore, dledgerEntry } from '../testing/dledger-store.ts'
import {
  makeWorld,
  nextWorld,
  ROOT,
  TestStore,
  testOptions,
  type World,
} from '../testing/store-fixture.ts'
import type { Conversion, Converted } from './conversion.ts'
import { convertStore } from './convert-store.ts'

const source = {
  root: '/old',
  logFolders: ['/old/commitlog', '/old/dledger-n0/data'],
  brokerName: 'broker-a',
  selfId: 'n0',
}
const DAMAGED = { code: 'CONVERT_SOURCE_DAMAGED' }
const TABLE = '{"offsetTable":{"T@g":{0:3}}}'

function setUp(seed: number, count = 60, plainFiles = 0): { world: World; old: DLedgerStore } {
  const world = makeWorld(seed)
  const { prng } = world
  const old = new DLedgerStore(world.disk, source.root, plainFiles)
  old.write('config/consumerOffset.json', Buffer.from(TABLE))
  for (let i = 0; i < 5; i++) old.add({ topic: 'Early' })
  while (old.messages.length < count) {
    if (prng.chance(0.1)) old.elect()
    // Each message of a batch has its own entry.
    const batch = { queueId: prng.below(2), storeTimestamp: old.nowMs }
    for (let left = prng.below(4); left >= 0; left--) {
      const properties = new Map([['UNIQ_KEY', `key-${old.messages.length}`]])
      old.add({
        ...batch,
        properties,
        body: Buffer.alloc(20 + prng.below(500), 97 + prng.below(26)),
      })
    }
  }
  return { world, old }
}

function convert(world: World, more: Partial<Conversion> = {}): Promise<Converted> {
  return new TestStore(world).resolve(
    convertStore({ ...world, source, target: testOptions(), ...more }),
  )
}

function open(world: World): TestStore {
  const it = new TestStore(world)
  const { crashed, records } = it.store.open()
  deepEqual(
    { crashed, records },
    { crashed: false, records: 0 },
    'the first start recovers nothing',
  )
  return it
}

function summary({
  body,
  properties,
  queueId,
  queueOffset,
  storeTimestamp,
  topic,
}: MessageExt): string {
  return JSON.stringify([
    topic,
    queueId,
    queueOffset,
    storeTimestamp,
    [...properties],
    String(Buffer.from(body)),
  ])
}

function textOf({ disk }: World, path: string): string {
  return String(Buffer.from(disk.contents().get(`${ROOT}/${path}`)!))
}

function assertHolds(world: World, messages: readonly MessageExt[]): TestStore {
  const it = open(world)
  const found = it.store
    .topics()
    .flatMap((topic) => it.store.queuesOf(topic).flatMap((id) => it.readAll(topic, id)))
  deepEqual(found.map(summary).toSorted(), messages.map(summary).toSorted())
  equal(textOf(world, 'config/consumerOffset.json'), TABLE)
  return it
}

function assertIncomplete(world: World): void {
  throws(() => new TestStore(world).store.open(), { code: 'STORE_RESTORE_INCOMPLETE' })
}

test('messages, queue ends and keys carry over from mixed and expired logs, and the source is unchanged', () =>
  seeds({ quick: 6, long: 300 }).each(async (seed) => {
    const { old, world } = setUp(seed, 130, seed % 3)
    const min = (seed % 2) * 8192
    if (min > 0) world.disk.remove(`/old/${old.fileOf(0)}`)
    old.overwrite(old.end + 8192, Buffer.alloc(1))
    const files = (): unknown =>
      [...world.disk.contents()].filter(([path]) => path.startsWith('/old'))
    const before = structuredClone(files())
    const kept = old.messages.filter(({ physicalOffset }) => physicalOffset >= min)
    equal((await convert(world)).records, kept.length)
    deepEqual(structuredClone(files()), before)
    ok(world.disk.list(`${ROOT}/index`).length > 0)
    const it = assertHolds(world, kept)
    ok(it.store.minPhysicalOffset >= old.end)
    for (const key of ['key-100', `key-${old.messages.length - 1}`]) {
      equal((await it.resolve(it.store.queryByKey('T', key, 4, 0, 1e15))).records.length, 1)
    }
    equal(it.sendAndWait({ topic: 'Early' }).queueOffset, 5)
    await it.close()
    removeTree(world.disk, `${ROOT}/consumequeue`)
    equal(new TestStore(world).store.open().records, kept.length + 1, 'the log alone is valid')
  }))

test('deleted topics stay deleted, while undispatched entries are kept', async () => {
  const { old, world } = setUp(1, 5)
  const kept = [...old.messages]
  for (const queueId of [0, 0, 1]) old.add({ topic: 'Again', queueId })
  old.deleteTopic('Again')
  kept.push(old.add({ topic: 'Again' }))
  old.add({ topic: 'Gone' })
  old.deleteTopic('Gone')
  kept.push(old.add({ topic: 'Late' }, false))
  deepEqual((await convert(world)).skipped, [
    { topic: 'Again', records: 3 },
    { topic: 'Gone', records: 1 },
  ])
  assertHolds(world, kept)
})

test('a store without consume queues keeps all records', async () => {
  const { old, world } = setUp(1)
  removeTree(world.disk, '/old/consumequeue')
  await convert(world)
  assertHolds(world, old.messages)
})

test('repeated and skipped queue offsets result in the queue that Apache served', async () => {
  const { old, world } = setUp(1, 5)
  const kept = [...old.messages]
  old.add({ topic: 'Early', queueOffset: 3 }, false)
  kept.push({ ...old.add({ topic: 'Early', queueOffset: 9 }), queueOffset: 5 })
  await convert(world)
  assertHolds(world, kept)
})

test('files keep their ages', async () => {
  const { old, world } = setUp(1, 5)
  for (let i = 0; i < 3; i++) old.add({ body: Buffer.alloc(5000), storeTimestamp: 2e6 + i * 1000 })
  await convert(world)
  equal(textOf(world, 'config/fileAges.json'), `{"${2 ** 46}":2000,"${2 ** 46 + 8192}":1000}`)
})

test('a torn tail is dropped, and reported if its message was already visible', () =>
  seeds({ quick: 12, long: 400 }).each(async (seed) => {
    const { old, world } = setUp(seed, 20)
    const size = dledgerEntry(0, 1, old.add({ topic: 'Early' }, seed % 2 === 1)).length
    const lost = seed < 3 ? 2 : 1 + world.prng.below(size)
    old.overwrite(old.end - lost, Buffer.alloc(lost))
    old.write('abort', Buffer.from('1'))
    equal((await convert(world)).lostMessages, seed % 2)
    const it = open(world)
    equal(it.get({ topic: 'Early' }).count, 5)
    equal(it.sendAndWait({ topic: 'Early' }).queueOffset, 5 + (seed % 2))
  }))

test('truncated entries of an earlier term are not converted', async () => {
  const { old, world } = setUp(1, 5)
  old.elect()
  for (const offset of [old.end, old.end + 500]) {
    old.overwrite(offset, dledgerEntry(offset, 1, { topic: 'Early', queueOffset: 5 }))
  }
  await convert(world)
  assertHolds(world, old.messages)
})

test('damage before the last entry stops the conversion, even after a crash', () =>
  seeds({ quick: 20, long: 1000 }).each(async (seed) => {
    const { old, world } = setUp(seed, 40, seed % 2)
    old.write('abort', Buffer.from('1'))
    const { physicalOffset } = old.messages[world.prng.below(old.messages.length - 1)]!
    // The size, magic, checksum, log offset or body.
    const offset = physicalOffset + [0, 4, 8, 32, 88][seed % 5]! + world.prng.below(4)
    world.disk.corrupt(`/old/${old.fileOf(offset)}`, offset % 8192, 1 << world.prng.below(8))
    await rejects(convert(world), { ...DAMAGED, message: new RegExp(old.fileOf(offset)) })
    assertIncomplete(world)
  }))

test('missing files, and damage that only the consume queues reveal, stop the conversion', async () => {
  const faults: ((old: DLedgerStore, world: World) => void)[] = [
    (old, { disk }) => disk.remove(`/old/${old.fileOf(8192)}`),
    (old, { disk }) => disk.remove(`/old/${old.fileOf(old.end)}`),
    (old) => old.overwrite(0, Buffer.alloc(8192)),
    (old) => old.overwrite(old.messages.at(-1)!.physicalOffset + 90, Buffer.from('!')),
    (old) => old.overwrite(old.messages[2]!.physicalOffset + 93, Buffer.from('X')),
  ]
  for (const fault of faults) {
    const { old, world } = setUp(1)
    fault(old, world)
    await rejects(convert(world), DAMAGED)
  }
})

test('a wrong source, a used target and a full volume are refused', async () => {
  const { world } = setUp(1)
  const elsewhere = { ...source, logFolders: ['/old/commitlog', '/old/dledger-n1/data'] }
  await rejects(convert(world, { source: elsewhere }), { code: 'CONVERT_SOURCE_NOT_FOUND' })
  const target = testOptions({ commitLogFileSize: 4096 })
  await rejects(convert(world, { target }), { code: 'STORE_CONFIG_MISMATCH' })
  const { free, total } = world.disk.space('/old')
  world.disk.setCapacity(total - free + 10_000)
  await rejects(convert(world), { code: 'CONVERT_NO_SPACE' })
  world.disk.setCapacity(total)
  const first = convert(world)
  await rejects(convertStore({ ...world, source, target: testOptions() }), { code: 'STORE_LOCKED' })
  await first
  await rejects(convert(world), { code: 'CONVERT_TARGET_NOT_EMPTY' })
})

test('a signal, or a broker that starts on the source, leaves an incomplete store', async () => {
  const { old, world } = setUp(1)
  await rejects(convert(world, { signal: AbortSignal.abort() }), { name: 'AbortError' })
  assertIncomplete(world)
  const progress = (): void => old.write('lock', Buffer.from('lock'))
  await rejects(convert(world, { progress }), { code: 'CONVERT_SOURCE_RUNNING' })
  assertIncomplete(world)
})

function syncSource({ disk }: World): void {
  for (const path of disk.contents().keys()) {
    disk.open(path).syncNow()
    for (let at = path.length; at > 0; at = path.lastIndexOf('/', at - 1)) {
      prepareFolders(disk, [path.slice(0, at)])
    }
  }
}

test('a disk error and power failure at any step leave a complete or a refused store [full]', () =>
  seeds({ quick: 1, long: 10 }).each(async (seed) => {
    for (let step = 0, isReached = true; isReached; step++) {
      const { old, world } = setUp(seed, 30, seed % 2)
      syncSource(world)
      let calls = 0
      world.disk.faults.failWhen(({ path }) => !path.startsWith('/old') && calls++ === step, {
        code: 'EIO',
      })
      const isDone = await convert(world).then(
        () => true,
        () => false,
      )
      isReached = calls > step
      const next = nextWorld(world, (clock) =>
        world.disk.crash(powerCut(new Prng(seed + step)), clock),
      )
      const isMarked = next.disk.exists(`${ROOT}/restoring`)
      if (isMarked) assertIncomplete(next)
      if (!isDone && (isMarked || !next.disk.exists(`${ROOT}/commitlog`))) await convert(next)
      assertHolds(next, old.messages)
    }
  }))
