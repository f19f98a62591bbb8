// Tests Apogee's producer and consumer while servers and consumers are killed, paused and restarted. Each message is
// delivered at least once, and the number of repetitions is reported. The queues of a running broker never pause. A
// consumer that is stopped with SIGTERM loses and repeats nothing.

import { deepEqual, equal, ok } from 'node:assert/strict'
import { afterEach, beforeEach, describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { assertBound, randomSeed, runCount } from '@apogee/base/testing'
import type { ClientProgram, CommandResults } from '../harness/client-program.ts'
import { Cluster } from '../harness/cluster.ts'
import { startApogeeClient } from '../harness/other-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { disturbServer } from './disturb-server.ts'
import { judgeWhenDelivered, unsureBodies, type Verdict } from './group-judge.ts'
import { GroupMembers } from './group-members.ts'

const SEED = randomSeed()
const STEPS = runCount({ quick: 7 })
const TOPIC = 'Restarts'
const QUEUES_OF_EACH = 4
const PAUSE_MS = 6000
const DRAIN_LIMIT_MS = 60_000
/** A producer can use the other broker, so it never needs more time for a message. */
const SEND_TIMEOUT_MS = 10_000

interface Scene {
  masters: Cluster
  members: GroupMembers
  sender: ClientProgram
}

async function disturb({ masters, members }: Scene, prng: Prng): Promise<string> {
  const broker = masters.nodes[prng.below(masters.nodes.length)]!
  const namesrv = masters.namesrvs[prng.below(masters.namesrvs.length)]!
  switch (prng.below(7)) {
    case 0:
    case 1:
      return await disturbServer(broker, 'killed', prng.below(3000))
    case 2:
      return await disturbServer(broker, 'restarted', prng.below(2000))
    case 3:
      return await disturbServer(broker, 'paused', PAUSE_MS)
    case 4:
      return await disturbServer(namesrv, 'killed', prng.below(3000))
    case 5:
      await members.kill('apogee')
      await members.join('apogee')
      return 'a consumer is killed'
    default:
      await members.leave(prng.below(members.size))
      await members.join('apogee')
      return 'a consumer is restarted'
  }
}

async function assertAllDelivered(
  { members }: Scene,
  { sent, failed }: Pick<CommandResults, 'sent' | 'failed'>,
  t: TestContext,
): Promise<Verdict> {
  const { deliveries } = members
  const unsure = unsureBodies(failed)
  const verdict = await judgeWhenDelivered(sent, unsure, deliveries, DRAIN_LIMIT_MS)
  t.diagnostic(
    `${sent.length} sent, ${failed.length} failed, ${deliveries.length} delivered, ${verdict.repeated} more than once`,
  )
  deepEqual(verdict.lost, [])
  deepEqual(verdict.made, [])
  return verdict
}

let scene: Scene

async function startSender(): Promise<void> {
  const args = { name: 's', topic: TOPIC, everyMs: 2, sendTimeoutMs: SEND_TIMEOUT_MS }
  await scene.sender.run('start-sender', args)
}

/**
 * Restarts servers and consumers at random. One broker is always available, and a producer has enough time to try it,
 * so no send may fail.
 */
async function disturbances(t: TestContext): Promise<void> {
  const prng = new Prng(SEED)
  await scene.members.join('apogee')
  await scene.members.join('apogee')
  await startSender()
  for (let step = 0; step < STEPS; step++) {
    t.diagnostic(await disturb(scene, prng))
    await sleep(500)
  }
  const ended = await scene.sender.run('stop-sender', { name: 's' })
  await assertAllDelivered(scene, ended, t)
  deepEqual(ended.failed, [])
}

/** Waits until a message of the broker is delivered later than `afterMs`. */
async function deliveryFrom(brokerName: string, afterMs: number): Promise<void> {
  await until(`a message of ${brokerName} is delivered`, DRAIN_LIMIT_MS, () =>
    scene.members.deliveries.some(({ at, queue }) => at > afterMs && queue.startsWith(brokerName)),
  )
}

async function oneBrokerDead(t: TestContext): Promise<void> {
  const [dead, alive] = scene.masters.nodes
  ok(dead !== undefined && alive !== undefined)
  await scene.members.join('apogee')
  await startSender()
  await Promise.all([dead, alive].map(({ name }) => deliveryFrom(name, 0)))
  await dead.kill()
  const killedAt = Date.now()
  await sleep(8000)
  const during = scene.members.deliveries.filter(({ at }) => at > killedAt)
  const times = during.filter(({ queue }) => queue.startsWith(alive.name)).map(({ at }) => at)
  const gapMs = longestGapMs(times)
  t.diagnostic(`longest gap between deliveries of ${alive.name}: ${gapMs} ms`)
  assertBound(gapMs < 2000, `the queues of the broker that lives paused for ${gapMs} ms`)
  await dead.start()
  const backAt = Date.now()
  await deliveryFrom(dead.name, backAt)
  const ended = await scene.sender.run('stop-sender', { name: 's' })
  await assertAllDelivered(scene, ended, t)
  deepEqual(ended.failed, [])
  const again = scene.members.deliveries.filter(
    ({ at, queue }) => at > backAt && queue.startsWith(dead.name),
  )
  ok(again.length > 0, 'nothing came from the broker that returned')
}

async function terminated(t: TestContext): Promise<void> {
  await startSender()
  for (let round = 0; round < 5; round++) {
    await scene.members.join('apogee')
    await sleep(700)
    await scene.members.terminate()
  }
  const ended = await scene.sender.run('stop-sender', { name: 's' })
  await scene.members.join('apogee')
  const verdict = await assertAllDelivered(scene, ended, t)
  equal(verdict.repeated, 0)
}

describe(`our client under restarts, seed ${SEED}`, () => {
  beforeEach(async () => {
    const dir = temporaryFolder('restarts')
    const masters = await Cluster.start({ dir, topology: 'masters', masters: 2, namesrvs: 2 })
    await masters.createTopic(TOPIC, QUEUES_OF_EACH)
    const { namesrvAddr } = masters
    const options = { namesrvAddr, topic: TOPIC, group: 'restarts_group', orderly: false, dir }
    const sender = await startApogeeClient(namesrvAddr, dir, 'sender')
    scene = { masters, members: new GroupMembers(options), sender }
  })
  afterEach(async () => {
    await scene.members.killAll()
    await scene.sender.kill()
    await scene.masters.kill()
  })

  test(
    `${STEPS} disturbances: all that was acknowledged is delivered, and no send fails`,
    disturbances,
  )

  test('a dead broker pauses no other queue, and its own are read when it returns', oneBrokerDead)

  test('SIGTERM of a consumer under load loses nothing and delivers nothing twice', terminated)
})

function longestGapMs(times: readonly number[]): number {
  let longest = 0
  for (let index = 1; index < times.length; index++) {
    longest = Math.max(longest, times[index]! - times[index - 1]!)
  }
  return times.length < 2 ? Number.POSITIVE_INFINITY : longest
}
