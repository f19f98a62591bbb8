// Kills the master of a Raft group while unmodified RocketMQ clients use it. They find the next master by themselves,
// and receive every acknowledged message. Apache's mqadmin shows the truth before, while the master is dead, and after.
// Also changes the master as an operator does, while the clients still send to an earlier one.

import { deepEqual } from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { apogeeCommand } from '../harness/apogee.ts'
import { type ClientVersion, rocketmqVersions } from '../harness/builds.ts'
import { Cluster, RAFT_GROUP } from '../harness/cluster.ts'
import { startJavaClient, startMqadmin } from '../harness/java-client.ts'
import { isClientInRun } from '../harness/old-clients.ts'
import { startAliOnsClient, startGoClient } from '../harness/other-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { type ClientDriver, remotingDriver } from './client-drivers.ts'
import { ClientUser } from './client-user.ts'
import { untilShown } from './mqadmin-views.ts'

/** How often RocketMQ's clients ask for routes, unless they are told otherwise. */
const POLL_MS = 30_000
const CHANGES = 3
/** Sends of each client before a fault, and after each change of the master. */
const SENDS = 50

async function start(
  t: TestContext,
  pollMs: number,
): Promise<{ group: Cluster; users: ClientUser[] }> {
  const dir = temporaryFolder('raft-clients')
  const group = await Cluster.start({ dir, topology: 'raft' })
  t.after(() => group.kill())
  const { namesrvAddr, nodes } = group
  const java = async (version: ClientVersion): Promise<ClientDriver> =>
    remotingDriver(await startJavaClient({ version, namesrvAddr, dir }), { pollMs })
  const drivers = {
    java5: java(rocketmqVersions.current),
    ...(isClientInRun('java4') && { java4: java(rocketmqVersions.last4) }),
    go: startGoClient(namesrvAddr, nodes[0]!.address, dir).then(remotingDriver),
    alions: startAliOnsClient(namesrvAddr, dir).then(remotingDriver),
  }
  const users = await Promise.all(
    Object.entries(drivers).map(async ([name, driver]) => {
      const user = new ClientUser(name, await driver)
      t.after(() => user.kill())
      return user
    }),
  )
  for (const { topic } of users) await group.createTopic(topic, 4)
  for (const user of users) await user.start()
  await Promise.all(users.map((user) => user.waitForSend(SENDS)))
  return { group, users }
}

async function oneMasterDies(t: TestContext): Promise<void> {
  const { group, users } = await start(t, 1000)
  const mqadmin = await startMqadmin(group.namesrv.address, group.options.dir)
  t.after(() => mqadmin.kill())
  const [{ topic }] = users as [ClientUser]
  const shown = (before: number): Promise<number> => untilShown(mqadmin, group, topic, before)
  const first = await shown(0)
  const leader = await group.leader()
  await leader.kill()
  const sendAgain = users.map((user) => user.waitForSend())
  const [second, ...tookMs] = await Promise.all([shown(first), ...sendAgain])
  await leader.start()
  await shown(second - 1)
  await Promise.all(
    users.map((user, i) => user.judge(t, `sends again after ${Math.round(tookMs[i]!)} ms`)),
  )
}

/** The clients send to an earlier master until they ask for the route again, up to POLL_MS later. */
async function mastersChange(t: TestContext): Promise<void> {
  const { group, users } = await start(t, POLL_MS)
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
    await Promise.all(users.map((user) => user.waitForSend(SENDS)))
  }
  const failed = users.map(({ name, unsure }) => `${name}: ${unsure.size} failed`)
  await Promise.all(users.map((user) => user.judge(t, `${CHANGES} changes of the master`)))
  deepEqual(
    failed,
    users.map(({ name }) => `${name}: 0 failed`),
  )
}

describe("RocketMQ's clients with a Raft group", () => {
  test('they go on when the master is killed, and get all that was acknowledged', oneMasterDies)

  test(
    'no send fails when the master changes as planned, although they do not know the next one',
    mastersChange,
  )
})
