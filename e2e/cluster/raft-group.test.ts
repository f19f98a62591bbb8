// Kills the leader of a Raft group of three brokers under full load, and checks that every acknowledged message stays.
import { deepEqual, ok } from 'node:assert/strict'
import { afterEach, describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { randomSeed, runCount } from '@apogee/base/testing'
import { temporaryFolder } from '../harness/processes.ts'
import { History } from '../kill/history.ts'
import { Load, queues, readAll, topic } from '../kill/load.ts'
import { assertSameLogs } from './compare-logs.ts'
import { RaftGroup } from './raft-group.ts'
import { USERS_TOPIC, Users } from './users.ts'

const SEED = randomSeed()
const KILLS = runCount({ quick: 20 })
const CLIENTS_KILLS = 3
const ENOUGH = 200
const ENOUGH_MS_MAX = 30_000

let group: RaftGroup

/**
 * Kills the leader under full load and checks the messages on the next leader. Then the killed broker returns, and the
 * next round begins.
 */
async function kills(t: TestContext): Promise<void> {
  group = await RaftGroup.start({ dir: temporaryFolder('raft-group') })
  await group.createTopic(topic, queues)
  const random = new Prng(SEED)
  const history = new History()
  const positions = new Map<number, number>()
  let nextId = 0
  for (let round = 0; round < KILLS; round++) {
    const leader = await group.leader()
    const load = new Load(history, random, nextId, positions)
    await load.start(leader.server.address)
    await load.waitForAcknowledged(ENOUGH, ENOUGH_MS_MAX)
    await sleep(random.below(1000))
    await leader.server.kill()
    const { leader: next, tookMs } = await group.waitForLeader('AfterKill')
    await load.stop()
    nextId = load.nextId
    const { acknowledged, consumed } = load.counts
    ok(acknowledged >= ENOUGH, `only ${acknowledged} acknowledged in round ${round}`)
    const shown = await readAll(next.server.address)
    const report = `${acknowledged} SEND_OK, ${consumed} consumed, ${shown.length} on the next`
    t.diagnostic(`round ${round}: ${report}, writable after ${Math.round(tookMs)} ms`)
    deepEqual(history.judge(shown), [], `seed ${SEED}`)
    await leader.server.start()
    await group.waitForCopies()
  }
  for (const { server } of group.nodes) {
    deepEqual(history.judge(await readAll(server.address)), [], `seed ${SEED}`)
  }
  const [first, ...others] = group.nodes
  for (const other of others) assertSameLogs(first!.storeDir, other.storeDir)
}

/** Kills one leader after another while a producer and two consumers run. */
async function clientsGoOn(t: TestContext): Promise<void> {
  const dir = temporaryFolder('raft-clients')
  group = await RaftGroup.start({ dir })
  await group.createTopic(USERS_TOPIC, 4)
  const users = await Users.start(group.namesrv.address, dir)
  try {
    for (let round = 0; round < CLIENTS_KILLS; round++) {
      await sleep(1500)
      const leader = await group.leader()
      await leader.server.kill()
      await sleep(2000)
      await leader.server.start()
    }
    await sleep(1000)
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
