// The procedures for a Raft group of three full members.
import { ok } from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { apogeeCommand } from '../../harness/apogee.ts'
import type { BrokerNode } from '../../harness/broker-node.ts'
import type { ClientProgram } from '../../harness/client-program.ts'
import { peersOf } from '../../harness/cluster.ts'
import { freePorts } from '../../harness/processes.ts'
import { type Members, send, startGroup, untilAnswers } from '../witness-steps.ts'
import { replaceMember, untilMembers } from './members.ts'
import { leaveRaft, restart, Site, untilLogged } from './site.ts'

const QUORUM = 'recovery.md#a-raft-group-has-lost-its-quorum'
const FOUNDER = 'recovery.md#the-founder-of-a-raft-group-is-down'

export async function raftGroup(t: TestContext, jvm: ClientProgram): Promise<void> {
  const site = await Site.prepare(t, jvm, { topology: 'raft', hasStableAddress: true })
  await site.start()
  await site.procedure('recovery.md#a-store-is-lost-or-restored empty Raft member', async () => {
    await (await site.cluster.leader()).loseDisk()
    await startGroup(site.cluster)
    await site.untilNoLag()
  })
  await changeMembers(site)
  // Members that start empty later must find the moved member, although its log begins with its old address.
  await changeAddress(site)
  await divergedMember(site)
  await lostQuorum(site)
  await restoreGroup(site)
  await site.procedure(`${QUORUM} survivor as a single master`, async () => {
    const survivor = await loseTwoDisks(site)
    await apogeeCommand(['broker', '-c', survivor.writeConf(), '--print-log-end'])
    leaveRaft(survivor, 'ASYNC_MASTER', 0)
    await survivor.start()
  })
}

async function changeMembers(site: Site): Promise<void> {
  const { cluster } = site
  const [first, second, third] = cluster.nodes as Members
  await site.procedure('clusters.md#members lead, add-member and remove-member', async () => {
    await site.apogee(`broker lead broker-a/${first.name}`)
    await replaceMember(site, first, { id: 'n3', command: 'add' })
    await replaceMember(site, second, { id: 'n4', command: 'add' })
  })
  await site.procedure('clusters.md#members set-members', async () => {
    await site.apogee(`broker lead broker-a/${third.name}`)
    await replaceMember(site, third, { id: 'n5', command: 'set' })
  })
}

async function changeAddress(site: Site): Promise<void> {
  const { cluster } = site
  await site.procedure('clusters.md#members new address', async () => {
    const member = cluster.nodes[0]!
    const address = `127.0.0.1:${await freePorts(1)}`
    const dLegerPeers = peersOf(cluster.nodes).replace(member.haAddress, address)
    await restart(member, { dLegerPeers })
    await site.apogee(`broker add-member broker-a/${member.name} -p ${address}`)
    await untilMembers(site, cluster.nodes)
    cluster.set({ dLegerPeers })
    await startGroup(cluster)
  })
}

async function divergedMember(site: Site): Promise<void> {
  const { cluster } = site
  await site.procedure('recovery.md#logs-have-diverged Raft member', async () => {
    const { follower, leader } = await startGroup(cluster)
    await follower.stop()
    await site.application.sends()
    const rejoin = leaveRaft(follower, 'ASYNC_MASTER', 0)
    follower.namesrvAddr = ''
    await follower.start()
    await send(follower, 'stored outside the group')
    await follower.stop()
    rejoin()
    follower.namesrvAddr = cluster.namesrvAddr
    await follower.start()
    await site.shows('doctor', /RAFT_LOG_DIFFERS/)
    await site.apogee(`broker resolve-divergence -b broker-a --keep broker-a/${leader.name} --yes`)
    await startGroup(cluster)
    ok(existsSync(join(follower.storeDir, 'diverged')))
  })
}

/** Leaves all members down, and only the returned one with a store. It lacks the latest messages. */
async function loseTwoDisks(site: Site): Promise<BrokerNode> {
  const [survivor, ...others] = site.cluster.nodes as Members
  await site.application.mayLoseDuring(async () => {
    await site.leaveBehind(survivor)
    await Promise.all(others.map((member) => member.loseDisk()))
  })
  return survivor
}

async function lostQuorum(site: Site): Promise<void> {
  const { cluster } = site
  await site.procedure(`${QUORUM} intact stores`, async () => {
    const { follower, leader } = await startGroup(cluster)
    await Promise.all([leader.kill(), follower.kill()])
    await site.shows('doctor', /has no leader/)
    const listed = await site.shows('broker epochs -b broker-a', /EPOCH/)
    for (const { name } of [leader, follower]) ok(listed.includes(`broker-a/${name}`), listed)
    await startGroup(cluster)
  })
  await site.procedure(`${QUORUM} two lost disks`, async () => {
    const survivor = await loseTwoDisks(site)
    await startGroup(cluster)
    await untilLogged([survivor], /RAFT_MAJORITY_LOST/)
  })
}

async function restoreGroup(site: Site): Promise<void> {
  const { application, cluster } = site
  await site.procedure('backup.md#restore-a-lost-raft-group', async () => {
    let backup = ''
    await application.mayLoseDuring(async () => {
      backup = await site.backUp()
      await application.catchUp(60)
      await Promise.all(cluster.nodes.map((member) => member.loseDisk()))
    })
    await site.restore(backup, cluster.nodes[1]!)
    await cluster.startNodes()
    await site.untilNoLag()
    await site.shows('doctor', /all 3 members are running/)
  })
}

/** A master and its slave, each with the function that makes it a Raft member again. */
interface Pair {
  master: BrokerNode
  slave: BrokerNode
  rejoins: (() => void)[]
}

export function configurePair(master: BrokerNode, slave: BrokerNode, masterRole: string): Pair {
  const rejoins = [leaveRaft(master, masterRole, 0), leaveRaft(slave, 'SLAVE', 1)]
  return { master, slave, rejoins }
}

/** Stops both brokers, and gives them the settings of Raft members. */
export async function stopPair(site: Site, { master, rejoins, slave }: Pair): Promise<void> {
  await site.untilNoLag()
  await master.stop()
  await slave.stop()
  for (const rejoin of rejoins) rejoin()
}

/** This group has no stable address. Its clients keep their route, because the master and the leader are one broker. */
export async function changingTopology(t: TestContext, jvm: ClientProgram): Promise<void> {
  const site = await Site.prepare(t, jvm, { topology: 'raft' })
  const { cluster } = site
  let pair = configurePair(cluster.nodes[0]!, cluster.nodes[1]!, 'ASYNC_MASTER')
  await site.start([pair.master, pair.slave])
  await site.procedure(
    'cluster-changes.md#from-a-master-and-its-slave-to-a-raft-group',
    async () => {
      await stopPair(site, pair)
      await pair.master.start()
      await startGroup(cluster)
    },
  )
  await site.procedure('cluster-changes.md#from-a-raft-group-to-a-single-master', async () => {
    pair = await toPair(site, 'ASYNC_MASTER')
  })
  await site.procedure(`${FOUNDER} founder returns`, async () => {
    await startWithoutFounder(site, pair)
    await startGroup(cluster)
  })
  await site.procedure(`${FOUNDER} founder lost`, async () => {
    // A synchronous slave has every acknowledged message.
    pair = await toPair(site, 'SYNC_MASTER')
    await site.application.sends()
    await startWithoutFounder(site, pair)
    const { master, slave } = pair
    await master.loseDisk()
    await slave.stop()
    const rejoin = leaveRaft(slave, 'ASYNC_MASTER', 0)
    await slave.start()
    await slave.stop()
    rejoin()
    await startGroup(cluster)
  })
}

async function startWithoutFounder(site: Site, pair: Pair): Promise<void> {
  await stopPair(site, pair)
  const third = site.cluster.nodes.find((node) => node !== pair.master && node !== pair.slave)!
  await third.loseDisk()
  await Promise.all([pair.slave.start(), third.start()])
  await untilAnswers(pair.slave, '/readyz', /^503.*RAFT_TABLES_MISSING/)
}

/** Stops the group, and starts the member with the most recent log as the master, and the next as its slave. */
async function toPair(site: Site, masterRole: string): Promise<Pair> {
  const leader = await site.cluster.leader()
  const followers = site.cluster.nodes.filter((node) => node !== leader)
  for (const member of [...followers, leader]) await member.stop()
  const ends = await Promise.all([leader, ...followers].map(logEndOf))
  ends.sort((a, b) => b.lastTerm - a.lastTerm || b.logEnd - a.logEnd)
  const pair = configurePair(ends[0]!.member, ends[1]!.member, masterRole)
  await pair.master.start()
  await pair.slave.start()
  await site.untilNoLag()
  return pair
}

async function logEndOf(
  member: BrokerNode,
): Promise<{ member: BrokerNode; lastTerm: number; logEnd: number }> {
  const printed = await apogeeCommand(['broker', '-c', member.writeConf(), '--print-log-end'])
  const [, lastTerm, logEnd] = /lastTerm=(\d+)\nlogEnd=(\d+)/.exec(printed)!
  return { member, lastTerm: Number(lastTerm), logEnd: Number(logEnd) }
}
