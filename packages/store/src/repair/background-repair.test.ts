import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { diskError, RepairScene } from '../testing/repair-scene.ts'

/** The pauses between the requests to the replica. */
function pausesOf({ askedMs }: RepairScene): number[] {
  return askedMs.slice(1).map((ms, i) => Math.round(ms - askedMs[i]!))
}

test('a reported range is copied from a replica, dispatched and removed from the report', async () => {
  const it = new RepairScene().connect()
  await it.runFor(1000)
  it.scanFinds(100, 300)
  deepEqual([it.listed, it.queue.missing, it.queue.isOpen], [['100-300'], [[100, 300]], true])
  equal(it.damage.open[0]!.kind, 'record')
  await it.runFor(300)
  deepEqual([it.listed, it.queue.missing, it.queue.isOpen], [[], [], false])
  deepEqual([it.isIntact, it.dispatched, it.queue.repairedBytes], [true, [100, 200], 200])
  await it.runFor(200_000)
  deepEqual([it.asked, it.completions], [[100], 1])
})

test('the ranges of the last run and of missing files are reported at the start', () => {
  const it = new RepairScene(
    [
      [100, 200],
      [500, 600],
    ],
    [[500, 600]],
  )
  deepEqual(
    it.damage.open.map(({ from, kind }) => `${from} ${kind}`),
    ['100 record', '500 log_file'],
  )
})

for (const limit of ['sameBelow', 'end'] as const) {
  test(`a range is not requested until ${limit} has reached its end`, async () => {
    const it = new RepairScene().connect()
    it[limit] = 299
    it.scanFinds(100, 300)
    await it.runFor(100_000)
    deepEqual([it.asked, it.completions], [[], 0])
    it[limit] = 300
    await it.runFor(300)
    equal(it.isIntact, true)
  })
}

test('an unresponsive replica is retried at growing intervals of at most a minute', async () => {
  const it = new RepairScene().connect('silent')
  it.sameBelow = 500
  it.scanFinds(100)
  it.scanFinds(700)
  await it.runFor(230_000)
  deepEqual(pausesOf(it), [400, 800, 1600, 3200, 6400, 12_800, 25_600, 51_200, 60_000, 60_000])
  deepEqual([it.listed, it.lost], [['100-200', '700-800'], []])
})

test('a caller that waits for a repair brings the next attempt forward, and never postpones it', async () => {
  const it = new RepairScene().connect('silent')
  it.scanFinds(100)
  await it.runFor(30_000)
  it.replica = 'has_copy'
  equal(it.queue.awaitRepair(200, 300), false)
  it.queue.report(100, 200)
  await it.runFor(1000)
  equal(it.isIntact, false)
  for (let i = 0; i < 2; i++) {
    equal(it.queue.awaitRepair(100, 101), true)
    await it.runFor(150)
  }
  equal(it.isIntact, true)
})

test('progress resets the interval for the remaining ranges', async () => {
  const it = new RepairScene().connect('silent')
  it.sameBelow = 500
  it.scanFinds(100)
  it.scanFinds(700)
  await it.runFor(13_000)
  it.replica = 'has_copy'
  await it.runFor(13_000)
  deepEqual(it.dispatched, [100])
  it.sameBelow = 800
  await it.runFor(300)
  equal(it.isIntact, true)
})

test('a range without a copy is reported as lost once, and is repaired if a copy becomes available', async () => {
  const it = new RepairScene().connect('no_copy')
  it.scanFinds(100)
  equal(it.queue.isPending(0, 500), true)
  await it.runFor(5000)
  deepEqual([it.listed, it.lost], [['100-200 lost'], [[100, 200]]])
  deepEqual(it.events('log_range_lost'), [
    { event: 'log_range_lost', file: 'log', from: 100, to: 200 },
  ])
  deepEqual(
    [it.queue.isPending(0, 500), it.queue.overlaps(0, 500), it.completions],
    [false, true, 0],
  )
  it.replica = 'has_copy'
  await it.runFor(5000)
  deepEqual([it.isIntact, it.listed, it.completions], [true, [], 1])
})

test('damage that directly follows a repaired range, as a returned file leaves it, is repaired too', async () => {
  const it = new RepairScene([[0, 300]]).connect()
  it.corrupt(300, 500)
  await it.runFor(5000)
  deepEqual([it.isIntact, it.asked, it.listed], [true, [300], []])
})

test('a range is pending only while there is a replica to ask', async () => {
  const it = new RepairScene()
  it.scanFinds(100)
  it.scanFinds(300)
  it.queue.giveUp(300, 400)
  deepEqual(it.listed, ['100-200', '300-400 lost'])
  equal(it.queue.isPending(0, 500), false)
  await it.queue.repairAt(100)
  equal(it.connect().queue.isPending(0, 500), true)
  it.queue.repairFrom(null)
  await it.runFor(1000)
  deepEqual(it.asked, [])
  await it.connect().runFor(300)
  equal(it.isIntact, true)
})

test('nothing is repaired while the lost messages of a range are being identified', async () => {
  const it = new RepairScene().connect()
  it.scanFinds(100)
  it.queue.giveUp(100, 200)
  equal(await it.ends(it.queue.repairAt(100)), true)
  deepEqual([it.asked, it.lost], [[], [[100, 200]]])
})

test('repairAt asks at once, but only for a damaged offset and not during an attempt', async () => {
  const it = new RepairScene().connect()
  it.scanFinds(100)
  await it.ends(it.queue.repairAt(200), 10)
  deepEqual(it.asked, [])
  const answer = it.hold('answering')
  const repairing = it.queue.repairAt(100)
  await it.runFor(10)
  deepEqual(it.asked, [100])
  equal(await it.ends(it.queue.repairAt(100), 1000), true)
  answer()
  equal(await it.ends(repairing), true)
  deepEqual([it.asked, it.isIntact], [[100], true])
})

test('a truncation cancels a running repair', async () => {
  const it = new RepairScene().connect()
  const answer = it.hold('answering')
  it.scanFinds(500)
  it.scanFinds(700)
  await it.runFor(300)
  it.queue.truncatedFrom(400)
  deepEqual(it.listed, [])
  answer()
  await it.runFor(1000)
  deepEqual([it.asked, it.dispatched, it.queue.repairedBytes], [[500], [], 0])
  equal(it.bytes.subarray(500, 600).equals(it.intact.subarray(500, 600)), false)
})

test('a truncation beyond all damage does not disturb a repair', async () => {
  const it = new RepairScene().connect()
  const answer = it.hold('answering')
  it.scanFinds(100)
  await it.runFor(300)
  it.queue.truncatedFrom(200)
  answer()
  await it.runFor(100)
  deepEqual([it.asked, it.isIntact], [[100], true])
})

test('a stopped queue writes, reports and requests nothing more', async () => {
  const it = new RepairScene().connect()
  const answer = it.hold('answering')
  it.scanFinds(100)
  it.scanFinds(300)
  await it.runFor(300)
  it.queue.giveUp(300, 400)
  it.queue.stop()
  it.files.minOffset = 500
  answer()
  await it.runFor(100_000)
  await it.queue.repairAt(100)
  deepEqual([it.asked, it.dispatched, it.lost, it.completions], [[100], [], [], 0])
})

test('a failed write is logged, and the range is tried again', async () => {
  const it = new RepairScene().connect()
  const err = diskError('EIO')
  it.writeError = err
  it.scanFinds(100)
  await it.runFor(300)
  deepEqual(it.events('record_repair_failed'), [
    { event: 'record_repair_failed', offset: 100, err },
  ])
  deepEqual(it.listed, ['100-200'])
  it.writeError = null
  await it.runFor(500)
  equal(it.isIntact, true)
})

test('a read that fails after the stop is not logged', async () => {
  const it = new RepairScene().connect()
  const read = it.hold('reading')
  it.scanFinds(100)
  await it.runFor(300)
  it.queue.stop()
  it.readError = diskError('EMFILE')
  read()
  await it.runFor(100)
  deepEqual(it.logs, [])
})

test('ranges leave the queue with their log files', () => {
  const it = new RepairScene()
  it.scanFinds(100)
  it.scanFinds(400, 700)
  it.files.minOffset = 500
  it.queue.publish()
  deepEqual(it.queue.missing, [[500, 700]])
})

test('`knows` matches exact ranges only', () => {
  const it = new RepairScene()
  it.scanFinds(100, 300)
  it.scanFinds(500)
  const { queue } = it
  deepEqual(
    [queue.knows(100, 300), queue.knows(100, 200), queue.knows(200, 300)],
    [true, false, false],
  )
})

test('`examine` reports the damage up to the next intact record', async () => {
  const it = new RepairScene()
  it.corrupt(100, 300)
  it.corrupt(900)
  it.end = 900
  for (const offset of [0, 300, 900]) await it.queue.examine(offset)
  deepEqual(it.listed, [])
  await it.queue.examine(100)
  deepEqual(it.listed, ['100-300'])
  it.reads = 0
  for (const offset of [100, 900]) await it.queue.examine(offset)
  equal(it.reads, 0)
})

test('`examine` reads and reports nothing after the stop', async () => {
  const it = new RepairScene()
  it.corrupt(100)
  const examining = it.queue.examine(100)
  it.queue.stop()
  await examining
  await it.queue.examine(100)
  deepEqual([it.listed, it.reads], [[], 1])
})

async function pieceOf(it: RepairScene, from: number, to: number): Promise<[number, number]> {
  const piece = await it.queue.readPiece(from, to)
  return [piece.from, piece.bytes.length]
}

test('readPiece returns intact records, or the offset at which they resume', async () => {
  const it = new RepairScene()
  it.scanFinds(300)
  it.end = 800
  deepEqual(await pieceOf(it, 100, 200), [100, 100])
  deepEqual(await pieceOf(it, 100, 500), [100, 200])
  deepEqual(await pieceOf(it, 300, 500), [400, 0])
  deepEqual(await pieceOf(it, 700, 1000), [700, 100])
  deepEqual(await pieceOf(it, 800, 1000), [1000, 0])
  it.files.minOffset = 200
  deepEqual(await pieceOf(it, 0, 100), [100, 0])
  deepEqual(await pieceOf(it, 0, 500), [200, 0])
  deepEqual(await pieceOf(it, 200, 300), [200, 100])
  it.files.empty = true
  deepEqual(await pieceOf(it, 200, 300), [300, 0])
})

test('readPiece does not search a lost range or a recreated file', async () => {
  const it = new RepairScene()
  it.queue.report(100, 300)
  it.queue.report(500, 2500)
  deepEqual(await pieceOf(it, 100, 400), [100, 300])
  it.queue.giveUp(100, 300)
  deepEqual(await pieceOf(it, 100, 400), [300, 0])
  deepEqual(await pieceOf(it, 100, 200), [200, 0])
  it.files.isRecreated = () => true
  deepEqual(await pieceOf(it, 500, 3000), [2000, 0])
})

test('readPiece reports the damage that it finds, but only at a known record boundary', async () => {
  const it = new RepairScene()
  it.corrupt(300)
  await pieceOf(it, 150, 500)
  await it.runFor(100)
  deepEqual(it.listed, [])
  deepEqual(await pieceOf(it, 100, 500), [100, 200])
  deepEqual(await pieceOf(it, 300, 500), [400, 0])
  await it.runFor(100)
  deepEqual(it.listed, ['300-400'])
  it.corrupt(0)
  await pieceOf(it, 0, 500)
  await it.runFor(100)
  deepEqual(it.listed, ['300-400', '0-100'])
})
