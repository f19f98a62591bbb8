import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { processKill } from '@apogee/env/sim'
import { PROPERTIES_MAX_SIZE, parseProperties, TRAILER_SIZE } from '@apogee/protocol'
import { STALE_TRAILER } from '../testing/foreign-records.ts'
import { readRaw, reopened } from '../testing/replica-pair.ts'
import { nextWorld, openNew, ROOT, TestStore } from '../testing/store-fixture.ts'
import { APPEND_PROPERTIES_TOO_LARGE } from './commit-log-options.ts'

const LOG = `${ROOT}/commitlog/00000000000000000000`
const ANY_RECORD = { needsRecord: true, matchesTags: () => true, matchesRecord: () => true }

test('a record ends with one trailer, which covers all its other bytes', () => {
  const it = openNew(1)
  for (const [properties, stored] of [
    ['', ''],
    ['a\x01b\x02', 'a\x01b\x02'],
    ['a\x01b', 'a\x01b\x02'],
    [`a\x01b\x02${STALE_TRAILER}${STALE_TRAILER}`, 'a\x01b\x02'],
    [STALE_TRAILER, ''],
  ] as const) {
    const { physicalOffset, size } = it.sendAndWait({ body: 'x'.repeat(300), properties })
    const record = readRaw(it, physicalOffset, size)
    const crc = crc32(record.subarray(0, -TRAILER_SIZE)) & 0x7fffffff
    const digits = Buffer.from(String(crc).padStart(10, '0')).reverse().toString()
    equal(record.toString('latin1', 392), `${stored}__CRC32#\x01${digits}\x02`)
  }
})

test('no read returns the trailer, except for the stored bytes that a replica asks for', async () => {
  const first = openNew(2)
  const { size } = first.sendAndWait({ keys: 'k', tags: 't' })
  const expected = new Map(Object.entries({ KEYS: 'k', TAGS: 't' }))
  for (const isReopened of [false, true]) {
    const it = isReopened ? await reopened(first, true) : first
    const { store } = it
    deepEqual(it.get().messages[0]!.properties, expected)
    deepEqual(it.get({ filter: ANY_RECORD }).messages[0]!.properties, expected)
    const records = [
      await it.resolve(store.readRecord(0)),
      ...(await it.resolve(store.readRecords({ count: 1, position: [0], size: [size] }))),
      ...(await it.resolve(store.queryByKey('T', 'k', 1, 0, 1e15))).records,
      ...(await it.resolve(store.queryByTag('T', 't', 1, 0, 1e15))).records,
    ]
    const sizes = records.map((record) => [record!.length, record!.readInt32BE(0)])
    deepEqual(sizes, Array(4).fill([size - TRAILER_SIZE, size - TRAILER_SIZE]))
    deepEqual(await it.resolve(store.readRecord(0, 0, true)), readRaw(it, 0, size))
    deepEqual(await it.resolve(store.readRecordAnew(0, size)), readRaw(it, 0, size))
  }
})

test('properties up to their limit are accepted and delivered whole', async () => {
  const first = openNew(3, { commitLogFileSize: 1 << 20 })
  const all = [22, 21, 20, 19, 1, 0].flatMap((room) =>
    ['', '\x02'].map((end) => 'a\x01'.padEnd(PROPERTIES_MAX_SIZE - room - end.length, 'v') + end),
  )
  for (const properties of all) first.sendAndWait({ properties })
  equal(first.send({ properties: `${all.at(-2)}v` }).status, APPEND_PROPERTIES_TOO_LARGE)
  const it = await reopened(first, false)
  const delivered = it.readAll().map(({ properties }) => properties)
  deepEqual(delivered, all.map(parseProperties))
})

test('a record that fills a whole file is accepted and delivered', async () => {
  const first = openNew(4, { maxMessageSize: 8192 })
  const bodies = [21, 20, 19, 0].map((room) => 'x'.repeat(8192 - 8 - 92 - room))
  for (const body of bodies) first.sendAndWait({ body })
  deepEqual((await reopened(first, false)).bodies(), bodies)
})

test('a change of any byte of a record is detected and repaired', async () => {
  const first = openNew(5)
  const properties = 'amount\x01100\x02'
  const sent = ['a', 'b', 'c'].map((body) => first.sendAndWait({ body, properties }))
  const { physicalOffset, size } = sent[1]!
  const whole = readRaw(first, physicalOffset, size)
  const expected = first.readAll().map((message) => ({ ...message, body: [...message.body] }))
  await first.close()
  for (let at = 0; at < size; at++) {
    const { disk, prng } = first.world
    const world = nextWorld(first.world, (clock) => disk.crash(processKill(prng.fork()), clock))
    world.disk.corrupt(LOG, physicalOffset + at, 1 << (at % 8))
    const it = new TestStore(world)
    it.store.open()
    it.store.repairFrom(() => Promise.resolve(whole))
    const { messages } = await it.getAwaited()
    const delivered = messages.map((message) => ({ ...message, body: [...message.body] }))
    deepEqual(delivered, expected, `byte ${at}`)
    ok(whole.equals(readRaw(it, physicalOffset, size)), `byte ${at}`)
  }
})

test('a recent record is verified when it is read from the disk', async () => {
  const it = openNew(6)
  const { size } = it.sendAndWait({ properties: 'REAL_TOPIC\x01Orders\x02' })
  for (let i = 0; i < 20; i++) it.sendAndWait({ topic: 'Other', body: 'x'.repeat(500) })
  it.world.disk.corrupt(LOG, size - TRAILER_SIZE - 2, 1)
  equal(await it.resolve(it.store.readRecord(0)), null)
  equal(await it.resolve(it.store.readRecord(0, 0, true)), null)
  const places = { count: 1, position: [0], size: [size] }
  deepEqual(await it.resolve(it.store.readRecords(places)), [null])
  equal((await it.getAwaited()).count, 0)
})
