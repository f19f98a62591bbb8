// Recovery of a log with places that the disk does not give back.
import { deepEqual, equal, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { powerCut } from '@apogee/env/sim'
import { killed, nextWorld, openNew, ROOT, type Sent, TestStore } from '../testing/store-fixture.ts'

const COUNT = 40
const FILE_SIZE = 1 << 15
const OPTIONS = { commitLogFileSize: FILE_SIZE, flushDiskType: 'SYNC_FLUSH' } as const
const PAGE = 4096

const BODIES: readonly string[] = Array.from({ length: COUNT }, (_, i) => `${i}:`.padEnd(1000, 'd'))

type End = 'kill' | 'power cut'

class Scene {
  readonly sent: readonly Sent[]
  readonly again: TestStore
  /** The log as it was written. */
  readonly whole: Buffer

  /**
   * Stores messages in two files of the log, and ends the process or the machine `laterMs` after that. `syncFails`: one
   * more message is sent, and the disk cannot sync it.
   */
  static async make(
    end: End,
    { laterMs = 0, properties = '', syncFails = false } = {},
  ): Promise<Scene> {
    const it = openNew(1, OPTIONS)
    const sent = BODIES.map((body) => it.sendAndWait({ body, properties }))
    await it.runFor(laterMs)
    if (syncFails) {
      it.world.disk.faults.failWhen(({ kind }) => kind === 'sync', { code: 'EIO' }, 1)
      it.send()
      it.runUntil(() => it.store.failure !== null)
    }
    return new Scene(it, sent, end)
  }

  private constructor(it: TestStore, sent: readonly Sent[], end: End) {
    this.sent = sent
    const files = [...it.world.disk.contents()].filter(([path]) => path.includes('/commitlog/'))
    files.sort(([a], [b]) => a.localeCompare(b))
    this.whole = Buffer.concat(files.map(([, bytes]) => bytes))
    const choice = powerCut(it.world.prng.fork(), { damage: 0 })
    const cut = (): TestStore['world'] =>
      nextWorld(it.world, (clock) => it.world.disk.crash(choice, clock))
    this.again = new TestStore(end === 'kill' ? killed(it.world) : cut(), OPTIONS)
  }

  /** Makes the log from `from` to `to` unreadable, until something is written there. */
  spoil(from: number, to: number): void {
    let isBad = true
    this.again.world.disk.faults.failWhen(
      ({ kind, length, path, position }) => {
        const start = Number(path.split('/').at(-1)) + position
        if (!path.includes('/commitlog/') || start >= to || start + length <= from) return false
        if (kind === 'write') isBad = false
        return isBad && kind === 'read'
      },
      { code: 'EIO' },
    )
  }

  /** Lets the store take its records from another copy of the log. */
  async repair(): Promise<void> {
    this.again.store.repairFrom((offset) => {
      const size = this.sent.find(({ physicalOffset }) => physicalOffset === offset)?.size
      return Promise.resolve(size === undefined ? null : this.whole.subarray(offset, offset + size))
    })
    await this.again.runFor(2000)
  }
}

for (const end of ['kill', 'power cut'] as const) {
  for (const place of ['inside', 'at the end'] as const) {
    test(`after a ${end}, a bad place ${place} of a log file takes the messages there, until a copy is found`, async () => {
      const scene = await Scene.make(end)
      const { again, sent } = scene
      const inFirst = sent.filter(({ physicalOffset }) => physicalOffset < FILE_SIZE).length
      const bad = place === 'inside' ? 12 : inFirst - 1
      const at = sent[bad]!.physicalOffset + 1
      scene.spoil(at, at + 1)
      const [damaged, ...more] = again.store.open().damaged
      deepEqual(more, [])
      const { from, to } = damaged!
      equal(to - from < 2 * PAGE, true)
      const isLost = (i: number): boolean =>
        from <= sent[i]!.physicalOffset && sent[i]!.physicalOffset < to
      equal(isLost(bad), true)
      deepEqual(
        again.bodies(),
        BODIES.filter((_, i) => !isLost(i)),
      )
      await scene.repair()
      deepEqual(again.bodies(), BODIES)
      equal(again.store.lacksRecords, false)
      await again.close()
    })
  }

  test(`after a ${end}, nothing is cut off while the end of the log cannot be read`, async () => {
    for (const isAll of [true, false]) {
      const scene = await Scene.make(end)
      const { again, sent } = scene
      scene.spoil(isAll ? 0 : sent.at(-1)!.physicalOffset, 2 * FILE_SIZE)
      throws(() => again.store.open(), { code: 'EIO' })
      again.world.disk.faults.clear()
      const later = new TestStore(killed(again.world), OPTIONS)
      later.store.open()
      deepEqual(later.bodies(), BODIES)
    }
  })
}

test('a message whose properties are padded with zeros is not taken for the end of the log before a bad place', async () => {
  for (const end of ['kill', 'power cut'] as const) {
    const scene = await Scene.make(end, {
      properties: `name\x01${'Smith'.padEnd(930, '\0')}`,
    })
    const { again, sent } = scene
    const { physicalOffset } = sent[6]!
    equal(physicalOffset % PAGE, 0, 'the message before it lies on whole pages')
    scene.spoil(physicalOffset, physicalOffset + 1)
    again.store.open()
    equal(again.bodies().includes(BODIES[COUNT - 2]!), true, end)
  }
})

test('a broker whose disk has failed to sync starts although the disk has a bad place, too', async () => {
  const scene = await Scene.make('kill', { syncFails: true })
  const { again, sent } = scene
  const at = sent[12]!.physicalOffset
  scene.spoil(at, at + 1)
  equal(again.store.open().damaged.length, 1)
  equal(again.bodies().at(-2), BODIES.at(-1))
})

test("a store of Apache's broker opens although the beginning of its newest log file cannot be read", async () => {
  const scene = await Scene.make('kill', { laterMs: 10_000 })
  const { again } = scene
  again.world.disk.remove(`${ROOT}/apogee.checkpoint`)
  scene.spoil(FILE_SIZE, FILE_SIZE + 1)
  equal(again.store.open().damaged.length, 1)
  equal(again.bodies().at(-1), BODIES.at(-1))
})
