// Checks the data of the pages just after a Raft group has changed its leader.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { runtimeRate } from '@apogee/admin'
import { DeadLetterWorld } from '@apogee/admin/testing'
import type { BrokerNode } from '@apogee/broker/testing'
import { replicaViews } from './brokers.ts'

const GROUP = {
  brokerName: 'broker-1',
  enableDLegerCommitLog: true,
  dLegerPeers: 'n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-10.0.0.3:40911',
}
const RATE = 2

async function startGroup(): Promise<{
  world: DeadLetterWorld
  nodes: BrokerNode[]
  leader: number
}> {
  const world = new DeadLetterWorld(62_001)
  world.keepsHistory = true
  await world.startNameServer()
  const nodes = [0, 1, 2].map((id) =>
    world.node(`10.0.0.${id + 1}`, { ...GROUP, dLegerSelfId: `n${id}` }),
  )
  for (const node of nodes) await node.start()
  await world.pass(15_000)
  await world.prepare()
  return { world, nodes, leader: nodes.findIndex(({ services }) => services.lag.isMaster) }
}

/** Sends and receives about RATE messages per second. */
async function runTraffic(world: DeadLetterWorld, seconds: number): Promise<void> {
  const [master] = await world.settle(world.admin.cluster.targets({}))
  world.address = master!.address
  for (let second = 0; second < seconds; second++) {
    await world.send('orders', RATE)
    await world.pop('billing', { invisibleTime: 600_000 })
    await world.pass(1000)
  }
}

async function assertRates(world: DeadLetterWorld): Promise<void> {
  const { admin } = world
  const replicas = (await world.settle(replicaViews(admin))).results
  const brokers = (await world.settle(admin.cluster.status())).results
  const groups = (await world.settle(admin.groups.overview())).results
  const delivered = brokers.map(({ runtime }) => runtimeRate(runtime, 'getTransferredTps') ?? 0)
  const rates = {
    leader: replicas.find(({ raftRole }) => raftRole === 'leader')!.sendTps!,
    overview: delivered.reduce((sum, rate) => sum + rate),
    topic: (await world.settle(admin.topics.stats('orders'))).putTps,
    group: (await world.settle(admin.groups.lag('billing'))).consumeTps,
    groups: groups.find(({ group }) => group === 'billing')!.consumeTps,
  }
  for (const rate of Object.values(rates))
    ok(Math.abs(rate - RATE) < RATE / 4, JSON.stringify(rates))
}

test('rates agree across pages after each leader change', async () => {
  const { leader, world } = await startGroup()
  await runTraffic(world, 20)
  for (const next of [(leader + 1) % 3, leader]) {
    await world.settle(world.admin.raft.lead('broker-1', `n${next}`))
    await world.pass(200)
    await runTraffic(world, 6)
    await assertRates(world)
  }
  // The windows of 10 s and of one minute fill up during this time.
  for (let step = 0; step < 7; step++) {
    await runTraffic(world, 10)
    await assertRates(world)
  }
})

test('a dead member keeps its addresses and reports its last contact', async () => {
  for (const distance of [0, 1]) {
    const { leader, nodes, world } = await startGroup()
    const dead = (leader + distance) % 3
    nodes[dead]!.kill()
    await world.pass(20_000)
    const { results } = await world.settle(replicaViews(world.admin))
    const contacts = results.flatMap(({ lastContact }) => lastContact ?? [])
    equal(contacts.length, 1)
    const { agoMs, ...addresses } = contacts[0]!
    const host = `10.0.0.${dead + 1}`
    deepEqual(addresses, { address: `${host}:10911`, raftAddress: `${host}:40911` })
    ok(Math.abs(agoMs! - 20_000) < 1000, `${agoMs} ms ago`)
  }
})

test('events are sentences that name the server', async () => {
  const { leader, nodes, world } = await startGroup()
  nodes[leader]!.kill()
  await world.pass(10_000)
  await nodes[leader]!.start()
  await world.pass(5000)
  const replicas = (await world.settle(replicaViews(world.admin))).results
  const { name, term } = replicas.find(({ raftRole }) => raftRole === 'leader')!
  const events = (await world.settle(world.admin.history.events())).results
  const summaries = events.map(({ summary }) => summary)
  ok(!summaries.includes(undefined))
  const expected = [
    `broker-1 at 10.0.0.${leader + 1}:10911 lost its connection to the NameServer.`,
    `${name} became leader in term ${term}.`,
    `broker-1/n${leader} started after a crash.`,
    `broker-1/n${leader} follows ${name} in term ${term}.`,
  ]
  for (const sentence of expected) ok(summaries.includes(sentence), summaries.join('\n'))
})
