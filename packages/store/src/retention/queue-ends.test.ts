import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import { killed, openNew, ROOT, TestStore } from '../testing/store-fixture.ts'

const SEEDS = seeds({ quick: 25, long: 300 })
const TOPICS = ['busy', 'rare', 'idle']
const FAILING = [/consumequeue/, /consumequeue|apogee\.queues/, /consumequeue|apogee/, /checkpoint/]
const body = '.'.repeat(1500)

async function expire(it: TestStore): Promise<void> {
  await it.runFor(200)
  it.store.options.retention = { ...it.store.options.retention, reservedMs: 100 }
  it.store.deleteExpiredNow()
  await it.runFor(3000)
}

const logFilesOf = ({ world }: TestStore): number => world.disk.list(`${ROOT}/commitlog`).length

test('queue offsets survive retention and a kill, whichever files cannot be saved', () =>
  SEEDS.each(async (seed) => {
    const [it, prng] = [openNew(seed), new Prng(seed)]
    const { disk } = it.world
    const send = (count: number): void => {
      for (let i = 0; i < count; i++)
        it.sendAndWait({ topic: TOPICS[prng.chance(0.8) ? 0 : 1 + prng.below(2)]!, body })
    }
    send(prng.below(10))
    await it.runFor(prng.below(3000))
    const failing = FAILING[prng.below(FAILING.length + 2)]
    const isFailing = ({ kind, path }: { kind: string; path: string }): boolean =>
      kind === 'write' && failing?.test(path) === true
    disk.faults.failWhen(isFailing, { code: prng.chance(0.7) ? 'ENOSPC' : 'EIO' })
    send(5 + prng.below(15))
    // Another program may also take the space that retention frees.
    if (failing === undefined) disk.setCapacity(prng.chance(0.5) ? disk.used : 0)
    await expire(it)
    const ends = TOPICS.map((topic) => it.store.maxOffset(topic, 0))
    const next = new TestStore(killed(it.world))
    next.world.disk.setCapacity(2 ** 30)
    next.store.open()
    deepEqual(
      TOPICS.map((topic) => next.sendAndWait({ topic }).queueOffset),
      ends,
    )
  }))

test('retention frees a full device on which no queue was ever saved', async () => {
  const it = openNew(1)
  for (let i = 0; i < 20; i++) it.sendAndWait({ body })
  it.world.disk.setCapacity(it.world.disk.used)
  await expire(it)
  equal(logFilesOf(it), 1)
})

test('a file with the only record of the end of a queue stays until that end is saved', async () => {
  const it = openNew(1)
  it.sendAndWait({ topic: 'idle' })
  for (let i = 0; i < 20; i++) it.sendAndWait({ body })
  const before = logFilesOf(it)
  it.world.disk.setCapacity(it.world.disk.used)
  await expire(it)
  equal(logFilesOf(it), before)
  ok(it.events('log_cleanup_failed').length > 0)
  it.world.disk.setCapacity(it.world.disk.used + 32_768)
  await expire(it)
  equal(logFilesOf(it), 1)
})
