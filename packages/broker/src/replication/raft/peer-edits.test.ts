import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { brokerHost } from '../../testing/server-world.ts'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { isLeader, peersOf } from './testing/raft-brokers.ts'
import { problemsOf, Stores } from './testing/stores.ts'

const SEED = 64_000
const ELECTIONS_MS = 5000

const votersOf = (node: BrokerNode): string =>
  String(node.services.ha.raft!.node.membership.voters.toSorted())

/** Returns the brokers that a group lacks to have `size`, and the dLegerPeers of that group. */
function scaled({ cluster, nodes }: Stores, size: number): [BrokerNode[], string] {
  const ids = Array.from({ length: size }, (_, i) => `n${i}`)
  const dLegerPeers = peersOf(
    ids.map((_, i) => cluster.node(brokerHost(i + 1))),
    ids,
  )
  const raft = { enableDLegerCommitLog: true, dLegerPeers }
  const all = ids.map((dLegerSelfId, i) =>
    cluster.node(brokerHost(i + 1), { ...raft, dLegerSelfId }),
  )
  return [all.slice(nodes.length), dLegerPeers]
}

for (const [from, to, areNewFirst] of [
  [1, 3, true],
  [1, 3, false],
  [3, 5, true],
] as const) {
  const order = areNewFirst ? 'new' : 'old'
  test(`an edited dLegerPeers grows a group from ${from} to ${to}, ${order} brokers first`, async () => {
    const stores = await Stores.withMessages(SEED + to, from, 'one')
    const [fresh, dLegerPeers] = scaled(stores, to)
    if (areNewFirst) {
      await stores.join(...fresh)
      await stores.pass(ELECTIONS_MS)
      ok(!fresh.some(isLeader))
      const command = `apogee broker add-member -b \\S+ -m n${from} -p ${fresh[0]!.host}:40911`
      match(problemsOf(await stores.leader()), new RegExp(command))
    }
    for (const node of stores.nodes) {
      await node.stop()
      await node.start({ dLegerPeers })
      await stores.send(await stores.leader(), 'more')
    }
    if (!areNewFirst) await stores.join(...fresh)
    const all = [...stores.nodes, ...fresh]
    await stores.until(() => all.every((node) => votersOf(node).split(',').length === to))
    await stores.until(() => all.every((node) => problemsOf(node) === ''))
    for (const node of fresh) {
      await stores.until(() => node.services.store.maxOffset('orders', 0) === 1 + from)
    }
    for (const node of all) node.kill()
  })
}

test('brokers whose files name fewer members stay one group, and name the commands', async () => {
  const stores = await Stores.withMessages(SEED, 3, 'one')
  const [first, ...others] = stores.nodes as [BrokerNode, BrokerNode, BrokerNode]
  const dLegerPeers = peersOf([first], ['n0'])
  await first.stop()
  await first.start({ dLegerPeers })
  await stores.until(() => first.services.ha.raft!.node.leader !== null)
  equal(votersOf(first), 'n0,n1,n2')
  equal(first.services.config.values.dLegerPeers, dLegerPeers)
  ok(stores.codes.has('RAFT_PEERS_EDITED'))
  match(problemsOf(first), /remove-member -b \S+ -m n1` and `.* -m n2`/)
  await stores.setPeers(await stores.leader(), dLegerPeers)
  await stores.until(() => votersOf(first) === 'n0')
  equal(problemsOf(first), '')
  for (const node of others) node.kill()
  await stores.send(await stores.leader([first]), 'two')
  stores.end()
})

test('removed brokers with empty stores do not come back through files that are out of date', async () => {
  const stores = await Stores.withMessages(SEED + 1, 3, 'one')
  const [first, ...removed] = stores.nodes as [BrokerNode, BrokerNode, BrokerNode]
  await stores.setPeers(await stores.leader(), peersOf([first], ['n0']))
  await stores.until(() => votersOf(first) === 'n0' && isLeader(first))
  for (const node of removed) node.simHost.replaceDisk()
  await first.stop()
  await stores.join(...removed, first)
  await stores.pass(ELECTIONS_MS)
  deepEqual(stores.nodes.map(isLeader), [true, false, false])
  deepEqual(Object.keys(first.services.ha.raft!.node.membership.addresses!), ['n0'])
  ok(!stores.codes.has('RAFT_PEERS_EDITED'))
  stores.end()
})

test('a broker that has lost its disk takes the members from the group, and not from its file', async () => {
  const stores = await Stores.withMessages(SEED + 2, 3, 'one')
  const leader = await stores.leader()
  const lost = stores.nodes.find((node) => node !== leader)!
  lost.simHost.replaceDisk()
  await lost.start({ dLegerPeers: scaled(stores, 5)[1] })
  await stores.untilSame()
  equal(votersOf(lost), 'n0,n1,n2')
  stores.end()
})

for (const isInterrupted of [false, true]) {
  const how = isInterrupted ? 'restart in' : 'pass through'
  test(`empty members that ${how} a part of the log in which their leader was no member elect nobody [full]`, async () => {
    const stores = await Stores.withMessages(SEED + 3, 3, 'one')
    const [first, survivor, last] = stores.nodes as [BrokerNode, BrokerNode, BrokerNode]
    const lost = [first, last]
    await stores.lead(first)
    await stores.setPeers(first, peersOf(lost, ['n0', 'n2']))
    await stores.until(() => lost.every((node) => votersOf(node) === 'n0,n2'))
    // A long part, so that the members stay in it for a while when they copy it.
    for (let i = 0; i < 10; i++) await stores.cluster.send(first, 'filler', 'x'.repeat(1_000_000))
    await stores.setPeers(first, survivor.values.dLegerPeers!)
    await stores.until(() => votersOf(survivor) === 'n0,n1,n2' && votersOf(last) === 'n0,n1,n2')
    await stores.send(first, 'two')
    await stores.untilSame()
    for (const node of lost) node.simHost.replaceDisk()
    await stores.join(...lost)

    if (isInterrupted) {
      const isInPart = (): boolean => lost.every((node) => votersOf(node) === 'n0,n2')
      // The members change when the record arrives, but only a stored one survives the restart.
      const hasFiller = (node: BrokerNode): boolean =>
        node.services.store.commitLog.stored > 1_000_000
      await stores.cluster.until(() => isInPart() && lost.every(hasFiller), 10_000, 1)
      survivor.kill()
      for (const node of lost) await node.stop()
      await stores.join(...lost)
      await stores.pass(ELECTIONS_MS)
      ok(isInPart() && !lost.some(isLeader))
      equal(first.services.config.values.dLegerPeers, survivor.values.dLegerPeers)
      await stores.join(survivor)
    }
    equal(await stores.leader(), survivor)
    const { term } = survivor.services.ha.raft!.node
    await stores.untilSame()
    equal(survivor.services.ha.raft!.node.term, term)
    for (const texts of await stores.shown()) deepEqual(texts, ['one', 'two'])
    stores.end()
  })
}
