import { deepEqual, equal, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { drainPromises } from '@apogee/env/sim'
import { killed, makeWorld, ROOT, TestStore, type World } from '../testing/store-fixture.ts'

const FILE_SIZE = 16_384
const OPTIONS = { commitLogFileSize: FILE_SIZE, flushDiskType: 'SYNC_FLUSH' } as const
const logFile = (start: number): string => `${ROOT}/commitlog/${String(start).padStart(20, '0')}`

/** Gives all files of a world one id, which differs between a store and its copy. */
function withFileId(world: World, id: string): World {
  Object.assign(world.disk, { fileId: () => id })
  return world
}

/** An open store whose checkpoint covers 30 messages in three files. `places` are their offsets in the log. */
async function openStore(): Promise<{ world: World; places: number[]; end: number }> {
  const it = new TestStore(withFileId(makeWorld(1), 'original'), OPTIONS)
  it.store.open()
  const places = Array.from({ length: 30 }, (_, i) => {
    it.sendAndWait({ body: `${i}`.padEnd(1300) })
    return it.store.positionOf('T', 0, i)
  })
  await it.world.clock.runForAsync(3000, drainPromises)
  return { world: killed(it.world), places, end: it.store.maxPhysicalOffset }
}

function zero({ disk }: World, from: number, to: number): void {
  const file = disk.open(logFile(from - (from % FILE_SIZE)))
  file.writeNow(Buffer.alloc(to - from), from % FILE_SIZE)
  file.close()
}

function opened(world: World, id: string): TestStore {
  const it = new TestStore(withFileId(killed(world), id), OPTIONS)
  it.store.open()
  return it
}

const HOLES: Record<string, (store: Awaited<ReturnType<typeof openStore>>) => void> = {
  'a log that is older than its checkpoint': ({ end, places, world }) =>
    zero(world, places[27]!, end),
  'zeros in the middle': ({ places, world }) => zero(world, places[2]!, places[4]!),
  'a missing last file': ({ world }) => world.disk.remove(logFile(2 * FILE_SIZE)),
  'a shortened last file': ({ world }) => world.disk.open(logFile(2 * FILE_SIZE)).truncate(2000),
  'a log that is older than the only checkpoint': ({ end, places, world }) => {
    world.disk.remove(`${ROOT}/apogee.checkpoint`)
    zero(world, places[22]!, end)
  },
}

for (const [name, spoil] of Object.entries(HOLES)) {
  test(`the copy of an open store does not open with ${name}, until the operator accepts the loss`, async () => {
    const store = await openStore()
    spoil(store)
    let { world } = store
    for (let attempt = 0; attempt < 2; attempt++) {
      world = withFileId(killed(world), 'copy')
      throws(() => new TestStore(world, OPTIONS).store.open(), { code: 'STORE_COPY_INCOMPLETE' })
    }
    world.disk.open(`${ROOT}/abort`).truncate(0)
    equal(opened(world, 'copy').store.positionOf('T', 0, 0), 0)
  })
}

test('the copy of an open store gets the messages that its queues lack', async () => {
  const { world } = await openStore()
  const folder = `${ROOT}/consumequeue/T/0`
  world.disk.remove(`${folder}/${world.disk.list(folder).at(-1)}`)
  const copy = opened(world, 'copy')
  equal(copy.store.maxOffset('T', 0), 30)
  equal(copy.events('store_is_copy').length, 1)
})

test('the original reads nothing again after a crash', async () => {
  const { end, world } = await openStore()
  equal(new TestStore(withFileId(world, 'original'), OPTIONS).store.open().from, end)
})

test('a store that is not known to be a copy opens, and reports the end that it lacks', async () => {
  const { end, places, world } = await openStore()
  zero(world, places[27]!, end)
  const damage = opened(world, 'original').events('log_damaged')
  deepEqual(
    damage.map(({ fields }) => [fields['from'], fields['to']]),
    [[places[27], end]],
  )

  const other = await openStore()
  other.world.disk.remove(logFile(2 * FILE_SIZE))
  // This is the remedy for STORE_LOG_MISSING.
  other.world.disk.open(`${ROOT}/abort`).truncate(0)
  equal(opened(other.world, 'original').events('log_files_missing').length, 1)
})
