import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { seeds } from '@apogee/base/testing'
import { formatProperties } from '@apogee/protocol'
import { BackupMachine, expireFiles } from '../../backup/testing/backup-machine.ts'
import { sendRequest } from '../../testing/requests.ts'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { isLeader } from './testing/raft-brokers.ts'
import { MASTER, problemsOf, SLAVE, Stores } from './testing/stores.ts'

const SEEDS = seeds({ quick: 2, long: 12 })
const PASTS = [
  'master',
  'empty log',
  'stale slave',
  'alone',
  'tables alone',
  'backup',
  'reseed',
] as const
/** Enough rows for a snapshot in two parts. */
const OFFSETS = 2100

function tablesOf({ services: { groups, modes, offsets, schedule, store, topics } }: BrokerNode) {
  return {
    queues: topics.select('idle')?.writeQueueNums,
    group: groups.select('billing')?.groupName,
    mode: modes.find('idle', 'billing')?.mode,
    offsets: [...offsets.all()].filter(({ topic }) => topic === 'idle').length,
    delays: schedule.offsets().get(1) ?? 0,
    messages: store.maxOffset('orders', 0),
  }
}

/** Gives the first store tables that no other store has, and starts the group. Returns these tables. */
async function found(stores: Stores, past: (typeof PASTS)[number]): Promise<object> {
  const { cluster, nodes } = stores
  const [founder, second] = nodes as [BrokerNode, BrokerNode]
  if (past.endsWith('alone') || past === 'backup') {
    await stores.start()
    await stores.pass(1500)
    await stores.untilSame()
    stores.end()
  } else await cluster.startNameServers()
  await founder.start(MASTER)
  await cluster.createTopic(founder, 'orders')
  if (past === 'stale slave' || past === 'reseed') await second.start(SLAVE)
  if (past === 'reseed') {
    await stores.send(founder, 'copied')
    await cluster.until(() => second.services.store.maxOffset('orders', 0) === 1)
    await second.stop()
    await stores.send(founder, 'x'.repeat(600_000), 'y'.repeat(600_000))
    expireFiles(founder)
    await cluster.until(() => founder.services.store.minPhysicalOffset > 0)
  }
  if (past !== 'empty log' && past !== 'tables alone') {
    for (const key of ['DELAY', 'TIMER_DELAY_SEC']) {
      const properties = formatProperties([[key, '1']])
      await cluster.ask(founder.address, sendRequest({ topic: 'orders', properties }, key))
    }
    await cluster.pass(4000)
  }
  if (past === 'stale slave') await second.stop()
  const { groups, modes, offsets } = founder.services
  await cluster.createTopic(founder, 'idle', 3)
  groups.find('billing')
  modes.set({ topic: 'idle', consumerGroup: 'billing', mode: 'POP', popShareQueueNum: -1 })
  for (let i = 0; i < OFFSETS; i++) offsets.commitOffset(`g${i}`, 'idle', 0, 0)
  const tables = tablesOf(founder)
  if (past === 'backup') {
    const machine = new BackupMachine(cluster, () => founder.address)
    await machine.backUp()
    for (const { simHost } of nodes) simHost.replaceDisk()
    await machine.restoreTo(founder)
  } else await founder.stop()
  await stores.join(...nodes)
  return tables
}

/** Waits until the group's first record reaches a second member, and then for `steps` moves of the logs. */
async function untilStep({ cluster, nodes }: Stores, steps: number): Promise<void> {
  const ends = () => nodes.map(({ services }) => services.store.replication.stored)
  const before = ends()[0]!
  await cluster.until(() => ends().some((end, i) => i > 0 && end > before), 20_000, 0.5)
  for (let i = 0; i < steps; i++) {
    const last = String(ends())
    await cluster.comesTrue(() => String(ends()) !== last, 200, 0.2)
  }
}

for (const past of PASTS) {
  test(`every leader has the founder's tables, wherever the founder fails: ${past}`, async () => {
    await SEEDS.each(async (seed) => {
      const prng = new Prng(seed * PASTS.length + PASTS.indexOf(past))
      const stores = new Stores(seed, 3, prng.chance(0.5) ? { preferredLeaderId: 'n1' } : {})
      const [founder, second, third] = stores.nodes as [BrokerNode, BrokerNode, BrokerNode]
      const { network } = stores.cluster.world
      const tables = await found(stores, past)
      await untilStep(stores, prng.below(10))
      const fault = (['pause', 'kill', 'cutPower', 'partition'] as const)[prng.below(4)]!
      if (fault === 'partition') network.partition([founder.host], [second.host, third.host])
      else founder.simHost[fault]()
      for (const node of [second, third]) {
        await stores.pass(3000)
        for (const leader of [second, third].filter(isLeader)) deepEqual(tablesOf(leader), tables)
        if (prng.chance(0.5)) continue
        node.kill()
        await stores.join(node)
      }
      network.heal()
      founder.simHost.resume()
      if (!founder.simHost.isRunning) await stores.join(founder)
      await stores.leader()
      await stores.pass(10_000)
      for (const node of stores.nodes) deepEqual(tablesOf(node), tables)
      const leader = await stores.leader()
      leader.kill()
      const next = await stores.leader(stores.nodes.filter((node) => node !== leader))
      await stores.pass(2000)
      deepEqual(tablesOf(next), tables)
      stores.end()
    })
  })
}

test('a group whose founder is lost says why it waits, and continues with a store that ran as a master', async () => {
  const stores = new Stores(1)
  const founder = stores.nodes[0]!
  await found(stores, 'master')
  await untilStep(stores, 0)
  founder.simHost.replaceDisk()
  await stores.join(founder)
  await stores.pass(15_000)
  ok(!stores.nodes.some(isLeader))
  match(stores.nodes.map(problemsOf).join(), /RAFT_TABLES_MISSING/)
  ok(stores.codes.has('RAFT_TABLES_MISSING'))
  // The message tells the operator to run this very member alone.
  const waiting = stores.nodes.find((node) => problemsOf(node).includes('RAFT_TABLES_MISSING'))!
  await waiting.stop()
  await stores.runAlone(waiting)
  await stores.join(waiting)
  equal(tablesOf(await stores.leader()).queues, undefined)
  stores.end()
})

test('a member that ran alone gets the tables of its running group before it leads', async () => {
  const stores = await Stores.withMessages(2, 3, 'first')
  const leader = await stores.leader()
  const member = stores.nodes.find((node) => node !== leader)!
  await member.stop()
  await member.start(MASTER)
  await stores.cluster.createTopic(member, 'orders', 1)
  await member.stop()
  await stores.join(member)
  await stores.lead(member)
  equal(member.services.topics.select('orders')?.writeQueueNums, 4)
  stores.end()
})
