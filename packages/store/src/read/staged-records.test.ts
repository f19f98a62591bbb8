import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { bodyCrc, crcWorkspace } from '@apogee/protocol'
import { killed, openNew, ROOT, TestStore } from '../testing/store-fixture.ts'
import { NO_QUERY } from './get-query.ts'

const LOG = `${ROOT}/commitlog/00000000000000000000`
const BODIES = ['a', 'b', 'c'].map((letter) => letter.repeat(400))
const LIMITS = { maxCount: 32, diskMaxCount: 32, maxBytes: 1 << 20, diskMaxBytes: 1 << 20 }

/** Returns a store that has its messages only on disk, with one bit changed at `damagedAt` in the second one. */
async function storeWith(damagedAt: number | null): Promise<{ it: TestStore; size: number }> {
  // A process has a workspace once it has computed many checksums.
  for (let i = 0; i < 2000 && crcWorkspace() === null; i++) bodyCrc(Buffer.alloc(200), 0, 200)
  const first = openNew(1)
  const { physicalOffset, size } = BODIES.map((body) => first.sendAndWait({ body }))[1]!
  await first.close()
  const it = new TestStore(killed(first.world))
  if (damagedAt !== null) {
    const bytes = Buffer.from(it.world.disk.contents().get(LOG)!)
    bytes[physicalOffset + damagedAt]! ^= 1
    it.world.disk.overwrite(LOG, bytes)
  }
  it.store.open()
  return { it, size }
}

interface Read {
  readonly isStaged: boolean
  readonly body: Buffer | null
}

/** Calls `meanwhile` from the callback of the read, before the body is copied. */
function read({ store }: TestStore, offset: number, meanwhile = (): void => {}): Promise<Read> {
  return new Promise((resolve) =>
    store.getMessage({ ...NO_QUERY, ...LIMITS, topic: 'T', queueId: 0, offset }, (result) => {
      meanwhile()
      resolve({ isStaged: result.stagedBody !== null, body: result.body })
    }),
  )
}

test('a read that starts during a staged one leaves its records intact, and returns the same bytes unstaged', async () => {
  const { it } = await storeWith(null)
  const whole = await it.resolve(read(it, 0))
  const inner: Promise<Read>[] = []
  const outer = await it.resolve(read(it, 0, () => inner.push(read(it, 1))))
  const { body, isStaged } = await it.resolve(inner[0]!)
  deepEqual([whole.isStaged, outer.isStaged, isStaged], [true, true, false])
  deepEqual(outer.body, whole.body)
  deepEqual(body, whole.body!.subarray(whole.body!.readInt32BE(0)))
  deepEqual(it.bodies(), BODIES)
})

test('a record with a changed byte is never staged, wherever that byte is', async () => {
  const { size } = await storeWith(null)
  const places = Array.from({ length: size }, (_, at) => at)
  // Within the body, testing a sample of positions is enough.
  for (const at of places.filter((one) => one < 92 || one > 484 || one % 50 === 0)) {
    const { it } = await storeWith(at)
    const { body, isStaged } = await it.resolve(read(it, 0))
    equal(isStaged, false, `byte ${at}`)
    ok(!body?.includes('bbbb'), `byte ${at}`)
  }
})
