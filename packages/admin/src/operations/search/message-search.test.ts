import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import { sendRequest } from '@apogee/broker/testing'
import {
  EndTransactionRequestHeader,
  encodeHeader,
  formatOffsetMsgId,
  RequestCode,
} from '@apogee/protocol'
import { AdminWorld, BROKER_1 } from '../../testing/admin-world.ts'
import { DeadLetterWorld, names } from '../../testing/dead-letter-world.ts'
import type { FoundMessage } from '../message/found-message.ts'
import type { NewestQuery } from './newest-messages.ts'

const ID = 'AB'.repeat(16)

function textsOf(messages: readonly FoundMessage[]): string[] {
  return messages.map(({ body }) => Buffer.from(body).toString().trimEnd())
}

async function send(
  world: AdminWorld,
  text: string,
  properties: Record<string, string> = {},
  place: readonly [brokerName: string, queueId: number] = ['broker-1', 0],
  topic = 'orders',
): Promise<string> {
  const { messages } = world.admin
  const message = {
    topic,
    body: Buffer.from(text),
    properties: new Map(Object.entries(properties)),
  }
  const sent = await world.settle(
    messages.send(message, await world.settle(messages.placeFor(topic, ...place))),
  )
  await world.pass(2)
  return sent.offsetMsgId
}

async function allPages(world: AdminWorld, query: NewestQuery): Promise<FoundMessage[]> {
  const found: FoundMessage[] = []
  for (let cursor: NewestQuery['cursor']; ; ) {
    const { next, results } = await world.settle(
      world.admin.search.newest('orders', { ...query, cursor }),
    )
    found.push(...results)
    if (next === null) return found
    cursor = next
    // A message that arrives between two pages belongs to neither.
    await send(world, 'late', {}, ['broker-2', 1])
  }
}

test('the pages of a search have each match once, newest first, whatever the filter', async () => {
  await seeds({ quick: 2, long: 30 }).each(async (seed) => {
    const random = new Prng(seed)
    const world = await AdminWorld.start(seed, 2)
    await world.topic('orders', 3)
    for (let i = 0; i < 120; i++) {
      // A pull returns only a few of the large messages.
      const text = `m${i}.`.padEnd(random.below(12) === 0 ? 150_000 : 0)
      const properties = { TAGS: `t${random.below(3)}`, city: `c${random.below(4)}.` }
      await send(world, text, properties, [`broker-${1 + random.below(2)}`, random.below(3)])
    }
    const stored = await allPages(world, { max: 500 })
    deepEqual(
      textsOf(stored),
      names(120)
        .map((name) => `${name}.`)
        .toReversed(),
    )
    const [endMs, beginMs] = [
      stored[random.below(40)]!.storeMs,
      stored[60 + random.below(60)]!.storeMs,
    ]
    const inTime = stored.filter(({ storeMs }) => storeMs >= beginMs && storeMs < endMs)
    const cases: [NewestQuery, (message: FoundMessage) => boolean][] = [
      [{}, () => true],
      [{ tag: 't1' }, ({ tags }) => tags === 't1'],
      [{ text: 'c2.' }, ({ properties }) => properties.get('city') === 'c2.'],
      [{ text: '7.' }, (message) => textsOf([message])[0]!.endsWith('7.')],
      [
        { brokerName: 'broker-2', queueId: 2 },
        (one) => one.brokerName === 'broker-2' && one.queueId === 2,
      ],
    ]
    for (const [query, matches] of cases) {
      const found = await allPages(world, { ...query, beginMs, endMs, max: 1 + random.below(20) })
      deepEqual(textsOf(found), textsOf(inTime.filter(matches)), JSON.stringify(query))
    }
  })
})

test('a search for something rare ends at its limit of work, and continues from there', async () => {
  const world = await AdminWorld.start(26_001)
  await world.topic('orders', 1)
  await send(world, 'needle')
  for (let i = 0; i < 12; i++) await send(world, 'hay'.repeat(1_000_000))
  const first = await world.settle(world.admin.search.newest('orders', { text: 'needle' }))
  ok(first.results.length === 0 && first.scanned < 13 && first.next !== null)
  const second = await world.settle(
    world.admin.search.newest('orders', { text: 'needle', cursor: first.next }),
  )
  deepEqual(
    [textsOf(second.results), first.scanned + second.scanned, second.next],
    [['needle'], 13, null],
  )
})

test('a sample has all messages of a quiet topic, counts what it skips of a busy one, and follows a new topic', async () => {
  const world = await AdminWorld.start(26_002)
  await world.topic('orders', 2)
  await send(world, 'before')
  let cursor: NewestQuery['cursor']
  const sample = async (text?: string): Promise<unknown[]> => {
    const { arrived, next, results, skipped } = await world.settle(
      world.admin.search.sample('orders', { cursor, max: 3, text }),
    )
    cursor = next
    return [textsOf(results), arrived, skipped]
  }
  deepEqual(await sample(), [[], 0, 0])
  await send(world, 'a')
  await send(world, 'b', {}, ['broker-1', 1])
  deepEqual(await sample(), [['b', 'a'], 2, 0])
  await world.send('orders', 40)
  deepEqual(await sample(), [['m-39', 'm-38', 'm-37'], 40, 37])
  await world.send('orders', 40)
  deepEqual(await sample('m-17'), [['m-17'], 40, 0])
  await world.settle(world.admin.topics.delete('orders'))
  await world.topic('orders', 2)
  await send(world, 'anew')
  deepEqual(await sample(), [['anew'], 1, 0])
})

test('an id is found without its topic, and the address in an id is never called', async () => {
  const world = await AdminWorld.start(26_003, 2)
  for (const topic of ['orders', 'payments']) await world.topic(topic)
  const offsetMsgId = await send(world, 'paid', { UNIQ_KEY: ID }, ['broker-2', 0], 'payments')
  await world.pass(100)
  const find = async (id: string, topic?: string): Promise<string[]> =>
    textsOf((await world.settle(world.admin.search.byId(id, topic))).results)
  for (const id of [ID, ` ${ID.toLowerCase()}\n`, offsetMsgId]) deepEqual(await find(id), ['paid'])
  deepEqual(await find(ID, 'orders'), [])
  let calls = 0
  world
    .machine('10.9.9.9')
    .boot()
    .net.listen(
      { host: '0.0.0.0', port: 80 },
      () => calls++,
      () => {},
    )
  deepEqual(await find(formatOffsetMsgId({ address: '10.9.9.9', port: 80 }, 0)), [])
  equal(calls, 0)
  await rejects(find('order-17'), { code: 'ADMIN_USAGE' })
  await rejects(world.settle(world.admin.search.at('broker-1', offsetMsgId)), {
    code: 'ADMIN_MESSAGE_NOT_FOUND',
  })
})

test('the waiting messages of a topic are listed once, also behind many of another topic and after a restart', async () => {
  const world = new DeadLetterWorld(26_004)
  await world.startNameServer()
  const node = world.node('10.0.0.1', { brokerName: 'broker-1' })
  await node.start()
  await world.prepare()
  await send(world, 'timer', { UNIQ_KEY: 'timer', TIMER_DELAY_SEC: '7200' })
  await send(world, 'delivered', { UNIQ_KEY: 'delivered', DELAY: '1' })
  const properties = 'TRAN_MSG\x01true\x02PGROUP\x01P\x02UNIQ_KEY\x01open\x02'
  const half = await world.ask(sendRequest({ topic: 'orders', sysFlag: 4, properties }, 'open'))
  for (let i = 0; i < 70; i++) await send(world, `m${i}`, { DELAY: String(17 + (i % 2)) })
  await world.topic('other', 1)
  const place = await world.settle(world.admin.messages.placeFor('other'))
  for (let round = 0; round < 25; round++) {
    const properties = new Map([
      round % 2 === 0 ? ['DELAY', '18'] : ['TIMER_DELAY_SEC', '7200'],
    ] as [string, string][])
    const message = { topic: 'other', body: Buffer.from('x'), properties }
    await world.settle(Promise.all(names(100).map(() => world.admin.messages.send(message, place))))
  }
  const listed = async (): Promise<string[]> => {
    await world.pass(2000)
    const texts: string[] = []
    let page = await world.settle(world.admin.search.waiting('orders'))
    for (
      ;
      page.next !== null;
      page = await world.settle(world.admin.search.waiting('orders', page.next))
    ) {
      texts.push(...textsOf(page.results))
    }
    return [...texts, ...textsOf(page.results)]
  }
  deepEqual(await listed(), [...names(70).toReversed(), 'open', 'timer'])
  const fields = encodeHeader(EndTransactionRequestHeader, {
    producerGroup: 'P',
    tranStateTableOffset: 0,
    commitLogOffset: Number.parseInt(half.fields.get('msgId')!.slice(16), 16),
    commitOrRollback: 8,
    msgId: 'open',
  })
  await world.settle(
    world.admin.transport.invoke(BROKER_1, { code: RequestCode.END_TRANSACTION, fields }),
  )
  await node.stop()
  await node.start()
  deepEqual(await listed(), [...names(70).toReversed(), 'timer'])
})

test('the timeline of a delayed message has its wait, and the state in each group', async () => {
  const world = await DeadLetterWorld.withBrokers(26_005)
  await world.pop('billing', { initMode: 0 })
  const { search } = world.admin
  const timeline = async (): Promise<unknown[]> => {
    const [message] = (await world.settle(search.byId(ID, 'orders'))).results
    const { events, groups, problems } = await world.settle(search.timeline(message!))
    return [
      events.map(({ kind }) => kind),
      groups.map(({ group, trackType }) => `${group} ${trackType}`),
      problems,
    ]
  }
  await send(world, 'later', { UNIQ_KEY: ID, TIMER_DELAY_SEC: '5' })
  await world.pass(100)
  deepEqual(await timeline(), [['sent', 'scheduled'], ['billing NOT_CONSUME_YET'], []])
  await world.pass(6000)
  equal((await world.pop('billing', { invisibleTime: 5000 })).length, 1)
  deepEqual(await timeline(), [['sent', 'scheduled', 'released'], ['billing IN_FLIGHT'], []])
  await world.pass(10_000)
  deepEqual(await timeline(), [
    ['sent', 'scheduled', 'released', 'retried'],
    ['billing WAITING_FOR_RETRY'],
    [],
  ])
  await world.drain('billing')
  deepEqual((await timeline())[1], ['billing CONSUMED'])
})

test('dead letters are paged newest first, and selected by their positions', async () => {
  const world = await DeadLetterWorld.withBrokers(26_006)
  await world.bury(names(7))
  const { deadLetters } = world.admin
  const positions = [5, 1, 99].map((offset) => ({ brokerName: 'broker-1', queueId: 0, offset }))
  const chosen = await world.settle(deadLetters.select('billing', { positions }))
  await world.settle(deadLetters.resolve(chosen, { to: 'nobody' }).next())
  const open = await world.settle(deadLetters.select('billing'))
  const first = await world.settle(deadLetters.newest(open, 3))
  const second = await world.settle(deadLetters.newest(open, 3, first.next!))
  deepEqual(
    [textsOf(first.letters), textsOf(second.letters), second.next],
    [['m6', 'm4', 'm3'], ['m2', 'm0'], null],
  )
})
