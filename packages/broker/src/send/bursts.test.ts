import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import type { RemotingClient, Response } from '@apogee/remoting'
import { BrokerWorld } from '../testing/broker-world.ts'
import { sendRequest } from '../testing/requests.ts'

const CLIENT_TIMEOUT_MS = 3000

async function brokerWithWritesOf(stallMs: number, count?: number): Promise<BrokerWorld> {
  const world = new BrokerWorld(1)
  await world.start()
  await world.send(world.client('10.0.0.9'), 'orders', 'first')
  world.host.disk.faults.failWhen(
    ({ kind, path }) => kind === 'write' && path.includes('/commitlog/'),
    { stallMs },
    count,
  )
  return world
}

function burst(
  world: BrokerWorld,
  client: RemotingClient,
  count: number,
  bytes: number,
): Promise<Response>[] {
  const request = sendRequest({ topic: 'orders' }, 'x'.repeat(bytes))
  return Array.from({ length: count }, () => {
    return client.invoke(world.address, request, CLIENT_TIMEOUT_MS)
  })
}

async function remarksOf(world: BrokerWorld, sends: Promise<Response>[]): Promise<unknown[]> {
  const responses = await world.settle(Promise.all(sends))
  const refused = responses.filter(({ code }) => code !== ResponseCode.SUCCESS)
  return [...new Set(refused.map(({ remark }) => remark))]
}

test('a burst of small sends is absorbed while the disk makes progress', async () => {
  const world = await brokerWithWritesOf(150)
  deepEqual(await remarksOf(world, burst(world, world.client('10.0.0.2'), 5000, 200)), [])
})

test('a burst that exceeds the write buffer is absorbed', async () => {
  const world = await brokerWithWritesOf(800, 1)
  const clients = [2, 3, 4, 5].map((host) => world.client(`10.0.0.${host}`))
  const sends = clients.flatMap((client) => burst(world, client, 80, 250_000))
  deepEqual(await remarksOf(world, sends), [])
})

test('a stalled disk rejects queued sends early, and the reads behind them are served', async () => {
  const world = await brokerWithWritesOf(20_000)
  const { clock } = world.world
  const client = world.client('10.0.0.2')
  const startMs = clock.monotonicMs()
  const sends = burst(world, client, 2000, 200)
  void Promise.allSettled(sends)
  equal((await world.pull(client, 'g', 'orders')).code, ResponseCode.SUCCESS)
  ok(clock.monotonicMs() - startMs < 1500)
  match((await sends.at(-1)!).remark ?? '', /^\[PC_SYNCHRONIZED\]/)
})
