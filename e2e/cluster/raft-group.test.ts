// Kills the leader of a Raft group of three brokers under full load, and checks that every acknowledged message stays.

import { deepEqual, ok } from 'node:assert/strict'
import { afterEach, describe, type TestContext, test } from 'node:test'
import { Prng } from '@apogee/base'
import { isFullRun, randomSeed, runCount } from '@apogee/base/testing'
import type { BrokerNode } from '../harness/broker-node.ts'
import { Cluster } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { RawClient } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { History } from '../kill/history.ts'
import { Load, queues, readAll, topic } from '../kill/load.ts'
import { assertSameLogs } from './compare-logs.ts'
import { readMember } from './read-member.ts'
import { USERS_TOPIC, Users } from './users.ts'

const SEED = randomSeed()
const HAS_ALL_ROUNDS = isFullRun()
const KILLS = runCount({ quick: HAS_ALL_ROUNDS ? 20 : 3 })
const CLIENTS_KILLS = HAS_ALL_ROUNDS ? 3 : 1
const ENOUGH = 200
/** The leader is killed after ENOUGH acknowledgements and a random number below this one. */
const MESSAGES_SPREAD = 4000
const ELECTIONS_MAX = 10
/** Number of messages that the producer sends between two faults. */
const PROGRESS = 200
const USERS_QUEUES = 4
const WAIT_MS = 120_000

let group: Cluster

/**
 * Loads the leader until it has acknowledged `wanted` messages, and returns with the load still running. A busy machine
 * can cause an election, after which a new load starts on the new leader.
 */
async function loadLeader(
  nextLoad: () => Load,
  wanted: number,
): Promise<{ leader: BrokerNode; load: Load }> {
  for (let elections = 0; elections < ELECTIONS_MAX; elections++) {
    const leader = await group.leader()
    const load = nextLoad()
    const { counts } = load
    await load.start(leader.address)
    await until(`${wanted} acknowledgements or a new leader`, WAIT_MS, async () => {
      return counts.acknowledged >= wanted || (await group.leader()) !== leader
    })
    if (counts.acknowledged >= wanted) return { leader, load }
    await load.stop()
  }
  throw new Error(`${ELECTIONS_MAX} elections without a fault`)
}

/**
 * Kills the leader under full load and checks the messages on the next leader. Then the killed broker returns, and the
 * next round begins.
 */
async function kills(t: TestContext): Promise<void> {
  group = await Cluster.start({ dir: temporaryFolder('raft-group'), topology: 'raft' })
  await group.createTopic(topic, queues)
  const random = new Prng(SEED)
  const history = new History()
  const positions = new Map<number, number>()
  const sizes = new Prng(SEED + 1)
  let latest: Load | undefined
  const nextLoad = (): Load => {
    latest = new Load(history, sizes, latest?.nextId ?? 0, positions)
    return latest
  }
  let stored = 0
  for (let round = 0; round < KILLS; round++) {
    const { leader, load } = await loadLeader(nextLoad, ENOUGH + random.below(MESSAGES_SPREAD))
    await leader.kill()
    const { leader: next, tookMs } = await group.waitForLeader('AfterKill')
    await load.stop()
    const { acknowledged, consumed } = load.counts
    const shown = await readAll(next.address)
    stored = shown.length
    const report = `${acknowledged} SEND_OK, ${consumed} consumed, ${shown.length} on the next`
    t.diagnostic(`round ${round}: ${report}, writable after ${Math.round(tookMs)} ms`)
    deepEqual(history.judge(shown), [], `seed ${SEED}`)
    await leader.start()
    await group.waitUntilInSync()
  }
  for (const server of group.nodes) {
    const served = await readMember(group, server.address)
    ok(served.length >= stored, `${server.name} serves ${served.length} of ${stored} messages`)
    deepEqual(history.judge(served), [], `seed ${SEED}`)
  }
  const [first, ...others] = group.nodes
  for (const other of others) assertSameLogs(first!.storeDir, other.storeDir)
}

async function countMessages(address: string, name: string, queueCount: number): Promise<number> {
  const client = await RawClient.connect(address)
  try {
    let count = 0
    for (let queueId = 0; queueId < queueCount; queueId++)
      count += await client.maxOffset(name, queueId)
    return count
  } finally {
    client.close()
  }
}

async function awaitProgress(): Promise<void> {
  const count = async (): Promise<number> => {
    return await countMessages((await group.leader()).address, USERS_TOPIC, USERS_QUEUES)
  }
  const wanted = (await count()) + PROGRESS
  await until(`${wanted} messages are stored`, WAIT_MS, async () => (await count()) >= wanted)
}

/** Kills one leader after another while a producer and two consumers run. */
async function clientsGoOn(t: TestContext): Promise<void> {
  const dir = temporaryFolder('raft-clients')
  group = await Cluster.start({ dir, topology: 'raft' })
  await group.createTopic(USERS_TOPIC, USERS_QUEUES)
  const users = await Users.start(group.namesrv.address, dir)
  try {
    for (let round = 0; round < CLIENTS_KILLS; round++) {
      await awaitProgress()
      const leader = await group.leader()
      await leader.kill()
      await awaitProgress()
      await leader.start()
    }
    await awaitProgress()
    await users.judge(t, CLIENTS_KILLS * 100)
  } finally {
    await users.kill()
  }
}

describe(`a Raft group, seed ${SEED}`, () => {
  afterEach(() => group?.kill())

  test(`after ${KILLS} kills of the leader all that was SEND_OK is there, in its place`, kills)

  test('a producer and consumers go on without configuration, and nothing is lost', clientsGoOn)
})
