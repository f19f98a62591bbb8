import { deepEqual, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { RawClient } from '../testing/raw-client.ts'
import type { Cluster } from './cluster.ts'
import { startCluster } from './start-cluster.ts'

/** Looks up each topic once, and returns its number of queues on each broker. */
async function queuesOf(cluster: Cluster, topics: readonly string[]): Promise<number[][]> {
  await using client = new RawClient()
  const routes = topics.map((topic) => client.route(cluster.nameservers[0]!, topic))
  return (await Promise.all(routes)).map((route) => Object.values(route))
}

const TOPICS = ['orders', '%RETRY%billing', '%DLQ%billing', 'no good', 'rmq_sys_other']

test('with lookupCreatesTopics, the first lookup finds a topic on every master', async () => {
  await using cluster = await startCluster({ lookupCreatesTopics: true, brokers: 2 })
  deepEqual(await queuesOf(cluster, TOPICS), [[8, 8], [1, 1], [1, 1], [], []])
})

test('without autoCreateTopicEnable, a lookup creates only retry and dead-letter topics', async () => {
  const config = { autoCreateTopicEnable: false }
  await using cluster = await startCluster({ lookupCreatesTopics: true, config })
  deepEqual(await queuesOf(cluster, TOPICS), [[], [1], [1], [], []])
})

test('by default, a lookup creates nothing', async () => {
  await using cluster = await startCluster()
  deepEqual((await queuesOf(cluster, TOPICS)).flat(), [])
})

test('stableAddress is rejected without Raft', async () => {
  await rejects(startCluster({ stableAddress: true }), { code: 'CLUSTER_OPTION_INVALID' })
})
