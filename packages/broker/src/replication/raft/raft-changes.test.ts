// Changes of the tables of a Raft group that clients make while its master changes.
import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import type { ClientRequest } from '@apogee/remoting'
import { topicRequest } from '../../testing/requests.ts'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { RaftBrokers } from './testing/raft-brokers.ts'

const SEED = 19_000

/**
 * Sends a request each millisecond while another broker takes over from the master. Returns the next master, and the
 * numbers of the requests that were answered with SUCCESS.
 */
async function whileHandingOver(
  group: RaftBrokers,
  request: (i: number) => ClientRequest,
): Promise<{ next: BrokerNode; done: number[] }> {
  const { cluster, nodes } = group
  const first = await group.leader()
  const next = nodes.find((node) => node !== first)!
  const { node } = first.services.ha.raft!
  const done: number[] = []
  const answers: Promise<unknown>[] = []
  const lead = group.lead(next)
  for (let i = 0; i < 1000 && node.role === 'leader'; i++) {
    const answer = cluster.client.invoke(first.address, request(i), 5000)
    answers.push(answer.then(({ code }) => code === ResponseCode.SUCCESS && done.push(i)))
    await cluster.pass(1)
  }
  await lead
  await cluster.settle(Promise.all(answers))
  await group.untilSame()
  ok(done.length > 0)
  return { next, done }
}

test('a topic that a master has acknowledged while another one took over exists there', async () => {
  const group = await new RaftBrokers(SEED).start()
  const { done, next } = await whileHandingOver(group, (i) => topicRequest(`t${i}`, 1))
  const { topics } = next.services
  deepEqual(
    done.filter((i) => topics.select(`t${i}`) === undefined),
    [],
  )
  await group.stop()
})

test('a group that a master has acknowledged while another one took over exists there', async () => {
  const group = await new RaftBrokers(SEED + 1).start()
  const code = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP
  const { done, next } = await whileHandingOver(group, (i) => {
    return { code, fields: new Map(), body: Buffer.from(JSON.stringify({ groupName: `g${i}` })) }
  })
  const { groups } = next.services
  const known = new Set([...groups.all()].map(({ groupName }) => groupName))
  deepEqual(
    done.filter((i) => !known.has(`g${i}`)),
    [],
  )
  await group.stop()
})

test('a queue that a master has unlocked while another one took over is free there', async () => {
  const group = await new RaftBrokers(SEED + 2).start()
  const { cluster } = group
  const request = (code: number, clientId: string, ids: readonly number[]): ClientRequest => {
    const mqSet = ids.map((queueId) => ({ topic: 'orders', brokerName: 'broker-a', queueId }))
    const body = Buffer.from(JSON.stringify({ consumerGroup: 'g', clientId, mqSet }))
    return { code, fields: new Map(), body }
  }
  const { LOCK_BATCH_MQ, UNLOCK_BATCH_MQ } = RequestCode
  const all = Array.from({ length: 1000 }, (_, i) => i)
  await cluster.ask((await group.leader()).address, request(LOCK_BATCH_MQ, 'a', all))
  const { done, next } = await whileHandingOver(group, (i) => request(UNLOCK_BATCH_MQ, 'a', [i]))
  const { body } = await cluster.ask(next.address, request(LOCK_BATCH_MQ, 'b', done))
  const { lockOKMQSet } = JSON.parse(body.toString()) as { lockOKMQSet: { queueId: number }[] }
  deepEqual(
    lockOKMQSet.map(({ queueId }) => queueId),
    done,
  )
  await group.stop()
})

test('a change that the log could not take is not acknowledged, and follows as soon as the log can', async () => {
  const group = await new RaftBrokers(SEED + 3).start()
  const { cluster, nodes } = group
  const first = await group.leader()
  const { node } = first.services.ha.raft!
  const append = node.append.bind(node)
  node.append = () => false
  const refused = await cluster.createTopic(first, 'orders')
  equal(refused.code, ResponseCode.SYSTEM_ERROR)
  match(refused.remark ?? '', /the change may not have reached the commit log/)
  node.append = append
  await group.until(() => nodes.every(({ services }) => services.topics.select('orders')))
  equal((await cluster.createTopic(first, 'orders')).code, ResponseCode.SUCCESS)
  await group.stop()
})

test('a group that is created during a leadership transfer is created by the next leader', async () => {
  const group = await new RaftBrokers(SEED + 4).start()
  const { cluster, nodes } = group
  const first = await group.leader()
  const { node } = first.services.ha.raft!
  await group.untilSame()
  node.transferLeadership()
  ok(node.isTransferring)
  const followers = nodes.filter((one) => one !== first)
  for (const { host } of followers) cluster.world.host(host).pause()
  const body = Buffer.from(JSON.stringify({ groupName: 'billing' }))
  const request = { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body }
  const response = cluster.client.invoke(first.address, request, 5000)
  await cluster.pass(50)
  for (const { host } of followers) cluster.world.host(host).resume()
  const { code, remark } = await cluster.settle(response)
  equal(code, ResponseCode.SUCCESS, remark ?? '')
  ok((await group.leader(followers)).services.groups.select('billing'))
  await group.stop()
})

test('a change succeeds while the leader has not yet written an earlier change that its log rejected', async () => {
  const group = await new RaftBrokers(SEED + 5).start()
  const first = await group.leader()
  const { node } = first.services.ha.raft!
  const append = node.append.bind(node)
  node.append = () => false
  first.services.groups.find('billing')
  node.append = append
  equal((await group.cluster.createTopic(first, 'orders')).code, ResponseCode.SUCCESS)
  await group.stop()
})
