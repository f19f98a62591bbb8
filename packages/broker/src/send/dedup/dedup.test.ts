import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '@apogee/env'
import { bodyCrc, ResponseCode } from '@apogee/protocol'
import type { ClientRequest } from '@apogee/remoting'
import type { BrokerConfigValues } from '../../config/config-table.ts'
import { ReplicaPair } from '../../replication/testing/replica-pair.ts'
import { BrokerWorld } from '../../testing/broker-world.ts'
import { sendResultOf, TopicRequests } from '../../testing/dedup.ts'
import { properties, textsOf } from '../../testing/requests.ts'
import { TestTransactionProducer } from '../../testing/transactions.ts'

const orders = new TopicRequests('orders')
const HALF = { TRAN_MSG: 'true' }
const TIMER = { TIMER_DELAY_MS: '2000' }

async function inTurn(requests: ClientRequest[], send: (one: ClientRequest) => Promise<string>) {
  const results: string[] = []
  for (const request of requests) results.push(await send(request))
  return results
}

async function start(attributes = '+dedup.window=60', values: Partial<BrokerConfigValues> = {}) {
  const world = new BrokerWorld(46, { recallMessageEnable: true, ...values })
  await world.start()
  const client = world.client('10.0.0.2')
  const ask = (request: ClientRequest) => world.ask(client, request)
  equal((await ask(orders.configure(attributes))).code, 0)
  return {
    world,
    ask,
    askAll: (...requests: ClientRequest[]) =>
      world.settle(Promise.all(requests.map((one) => client.invoke(world.address, one, 9000)))),
    result: async (request: ClientRequest) => {
      const response = await ask(request)
      equal(response.code, 0, response.remark ?? '')
      return sendResultOf(response)
    },
    texts: async () => textsOf(await world.pull(client, 'g', 'orders')),
    metric: (name: string) =>
      [...world.broker!.metrics()].find((one) => one.name === `apogee_dedup_${name}`)?.value,
    restart: async () => {
      await world.stop()
      await world.pass(10)
      await world.start()
    },
  }
}

test("a duplicate of each kind gets the original's result, also after its delivery and a restart", async () => {
  const { metric, restart, result, texts, world } = await start()
  const requests = [
    orders.send('a'),
    orders.batch('b', 'c'),
    orders.send('e', { DELAY: '1' }),
    orders.send('f', TIMER),
    orders.send('g', { TIMER_DELIVER_MS: String(world.world.clock.wallMs() + 2500) }),
  ]
  const results = () => inTurn(requests, result)
  const first = await results()
  deepEqual(await results(), first)
  equal(metric('duplicates_total'), 6)
  await world.pass(4000)
  deepEqual(await results(), first)
  await restart()
  deepEqual(await results(), first)
  deepEqual(await texts(), 'abcefg'.split(''))
})

test('a reused id is a duplicate only if the whole message is the same', async () => {
  const { result } = await start()
  const first = await result(orders.send('a', { x: '1', y: '2' }))
  equal(
    await result(orders.send('a', { y: '2', x: '1' }, 'a', { queueId: 1, bornTimestamp: 5 })),
    first,
  )
  const crcOf = (text: string) => bodyCrc(Buffer.from(text), 0, text.length)
  equal(crcOf('plumless'), crcOf('buckeroo'))
  const changes = [
    {},
    { TAGS: 't' },
    { KEYS: 'k' },
    { x: '2' },
    { DELAY: '1' },
    { DELAY: '2' },
    TIMER,
    HALF,
    { CLUSTER: 'c' },
  ]
  const distinct = [
    ...changes.map((more) => orders.send('a', more)),
    orders.send('a', {}, 'plumless'),
    orders.send('a', {}, 'buckeroo'),
    orders.send('a', {}, 'a', { flag: 1 }),
    orders.send('', {}, 'no id'),
    orders.send('', {}, 'no id'),
  ]
  equal(new Set(await inTurn(distinct, result)).size, distinct.length)
})

test('pipelined sends keep their order, and a partly new batch is stored whole', async () => {
  const { askAll, texts } = await start()
  const [ab, ac] = [orders.batch('a', 'b'), orders.batch('a', 'c')]
  await askAll(ab, ab, ac, orders.send('d'), ab, orders.send('d'), orders.batch('b', 'd'))
  deepEqual(await texts(), 'abacdbd'.split(''))
})

test('dedup.key compares one property, and falls back to the id without it', async () => {
  const { askAll, restart, texts } = await start('+dedup.window=60,+dedup.key=order')
  await askAll(orders.send('a', { order: '1' }), orders.send('b', { order: '1' }), orders.send('c'))
  await restart()
  await askAll(orders.send('d', { order: '1' }), orders.send('c'), orders.send('e', { order: '2' }))
  deepEqual(await texts(), 'ace'.split(''))
})

test('lite topics are deduplicated separately', async () => {
  const { restart, result } = await start('+dedup.window=60,+message.type=LITE')
  const first = await result(orders.send('a', { __LITE_TOPIC: 'x' }))
  notEqual(await result(orders.send('a', { __LITE_TOPIC: 'y' })), first)
  await restart()
  equal(await result(orders.send('a', { __LITE_TOPIC: 'x' })), first)
})

for (const isRestarted of [false, true]) {
  test(`a new attempt after a rollback or recall is stored (restart: ${isRestarted})`, async () => {
    const { ask, askAll, restart, texts, world } = await start()
    const again = [orders.send('a', HALF), orders.send('b', TIMER)]
    const [half, timer] = await askAll(...again)
    const undo = [orders.end(half!, 'ROLLBACK'), orders.recall(timer!)]
    if (isRestarted) {
      await askAll(...undo.splice(0))
      await restart()
    }
    // The rollback is still reading its half message when the new attempt arrives.
    const { store } = world.broker!.services!
    const read = store.readRecord.bind(store)
    store.readRecord = async (...place) => {
      store.readRecord = read
      await sleep(world.world.clock, 100)
      return read(...place)
    }
    const second = (await askAll(...undo, ...again)).at(-2)!
    notEqual(sendResultOf(second), sendResultOf(half!))
    await ask(orders.end(second, 'COMMIT'))
    await askAll(...again)
    await world.pass(4000)
    deepEqual(await texts(), ['a', 'b'])
  })
}

test('a late rollback of the first attempt does not cancel the commit of the second', async () => {
  const { ask, askAll, texts } = await start()
  const [first, second] = await askAll(orders.send('a', HALF), orders.send('a', HALF))
  await ask(orders.end(first!, 'ROLLBACK'))
  await askAll(orders.end(second!, 'COMMIT'), orders.end(second!, 'COMMIT'))
  deepEqual(await texts(), ['a'])
})

for (const isRestarted of [false, true]) {
  test(`the attempts of a transaction are delivered once (restart: ${isRestarted})`, async () => {
    const { ask, askAll, metric, restart, texts, world } = await start()
    const [first, second, third] = await askAll(...[1, 2, 3].map(() => orders.send('a', HALF)))
    const commits = [second!, first!].map((half) => orders.end(half, 'COMMIT'))
    deepEqual(
      (await askAll(...commits)).map(({ code }) => code),
      [0, 0],
    )
    equal(metric('duplicates_total'), 1)
    if (isRestarted) await restart()
    await ask(orders.end(await ask(orders.send('a', HALF)), 'COMMIT'))
    // A commit may come after the window, because only the sends must be within it.
    await world.pass(61_000)
    await ask(orders.end(third!, 'COMMIT'))
    deepEqual(await texts(), ['a'])
    await ask(orders.end(await ask(orders.send('a', HALF)), 'COMMIT'))
    deepEqual(await texts(), ['a', 'a'])
  })
}

for (const rolledBack of [0, 1]) {
  test(`after the rollback of attempt ${rolledBack}, the other attempt is still checked`, async () => {
    const { texts, world } = await start(undefined, { transactionCheckInterval: 1000 })
    const producer = new TestTransactionProducer(world, '10.0.0.3')
    await producer.beat()
    const attempts = [
      await producer.prepared('orders', 'a'),
      await producer.prepared('orders', 'a'),
    ]
    equal((await producer.end(attempts[rolledBack]!, 'rollback')).code, 0)
    await world.pass(8000)
    await producer.end(producer.checks[0]!, 'commit', { fromTransactionCheck: true })
    deepEqual(await texts(), ['a'])
  })
}

test('an attempt whose response was lost is not checked after the commit of the next one', async () => {
  const { texts, world } = await start(undefined, { transactionCheckInterval: 1000 })
  const producer = new TestTransactionProducer(world, '10.0.0.3')
  await producer.beat()
  await producer.prepared('orders', 'a')
  await producer.end(await producer.prepared('orders', 'a'), 'commit')
  await world.pass(10_000)
  deepEqual([producer.checks, await texts()], [[], ['a']])
})

test('the window ignores the wall clock, and ends with its time, topic or attribute', async () => {
  const { ask, result, texts, world } = await start('+dedup.window=2')
  const first = await result(orders.send('a'))
  world.host.jumpWall(86_400_000)
  await world.pass(1500)
  equal(await result(orders.send('a')), first)
  await world.pass(600)
  notEqual(await result(orders.send('a')), first)
  await ask(orders.delete())
  await ask(orders.configure('+dedup.window=2'))
  await ask(orders.send('a'))
  await ask(orders.configure('-dedup.window'))
  await ask(orders.send('a'))
  deepEqual(await texts(), ['a', 'a'])
})

test('a full table forgets its oldest entries and reports the shorter window', async () => {
  const { askAll, metric, restart, texts, world } = await start(undefined, { dedupEntriesMax: 3 })
  const send = (ids: string) => askAll(...ids.split('').map((id) => orders.send(id)))
  equal(metric('window_seconds'), 60)
  await send('abcdedca')
  await world.pass(2000)
  equal(Math.round(metric('window_seconds')!), 2)
  await restart()
  await send('deac')
  deepEqual(await texts(), 'abcdeac'.split(''))
  ok(metric('window_seconds')! < 10)
})

test('sends wait for a slow load, within limits of time and memory [full]', async () => {
  const { ask, askAll, restart, result, world } = await start(undefined, {
    mappedFileSizeCommitLog: 1 << 24,
    maxMessageSize: 1 << 22,
  })
  const first = await result(orders.send('a'))
  await restart()
  const { recentSends } = world.broker!.services!
  recentSends.loads++
  await result(new TopicRequests('other').send('a'))
  equal((await ask(orders.send('a'))).code, ResponseCode.SERVICE_NOT_AVAILABLE)
  world.world.clock.after(2000, () => recentSends.loads--)
  const large = orders.send('b', {}, 'x'.repeat(1 << 22))
  const responses = await askAll(orders.send('a'), ...Array.from({ length: 9 }, () => large))
  equal(sendResultOf(responses[0]!), first)
  deepEqual(
    responses.slice(-2).map(({ code }) => code),
    [0, ResponseCode.SERVICE_NOT_AVAILABLE],
  )
})

test('the refusal of a held send names its cause, in words that released clients match', async (t) => {
  const { ask, world } = await start()
  const { recentSends, store } = world.broker!.services!
  const remarkAfter = async (event: () => unknown) => {
    world.world.clock.after(100, event)
    return (await ask(orders.send('a'))).remark!
  }
  recentSends.loads++
  match(await remarkAfter(() => {}), /timed out: .* is unknown/)
  const close = () => t.mock.getter(store.commitLog, 'ended', () => true)
  match(await remarkAfter(close), /store is closed.* is unknown/)
  t.mock.reset()
  const stepDown = () => Object.assign(store.options, { replica: true })
  match(await remarkAfter(stepDown), /no longer the master: .* is unknown/)
})

test('released sends are remembered and have valid checksums, also if dedup.key has changed', async () => {
  const { askAll, restart, texts, world } = await start()
  const { recentSends } = world.broker!.services!
  const askHeld = (...requests: ClientRequest[]) => {
    recentSends.loads++
    world.world.clock.after(500, () => recentSends.loads--)
    return askAll(...requests)
  }
  await askHeld(orders.batch('a', 'b'), orders.batch('a', 'b'))
  await askHeld(orders.send('c', { order: '1' }), orders.configure('+dedup.key=order'))
  await askAll(orders.send('d', { order: '1' }))
  await restart()
  await askAll(orders.send('b'))
  deepEqual(await texts(), ['a', 'b', 'c'])
})

test('invalid values are rejected, and ignored in a stored table', async () => {
  const { ask, askAll, restart, texts, world } = await start()
  for (const bad of ['window=-1', 'window=1.5', 'window=1m', 'window=0', 'key=', 'key=TAGS']) {
    match((await ask(orders.configure(`+dedup.${bad}`))).remark!, /dedup\.\w+ cannot be/)
  }
  const { topics } = world.broker!.services!
  topics.applyTopics([
    topics.select('orders')!.with({ attributes: new Map([['dedup.window', '1e3']]) }),
  ])
  await restart()
  await askAll(orders.send('a'), orders.send('a'))
  deepEqual(await texts(), ['a', 'a'])
})

test('a duplicate is SEND_OK only once the slave has the original, and a promoted slave knows it [full]', async () => {
  const pair = await new ReplicaPair(46).start()
  const { cluster, master, slave } = pair
  await master.stop()
  await master.start({ brokerRole: 'SYNC_MASTER' })
  await pair.send('first')
  const { topics } = master.services
  topics.applyTopics([
    topics.select('orders')!.with({ attributes: new Map([['dedup.window', '600']]) }),
  ])
  await cluster.until(() => Boolean(slave.services.topics.select('orders')?.dedup))
  const send = (to = master) => pair.send('a', { properties: properties(['UNIQ_KEY', 'a']) }, to)
  await slave.stop()
  await cluster.pass(100)
  equal((await send()).code, ResponseCode.SLAVE_NOT_AVAILABLE)
  equal((await send()).code, ResponseCode.SLAVE_NOT_AVAILABLE)
  await slave.start()
  await pair.untilSame()
  equal((await send()).code, 0)
  master.kill()
  await slave.stop()
  await slave.start({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  equal((await send(slave)).code, 0)
  deepEqual(textsOf(await pair.pull(slave, 0)), ['first', 'a'])
})
