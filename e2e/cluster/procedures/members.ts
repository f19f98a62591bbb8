// Steps that change the members of a running Raft group.
import { deepEqual } from 'node:assert/strict'
import type { BrokerNode } from '../../harness/broker-node.ts'
import { peersOf } from '../../harness/cluster.ts'
import type { BrokerConf } from '../../harness/target.ts'
import { until } from '../../harness/until.ts'
import { runAt, WAIT_MS } from '../witness-steps.ts'
import { isWitness, NO_GRPC, openHttpPort, type Site } from './site.ts'

interface MemberRow {
  id: string
  raftRole: string
  state: string
}

/** Waits until `broker members` lists exactly these members, as running voters. */
export async function untilMembers(site: Site, members: readonly BrokerNode[]): Promise<void> {
  const isSettled = async (): Promise<boolean> => {
    const { out } = await runAt(site.cluster, 'broker members -b broker-a -o json')
    const { items } = JSON.parse(out) as { items: MemberRow[] }
    deepEqual(new Set(items.map(({ id }) => id)), new Set(members.map(({ name }) => name)))
    return items.every(({ raftRole, state }) => state === 'up' && raftRole !== 'learner')
  }
  await until(`the members ${peersOf(members)}`, WAIT_MS, isSettled, { pollMs: 250 })
}

/** Replaces `old` with a new member on other ports, using either `set-members`, or `add-member` and `remove-member`. */
export async function replaceMember(
  site: Site,
  old: BrokerNode,
  { command, conf = {}, id }: { id: string; command: 'set' | 'add'; conf?: BrokerConf },
): Promise<BrokerNode> {
  const { balancer, cluster } = site
  const index = cluster.nodes.indexOf(old)
  const next = await cluster.placeNewcomer(id)
  const members = cluster.nodes.with(index, next)
  next.set(conf)
  openHttpPort(next)
  if (!isWitness(next)) next.set({ ...(await balancer!.newMemberConf()), ...NO_GRPC })
  await next.start()
  if (command === 'set') await site.apogee(`broker set-members ${peersOf(members)} --yes`)
  else {
    await site.apogee(`broker add-member broker-a/${id} -p ${next.haAddress}`)
    await untilMembers(site, [...cluster.nodes, next])
    await site.apogee(`broker remove-member broker-a/${old.name} --yes`)
  }
  await untilMembers(site, members)
  if (!isWitness(next)) await balancer!.replace(index, next.conf)
  await old.stop()
  cluster.nodes[index] = next
  // Data members update their own files, but the fixture rewrites them at each start.
  for (const member of members)
    if (!isWitness(member)) member.set({ dLegerPeers: peersOf(members) })
  return next
}
