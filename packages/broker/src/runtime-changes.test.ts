import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { RequestCode, UpdateConsumerOffsetRequestHeader } from '@apogee/protocol'
import { RemotingClient, type Response } from '@apogee/remoting'
import { BrokerWorld } from './testing/broker-world.ts'

test('the limit of connections of one address is a key, and a change of it works at once', async () => {
  const world = new BrokerWorld(1, { connectionsPerAddressMax: 16 })
  await world.start()
  const env = world.world.host('10.0.0.9').boot()
  const clients = Array.from(
    { length: 17 },
    () => new RemotingClient({}, { env, log: silentLogger }),
  )
  const ask = (client: RemotingClient): Promise<Response> =>
    world.settle(client.invoke(world.address, { code: RequestCode.GET_BROKER_RUNTIME_INFO }, 1000))
  for (const client of clients.slice(0, 16)) equal((await ask(client)).code, 0)
  const refusal = await ask(clients[16]!)
  equal(refusal.remark, 'too many connections: connectionsPerAddressMax=16 is reached')
  await world.pass(10)
  world.broker!.config.update(new Map([['connectionsPerAddressMax', '17']]))
  equal((await ask(clients[16]!)).code, 0)
  await world.stop()
})

test('intervals and waiting times that change at runtime are those of store and tables at once', async () => {
  const world = new BrokerWorld(2)
  const broker = await world.start()
  const client = world.client('10.0.0.9')
  const update = (entries: Record<string, string>): void => {
    deepEqual(broker.config.update(new Map(Object.entries(entries))), [])
  }
  update({ syncFlushTimeout: '7', flushCommitLogThoroughInterval: '8' })
  const { syncFlushTimeoutMs, flushThoroughMs } = broker.services!.store.options
  deepEqual([syncFlushTimeoutMs, flushThoroughMs], [7, 8])

  const isSaved = (): boolean => world.env!.disk.exists('/store/config/consumerOffset.json')
  const commit = async (commitOffset: number): Promise<void> => {
    const header = { consumerGroup: 'g', topic: 't', queueId: 0, commitOffset }
    const code = RequestCode.UPDATE_CONSUMER_OFFSET
    const answer = await world.call(client, code, UpdateConsumerOffsetRequestHeader, header)
    equal(answer.code, 0, answer.remark ?? '')
    await world.pass(1000)
  }
  await world.send(client, 't', 'one')
  await world.heartbeat(client, 'c', 'g', 't')
  update({ flushConsumerOffsetInterval: '600000' })
  await commit(1)
  await world.pass(59_000)
  equal(isSaved(), false)
  await world.pass(541_000)
  equal(isSaved(), true)
  await world.stop()
})

test('the scrub can be turned on, accelerated and turned off at runtime', async () => {
  const world = new BrokerWorld(3, { scrubBytesPerSecond: 0 })
  const broker = await world.start()
  const { scrub } = broker.services!.store
  const update = (key: string, value: string): number =>
    broker.config.update(new Map([[key, value]])).length
  const passesAfter = async (ms: number): Promise<number> => {
    await world.pass(ms)
    return scrub.status.passes
  }
  equal(await passesAfter(30_000), 0)
  equal(update('scrubBytesPerSecond', '1048576'), 0)
  equal(await passesAfter(30_000), 1)
  equal(update('scrubIntervalMs', '1000'), 0)
  ok((await passesAfter(30_000)) > 10)
  equal(update('scrubBytesPerSecond', '0'), 0)
  equal(scrub.status.state, 'off')
  await world.stop()
})
