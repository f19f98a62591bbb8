// Every recovery finishes in bounded simulated time while a producer never pauses.
import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { isLeader, peersOf, type RaftBrokers } from './testing/raft-brokers.ts'
import { writeSteadily } from './testing/steady-writer.ts'
import { Stores } from './testing/stores.ts'
import { gauge, WitnessGroup } from './testing/witness-group.ts'

const RECOVERY_MS = 2500

const nodeOf = ({ services }: BrokerNode) => services.ha.raft!.node

async function recovers({ cluster }: RaftBrokers, check: () => boolean): Promise<void> {
  await cluster.until(check, RECOVERY_MS)
}

function witnessRecovers(group: WitnessGroup): Promise<void> {
  return recovers(group, () => group.witness.node!.notReady === null)
}

function memberRecovers(group: RaftBrokers, member: BrokerNode): Promise<void> {
  return recovers(group, () => !nodeOf(member).isDoubtful && nodeOf(member).tables.isComplete)
}

function loseStore(node: BrokerNode): void {
  node.kill()
  node.simHost.replaceDisk()
}

/** Makes a member acknowledge each write only after later ones are committed. */
function moveAway({ cluster }: RaftBrokers, member: BrokerNode, leader: BrokerNode): void {
  cluster.world.network.delay(leader.host, member.host, 20)
  cluster.world.network.delay(member.host, leader.host, 20)
}

test('a replaced witness becomes ready, and votes in the next failover', async () => {
  const { follower, group, leader } = await WitnessGroup.running(1)
  writeSteadily(group, 1)
  loseStore(group.third)
  // Exact timers keep the heartbeats in step with the refreshes of the mark. A stall separates them, as real timers do.
  leader.simHost.pause()
  await group.pass(150)
  leader.simHost.resume()
  await group.startWitness()
  await witnessRecovers(group)
  leader.kill()
  await recovers(group, () => isLeader(follower))
})

test('an added witness becomes a voter, and the old one leaves', async () => {
  const { group, leader } = await WitnessGroup.running(2)
  writeSteadily(group, 1)
  const dLegerPeers = `${peersOf(group.nodes, ['n0', 'n1'])};n3-10.0.0.4:40911`
  const own = { dLegerPeers, dLegerSelfId: 'n3', dLegerWitnesses: 'n3' }
  await group.startWitness(group.cluster.node('10.0.0.4', { enableDLegerCommitLog: true, ...own }))
  equal((await group.setPeers(leader, dLegerPeers)).code, ResponseCode.SUCCESS)
  await recovers(group, () => nodeOf(leader).membership.voters.join() === 'n0,n1,n3')
  await witnessRecovers(group)
})

test('a witness becomes a full member, and a witness again', async () => {
  const { group } = await WitnessGroup.running(3)
  const { third } = group
  writeSteadily(group, 1)
  loseStore(third)
  await third.start({ dLegerWitnesses: '' })
  await memberRecovers(group, third)
  loseStore(third)
  third.values.dLegerWitnesses = 'n2'
  await group.startWitness()
  await witnessRecovers(group)
})

test('a replaced data member ends the single copy', async () => {
  const { follower, group, leader } = await WitnessGroup.running(4)
  writeSteadily(group)
  loseStore(follower)
  await recovers(group, () => gauge(leader, 'apogee_raft_single_copy') === 1)
  await follower.start()
  moveAway(group, follower, leader)
  await memberRecovers(group, follower)
  await recovers(group, () => gauge(leader, 'apogee_raft_single_copy') === 0)
})

test('a preferred leader that is always behind the commit takes over', async () => {
  const group = await Stores.withMessages(5, 3, 'a')
  const leader = await group.leader()
  const distant = group.nodes.find((node) => node !== leader)!
  moveAway(group, distant, leader)
  writeSteadily(group)
  await group.pass(700)
  ok(nodeOf(leader).peers.some(({ stored }) => stored < nodeOf(leader).commit))
  nodeOf(leader).prefer([distant.values.dLegerSelfId!])
  await recovers(group, () => isLeader(distant))
})

test('a distant learner is promoted, and replaces the leader', async () => {
  const group = await Stores.withMessages(6, 3, 'a')
  const leader = await group.leader()
  const staying = group.nodes.filter((node) => node !== leader)
  const ids = [...staying.map(({ values }) => values.dLegerSelfId!), 'n3']
  const next = group.cluster.node('10.0.0.4', { enableDLegerCommitLog: true, dLegerSelfId: 'n3' })
  const dLegerPeers = peersOf([...staying, next], ids)
  writeSteadily(group)
  await next.start({ dLegerPeers })
  moveAway(group, next, leader)
  equal((await group.setPeers(leader, dLegerPeers)).code, ResponseCode.SUCCESS)
  await recovers(group, () => nodeOf(next).membership.voters.join() === ids.join())
  await memberRecovers(group, next)
})
