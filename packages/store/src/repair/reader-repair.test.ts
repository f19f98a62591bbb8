import { deepEqual, equal, notEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { diskError, RepairScene } from '../testing/repair-scene.ts'
import { testRecord } from '../testing/test-record.ts'

const message = { topic: 'T', queueId: 0, queueOffset: 1 }
const NAMED = [{ topic: 'T', queueId: 0, from: 1, to: 2 }]

test('readers of a damaged record wait for one repair, which begins at once', async () => {
  const it = new RepairScene().connect()
  const waiting = it.readerFinds(100, { message, details: { hint: 1 } })
  equal(it.readerFinds(100), waiting)
  const place = { offset: 100, file: 'log', size: 100 }
  deepEqual(it.events('record_damaged'), [
    { event: 'record_damaged', ...place, ...message, hint: 1 },
  ])
  deepEqual([it.listed, it.queue.missing, it.damage.open[0]!.kind], [['100-200'], [], 'record'])
  equal(await it.ends(waiting), true)
  deepEqual([it.isIntact, it.asked, it.listed, it.dispatched], [true, [100], [], []])
})

test("a diverged replica's longer record does not overwrite the next intact record", async () => {
  const it = new RepairScene().connect()
  testRecord(100, { body: Buffer.from('a longer body') }).copy(it.intact, 100)
  it.corrupt(100)
  const before = Buffer.from(it.bytes)
  equal(await it.ends(it.queue.report(100, 205, {})), true)
  deepEqual([it.asked, it.bytes], [[100], before])
})

test('damage that a reader only suspects does not count as a missing record', () => {
  const it = new RepairScene()
  void it.readerFinds(100)
  deepEqual([it.queue.isOpen, it.queue.overlaps(0, 500)], [false, false])
  it.scanFinds(300)
  deepEqual([it.queue.isOpen, it.queue.overlaps(0, 500)], [true, true])
})

test('without replicas a reader skips the record, and its message is reported once', async () => {
  const it = new RepairScene()
  for (let i = 0; i < 2; i++) equal(it.readerFinds(100, { message }), null)
  await it.runFor(10)
  deepEqual([it.listed, it.lost], [['100-200 lost'], [[100, 200]]])
  deepEqual([it.events('record_damaged').length, it.events('messages_lost').length], [1, 1])
  deepEqual(it.damage.open[0]!.messages, NAMED)
})

test('a reader that skips one record of a larger range does not mark the rest as lost', async () => {
  const it = new RepairScene()
  it.scanFinds(100, 400)
  equal(it.readerFinds(100, { message }), null)
  deepEqual([it.listed, it.events('messages_lost')[0]!['messages']], [['100-400'], NAMED])
  it.queue.giveUp(100, 400)
  equal(it.readerFinds(100, { message }), null)
  await it.runFor(10)
  equal(it.events('messages_lost').length, 1)
})

test('a record inside a larger damaged range is logged as lost once, although readers skip it repeatedly', async () => {
  const it = new RepairScene().connect('no_copy')
  it.scanFinds(100, 400)
  equal(await it.ends(it.readerFinds(100, { message }), 10), true)
  for (let read = 0; read < 3; read++) equal(it.readerFinds(100, { message }), null)
  equal(it.events('messages_lost').length, 1)
})

test('a record that a reader has repaired in a confirmed range is dispatched in the background', async () => {
  const it = new RepairScene().connect('silent')
  it.scanFinds(100)
  await it.runFor(30_000)
  it.replica = 'has_copy'
  equal(await it.ends(it.readerFinds(100)), true)
  deepEqual([it.isIntact, it.queue.missing], [true, [[100, 200]]])
  await it.runFor(200)
  deepEqual([it.dispatched, it.queue.missing], [[100], []])
})

test('readers wait for an unresponsive replica, which is retried once a second', async () => {
  const it = new RepairScene().connect('silent')
  const waiting = it.readerFinds(100)
  equal(await it.ends(waiting, 500), false)
  deepEqual(it.events('record_copy_awaited'), [])
  equal(await it.ends(waiting, 70_000), false)
  equal(it.asked.length, 71)
  deepEqual(it.events('record_copy_awaited'), [{ event: 'record_copy_awaited', offset: 100 }])
  it.replica = 'has_copy'
  equal(await it.ends(waiting, 1000), true)
  equal(it.isIntact, true)
})

const ENDS_OF_A_WAIT: Record<string, (it: RepairScene) => void> = {
  'the store stops': (it) => it.queue.stop(),
  'the log is truncated': (it) => it.queue.truncatedFrom(0),
  'there is no replica any more': (it) => it.queue.repairFrom(null),
}

for (const [cause, act] of Object.entries(ENDS_OF_A_WAIT)) {
  test(`a reader stops waiting when ${cause}`, async () => {
    const it = new RepairScene().connect('silent')
    const waiting = it.readerFinds(100)
    await it.runFor(500)
    act(it)
    equal(await it.ends(waiting, 600), true)
    deepEqual(it.asked, [100])
  })
}

test('a stop during a request releases the reader without another pause', async () => {
  const it = new RepairScene().connect()
  const waiting = it.readerFinds(100)
  it.queue.stop()
  equal(await it.ends(waiting), true)
  equal(it.readerFinds(300), null)
  deepEqual(it.listed, ['100-200'])
})

test('a record is not requested before it is written', async () => {
  const it = new RepairScene().connect()
  it.written = 199
  const waiting = it.readerFinds(100)
  equal(await it.ends(waiting, 1500), false)
  it.written = 200
  equal(await it.ends(waiting, 1000), true)
  deepEqual(it.asked, [100])
})

test('a record without a copy is skipped, and the background repair takes over', async () => {
  const it = new RepairScene().connect('no_copy')
  equal(await it.ends(it.readerFinds(100)), true)
  equal(it.readerFinds(100), null)
  deepEqual([it.listed, it.queue.missing], [['100-200 lost'], []])
  it.replica = 'has_copy'
  await it.runFor(59_000)
  equal(it.readerFinds(100), null)
  await it.runFor(2000)
  deepEqual([it.isIntact, it.listed], [true, []])
})

test('a record without a copy is confirmed if a queue entry points to it', async () => {
  const it = new RepairScene().connect('no_copy')
  equal(await it.ends(it.readerFinds(100, { message })), true)
  deepEqual(it.queue.missing, [[100, 200]])
})

test('a reader continues if the scan for that confirmation fails', async () => {
  const it = new RepairScene().connect('no_copy')
  const answer = it.hold('answering')
  const waiting = it.readerFinds(100, { message })
  await it.runFor(10)
  it.readError = diskError('EMFILE')
  answer()
  equal(await it.ends(waiting), true)
  deepEqual([it.queue.missing, it.events('record_repair_failed').length], [[], 1])
})

test("a reader's report does not postpone the background repair", async () => {
  const it = new RepairScene().connect()
  it.scanFinds(500)
  void it.readerFinds(100)
  await it.runFor(300)
  equal(it.isIntact, true)
})

for (const [cause, renew] of [
  ['a minute later', (it: RepairScene) => it.runFor(60_000)],
  ['with another replica', (it: RepairScene) => Promise.resolve(void it.connect())],
] as const) {
  test(`a record that is damaged again after three repairs is skipped, and repaired ${cause}`, async () => {
    const it = new RepairScene().connect()
    for (let i = 0; i < 3; i++) {
      equal(await it.ends(it.readerFinds(100)), true)
      equal(await it.ends(it.readerFinds(300 + i * 100)), true)
    }
    equal(it.readerFinds(100), null)
    await renew(it)
    equal(await it.ends(it.readerFinds(100)), true)
  })
}

for (const [code, isWaiting] of [
  ['EIO', false],
  ['EROFS', false],
  ['ENOSPC', true],
] as const) {
  test(`a reader ${isWaiting ? 'waits' : 'does not wait'} if a repair fails with ${code}`, async () => {
    const it = new RepairScene().connect()
    it.writeError = diskError(code)
    equal(await it.ends(it.readerFinds(100), 500), !isWaiting)
  })
}

test('an offset from a client is reported as damage only if a replica has a record there', async () => {
  const it = new RepairScene().connect('no_copy')
  const read = { isDoubtful: true }
  equal(await it.ends(it.readerFinds(100, read)), true)
  equal(it.readerFinds(100, read), null)
  deepEqual([it.damage.foundByKind.record, it.events('record_damaged').length], [0, 1])
  it.replica = 'has_copy'
  equal(await it.ends(it.readerFinds(300, read)), true)
  deepEqual([it.damage.repairedByKind.record, it.listed], [1, []])
})

test('an offset from a client does not cause a suspected record to be marked as lost', () => {
  const it = new RepairScene().connect('silent')
  void it.readerFinds(100)
  it.queue.repairFrom(null)
  equal(it.queue.report(150, 250, { isDoubtful: true }), null)
  deepEqual(it.listed, ['100-200'])
})

test('an empty range is ignored', () => {
  const it = new RepairScene().connect()
  equal(it.queue.report(100, 100, {}), null)
  deepEqual(it.logs, [])
})

test('the repair attempts of up to 10,000 records are remembered', async () => {
  const it = new RepairScene().connect('no_copy')
  await it.ends(it.readerFinds(100))
  it.written = 0
  const read = { isDoubtful: true }
  for (let i = 1; i < 10_000; i++) void it.queue.report(1000 + i, 20_000, read)
  equal(it.readerFinds(100), null)
  void it.queue.report(11_000, 20_000, read)
  notEqual(it.readerFinds(100), null)
})

test('a damaged queue entry is counted once, while up to 10,000 are remembered', () => {
  const it = new RepairScene()
  for (let i = 1; i <= 10_000; i++) it.queue.reportUnit({ ...message, queueOffset: i })
  deepEqual(it.logs[0]!.fields, { event: 'queue_unit_damaged', ...message })
  it.queue.reportUnit(message)
  equal(it.queue.skippedUnits, 10_000)
  it.queue.reportUnit({ ...message, queueOffset: 0 })
  it.queue.reportUnit(message)
  equal(it.queue.skippedUnits, 10_002)
})

test('a truncation cancels the repair of an offset from a client', async () => {
  const it = new RepairScene().connect()
  const answer = it.hold('answering')
  const waiting = it.readerFinds(100, { isDoubtful: true })
  await it.runFor(10)
  it.queue.truncatedFrom(100)
  answer()
  equal(await it.ends(waiting, 1100), true)
  deepEqual([it.isIntact, it.queue.repairedBytes], [false, 0])
})

test("a truncation beyond a reader's record does not disturb its repair", async () => {
  const it = new RepairScene().connect()
  const waiting = it.readerFinds(100)
  it.queue.truncatedFrom(200)
  deepEqual([await it.ends(waiting), it.isIntact], [true, true])
})

test('the background repair continues a confirmed range while a reader waits for its first record', async () => {
  const it = new RepairScene().connect('silent')
  it.scanFinds(100, 400)
  void it.readerFinds(100)
  await it.runFor(100)
  it.replica = 'has_copy'
  await it.runFor(200)
  equal(it.isIntact, true)
})

test('a wait for a repair ends after a second, or with the repair', async () => {
  const it = new RepairScene().connect('silent')
  const repairing = it.readerFinds(100)!
  const outcomes: boolean[] = []
  const ask = (): void => void it.queue.endsSoon(repairing).then((one) => outcomes.push(one))
  ask()
  await it.runFor(1500)
  ask()
  ask()
  it.replica = 'has_copy'
  await it.runFor(900)
  deepEqual(outcomes, [false, true, true])
})
