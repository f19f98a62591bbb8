// Java clients on their default settings know only the address of two proxies, while brokers and proxies fail.
import { deepEqual, equal, ok, rejects } from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { createTypedTopic } from '../grpc/admin.ts'
import { Sdk } from '../grpc/sdks.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import { Cluster, type ClusterOptions } from '../harness/cluster.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { isClientInRun } from '../harness/old-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { Proxies } from '../harness/proxies.ts'
import { RawClient, waitForRoute } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { assertOutage, type ClientUser, type Outage, startDefaultUser } from './client-user.ts'

const KINDS = ['java5', 'java4'] as const
const KILLS = 3
const TARGET: Outage = { sendGapMs: 3000, consumeGapMs: 3000, failedSends: 0 }
/** Java waits up to 3 s before it repeats a pull that has failed. */
const PROXY_STOP: Outage = { ...TARGET, consumeGapMs: 5000 }
/** These take longer than the 5 s after which a proxy closes its connections to a broker that hangs. */
const SENDS_DURING_HANG = 250
const HANG_MS = 8000
const WAIT_MS = 30_000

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
    KINDS.filter(isClientInRun).map((kind) =>
      startDefaultUser(t, kind, proxies.address, join(dir, kind)),
    ),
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

async function storedAt(address: string, topic: string): Promise<number> {
  const client = await RawClient.connect(address)
  return await client.maxOffset(topic, 0).finally(() => client.close())
}

for (const fault of ['is killed', 'hangs'] as const) {
  test(`asynchronous and one-way sends survive when one of two masters ${fault}, and ordered sends are not moved [full]`, async (t) => {
    const dir = temporaryFolder('proxy-send-modes')
    const cluster = await Cluster.start({ dir, topology: 'masters', masters: 2 })
    t.after(() => cluster.kill())
    const conf = { remotingUnorderedTopics: 'unordered' }
    const proxies = await Proxies.start({ dir, namesrvAddr: cluster.namesrvAddr, conf })
    t.after(() => proxies.kill())
    const version = rocketmqVersions.current
    const java = await startJavaClient({ version, namesrvAddr: proxies.address, dir })
    t.after(() => java.kill())
    const send = async (topic: string, mode: string, count: number) =>
      (await java.run('send', { topic, mode, count, defaults: true, sendTimeoutMs: WAIT_MS })).sent
    const topics = ['unordered', 'ordered', 'oneway']
    for (const topic of topics) await cluster.createTopic(topic, 1)
    for (const topic of topics) await send(topic, 'sync', 2)
    const { master } = cluster
    if (fault === 'hangs') {
      master.suspend()
      await send('oneway', 'oneway', 20)
    } else await master.kill()

    const statuses = (await send('unordered', 'async', 40)).map(({ status }) => status)
    deepEqual(statuses, Array(40).fill('SEND_OK'))
    await rejects(send('ordered', 'ordered', 2), /PROXY_BROKER_UNAVAILABLE/)
    await send('oneway', 'oneway', 20)
    if (fault === 'hangs') await sleep(HANG_MS).then(() => master.resume())
    else await master.start()

    const expected = fault === 'hangs' ? 42 : 22
    await until('every one-way message is stored', WAIT_MS, async () => {
      const counts = await Promise.all(
        cluster.nodes.map(({ address }) => storedAt(address, 'oneway')),
      )
      equal(counts[0]! + counts[1]!, expected)
      return true
    })
  })
}

test('no gRPC send or commit of Java fails when a Raft leader is killed or hangs [full]', async (t) => {
  const dir = temporaryFolder('proxy-grpc-election')
  const cluster = await Cluster.start({ dir, topology: 'raft' })
  t.after(() => cluster.kill())
  const proxies = await Proxies.start({ dir, namesrvAddr: cluster.namesrvAddr })
  t.after(() => proxies.kill())
  const sdk = await Sdk.start('java', proxies.address, dir)
  t.after(() => sdk.kill())
  for (const type of ['NORMAL', 'TRANSACTION'] as const) {
    await createTypedTopic((await cluster.leader()).address, type, { type, queues: 1 })
    await waitForRoute(cluster.namesrvAddr, type)
    const send = () =>
      sdk.send(type, { count: 10, ...(type === 'TRANSACTION' && { outcomes: 'commit' }) })
    let sent = (await send()).length
    for (const fault of ['kill', 'suspend'] as const) {
      const leader = await cluster.leader()
      await leader[fault]()
      const startMs = Date.now()
      sent += (await send()).length
      t.diagnostic(`${type}, ${fault}: 10 sends took ${Date.now() - startMs} ms`)
      if (fault === 'kill') await leader.start()
      else leader.resume()
      await cluster.waitUntilInSync()
    }
    ok((await storedAt((await cluster.leader()).address, type)) >= sent)
  }
})
