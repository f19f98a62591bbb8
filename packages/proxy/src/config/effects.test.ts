import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ClientType, decodeTelemetryCommand } from '../testing/client-proto.ts'
import { ProxyWorld, textsOf } from '../testing/proxy-world.ts'
import { type ProxyConfig, proxyConfigTable, proxyLimitsOf } from './mod.ts'

async function start(changes: Partial<ProxyConfig>): Promise<ProxyWorld> {
  const config = { ...proxyConfigTable.defaults(), ...changes } as ProxyConfig
  const world = await new ProxyWorld(87).start(proxyLimitsOf(config))
  await world.createTopic('orders')
  return world
}

test('without the type check, a normal topic accepts other message types', async () => {
  const world = await start({
    enableTopicMessageTypeCheck: false,
  })
  await world.send('orders', { deliveryTimestamp: world.world.clock.wallMs() + 3000 }, 'delayed')
  await world.send('orders', { messageGroup: 'a' }, 'ordered')
  deepEqual(textsOf((await world.receive('orders', 'g')).messages), ['ordered'])
  deepEqual(textsOf((await world.receive('orders', 'g')).messages), ['delayed'])
})

test('clients are told the configured backoff, type check and batch size', async () => {
  const world = await start({
    enableTopicMessageTypeCheck: false,
    grpcClientProducerMaxAttempts: 5,
    grpcClientProducerBackoffInitialMillis: 20,
    grpcClientProducerBackoffMaxMillis: 4000,
    grpcClientProducerBackoffMultiplier: 3,
    grpcClientConsumerLongPollingBatchSize: 4,
  })
  const producer = await world.connect('p', {
    publishing: { topics: [], maxBodySize: 0, validateMessageType: true },
  })
  const { backoffPolicy, publishing } = producer.read(decodeTelemetryCommand)[0]!.settings!
  deepEqual([backoffPolicy!.maxAttempts, publishing!.validateMessageType], [5, false])
  deepEqual(backoffPolicy!.exponentialBackoff, { initial: 20, max: 4000, multiplier: 3 })
  const subscription = { group: { resourceNamespace: '', name: 'g' }, subscriptions: [] }
  const consumer = await world.connect('c', { clientType: ClientType.PUSH_CONSUMER, subscription })
  equal(consumer.read(decodeTelemetryCommand)[0]!.settings!.subscription!.receiveBatchSize, 4)
})

for (const [changes, isRedelivered] of [
  [{}, false],
  [{ enableProxyAutoRenew: false }, true],
  [{ renewMaxTimeMillis: 15_000 }, true],
] as const) {
  test(`a slow listener ${isRedelivered ? 'loses' : 'keeps'} its message with ${JSON.stringify(changes)}`, async () => {
    const world = await start({ defaultInvisibleTimeMills: 5000, ...changes })
    await world.send('orders')
    const push = { autoRenew: true, invisibleDuration: 0 }
    let deliveries = 0
    for (let count = 0; count < 10; count++)
      deliveries += (await world.receive('orders', 'g', push)).messages.length
    equal(deliveries > 1, isRedelivered)
  })
}

test('without renewals, an invalid invisible time of a push consumer is still ignored', async () => {
  const world = await start({ enableProxyAutoRenew: false })
  await world.send('orders')
  const push = { autoRenew: true, invisibleDuration: 86_400_000 }
  equal((await world.receive('orders', 'g', push)).messages.length, 1)
})
