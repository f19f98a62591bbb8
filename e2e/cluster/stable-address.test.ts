// Fails the leader of a Raft group behind HAProxy, while unmodified clients on their default settings send and consume.
// Each client runs twice: connected through the leader, and connected through a follower.

import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { assertBound } from '@apogee/base/testing'
import type { BrokerNode } from '../harness/broker-node.ts'
import { Cluster } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { type ClientKind, startDefaultClient } from './client-drivers.ts'
import { ClientUser, type Outage } from './client-user.ts'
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
  const leader = group.nodes.indexOf(await group.leader())
  const follower = (leader + 1) % group.nodes.length
  const users: ClientUser[] = []
  for (const [role, member] of Object.entries({ leader, follower })) {
    const startUser = async (kind: ClientKind): Promise<void> => {
      const name = `${kind}_via_${role}`
      const address = kind === 'grpc' ? balancer.grpcAddress : group.namesrv.address
      const user = new ClientUser(name, await startDefaultClient(kind, address, join(dir, name)))
      t.after(() => user.kill())
      users.push(user)
      await group.createTopic(user.topic, 4)
      await user.start()
    }
    await balancer.through(member, async () => {
      for (const kind of KINDS) await startUser(kind)
      await Promise.all(users.map((user) => user.catchUp()))
    })
  }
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
  const checks = users.map(async (user) => {
    const outage = await user.outageSince(sinceMs)
    await user.judge(t, JSON.stringify(outage))
    const bounds = { ...TARGET, ...exceptions[user.name as keyof Exceptions] }
    return (['sendGapMs', 'consumeGapMs', 'failedSends'] as const)
      .filter((key) => outage[key] > bounds[key])
      .map((key) => `${user.name}: ${key} is ${outage[key]}, above ${bounds[key]}`)
  })
  const exceeded = (await Promise.all(checks)).flat()
  assertBound(exceeded.length === 0, exceeded.join('\n'))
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
  const exceptions = { go_via_leader: go, java4_via_leader: java4, java4_via_follower: java4 }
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
  const client = await startDefaultClient('java5', group.namesrv.address, join(dir, 'java'))
  const user = new ClientUser('java5', client)
  t.after(() => user.kill())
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
  for (const key of ['sendGapMs', 'consumeGapMs', 'failedSends'] as const)
    assertBound(outage[key] <= TARGET[key], `${key} is ${outage[key]}`)
}

test('a default Java client continues when the leader of a group with a witness is killed [full]', async (t) => {
  await failLeaderWithWitness(t, (leader) => leader.kill())
})

test('a default Java client continues when the leader of a group with a witness hangs [full]', async (t) => {
  await failLeaderWithWitness(t, (leader) => leader.suspend())
})
