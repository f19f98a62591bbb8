import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { testSeed } from '@apogee/base/testing'
import { powerCut } from '@apogee/env/sim'
import { readAwaited } from '../testing/queue-damage.ts'
import { killed, nextWorld, openNew, ROOT, type Sent, TestStore } from '../testing/store-fixture.ts'

const SEED = testSeed(40_100)
const LOG = `${ROOT}/commitlog/00000000000000000000`
const COUNT = 40

const bodyOf = (i: number): string => `${i}:`.padEnd(80, String(i % 10))

/** Messages that only the disk has, since the store was opened again after them. */
async function written(
  damage: (store: TestStore, sent: Sent[]) => void,
  options = {},
): Promise<{ it: TestStore; sent: Sent[] }> {
  const first = openNew(SEED)
  const sent = Array.from({ length: COUNT }, (_, i) => first.sendAndWait({ body: bodyOf(i) }))
  await first.close()
  const it = new TestStore(killed(first.world), options)
  damage(it, sent)
  it.store.open()
  return { it, sent }
}

function change({ world }: TestStore, path: string, at: number): void {
  const file = world.disk.open(path)
  const byte = Buffer.alloc(1)
  file.readNow(byte, 0, 1, at)
  byte[0]! ^= 0x10
  file.writeNow(byte, at)
  file.syncNow()
  file.close()
}

const expected = (without: number): string[] =>
  Array.from({ length: COUNT }, (_, i) => bodyOf(i)).filter((_, i) => i !== without)

test('a record that was changed on the disk is never delivered; the queue goes on behind it', async () => {
  const prng = new Prng(SEED)
  for (let round = 0; round < 25; round++) {
    const place = prng.below(COUNT)
    let at = 0
    const { it, sent } = await written((store, all) => {
      const { physicalOffset, size } = all[place]!
      at = prng.below(size)
      change(store, LOG, physicalOffset + at)
    })
    const about = `seed ${SEED}, round ${round}: byte ${at} of message ${place}`
    deepEqual(it.bodies(), expected(place), about)
    deepEqual(it.bodies(), expected(place), about)
    const [told, ...more] = it.events('record_damaged')
    deepEqual(more, [], 'told once')
    const { file, offset, queueOffset } = told!.fields
    const { physicalOffset } = sent[place]!
    deepEqual([file, offset, queueOffset], [LOG, physicalOffset, place], about)
    deepEqual(it.store.damage, { found: 1, repaired: 0 })
    const lost = it.store.damageReport.open.flatMap(({ messages }) => messages)
    deepEqual(lost, [{ topic: 'T', queueId: 0, from: place, to: place + 1 }], about)
    const isInBody = at >= 88 && at < 168
    if (isInBody) equal(await it.resolve(it.store.readRecord(physicalOffset)), null, about)
  }
})

test('a damaged record is written anew from a copy, for good, and delivered', async () => {
  let whole = Buffer.alloc(0)
  const { it, sent } = await written((store, all) => {
    whole = Buffer.from(store.world.disk.contents().get(LOG)!)
    change(store, LOG, all[7]!.physicalOffset + 100)
    change(store, LOG, all[8]!.physicalOffset + 1)
  })
  const asked: number[] = []
  it.store.repairFrom((offset, size) => {
    asked.push(offset)
    return Promise.resolve(whole.subarray(offset, offset + size))
  })
  const bodies = await readAll(it)
  deepEqual(bodies, expected(-1))
  deepEqual(asked, [sent[7]!.physicalOffset, sent[8]!.physicalOffset])
  deepEqual(it.store.damage, { found: 2, repaired: 2 })
  deepEqual([it.store.damageReport.repairedByKind.record, it.store.damageReport.open], [2, []])
  const after = new TestStore(
    nextWorld(it.world, (clock) => it.world.disk.crash(powerCut(it.world.prng.fork()), clock)),
  )
  after.store.open()
  deepEqual(after.bodies(), expected(-1))
  deepEqual(after.events('record_damaged'), [])
})

test('a copy that is damaged too, or that nobody has, holds nobody up', async () => {
  for (const answer of ['same', 'none']) {
    const { it } = await written((store, all) => change(store, LOG, all[3]!.physicalOffset + 90))
    let asked = 0
    it.store.repairFrom((offset, size) => {
      asked++
      const bytes = Buffer.from(it.world.disk.contents().get(LOG)!)
      return Promise.resolve(answer === 'none' ? null : bytes.subarray(offset, offset + size))
    })
    deepEqual(await readAll(it), expected(3), answer)
    deepEqual(await readAll(it), expected(3), answer)
    equal(asked, 1, 'not with every pull')
  }
})

test('readers wait for whoever may have a copy and does not answer', async () => {
  let whole = Buffer.alloc(0)
  const { it } = await written((store, all) => {
    whole = Buffer.from(store.world.disk.contents().get(LOG)!)
    change(store, LOG, all[3]!.physicalOffset + 90)
  })
  let asked = 0
  it.store.repairFrom((offset, size) => {
    if (++asked < 3) return Promise.reject(new Error('the slave does not answer'))
    return Promise.resolve(whole.subarray(offset, offset + size))
  })
  deepEqual(await readAll(it), expected(-1))
  equal(asked, 3)
})

test('a queue entry that names a place where no record can be is rebuilt', async () => {
  for (const [field, at] of [
    ['the place', 3],
    ['the size', 8],
  ] as const) {
    const { it } = await written((store) =>
      change(store, `${ROOT}/consumequeue/T/0/00000000000000000000`, 5 * 20 + at),
    )
    equal((await readAwaited(it)).length, COUNT, field)
    equal(it.events('queue_unit_damaged').length, 1, field)
  }
})

for (const [title, places] of [
  ['two damaged heads', [1, 1]],
  ['a damaged head and a damaged queue offset', [1, 27]],
] as const) {
  test(`a queue keeps its last messages when the log is repaired before it is opened: ${title}`, async () => {
    let whole = Buffer.alloc(0)
    const { it, sent } = await written((store, all) => {
      whole = Buffer.from(store.world.disk.contents().get(LOG)!)
      for (const [i, at] of places.entries()) {
        change(store, LOG, all[COUNT - places.length + i]!.physicalOffset + at)
      }
    })
    // A master that takes back the end of its log repairs it in this way, before anybody uses the queues.
    const damaged = sent.slice(-places.length)
    const sizes = new Map(damaged.map(({ physicalOffset, size }) => [physicalOffset, size]))
    it.store.repairFrom((offset) => {
      const size = sizes.get(offset)
      return Promise.resolve(size === undefined ? null : whole.subarray(offset, offset + size))
    })
    for (const { physicalOffset, size } of [...damaged.toReversed(), ...damaged]) {
      await it.resolve(it.store.readRecordAnew(physicalOffset, size))
    }
    it.store.repairFrom(null)
    deepEqual(it.bodies(), expected(-1))
    deepEqual(it.events('consume_queue_truncated'), [])
  })
}

/** As `bodies`, for reads that wait for promises. */
async function readAll(it: TestStore): Promise<string[]> {
  const bodies: string[] = []
  for (let offset = 0; offset < COUNT; ) {
    const { messages, nextBeginOffset } = await it.getAwaited({ offset })
    bodies.push(...messages.map(({ body }) => Buffer.from(body).toString()))
    offset = nextBeginOffset
  }
  return bodies
}
