import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { processKill, SimClock } from '@apogee/env/sim'
import { dropQueueSums } from '../testing/queue-damage.ts'
import { killed, openNew, ROOT, TestStore, type World } from '../testing/store-fixture.ts'

const TOPICS = ['A', 'B', 'C']
const QUEUES = `${ROOT}/consumequeue`

function bodiesOf(world: World): string[][] {
  const it = new TestStore(world, { flushDiskType: 'SYNC_FLUSH' })
  it.store.open()
  return TOPICS.map((topic) => it.bodies(topic))
}

function removeQueue({ disk }: World, topic: string): void {
  const folder = `${QUEUES}/${topic}/0`
  for (const name of disk.list(folder)) disk.remove(`${folder}/${name}`)
  disk.remove(folder)
  disk.remove(`${QUEUES}/${topic}`)
  disk.syncDirectory(QUEUES)
}

for (const isApache of [false, true]) {
  for (const lost of [TOPICS, ['A']]) {
    const title = `${lost.length} queues lost${isApache ? ' after an Apache broker' : ''}`
    test(`a rebuild of the queues that is interrupted at any moment is done again: ${title}`, async () => {
      const it = openNew(1, { flushDiskType: 'SYNC_FLUSH' })
      // The last files of the log have messages of A only, whose queue is also the first to be written.
      it.sendAndWait({ topic: 'A', body: 'first' })
      for (const topic of ['C', 'B', 'A']) {
        for (let i = 0; i < 80; i++) it.sendAndWait({ topic, body: `${i}` })
      }
      // After this time, an Apache broker's checkpoint does not cover the first files of the log.
      await it.runFor(5000)
      it.sendAndWait({ topic: 'A', body: 'late' })
      await it.runFor(3000)
      // Recovery reads this message, and notices that its queue is lost.
      it.sendAndWait({ topic: 'A', body: 'last' })
      const bodies = TOPICS.map((topic) => it.bodies(topic))
      const world = killed(it.world)
      for (const topic of lost) removeQueue(world, topic)
      if (isApache) world.disk.remove(`${ROOT}/apogee.checkpoint`)
      // With checksums, a single queue is rebuilt after the start instead.
      else if (lost.length === 1) dropQueueSums(world.disk)
      world.disk.syncDirectory(ROOT)
      world.disk.startRecording()
      const rebuilt = new TestStore(world, { flushDiskType: 'SYNC_FLUSH' })
      rebuilt.store.open()
      deepEqual(
        TOPICS.map((topic) => rebuilt.bodies(topic)),
        bodies,
      )
      await rebuilt.runFor(1500)
      const { steps } = world.disk
      ok(steps.length > 10)
      for (let step = 0; step < steps.length; step++) {
        const prng = new Prng(step)
        for (const [variant, image] of world.disk.crashImages(step, prng, 4).entries()) {
          const clock = new SimClock()
          const disk = image.crash(processKill(prng), clock)
          const about = `${steps[step]!.call.kind} ${steps[step]!.call.path} ${variant}`
          const found = bodiesOf({ seed: 1, clock, disk, prng })
          deepEqual(
            found.map(({ length }) => length),
            bodies.map(({ length }) => length),
            about,
          )
        }
      }
    })
  }
}

test('keys of an index file that was dropped are indexed again, also after another kill', async () => {
  const it = openNew(2)
  // An index file takes 199 keys.
  for (let i = 0; i < 500; i++) it.sendAndWait({ topic: 'A', body: '', keys: `k${i}` })
  await it.runFor(15_000)
  const world = killed(it.world)
  const files = world.disk.list(`${ROOT}/index`)
  const damaged = world.disk.open(`${ROOT}/index/${files[1]}`)
  damaged.writeNow(Buffer.alloc(40, 0xff), 0)
  damaged.close()
  const second = new TestStore(world)
  second.store.open()
  const third = new TestStore(killed(world))
  third.store.open()
  await third.runFor(1000)
  const missing: string[] = []
  for (let i = 0; i < 500; i++) {
    const { records } = await third.resolve(third.store.queryByKey('A', `k${i}`, 8, 0, 1e15))
    if (records.length !== 1) missing.push(`k${i} ${records.length}`)
  }
  deepEqual(missing, [])
})

test('keys are found after maxHashSlotNum or maxIndexNum was raised', async () => {
  for (const [indexSlots, indexEntries] of [
    [64, 400],
    [128, 200],
    [200, 1000],
  ] as const) {
    const it = openNew(3)
    for (let i = 0; i < 60; i++) it.sendAndWait({ topic: 'A', body: '', keys: `k${i}` })
    await it.runFor(15_000)
    await it.close()
    const next = new TestStore(killed(it.world), { indexSlots, indexEntries })
    next.store.open()
    await next.runFor(1000)
    const found: number[] = []
    for (let i = 0; i < 60; i++) {
      const { records } = await next.resolve(next.store.queryByKey('A', `k${i}`, 8, 0, 1e15))
      if (records.length === 1) found.push(i)
    }
    deepEqual(found.length, 60, `${indexSlots} slots`)
  }
})
