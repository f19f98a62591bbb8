import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { powerCut } from '@apogee/env/sim'
import { MessageSysFlag, RECORD_QUEUE_ID, RECORD_QUEUE_OFFSET, SystemTopic } from '@apogee/protocol'
import { fillWithHole } from '../commit-log/hole-record.ts'
import { fileName, UNIT_SIZE } from '../consume-queue/layout.ts'
import {
  killed,
  nextWorld,
  openNew,
  ROOT,
  type Sent,
  TestStore,
  type World,
} from '../testing/store-fixture.ts'
import { checkStore, type StoreCheckJob, type StoreCheckResult } from './check-store.ts'
import { FINDINGS_MAX } from './findings.ts'

const LOG_SIZE = 8192
const QUEUE_SIZE = 1000
const UNITS = QUEUE_SIZE / UNIT_SIZE
const logPath = (offset: number): string =>
  `${ROOT}/commitlog/${fileName(Math.floor(offset / LOG_SIZE), LOG_SIZE)}`
const queuePath = (file: number, queue = 'T/0'): string =>
  `${ROOT}/consumequeue/${queue}/${fileName(file, QUEUE_SIZE)}`

/** A stopped store. Queue T/0 has 120 messages in three files, and U/1 has one after every tenth of them. */
async function filled(
  more: (store: TestStore) => unknown = () => {},
): Promise<{ world: World; sent: Sent[] }> {
  const store = openNew(1)
  const sent: Sent[] = []
  for (let i = 0; i < 120; i++) {
    sent.push(store.send({ body: `message ${i}`.padEnd(100), tags: `tag${i}`, keys: `key${i}` }))
    if (i % 10 === 0) store.send({ topic: 'U', queueId: 1 })
  }
  store.runUntilAcks(132)
  await more(store)
  await store.close()
  return { world: store.world, sent }
}

function check(world: World, job: Partial<StoreCheckJob> = {}): Promise<StoreCheckResult> {
  const topics = { deletedEnds: new Map(), exists: () => true }
  return new TestStore(world).resolve(checkStore({ ...world, root: ROOT, topics, ...job }))
}

async function damageOf(world: World, job: Partial<StoreCheckJob> = {}): Promise<unknown[]> {
  const { damage } = await check(world, job)
  return damage.map(({ file, from, kind, to }) => [kind, file, from, to])
}

function edit(
  { disk }: World,
  path: string,
  position: number,
  length: number,
  change: (bytes: Buffer) => unknown,
): void {
  const file = disk.open(path, { create: true })
  const bytes = Buffer.alloc(length)
  file.readNow(bytes, 0, length, position)
  change(bytes)
  file.writeNow(bytes, position)
  file.close()
}

function flip(world: World, path: string, position: number, bit = 0): void {
  edit(world, path, position, 1, (bytes) => (bytes[0]! ^= 1 << bit))
}

function truncate({ disk }: World, path: string, size: number): void {
  const file = disk.open(path)
  file.truncate(size)
  file.close()
}

/** Leaves only the files that Apache's broker writes. */
function asApache({ disk }: World): void {
  for (const name of disk.list(ROOT)) if (name.startsWith('apogee.')) disk.remove(`${ROOT}/${name}`)
  const lock = disk.open(`${ROOT}/lock`, { create: true })
  lock.writeNow(Buffer.from('lock'), 0)
  lock.close()
}

function namedOffsets({ damage }: StoreCheckResult): number[] {
  const ranges = damage.flatMap(({ messages }) => messages.filter(({ topic }) => topic === 'T'))
  return ranges.flatMap(({ from, to }) => Array.from({ length: to - from }, (_, i) => from + i))
}

test('an intact store with delays, timers, half messages and an advanced queue has no damage', async () => {
  const { world } = await filled((store) => {
    store.sendAndWait({ topic: SystemTopic.SCHEDULE, properties: 'DELAY\x012\x02TAGS\x01a\x02' })
    store.sendAndWait({ topic: SystemTopic.TIMER, properties: 'TIMER_OUT_MS\x011800000000000\x02' })
    store.sendAndWait({ sysFlag: MessageSysFlag.TRANSACTION_PREPARED })
    store.store.advanceQueue('V', 0, 77)
    store.store.advanceQueue('W', 0, 60)
    store.sendAndWait({ topic: 'V', tags: 'größe' })
  })
  const { commitLogFileSize, damage, entries, notes, queues, records } = await check(world)
  deepEqual(
    [damage, notes, commitLogFileSize, records, entries, queues],
    [[], [], LOG_SIZE, 136, 135, 6],
  )
  flip(world, queuePath(0, `${SystemTopic.SCHEDULE}/0`), 18)
  flip(world, queuePath(0, `${SystemTopic.TIMER}/0`), 18)
  equal((await check(world)).damage.length, 2)
})

test('a flipped bit in any byte of a queue entry is reported for exactly that entry', async () => {
  const { world } = await filled()
  for (const offset of [0, 60, 119]) {
    const path = queuePath(Math.floor(offset / UNITS))
    for (let byte = 0; byte < UNIT_SIZE; byte++) {
      const args = [world, path, (offset % UNITS) * UNIT_SIZE + byte, (byte + 7) % 8] as const
      flip(...args)
      deepEqual(await damageOf(world), [['queue', path, offset, offset + 1]], `byte ${byte}`)
      flip(...args)
    }
  }
})

test('missing, truncated and surplus parts of a queue are reported', async () => {
  for (const file of [0, 1, 2]) {
    const { world } = await filled()
    const end = Math.min(120, (file + 1) * UNITS)
    truncate(world, queuePath(file), 3 * UNIT_SIZE + 5)
    deepEqual(await damageOf(world), [['queue', queuePath(file), file * UNITS + 3, end]])
    world.disk.remove(queuePath(file))
    deepEqual(await damageOf(world), [['queue', queuePath(file), file * UNITS, end]])
  }
  const { world } = await filled()
  edit(world, queuePath(2), 19 * UNIT_SIZE, 2 * UNIT_SIZE, (bytes) => bytes.copy(bytes, UNIT_SIZE))
  world.disk.remove(queuePath(0, 'U/1'))
  world.disk.remove(`${ROOT}/consumequeue/U/1`)
  deepEqual(await damageOf(world), [
    ['queue', queuePath(2), 120, 121],
    ['queue', `${ROOT}/consumequeue/U/1`, 0, 12],
  ])
})

test('a damaged record is reported with its message, also as the last one of an Apache store', async () => {
  for (const isApache of [false, true]) {
    const { sent, world } = await filled()
    if (isApache) asApache(world)
    for (const offset of [0, 61, 119]) {
      const { physicalOffset: from, size } = sent[offset]!
      const fields = [
        3,
        5,
        RECORD_QUEUE_ID + 3,
        RECORD_QUEUE_OFFSET + 7,
        RECORD_QUEUE_OFFSET + 4,
        100,
        189,
      ]
      for (const byte of fields) {
        const args = [world, logPath(from), (from % LOG_SIZE) + byte, 1] as const
        flip(...args)
        const result = await check(world)
        const found = result.damage.map((one) => [one.kind, one.from, one.to, one.repair])
        deepEqual(found, [['record', from, from + size, 'replica']], `byte ${byte} of ${offset}`)
        deepEqual([namedOffsets(result), result.lostMessages], [[offset], 1])
        flip(...args)
      }
    }
  }
})

test('a changed key is damage only where records were written with a checksum of all bytes', async () => {
  const { sent, world } = await filled()
  const { physicalOffset: from, size } = sent[3]!
  edit(world, logPath(0), from, size, (bytes) => bytes.write('KEY', bytes.indexOf('key3')))
  deepEqual(await damageOf(world), [['record', logPath(0), from, from + size]])
  equal((await check(world)).bodyOnlyRecords, 0)
  flip(world, `${ROOT}/checkpoint`, 7)
  const { bodyOnlyRecords, damage, notes } = await check(world)
  deepEqual([bodyOnlyRecords, damage], [132, []])
  match(notes.join(), /^apogee.checkpoint does not apply/)
})

test('a missing or truncated log file is reported with its messages', async () => {
  for (const isApache of [false, true]) {
    for (const start of [LOG_SIZE, 3 * LOG_SIZE]) {
      const { sent, world } = await filled()
      if (isApache) asApache(world)
      const offsetsFrom = (from: number): number[] =>
        sent
          .filter(
            ({ physicalOffset, size }) =>
              physicalOffset + size > from && physicalOffset < start + LOG_SIZE,
          )
          .map(({ queueOffset }) => queueOffset)
      for (const size of [500, 0]) {
        if (size > 0) truncate(world, logPath(start), size)
        else world.disk.remove(logPath(start))
        const result = await check(world)
        deepEqual(
          result.damage.map(({ file, kind }) => [kind, file]),
          [['log_file', logPath(start)]],
        )
        deepEqual(namedOffsets(result), offsetsFrom(start + size))
      }
    }
  }
})

test('missing first log files do not pass for retention', async () => {
  const { sent, world } = await filled()
  for (const path of [logPath(0), logPath(LOG_SIZE)]) world.disk.remove(path)
  deepEqual(await damageOf(world), [
    ['log_file', logPath(0), 0, LOG_SIZE],
    ['log_file', logPath(LOG_SIZE), LOG_SIZE, 2 * LOG_SIZE],
  ])
  const lost = sent.filter(({ physicalOffset }) => physicalOffset < 2 * LOG_SIZE)
  deepEqual(namedOffsets(await check(world)), [...lost.keys()])
})

test('a damaged key index is reported, and one of unknown sizes is noted', async () => {
  const { world } = await filled()
  const path = `${ROOT}/index/${world.disk.list(`${ROOT}/index`)[0]}`
  flip(world, path, 40 + 64 * 4 + 20 + 19)
  const found = [['index', path, undefined, undefined]]
  deepEqual(await damageOf(world), found)
  asApache(world)
  deepEqual(await damageOf(world, { indexSlots: 64, indexEntries: 200 }), found)
  match((await check(world)).notes.join(), /^the key index was not checked/)
})

test('entries of expired records are no damage', async () => {
  const { world } = await filled()
  asApache(world)
  for (const path of [logPath(0), logPath(LOG_SIZE), queuePath(0)]) world.disk.remove(path)
  const { damage, minOffset } = await check(world)
  deepEqual([damage, minOffset], [[], 2 * LOG_SIZE])
})

test('the checksums reveal damage that no record does, and are checked themselves', async () => {
  const { world } = await filled((store) => store.store.advanceQueue('V', 0, 77))
  flip(world, queuePath(1, 'V/0'), 26 * UNIT_SIZE + 19)
  deepEqual(await damageOf(world), [['queue', queuePath(1, 'V/0'), 50, 77]])
  world.disk.remove(queuePath(1, 'V/0'))
  world.disk.remove(`${ROOT}/consumequeue/V/0`)
  deepEqual(await damageOf(world), [['queue', `${ROOT}/consumequeue/V/0`, 76, 77]])
  flip(world, `${ROOT}/apogee.queues`, 30)
  deepEqual(await damageOf(world), [['queue', `${ROOT}/apogee.queues`, undefined, undefined]])
})

test("entries that a power failure has left behind a queue's end are damage only for Apache", async () => {
  const { sent, world } = await filled()
  edit(world, queuePath(0, 'U/1'), 12 * UNIT_SIZE, UNIT_SIZE, (bytes) => {
    bytes.writeBigInt64BE(BigInt(sent[119]!.physicalOffset))
    bytes.writeInt32BE(sent[119]!.size, 8)
  })
  deepEqual(await damageOf(world), [])
  asApache(world)
  deepEqual(await damageOf(world), [['queue', queuePath(0, 'U/1'), 12, 13]])
})

test('deleted and recreated topics are no damage, with or without a record of the deletion', async () => {
  const deletedEnds = new Map<string, number>()
  const { world } = await filled(async (store) => {
    store.sendAndWait({ queueId: 1 })
    for (const topic of ['T', 'U']) deletedEnds.set(topic, store.store.deleteTopic(topic))
    await store.runFor(2000)
    for (let i = 0; i < 3; i++) store.sendAndWait()
  })
  const exists = (topic: string): boolean => topic === 'T'
  const own = await check(world, { topics: { deletedEnds, exists } })
  deepEqual([own.damage, own.notes, own.entries], [[], [], 3])
  asApache(world)
  const apache = await check(world, {
    topics: { deletedEnds: new Map(), exists },
    indexSlots: 64,
    indexEntries: 200,
  })
  deepEqual([apache.damage, apache.entries], [[], 3])
  match(apache.notes.join(), /^queue 1 of T has records but no files[^,]*, unless[^,]*$/)
})

test("Apache's extension addresses, timer entries and light message queues are no damage", async () => {
  let light!: Sent
  const { world } = await filled((store) => {
    store.sendAndWait({ topic: SystemTopic.TIMER, properties: 'TIMER_OUT_MS\x011800000000000\x02' })
    light = store.sendAndWait({ properties: 'INNER_MULTI_DISPATCH\x01%LMQ%a\x02' })
  })
  asApache(world)
  edit(world, queuePath(0, `${SystemTopic.TIMER}/0`), 12, 8, (bytes) => bytes.fill(0))
  edit(world, queuePath(0, '%LMQ%a/0'), 0, QUEUE_SIZE, (bytes) => {
    bytes.writeBigInt64BE(BigInt(light.physicalOffset))
    bytes.writeInt32BE(light.size, 8)
  })
  edit(world, queuePath(0), 12, 8, (bytes) => bytes.writeBigInt64BE(-(2n ** 63n) + 40n))
  deepEqual(await damageOf(world), [['queue', queuePath(0), 0, 1]])
  world.disk.makeFolder(`${ROOT}/consumequeue_ext`)
  deepEqual(await damageOf(world), [])
})

test('hole records are noted, and are no damage', async () => {
  const { sent, world } = await filled()
  const hole = { from: sent[2]!.physicalOffset, to: sent[5]!.physicalOffset, storeMs: 1 }
  edit(world, logPath(0), hole.from, hole.to - hole.from, (bytes) =>
    fillWithHole(hole, LOG_SIZE, hole.from, bytes),
  )
  const { damage, notes } = await check(world)
  deepEqual(damage, [])
  match(notes.join(), new RegExp(`^hole records .* ${hole.from} to ${hole.to}$`))
})

test('a crash leaves no damage, neither before nor after the recovery', async () => {
  for (let seed = 1; seed <= 40; seed++) {
    const store = openNew(seed, { flushDiskType: seed % 3 === 0 ? 'SYNC_FLUSH' : 'ASYNC_FLUSH' })
    const { disk, prng } = store.world
    for (let round = prng.below(12); round >= 0; round--) {
      await store.runFor(prng.below(3000))
      for (let i = 0; i < 15; i++)
        store.send({
          queueId: prng.below(4),
          body: 'x'.repeat(prng.below(700)),
          tags: 'a',
          keys: 'k',
        })
    }
    await store.runFor(prng.below(seed % 4 === 0 ? 3 : 1500))
    const world =
      seed % 2 === 0
        ? killed(store.world)
        : nextWorld(store.world, (clock) => disk.crash(powerCut(prng.fork()), clock))
    const { crashed, damage } = await check(world)
    deepEqual([crashed, damage], [true, []], `seed ${seed}`)
    const next = new TestStore(world)
    next.store.open()
    next.sendAndWait()
    await next.close()
    deepEqual(await damageOf(world), [], `seed ${seed} after the recovery`)
  }
})

test('findings beyond the limit are counted, and a signal cancels the check', async () => {
  const count = 2 * FINDINGS_MAX + 100
  const { world } = await filled((store) => {
    for (let i = 0; i < count; i += 100) {
      for (let j = 0; j < 100; j++) store.send({ topic: 'V' })
      store.runUntilAcks(132 + i + 100)
    }
  })
  for (let i = 0; i < count; i += 2) {
    flip(world, queuePath(Math.floor(i / UNITS), 'V/0'), (i % UNITS) * UNIT_SIZE + 19)
  }
  const { damage, maxOffset, unlisted } = await check(world)
  deepEqual([damage.length, unlisted], [FINDINGS_MAX, 50])
  const stop = new AbortController()
  const progress = (done: number, total: number): void => {
    ok(done < total / 2 && total === maxOffset)
    if (done > 0) stop.abort(new Error('cancelled'))
  }
  await rejects(check(world, { signal: stop.signal, progress }), /cancelled/)
})
