import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import {
  type BatchMessage,
  encodeBatch,
  encodeHeader,
  RecallMessageRequestHeader,
  RequestCode,
  ResponseCode,
} from '@apogee/protocol'
import type { RemotingClient, Response } from '@apogee/remoting'
import { APPEND_BUSY } from '@apogee/store'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { BrokerWorld } from '../testing/broker-world.ts'
import { messagesOf, properties, sendWith, textsOf } from '../testing/requests.ts'
import { TestTransactionProducer } from '../testing/transactions.ts'
import { parseRecallHandle } from './recall-handle.ts'

const SEED = 30_072
const DAY_SEC = 24 * 3600

type Property = [name: string, value: string]

class World extends BrokerWorld {
  readonly user: RemotingClient = this.client('10.0.0.2')

  get nowMs(): number {
    return this.env!.clock.wallMs()
  }

  timed(body: string, ...given: Property[]): Promise<Response> {
    return this.send(this.user, 'orders', body, { properties: given })
  }

  recall(recallHandle: string, topic = 'orders'): Promise<Response> {
    const header = { producerGroup: 'p', topic, recallHandle }
    const fields = encodeHeader(RecallMessageRequestHeader, header)
    return this.ask(this.user, { code: RequestCode.RECALL_MESSAGE, fields })
  }

  async received(): Promise<string[]> {
    return textsOf(await this.pull(this.user, 'g', 'orders'))
  }
}

async function started(values: Partial<BrokerConfigValues> = {}): Promise<World> {
  const world = new World(SEED, values)
  await world.start()
  return world
}

test('a message comes exactly at its time, whichever way the time is given', async () => {
  const world = await started()
  const start = world.nowMs
  await world.timed('in 3 s', ['TIMER_DELAY_SEC', '3'])
  await world.timed('in 700 ms', ['TIMER_DELAY_MS', '700'])
  await world.timed('at a time', ['TIMER_DELIVER_MS', String(start + 1500)])
  await world.timed('in the past', ['TIMER_DELIVER_MS', String(start - 1500)])
  const seen: [string, number][] = []
  while (seen.length < 4) {
    const options = { offset: seen.length, suspendMs: 5000 }
    const answer = await world.pull(world.user, 'g', 'orders', options)
    for (const text of textsOf(answer)) seen.push([text, world.nowMs - start])
  }
  deepEqual(
    seen.map(([text]) => text),
    ['in the past', 'in 700 ms', 'at a time', 'in 3 s'],
  )
  for (const [i, dueMs] of [0, 700, 1500, 3000].entries()) {
    const [text, atMs] = seen[i]!
    ok(atMs >= dueMs && atMs <= dueMs + 100, `${text}: after ${atMs} ms`)
  }
  equal(world.broker?.services?.timers.size, 0)
  await world.stop()
})

test('consumers see the message with its properties, and the queue that it waited for', async () => {
  const world = await started()
  await world.timed('a', ['TIMER_DELAY_SEC', '1'], ['k', 'v'], ['TAGS', 't'], ['UNIQ_KEY', 'u'])
  await world.pass(1100)
  const [message] = messagesOf(await world.pull(world.user, 'g', 'orders', { subscription: 't' }))
  const seen = message!.properties
  deepEqual([seen.get('k'), seen.get('UNIQ_KEY'), seen.get('TIMER_DELAY_SEC')], ['v', 'u', '+1'])
  deepEqual([seen.get('REAL_TOPIC'), seen.get('REAL_QID')], ['orders', '0'])
  const outMs = Number(seen.get('TIMER_OUT_MS'))
  ok(outMs >= Number(seen.get('TIMER_ENQUEUE_MS')) && outMs < Number(seen.get('TIMER_DEQUEUE_MS')))
  // A consumer that sends the message on, with its properties, does not delay it once more.
  const again = [...seen].filter(([name]) => name.startsWith('TIMER_'))
  await world.timed('b', ...again)
  deepEqual(await world.received(), ['a', 'b'])
  await world.stop()
})

test('a time that is too far away or no number is refused; a level overrides seconds, which override milliseconds', async () => {
  const world = await started()
  const wrong: Property[] = [
    ['TIMER_DELAY_SEC', String(3 * DAY_SEC + 1)],
    ['TIMER_DELAY_MS', 'soon'],
    ['TIMER_DELIVER_MS', '1e3'],
    ['TIMER_DELIVER_MS', '99999999999999999999'],
  ]
  for (const property of wrong) {
    const answer = await world.timed('x', property)
    equal(answer.code, ResponseCode.MESSAGE_ILLEGAL)
    match(answer.remark!, /not be bigger than the max delay 259200000ms/)
  }
  equal((await world.timed('x', ['TIMER_DELAY_SEC', String(3 * DAY_SEC)])).code, 0)
  const soon = String(world.world.clock.wallMs() + 500)
  await world.timed('level', ['TIMER_DELAY_SEC', '1'], ['DELAY', '2'])
  await world.timed('timer', ['TIMER_DELAY_SEC', '4'], ['DELAY', '1'])
  await world.timed('second', ['TIMER_DELAY_SEC', '1'], ['TIMER_DELAY_MS', '3000'])
  await world.timed('ons', ['__STARTDELIVERTIME', soon])
  deepEqual(await world.received(), [])
  await world.pass(2500)
  deepEqual(await world.received(), ['ons', 'timer', 'second'])
  await world.pass(3000)
  deepEqual(await world.received(), ['ons', 'timer', 'second', 'level'])
  world.broker!.config.update(new Map([['timerMaxDelaySec', String(30 * DAY_SEC)]]))
  equal((await world.timed('x', ['TIMER_DELAY_SEC', String(30 * DAY_SEC)])).code, 0)
  await world.stop()
})

test('timers can be switched off, and their number is limited', async () => {
  const off = await started({ timerWheelEnable: false })
  const refused = await off.timed('x', ['TIMER_DELAY_SEC', '1'])
  equal(refused.code, ResponseCode.SYSTEM_ERROR)
  match(refused.remark!, /^accurate timer message is not enabled, timerWheelEnable is false$/)
  await off.stop()
  const world = await started({ timerMessagesMax: 2 })
  const codes: number[] = []
  for (let i = 0; i < 3; i++) codes.push((await world.timed('x', ['TIMER_DELAY_SEC', '2'])).code)
  deepEqual(codes, [0, 0, ResponseCode.SYSTEM_ERROR])
  await world.pass(2100)
  equal((await world.timed('x', ['TIMER_DELAY_SEC', '2'])).code, 0)
  await world.stop()
})

test('an operator can hold all messages back', async () => {
  const world = await started({ timerStopDequeue: true })
  await world.timed('held', ['TIMER_DELAY_MS', '500'])
  await world.pass(5000)
  deepEqual(await world.received(), [])
  world.broker!.config.update(new Map([['timerStopDequeue', 'false']]))
  await world.pass(1100)
  deepEqual(await world.received(), ['held'])
  await world.stop()
})

test('a batch with a message that has a time of its own is refused as a whole', async () => {
  const world = await started()
  const entry = (text: string, given: Property[]): BatchMessage => {
    return { flag: 0, body: Buffer.from(text), properties: new Map(given) }
  }
  const timer: Property = ['TIMER_DELAY_SEC', '1']
  const send = (given: string, ...entries: BatchMessage[]): Promise<Response> => {
    const header = { topic: 'orders', properties: given, batch: true }
    return sendWith(world, world.user, header, encodeBatch(entries))
  }
  const cases = [
    await send(properties(timer), entry('a', []), entry('b', [])),
    await send('', entry('a', []), entry('b', [timer])),
  ]
  for (const { code, remark } of cases) {
    equal(code, ResponseCode.MESSAGE_ILLEGAL)
    equal(remark, 'a batch cannot be delayed')
  }
  equal((await send('', entry('TIMER_DELAY_SEC', []))).code, ResponseCode.SUCCESS)
  deepEqual(await world.received(), ['TIMER_DELAY_SEC'])
  await world.stop()
})

test('a message that was recalled does not come', async () => {
  const world = await started()
  const handleOf = async (body: string, property: Property): Promise<string> => {
    const answer = await world.timed(body, property, ['UNIQ_KEY', `key-${body}`])
    return answer.fields.get('recallHandle')!
  }
  const first = await handleOf('a', ['TIMER_DELAY_MS', '2000'])
  const second = await handleOf('b', ['TIMER_DELIVER_MS', String(world.nowMs + 2000)])
  await handleOf('c', ['TIMER_DELAY_MS', '2000'])
  equal((await world.timed('now')).fields.get('recallHandle'), undefined)
  equal(parseRecallHandle(first)?.uniqKey, 'key-a')
  const recalled = await world.recall(first)
  deepEqual([recalled.code, recalled.fields.get('msgId')], [0, 'key-a'])
  // The recall holds after a kill, too.
  await world.pass(1000)
  world.host.kill()
  await world.pass(50)
  await world.start()
  equal((await world.recall(second)).code, 0)
  await world.pass(2000)
  deepEqual(await world.received(), ['now', 'c'])
  equal((await world.recall(first)).code, ResponseCode.ILLEGAL_OPERATION)
  await world.stop()
})

test('a message whose unique key has blanks can be recalled', async () => {
  const world = await started()
  const given: Property[] = [
    ['TIMER_DELAY_SEC', '1'],
    ['UNIQ_KEY', 'order 17 a'],
  ]
  const { fields } = await world.timed('a', ...given)
  equal((await world.recall(fields.get('recallHandle')!)).fields.get('msgId'), 'order 17 a')
  await world.pass(3000)
  deepEqual(await world.received(), [])
  await world.stop()
})

test('a recall that cannot be right is refused', async () => {
  const world = await started()
  const { fields } = await world.timed('a', ['TIMER_DELAY_SEC', '9'])
  const handle = fields.get('recallHandle')!
  const other = Buffer.from('v1 orders other 9999999999999 u').toString('base64url')
  const late = Buffer.from('v1 orders DEFAULT_BROKER 1 u').toString('base64url')
  const { ILLEGAL_OPERATION, NO_PERMISSION, TOPIC_NOT_EXIST } = ResponseCode
  equal((await world.recall('nonsense')).code, ILLEGAL_OPERATION)
  equal((await world.recall('')).code, ILLEGAL_OPERATION)
  equal((await world.recall(other)).code, ILLEGAL_OPERATION)
  equal((await world.recall(late)).code, ILLEGAL_OPERATION)
  equal((await world.recall(handle, 'unknown')).code, TOPIC_NOT_EXIST)
  await world.timed('b')
  equal((await world.recall(handle, 'TBW102')).code, ILLEGAL_OPERATION)
  world.broker!.config.update(new Map([['recallMessageEnable', 'false']]))
  equal((await world.recall(handle)).code, NO_PERMISSION)
  await world.stop()
})

test('waiting messages come after a stop, a kill and a power cut, each once', async () => {
  const world = await started({ flushDiskType: 'SYNC_FLUSH', flushDelayOffsetInterval: 100 })
  for (let i = 1; i <= 40; i++) await world.timed(`m${i}`, ['TIMER_DELAY_MS', String(i * 250)])
  const ends = [
    () => world.stop(),
    () => Promise.resolve(world.host.kill()),
    () => Promise.resolve(world.host.cutPower({ damage: 0 })),
  ]
  for (const end of ends) {
    await world.pass(1500)
    await end()
    await world.pass(500)
    await world.start()
  }
  await world.pass(11_000)
  const seen = [
    ...(await world.received()),
    ...textsOf(await world.pull(world.user, 'g', 'orders', { offset: 32 })),
  ]
  deepEqual([...new Set(seen)].sort(), Array.from({ length: 40 }, (_, i) => `m${i + 1}`).sort())
  ok(seen.length <= 44, `${seen.length} copies`)
  await world.stop()
})

test('a committed message waits from its commit on; one with an impossible time is refused at once', async () => {
  const world = await started()
  const producer = new TestTransactionProducer(world, '10.0.0.4')
  const half = await producer.prepared('orders', 'tx', [['TIMER_DELAY_MS', '2000']])
  await world.pass(1500)
  await producer.end(half, 'commit')
  await world.pass(1000)
  deepEqual(await world.received(), [])
  await world.pass(1100)
  equal((await world.received()).length, 1)
  const refused = await producer.prepare('orders', 'far', [['TIMER_DELAY_SEC', '999999']])
  equal('code' in refused && refused.code, ResponseCode.MESSAGE_ILLEGAL)
  await world.stop()
})

test('operators see how many messages wait, and for which topics', async () => {
  const world = await started()
  for (let i = 0; i < 3; i++) await world.timed('x', ['TIMER_DELAY_SEC', '30'])
  await world.timed('soon', ['TIMER_DELAY_MS', '50'])
  await world.pass(200)
  const ask = (code: number, fields: [string, string][] = []): Promise<Response> =>
    world.ask(world.user, { code, fields: new Map(fields) })
  const counts = async (): Promise<number> => {
    const { body } = await ask(RequestCode.GET_TIMER_METRICS)
    return JSON.parse(body.toString()).timingCount.orders.count
  }
  equal(await counts(), 3)
  const checkpoint = await ask(RequestCode.GET_TIMER_CHECK_POINT)
  equal(checkpoint.body.length, 56)
  equal(Number(checkpoint.body.readBigInt64BE(16)), 4)
  equal((await ask(RequestCode.SWITCH_TIMER_ENGINE, [['E_T', 'F']])).code, ResponseCode.SUCCESS)
  equal((await ask(RequestCode.SWITCH_TIMER_ENGINE, [['E_T', 'R']])).code, 29)
  await world.stop()
  await world.start()
  await world.pass(200)
  equal(await counts(), 3)
  const metrics = new Map([...world.broker!.metrics()].map((one) => [one.name, one.value]))
  equal(metrics.get('apogee_timer_messages'), 3)
  equal(metrics.get('rocketmq_timing_messages'), 3)
  await world.stop()
})

test('a message whose copy a full disk refuses counts as waiting until it is delivered', async () => {
  const world = await started({ flushDiskType: 'SYNC_FLUSH' })
  await world.timed('a', ['TIMER_DELAY_SEC', '2'])
  await world.timed('b', ['TIMER_DELAY_SEC', '30'])
  await world.pass(1000)
  const isLogWrite = ({ kind, path }: { kind: string; path: string }): boolean =>
    kind.startsWith('write') && path.includes('/commitlog/')
  world.host.disk.faults.failWhen(isLogWrite, { code: 'ENOSPC' }, 1)
  await world.pass(6000)
  deepEqual(await world.received(), ['a'])
  equal(world.broker!.services!.timers.topics.get('orders')?.count, 1)
  await world.stop()
})

test('metrics tell how many messages of a topic waited and came, and how long they were to wait', async () => {
  const world = await started()
  const metric = (name: string, label?: string): number | undefined => {
    const all = [...world.broker!.metrics()].filter((one) => one.name === name)
    return all.find(({ labels: { le, topic } }) => (le ?? topic) === label)?.value
  }
  equal(metric('rocketmq_timer_enqueue_total', 'orders'), undefined)
  // The producer's clock says when a message was created.
  const born = { bornTimestamp: world.nowMs }
  const timed = (delaySec: number): Promise<Response> => {
    const given = properties(['TIMER_DELAY_SEC', String(delaySec)])
    return sendWith(world, world.user, { ...born, properties: given })
  }
  await timed(1)
  await timed(60)
  await timed(3601)
  equal(metric('rocketmq_timer_dequeue_lag'), 3)
  await world.pass(1500)
  equal(metric('rocketmq_timer_dequeue_lag'), 2)
  equal(metric('rocketmq_timer_enqueue_total', 'orders'), 3)
  equal(metric('rocketmq_timer_dequeue_total', 'orders'), 1)
  const buckets = ['60', '600', '3600', '43200']
  deepEqual(
    buckets.map((le) => metric('rocketmq_delay_message_latency_seconds_bucket', le)),
    [2, 2, 2, 3],
  )
  equal(metric('rocketmq_delay_message_latency_seconds_sum', 'orders'), 3662)
  await world.stop()
})

test('metrics tell for how long the next message has been due', async () => {
  const world = await started({ timerStopDequeue: true })
  await world.timed('held', ['TIMER_DELAY_MS', '500'])
  await world.pass(2500)
  const metrics = new Map([...world.broker!.metrics()].map((one) => [one.name, one.value]))
  const behindMs = metrics.get('rocketmq_timer_dequeue_latency_milliseconds')!
  ok(behindMs >= 1900 && behindMs <= 2100, `${behindMs} ms`)
  equal(metrics.get('rocketmq_timer_dequeue_latency'), behindMs)
  equal(metrics.get('rocketmq_timer_enqueue_latency_milliseconds'), 0)
  await world.stop()
})

test('a disk that is nearly full loses no waiting message, and gets its space back', async () => {
  const world = await started({ mappedFileSizeCommitLog: 128 * 1024 })
  await world.timed('waits', ['TIMER_DELAY_SEC', '200'])
  // The free twentieth of the disk must also hold the small files that the broker has yet to write.
  for (let i = 0; i < 60; i++) await world.timed('x'.repeat(30_000))
  const { store, timers } = world.broker!.services!
  store.options.retention = { ...store.options.retention, reservedMs: 50_000 }
  const { disk } = world.host
  disk.setCapacity(Math.floor(disk.used / 0.95))
  await world.pass(30_000)
  equal((await world.timed('refused')).code, ResponseCode.SERVICE_NOT_AVAILABLE)
  equal(store.minPhysicalOffset, 0)
  await world.pass(60_000)
  ok(store.minPhysicalOffset > 0)
  equal(timers.size, 1)
  equal((await world.timed('taken')).code, ResponseCode.SUCCESS)
  await world.pass(120_000)
  const { body } = await world.pull(world.user, 'g', 'orders', { offset: 61 })
  ok(body.includes('waits'))
  await world.stop()
})

test('messages that are held back do not keep the files of the log', async () => {
  const world = await started({ mappedFileSizeCommitLog: 128 * 1024, timerStopDequeue: true })
  await world.timed('held', ['TIMER_DELAY_MS', '500'])
  for (let i = 0; i < 30; i++) await world.timed('x'.repeat(10_000))
  await world.pass(70_000)
  const { store } = world.broker!.services!
  store.options.retention = { ...store.options.retention, reservedMs: 1000 }
  equal(store.deleteExpiredNow(), 0)
  await world.pass(1000)
  ok(store.deleteExpiredNow() > 0)
  world.broker!.config.update(new Map([['timerStopDequeue', 'false']]))
  await world.pass(2000)
  const { body } = await world.pull(world.user, 'g', 'orders', { offset: 30 })
  ok(body.includes('held'))
  await world.stop()
})

test('a message that the store has refused to write anew comes at its time', async () => {
  const world = await started()
  await world.timed('waits', ['TIMER_DELAY_SEC', '100'])
  await world.pass(1000)
  const { store, timers } = world.broker!.services!
  const appendAgain = store.appendAgain.bind(store)
  store.appendAgain = () => APPEND_BUSY
  // The file of the message is to be deleted.
  equal(timers.release(store.maxPhysicalOffset), false)
  await world.pass(1000)
  store.appendAgain = appendAgain
  await world.pass(99_000)
  deepEqual(await world.received(), ['waits'])
  await world.stop()
})

test('a message that is due while the store is busy waits, and the broker goes on with other work', async () => {
  const world = await started({ flushDiskType: 'SYNC_FLUSH' })
  await world.timed('due', ['TIMER_DELAY_MS', '3000'])
  world.host.disk.faults.failWhen(({ kind }) => kind === 'sync', { stallMs: 8000 }, 1)
  const slow = world.timed('slow')
  await world.pass(6000)
  deepEqual(await world.received(), [])
  await slow
  await world.pass(3000)
  deepEqual((await world.received()).toSorted(), ['due', 'slow'])
  await world.stop()
})
