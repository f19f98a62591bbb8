import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { removeTree } from '@apogee/store'
import { textsOf } from '../testing/requests.ts'
import { afterQueueRebuilds } from './repair-before-serving.ts'
import { ReplicaPair } from './testing/replica-pair.ts'
import { expire, fillFiles, SMALL_FILES } from './testing/small-files.ts'

const SEED = 90_100
const FILE_SIZE = SMALL_FILES.mappedFileSizeCommitLog
const QUIET = { queueId: 1 }
/** They follow a message that retention has deleted. */
const TEXTS = ['first', 'second', 'third']

/** Returns a pair whose master is down. It has lost its queues, their checksums, and the records of `damaged`. */
async function damagedPair(damaged: readonly string[], end: 'kill' | 'stop'): Promise<ReplicaPair> {
  const pair = await new ReplicaPair(SEED, SMALL_FILES, SMALL_FILES).start()
  const { cluster, master } = pair
  await pair.send('expired', QUIET)
  await fillFiles(pair)
  await expire(pair, master)
  const offsets: number[] = []
  for (const text of TEXTS) {
    if (damaged.includes(text)) offsets.push(master.services.store.maxPhysicalOffset)
    await pair.send(text, QUIET)
  }
  master.services.offsets.commitOffset('g', 'orders', QUIET.queueId, 4)
  await fillFiles(pair)
  await cluster.pass(20_000)
  await master[end]()

  const { disk } = master.simHost
  disk.remove('/store/apogee.queues')
  removeTree(disk, '/store/consumequeue')
  for (const offset of offsets) {
    const position = offset % FILE_SIZE
    const file = disk.open(`/store/commitlog/${String(offset - position).padStart(20, '0')}`)
    file.writeNow(Buffer.alloc(40, 7), position)
    file.close()
  }
  return pair
}

async function assertQueueIsWhole(pair: ReplicaPair): Promise<void> {
  equal(pair.master.services.offsets.queryOffset('g', 'orders', QUIET.queueId), 4)
  equal((await pair.send('next', QUIET)).fields.get('queueOffset'), '4')
  deepEqual(textsOf(await pair.pull(pair.master, 1, 0, QUIET)), [...TEXTS, 'next'])
}

const DAMAGED = { 'first message': ['first'], 'last message': ['third'], messages: TEXTS }

for (const [what, damaged] of Object.entries(DAMAGED)) {
  for (const end of ['stop', 'kill'] as const) {
    test(`after a ${end}, a master without queue checksums repairs a queue's ${what} before it serves`, async () => {
      const pair = await damagedPair(damaged, end)
      await pair.masterReturns()
      await assertQueueIsWhole(pair)
      await pair.stop()
    })
  }
}

test('a master without queue checksums waits for a slave that starts late', async () => {
  const pair = await damagedPair(TEXTS, 'stop')
  const { cluster, slave } = pair
  await slave.stop()
  await Promise.all([
    pair.masterReturns().then(() => assertQueueIsWhole(pair)),
    cluster.pass(20_000).then(() => slave.start()),
  ])
  await pair.stop()
})

test('a master that restarts before the repair waits for it again', async () => {
  const pair = await damagedPair(['first'], 'stop')
  const { master, slave } = pair
  await slave.stop()
  await rejects(master.start(), { code: 'STORE_REPAIR_PENDING' })
  await slave.start()
  await pair.masterReturns()
  await assertQueueIsWhole(pair)
  await pair.stop()
})

test('a master without queue checksums starts without its slave only if the loss is acknowledged', async () => {
  const pair = await damagedPair(['first'], 'stop')
  const { cluster, master, slave } = pair
  await slave.stop()
  const startedMs = pair.nowMs
  const refusal = await master.start().then(
    () => '',
    ({ message }: Error) => message,
  )
  const waitedMs = pair.nowMs - startedMs
  ok(waitedMs >= 30_000 && waitedMs < 70_000, `the start took ${waitedMs} ms`)

  master.values.acknowledgedLosses = /acknowledgedLosses=(\S+)/.exec(refusal)![1]!
  await pair.masterReturns()
  await slave.start()
  await cluster.until(() => !master.services.store.lacksRecords)
  await assertQueueIsWhole(pair)
  await pair.stop()
})

test('the messages before a damaged one are served while its only copy is on a slave that is down', async () => {
  const pair = await new ReplicaPair(7).start()
  const { cluster, master, slave } = pair
  for (const text of ['intact', 'damaged']) await pair.send(text)
  await pair.untilSame()
  const position = master.services.store.positionOf('orders', 0, 1)
  await slave.stop()
  await master.stop()
  master.simHost.disk.corrupt('/store/commitlog/00000000000000000000', position + 90, 0xff)
  await master.start()
  await cluster.pass(5000)
  deepEqual(textsOf(await pair.pull(master, 0)), ['intact'])
  const waiting = await pair.pull(master, 1)
  deepEqual([textsOf(waiting), waiting.fields.get('nextBeginOffset')], [[], '1'])
  await slave.start()
  await cluster.until(() => master.services.store.damageReport.open.length === 0)
  deepEqual(textsOf(await pair.pull(master, 1)), ['damaged'])
  await pair.stop()
})

test('a rebuild that stalls without a damaged log range does not advise acknowledgedLosses', async () => {
  const pair = await new ReplicaPair(8).start()
  const { cluster, master } = pair
  const step = (): Promise<void> => Promise.reject(Object.assign(new Error(), { code: 'EAGAIN' }))
  const deps = { clock: cluster.world.clock, store: master.services.store }
  const refusal = { code: 'STORE_REPAIR_PENDING', message: /check the disk, [^=]*$/ }
  await Promise.all([rejects(afterQueueRebuilds(step, deps), refusal), cluster.pass(20_000)])
  await pair.stop()
})
