import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { isLeader } from '@apogee/broker/testing'
import { liteQueueOf, RequestCode } from '@apogee/protocol'
import {
  ClientType,
  decodeTelemetryCommand,
  LiteSubscriptionAction,
} from '../testing/client-proto.ts'
import { subscribe } from '../testing/lite-calls.ts'
import { ProxyWorld, received, textsOf } from '../testing/proxy-world.ts'

const { COMPLETE_ADD, COMPLETE_REMOVE, PARTIAL_ADD, PARTIAL_REMOVE } = LiteSubscriptionAction
const WILDCARD = { '+lite.sub.wildcard': 'true' }
const EXCLUSIVE = { '+lite.sub.model': 'Exclusive' }

class LiteWorld extends ProxyWorld {
  async bind(attributes: Record<string, string>): Promise<this> {
    await this.createTopic('orders', 'LITE,+lite.topic.expiration=2')
    const all = { '+lite.bind.topic': 'orders', ...attributes }
    await this.createGroup('g', { attributes: new Map(Object.entries(all)) })
    return this
  }

  /** A text such as `x.1` goes to the lite topic `x`. */
  async produce(...texts: string[]): Promise<void> {
    for (const text of texts) await this.send('orders', { liteTopic: text.split('.')[0]! }, text)
  }

  async drain(client = 'a'): Promise<string[]> {
    const { messages } = await this.receive('orders', 'g', {}, client)
    if (messages.length === 0) return []
    await this.ack('orders', 'g', ...messages)
    return [...textsOf(messages), ...(await this.drain(client))].sort()
  }

  /** Connects a consumer, and returns a function that lists the lite topics that it was told to drop. */
  async evictionsOf(client: string): Promise<() => string[]> {
    const subscription = { group: { resourceNamespace: '', name: 'g' }, subscriptions: [] }
    const stream = await this.connect(client, {
      clientType: ClientType.LITE_PUSH_CONSUMER,
      subscription,
    })
    return () =>
      stream
        .read(decodeTelemetryCommand)
        .flatMap((one) => one.notifyUnsubscribeLiteCommand?.liteTopic ?? [])
  }
}

async function start(attributes: Record<string, string>, masters = 1): Promise<LiteWorld> {
  const world = await new LiteWorld(87).start({}, { initPopOffsetByCheckMsgInMem: false }, masters)
  return world.bind(attributes)
}

for (const masters of [1, 3]) {
  test(`a wildcard group gets existing and new lite topics of its own topic, with ${masters} masters`, async () => {
    const world = await start(WILDCARD, masters)
    await world.createTopic('others', 'LITE')
    await world.send('others', { liteTopic: 'x' })
    await world.produce('x.1', 'x.2', 'y.1')
    deepEqual(await world.drain(), ['x.1', 'x.2', 'y.1'])
    for (const text of ['x.3', 'new.1']) {
      const call = world.receiving('orders', 'g')
      await world.pass(1100)
      await world.produce(text)
      await world.pass(50)
      deepEqual(textsOf(received(call).messages), [text])
    }
  })

  test(`a takeover in an exclusive group moves only that lite topic, with ${masters} masters`, async () => {
    const world = await start(EXCLUSIVE, masters)
    const [ofA, ofB] = [await world.evictionsOf('a'), await world.evictionsOf('b')]
    await subscribe(world, 'a', PARTIAL_ADD, ['x', 'y'])
    for (let count = 0; count < 2; count++) await subscribe(world, 'b', PARTIAL_ADD, ['x'])
    deepEqual([ofA(), ofB()], [['x'], []])
    // The first client has missed the notification.
    await subscribe(world, 'a', COMPLETE_ADD, ['x', 'y'])
    await world.produce('x.1', 'y.1')
    deepEqual([await world.drain('a'), await world.drain('b')], [['y.1'], ['x.1']])
    await subscribe(world, 'a', PARTIAL_ADD, ['x'])
    await subscribe(world, 'a', COMPLETE_ADD, ['x', 'y'])
    await world.produce('x.2')
    deepEqual([await world.drain('b'), await world.drain('a')], [[], ['x.2']])
    deepEqual([ofA(), ofB()], [['x', 'x'], ['x']])
  })
}

test('a takeover after a broker restart wins over the restored subscription', async () => {
  const world = await start(EXCLUSIVE)
  const ofA = await world.evictionsOf('a')
  await subscribe(world, 'a', PARTIAL_ADD, ['x', 'y'])
  await world.startBroker(1)
  await subscribe(world, 'b', PARTIAL_ADD, ['x'])
  await subscribe(world, 'a', COMPLETE_ADD, ['x', 'y'])
  await world.produce('x.1', 'y.1')
  deepEqual([ofA(), await world.drain('a'), await world.drain('b')], [['x'], ['y.1'], ['x.1']])
})

test('locked lite topics keep their order, and do not block the others of a wildcard group', async () => {
  const world = await start(WILDCARD)
  const texts = Array.from({ length: 150 }, (_, index) => `t${index}.1`)
  await world.produce(...texts)
  const seen: string[] = []
  for (const client of 'abcde')
    seen.push(...textsOf((await world.receive('orders', 'g', {}, client)).messages))
  deepEqual(seen.sort(), texts.sort())
  await world.produce('t0.2')
  deepEqual(await world.drain(), [])
  await world.pass(5000)
  deepEqual(await world.drain(), [...texts, 't0.2'].sort())
})

test('a backlog does not starve other lite topics of a wildcard group', async () => {
  const world = await start(WILDCARD)
  await world.produce('x.1', 'x.2', 'x.3', 'y.1')
  const seen: string[] = []
  while (seen.length < 2) {
    const { messages } = await world.receive('orders', 'g', { batchSize: 1 })
    await world.ack('orders', 'g', ...messages)
    seen.push(textsOf(messages).join())
  }
  ok(seen.includes('y.1'))
})

test('a wildcard group follows an offset reset, an expired lite topic and the removal of its attribute', async () => {
  const world = await start(WILDCARD)
  await world.produce('x.1')
  deepEqual(await world.drain(), ['x.1'])
  const reset = new Map(
    Object.entries({ topic: 'orders', group: 'g', timestamp: '0', isForce: 'true' }),
  )
  equal((await world.askBroker(RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, reset)).code, 0)
  deepEqual(await world.drain(), ['x.1'])
  for (let count = 0; count < 40; count++) await world.drain()
  equal(world.started[0]!.services!.store.maxOffset(liteQueueOf('orders', 'x'), 0), 0)
  await world.produce('x.2')
  deepEqual(await world.drain(), ['x.2'])
  await world.createGroup('g', { attributes: new Map([['-lite.sub.wildcard', '']]) })
  await world.produce('x.3')
  deepEqual(await world.drain(), [])
})

test('a wildcard group continues at a new leader', async () => {
  const world = await new LiteWorld(88).start({}, {}, 0)
  const nodes = await world.addRaftGroup()
  await world.bind(WILDCARD)
  await world.produce('x.1')
  deepEqual(await world.drain(), ['x.1'])
  await world.produce('x.2', 'y.1')
  nodes.find(isLeader)!.kill()
  deepEqual(await world.drain(), ['x.2', 'y.1'])
})

for (const [attribute, action, expected] of [
  ['exclusive', null, ['x.1']],
  ['exclusive', PARTIAL_REMOVE, []],
  ['unsubscribe', null, []],
  ['unsubscribe', PARTIAL_REMOVE, ['x.1']],
  ['unsubscribe', COMPLETE_REMOVE, []],
] as const) {
  const event =
    action === null
      ? 'a takeover'
      : { [PARTIAL_REMOVE]: 'an unsubscription', [COMPLETE_REMOVE]: 'a stop' }[action]
  test(`lite.sub.reset.offset.${attribute} replays ${expected.length} messages after ${event}`, async () => {
    const world = await start({ ...EXCLUSIVE, [`+lite.sub.reset.offset.${attribute}`]: 'true' })
    await subscribe(world, 'a', PARTIAL_ADD, ['x'])
    await world.produce('x.1')
    deepEqual(await world.drain(), ['x.1'])
    if (action !== null) await subscribe(world, 'a', action, ['x'])
    await subscribe(world, 'b', PARTIAL_ADD, ['x'])
    deepEqual(await world.drain('b'), expected)
  })
}

test('minLiteTTl and liteSubscriptionCheckTimeoutMills delay the expiry of lite topics and subscriptions', async () => {
  const values = { minLiteTTl: 600_000, liteSubscriptionCheckTimeoutMills: 600_000 }
  const world = await (await new LiteWorld(89).start({}, values)).bind({})
  await subscribe(world, 'a', PARTIAL_ADD, ['x'])
  await world.produce('x.1')
  await world.pass(400_000)
  deepEqual(await world.drain(), ['x.1'])
})

test('with lite.sub.wildcard=false, a consumer receives only its subscriptions', async () => {
  const world = await new LiteWorld(87).start()
  await world.bind({ '+lite.sub.wildcard': 'false' })
  await subscribe(world, 'a', PARTIAL_ADD, ['x'])
  await world.produce('x.1', 'y.1')
  deepEqual(await world.drain(), ['x.1'])
})
