import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import { RaftBrokers } from '../replication/raft/testing/raft-brokers.ts'
import { BrokerWorld } from '../testing/broker-world.ts'
import { properties, sendRequest, textsOf } from '../testing/requests.ts'

const SEED = 750
const TEXTS = ['a', 'b', 'c', 'd', 'e']
/** Level 1: a second. */
const DELAYED = properties(['DELAY', '1'])

test('copies that a majority confirms late come once, in their order', async () => {
  const group = await new RaftBrokers(SEED).start()
  const { cluster, nodes } = group
  const leader = await group.leader()
  await cluster.createTopic(leader, 'orders')
  const send = (text: string): Promise<{ code: number }> =>
    cluster.ask(leader.address, sendRequest({ topic: 'orders', properties: DELAYED }, text))
  for (const text of TEXTS) equal((await send(text)).code, ResponseCode.SUCCESS)
  const disks = nodes.filter((node) => node !== leader).map(({ simHost }) => simHost.disk)
  for (const { faults } of disks) faults.failWhen(({ kind }) => kind === 'sync', { stallMs: 5000 })
  await cluster.pass(9000)
  for (const { faults } of disks) faults.clear()
  await cluster.pass(9000)
  equal(await group.leader(), leader)
  deepEqual(await cluster.allTexts(leader, 'orders'), TEXTS)
  equal(leader.services.schedule.inFlight, 0)
  await group.stop()
})

interface SlowScene {
  world: BrokerWorld
  /** All messages of the topic `orders`. */
  received: () => Promise<string[]>
}

/** A broker whose disk takes 8 s for the copies of five delayed messages, longer than syncFlushTimeout. */
async function slowScene(code?: string): Promise<SlowScene> {
  const world = new BrokerWorld(SEED + 1, { flushDiskType: 'SYNC_FLUSH', syncFlushTimeout: 2000 })
  await world.start()
  const user = world.client('10.0.0.2')
  for (const text of TEXTS) {
    await world.send(user, 'orders', text, { properties: [['DELAY', '1']] })
  }
  world.host.disk.faults.failWhen(
    ({ kind, path }) => kind === 'write' && path.includes('/commitlog/'),
    code === undefined ? { stallMs: 8000 } : { stallMs: 8000, code },
    1,
  )
  await world.pass(5000)
  ok(world.broker!.services!.schedule.inFlight > 0)
  return { world, received: async () => textsOf(await world.pull(user, 'g', 'orders')) }
}

test('copies that a slow disk takes late come once', async () => {
  const { received, world } = await slowScene()
  deepEqual(await received(), [])
  await world.pass(10_000)
  deepEqual(await received(), TEXTS)
  await world.stop()
})

test('copies that a full disk has refused late are delivered again [full]', async () => {
  const { received, world } = await slowScene('ENOSPC')
  await world.pass(10_000)
  deepEqual(await received(), TEXTS)
  equal(world.broker!.services!.schedule.offsets().get(1), TEXTS.length)
  await world.stop()
})

test('a broker that stops while copies are late loses none of them [full]', async () => {
  const { received, world } = await slowScene()
  await world.stop()
  await world.start()
  await world.pass(3000)
  deepEqual([...new Set(await received())], TEXTS)
  await world.stop()
})
