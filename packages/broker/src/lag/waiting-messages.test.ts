import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import {
  type MessageExt,
  QueryMessageRequestHeader,
  RecallMessageRequestHeader,
  RequestCode,
  WaitingProperty,
} from '@apogee/protocol'
import type { RemotingClient, Response } from '@apogee/remoting'
import { BrokerWorld } from '../testing/broker-world.ts'
import { messagesOf } from '../testing/requests.ts'
import { transactionScene } from '../testing/transactions.ts'

const HOUR_MS = 3_600_000

class World extends BrokerWorld {
  readonly user: RemotingClient = this.client('10.0.0.2')

  delayed(id: string, delay: [string, string], topic = 'orders'): Promise<Response> {
    const properties: [string, string][] = [['UNIQ_KEY', id], ['KEYS', 'k'], delay]
    return this.send(this.user, topic, id, { queueId: 1, properties })
  }

  async recall(sent: Response): Promise<void> {
    const header = { topic: 'orders', recallHandle: sent.fields.get('recallHandle')! }
    const code = RequestCode.RECALL_MESSAGE
    equal((await this.call(this.user, code, RecallMessageRequestHeader, header)).code, 0)
  }

  async find(key: string, maxNum = 64): Promise<MessageExt[]> {
    const range = { beginTimestamp: 0, endTimestamp: Number.MAX_SAFE_INTEGER }
    const header = { topic: 'orders', key, maxNum, ...range }
    const code = RequestCode.QUERY_MESSAGE
    return messagesOf(await this.call(this.user, code, QueryMessageRequestHeader, header))
  }

  /** Returns what a search by the key finds, newest first. */
  async states(): Promise<string[]> {
    return (await this.find('k')).map(
      ({ body, properties }) =>
        `${Buffer.from(body).toString()} ${properties.get(WaitingProperty.FOR) ?? 'delivered'}`,
    )
  }

  counts(): (number | undefined)[] {
    const metrics = [...this.broker!.metrics()]
    return ['apogee_timer_messages', 'rocketmq_timing_messages'].map(
      (name) => metrics.find((one) => one.name === name)?.value,
    )
  }
}

test('a waiting message is found under its own topic, once, until it is delivered or recalled', async () => {
  const world = new World(57_001)
  await world.start()
  const dueMs = world.env!.clock.wallMs() + 60_000
  await world.delayed('timed', ['TIMER_DELIVER_MS', String(dueMs)])
  await world.delayed('level', ['DELAY', '4'])
  await world.recall(await world.delayed('recalled', ['TIMER_DELAY_SEC', '60']))
  for (const _ of ['before the restart', 'after it']) {
    deepEqual(await world.states(), ['level delay-level', 'timed delivery-time'])
    const [{ properties, queueId, topic }] = (await world.find('timed')) as [MessageExt]
    deepEqual([topic, queueId], ['orders', 1])
    equal(Number(properties.get(WaitingProperty.UNTIL_MS)), dueMs)
    await world.stop()
    await world.start()
  }
  await world.pass(200_000)
  deepEqual(await world.states(), ['timed delivered', 'level delivered'])
  await world.stop()
})

test('a waiting message is found behind many of another topic with the same key', async () => {
  const world = new World(57_002)
  await world.start()
  await world.delayed('own', ['TIMER_DELAY_SEC', '60'])
  for (let i = 0; i < 70; i++) await world.delayed(`m${i}`, ['TIMER_DELAY_SEC', '60'], 'other')
  deepEqual(await world.states(), ['own delivery-time'])
  await world.stop()
})

test('a message that retention has renewed is found once, with its time', async () => {
  const world = new World(57_003, { mappedFileSizeCommitLog: 65_536 })
  const { services } = await world.start()
  const dueMs = world.env!.clock.wallMs() + HOUR_MS
  await world.delayed('timed', ['TIMER_DELIVER_MS', String(dueMs)])
  await world.delayed('level', ['DELAY', '18'])
  await world.recall(await world.delayed('recalled', ['TIMER_DELAY_SEC', '3600']))
  for (let i = 0; i < 8; i++) await world.send(world.user, 'other', 'x'.repeat(10_000))
  for (const { references } of [services!.timers, services!.schedule]) {
    equal(references.release(65_536, true), false)
    await world.pass(2000)
    ok(references.release(65_536, true))
  }
  deepEqual(await world.states(), ['level delivery-time', 'timed delivery-time'])
  const [timed] = await world.find('timed')
  equal(Number(timed!.properties.get(WaitingProperty.UNTIL_MS)), dueMs)
  deepEqual(world.counts(), [2, 2])
  await world.stop()
})

test('a recalled message and its recalls do not count as waiting', async () => {
  const world = new World(57_004)
  await world.start()
  await world.delayed('stays', ['TIMER_DELAY_SEC', '600'])
  const sent = await world.delayed('recalled', ['TIMER_DELAY_SEC', '20'])
  deepEqual(world.counts(), [2, 2])
  await world.recall(sent)
  await world.recall(sent)
  for (const ms of [100, 30_000, 70_000]) {
    await world.pass(ms)
    deepEqual(world.counts(), [1, 1])
    await world.stop()
    await world.start()
    await world.pass(100)
    deepEqual(world.counts(), [1, 1])
  }
  await world.stop()
})

test('a search finds an open transaction once while checks replace its record', async () => {
  const values = { transactionCheckInterval: 10, transactionTimeOut: 1, transactionCheckMax: 1000 }
  const { producer, world } = await transactionScene(57_020, {
    ...values,
    flushDiskType: 'SYNC_FLUSH',
  })
  await producer.prepared('pay', 'one', [['KEYS', 'k']])
  const user = world.client('10.0.0.3')
  const range = { beginTimestamp: 0, endTimestamp: Number.MAX_SAFE_INTEGER }
  const header = { topic: 'pay', key: 'k', maxNum: 64, withTransactions: true, ...range }
  for (let search = 0; search < 50; search++) {
    const answer = await world.call(
      user,
      RequestCode.QUERY_MESSAGE,
      QueryMessageRequestHeader,
      header,
    )
    equal(messagesOf(answer).length, 1, `search ${search}`)
  }
  ok(producer.checks.length > 5)
  await world.stop()
})
