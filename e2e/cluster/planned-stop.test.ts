// Stops the leader of a Raft group that has no stable address. The clients cache its address for 30 s.

import { equal } from 'node:assert/strict'
import { join } from 'node:path'
import { describe, type TestContext, test } from 'node:test'
import { assertBound, isTimingRun } from '@apogee/base/testing'
import type { BrokerNode } from '../harness/broker-node.ts'
import { Cluster } from '../harness/cluster.ts'
import { isClientInRun } from '../harness/old-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import type { ClientKind } from './client-drivers.ts'
import { assertOutage, type ClientUser, startDefaultUser } from './client-user.ts'

/** The longest wait for clients, plus the ordinary shutdown. */
const STOP_MS = 35_000 + 5000
const PROMPT_STOP_MS = 5000

async function start(
  t: TestContext,
  kinds: readonly ClientKind[],
): Promise<{ leader: BrokerNode; users: ClientUser[] }> {
  const dir = temporaryFolder('planned-stop')
  const group = await Cluster.start({ dir, topology: 'raft' })
  t.after(() => group.kill())
  const users = await Promise.all(
    kinds
      .filter(isClientInRun)
      .map((kind) => startDefaultUser(t, kind, group.namesrv.address, join(dir, kind))),
  )
  for (const user of users) {
    await group.createTopic(user.topic, 4)
    await user.start()
  }
  await Promise.all(users.map((user) => user.catchUp()))
  return { users, leader: await group.leader() }
}

// Both tests mostly wait for the leader to exit.
describe('a planned stop', { concurrency: !isTimingRun() }, () => {
  test('SIGTERM of the leader fails no send of a client on default settings [full]', async (t) => {
    const { leader, users } = await start(t, ['java5', 'java4', 'go', 'apogee'])
    const sinceMs = Date.now()
    await leader.stop()
    const tookMs = Date.now() - sinceMs
    t.diagnostic(`the leader exited after ${tookMs} ms`)
    await Promise.all(users.map((user) => user.catchUp()))
    const outages = await Promise.all(users.map((user) => user.outageSince(sinceMs)))
    await Promise.all(users.map((user, i) => user.judge(t, JSON.stringify(outages[i]))))
    const limits = { sendGapMs: 3000, consumeGapMs: 5000, failedSends: 0 }
    for (const [i, { name }] of users.entries()) assertOutage(name, outages[i]!, limits)
    assertBound(tookMs <= STOP_MS, `the leader exited after ${tookMs} ms`)
  })

  test('a second signal ends the wait for clients [full]', async (t) => {
    const { leader, users } = await start(t, ['java5'])
    const { pid } = leader
    let exitedMs = 0
    const stopped = leader.stop().finally(() => {
      exitedMs = Date.now()
    })
    // The client keeps using the old leader for longer than an ordinary shutdown takes.
    const untilMs = Date.now() + PROMPT_STOP_MS
    while (Date.now() < untilMs) await users[0]!.waitForSend()
    equal(exitedMs, 0, 'the leader must wait for its client')
    const sinceMs = Date.now()
    process.kill(pid, 'SIGTERM')
    await stopped
    assertBound(exitedMs - sinceMs <= PROMPT_STOP_MS, `it exited after ${exitedMs - sinceMs} ms`)
  })
})
