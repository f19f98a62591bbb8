// Java clients on their default settings know only the address of two proxies, while brokers and proxies fail.
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { Cluster, type ClusterOptions } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { Proxies } from '../harness/proxies.ts'
import { assertOutage, type ClientUser, type Outage, startDefaultUser } from './client-user.ts'

const KINDS = ['java5', 'java4'] as const
const KILLS = 3
const TARGET: Outage = { sendGapMs: 3000, consumeGapMs: 3000, failedSends: 0 }
/** Java waits up to 3 s before it repeats a pull that has failed. */
const PROXY_STOP: Outage = { ...TARGET, consumeGapMs: 5000 }
/** These take longer than the 5 s after which a proxy closes its connections to a broker that hangs. */
const SENDS_DURING_HANG = 250

interface Site {
  cluster: Cluster
  proxies: Proxies
  users: readonly ClientUser[]
  /** Causes a fault, waits until the clients have caught up, and checks their pauses. */
  observe(name: string, fault: () => Promise<unknown>, limits?: Outage): Promise<void>
  /** Checks that every acknowledged message was consumed. */
  judge(): Promise<unknown>
}

async function startSite(t: TestContext, topology: Omit<ClusterOptions, 'dir'>): Promise<Site> {
  const dir = temporaryFolder('proxy-outages')
  const cluster = await Cluster.start({ dir, ...topology })
  t.after(() => cluster.kill())
  const proxies = await Proxies.start({ dir, namesrvAddr: cluster.namesrvAddr })
  t.after(() => proxies.kill())
  const users = await Promise.all(
    KINDS.map((kind) => startDefaultUser(t, kind, proxies.address, join(dir, kind))),
  )
  for (const { topic } of users) await cluster.createTopic(topic, 2)
  const catchUp = (): Promise<unknown> => Promise.all(users.map((user) => user.catchUp()))
  await Promise.all(users.map((user) => user.start()))
  await catchUp()
  return {
    cluster,
    proxies,
    users,
    async observe(name, fault, limits = TARGET) {
      const sinceMs = Date.now()
      await fault()
      await catchUp()
      const outages = await Promise.all(users.map((user) => user.outageSoFar(sinceMs)))
      for (const [i, user] of users.entries())
        t.diagnostic(`${name}, ${user.name}: ${JSON.stringify(outages[i])}; ${user.summary}`)
      for (const [i, user] of users.entries())
        assertOutage(`${user.name} (${name})`, outages[i]!, limits)
    },
    judge: () => Promise.all(users.map((user) => user.judge(t, 'in all'))),
  }
}

test('Java clients of a proxy continue when a Raft leader is killed or hangs [full]', async (t) => {
  const site = await startSite(t, { topology: 'raft' })
  const { cluster } = site
  for (let kill = 1; kill <= KILLS; kill++) {
    const leader = await cluster.leader()
    await site.observe(`kill ${kill}`, () => leader.kill())
    await leader.start()
    await cluster.waitUntilInSync()
  }
  const leader = await cluster.leader()
  await site.observe('hang', () => {
    leader.suspend()
    return cluster.leader(cluster.nodes.filter((node) => node !== leader))
  })
  await site.observe('resumption', () => {
    leader.resume()
    return cluster.waitUntilInSync()
  })
  await site.judge()
})

test('Java clients continue when one of two masters hangs, and when one of two proxies stops [full]', async (t) => {
  const site = await startSite(t, { topology: 'masters', masters: 2 })
  const { cluster, proxies, users } = site
  // The two masters' queues of one number are measured together, so this bounds the pause of the healthy master.
  await site.observe('hang', async () => {
    cluster.master.suspend()
    await Promise.all(users.map((user) => user.waitForSend(SENDS_DURING_HANG)))
    cluster.master.resume()
  })
  // After the first stop, all clients are connected to the second proxy.
  for (const [index, proxy] of proxies.servers.entries()) {
    await site.observe(`stop of proxy ${index + 1}`, () => proxy.stop(), PROXY_STOP)
    await proxy.start()
  }
  await site.judge()
})
