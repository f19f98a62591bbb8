import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { DiskFailure } from '@apogee/env'
import { APPEND_DISK_FULL } from '../commit-log/commit-log-options.ts'
import { messageStoreDefaults } from '../options.ts'
import { killed, openNew, TestStore } from '../testing/store-fixture.ts'
import { decideRetention, type RetentionOptions } from './retention.ts'

const HOUR_MS = 3_600_000
const defaults: RetentionOptions = { ...messageStoreDefaults.retention, forcibly: false }

/** Ages of the files in hours, oldest first. */
function decide(
  ages: readonly number[],
  state: { hour?: number; usedRatio?: number; asked?: boolean; retainFrom?: number },
  options: Partial<RetentionOptions> = {},
): [remove: number, forced: boolean, refuseWrites: boolean] {
  const { remove, forced, refuseWrites } = decideRetention(
    { ...defaults, ...options },
    {
      hour: state.hour ?? 12,
      usedRatio: state.usedRatio ?? 0.1,
      asked: state.asked ?? false,
      retainFrom: state.retainFrom ?? Number.POSITIVE_INFINITY,
      fileSize: 1,
      files: ages.map((age, i) => ({ start: i, ageMs: age * HOUR_MS })),
    },
  )
  return [remove, forced, refuseWrites]
}

test('retention removes the expected files, case by case', () => {
  const ages = [100, 80, 72, 71.9, 10]
  const cases: [string, ReturnType<typeof decide>, [number, boolean, boolean]][] = [
    ['nothing at noon with space', decide(ages, {}), [0, false, false]],
    ['expired ones at 04', decide(ages, { hour: 4 }), [3, false, false]],
    ['expired ones when asked', decide(ages, { asked: true }), [3, false, false]],
    ['at 75 % nothing', decide(ages, { usedRatio: 0.75 }), [0, false, false]],
    ['above 75 % expired ones', decide(ages, { usedRatio: 0.751 }), [3, false, false]],
    ['at 86 % only expired ones', decide(ages, { usedRatio: 0.86 }), [3, false, false]],
    [
      'at 86 % the oldest when forced deletion is on',
      decide(ages, { usedRatio: 0.86 }, { forcibly: true }),
      [5, true, false],
    ],
    ['at 85 % not yet', decide(ages, { usedRatio: 0.85 }, { forcibly: true }), [3, false, false]],
    ['above 90 % writes are refused', decide(ages, { usedRatio: 0.91 }), [3, false, true]],
    ['at 90 % not yet', decide(ages, { usedRatio: 0.9 }), [3, false, false]],
    [
      'files that a replica needs stay',
      decide(ages, { hour: 4, retainFrom: 2 }),
      [2, false, false],
    ],
    ['… the file it is in too', decide(ages, { hour: 4, retainFrom: 1.5 }), [1, false, false]],
    ['… when asked', decide(ages, { asked: true, retainFrom: 0 }), [0, false, false]],
    ['… at 89 %', decide(ages, { usedRatio: 0.89, retainFrom: 0 }), [0, false, false]],
    ['… not above 90 %', decide(ages, { usedRatio: 0.91, retainFrom: 0 }), [3, false, true]],
    [
      '… not when deletion is forced',
      decide(ages, { usedRatio: 0.86, retainFrom: 0 }, { forcibly: true }),
      [5, true, false],
    ],
    ['no files', decide([], { asked: true }), [0, false, false]],
    ['an unexpired one stops', decide([100, 5, 100], { hour: 4 }), [1, false, false]],
    ['several hours', decide(ages, { hour: 16 }, { deleteWhen: [4, 16] }), [3, false, false]],
    [
      'only so many in a pass',
      decide(Array<number>(30).fill(99), { hour: 4 }),
      [defaults.filesPerPassMax, false, false],
    ],
  ]
  for (const [name, actual, expected] of cases) deepEqual(actual, expected, name)
})

test('expired files go by themselves, the newest stays, and queues and index follow', async () => {
  const retention = { ...defaults, reservedMs: 20_000, deleteWhen: [...Array(24).keys()] }
  const it = openNew(1, { retention, indexEntries: 40 })
  for (let i = 0; i < 300; i++) {
    it.sendAndWait({ body: `${i}`.padEnd(200), keys: `k${i}`, queueId: i % 2 })
  }
  await it.runFor(12_000)
  const last = it.sendAndWait({ body: 'last', keys: 'last' })
  await it.runFor(70_000)
  const logFiles = it.world.disk.list('/data/store/commitlog')
  equal(logFiles.length, 1)
  ok(it.store.minPhysicalOffset > 0)
  equal(it.store.minPhysicalOffset, Number(logFiles[0]))
  ok(it.world.disk.list('/data/store/consumequeue/T/1').length <= 2)
  ok(it.world.disk.list('/data/store/index').length < 5)
  const min = it.store.minOffset('T', 0)
  ok(min > 0)
  equal(it.get({ offset: min }).status, 'FOUND')
  equal(it.get({ offset: 0 }).status, 'OFFSET_TOO_SMALL')
  const again = new TestStore(killed(it.world), { retention, indexEntries: 40 })
  const report = again.store.open()
  deepEqual(report.damaged, [])
  equal(again.store.minOffset('T', 0), min)
  equal(again.sendAndWait().queueOffset, last.queueOffset + 1)
})

test('a device that fills up refuses messages at 90 % and takes them again below', async () => {
  const it = openNew(2)
  it.sendAndWait({ body: 'before' })
  it.world.disk.setCapacity(Math.floor(it.world.disk.used / 0.95))
  await it.runFor(80_000)
  equal(it.send().status, 4)
  equal(it.events('disk_full').length, 1, 'told once')
  deepEqual(it.bodies(), ['before'])
  it.world.disk.setCapacity(2 ** 30)
  await it.runFor(20_000)
  equal(it.events('disk_space_back').length, 1)
  it.sendAndWait({ body: 'after' })
  deepEqual(it.bodies(), ['before', 'after'])
})

test('a disk that cannot remove costs space, not the broker', async () => {
  const retention = { ...defaults, reservedMs: 1000 }
  const it = openNew(3, { retention })
  for (let i = 0; i < 100; i++) it.sendAndWait({ body: 'x'.repeat(280) })
  await it.runFor(2000)
  it.sendAndWait()
  it.world.disk.faults.failWhen((call) => call.kind === 'remove', { code: 'EIO' }, 3)
  const files = (): number => it.world.disk.list('/data/store/commitlog').length
  equal(it.store.deleteExpiredNow(), 4)
  await it.runFor(100)
  equal(it.events('log_cleanup_failed').length, 1)
  equal(files(), 5, 'the files after the failed one stay, so the log has no gap')
  it.world.disk.faults.clear()
  it.store.deleteExpiredNow()
  await it.runFor(100)
  equal(files(), 1)
  equal(it.store.failure, null)
})

test('a disk that does not tell its space or the times of its files ends nothing', async () => {
  const it = openNew(5)
  const { disk } = it.world
  const fail = (): never => {
    throw new DiskFailure('ESTALE', 'stat', '/data/store')
  }
  const fill = (): void => {
    for (let i = 0; i < 60; i++) it.sendAndWait({ body: 'x'.repeat(300) })
  }
  fill()
  Object.assign(disk, { space: fail, stat: fail })
  fill()
  equal(it.store.expiringBelow, 0)
  await it.runFor(700_000)
  equal(it.store.deleteExpiredNow(), 0)
  // While the device is full, its space is looked at more often.
  disk.faults.failWhen((call) => call.kind === 'write', { code: 'ENOSPC' }, 1)
  it.send()
  await it.runFor(5000)
  equal(it.send().status, APPEND_DISK_FULL)
  Reflect.deleteProperty(disk, 'space')
  await it.runFor(5000)
  it.sendAndWait()
  await it.close()
  Reflect.deleteProperty(disk, 'stat')
  const again = new TestStore(killed(it.world))
  equal(again.store.open().crashed, false)
  equal(again.readAll().length, 121)
})

for (const [what, byMs] of [
  ['a minute', 60_000],
  ['73 hours', 73 * HOUR_MS],
  ['a year', 8760 * HOUR_MS],
] as const) {
  test(`a clock that is set by ${what}, either way, deletes nothing and keeps nothing for ever`, async () => {
    const retention = { ...defaults, deleteWhen: [...Array(24).keys()] }
    for (const direction of [1, -1]) {
      let it = openNew(4, { retention, cleanIntervalMs: 60_000 })
      const send = (): void => {
        for (let i = 0; i < 60; i++) it.sendAndWait({ body: 'x'.repeat(300) })
      }
      send()
      await it.runFor(90_000)
      it.world.clock.jumpWall(byMs * direction)
      send()
      await it.runFor(180_000)
      const about = `${what} × ${direction}`
      equal(it.store.minPhysicalOffset, 0, `${about}: while it runs`)
      await it.close()
      const world = killed(it.world)
      world.clock.jumpWall(-byMs * direction)
      it = new TestStore(world, { retention, cleanIntervalMs: 60_000 })
      it.store.open()
      await it.runFor(180_000)
      equal(it.readAll().length, 120, `${about}: after a restart`)
      it.store.options.retention = { ...retention, reservedMs: 400_000 }
      await it.runFor(120_000)
      ok(it.store.minPhysicalOffset > 0, `${about}: time has passed all the same`)
    }
  })
}
