// POP consumers of Apogee's client while brokers and consumers are killed, paused and restarted. Each acknowledged
// message must be delivered at least once.

import { deepEqual, equal } from 'node:assert/strict'
import { afterEach, beforeEach, describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { randomSeed, runCount } from '@apogee/base/testing'
import type { ClientProgram } from '../harness/client-program.ts'
import { Cluster } from '../harness/cluster.ts'
import { startApogeeClient } from '../harness/other-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { disturbServer } from './disturb-server.ts'
import { judgeWhenDelivered, unsureBodies } from './group-judge.ts'
import { GroupMembers } from './group-members.ts'

const SEED = randomSeed()
const STEPS = runCount({ quick: 7 })
const TOPIC = 'PopRestarts'
const PAUSE_MS = 6_000
/** Long enough for messages of a consumer that was killed to become visible again. */
const DRAIN_LIMIT_MS = 60_000

let masters: Cluster
let sender: ClientProgram
let members: GroupMembers

/** Kills, restarts or pauses a broker or a consumer, and says what it did. */
async function disturb(prng: Prng): Promise<string> {
  const broker = masters.nodes[prng.below(masters.nodes.length)]!
  switch (prng.below(6)) {
    case 0:
    case 1:
      return await disturbServer(broker, 'killed', prng.below(3_000))
    case 2:
      return await disturbServer(broker, 'restarted', prng.below(2_000))
    case 3:
      return await disturbServer(broker, 'paused', PAUSE_MS)
    case 4:
      await members.kill('apogee')
      await members.join('apogee')
      return 'a consumer is killed'
    default:
      await members.terminate()
      await members.join('apogee')
      return 'a consumer is restarted'
  }
}

async function startSender(): Promise<void> {
  await sender.run('start-sender', { name: 's', topic: TOPIC, everyMs: 2, sendTimeoutMs: 10_000 })
}

/** Stops the sender, and returns how many messages were delivered more than once. */
async function allDelivered(): Promise<number> {
  const { failed, sent } = await sender.run('stop-sender', { name: 's' })
  const unsure = unsureBodies(failed)
  const verdict = await judgeWhenDelivered(sent, unsure, members.deliveries, DRAIN_LIMIT_MS)
  deepEqual([verdict.lost, verdict.made], [[], []])
  return verdict.repeated
}

describe(`POP consumers under restarts, seed ${SEED}`, () => {
  beforeEach(async () => {
    const dir = temporaryFolder('pop-restarts')
    masters = await Cluster.start({ dir, topology: 'masters', masters: 2 })
    await masters.createTopic(TOPIC, 1)
    const { namesrvAddr } = masters
    const options = { namesrvAddr, topic: TOPIC, group: 'pop_restarts', orderly: false, dir }
    members = new GroupMembers({ ...options, more: { mode: 'pop', workMs: 5 } })
    sender = await startApogeeClient(namesrvAddr, dir, 'sender')
  })
  afterEach(async () => {
    await members.killAll()
    await sender.kill()
    await masters.kill()
  })

  test(`${STEPS} disturbances: all that was acknowledged is delivered`, async (t) => {
    const prng = new Prng(SEED)
    for (let member = 0; member < 3; member++) await members.join('apogee')
    await startSender()
    for (let step = 0; step < STEPS; step++) {
      t.diagnostic(await disturb(prng))
      await sleep(500)
    }
    t.diagnostic(`${await allDelivered()} of ${members.deliveries.length} more than once`)
  })

  test('SIGTERM of a consumer under load loses nothing and delivers nothing twice', async () => {
    await startSender()
    for (let round = 0; round < 4; round++) {
      await members.join('apogee')
      await sleep(700)
      await members.terminate()
    }
    await members.join('apogee')
    equal(await allDelivered(), 0)
  })
})
