import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { powerCut } from '@apogee/env/sim'
import { truncateClosedLog } from '../lifecycle/truncate-closed-log.ts'
import { copyForeign, foreignRecord, STALE_TRAILER } from '../testing/foreign-records.ts'
import { openPair, reopened, settle, stream } from '../testing/replica-pair.ts'
import {
  killed,
  nextWorld,
  openNew,
  ROOT,
  recordingLogger,
  type Sent,
  TestStore,
  type World,
} from '../testing/store-fixture.ts'
import { RangeSet } from './range-set.ts'

const LOG = `${ROOT}/commitlog/00000000000000000000`
const RANGES = `${ROOT}/apogee.checked`
const SYNC = { flushDiskType: 'SYNC_FLUSH' } as const
const OWN = ['a', 'b', 'c']

function sendOwn(it: TestStore): Sent[] {
  return OWN.map((body) => it.sendAndWait({ body }))
}

/** Changes the born time, which only the trailer covers. */
function damage({ disk }: World, { physicalOffset }: { physicalOffset: number }): void {
  disk.corrupt(LOG, physicalOffset + 47, 1)
}

function write({ disk }: World, path: string, bytes: Buffer, position: number): void {
  const file = disk.open(path, { create: true })
  file.writeNow(bytes, position)
  file.close()
}

function open(world: World): TestStore {
  const it = new TestStore(world, SYNC)
  it.store.open()
  return it
}

async function bodiesOf(it: TestStore): Promise<string[]> {
  return (await it.getAwaited()).messages.map(({ body }) => Buffer.from(body).toString())
}

/** Writes a record with a stale trailer and one without any, in the place of the messages from `queueOffset` on. */
function writeForeign(world: World, physicalOffset: number, queueOffset: number): void {
  const place = { physicalOffset, queueOffset, storeTimestamp: world.clock.wallMs() }
  const stale = foreignRecord({ body: 'stale', properties: STALE_TRAILER }, place)
  const next = { physicalOffset: physicalOffset + stale.length, queueOffset: queueOffset + 1 }
  const bare = foreignRecord({ body: 'bare' }, { ...place, ...next })
  write(world, LOG, Buffer.concat([stale, bare, Buffer.alloc(400)]), physicalOffset)
}

const replaceAbort = (world: World): void => {
  world.disk.remove(`${ROOT}/abort`)
  write(world, `${ROOT}/abort`, Buffer.from('4711'), 0)
}
const keepAbort = (world: World): void => {
  write(world, `${ROOT}/lock`, Buffer.from('lock'), 0)
  write(world, `${ROOT}/abort`, Buffer.alloc(0), 0)
}
const closeAsApache = (world: World): void => {
  world.disk.remove(`${ROOT}/abort`)
  write(world, `${ROOT}/checkpoint`, Buffer.from('00000000000000010000000000000001', 'hex'), 0)
}

for (const [title, leave] of [
  ['replaces the abort file and crashes', replaceAbort],
  ['keeps the abort file and crashes', keepAbort],
  ['stops cleanly', closeAsApache],
] as const) {
  test(`no record is dropped after another broker that ${title}`, async () => {
    for (const [isClean, kept] of [
      [true, 3],
      [false, 3],
      [true, 1],
      [false, 1],
    ] as const) {
      const first = openNew(1, SYNC)
      const sent = sendOwn(first)
      if (isClean) await first.close()
      const world = killed(first.world)
      writeForeign(world, sent[kept]?.physicalOffset ?? first.store.maxPhysicalOffset, kept)
      for (const name of ['apogee.queues', 'consumequeue/T/0/00000000000000000000']) {
        world.disk.remove(`${ROOT}/${name}`)
      }
      if (kept === 1) world.disk.remove(`${ROOT}/apogee.checkpoint`)
      leave(world)
      const second = open(world)
      second.sendAndWait({ body: 'own' })
      const expected = [...OWN.slice(0, kept), 'stale', 'bare', 'own']
      deepEqual(await bodiesOf(second), expected, `clean: ${isClean}, kept: ${kept}`)
      const third = await reopened(second, false)
      deepEqual(await bodiesOf(third), expected)
      deepEqual(third.store.damageReport.open, [])
    }
  })
}

test('earlier records stay checked after another broker has appended to the log', async () => {
  const first = openNew(2, SYNC)
  const sent = sendOwn(first)
  await first.close()
  const world = killed(first.world)
  writeForeign(world, first.store.maxPhysicalOffset, 3)
  closeAsApache(world)
  damage(world, sent[1]!)
  deepEqual(await bodiesOf(open(world)), ['a', 'c', 'stale', 'bare'])
})

test('the end of the log is checked whole after a power cut, before any checkpoint', async () => {
  const first = openNew(3, SYNC)
  const sent = sendOwn(first)
  const { disk, prng } = first.world
  const world = nextWorld(first.world, (clock) => disk.crash(powerCut(prng.fork()), clock))
  damage(world, sent[2]!)
  deepEqual(await bodiesOf(open(world)), ['a', 'b'])
})

test('a replica follows masters with and without trailers, and keeps their records over a power cut', async () => {
  const { master, slave } = openPair(4, SYNC)
  const sent = sendOwn(master)
  stream({ master, slave }, () => 50)
  settle(slave)
  copyForeign(slave, { body: 'stale', properties: STALE_TRAILER })
  copyForeign(slave, { body: 'bare' })
  const { disk, prng } = slave.world
  const cut = (): World =>
    nextWorld(slave.world, (clock) => disk.crash(powerCut(prng.fork()), clock))
  deepEqual(await bodiesOf(open(cut())), [...OWN, 'stale', 'bare'])
  await slave.resolve(slave.store.setReplica(false))
  const own = slave.sendAndWait({ body: 'own' })
  const world = cut()
  damage(world, sent[1]!)
  damage(world, own)
  deepEqual(await bodiesOf(open(world)), ['a', 'c', 'stale', 'bare'])
})

test('a truncated log stays checked, and takes records without trailers in the place of its end', async () => {
  const first = openNew(5, SYNC)
  const sent = sendOwn(first)
  await first.close()
  const { clock, disk } = first.world
  const cut = { at: sent[2]!.physicalOffset, end: first.store.maxPhysicalOffset, keep: '/kept/end' }
  const deps = { clock, disk, log: recordingLogger([]) }
  await first.resolve(truncateClosedLog(first.store.options, deps, cut))
  damage(first.world, sent[0]!)
  const second = new TestStore(killed(first.world), { ...SYNC, replica: true })
  second.store.open()
  copyForeign(second, { body: 'bare' })
  deepEqual(await bodiesOf(await reopened(second, true)), ['b', 'bare'])
})

test('the ranges survive damage to one of their two copies', async () => {
  for (const at of [20, 4096 + 20]) {
    const first = openNew(6, SYNC)
    const sent = sendOwn(first)
    await first.close()
    const world = killed(first.world)
    world.disk.corrupt(RANGES, at, 1)
    damage(world, sent[1]!)
    deepEqual(await bodiesOf(open(world)), ['a', 'c'])
  }
})

test('the scrub learns lost ranges again, as one range across log files', async () => {
  const first = openNew(7, SYNC)
  const sent = sendOwn(first)
  for (let i = 0; i < 20; i++) first.sendAndWait({ topic: 'Other', body: 'x'.repeat(1000) })
  await first.close()
  for (const at of [20, 4096 + 20]) first.world.disk.corrupt(RANGES, at, 1)
  const second = open(killed(first.world))
  equal(second.events('checked_ranges_lost').length, 1)
  await second.runFor(30_000)
  const world = killed(second.world)
  const [json] = Buffer.from(world.disk.contents().get(RANGES)!).toString().split('\n')
  deepEqual((JSON.parse(json!) as { ranges: unknown }).ranges, [[0, null]])
  damage(world, sent[1]!)
  deepEqual(await bodiesOf(open(world)), ['a', 'c'])
})

test('a full set of ranges forgets its shortest one', () => {
  const set = new RangeSet(2)
  set.add(0, 5)
  set.add(10, 30)
  equal(set.has(4), true)
  set.add(40, 41)
  deepEqual(
    [4, 10, 30, 40].map((offset) => set.has(offset)),
    [false, true, false, true],
  )
  set.add(30, 40)
  deepEqual(set.ranges, [{ from: 10, to: 41 }])
})
