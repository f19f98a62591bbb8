import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { testSeed } from '@apogee/base/testing'
import { killed, openNew, ROOT, type Sent, TestStore } from '../testing/store-fixture.ts'

const SEED = testSeed(40_200)
const COUNT = 300

test('records that are read together are those that are read one by one, wherever they lie', async () => {
  const prng = new Prng(SEED)
  const first = openNew(SEED)
  const send = (it: TestStore): Sent => it.sendAndWait({ body: 'x'.repeat(1 + prng.below(3000)) })
  const sent = Array.from({ length: COUNT }, () => send(first))
  await first.close()
  const it = new TestStore(killed(first.world))
  it.store.open()
  // The newest ones are in memory only, or there as well.
  for (let i = 0; i < 20; i++) sent.push(send(it))
  for (let run = 0; run < 30; run++) {
    const chosen = sent.filter(() => prng.below(10) < run % 10)
    for (let i = chosen.length - 1; i > 0; i--) {
      const other = prng.below(i + 1)
      ;[chosen[i], chosen[other]] = [chosen[other]!, chosen[i]!]
    }
    const position = chosen.map(({ physicalOffset }) => physicalOffset)
    const size = chosen.map((one) => one.size)
    const records = await it.resolve(it.store.readRecords({ count: chosen.length, position, size }))
    for (const [i, at] of position.entries()) {
      deepEqual(records[i], await it.resolve(it.store.readRecord(at, size[i])))
      ok(records[i] !== null)
    }
  }
  await it.close()
})

test('a damaged record is null, and a disk that cannot read is an error', async () => {
  const first = openNew(SEED)
  const sent = [0, 1, 2].map(() => first.sendAndWait({ body: 'x'.repeat(100) }))
  await first.close()
  const it = new TestStore(killed(first.world))
  const file = it.world.disk.open(`${ROOT}/commitlog/00000000000000000000`)
  file.writeNow(Buffer.from('y'), sent[1]!.physicalOffset + 110)
  file.close()
  it.store.open()
  const places = {
    count: 3,
    position: sent.map(({ physicalOffset }) => physicalOffset),
    size: sent.map(({ size }) => size),
  }
  const records = await it.resolve(it.store.readRecords(places))
  deepEqual(
    records.map((record) => record === null),
    [false, true, false],
  )
  it.world.disk.faults.failWhen((call) => call.kind === 'read', { code: 'EIO' })
  await rejects(it.resolve(it.store.readRecords(places)), { code: 'EIO' })
  it.world.disk.faults.clear()
  await it.close()
})

test('a bad place of the disk takes the record there, and not those around it', async () => {
  const first = openNew(SEED)
  const sent = [0, 1, 2].map((i) => first.sendAndWait({ body: `${i}`.repeat(100) }))
  await first.close()
  const it = new TestStore(killed(first.world))
  it.store.open()
  const bad = sent[1]!.physicalOffset
  it.world.disk.faults.failWhen(
    ({ kind, length, position }) => kind === 'read' && position <= bad && position + length > bad,
    { code: 'EIO' },
  )
  const read = ({ physicalOffset, size }: Sent): Promise<Buffer | null> =>
    it.resolve(it.store.readRecord(physicalOffset, size))
  // The store has read the block when it was opened, and forgets it with this.
  await rejects(it.resolve(it.store.readRecordAnew(bad, 0)), { code: 'EIO' })
  ok((await read(sent[0]!)) !== null)
  await rejects(read(sent[1]!), { code: 'EIO' })
  ok((await read(sent[2]!)) !== null)
  it.world.disk.faults.clear()
  ok((await read(sent[1]!)) !== null)
  await it.close()
})

test('the log counts as readable as long as the disk gives back some of it', async () => {
  const first = openNew(SEED)
  for (let i = 0; i < 20; i++) first.sendAndWait({ body: 'x'.repeat(1000) })
  await first.close()
  const it = new TestStore(killed(first.world))
  it.store.open()
  const isReadable = (): Promise<boolean> => it.resolve(it.store.isLogReadable())
  const { faults } = it.world.disk
  const places = new Set<string>()
  faults.failWhen(({ kind, length, path, position }) => {
    if (kind === 'read' && length === 1) places.add(`${path} ${position}`)
    return false
  }, {})
  for (let i = 0; i < 5; i++) ok(await isReadable())
  // The system has the places of earlier probes in memory.
  equal(places.size, 5)
  faults.failWhen(({ kind, position }) => kind === 'read' && position < 4096, { code: 'EIO' })
  ok(await isReadable())
  faults.failWhen(({ kind }) => kind === 'read', { code: 'EIO' })
  ok(!(await isReadable()))
  faults.clear()
  ok(await isReadable())
  await it.close()
})
