// Suspends the leader of a Raft group under load and resumes it. Kills and suspends a follower under load. Also tests a
// group in which two of three brokers are dead.

import { deepEqual, equal, ok } from 'node:assert/strict'
import { afterEach, describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { randomSeed, runCount } from '@apogee/base/testing'
import { Cluster } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { RawClient } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { History } from '../kill/history.ts'
import { Load, queues, readAll, topic } from '../kill/load.ts'
import { sendOnce } from './one-send.ts'
import { readMember } from './read-member.ts'
import { assertSteady, longestPauseMs } from './steady-sends.ts'

const SEED = randomSeed()
const PAUSES = runCount({ quick: 3 })
/** The topic for messages that are not part of the load. */
const SINGLES = 'Singles'
const OK = 0
const SERVICE_NOT_AVAILABLE = 14
/** Longer than a follower waits before it stands for election. */
const ABSENT_MS = 1500
const LEASE_END_MS = 60_000
const PROGRESS = 200
const LIGHT = { connections: 2, inFlight: 8, bodyBytesMax: 1500 }

let group: Cluster

/** How many messages a broker has in the queue to which `sendOnce` sends. */
async function singles(address: string): Promise<number> {
  const client = await RawClient.connect(address)
  try {
    return await client.maxOffset(SINGLES, 0)
  } finally {
    client.close()
  }
}

async function pauses(t: TestContext): Promise<void> {
  group = await Cluster.start({ dir: temporaryFolder('raft-pauses'), topology: 'raft' })
  await group.createTopic(topic, queues)
  const random = new Prng(SEED)
  const history = new History()
  let nextId = 0
  for (let round = 0; round < PAUSES; round++) {
    const old = await group.leader()
    const load = new Load(history, random, nextId, new Map(), LIGHT)
    await load.start(old.address)
    await load.waitForMore(PROGRESS)
    await sleep(random.below(500))
    old.suspend()
    const others = group.nodes.filter((node) => node !== old)
    const startMs = performance.now()
    const next = await group.leader(others)
    const tookMs = Math.round(performance.now() - startMs)
    equal(await sendOnce(next.address, SINGLES), OK)
    const before = await singles(next.address)
    old.resume()
    // The old leader may still believe that it leads. It must not acknowledge messages before it passes them on.
    const code = await sendOnce(old.address, SINGLES).catch(() => -1)
    const added = (await singles(next.address)) - before
    if (code === OK) equal(added, 1, 'a leader that was replaced acknowledges')
    await load.stop()
    nextId = load.nextId
    await group.waitUntilInSync()
    const shown = await readAll((await group.leader()).address)
    t.diagnostic(`round ${round}: another leader after ${tookMs} ms, ${shown.length} messages`)
    deepEqual(history.judge(shown).slice(0, 5), [], `seed ${SEED}`)
  }
}

async function followerFails(t: TestContext): Promise<void> {
  group = await Cluster.start({ dir: temporaryFolder('raft-follower'), topology: 'raft' })
  await group.createTopic(topic, queues)
  const random = new Prng(SEED)
  const history = new History()
  const leader = await group.leader()
  const server = group.nodes.filter((node) => node !== leader)[random.below(2)]!
  const load = new Load(history, random, 0, new Map(), LIGHT)
  await load.start(leader.address)
  const pauseMs = await longestPauseMs(group, leader, load, async () => {
    await sleep(random.below(500))
    await server.kill()
    await sleep(ABSENT_MS)
    await load.waitForMore(PROGRESS)
    await server.start()
    await sleep(random.below(500))
    server.suspend()
    await sleep(ABSENT_MS)
    await load.waitForMore(PROGRESS)
    server.resume()
    await sleep(random.below(500))
  })
  await load.stop()
  await group.waitUntilInSync()
  const problems = history.judge(await readMember(group, server.address))
  deepEqual(problems.slice(0, 5), [], `on the follower, seed ${SEED}`)
  assertSteady(t, pauseMs)
}

async function minority(): Promise<void> {
  group = await Cluster.start({ dir: temporaryFolder('raft-minority'), topology: 'raft' })
  await group.createTopic(topic, queues)
  const leader = await group.leader()
  const others = group.nodes.filter((node) => node !== leader)
  for (const server of others) await server.kill()
  // Other refusals are possible until the lease of the last broker has ended.
  const answers: number[] = []
  await until('the last broker refuses sends', LEASE_END_MS, async () => {
    answers.push(await sendOnce(leader.address, topic))
    return answers.at(-1) === SERVICE_NOT_AVAILABLE
  })
  ok(!answers.includes(OK), `answered ${answers.join(', ')}`)
  await others[0]!.start()
  await group.waitForLeader(topic)
}

describe(`a Raft group that hangs or has no majority, seed ${SEED}`, () => {
  afterEach(() => group?.kill())

  test('goes on without a leader that hangs, which acknowledges nothing when it is back', pauses)

  test('takes messages all the time while a follower dies, returns and hangs', followerFails)

  test('takes no message while two of three brokers are gone, and says so', minority)
})
