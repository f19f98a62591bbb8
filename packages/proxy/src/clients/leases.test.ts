import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import {
  ClientType,
  Code,
  encodeHeartbeatRequest,
  encodeNotifyClientTerminationRequest,
  encodeSyncLiteSubscriptionRequest,
  LiteSubscriptionAction,
} from '../testing/client-proto.ts'
import { PROXY_HOST, ProxyWorld, textsOf } from '../testing/proxy-world.ts'

const SECOND_HOST = '10.0.2.9'
const group = { resourceNamespace: '', name: 'g' }

/** Lets time pass, in which the consumer sends its heartbeats to the current proxy. */
async function work(world: ProxyWorld, ms: number): Promise<void> {
  for (let passedMs = 0; passedMs < ms; passedMs += 10_000) {
    world.call(
      'Heartbeat',
      encodeHeartbeatRequest({ group, clientType: ClientType.PUSH_CONSUMER }),
      'slow',
    )
    await world.pass(Math.min(ms, 10_000))
  }
}

/** Gives a message to the push consumer `slow`, which then moves to a second proxy. */
async function moved(seed: number, consumeMessageOrderly: boolean, firstMs = 2_000) {
  const world = await new ProxyWorld(seed).start()
  await world.createTopic('orders', '', 1)
  await world.createGroup('g', { consumeMessageOrderly })
  await world.send('orders')
  const { messages } = await world.receive('orders', 'g', { autoRenew: true }, 'slow')
  await work(world, firstMs)
  const first = world.proxy
  world.startProxy({}, SECOND_HOST)
  return { first, message: messages[0]!, world }
}

async function others(world: ProxyWorld): Promise<string[]> {
  return textsOf((await world.receive('orders', 'g', {}, 'other')).messages)
}

for (const isOrdered of [false, true]) {
  const kind = isOrdered ? 'an ordered consumer' : 'a consumer'

  test(`${kind} that moves keeps its message, whatever becomes of the first proxy and the broker [full]`, async () => {
    for (const event of ['silence', 'stop', 'kill', 'broker restart']) {
      const { first, message, world } = await moved(1, isOrdered, event === 'silence' ? 0 : 2_000)
      if (event === 'stop') await world.settle(first.close(1_000))
      if (event === 'kill') world.world.host(PROXY_HOST).kill()
      await work(world, 70_000)
      if (event === 'broker restart') await world.startBroker(1)
      await work(world, 60_000)
      deepEqual(await others(world), [], event)
      equal((await world.ack('orders', 'g', message)).status!.code, Code.OK, event)
      await world.pass(40_000)
      deepEqual(await others(world), [], event)
    }
  })

  test(`${kind} that has moved gives its message up when it fails, terminates or dies`, async () => {
    for (const event of ['failure', 'termination', 'death']) {
      const { message, world } = await moved(2, isOrdered)
      await work(world, 70_000)
      if (event === 'failure')
        equal((await world.postpone('g', message, 1_000)).status!.code, Code.OK)
      if (event === 'termination') {
        world.call(
          'NotifyClientTermination',
          encodeNotifyClientTerminationRequest({ group }),
          'slow',
        )
      }
      if (event === 'death') await world.pass(20_000)
      deepEqual(await others(world), ['hello'], event)
      equal((await world.ack('orders', 'g', message)).status!.code, Code.INVALID_RECEIPT_HANDLE)
    }
  })

  test(`a message that ${kind} has refused at the second proxy is not leased by the first`, async () => {
    const { message, world } = await moved(3, isOrdered, 0)
    await world.postpone('g', message, 40_000)
    await work(world, 40_000)
    deepEqual(await others(world), ['hello'])
  })
}

test('a crash of the broker does not leave an ordered queue waiting for a lease that nobody needs', async () => {
  for (const isAcknowledged of [true, false]) {
    const { message, world } = await moved(5, true)
    await world.send('orders', {}, 'next')
    await world.pass(1_000)
    if (isAcknowledged) await world.ack('orders', 'g', message)
    await world.pass(5)
    await world.startBroker(1)
    await work(world, isAcknowledged ? 1_000 : 180_000)
    deepEqual(await others(world), isAcknowledged ? ['next'] : ['hello', 'next'])
  }
})

test('the message of a lite topic is leased, and the subscription stays when its consumer moves', async () => {
  const world = await new ProxyWorld(4).start()
  await world.createTopic('orders', 'LITE')
  await world.createGroup('g', { attributes: new Map([['+lite.bind.topic', 'orders']]) })
  const topic = { resourceNamespace: '', name: 'orders' }
  const wanted = { topic, group, action: LiteSubscriptionAction.COMPLETE_ADD, liteTopicSet: ['x'] }
  await world.ended(
    world.call('SyncLiteSubscription', encodeSyncLiteSubscriptionRequest(wanted), 'slow'),
  )
  await world.send('orders', { liteTopic: 'x' })
  const { messages } = await world.receive('orders', 'g', { autoRenew: true }, 'slow')
  world.startProxy({}, SECOND_HOST)
  await work(world, 90_000)
  equal((await world.ack('orders', 'g', ...messages)).status!.code, Code.OK)
  await world.send('orders', { liteTopic: 'x' }, 'next')
  deepEqual(textsOf((await world.receive('orders', 'g', {}, 'slow')).messages), ['next'])
})
