import { deepEqual, equal, notEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import { RaftBrokers } from '../replication/raft/testing/raft-brokers.ts'
import type { ClusterWorld } from '../replication/slave/testing/cluster-world.ts'
import { PopConsumer, poppedFrom } from '../testing/pop.ts'
import type { BrokerNode } from '../testing/server-world.ts'

const SEED = 720

interface SlowScene {
  cluster: ClusterWorld
  /** Asks the first master. */
  consumer: PopConsumer
  /** Lets `work` run while the followers take 5 s for each write. */
  whileSlow: (work: () => Promise<void>) => Promise<void>
  /** Kills the master and returns what the next one gives out within `ms`. */
  laterTexts: (ms: number) => Promise<string[]>
}

async function slowScene(seed: number): Promise<SlowScene> {
  const group = await new RaftBrokers(seed).start()
  const { cluster, nodes } = group
  const leader = await group.leader()
  await cluster.createTopic(leader, 'orders')
  for (const text of ['a', 'b']) await cluster.send(leader, 'orders', text)
  const others = nodes.filter((node) => node !== leader)
  const consumerOf = (node: BrokerNode): PopConsumer =>
    new PopConsumer({ ask: (_, request) => cluster.ask(node.address, request) }, cluster.client)
  return {
    cluster,
    consumer: consumerOf(leader),
    whileSlow: async (work) => {
      const disks = others.map(({ simHost }) => simHost.disk)
      for (const { faults } of disks) {
        faults.failWhen(({ kind }) => kind === 'sync', { stallMs: 5000 })
      }
      await work()
      for (const { faults } of disks) faults.clear()
      await cluster.pass(7000)
    },
    laterTexts: async (ms) => {
      leader.kill()
      const next = consumerOf(await group.leader(others))
      await cluster.pass(ms)
      const response = await next.ask()
      for (const node of others) await node.stop()
      return poppedFrom(response).map(({ text }) => text)
    },
  }
}

test('messages whose check point came too late for the answer do not come twice', async () => {
  const { cluster, consumer, laterTexts, whileSlow } = await slowScene(SEED)
  deepEqual(await consumer.texts({ maxMsgNums: 1, invisibleTime: 20_000 }), ['a'])
  await whileSlow(async () => {
    notEqual((await consumer.ask({ invisibleTime: 20_000 })).code, ResponseCode.SUCCESS)
  })
  const [b] = await consumer.pop({ invisibleTime: 20_000 })
  await consumer.ack(b!)
  await cluster.pass(1000)
  deepEqual(await laterTexts(30_000), ['a'])
})

test('an old receipt counts when the new one came too late for the answer', async () => {
  const { cluster, consumer, laterTexts, whileSlow } = await slowScene(SEED + 1)
  const [a] = await consumer.pop({ invisibleTime: 60_000 })
  await whileSlow(async () => {
    equal('code' in (await consumer.change(a!, 20_000)), true)
  })
  await consumer.ack(a!)
  await cluster.pass(1000)
  deepEqual(await laterTexts(70_000), ['b'])
})
