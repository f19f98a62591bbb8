import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { removeTree } from '../folders.ts'
import type { MessageStoreOptions } from '../options.ts'
import { flipBit, readAwaited, scrubOnce } from '../testing/queue-damage.ts'
import { killed, openNew, ROOT, type Sent, TestStore } from '../testing/store-fixture.ts'

const LOG = `${ROOT}/commitlog/00000000000000000000`
const OPTIONS = { commitLogFileSize: 1 << 20, indexEnabled: false }
const RATE = 20_000

/** Returns a closed store with 100 messages of 2 KB, which alternate between the topics A and B. */
async function written(): Promise<{ first: TestStore; sent: Sent[] }> {
  const first = openNew(1, OPTIONS)
  const sent = Array.from({ length: 100 }, (_, i) =>
    first.sendAndWait({ topic: 'AB'[i % 2]!, body: `${i}`.padEnd(2000) }),
  )
  await first.close()
  return { first, sent }
}

function reopen({ world }: TestStore, options: Partial<MessageStoreOptions> = {}): TestStore {
  const it = new TestStore(killed(world), { ...OPTIONS, ...options })
  it.store.open()
  return it
}

test('the scrub names the messages of a damaged range that has no copy', async () => {
  const { first, sent } = await written()
  for (const i of [40, 41, 42]) flipBit(first.world.disk, LOG, (sent[i]!.physicalOffset + 500) * 8)
  const it = reopen(first)
  it.store.repairFrom(() => Promise.resolve(null))
  await scrubOnce(it)
  await it.runFor(1000)
  const messages = [
    { topic: 'A', queueId: 0, from: 20, to: 22 },
    { topic: 'B', queueId: 0, from: 20, to: 21 },
  ]
  const range = { from: sent[40]!.physicalOffset, to: sent[43]!.physicalOffset }
  deepEqual(it.store.damageReport.open, [
    { kind: 'record', file: LOG, ...range, isLost: true, messages },
  ])
  deepEqual(
    it.events('messages_lost').map(({ fields }) => fields['messages']),
    [messages],
  )

  equal((await readAwaited(it, { topic: 'A' })).length, 48)
  equal(it.store.damageReport.lostMessages, 3, 'a reader does not count them again')
})

test('a record and its queue entry that are both damaged are repaired from a late replica', async () => {
  const { first, sent } = await written()
  const intact = Buffer.from(first.world.disk.contents().get(LOG)!)
  flipBit(first.world.disk, LOG, (sent[40]!.physicalOffset + 500) * 8)
  flipBit(first.world.disk, `${ROOT}/consumequeue/A/0/00000000000000000000`, 20 * 160 + 60)
  const it = reopen(first)
  let isUp = false
  it.store.repairFrom((offset) => {
    const record = intact.subarray(offset, offset + intact.readInt32BE(offset))
    return isUp ? Promise.resolve(record) : Promise.reject(new Error('the replica is down'))
  })
  const early = await it.getAwaited({ topic: 'A', offset: 20 })
  deepEqual([early.count, early.nextBeginOffset], [0, 20])
  isUp = true
  await it.runFor(5000)
  equal((await readAwaited(it, { topic: 'A' })).length, 50)
  deepEqual(it.store.damageReport.open, [])
})

test('the scrub keeps to its rate, and resumes after a restart', async () => {
  const { first } = await written()
  const second = reopen(first, { scrubBytesPerSecond: RATE })
  await second.runFor(16_000)
  const { checkedBytes, progress, state } = second.store.scrub.status
  equal(state, 'running')
  // One step may be read before it is paid for.
  ok(checkedBytes <= 6 * RATE + (64 << 10), `${checkedBytes} bytes`)
  ok(progress > 0.3 && progress < 1, `progress ${progress}`)
  await second.close()

  const third = reopen(second, { scrubBytesPerSecond: RATE })
  equal(third.store.scrub.status.progress, progress)
  await scrubOnce(third)
  ok(third.store.scrub.status.checkedBytes < third.store.maxPhysicalOffset)
  await third.close()
  ok(reopen(third).store.scrub.status.lastPassMs > 0)
})

test('a saved position inside a record is not taken for damage', async () => {
  const { first, sent } = await written()
  const file = first.world.disk.open(`${ROOT}/config/scrub.json`, { create: true })
  file.writeNow(Buffer.from(`{"offset":${sent[10]!.physicalOffset + 7},"lastPassMs":0}`), 0)
  file.close()
  const it = reopen(first)
  await scrubOnce(it)
  deepEqual(it.events('log_damaged'), [])
})

test('a raised rate ends the long pause of a tiny one', async () => {
  const it = reopen((await written()).first, { scrubBytesPerSecond: 1 })
  await it.runFor(30_000)
  it.store.options.scrubBytesPerSecond = 1 << 20
  await scrubOnce(it)
})

test('a rate of 0 stops the scrub until it is raised', async () => {
  const it = reopen((await written()).first, { scrubBytesPerSecond: 0 })
  await it.runFor(30_000)
  deepEqual([it.store.scrub.status.state, it.store.scrub.status.checkedBytes], ['off', 0])
  it.store.options.scrubBytesPerSecond = 1 << 20
  await scrubOnce(it)
})

test('a reader waits at a record that recovery has skipped, while a replica may have it', async () => {
  const { first, sent } = await written()
  const intact = Buffer.from(first.world.disk.contents().get(LOG)!)
  flipBit(first.world.disk, LOG, (sent[40]!.physicalOffset + 500) * 8)
  removeTree(first.world.disk, `${ROOT}/consumequeue`)
  const it = reopen(first)
  let isUp = false
  it.store.repairFrom((offset) => {
    const record = intact.subarray(offset, offset + intact.readInt32BE(offset))
    return isUp ? Promise.resolve(record) : Promise.reject(new Error('the replica is down'))
  })
  for (const offset of [10, 20]) {
    equal((await it.getAwaited({ topic: 'A', offset })).nextBeginOffset, 20)
  }
  isUp = true
  await it.runFor(5000)
  equal((await readAwaited(it, { topic: 'A' })).length, 50)
})
