// Cuts the cables between the leader of a Raft group and the others under load: in one direction, in the other one, in
// both, and to a single follower. Then it does the same to a follower. This test needs root.

import { deepEqual, equal, notEqual, ok } from 'node:assert/strict'
import { after, before, describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { randomSeed } from '@apogee/base/testing'
import { sendOnce } from '../../cluster/one-send.ts'
import { readMember } from '../../cluster/read-member.ts'
import { assertSteady, longestPauseMs } from '../../cluster/steady-sends.ts'
import type { BrokerNode } from '../../harness/broker-node.ts'
import { Cluster } from '../../harness/cluster.ts'
import { temporaryFolder } from '../../harness/processes.ts'
import { History } from '../../kill/history.ts'
import { Load, queues, topic } from '../../kill/load.ts'
import { type Place, SwitchedNetwork } from './switched-network.ts'

const SEED = randomSeed()
const SUBNET = 79
const OK = 0
const LIGHT = { connections: 2, inFlight: 8, bodyBytesMax: 2000 }
/** The topic for messages that are not part of the load. */
const SINGLES = 'Singles'
/** One second longer than a lease and an election. */
const CUT_MS = 3000
/** Longer than a follower waits before it stands for election. */
const FOLLOWER_CUT_MS = 1500

/** One direction of the connection between two brokers. */
type Cable = readonly [from: Place, to: Place]

const history = new History()
const random = new Prng(SEED)
let nextId = 0
let network: SwitchedNetwork
let group: Cluster

async function start(): Promise<void> {
  network = await SwitchedNetwork.create('apogee-raft', SUBNET, 3)
  group = await Cluster.start({ dir: temporaryFolder('raft-cut'), topology: 'raft', network })
  await group.createTopic(topic, queues)
}

async function end(): Promise<void> {
  await group?.kill()
  await network?.dispose()
}

function placeOf(member: BrokerNode): Place {
  return network.places[group.nodes.indexOf(member)]!
}

/**
 * Runs `cut` with the leader and its followers under load, and checks every broker afterwards. Returns the result of `cut`.
 */
async function underLoad<T>(
  t: TestContext,
  cut: (leader: BrokerNode, followers: readonly BrokerNode[], load: Load) => Promise<T>,
): Promise<T> {
  const leader = await group.leader()
  const load = new Load(history, random, nextId, new Map(), LIGHT)
  await load.start(leader.address)
  await load.waitForMore(1)
  const others = group.nodes.filter((node) => node !== leader)
  const result = await cut(leader, others, load)
  await network.mend()
  await load.stop()
  nextId = load.nextId
  await group.waitForLeader(SINGLES)
  await group.waitUntilInSync()
  for (const { address, name } of group.nodes) {
    const problems = history.judge(await readMember(group, address))
    deepEqual(problems.slice(0, 5), [], `on ${name}, seed ${SEED}`)
  }
  // After SERVICE_NOT_AVAILABLE (14), every client sends the message again to the next leader.
  ok([...load.refusals.keys()].every((answer) => answer.startsWith('14 ')))
  t.diagnostic(`${load.counts.acknowledged} SEND_OK; ${JSON.stringify([...load.refusals])}`)
  return result
}

/** Checks that the followers have a new leader, and that the old one acknowledges nothing. */
async function assertReplaced(old: BrokerNode, others: readonly BrokerNode[]): Promise<void> {
  const next = await group.leader(others)
  equal(await sendOnce(next.address, SINGLES), OK)
  notEqual(await sendOnce(old.address, SINGLES), OK)
}

/**
 * Cuts a follower off from both others, in both directions and in either one, and then only from the other follower.
 * Returns the longest time without a SEND_OK.
 */
async function cutFollower(
  leader: BrokerNode,
  followers: readonly BrokerNode[],
  load: Load,
): Promise<number> {
  const choice = random.below(2)
  const lost = placeOf(followers[choice]!)
  const other = placeOf(followers[1 - choice]!)
  const first = placeOf(leader)
  const outwards: Cable[] = [
    [lost, first],
    [lost, other],
  ]
  const inwards: Cable[] = [
    [first, lost],
    [other, lost],
  ]
  const toOther: Cable[] = [
    [lost, other],
    [other, lost],
  ]
  return await longestPauseMs(group, leader, load, async () => {
    for (const cables of [[...outwards, ...inwards], outwards, inwards, toOther]) {
      for (const [from, to] of cables) await network.cut(from, to)
      await sleep(FOLLOWER_CUT_MS)
      await load.waitForMore(100)
      await network.mend()
    }
  })
}

describe(`a Raft group with cut cables, seed ${SEED}`, () => {
  before(start)
  after(end)

  test('a leader without a cable is replaced', (t) =>
    underLoad(t, async (leader, followers) => {
      for (const follower of followers) {
        await network.cut(placeOf(leader), placeOf(follower))
        await network.cut(placeOf(follower), placeOf(leader))
      }
      await assertReplaced(leader, followers)
    }))

  test('a leader that nobody hears is replaced', (t) =>
    underLoad(t, async (leader, followers) => {
      for (const follower of followers) await network.cut(placeOf(leader), placeOf(follower))
      await assertReplaced(leader, followers)
    }))

  test('a leader that hears nobody is replaced', (t) =>
    underLoad(t, async (leader, followers) => {
      for (const follower of followers) await network.cut(placeOf(follower), placeOf(leader))
      await assertReplaced(leader, followers)
    }))

  test('a group whose leader has lost one follower goes on, whoever leads', (t) =>
    underLoad(t, async (leader, [lost]) => {
      await network.cut(placeOf(leader), placeOf(lost!))
      await network.cut(placeOf(lost!), placeOf(leader))
      await sleep(CUT_MS)
      equal((await group.waitForLeader(SINGLES)).leader, leader, 'its majority still hears it')
    }))

  test('a follower that others do not hear, or that does not hear them, stops no send', async (t) =>
    assertSteady(t, await underLoad(t, cutFollower)))
})
