import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { RecallMessageRequestHeader, RequestCode, SystemTopic } from '@apogee/protocol'
import type { Response } from '@apogee/remoting'
import { placeOf, spoilLog, spoilRecord, watchDrops } from '../testing/bad-places.ts'
import { BrokerWorld } from '../testing/broker-world.ts'
import { textsOf } from '../testing/requests.ts'

const SEED = 30_110
const MINUTE_MS = 60_000

class World extends BrokerWorld {
  readonly drops: string[] = watchDrops(this, 'timer_message_dropped')
  readonly user = this.client('10.0.0.2')

  timed(body: string, delayMs: number): Promise<Response> {
    const properties: [string, string][] = [
      ['TIMER_DELAY_MS', String(delayMs)],
      ['UNIQ_KEY', body],
    ]
    return this.send(this.user, 'orders', body, { properties })
  }

  /** Sends a message that waits, and recalls it. */
  async recalled(body: string, delayMs: number): Promise<void> {
    const { fields } = await this.timed(body, delayMs)
    const recallHandle = fields.get('recallHandle')!
    const recall = { producerGroup: 'p', topic: 'orders', recallHandle }
    const code = RequestCode.RECALL_MESSAGE
    equal((await this.call(this.user, code, RecallMessageRequestHeader, recall)).code, 0)
  }

  /** Starts the broker again, so that it has no record in memory. These can then not be read. */
  async restartWithout(...bad: readonly Response[]): Promise<void> {
    await this.stop()
    await this.start()
    for (const sent of bad) await spoilRecord(this, placeOf(sent))
  }

  async received(offset = 0): Promise<string[]> {
    return textsOf(await this.pull(this.user, 'g', 'orders', { offset }))
  }
}

test('a waiting message on a bad place keeps its file no longer than ten minutes, and the others move [full]', async () => {
  const world = new World(SEED, { mappedFileSizeCommitLog: 128 * 1024 })
  await world.start()
  await world.timed('before', 40 * MINUTE_MS)
  const bad = await world.timed('bad', 40 * MINUTE_MS)
  await world.timed('after', 40 * MINUTE_MS)
  const filler = 20
  for (let i = 0; i < filler; i++) await world.send(world.user, 'orders', 'x'.repeat(10_000))
  await world.restartWithout(bad)
  const { store, timers } = world.broker!.services!
  store.options.retention = { ...store.options.retention, reservedMs: 1000 }
  let minutes = 0
  for (; store.minPhysicalOffset === 0 && minutes < 20; minutes++) {
    store.deleteExpiredNow()
    await world.pass(MINUTE_MS)
  }
  ok(minutes >= 10 && minutes <= 12, `after ${minutes} minutes`)
  deepEqual(world.drops, ['record_unreadable'])
  equal(timers.size, 2)
  await world.pass(40 * MINUTE_MS)
  deepEqual(await world.received(filler), ['before', 'after'])
  await world.stop()
})

test('a due message on a bad place is tried for ten minutes, and holds up no other', async () => {
  const world = new World(SEED + 1)
  await world.start()
  const bad = [await world.timed('late', 5000), await world.timed('lost', 5000)]
  await world.timed('good', 5000)
  await world.restartWithout(...bad)
  await world.pass(6000)
  deepEqual(await world.received(), ['good'])
  await world.pass(5 * MINUTE_MS)
  world.host.disk.faults.clear()
  await spoilRecord(world, placeOf(bad[1]!))
  await world.pass(10_000)
  deepEqual(await world.received(), ['good', 'late'])
  deepEqual(world.drops, [])
  await world.pass(6 * MINUTE_MS)
  deepEqual(world.drops, ['record_unreadable'])
  const { progress, size } = world.broker!.services!.timers
  deepEqual([size, progress.from], [0, 3])
  await world.stop()
})

test('a recall on a bad place does not hold up the messages after a change of masters', async () => {
  const world = new World(SEED + 2)
  await world.start()
  const unread = watchDrops(world, 'timer_record_read_failed')
  await world.recalled('recalled', 3 * MINUTE_MS)
  await world.timed('good', 3 * MINUTE_MS)
  await world.restartWithout()
  const { store, timers } = world.broker!.services!
  timers.stepDown()
  await spoilRecord(world, store.positionOf(SystemTopic.TIMER, 0, 1))
  timers.start()
  await world.pass(20_000)
  const metrics = new Map([...world.broker!.metrics()].map((one) => [one.name, one.value]))
  equal(metrics.get('rocketmq_timer_enqueue_latency_milliseconds'), 20_000)
  await world.pass(3 * MINUTE_MS - 20_000)
  equal(timers.lag.unreadMs, 0)
  deepEqual(unread, ['record_unreadable'])
  // Nobody knows any more which message was recalled.
  deepEqual(await world.received(), ['recalled', 'good'])
  await world.stop()
})

test('two recalls that cannot be read for less than a minute each are not lost', async () => {
  const world = new World(SEED + 3)
  await world.start()
  const unread = watchDrops(world, 'timer_record_read_failed')
  for (const body of ['a', 'b']) await world.recalled(body, 5 * MINUTE_MS)
  await world.timed('good', 5 * MINUTE_MS)
  await world.restartWithout()
  const { store, timers } = world.broker!.services!
  timers.stepDown()
  const [first, second] = [1, 3].map((offset) => store.positionOf(SystemTopic.TIMER, 0, offset))
  await spoilRecord(world, first!)
  await spoilRecord(world, second!)
  timers.start()
  await world.pass(45_000)
  world.host.disk.faults.clear()
  await spoilRecord(world, second!)
  await world.pass(45_000)
  world.host.disk.faults.clear()
  await world.pass(5 * MINUTE_MS)
  deepEqual(unread, [])
  deepEqual(await world.received(), ['good'])
  await world.stop()
})

test('no message is dropped while the disk gives back nothing', async () => {
  const world = new World(SEED + 4)
  await world.start()
  for (const body of ['a', 'b']) await world.timed(body, 5000)
  await world.restartWithout()
  await spoilLog(world)
  await world.pass(15 * MINUTE_MS)
  world.host.disk.faults.clear()
  await world.pass(MINUTE_MS)
  deepEqual(world.drops, [])
  deepEqual((await world.received()).toSorted(), ['a', 'b'])
  await world.stop()
})
