// Kills the master of a Raft group while unmodified RocketMQ clients use it. They find the next master by themselves,
// and receive every acknowledged message. Apache's mqadmin shows the truth before, while the master is dead, and after.
// Also changes the master as an operator does, while the clients still send to an earlier one.

import { deepEqual } from 'node:assert/strict'
import { afterEach, describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { apogeeCommand } from '../harness/apogee.ts'
import { type ClientVersion, rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { Cluster, RAFT_GROUP } from '../harness/cluster.ts'
import { startJavaClient, startMqadmin } from '../harness/java-client.ts'
import { startAliOnsClient, startGoClient } from '../harness/other-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { remotingDriver } from './client-drivers.ts'
import { ClientUser } from './client-user.ts'
import { untilShown } from './mqadmin-views.ts'

const BEFORE_KILL_MS = 2000
/** How often RocketMQ's clients ask for routes, unless they are told otherwise. */
const POLL_MS = 30_000
const CHANGES = 3
const BETWEEN_CHANGES_MS = 3000

let group: Cluster
let users: ClientUser[] = []
let admin: ClientProgram | null = null

async function startUsers(dir: string, pollMs: number): Promise<ClientUser[]> {
  const { namesrv, nodes } = group
  const { address: namesrvAddr } = namesrv
  const java = async (version: ClientVersion): Promise<ClientProgram> =>
    await startJavaClient({ version, namesrvAddr, dir })
  return [
    new ClientUser('java5', remotingDriver(await java(rocketmqVersions.current), { pollMs })),
    new ClientUser('java4', remotingDriver(await java(rocketmqVersions.last4), { pollMs })),
    new ClientUser('go', remotingDriver(await startGoClient(namesrvAddr, nodes[0]!.address, dir))),
    new ClientUser('alions', remotingDriver(await startAliOnsClient(namesrvAddr, dir))),
  ]
}

async function oneMasterDies(t: TestContext): Promise<void> {
  const dir = temporaryFolder('raft-users')
  group = await Cluster.start({ dir, topology: 'raft' })
  users = await startUsers(dir, 1000)
  const mqadmin = await startMqadmin(group.namesrv.address, dir)
  admin = mqadmin
  for (const { topic } of users) await group.createTopic(topic, 4)
  for (const user of users) await user.start()
  await Promise.all(users.map((user) => user.waitForSend()))
  const [{ topic }] = users as [ClientUser]
  const shown = (before: number): Promise<number> => untilShown(mqadmin, group, topic, before)
  const [first] = await Promise.all([shown(0), sleep(BEFORE_KILL_MS)])
  const leader = await group.leader()
  await leader.kill()
  const sendAgain = users.map((user) => user.waitForSend())
  const [second, ...tookMs] = await Promise.all([shown(first), ...sendAgain])
  await leader.start()
  await shown(second - 1)
  for (const [place, user] of users.entries()) {
    await user.judge(t, `sends again after ${Math.round(tookMs[place]!)} ms`)
  }
}

/** The clients send to an earlier master until they ask for the route again, up to POLL_MS later. */
async function mastersChange(t: TestContext): Promise<void> {
  const dir = temporaryFolder('raft-changes')
  group = await Cluster.start({ dir, topology: 'raft' })
  users = await startUsers(dir, POLL_MS)
  for (const { topic } of users) await group.createTopic(topic, 4)
  for (const user of users) await user.start()
  await Promise.all(users.map((user) => user.waitForSend()))
  for (const { unsure } of users) unsure.clear()
  for (let i = 0; i < CHANGES; i++) {
    const place = group.nodes.indexOf(await group.leader())
    const { name } = group.nodes[(place + 1) % group.nodes.length]!
    await apogeeCommand([
      'broker',
      'lead',
      '-b',
      RAFT_GROUP,
      '-m',
      name,
      '-n',
      group.namesrv.address,
    ])
    await sleep(BETWEEN_CHANGES_MS)
  }
  const failed = users.map(({ name, unsure }) => `${name}: ${unsure.size} failed`)
  for (const user of users) await user.judge(t, `${CHANGES} changes of the master`)
  deepEqual(
    failed,
    users.map(({ name }) => `${name}: 0 failed`),
  )
}

describe("RocketMQ's clients with a Raft group", () => {
  afterEach(async () => {
    for (const user of users) await user.kill()
    await admin?.kill()
    await group.kill()
  })

  test('they go on when the master is killed, and get all that was acknowledged', oneMasterDies)

  test(
    'no send fails when the master changes as planned, although they do not know the next one',
    mastersChange,
  )
})
