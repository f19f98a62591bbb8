// Fails the leader of a Raft group behind HAProxy, while unmodified clients on their default settings send and consume.
// Each client runs twice: connected through the leader, and connected through a follower.

import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { BrokerNode } from '../harness/broker-node.ts'
import { Cluster } from '../harness/cluster.ts'
import { isClientInRun } from '../harness/old-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import type { ClientKind } from './client-drivers.ts'
import { assertOutage, type ClientUser, type Outage, startDefaultUser } from './client-user.ts'
import { LoadBalancer } from './load-balancer.ts'

const KINDS: readonly ClientKind[] = ['java5', 'java4', 'go', 'grpc', 'apogee']
const TARGET: Outage = { sendGapMs: 3000, consumeGapMs: 5000, failedSends: 0 }
/** Long enough for every producer to begin a send. */
const FREEZE_MS = 100

/** The bounds of the clients that cannot meet the target. */
type Exceptions = Partial<Record<`${ClientKind}_via_${'leader' | 'follower'}`, Partial<Outage>>>

async function start(t: TestContext): Promise<{ group: Cluster; users: ClientUser[] }> {
  const dir = temporaryFolder('stable-address')
  const balancer = await LoadBalancer.start(dir)
  t.after(() => balancer.kill())
  const group = await Cluster.start({ dir, topology: 'raft', nodeConfs: balancer.memberConfs })
  t.after(() => group.kill())
  const startUsers = (role: string): Promise<ClientUser[]> => {
    const starts = KINDS.filter(isClientInRun).map((kind) => {
      const address = kind === 'grpc' ? balancer.grpcAddress : group.namesrv.address
      return startDefaultUser(t, kind, address, join(dir, `${kind}_via_${role}`))
    })
    return Promise.all(starts)
  }
  // The processes start first, because that load can cause an election. They connect later.
  const [viaLeader, viaFollower] = await Promise.all([startUsers('leader'), startUsers('follower')])
  const users = [...viaLeader, ...viaFollower]
  for (const { topic } of users) await group.createTopic(topic, 4)
  const connect = (member: number, some: readonly ClientUser[]): Promise<void> =>
    balancer.through(member, async () => {
      for (const user of some) await user.start()
      await Promise.all(some.map((user) => user.catchUp()))
    })
  const leader = group.nodes.indexOf(await group.leader())
  await connect(leader, viaLeader)
  await connect((leader + 1) % group.nodes.length, viaFollower)
  return { group, users }
}

async function failLeader(
  t: TestContext,
  fault: (leader: BrokerNode) => Promise<void> | void,
  exceptions: Exceptions = {},
): Promise<void> {
  const { group, users } = await start(t)
  const leader = await group.leader()
  const sinceMs = Date.now()
  await fault(leader)
  await group.leader(group.nodes.filter((node) => node !== leader))
  t.diagnostic(`another member is the leader after ${Date.now() - sinceMs} ms`)
  // A send that was in flight can block its thread until it times out, while other threads already succeed.
  for (const user of users) user.addSender()
  await Promise.all(users.map((user) => user.catchUp()))
  const outages = await Promise.all(users.map((user) => user.outageSince(sinceMs)))
  await Promise.all(users.map((user, i) => user.judge(t, JSON.stringify(outages[i]))))
  for (const [i, { name }] of users.entries()) {
    assertOutage(name, outages[i]!, { ...TARGET, ...exceptions[name as keyof Exceptions] })
  }
}

test('clients continue when the leader is killed with sends in flight [full]', async (t) => {
  const kill = async (leader: BrokerNode): Promise<void> => {
    leader.suspend()
    await sleep(FREEZE_MS)
    await leader.kill()
  }
  // Java 4.9 does not notice that the connection has closed, so its send in flight times out.
  await failLeader(t, kill, { java4_via_leader: { failedSends: 1 } })
})

test('clients continue when the leader hangs [full]', async (t) => {
  // Until its checks fail, HAProxy also gives new connections to the hung leader. Java 4.9 and Go wait 3 s for a send
  // on such a connection, even after it is closed. Go then retries, and Java 4.9 fails one send of each sender.
  const go = { sendGapMs: 4000, consumeGapMs: 7000 }
  const java4 = { ...go, failedSends: 2 }
  // Java 5 can miss the close of such a connection if two threads have reconnected at once; see failover.md.
  const java5 = { failedSends: 1 }
  const exceptions = {
    go_via_leader: go,
    java4_via_leader: java4,
    java4_via_follower: java4,
    java5_via_follower: java5,
  }
  await failLeader(t, (leader) => leader.suspend(), exceptions)
})

test('SIGTERM of the leader fails no send [full]', async (t) => {
  await failLeader(t, (leader) => leader.stop())
})

async function failLeaderWithWitness(
  t: TestContext,
  fault: (leader: BrokerNode) => Promise<void> | void,
): Promise<void> {
  const dir = temporaryFolder('stable-address')
  const balancer = await LoadBalancer.start(dir)
  t.after(() => balancer.kill())
  // The witness does not answer HAProxy's check, and so gets no connections.
  const nodeConfs = balancer.memberConfs.with(2, { ...balancer.memberConfs[2], httpPort: 0 })
  const group = await Cluster.start({ dir, topology: 'witness', nodeConfs })
  t.after(() => group.kill())
  const user = await startDefaultUser(t, 'java5', group.namesrv.address, join(dir, 'java5'))
  await group.createTopic(user.topic, 4)
  await user.start()
  await user.catchUp()
  const leader = await group.leader()
  const sinceMs = Date.now()
  await fault(leader)
  await group.leader(group.nodes.filter((node) => node !== leader))
  await user.catchUp()
  const outage = await user.outageSince(sinceMs)
  await user.judge(t, JSON.stringify(outage))
  assertOutage(user.name, outage, TARGET)
}

test('a default Java client continues when the leader of a group with a witness is killed [full]', async (t) => {
  await failLeaderWithWitness(t, (leader) => leader.kill())
})

test('a default Java client continues when the leader of a group with a witness hangs [full]', async (t) => {
  await failLeaderWithWitness(t, (leader) => leader.suspend())
})
