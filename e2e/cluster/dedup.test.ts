// Kills the leader of a Raft group ten times while clients on their default settings send through a stable address.

import { equal, ok } from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { RequestCode } from '@apogee/protocol'
import { Cluster } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { createTopic, RawClient, waitForRoute } from '../harness/raw-client.ts'
import { startDefaultClient } from './client-drivers.ts'
import { ClientUser } from './client-user.ts'
import { LoadBalancer } from './load-balancer.ts'

const KILLS = 10
const QUEUES = 2
/** Long enough for every producer to begin a send. */
const FREEZE_MS = 150
/** The control topic shows that the kills cause duplicates. */
const CLIENTS = [
  { name: 'java', kind: 'java5', window: 600 },
  { name: 'apogee', kind: 'apogee', window: 600 },
  { name: 'control', kind: 'apogee', window: 0 },
] as const

/** Kills the leader after it has sent messages to its followers, but before it can acknowledge them. */
async function killLeader(group: Cluster): Promise<void> {
  const leader = await group.leader()
  const followers = group.nodes.filter((node) => node !== leader)
  for (const server of followers) server.suspend()
  await sleep(FREEZE_MS)
  leader.suspend()
  for (const server of followers) server.resume()
  await sleep(FREEZE_MS)
  await leader.kill()
  await group.leader(followers)
  await leader.start()
  await group.waitUntilInSync()
}

async function countStored(group: Cluster, topic: string): Promise<number> {
  const client = await RawClient.connect((await group.leader()).address)
  let count = 0
  for (let queueId = 0; queueId < QUEUES; queueId++) {
    const { fields } = await client.request(RequestCode.GET_MAX_OFFSET, {
      topic,
      queueId: String(queueId),
    })
    count += Number(fields['offset'])
  }
  client.close()
  return count
}

test('ten leader kills lose no message and store none twice [full]', async (t) => {
  const dir = temporaryFolder('dedup')
  const balancer = await LoadBalancer.start(dir)
  t.after(() => balancer.kill())
  const group = await Cluster.start({ dir, topology: 'raft', nodeConfs: balancer.memberConfs })
  t.after(() => group.kill())
  const clients = []
  for (const { kind, name, window } of CLIENTS) {
    const driver = await startDefaultClient(kind, group.namesrv.address, join(dir, name))
    const user = new ClientUser(name, driver)
    t.after(() => user.kill())
    const attributes = window > 0 ? `+dedup.window=${window}` : ''
    await createTopic((await group.leader()).address, user.topic, QUEUES, { attributes })
    await waitForRoute(group.namesrv.address, user.topic)
    await user.start()
    await user.catchUp()
    clients.push({ driver, user, window })
  }
  for (let kill = 0; kill < KILLS; kill++) {
    await killLeader(group)
    await Promise.all(clients.map(({ user }) => user.waitForSend()))
  }
  for (const { driver, user, window } of clients) {
    await user.catchUp()
    await user.judge(t, `${KILLS} kills`)
    const distinct = new Set((await driver.received(0)).map(({ body }) => body)).size
    const twice = (await countStored(group, user.topic)) - distinct
    t.diagnostic(`${user.name}: ${twice} stored twice`)
    if (window > 0) equal(twice, 0, user.name)
    else ok(twice > 0, 'no kill has caused a duplicate')
  }
})
