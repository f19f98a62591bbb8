import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { testSeed } from '@apogee/base/testing'
import { RequestCode, ResponseCode, UpdateConsumerOffsetRequestHeader } from '@apogee/protocol'
import { BrokerWorld } from '../testing/broker-world.ts'
import { properties, textsOf } from '../testing/requests.ts'
import { ReplicaPair } from './testing/replica-pair.ts'

// Offsets and progress speak of messages. Where a log is shorter than they say, no message may be passed over for it.

const SEED = testSeed(71_000)

function saved(world: BrokerWorld, name: string, entry: RegExp): number {
  const bytes = world.host.disk.contents().get(`/store/config/${name}.json`)
  const found = bytes === undefined ? null : entry.exec(Buffer.from(bytes).toString())
  return found === null ? -1 : Number(found[1])
}

test('saved offsets are never ahead of the messages on disk, and a power cut hides nothing that comes after', async () => {
  const world = new BrokerWorld(SEED, { flushConsumerOffsetInterval: 230 })
  await world.start()
  const client = world.client('10.0.0.2')
  await world.heartbeat(client, 'c', 'g', 'orders')
  const ends: number[] = []
  const commit = async (commitOffset: number): Promise<void> => {
    const header = { consumerGroup: 'g', topic: 'orders', queueId: 0, commitOffset }
    const code = RequestCode.UPDATE_CONSUMER_OFFSET
    const answer = await world.call(client, code, UpdateConsumerOffsetRequestHeader, header)
    equal(answer.code, ResponseCode.SUCCESS)
  }
  let seen = -1
  for (let i = 0; i < 150; i++) {
    equal((await world.send(client, 'orders', `m${i}`)).code, ResponseCode.SUCCESS)
    const { watermarks } = world.broker!.services!.store
    ends.push(watermarks.written)
    await commit(i + 1)
    await world.pass(8)
    const { flushed } = world.broker!.services!.store.watermarks
    seen = saved(world, 'consumerOffset', /orders@g":\{\s*0:(\d+)/)
    const durable = ends.filter((end) => end <= flushed).length
    ok(seen <= durable, JSON.stringify({ SEED, seen, durable }))
  }
  ok(seen > 0)
  // These are not on disk yet when the power fails.
  const sent = 155
  for (let i = 150; i < sent; i++) {
    equal((await world.send(client, 'orders', `m${i}`)).code, ResponseCode.SUCCESS)
  }
  await commit(sent)
  world.host.cutPower({ keep: 0, damage: 0, keepNames: 1 })
  await world.start()
  const again = world.client('10.0.0.3')
  const { offsets, store } = world.broker!.services!
  const end = store.maxOffset('orders', 0)
  ok(end < sent, `nothing was lost, SEED ${SEED}`)
  ok(offsets.queryOffset('g', 'orders', 0) <= end)
  // A consumer that lived on asks from where it was in the longer log, when this one has grown past it.
  const send = async (text: string): Promise<void> => {
    equal((await world.send(again, 'orders', text)).code, ResponseCode.SUCCESS)
  }
  for (let i = 0; end + i < sent + 5; i++) await send(`new${i}`)
  const moved = await world.pull(again, 'g', 'orders', { offset: sent })
  equal(moved.code, ResponseCode.PULL_OFFSET_MOVED)
  const next = Number(moved.fields.get('nextBeginOffset'))
  equal(next, offsets.queryOffset('g', 'orders', 0))
  equal(textsOf(await world.pull(again, 'g', 'orders', { offset: next }))[end - next], 'new0')
  // One that asks for what is not there yet, and has committed nothing, goes on with the first new message.
  const far = await world.pull(again, 'h', 'orders', { offset: 500 })
  equal(far.fields.get('nextBeginOffset'), String(end))
  await world.stop()
})

test('saved progress of delayed messages counts no copy that is not on disk', async () => {
  const world = new BrokerWorld(SEED + 1, { flushDelayOffsetInterval: 230 })
  await world.start()
  const client = world.client('10.0.0.2')
  let seen = -1
  for (let i = 0; i < 150; i++) {
    await world.send(client, 'orders', `d${i}`, { properties: [['DELAY', '1']] })
    await world.pass(18)
    seen = saved(world, 'delayOffset', /\b1:(\d+)/)
    const { store } = world.broker!.services!
    const { flushed } = store.watermarks
    // The last copy that is counted.
    if (seen > 0) {
      const queue = store.consumeQueue('orders', 0)
      ok(queue.unitNow(seen - 1), JSON.stringify({ SEED, seen }))
      ok(await isBelow(world, seen - 1, flushed), JSON.stringify({ SEED, seen, flushed }))
    }
  }
  ok(seen > 0)
})

async function isBelow(world: BrokerWorld, offset: number, flushed: number): Promise<boolean> {
  const { store } = world.broker!.services!
  const query = { topic: 'orders', queueId: 0, offset, maxCount: 1, maxBytes: 1 }
  const far = { diskMaxCount: 1, diskMaxBytes: 1, filter: null }
  const end = new Promise<number>((resolve) => {
    store.getMessage({ ...query, ...far }, (result) => resolve(result.endPhysicalOffset))
  })
  return (await world.settle(end)) <= flushed
}

test('a group that consumed at the slave what its master has lost gets all that comes after', async () => {
  // The master does not ask for it when it comes back.
  const pair = await new ReplicaPair(
    SEED + 2,
    { haTakeBackTimeout: 0 },
    { haDivergedTailMax: 1 << 20 },
  ).start()
  const { cluster, master, slave } = pair
  let restarts = 0
  slave.broker!.onRestartNeeded(() => restarts++)
  await pair.send('kept')
  await cluster.until(() => {
    const { appended, flushed } = master.services.store.watermarks
    return flushed === appended
  })
  for (const text of ['lost1', 'lost2', 'lost3']) await pair.send(text)
  await pair.untilSame()
  cluster.world.host('10.0.0.1').cutPower({ keep: 0, damage: 0 })
  await cluster.until(() => !slave.services.masterWatch.isAlive)
  equal(await cluster.commit(slave, 'g', 'orders', 4), ResponseCode.SUCCESS)
  await pair.masterReturns()
  await cluster.until(() => restarts === 1)
  await slave.start()
  await pair.untilInSync()
  await cluster.pass(3000)
  const news = ['new1', 'new2', 'new3', 'new4']
  for (const text of news) equal((await pair.send(text)).code, ResponseCode.SUCCESS)
  const offset = await cluster.offset(master, 'g', 'orders')
  deepEqual(textsOf(await pair.pull(master, offset)).slice(-4), news)
  await pair.stop()
})

test('a slave that was behind and is made the master delivers what it has, and hides nothing new', async () => {
  const slowLine = { haFlowControlEnable: true, maxHaTransferByteInSecond: 20_000 }
  const pair = await new ReplicaPair(SEED + 3, slowLine).start()
  const { cluster, master, slave } = pair
  await pair.send('soon', { properties: properties(['DELAY', '1']) })
  await pair.untilSame()
  for (let i = 0; i < 8; i++) await pair.send('f'.repeat(50_000), { queueId: 1 })
  for (const text of ['m0', 'm1', 'm2', 'm3']) await pair.send(text)
  await cluster.pass(3000)
  equal(await cluster.commit(master, 'g', 'orders', 5), ResponseCode.SUCCESS)
  await cluster.until(() => slave.services.offsets.queryOffset('g', 'orders', 0) === 5)
  equal(slave.services.store.maxOffset('orders', 0), 0)
  master.kill()
  await slave.stop()
  await slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  await cluster.pass(5000)
  deepEqual(textsOf(await pair.pull(slave, 0)), ['soon'])
  const news = ['new1', 'new2', 'new3', 'new4', 'new5', 'new6']
  for (const text of news) equal((await pair.send(text, {}, slave)).code, ResponseCode.SUCCESS)
  const offset = await cluster.offset(slave, 'g', 'orders')
  deepEqual(textsOf(await pair.pull(slave, offset)), ['soon', ...news])
  await slave.stop()
})
