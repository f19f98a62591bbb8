import { deepEqual, equal, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import type { Env } from '@apogee/env'
import { SystemTopic } from '@apogee/protocol'
import { type BrokerNode, ClusterWorld } from '../replication/slave/testing/cluster-world.ts'
import { BrokerWorld } from '../testing/broker-world.ts'
import { properties, sendRequest, textsOf } from '../testing/requests.ts'

// Stores of Apache's broker, and stores for it.

const SEED = 30_071
const UNIT_SIZE = 52
const HOUR_MS = 3_600_000

/** Writes config/timercheck as Apache's broker does. */
function putCheckpoint({ disk }: Env, numbers: readonly number[]): void {
  const bytes = Buffer.alloc(56)
  for (const [at, number] of numbers.entries()) bytes.writeBigInt64BE(BigInt(number), at * 8)
  const file = disk.open('/store/config/timercheck', { create: true })
  file.writeNow(bytes, 0)
  file.close()
}

/** Puts messages into the queue of a broker without timers, as Apache's broker does. */
function writerOf(
  cluster: ClusterWorld,
  node: BrokerNode,
): { nowMs: number; put: (body: string, inSec: number, rolled?: number) => Promise<void> } {
  // Apache's times are whole seconds. A message comes when the second is over.
  const nowMs = Math.floor(node.env!.clock.wallMs() / 1000) * 1000
  const put = async (body: string, inSec: number, rolled = 0): Promise<void> => {
    const given: [string, string][] = [
      ['UNIQ_KEY', `key-${body}`],
      ['TIMER_OUT_MS', String(nowMs + inSec * 1000)],
      ['REAL_TOPIC', 'orders'],
      ['REAL_QID', '0'],
    ]
    if (rolled > 0) given.push(['TIMER_ROLL_TIMES', String(rolled)])
    const header = { topic: SystemTopic.TIMER, properties: properties(...given) }
    await cluster.ask(node.address, sendRequest(header, body))
  }
  return { nowMs, put }
}

function read(world: BrokerWorld, path: string): Buffer {
  const file = world.env!.disk.open(`/store/${path}`)
  const bytes = Buffer.alloc(file.size())
  file.readNow(bytes, 0, bytes.length, 0)
  file.close()
  return bytes
}

test("messages that wait in a store of Apache's come at their time, and once although they were written anew", async () => {
  const cluster = new ClusterWorld(SEED)
  await cluster.startNameServers()
  const node = cluster.node('10.0.0.1')
  // The messages are put into the queue as another broker would have done it.
  await node.start({ timerWheelEnable: false })
  await cluster.createTopic(node, 'orders')
  const { nowMs, put } = writerOf(cluster, node)
  await put('delivered', 1)
  await put('rolled', 8)
  await put('waits', 8)
  await put('rolled', 8, 1)
  await put('rolled', 8, 2)
  await put('not read', 1)
  await node.stop()
  putCheckpoint(node.env!, [nowMs + 3000, 0, 5, 5])

  await node.start({ timerWheelEnable: true })
  await cluster.pass(4000)
  deepEqual(await cluster.texts(node, 'orders'), ['not read'])
  equal(node.services.timers.size, 2)
  await cluster.pass(6000)
  deepEqual(await cluster.texts(node, 'orders'), ['not read', 'waits', 'rolled'])
  await node.stop()
})

test('a message that was written anew comes once, although its old record cannot be read at first', async () => {
  const cluster = new ClusterWorld(SEED + 1)
  await cluster.startNameServers()
  const node = cluster.node('10.0.0.1')
  await node.start({ timerWheelEnable: false })
  await cluster.createTopic(node, 'orders')
  const { put } = writerOf(cluster, node)
  await put('rolled', 20)
  await put('rolled', 20, 1)
  await node.stop()

  await node.start({ timerWheelEnable: true })
  const { store, timers } = node.services
  timers.stepDown()
  const old = store.positionOf(SystemTopic.TIMER, 0, 0)
  const readRecord = store.readRecord.bind(store)
  let failures = 2
  const atTimes: typeof readRecord = (position, ...rest) =>
    position === old && failures-- > 0
      ? Promise.reject(new Error('EIO'))
      : readRecord(position, ...rest)
  Object.assign(store, { readRecord: atTimes })
  timers.start()
  await cluster.pass(5000)
  equal(timers.size, 1)
  await cluster.pass(20_000)
  deepEqual(await cluster.texts(node, 'orders'), ['rolled'])
  await node.stop()
})

test("a stop leaves the files that Apache's broker needs, and a start makes them invalid", async () => {
  const world = new BrokerWorld(SEED, { mappedFileSizeTimerLog: 4096 })
  await world.start()
  const client = world.client('10.0.0.2')
  const count = 100
  const start = world.env!.clock.wallMs()
  for (let i = 0; i < count; i++) {
    const delay: [string, string] = ['TIMER_DELAY_MS', String(HOUR_MS + (i % 7) * 1000)]
    await world.send(client, 'orders', 'x', { properties: [delay] })
  }
  await world.send(client, 'orders', 'soon', { properties: [['TIMER_DELAY_MS', '100']] })
  await world.pass(1000)
  await world.stop()
  const perFile = Math.floor((4096 - 16) / UNIT_SIZE)
  const unitAt = (number: number): Buffer => {
    const place = Math.floor(number / perFile) * 4096
    const log = read(world, `timerlog/${String(place).padStart(20, '0')}`)
    equal(log.length, 4096)
    return log.subarray((number % perFile) * UNIT_SIZE)
  }
  const seconds = new Map<number, number>()
  for (let i = 0; i < count; i++) {
    const unit = unitAt(i)
    deepEqual([unit.readInt32BE(0), unit.readInt32BE(12)], [UNIT_SIZE, 1])
    const second = Number(unit.readBigInt64BE(16)) + unit.readInt32BE(24)
    equal(Number(unit.readBigInt64BE(4)), seconds.get(second) ?? -1)
    seconds.set(second, Math.floor(i / perFile) * 4096 + (i % perFile) * UNIT_SIZE)
    equal(second % 1000, 0)
  }
  equal(Math.min(...seconds.keys()) >= start + HOUR_MS - 1000, true)
  const check = read(world, 'config/timercheck')
  equal(Number(check.readBigInt64BE(16)), count + 1)
  await world.start()
  deepEqual(world.env!.disk.list('/store/timerlog'), [])
  equal(Number(read(world, 'config/timercheck').readBigInt64BE(16)), 0)
  await world.pass(100)
  equal(world.broker!.services!.timers.size, count)
  await world.stop()
})

test('a broker that was stopped on a full disk starts again on it, and its waiting message comes', async () => {
  const world = new BrokerWorld(SEED)
  await world.start()
  const delay: [string, string] = ['TIMER_DELAY_SEC', '60']
  await world.send(world.client('127.0.0.1'), 'orders', 'waits', { properties: [delay] })
  world.host.disk.setCapacity(world.host.disk.used)
  await rejects(world.stop(), /timerlog|timercheck|ENOSPC/)
  await world.start()
  equal(world.broker!.services!.timers.size, 1)
  world.host.disk.setCapacity(2 ** 30)
  await world.pass(70_000)
  deepEqual(textsOf(await world.pull(world.client('127.0.0.1'), 'g', 'orders')), ['waits'])
  await world.stop()
})

test("Apache's broker finds no old wheel snapshot, and a checkpoint at an interval and at the log's start", async () => {
  const world = new BrokerWorld(SEED, { timerPrecisionMs: 7000 })
  await world.start()
  const { disk } = world.env!
  disk.open('/store/timerwheel.5200', { create: true }).close()
  await world.send(world.client('10.0.0.2'), 'orders', 'x', {
    properties: [['TIMER_DELAY_SEC', '3600']],
  })
  await world.pass(10_000 - (world.env!.clock.wallMs() % 7000))
  await world.stop()
  equal(disk.exists('/store/timerwheel.5200'), false)
  const checkpoint = read(world, 'config/timercheck')
  deepEqual([checkpoint.readBigInt64BE(0) % 7000n, checkpoint.readBigInt64BE(8)], [0n, 0n])
})

test("Apache's timer records are loaded in batches, and one by one after a read error", async (t) => {
  const cluster = new ClusterWorld(SEED + 9)
  await cluster.startNameServers()
  const node = cluster.node('10.0.0.1')
  await node.start({ timerWheelEnable: false })
  await cluster.createTopic(node, 'orders')
  const { put } = writerOf(cluster, node)
  for (let i = 0; i < 300; i++) await put(`${i}`, 3600)
  await node.stop()

  await node.start({ timerWheelEnable: true })
  const { store, timers } = node.services
  // Apache's queue entries do not contain the delivery time.
  const queue = store.consumeQueue(SystemTopic.TIMER, 0)
  const readUnits = queue.read.bind(queue)
  queue.read = (offset, count, units, done) =>
    readUnits(offset, count, units, (error) => {
      units.tagsCode.fill(0)
      done(error)
    })
  const single = t.mock.method(store, 'readRecord')
  for (const readsSingly of [false, true]) {
    timers.stepDown()
    timers.start()
    await cluster.pass(2000)
    deepEqual([timers.size, single.mock.callCount() > 0], [300, readsSingly])
    store.readRecords = () => Promise.reject(new Error('EIO'))
  }
  await node.stop()
})
