import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { RaftBrokers } from '../replication/raft/testing/raft-brokers.ts'
import { groupMetric } from '../testing/lag.ts'
import { PopConsumer } from '../testing/pop.ts'
import type { BrokerNode } from '../testing/server-world.ts'

function figuresOf({ broker }: BrokerNode): (number | null)[] {
  const names = ['rocketmq_consumer_lag_messages', 'rocketmq_consumer_inflight_messages']
  return names.map((name) => groupMetric(broker!, name))
}

test('only the leader of a Raft group reports the lag, and the next leader reports the same', async () => {
  const group = await new RaftBrokers(52_002).start()
  const { cluster, nodes } = group
  const leader = await group.leader()
  await cluster.createTopic(leader, 'orders')
  for (const text of ['a', 'b', 'c']) await cluster.send(leader, 'orders', text)
  const asked = {
    ask: (_: unknown, request: Parameters<typeof cluster.ask>[1]) =>
      cluster.ask(leader.address, request),
  }
  await new PopConsumer(asked, cluster.client).pop({ maxMsgNums: 2, invisibleTime: 600_000 })
  await cluster.pass(6000)
  const followers = nodes.filter((node) => node !== leader)
  deepEqual(figuresOf(leader), [3, 2])
  deepEqual(followers.flatMap(figuresOf), [null, null, null, null])

  leader.kill()
  await cluster.until(() => followers.some((node) => figuresOf(node)[0] !== null))
  const reported = followers.flatMap(figuresOf).filter((value) => value !== null)
  deepEqual(reported, [3, 2])
})
