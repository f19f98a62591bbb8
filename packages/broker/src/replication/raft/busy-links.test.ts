// A backlog toward a follower that responds is not a lost quorum.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@apogee/protocol'
import { pullRequest, sendRequest } from '../../testing/requests.ts'
import type { BrokerNode } from '../slave/testing/cluster-world.ts'
import { BusyGroup } from './testing/busy-group.ts'
import type { WitnessGroup } from './testing/witness-group.ts'

const KIB = 1024
const LARGEST = 4 * KIB * KIB

/** Ends the run. `mayTimeOut`: the backlog takes longer than the broker's timeouts. */
async function assertUndisturbed(busy: BusyGroup, mayTimeOut = false): Promise<void> {
  await busy.end()
  deepEqual(busy.incidents.slice(0, 5), [])
  if (!mayTimeOut) deepEqual(busy.timeouts.slice(0, 5), [])
}

function slowDown(
  { simHost }: Pick<BrokerNode, 'simHost'>,
  kinds: readonly string[],
  stallMs: number,
): void {
  simHost.disk.faults.failWhen(({ kind }) => kinds.includes(kind), { stallMs })
}

/** Fills the uplink of a member with the responses to a consumer that pulls large messages. */
async function flood(busy: BusyGroup, { address }: BrokerNode, pulls: number): Promise<void> {
  const { cluster } = busy.group
  const pull = () => cluster.client.invoke(address, pullRequest({ topic: 'bulk' }), 60_000)
  await cluster.settle(Promise.all(Array.from({ length: pulls }, pull)))
}

test('bursts of 2 MB on uplinks of 20 Mbit/s delay other requests, but fail none', async () => {
  const busy = await new BusyGroup(1).start()
  busy.limit(20)
  busy.watch()
  for (let i = 0; i < 2; i++) await busy.burst(16, 128 * KIB)
  await assertUndisturbed(busy)
})

test('the largest message on uplinks of 5 Mbit/s causes only timeouts, and shows as saturation', async () => {
  const busy = await new BusyGroup(2).start()
  const { cluster } = busy.group
  const loads = () => busy.leader.services.ha.master!.peers.map(({ load }) => load)
  let during: ReturnType<typeof loads> = []
  busy.limit(5)
  busy.watch(500)
  cluster.world.clock.after(6000, () => {
    during = loads()
  })
  await busy.burst(1, LARGEST)
  await assertUndisturbed(busy, true)
  equal(during.length, 2)
  for (const { backlogBytes, bytesPerSecond, delayMs, isSaturated } of during) {
    ok(isSaturated && backlogBytes > KIB * KIB, `${backlogBytes} bytes`)
    ok(delayMs > 50 && delayMs < 450, `${delayMs} ms`)
    ok(bytesPerSecond > 200_000 && bytesPerSecond < 400_000, `${bytesPerSecond} bytes/s`)
  }
})

test('a fast link that narrows to 1 Mbit/s causes no election, although a frame takes seconds', async () => {
  const busy = await new BusyGroup(3).start()
  await busy.burst(1, LARGEST)
  busy.limit(1)
  busy.watch(1000)
  await busy.burst(1, 600 * KIB)
  await assertUndisturbed(busy, true)
})

for (const who of ['leader', 'followers'] as const) {
  test(`consumers that fill the uplink of the ${who} make every answer too late for the lease`, async () => {
    const busy = await new BusyGroup(4).start()
    const { cluster } = busy.group
    await busy.burst(1, 200 * KIB)
    const [follower, other] = busy.followers
    other!.kill()
    await cluster.pass(500)
    const node = who === 'leader' ? busy.leader : follower!
    busy.watch()
    // The queue grows in steps, because a gap as long as the election timeout is a lost quorum.
    busy.limit(20, [node], 350)
    cluster.world.clock.after(1000, () => busy.limit(20, [node], 700))
    await flood(busy, node, 50)
    await assertUndisturbed(busy)
  })
}

test('consumers that keep a long queue on the uplink do not starve the replication', async () => {
  const busy = await new BusyGroup(11).start()
  await busy.burst(1, 200 * KIB)
  busy.limit(20, [busy.leader], 300)
  const { cluster } = busy.group
  const pull = () =>
    cluster.client.invoke(
      busy.leader.address,
      pullRequest({ topic: 'bulk', maxMsgNums: 1 }),
      60_000,
    )
  const pulls = Promise.all(Array.from({ length: 100 }, pull))
  const { written } = busy.leader.services.store.replication
  await cluster.pass(500)
  await cluster.settle(
    busy.client.oneway(
      busy.leader.address,
      sendRequest({ topic: 'bulk' }, Buffer.alloc(LARGEST / 2)),
    ),
  )
  await cluster.until(() => busy.leader.services.ha.raft!.node.commit > written + LARGEST / 2, 6500)
  await cluster.settle(pulls)
  await busy.end()
})

test('a burst beside a witness fails no request', async () => {
  const busy = await new BusyGroup(5, true).start()
  busy.limit(10)
  busy.watch()
  await busy.burst(16, 128 * KIB)
  await assertUndisturbed(busy)
})

test('a witness with a slow disk keeps the only data member in office', async () => {
  const busy = await new BusyGroup(6, true).start()
  const { cluster, third } = busy.group as WitnessGroup
  busy.followers[0]!.kill()
  await cluster.pass(500)
  busy.watch()
  await cluster.pass(2000)
  slowDown(third, ['sync', 'apply'], 400)
  await cluster.pass(5000)
  await assertUndisturbed(busy, true)
})

test('slow syncs on all members fail no request, and do not show as a saturated link', async () => {
  const busy = await new BusyGroup(7).start()
  for (const node of busy.group.nodes) slowDown(node, ['sync'], 400)
  busy.watch()
  for (let i = 0; i < 6; i++) await busy.burst(4, 128 * KIB)
  ok(busy.leader.services.ha.master!.peers.every(({ load }) => !load.isSaturated))
  await assertUndisturbed(busy)
})

test('a follower keeps its leader while each read of the old log takes two seconds', async () => {
  const busy = await new BusyGroup(8).start()
  const { group } = busy
  const [lagging] = busy.followers
  lagging!.kill()
  await busy.burst(4, 200 * KIB)
  // After a restart, the log is only on the disks.
  for (const node of [busy.leader, busy.followers[1]!]) await node.stop()
  for (const node of [busy.leader, busy.followers[1]!]) await node.start()
  busy.leader = await group.leader([busy.leader, busy.followers[1]!])
  busy.followers = group.nodes.filter((node) => node !== busy.leader && node !== lagging)
  const isCopy = (call: { kind: string; length: number }) =>
    call.kind === 'read' && call.length > 32 * KIB
  busy.leader.simHost.disk.faults.failWhen(isCopy, { stallMs: 2000 })
  await lagging!.start()
  await group.until(() => lagging!.services.ha.raft!.node.leader !== null)
  busy.watch()
  const { written } = busy.leader.services.store.replication
  const tookMs = await group.cluster.until(
    () => lagging!.services.store.replication.stored >= written,
    60_000,
  )
  await assertUndisturbed(busy)
  ok(tookMs > 4000, `the reads took only ${tookMs} ms`)
})

test('an overloaded machine that stalls all members again and again causes no election', async () => {
  const busy = await new BusyGroup(9).start()
  const { cluster, nodes } = busy.group
  busy.watch(50)
  for (let i = 0; i < 8; i++) {
    for (const { simHost } of nodes) simHost.pause()
    await cluster.pass(i % 2 === 0 ? 550 : 580)
    for (const { simHost } of nodes) simHost.resume()
    await cluster.pass(130 + 10 * i)
  }
  await assertUndisturbed(busy)
})

test('a leader that is cut off during a backlog refuses in time, and renews no lock', async () => {
  const busy = await new BusyGroup(10).start()
  const { followers, group, leader } = busy
  const { cluster } = group
  const mqSet = [{ topic: 'orders', brokerName: 'broker-a', queueId: 0 }]
  const body = Buffer.from(JSON.stringify({ consumerGroup: 'g', clientId: 'a', mqSet }))
  const lock = () => cluster.ask(leader.address, { code: RequestCode.LOCK_BATCH_MQ, body })
  equal((await lock()).code, ResponseCode.SUCCESS)
  // Answers take so long that the leader hears its followers, but never has a lease.
  for (const delayMs of [350, 700]) {
    for (const { host } of followers) cluster.world.network.delay(host, leader.host, delayMs)
    await cluster.pass(1500)
  }
  equal((await lock()).code, ResponseCode.SUCCESS)
  for (const { host } of followers)
    cluster.world.network.limit(leader.host, { bytesPerSecond: 1e6 }, host)
  await cluster.settle(
    cluster.client.oneway(leader.address, sendRequest({ topic: 'bulk' }, Buffer.alloc(LARGEST))),
  )
  await cluster.pass(500)
  cluster.world.network.partition(
    [leader.host],
    followers.map(({ host }) => host),
  )
  const refusing = cluster.world.clock.monotonicMs() + 570
  let refusal: string | null = null
  cluster.world.clock.after(refusing - cluster.world.clock.monotonicMs(), () => {
    refusal = leader.services.ha.raft!.refusal()
  })
  equal(leader.services.ha.raft!.refusal(), null)
  equal((await lock()).code, ResponseCode.SERVICE_NOT_AVAILABLE)
  await cluster.pass(100)
  ok(refusal !== null)
  await cluster.until(
    () => followers.some(({ services }) => services.ha.raft!.node.isLeading),
    1500,
  )
  await busy.end()
})

test('a witness whose disk hangs counts as lost after three seconds', async () => {
  const busy = await new BusyGroup(12, true).start()
  const { cluster, third } = busy.group as WitnessGroup
  busy.followers[0]!.kill()
  slowDown(third, ['sync', 'apply'], 60_000)
  await cluster.send(busy.leader, 'orders', 'needs the witness')
  await cluster.until(() => !busy.leader.services.ha.raft!.node.isLeading, 2000)
  await busy.end()
})

for (const fault of ['dies', 'pauses', 'stops syncing'] as const) {
  test(`commits wait for a lagging follower once the other one ${fault}`, async () => {
    const busy = await new BusyGroup(13).start()
    const { cluster } = busy.group
    const [lagging, other] = busy.followers
    const isAwaited = (): boolean =>
      busy.leader.services.ha.raft!.node.isAwaited(lagging!.values.dLegerSelfId!)
    slowDown(lagging!, ['sync'], 60_000)
    busy.watch()
    await cluster.pass(1500)
    ok(!isAwaited())
    if (fault === 'dies') other!.kill()
    else if (fault === 'pauses') other!.simHost.pause()
    else slowDown(other!, ['sync'], 60_000)
    await cluster.until(isAwaited, fault === 'stops syncing' ? 1500 : 400)
    await busy.end()
  })
}

test('a member rejoins although comparing its large last records outlasts a handshake', async () => {
  const busy = await new BusyGroup(1).start()
  const { cluster } = busy.group
  const [member] = busy.followers as [BrokerNode]
  await busy.burst(2, LARGEST)
  await cluster.settle(member.stop())
  await cluster.send(busy.leader, 'orders', 'missed')
  await cluster.settle(member.start())
  slowDown(member, ['read'], 300)
  cluster.world.network.resetConnections(member.host, busy.leader.host)
  const { written } = busy.leader.services.store.replication
  ok(member.services.store.replication.stored < written)
  await cluster.until(() => member.services.store.replication.stored >= written, 20_000)
})
