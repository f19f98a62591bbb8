import { deepEqual, equal, ok, rejects, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { type MessageStoreOptions, messageStoreDefaults } from '../options.ts'
import type { GetResult } from '../read/get-message.ts'
import { makeWorld, type Sent, TestStore } from '../testing/store-fixture.ts'
import { ReadFor } from './read-owner.ts'

const PAGE = 4096
const HANG_MS = 120_000
const QUEUES = 4
const BODY = Buffer.alloc(1000, 'b')

/** A backlog on disk in which one page hangs. */
class WeakDisk {
  it: TestStore
  readonly sent: Sent[] = []
  page = 0
  /** The reads that have touched the page. */
  hangs = 0

  constructor(seed: number, options: Partial<MessageStoreOptions> = {}) {
    const { pendingBytesMax, readBlocksMax } = messageStoreDefaults
    this.it = new TestStore(makeWorld(seed), {
      commitLogFileSize: 8 << 20,
      consumeQueueFileSize: 20 * 8000,
      indexEntries: 1 << 16,
      readBlockSize: 16 << 10,
      scrubBytesPerSecond: 0,
      pendingBytesMax,
      readBlocksMax,
      ...options,
    })
  }

  /** Message `i` is in queue `queueOf(i)`. The page in which message `weak` begins hangs. */
  async fill(queueOf: (i: number) => number, weak: number): Promise<this> {
    const { it, sent } = this
    it.store.open()
    for (let i = 0; i < 1600; i++) {
      sent.push(it.send({ queueId: queueOf(i), body: BODY }))
      if (i % 100 === 99) it.runUntilAcks(i + 1)
    }
    await it.runFor(3000)
    this.page = Math.floor(sent[weak]!.physicalOffset / PAGE) * PAGE
    it.world.disk.faults.failWhen(
      ({ kind, length, path, position }) => {
        const hangs =
          kind === 'read' && path.includes('/commitlog/') && this.touches(position, length)
        if (hangs) this.hangs++
        return hangs
      },
      { stallMs: HANG_MS },
    )
    return this
  }

  touches(position: number, length: number): boolean {
    return position < this.page + PAGE && position + length > this.page
  }

  /** Pulls a queue to its end. The result is updated meanwhile. */
  consume(group: string, queueId: number): { offset: number; count: number; hungPulls: number } {
    const { store } = this.it
    const progress = { offset: 0, count: 0, hungPulls: 0 }
    const limits = { maxCount: 32, maxBytes: 1 << 18, diskMaxCount: 32, diskMaxBytes: 1 << 18 }
    const pulled = ({ count, isHung, nextBeginOffset }: GetResult): void => {
      progress.offset = nextBeginOffset
      progress.count += count
      if (isHung) progress.hungPulls++
      if (nextBeginOffset < store.maxOffset('T', queueId)) this.it.world.clock.after(1, pull)
    }
    const pull = (): void => {
      const { offset } = progress
      store.getMessage({ group, topic: 'T', queueId, offset, filter: null, ...limits }, pulled)
    }
    pull()
    return progress
  }
}

const LAYOUTS: Readonly<Record<string, (i: number) => number>> = {
  'interleaved queues': (i) => i % QUEUES,
  'runs of ten': (i) => Math.floor(i / 10) % QUEUES,
  'one queue after the other': (i) => Math.floor(i / 400),
}

for (const [name, queueOf] of Object.entries(LAYOUTS)) {
  test(`a hung page blocks only the messages in it, and none is skipped: ${name}`, async () => {
    for (const weak of [1, 405, 903, 1333]) {
      const disk = await new WeakDisk(weak).fill(queueOf, weak)
      const { it, sent } = disk
      const queueIds = Array.from({ length: QUEUES }, (_, queueId) => queueId)
      const consumers = queueIds.map((queueId) => disk.consume('group', queueId))
      const reachable = queueIds.map((queueId) => {
        const own = sent.filter((_, i) => queueOf(i) === queueId)
        return (
          own.find(({ physicalOffset, size }) => disk.touches(physicalOffset, size))?.queueOffset ??
          400
        )
      })
      const counts = (): number[] => consumers.map(({ count }) => count)
      await it.runFor(15_000)
      deepEqual(counts(), reachable, `message ${weak}`)

      const { hangs } = disk
      await it.runFor(30_000)
      equal(disk.hangs, hangs, 'repeated pulls start no further read')
      const repeats = Math.max(...consumers.map(({ hungPulls }) => hungPulls))
      ok(repeats > 20 && repeats <= 45, `${repeats} repeated pulls`)

      it.world.disk.faults.clear()
      await it.runFor(HANG_MS)
      deepEqual(counts(), [400, 400, 400, 400])
      const events = new Set(
        it.logs.filter(({ level }) => level !== 'debug').map(({ event }) => event),
      )
      ok(events.has('reads_resumed'))
      deepEqual(
        it.logs.filter(
          ({ event, level }) => level !== 'info' && level !== 'debug' && event !== 'read_hung',
        ),
        [],
      )
    }
  })
}

test("a hung read is reported within 5 s, and the broker's internal reads wait for it", async () => {
  const disk = await new WeakDisk(1).fill(() => 0, 100)
  const { it } = disk
  const { physicalOffset, size } = disk.sent[100]!
  const own = it.getAwaited({ offset: 100, maxCount: 1, diskMaxCount: 1 })
  equal((await own).count, 1)
  const [{ fields } = { fields: {} }] = it.events('read_hung')
  const path = `${it.store.options.root}/commitlog/${'0'.repeat(20)}`
  deepEqual(fields, { event: 'read_hung', path, position: physicalOffset, length: size })
})

test('a disk that hangs everywhere gets a bounded number of reads and log lines', async () => {
  const disk = await new WeakDisk(1).fill((i) => i % 400, 0)
  const { it } = disk
  let reads = 0
  it.world.disk.faults.failWhen(
    ({ kind, path }) => kind === 'read' && path.includes('/commitlog/') && ++reads > 0,
    { stallMs: HANG_MS },
  )
  for (let queueId = 0; queueId < 400; queueId++) disk.consume('group', queueId)
  await it.runFor(100_000)
  equal(it.store.diskLoad.hung.size, 128)
  ok(reads < 200, `${reads} reads`)
  equal(it.events('read_hung').length, 8)
})

/** Reopens the store, so that its queues must be read from disk, where the files in `folder` hang. */
async function reopenWithHung(folder: string): Promise<WeakDisk> {
  const disk = await new WeakDisk(1).fill((i) => i % QUEUES, 0)
  const { faults } = disk.it.world.disk
  faults.clear()
  await disk.it.close()
  disk.it = new TestStore(disk.it.world, disk.it.store.options)
  disk.it.store.open()
  for (let queueId = 0; queueId < QUEUES; queueId++) disk.it.store.maxOffset('T', queueId)
  faults.failWhen(
    ({ kind, path }) => kind === 'read' && path.includes(folder) && ++disk.hangs > 0,
    {
      stallMs: HANG_MS,
    },
  )
  return disk
}

for (const first of ['a pull', 'a synchronous lookup']) {
  test(`a hung consume queue blocks only its readers and is not rebuilt, if ${first} finds it`, async () => {
    const disk = await reopenWithHung('/consumequeue/T/0/')
    const { it } = disk
    const lookUp = (): number => it.store.positionOf('T', 0, 5)
    if (first !== 'a pull') throws(lookUp, { code: 'EAGAIN' })
    const [weak, other] = [disk.consume('group', 0), disk.consume('group', 1)]
    await it.runFor(20_000)
    throws(lookUp, { code: 'EAGAIN' })
    deepEqual([weak.offset, other.count, disk.hangs], [0, 400, 1])
    ok(weak.hungPulls > 10 && weak.hungPulls <= 20, `${weak.hungPulls} repeated pulls`)
    equal(it.events('read_hung').length, 1)

    it.world.disk.faults.clear()
    await it.runFor(HANG_MS)
    deepEqual([weak.count, lookUp()], [400, disk.sent[5 * QUEUES]!.physicalOffset])
    const warnings = it.logs.filter(({ level }) => level === 'warn' || level === 'error')
    deepEqual(new Set(warnings.map(({ event }) => event)), new Set(['read_hung']))
  })
}

test('a query fails with the reason instead of waiting for a hung read', async () => {
  const { it, sent } = await new WeakDisk(1).fill(() => 0, 100)
  const { physicalOffset, size } = sent[100]!
  const startMs = it.world.clock.monotonicMs()
  for (let i = 0; i < 3; i++)
    await rejects(
      it.resolve(it.store.readRecord(physicalOffset, size, false, ReadFor.idQuery)),
      /a disk read hangs/,
    )
  ok(it.world.clock.monotonicMs() - startMs < 5000)
})

test('a store closes cleanly while its internal work waits for a hung read', async () => {
  const { it, sent } = await new WeakDisk(1, {
    scrubBytesPerSecond: 1 << 30,
    scrubIntervalMs: 1000,
  }).fill(() => 0, 100)
  const reading = it.store.readRecord(sent[100]!.physicalOffset, sent[100]!.size)
  const hasFailed = rejects(reading, { code: 'EAGAIN' })
  await it.runFor(30_000)
  const startMs = it.world.clock.monotonicMs()
  await it.close()
  ok(it.world.clock.monotonicMs() - startMs < 5000)
  await hasFailed
})
