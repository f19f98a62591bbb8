// Runs consumers of Apogee and Java in one group. Soon after each change, every queue has exactly one owner. No message
// is lost, and the order holds across both clients. The seed decides who joins, leaves and is killed.
import { deepEqual } from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { Prng } from '@apogee/base'
import { assertBound, randomSeed, runCount } from '@apogee/base/testing'
import type { ClientProgram } from '../harness/client-program.ts'
import { startApogeeClient } from '../harness/other-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { createTopic, waitForRoute } from '../harness/raw-client.ts'
import { endTarget, startTarget } from '../harness/start-target.ts'
import { chosenTarget, type Target } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { judgeOrder, judgeWhenDelivered, unsureBodies } from './group-judge.ts'
import { GroupMembers, type MemberKind } from './group-members.ts'

const QUEUES = 8
const MEMBERS_MAX = 6
/** One rebalance interval, which both clients have by default. */
const REBALANCE_MS = 20_000
/** Shorter than the life of a lock, so that a lock that is not released fails the test in every run. */
const SETTLE_LIMIT_MS = 50_000
/**
 * When an owner is killed, the broker keeps the lock of its queue for 60 s (rebalanceLockMaxLiveTime). Only after that
 * can another member get the lock, at its next attempt.
 */
const LOCK_MS = 60_000
const LOCKED_SETTLE_LIMIT_MS = LOCK_MS + SETTLE_LIMIT_MS
/** An ordered group waits for these locks after each kill, so it has fewer kills. */
const ORDERED_KILLS_MAX = runCount({ quick: 1 })
const DRAIN_LIMIT_MS = 60_000
const CHANGES = runCount({ quick: 40 })
const SEED = randomSeed()
/** How many of 100 changes kill the JVM. More would make the test too slow, because a JVM takes seconds to start. */
const JAVA_KILLS_PERCENT = 5

async function change(members: GroupMembers, prng: Prng, mayKill: boolean): Promise<string> {
  const kind: MemberKind = prng.below(2) === 0 ? 'apogee' : 'java'
  const dice = prng.below(100)
  if (members.size < 2 || (members.size < MEMBERS_MAX && dice < 50)) {
    await members.join(kind)
    return `${kind} joins`
  }
  const canKill = mayKill && members.count('java') > 0 && members.count('apogee') > 0
  if (canKill && dice < 50 + JAVA_KILLS_PERCENT) {
    await members.kill('java')
    return 'java is killed'
  }
  if (canKill && dice < 75) {
    await members.kill('apogee')
    return 'apogee is killed'
  }
  await members.leave(prng.below(members.size))
  return 'one leaves'
}

/**
 * Returns the queues that Apogee's members own. Only these are sure to be unlocked when they are given up. Java renews its
 * locks on a timer that also runs during a shutdown, so it can lock a queue again just after it has unlocked it.
 */
async function queuesOfApogee(members: GroupMembers): Promise<string[]> {
  const owners = [...(await members.owners())]
  return owners.filter(([, names]) => names[0]?.startsWith('apogee')).map(([queue]) => queue)
}

/**
 * Waits for the end of a rebalance. Each queue also has one owner before the members have noticed a change, and the next
 * change would then race with this one.
 */
async function evenShares(members: GroupMembers): Promise<void> {
  await until('the members share the queues evenly', LOCKED_SETTLE_LIMIT_MS, async () => {
    const owners = [...(await members.owners()).values()].flat()
    const shares = [...Map.groupBy(owners, (name) => name).values()].map(({ length }) => length)
    const isEven = shares.length === members.size && Math.max(...shares) - Math.min(...shares) <= 1
    return isEven && owners.length === QUEUES
  })
}

describe(`mixed groups on ${chosenTarget()}, seed ${SEED}`, { concurrency: true }, () => {
  const dir = temporaryFolder('mixed')
  let target: Target
  let sender: ClientProgram

  before(async () => {
    target = await startTarget({ dir })
    sender = await startApogeeClient(target.namesrvAddr, dir, 'sender')
  })
  after(async () => {
    await sender.stop()
    await endTarget(target)
  })

  for (const orderly of [false, true]) {
    const name = orderly ? 'ordered' : 'concurrent'
    const changes = Math.ceil(orderly ? CHANGES * 0.4 : CHANGES * 0.6)
    test(`${name}: ${changes} changes of members, one owner for each queue, nothing lost`, async (t) => {
      const topic = `Mixed_${name}`
      await createTopic(target.brokerAddr, topic, QUEUES)
      await waitForRoute(target.namesrvAddr, topic)
      const prng = new Prng(SEED + (orderly ? 1 : 0))
      const options = { namesrvAddr: target.namesrvAddr, topic, group: `${topic}_group` }
      const members = new GroupMembers({ ...options, orderly, dir: join(dir, name) })
      const queues = Array.from({ length: QUEUES }, (_, id) => `${target.brokerName}:${id}`)
      try {
        await members.join('java')
        await members.join('apogee')
        await evenShares(members)
        await sender.run('start-sender', { name, topic, sharded: true, everyMs: 5 })
        let slowestMs = 0
        let kills = 0
        for (let index = 0; index < changes; index++) {
          const releasedAtOnce = orderly ? await queuesOfApogee(members) : queues
          const what = await change(members, prng, !orderly || kills < ORDERED_KILLS_MAX)
          const isKill = what.includes('killed')
          if (isKill) kills++
          const step = `${index}: ${what}`
          const first = orderly && isKill ? [] : releasedAtOnce
          const firstMs = await members.waitUntilSettled(step, first, SETTLE_LIMIT_MS)
          const restMs = await members.waitUntilSettled(step, queues, LOCKED_SETTLE_LIMIT_MS)
          assertBound(firstMs < REBALANCE_MS, `${step}: settled after ${firstMs} ms`)
          assertBound(restMs < LOCK_MS + REBALANCE_MS, `${step}: unlocked after ${restMs} ms`)
          slowestMs = Math.max(slowestMs, firstMs + restMs)
          await evenShares(members)
        }
        const { sent, failed } = await sender.run('stop-sender', { name })
        const { deliveries } = members
        const unsure = unsureBodies(failed)
        const verdict = await judgeWhenDelivered(sent, unsure, deliveries, DRAIN_LIMIT_MS)
        t.diagnostic(
          `${sent.length} sent, ${deliveries.length} delivered, ${verdict.repeated} more than once, ${kills} kills, slowest settling ${Math.round(slowestMs)} ms`,
        )
        deepEqual(verdict.lost, [])
        deepEqual(verdict.made, [])
        if (orderly) deepEqual(judgeOrder(deliveries), [])
        await members.end()
      } finally {
        await members.killAll()
      }
    })
  }
})
