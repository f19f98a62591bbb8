import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { powerCut } from '@apogee/env/sim'
import { STORED } from '../commit-log/ack-queue.ts'
import { copyForeign } from '../testing/foreign-records.ts'
import {
  killed,
  nextWorld,
  openNew,
  ROOT,
  TestStore,
  type World,
} from '../testing/store-fixture.ts'

const SYNC = { flushDiskType: 'SYNC_FLUSH' } as const
const LOG = `${ROOT}/commitlog/00000000000000000000`

function afterPowerCut(world: World): World {
  const choice = powerCut(world.prng.fork())
  const next = nextWorld(world, (clock) => world.disk.crash(choice, clock))
  world.disk.powerOff()
  return next
}

/** A value padded with zeros to a fixed width, as other systems write them; at the end of the properties or not. */
function padded(width: number, isLast: boolean): string {
  const name = `name\x01${'Smith'.padEnd(width, '\0')}`
  return isLast ? name : `${name}\x02CLUSTER\x01c\x02`
}

test('zeros in properties cost no synced message, after a kill or a power cut', () => {
  for (let seed = 1; seed <= 240; seed++) {
    const it = openNew(seed, SYNC)
    const prng = new Prng(seed)
    const width = [16, 64, 600, 1500][seed % 4]!
    it.sendAndWait({ body: 'x'.repeat(prng.below(600)) })
    it.sendAndWait({ body: 'padded', properties: padded(width, prng.chance(0.3)) })
    for (let i = 0; i < 5; i++) it.sendAndWait({ body: `after${i}` })
    ok(it.acks.every(({ outcome }) => outcome === STORED))
    const isKill = seed % 3 > 0
    const again = new TestStore(isKill ? killed(it.world) : afterPowerCut(it.world), SYNC)
    const report = again.store.open()
    deepEqual(report.damaged, [], `seed ${seed}`)
    equal(again.readAll().length, 7, `seed ${seed}, width ${width}, kill: ${isKill}`)
  }
})

test('zeros in properties without a trailer cost no synced message', () => {
  for (let seed = 1; seed <= 60; seed++) {
    const it = openNew(seed, { ...SYNC, replica: true })
    const width = [16, 64, 600, 1500][seed % 4]!
    copyForeign(it, { body: 'x'.repeat(new Prng(seed).below(600)) })
    copyForeign(it, { body: 'padded', properties: padded(width, false) })
    copyForeign(it, { body: 'after' })
    const again = new TestStore(seed % 3 > 0 ? killed(it.world) : afterPowerCut(it.world), SYNC)
    deepEqual(again.store.open().damaged, [], `seed ${seed}`)
    equal(again.readAll().length, 3, `seed ${seed}, width ${width}`)
  }
})

test('the last record survives a power cut although its properties are padded with zeros', () => {
  const it = openNew(1, SYNC)
  it.sendAndWait({ body: 'padded', properties: padded(1500, true) })
  const again = new TestStore(afterPowerCut(it.world), SYNC)
  again.store.open()
  deepEqual(again.bodies(), ['padded'])
})

test('after a mere kill a record that does not hold is damage, and those behind it stay', () => {
  for (const flushDiskType of ['ASYNC_FLUSH', 'SYNC_FLUSH'] as const) {
    for (const at of [2, 30, 150]) {
      const it = openNew(5, { flushDiskType })
      const sent = [...Array(30).keys()].map((i) => it.sendAndWait({ body: `${i}:`.padEnd(600) }))
      const victim = sent[6]!
      it.world.disk.corrupt(LOG, victim.physicalOffset + at, 0xff)
      const again = new TestStore(killed(it.world), { flushDiskType })
      const from = victim.physicalOffset
      deepEqual(again.store.open().damaged, [{ from, to: from + victim.size }])
      for (const offset of [0, 5, 7, 29]) {
        const [message] = again.get({ offset, maxCount: 1, diskMaxCount: 1 }).messages
        equal(Number.parseInt(Buffer.from(message!.body).toString(), 10), offset)
      }
      equal(again.sendAndWait().queueOffset, 30)
    }
  }
})

test('a log file whose creation a kill has interrupted survives a later power cut', async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const it = openNew(seed, { flushDiskType: 'ASYNC_FLUSH' })
    const body = 'x'.repeat(3000)
    it.sendAndWait({ body })
    it.sendAndWait({ body })
    await it.runFor(3000)
    const second = `${ROOT}/commitlog/00000000000000008192`
    it.send({ body })
    await it.runFor(100)

    const restarted = new TestStore(killed(it.world), { flushDiskType: 'ASYNC_FLUSH' })
    // The kill came after the sync of the empty file, and before that of its name.
    const { disk } = restarted.world
    disk.remove(second)
    disk.syncDirectory(`${ROOT}/commitlog`)
    const file = disk.open(second, { create: true, size: 8192 })
    file.syncNow()
    file.close()
    restarted.store.open()
    restarted.sendAndWait({ body: `${body}flushed` })
    await restarted.runFor(3000)
    const last = new TestStore(afterPowerCut(restarted.world))
    last.store.open()
    equal(last.bodies().at(-1), `${body}flushed`, `seed ${seed}`)
  }
})

test('the abort file names the boot behind the process id; without it a power cut is possible', () => {
  const it = openNew(6, { processId: 4711 })
  const path = `${ROOT}/abort`
  const text = Buffer.from(it.world.disk.contents().get(path)!).toString()
  deepEqual(text.split('\n', 2), ['4711', `boot=${it.world.disk.bootId()}`])
  it.sendAndWait({ body: 'kept' })
  const torn = it.sendAndWait({ body: 'T'.repeat(300) })
  it.sendAndWait({ body: 'behind' })
  it.world.disk.corrupt(LOG, torn.physicalOffset + 200, 0xff)
  const file = it.world.disk.open(path)
  // As Apache's broker and older ones of ours leave it.
  file.truncate(4)
  file.close()
  const again = new TestStore(killed(it.world))
  deepEqual(again.store.open().damaged, [])
  deepEqual(again.bodies(), ['kept'])
})

for (const [title, behind, isKept] of [
  ['are dropped if their sector continues with noise', 'f1e2d3c4b5a69788', false],
  ['are kept at the end of the log', '0000000000000000', true],
  ['are kept before a torn record', '00000100daa30000', true],
] as const) {
  test(`after a power cut, properties with invalid UTF-8 and no trailer ${title}`, () => {
    const it = openNew(7, { ...SYNC, replica: true })
    copyForeign(it, { body: 'first' })
    const last = copyForeign(it, { body: 'last', properties: 'name\x01Smith\x02' })
    const file = it.world.disk.open(LOG)
    file.writeNow(Buffer.from(`fffe${behind}`, 'hex'), last.physicalOffset + last.size - 2)
    file.syncNow()
    file.close()
    const again = new TestStore(afterPowerCut(it.world), SYNC)
    again.store.open()
    deepEqual(again.bodies(), isKept ? ['first', 'last'] : ['first'])
  })
}
