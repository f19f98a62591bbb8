// Tests a broker and a NameServer during attacks. A normal client is served meanwhile, the memory stays bounded, and
// nothing crashes. HOSTILE_ONLY names the attacks to run.
import { deepEqual, ok } from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { assertBound, isTimingRun, randomSeed, runCount } from '@apogee/base/testing'
import { RawClient } from '../harness/raw-client.ts'
import { History } from '../kill/history.ts'
import { readAll } from '../kill/load.ts'
import { attackNames, runAttacker } from './attacker.ts'
import { HonestClient, type HonestReport } from './honest-client.ts'
import { topicsMax, Victim } from './victim.ts'

const seed = randomSeed()
/** The duration of each attack. */
const attackMs = runCount({ quick: 2500 })
const only = process.env['HOSTILE_ONLY']?.split(',') ?? attackNames

/** The longest times that requests of the normal client may take. */
interface Limits {
  readonly p99Ms: number
  /** The limit for the slowest request. A single long pause would not change the percentile. */
  readonly slowestMs: number
}

/** The limits are high, because the attacker, the servers, the client and other programs share two cores. */
const LIMITS: Limits = { p99Ms: 500, slowestMs: 3000 }
/**
 * These attacks keep a core busy, with bodies that take a second to read on some machines, or with millions of
 * requests.
 */
const LIMITS_OF: Readonly<Record<string, Limits>> = {
  jsonBombs: { p99Ms: 3000, slowestMs: 10_000 },
  unreadAnswers: { p99Ms: 1000, slowestMs: 10_000 },
}
const RSS_MIB_MAX = 600
/**
 * How much the memory of the broker may grow because of peers that do not read or finish anything: connectionMemoryMax,
 * what the pools keep, and the buffers that wait for the garbage collector.
 */
const GROWTH_MIB_MAX = 300
/** How much of this memory may remain when the peers are gone. It includes the messages of the normal client. */
const LEFT_MIB_MAX = 110
const GIVEN_BACK_MS = 10_000
const HOLDING_ATTACKS: ReadonlySet<string> = new Set([
  'fatHalfFrames',
  'slowReaders',
  'unreadAnswers',
])
/** The share of sends that the broker may refuse to the normal client. Under load a few refusals are allowed. */
const REFUSED_SHARE_MAX = 0.02
const BASELINE_MS = 1500
/** Lets the compiler and the heap settle, which matters only for the bounds. */
const WARM_UP_MS = 1000
const TOPIC_LIST = 21

interface Run {
  victim: Victim
  history: History
  report: HonestReport
  brokerMiB: number
  namesrvMiB: number
  /** Memory of the broker before the attack. */
  beforeMiB: number
}

/** Starts new servers for each attack, so that their memory and delays belong to this attack alone. */
async function honestDuring(task: (victim: Victim) => Promise<void>): Promise<Run> {
  const victim = await Victim.start()
  const history = new History()
  const honest = new HonestClient(victim.broker, victim.namesrv, history)
  await honest.start()
  try {
    await honest.waitForProgress()
    if (isTimingRun()) await sleep(WARM_UP_MS)
    const beforeMiB = victim.brokerMiB()
    await task(victim)
    await honest.waitForProgress()
    const report = await honest.stop()
    const { brokerMiB, namesrvMiB } = victim.peaks()
    return { victim, history, report, brokerMiB, namesrvMiB, beforeMiB }
  } catch (error) {
    await victim.kill()
    await honest.stop()
    throw error
  }
}

async function runAttack(name: string): Promise<Run> {
  let done = ''
  const run = await honestDuring(async (victim) => {
    done = await runAttacker(name, victim, attackMs, seed)
  })
  const { beforeMiB, brokerMiB, namesrvMiB, report } = run
  const memory = { beforeMiB, brokerMiB, namesrvMiB }
  console.log(name, done, JSON.stringify({ ...report, ...memory }))
  return run
}

function assertServed({ report }: Run, limits = LIMITS): void {
  deepEqual(report.errors, [])
  assertBound(report.sendP99Ms < limits.p99Ms, `p99 of sends is ${report.sendP99Ms} ms`)
  assertBound(report.otherP99Ms < limits.p99Ms, `p99 of other requests is ${report.otherP99Ms} ms`)
  assertBound(report.slowestMs < limits.slowestMs, `a request took ${report.slowestMs} ms`)
  const share = report.refused / (report.acknowledged + report.refused)
  ok(share < REFUSED_SHARE_MAX, `${report.refused} sends were refused`)
}

async function assertGivenBack({ beforeMiB, brokerMiB, victim }: Run): Promise<void> {
  const grownMiB = brokerMiB - beforeMiB
  assertBound(grownMiB < GROWTH_MIB_MAX, `the broker grew by ${grownMiB} MiB`)
  const endMs = performance.now() + GIVEN_BACK_MS
  const leftMiB = (): number => victim.brokerMiB() - beforeMiB
  while (leftMiB() >= LEFT_MIB_MAX && performance.now() < endMs) await sleep(100)
  console.log(`grew by ${grownMiB} MiB, keeps ${leftMiB()} MiB`)
  assertBound(leftMiB() < LEFT_MIB_MAX, `the broker keeps ${leftMiB()} MiB`)
}

/**
 * Checks that every acknowledged message is there, that limits held, that nothing was written outside of the store, and
 * that the servers stop without an error.
 */
async function assertUnharmed({ victim, history }: Run): Promise<void> {
  deepEqual(history.judge(await readAll(victim.broker)), [])
  const topics = await topicCount(victim.broker)
  ok(topics <= topicsMax, `${topics} topics`)
  deepEqual(victim.complaints(), [])
  deepEqual(await victim.stop(), [0, 0])
  deepEqual(victim.strayPaths(), [])
}

async function topicCount(broker: string): Promise<number> {
  const client = await RawClient.connect(broker)
  const answer = await client.request(TOPIC_LIST, {})
  client.close()
  const table = JSON.parse(answer.body.toString()) as { topicConfigTable: object }
  return Object.keys(table.topicConfigTable).length
}

describe(`a broker under attack (seed ${seed})`, () => {
  test('without an attack the honest client is served', async () => {
    const run = await honestDuring(async () => await sleep(BASELINE_MS))
    console.log('none', JSON.stringify(run.report))
    assertServed(run)
    await assertUnharmed(run)
  })

  for (const name of attackNames.filter((known) => only.includes(known))) {
    test(name, async () => {
      const run = await runAttack(name)
      const { victim, brokerMiB, namesrvMiB } = run
      try {
        deepEqual(await victim.endings(), [])
        assertServed(run, LIMITS_OF[name])
        if (isTimingRun() && HOLDING_ATTACKS.has(name)) await assertGivenBack(run)
        assertBound(brokerMiB < RSS_MIB_MAX, `the broker took ${brokerMiB} MiB`)
        assertBound(namesrvMiB < RSS_MIB_MAX, `the NameServer took ${namesrvMiB} MiB`)
        await assertUnharmed(run)
      } finally {
        await victim.kill()
      }
    })
  }
})
