import { deepEqual, equal, ok, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { ResponseCode } from '@apogee/protocol'
import { BrokerConfig } from './config/broker-config.ts'
import { RaftBrokers } from './replication/raft/testing/raft-brokers.ts'
import { MASTER, Stores } from './replication/raft/testing/stores.ts'
import type { BrokerNode } from './replication/slave/testing/cluster-world.ts'
import { type StoppedLog, stoppedLog } from './stopped-log.ts'

const SEED = 16_000

function logOf({ simHost, values }: BrokerNode): StoppedLog {
  return stoppedLog(BrokerConfig.of(values), { ...simHost.boot(), log: silentLogger })
}

test('the highest last term tells which broker of a lost majority has all acknowledged messages', async () => {
  const group = await new RaftBrokers(SEED).start()
  const { cluster, nodes } = group
  const first = await group.leader()
  await cluster.createTopic(first, 'orders')
  equal((await cluster.send(first, 'orders', 'paid1')).code, ResponseCode.SUCCESS)
  await cluster.pass(500)
  const others = nodes.filter((node) => node !== first)
  for (const node of others) node.kill()
  const lost = await cluster.send(first, 'orders', 'not acknowledged'.padEnd(20_000, '.'))
  ok(lost.code !== ResponseCode.SUCCESS)
  first.kill()
  for (const node of others) await node.start()
  const second = await group.leader(others)
  equal((await cluster.send(second, 'orders', 'paid2')).code, ResponseCode.SUCCESS)
  await cluster.pass(500)
  for (const node of others) node.kill()

  const logs = new Map(nodes.map((node) => [node, logOf(node)]))
  const longest = Math.max(...[...logs.values()].map(({ end }) => end))
  equal(logs.get(first)!.end, longest)
  const terms = [...logs.values()].map(({ lastTerm }) => lastTerm!)
  const newest = nodes.filter((node) => logs.get(node)!.lastTerm === Math.max(...terms))
  newest.sort((a, b) => logs.get(b)!.end - logs.get(a)!.end)
  const [best] = newest as [BrokerNode]
  await best.start(MASTER)
  deepEqual(await cluster.allTexts(best, 'orders'), ['paid1', 'paid2'])
  equal((await cluster.send(best, 'orders', 'alone')).code, ResponseCode.SUCCESS)
  await best.stop()
  // Messages that a broker takes alone stand in a term above all terms of the group.
  ok(logOf(best).lastTerm! > Math.max(...terms))
  equal(logOf(best).aloneFrom, logs.get(best)!.end)
})

test('a broker that ran alone, and was then refused by its group, is marked in spite of its high term', async () => {
  const stores = new Stores(SEED + 2)
  await stores.start()
  const { nodes } = stores
  const [first, second, alone] = nodes as [BrokerNode, BrokerNode, BrokerNode]
  await stores.cluster.createTopic(await stores.leader(), 'orders')
  await stores.untilSame()
  await stores.stop()
  const { end } = logOf(alone)
  await stores.runAlone(alone, 'alone')
  await stores.join(first, second)
  await stores.send(await stores.leader([first, second]), 'after')
  await stores.join(alone)
  await stores.pass(3000)
  ok(stores.codes.has('RAFT_LOG_DIFFERS'), [...stores.codes].join(', '))
  await stores.stop()
  equal(logOf(alone).aloneFrom, end)
  for (const node of [first, second]) {
    equal(logOf(node).aloneFrom, null)
    ok(logOf(node).lastTerm! < logOf(alone).lastTerm!)
    ok(logOf(node).end > end)
  }
})

test('a store that was never in a Raft group has no last term', async () => {
  const { cluster, nodes } = new RaftBrokers(SEED + 1)
  const [master] = nodes as [BrokerNode]
  await cluster.startNameServers()
  await master.start({ enableDLegerCommitLog: false })
  await cluster.createTopic(master, 'orders')
  await cluster.fill(master, 'orders', 3)
  const { appended } = master.services.store.watermarks
  await master.stop()
  deepEqual(logOf(master), { min: 0, end: appended, lastTerm: null, aloneFrom: null })
  throws(() => logOf(cluster.node('10.0.0.9')), { code: 'STORE_NOT_FOUND' })
})
