import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Prng } from '@apogee/base'
import { type Seeds, seeds } from '@apogee/base/testing'
import { RaftBrokers } from '../replication/raft/testing/raft-brokers.ts'
import { BrokerWorld } from '../testing/broker-world.ts'
import { PopHistory } from './testing/pop-history.ts'

// Random histories of a group that receives by POP while its broker is killed, loses power, or another one of its Raft
// group takes over.

const SEEDS = seeds({ quick: 2, long: 20 })
const RAFT_SEEDS = seeds({ quick: 1, long: 5 })
const STEPS = 8

async function brokerHistory(seed: number): Promise<PopHistory> {
  const prng = new Prng(seed)
  const isSync = prng.chance(0.5)
  const world = new BrokerWorld(seed, {
    brokerName: 'broker-a',
    flushDiskType: isSync ? 'SYNC_FLUSH' : 'ASYNC_FLUSH',
  })
  await world.start()
  const { clock } = world.world
  let clients = 0
  const history = new PopHistory({
    address: () => world.address,
    client: () => world.client(`10.0.1.${++clients}`),
    wallMs: () => clock.wallMs(),
    after: (ms, task) => clock.after(ms, task),
    below: (limit) => prng.below(limit),
  })
  const work = history.start(3)
  for (let step = 0; step < STEPS; step++) {
    await world.pass(prng.below(2500))
    if (prng.chance(0.3)) await world.stop()
    else {
      history.crashed()
      if (isSync && prng.chance(0.5)) world.host.cutPower({ damage: 0 })
      else world.host.kill()
    }
    await world.pass(prng.below(300))
    await world.start()
  }
  history.calm()
  await endOf(history, (ms) => world.pass(ms))
  await world.settle(work)
  await world.stop()
  return history
}

async function groupHistory(seed: number): Promise<PopHistory> {
  const prng = new Prng(seed)
  const group = await new RaftBrokers(seed, 3, { brokerName: 'broker-a' }).start()
  const { cluster } = group
  const { clock } = cluster.world
  await cluster.createTopic(await group.leader(), 'orders', 4)
  let address = (await group.leader()).address
  const history = new PopHistory({
    address: () => address,
    client: () => cluster.client,
    wallMs: () => clock.wallMs(),
    after: (ms, task) => clock.after(ms, task),
    below: (limit) => prng.below(limit),
  })
  const work = history.start(3)
  for (let step = 0; step < STEPS / 2; step++) {
    await cluster.pass(prng.below(3000))
    const leader = await group.leader()
    history.crashed()
    leader.kill()
    const others = group.nodes.filter((node) => node !== leader)
    address = (await group.leader(others)).address
    await cluster.pass(prng.below(1000))
    await leader.start()
  }
  address = (await group.leader()).address
  history.calm()
  await endOf(history, (ms) => cluster.pass(ms))
  await cluster.settle(work)
  await group.stop()
  return history
}

/** Gives the consumers time to get everything that is left. */
async function endOf(history: PopHistory, pass: (ms: number) => Promise<void>): Promise<void> {
  for (let i = 0; i < 20 && history.left.length > 0; i++) await pass(1000)
  await pass(3000)
  history.stop()
}

async function run(play: (seed: number) => Promise<PopHistory>, chosen: Seeds): Promise<void> {
  let judged = 0
  await chosen.each(async (seed) => {
    const history = await play(seed)
    deepEqual({ lost: history.left, problems: history.problems }, { lost: [], problems: [] })
    judged += history.size
  })
  if (chosen.isReplay) return
  ok(judged > 40 * chosen.count, `${judged} messages judged`)
}

test('a killed broker loses no message, and gives none to two consumers at once', async () => {
  await run(brokerHistory, SEEDS)
})

test('nor does a Raft group whose master dies [full]', async () => {
  await run(groupHistory, RAFT_SEEDS)
})
