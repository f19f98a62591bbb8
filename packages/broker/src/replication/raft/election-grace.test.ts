import { equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { ResponseCode } from '@apogee/protocol'
import type { BrokerNode } from '../../testing/server-world.ts'
import { Stores } from './testing/stores.ts'

/** Longer than any election timeout of a small group. */
const PAUSE_MS = 1300

/** Returns a group whose members report `size` topics and as many groups. */
async function groupWith(size: number) {
  const stores = await Stores.withMessages(1, 3, 'before')
  for (const { services } of stores.nodes) {
    Object.defineProperty(services.topics, 'size', { value: size })
    Object.defineProperty(services.groups, 'size', { value: size })
  }
  await stores.pass(500)
  const leader = await stores.leader()
  return { stores, leader, followers: stores.nodes.filter((node) => node !== leader) }
}

function termOf({ services }: BrokerNode): number {
  return services.ha.raft!.node.term
}

for (const [size, survives] of [
  [25_000, false],
  [100_000, true],
] as const) {
  test(`a paused leader of ${size} topics and groups ${survives ? 'keeps' : 'loses'} its term`, async () => {
    const { leader, stores } = await groupWith(size)
    const term = termOf(leader)
    leader.simHost.pause()
    await stores.pass(PAUSE_MS)
    leader.simHost.resume()
    await stores.pass(3000)
    equal(termOf(leader) === term, survives)
    await stores.send(await stores.leader(), 'after')
    stores.end()
  })
}

test('the longer election timeout does not extend the lease', async () => {
  const { followers, leader, stores } = await groupWith(100_000)
  for (const { simHost } of followers) simHost.pause()
  await stores.pass(700)
  equal(leader.services.locks.refusal(), 'a quorum of the Raft group is unreachable')
  ok(leader.services.ha.raft!.node.isLeading)
  stores.end()
})

for (const resumes of [true, false]) {
  test(`a send after the lease ${resumes ? 'waits for paused followers' : 'fails without a quorum'}`, async () => {
    const { followers, leader, stores } = await groupWith(100_000)
    for (const { simHost } of followers) {
      simHost.pause()
      if (resumes) stores.cluster.world.clock.after(1100, () => simHost.resume())
    }
    await stores.pass(700)
    const { code } = await stores.cluster.send(leader, 'orders', 'late')
    equal(code, resumes ? ResponseCode.SUCCESS : ResponseCode.SERVICE_NOT_AVAILABLE)
    stores.end()
  })
}

test('a group replaces a dead leader within 2.5 s, however large its tables are', async () => {
  const { followers, leader, stores } = await groupWith(1_000_000)
  leader.kill()
  await stores.pass(2500)
  ok(followers.some(({ services }) => services.ha.raft!.node.isLeading))
  stores.end()
})
