import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ConsumeInitMode, RequestCode } from '@apogee/protocol'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { RaftBrokers } from '../replication/raft/testing/raft-brokers.ts'
import { type BrokerNode, ClusterWorld } from '../replication/slave/testing/cluster-world.ts'
import { popFields, poppedFrom } from '../testing/pop.ts'
import { heartbeatRequest, messagesOf, pullRequest } from '../testing/requests.ts'
import { SECURED, signedClient } from '../testing/secured.ts'

const LAST = heartbeatRequest({ consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET' })

/** The masters `a` and `b`. Only `a` has the topic, with three old messages in each of two queues. */
async function scene(values: Partial<BrokerConfigValues> = {}) {
  const cluster = new ClusterWorld(1)
  if (values === SECURED)
    Object.assign(cluster, { client: signedClient(cluster, '10.0.8.2', 'admin') })
  await cluster.startNameServers()
  const a = cluster.node('10.0.0.1', { ...values, brokerName: 'a' })
  const b = cluster.node('10.0.0.2', { ...values, brokerName: 'b' })
  for (const node of [a, b]) await node.start()
  await fill(cluster, a, 2)
  return { a, b, cluster }
}

/** Sets the number of queues, and sends three messages to each. No message counts as recent. */
async function fill(cluster: ClusterWorld, node: BrokerNode, queues: number): Promise<void> {
  node.services.store.options.recentBytes = 0
  await cluster.createTopic(node, 'orders', queues)
  for (let i = 0; i < 3 * queues; i++) await cluster.send(node, 'orders', 'm', i % queues)
  await cluster.pass(100)
}

/** Pulls from `queueOffset`, and returns the offset at which the broker lets the consumer begin. */
async function firstPull(
  cluster: ClusterWorld,
  node: BrokerNode,
  queueId: number,
  queueOffset: number,
): Promise<number> {
  const pulled = await cluster.ask(node.address, pullRequest({ queueId, queueOffset }))
  if (pulled.code === 0) return messagesOf(pulled)[0]!.queueOffset
  return Number(pulled.fields.get('nextBeginOffset'))
}

/** Finds the start offset as Java's consumers do by default. */
async function startOf(
  cluster: ClusterWorld,
  node: BrokerNode,
  queueId: number,
  between?: () => Promise<void>,
): Promise<number> {
  const fields = new Map(
    Object.entries({ consumerGroup: 'g', topic: 'orders', queueId: `${queueId}` }),
  )
  let found = await cluster.ask(node.address, { code: RequestCode.QUERY_CONSUMER_OFFSET, fields })
  await between?.()
  if (found.code !== 0)
    found = await cluster.ask(node.address, { code: RequestCode.GET_MAX_OFFSET, fields })
  return firstPull(cluster, node, queueId, Number(found.fields.get('offset')))
}

test('a group that never commits keeps its start over a kill, and reads added queues completely', async () => {
  const { a, cluster } = await scene()
  await cluster.ask(a.address, LAST)
  equal(await startOf(cluster, a, 0), 3)
  await cluster.pass(500)
  a.kill()
  await a.start()
  await fill(cluster, a, 3)
  for (const [queueId, offset] of [3, 3, 0].entries())
    equal(await startOf(cluster, a, queueId), offset)
  a.services.offsets.removeOffset('g')
  equal(await startOf(cluster, a, 2), 3)
})

test('a group without heartbeats starts at the same moment in all queues of all masters', async () => {
  const { a, b, cluster } = await scene()
  await fill(cluster, b, 1)
  a.services.groups.find('g')
  equal(await startOf(cluster, a, 0, () => fill(cluster, a, 2)), 3)
  await cluster.commit(a, 'g', 'orders', 3)
  await fill(cluster, b, 1)
  deepEqual([await startOf(cluster, a, 1), await startOf(cluster, b, 0)], [3, 3])
})

for (const isHung of [false, true]) {
  test(`an added master serves its backlog while the old master ${isHung ? 'hangs' : 'is down'}`, async () => {
    const { a, b, cluster } = await scene()
    await cluster.ask(a.address, LAST)
    await startOf(cluster, a, 0)
    if (isHung) cluster.world.network.partition([a.host], [b.host])
    await fill(cluster, b, 2)
    if (!isHung) {
      deepEqual(b.services.lag.topicsOf('g'), ['orders'])
      a.kill()
    }
    equal(await startOf(cluster, b, 1), 0)
  })
}

test('a master that was down at the first start delivers only the messages since then', async () => {
  const { a, b, cluster } = await scene()
  await fill(cluster, b, 1)
  await b.stop()
  await cluster.ask(a.address, LAST)
  await startOf(cluster, a, 0)
  await b.start()
  await fill(cluster, b, 1)
  await cluster.pass(6000)
  a.kill()
  equal(await startOf(cluster, b, 0), 3)
})

test('a subscription from before the topic existed survives a Raft failover', async () => {
  const group = await new RaftBrokers(1).start()
  const { cluster } = group
  const first = await group.leader()
  await cluster.ask(first.address, LAST)
  await fill(cluster, first, 1)
  first.kill()
  const next = await group.leader(group.nodes.filter((one) => one !== first))
  await fill(cluster, next, 2)
  deepEqual([await startOf(cluster, next, 0), await startOf(cluster, next, 1)], [0, 0])
})

test('POP starts in all queues at once, and reads added queues and masters completely', async () => {
  const { a, b, cluster } = await scene()
  const pop = async (node: BrokerNode, queueId: number): Promise<number> => {
    const fields = popFields({ initMode: ConsumeInitMode.MAX, queueId })
    return poppedFrom(await cluster.ask(node.address, { code: RequestCode.POP_MESSAGE, fields }))
      .length
  }
  // The group also gets the newest earlier message of each existing queue.
  equal(await pop(a, 0), 1)
  await fill(cluster, a, 3)
  await fill(cluster, b, 1)
  deepEqual([await pop(a, 1), await pop(a, 2), await pop(b, 0)], [4, 3, 3])
})

for (const waitMs of [0, 20_000]) {
  test(`a master that got the topic ${waitMs} ms ago, while the old master was down, serves its backlog`, async () => {
    const { a, b, cluster } = await scene()
    await cluster.ask(a.address, LAST)
    await startOf(cluster, a, 0)
    await a.stop()
    await fill(cluster, b, 1)
    await cluster.pass(waitMs)
    equal(await startOf(cluster, b, 0), 0)
  })
}

test('an added master asks a Raft group whose stable address it cannot reach', async () => {
  const group = await new RaftBrokers(1, 3, { dLegerClientAddress: '10.0.7.1:10915' }).start()
  const { cluster } = group
  await cluster.ask((await group.leader()).address, LAST)
  await fill(cluster, await group.leader(), 1)
  const b = cluster.node('10.0.1.1', { brokerName: 'b' })
  await b.start()
  await fill(cluster, b, 1)
  deepEqual(b.services.lag.topicsOf('g'), ['orders'])
})

test('a group reads an added queue from the oldest message that retention has left', async () => {
  const { a, cluster } = await scene({ mappedFileSizeCommitLog: 65_536 })
  await cluster.ask(a.address, LAST)
  await startOf(cluster, a, 0)
  await fill(cluster, a, 3)
  for (let i = 0; i < 10; i++) await cluster.send(a, 'orders', 'x'.repeat(10_000), 2)
  await cluster.pass(6000)
  a.simHost.jumpWall(100 * 3_600_000)
  await cluster.call(a.address, RequestCode.DELETE_EXPIRED_COMMITLOG, {}, {})
  await cluster.until(() => a.services.store.minOffset('orders', 2) > 0)
  equal(await startOf(cluster, a, 2), a.services.store.minOffset('orders', 2))
})

test('a queue that was removed at the first start and added again delivers the messages since', async () => {
  const { a, cluster } = await scene()
  await fill(cluster, a, 1)
  await cluster.ask(a.address, LAST)
  await startOf(cluster, a, 0)
  await fill(cluster, a, 2)
  equal(await startOf(cluster, a, 1), 3)
})

test('a timestamp start applies to old messages, and skips none since the first start', async () => {
  const { a, cluster } = await scene()
  const search = async (queueId: number, timestamp: number): Promise<number> => {
    const fields = new Map(Object.entries({ consumerGroup: 'g', topic: 'orders' }))
    fields.set('queueId', `${queueId}`).set('timestamp', `${timestamp}`)
    const ask = (code: number) => cluster.ask(a.address, { code, fields })
    let found = await ask(RequestCode.QUERY_CONSUMER_OFFSET)
    if (found.code !== 0) found = await ask(RequestCode.SEARCH_OFFSET_BY_TIMESTAMP)
    return firstPull(cluster, a, queueId, Number(found.fields.get('offset')))
  }
  await cluster.ask(a.address, heartbeatRequest({ consumeFromWhere: 'CONSUME_FROM_TIMESTAMP' }))
  await fill(cluster, a, 3)
  const nowMs = Math.ceil(cluster.world.clock.wallMs())
  deepEqual([await search(0, nowMs), await search(1, nowMs), await search(2, nowMs)], [3, 3, 0])
  a.services.offsets.removeOffset('g')
  equal(await search(1, 1), 0)
})

test('masters ask each other for their groups under access control', async () => {
  const { a, b, cluster } = await scene(SECURED)
  await cluster.ask(a.address, LAST)
  await startOf(cluster, a, 0)
  await fill(cluster, b, 1)
  deepEqual(b.services.lag.topicsOf('g'), ['orders'])
})
