import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import type { Disk } from '@apogee/env'
import { powerCut } from '@apogee/env/sim'
import { checkStore } from '../check/check-store.ts'
import { removeTree } from '../folders.ts'
import {
  killed,
  makeWorld,
  nextWorld,
  ROOT,
  TestStore,
  type World,
} from '../testing/store-fixture.ts'

const QUEUES = `${ROOT}/consumequeue`
const LONG = `%RETRY%${'g'.repeat(120)}+`
const BY_CASE = ['orders', 'Orders', 'ORDERS', '%LMQ%a', '%LMQ%A', `${LONG}t`, `${LONG}T`]
const TOPICS = [...BY_CASE, 'CON', 'con', 'a|b', '%RETRY%a|b']
const FOREIGN = ['.DS_Store', '._00000000000000000000', 'Thumbs.db', 'desktop.ini', '.nfs0001']
const FOREIGN_FOLDERS = ['lost+found', '@eaDir', '.snapshot']

/** A store with the messages that each topic must have. */
class Model {
  it: TestStore
  readonly bodies = new Map(TOPICS.map((topic) => [topic, [] as string[]]))
  private readonly deleted = new Map<string, number>()

  constructor(world: World) {
    this.it = this.open(world)
  }

  open(world: World): TestStore {
    this.it = new TestStore(world, { flushDiskType: 'SYNC_FLUSH' })
    this.it.store.open(this.deleted)
    // A broker finishes the deletions that a crash has interrupted.
    for (const topic of this.deleted.keys())
      if (this.bodies.get(topic)!.length === 0) this.delete(topic)
    return this.it
  }

  send(topic: string): void {
    const bodies = this.bodies.get(topic)!
    bodies.push(`${topic} ${bodies.length}`)
    this.it.sendAndWait({ topic, body: bodies.at(-1)! })
  }

  delete(topic: string): void {
    this.deleted.set(topic, this.it.store.deleteTopic(topic))
    this.bodies.set(topic, [])
  }

  assertIntact(): void {
    for (const [topic, bodies] of this.bodies) deepEqual(this.it.bodies(topic), bodies)
    const complaints = this.it.logs.filter(({ level }) => level === 'error')
    deepEqual(complaints, [], `seed ${this.it.world.seed}`)
  }

  async closeAndCheck(): Promise<void> {
    await this.it.close()
    const topics = { deletedEnds: this.deleted, exists: () => true }
    const { damage } = await this.it.resolve(checkStore({ ...this.it.world, root: ROOT, topics }))
    deepEqual(damage, [])
  }
}

function litter(disk: Disk, folder: string): void {
  for (const name of disk.list(folder))
    if (disk.stat(`${folder}/${name}`)?.isFolder) litter(disk, `${folder}/${name}`)
  const nested = FOREIGN_FOLDERS.map((name) => `${name}/0/00000000000000000000`)
  for (const name of [...FOREIGN, ...nested])
    disk.open(`${folder}/${name}`, { create: true, size: 7 }).close()
}

async function filled(world: World): Promise<Model> {
  const model = new Model(world)
  for (const topic of [...TOPICS, ...TOPICS]) model.send(topic)
  await model.closeAndCheck()
  return model
}

test('topics that differ only in case or are invalid on Windows stay separate despite deletions, crashes and foreign files', async () => {
  for (let seed = 1; seed <= 12; seed++) {
    const isWindows = seed > 8
    const model = new Model(makeWorld(seed, { ignoresCase: true, isWindows }))
    const { prng } = model.it.world
    for (let step = 0; step < 60; step++) {
      const { world } = model.it
      const topic = TOPICS[prng.below(TOPICS.length)]!
      const choice = prng.below(16)
      if (choice === 0) model.open(killed(world))
      else if (choice === 1 && !isWindows)
        model.open(nextWorld(world, (clock) => world.disk.crash(powerCut(prng.fork()), clock)))
      else if (choice === 2) litter(world.disk, ROOT)
      else if (choice < 5) model.delete(topic)
      else if (choice < 7) await model.it.runFor(prng.below(40_000))
      else model.send(topic)
      model.assertIntact()
    }
    await model.closeAndCheck()
    model.open(model.it.world)
    model.assertIntact()
  }
})

test('a deleted topic frees its folder, also with foreign files in it', async () => {
  const world = makeWorld(1, { ignoresCase: true })
  const model = await filled(world)
  litter(world.disk, ROOT)
  model.open(world)
  for (const topic of TOPICS) model.delete(topic)
  await model.it.runFor(1000)
  model.send('ORDERS')
  await model.closeAndCheck()
  deepEqual(world.disk.list(QUEUES), ['ORDERS', 'variant.1', 'variant.2'])
  deepEqual(world.disk.list(`${QUEUES}/variant.1`), [])
})

test('on a case-sensitive file system, every topic has its usual folder', async () => {
  const world = makeWorld(1)
  await filled(world)
  deepEqual(world.disk.list(QUEUES), TOPICS.toSorted())
})

for (const [title, from, to] of [
  ['to a file system that ignores case', {}, { ignoresCase: true }],
  ['to a file system that respects case', { ignoresCase: true }, {}],
  ['from Windows', { isWindows: true }, {}],
] as const) {
  test(`a store can be copied ${title}`, async () => {
    const source = makeWorld(1, from)
    const model = await filled(source)
    const target = makeWorld(2, to)
    for (const [path, bytes] of source.disk.contents()) {
      const file = target.disk.open(path, { create: true })
      file.writeNow(bytes, 0)
      file.close()
    }
    // The copy has merged the folders.
    if ('ignoresCase' in to) removeTree(target.disk, QUEUES)
    model.open(target)
    model.assertIntact()
    await model.closeAndCheck()
    ok(target.disk.exists(`${QUEUES}/variant.2`))
    equal(target.disk.list(QUEUES).filter((name) => /^orders$/i.test(name)).length, 1)
  })
}
