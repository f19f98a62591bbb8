import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { applyNow } from '@apogee/env'
import { processKill, type SimDisk } from '@apogee/env/sim'
import { logFileName } from '../commit-log/log-files.ts'
import { closing } from '../file-access.ts'
import type { OpenRole } from '../recovery/plan-open.ts'
import { readStoreFacts } from '../recovery/store-facts.ts'
import {
  killed,
  nextWorld,
  openNew,
  ROOT,
  recordingLogger,
  TestStore,
  testOptions,
  type World,
} from '../testing/store-fixture.ts'
import { prepareFiles } from './prepare-files.ts'

const SIZE = 8192
const COUNT = 60
const pathOf = (file: number): string => `${ROOT}/commitlog/${logFileName(file * SIZE)}`

type Harm = (disk: SimDisk) => void

const without =
  (...files: number[]): Harm =>
  (disk) => {
    for (const file of files) disk.remove(pathOf(file))
  }

const truncated =
  (file: number, size: number): Harm =>
  (disk) =>
    closing(disk.open(pathOf(file)), (handle) => {
      handle.truncate(size)
      handle.syncNow()
    })

/** A closed store with four log files. */
async function filled(count = COUNT): Promise<World> {
  const it = openNew(1)
  for (let i = 0; i < count; i++) it.sendAndWait({ body: `${i}`.padEnd(400, '.') })
  await it.close()
  return killed(it.world)
}

/** Yields the store as each crash during its preparation may leave it, opened again. */
function* afterCrashes(world: World, role: OpenRole): Generator<[TestStore, string]> {
  const { disk, prng } = world
  disk.syncDirectory(`${ROOT}/commitlog`)
  disk.startRecording()
  prepareFiles(readStoreFacts(disk, testOptions()), role, { disk, log: recordingLogger([]) })
  ok(disk.steps.length > 1, 'the plan has no steps')
  for (let step = 0; step < disk.steps.length; step++) {
    for (const [variant, image] of disk.crashImages(step, prng, 4).entries()) {
      const next = nextWorld(world, (clock) => image.crash(processKill(prng), clock))
      const it = new TestStore(next, { replica: role === 'replicated' })
      it.store.open()
      yield [it, `step ${step}, variant ${variant}`]
    }
  }
}

const CASES: [title: string, role: OpenRole, harms: Harm[], lost: number[]][] = [
  ['an absent log', 'alone', [without(0, 1, 2, 3)], []],
  ['missing first and last files', 'alone', [without(0, 1, 3)], [0, 1, 3]],
  ['a gap and a truncated file', 'replicated', [without(1), truncated(2, 3000)], [1, 2]],
  ['an absent replicated log', 'replicated', [without(0, 1, 2, 3)], [0, 1, 2, 3]],
]

for (const [title, role, harms, lost] of CASES) {
  test(`a crash while startup handles ${title} hides no loss and reuses no offset`, async () => {
    const world = await filled()
    for (const harm of harms) harm(world.disk)
    for (const [it, about] of afterCrashes(world, role)) {
      const { open } = it.store.damageReport
      for (const at of lost.map((file) => file * SIZE + (file === 3 ? 500 : 5000)))
        ok(
          open.some(({ from = 0, to = 0 }) => from <= at && at < to),
          `${about}: ${at} is not reported`,
        )
      equal(it.store.maxOffset('T', 0), COUNT, about)
      ok(it.store.maxPhysicalOffset > 3 * SIZE, about)
    }
  })
}

test('a crash while startup discards the checkpoint of a restored store keeps the restored messages', async () => {
  const [world, later] = [await filled(30), await filled()]
  for (const path of [`${ROOT}/checkpoint`, `${ROOT}/apogee.checkpoint`]) {
    const chunks = [later.disk.contents().get(path)!]
    applyNow(world.disk, [{ kind: 'replace', path, chunks }])
  }
  for (const [it, about] of afterCrashes(world, 'alone')) {
    deepEqual(it.store.damageReport.open, [], about)
    equal(it.bodies().length, 30, about)
  }
})
