import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import type { Broker, BrokerConfigValues } from '@apogee/broker'
import {
  addUser,
  credentialsFor,
  pullRequest,
  SECURED,
  sendRequest,
  signedClient,
} from '@apogee/broker/testing'
import type { Clock } from '@apogee/env'
import { LOAD_SUMMARY_KEY } from '@apogee/protocol'
import { AdminWorld, BROKER_1, NAMESRV } from '../../testing/admin-world.ts'
import { examine } from './examine.ts'
import { checkLoad } from './load-checks.ts'

const BODY = Buffer.alloc(30_000, 'x')
const BACKLOG = 400
const NARROW = { bytesPerSecond: 200_000, queueMs: 100 }

/** Returns the checks about load as `KIND TARGET: MESSAGE`. */
async function findings(world: AdminWorld, admin = world.admin): Promise<string[]> {
  const now = (): number => admin.transport.clock.wallMs()
  const deps = { admin, nameservers: [NAMESRV], timeoutMs: 3000, now, ownHosts: [] }
  const checks = (await world.settle(examine(deps))).filter(({ id }) => id.endsWith('-load'))
  return checks.map((one) => `${one.isInfo ? 'info' : one.status} ${one.name}: ${one.message}`)
}

/** Returns the values of the series of a metric that has these label values. */
function metric(broker: Broker, name: string, ...labelValues: string[]): number[] {
  return [...broker.metrics()]
    .filter((one) => one.name === `apogee_${name}`)
    .filter(({ labels }) => labelValues.every((value) => Object.values(labels).includes(value)))
    .map(({ value }) => value)
}

/** Sends to broker 1, one message at a time, and returns the function that stops it. */
function sendSteadily(world: AdminWorld, body: Buffer | string, senders = 1): () => void {
  const client = signedClient(world, '10.0.3.1', 'admin')
  let isSending = true
  const send = async (): Promise<void> => {
    while (isSending) {
      await client.invoke(BROKER_1, sendRequest({ topic: 'orders' }, body), 10_000)
      await new Promise<void>((resolve) => world.world.clock.after(20, resolve))
    }
  }
  for (let i = 0; i < senders; i++) void send()
  return () => {
    isSending = false
  }
}

/** Starts broker 1 with `count` messages in one queue, and restarts it, so that they are no longer in memory. */
async function withBacklogOnDisk(world: AdminWorld, count: number) {
  const node = world.node('10.0.0.1', { brokerName: 'broker-1', scrubBytesPerSecond: 0 })
  await node.start()
  await world.pass(500)
  await world.topic('orders', 1)
  const client = signedClient(world, '10.0.3.2', 'admin')
  const queue = { topic: 'orders', queueId: 0 }
  for (let i = 0; i < count; i++)
    await world.settle(client.invoke(BROKER_1, sendRequest(queue, BODY), 3000))
  await node.stop()
  const broker = await node.start()
  await world.pass(6000)
  return { broker, client, node, queue }
}

test('doctor and the metrics name a disk that a backlog saturates, and the group that reads it', async () => {
  const keys = credentialsFor('admin')
  const world = new AdminWorld(1, SECURED, [NAMESRV], { keys, namesrv: SECURED })
  await world.startNameServer()
  const { broker, client, node, queue } = await withBacklogOnDisk(world, BACKLOG)
  deepEqual(await findings(world), [])

  node.simHost.disk.limit({ bytesPerSecond: 1_000_000, operationsPerSecond: 300 }).dropCache()
  const consume = async (): Promise<void> => {
    for (let queueOffset = 0; queueOffset < BACKLOG; ) {
      const request = pullRequest({ ...queue, consumerGroup: 'reports', queueOffset })
      const { fields } = await client.invoke(BROKER_1, request, 10_000)
      queueOffset = Number(fields.get('nextBeginOffset'))
    }
  }
  const consumed = consume()
  await world.pass(6000)
  const [finding] = await findings(world)
  match(finding!, /^info broker-1: disk is saturated by reads, which do not slow sends; it reads /)
  match(finding!, /iB\/s for consumers.*; groups that read most: reports \(\d/)
  deepEqual(
    [metric(broker, 'storage_saturated'), metric(broker, 'storage_slows_sends')],
    [[1], [0]],
  )
  ok(metric(broker, 'storage_group_read_bytes_per_second', 'reports')[0]! > 0)
  addUser(broker.access!, 'viewer', 'Cluster:DefaultCluster=Get')
  await world.pass(1500)
  const [restricted] = await findings(world, world.adminWith(credentialsFor('viewer')))
  match(restricted!, /groups that read most: \* \(\d/)

  await world.settle(consumed)
  await world.pass(6000)
  deepEqual(await findings(world), [])
  ok(metric(broker, 'storage_read_bytes_total', 'consume')[0]! >= BACKLOG * BODY.length)
  ok(metric(broker, 'storage_reads_total', 'consume')[0]! > 0)
  ok(metric(broker, 'storage_read_duration_seconds_sum')[0]! > 5)
  deepEqual(metric(broker, 'storage_read_bytes_total', 'backup'), [0])
})

test('doctor and a metric report a hung read until it returns', async () => {
  const world = await AdminWorld.start(1, 0)
  const { broker, client, node, queue } = await withBacklogOnDisk(world, 1)
  node.simHost.disk.faults.failWhen(
    ({ kind, path }) => kind === 'read' && path.includes('/commitlog/'),
    { stallMs: 20_000 },
    1,
  )
  const pull = pullRequest({ ...queue, consumerGroup: 'reports', queueOffset: 0 })
  const pulled = client.invoke(BROKER_1, pull, 30_000)
  await world.pass(5000)
  match(
    (await findings(world)).join(),
    /^warning broker-1: has disk reads that do not return.*: 30\d+ bytes at position 0 of .*commitlog\/0{20}$/,
  )
  deepEqual(metric(broker, 'storage_hung_reads'), [1])
  await world.settle(pulled)
  await world.pass(25_000)
  deepEqual(await findings(world), [])
  deepEqual(metric(broker, 'storage_hung_reads'), [0])
})

test('slow syncs are a warning only where sends wait for them', async () => {
  for (const flushDiskType of ['SYNC_FLUSH', 'ASYNC_FLUSH'] as const) {
    const world = await AdminWorld.start(1, 0)
    const broker = await world.startBroker(1, { flushDiskType })
    await world.topic('orders')
    world.machineAt(BROKER_1).disk.limit({ bytesPerSecond: 1e6, operationsPerSecond: 5 })
    const stop = sendSteadily(world, 'small')
    await world.pass(10_000)
    const isSlow = flushDiskType === 'SYNC_FLUSH'
    const expected = isSlow
      ? /^warning broker-1: disk is slow and delays sends: a sync takes \d+ ms/
      : /^$/
    match((await findings(world)).join(), expected)
    deepEqual(metric(broker, 'storage_slows_sends'), [Number(isSlow)])
    stop()
  }
})

test('a saturated link in a Raft group is a warning once the quorum needs it, and is not a cut', async () => {
  const world = await AdminWorld.start(1, 0)
  const dLegerPeers = [0, 1, 2].map((i) => `n${i}-10.0.0.${i + 1}:40911`).join(';')
  const group = {
    brokerName: 'raft',
    enableDLegerCommitLog: true,
    dLegerPeers,
    preferredLeaderId: 'n0',
  }
  const leader = await world.startBroker(1, { ...group, dLegerSelfId: 'n0' })
  for (const i of [1, 2]) await world.startBroker(i + 1, { ...group, dLegerSelfId: `n${i}` })
  await world.pass(5000)
  await world.topic('orders')
  const { network } = world.world
  network.limit('10.0.0.1', NARROW, '10.0.0.3')
  const stop = sendSteadily(world, BODY.subarray(0, 3000), 2)
  await world.pass(8000)
  match(
    (await findings(world)).join('\n'),
    /^info raft\/n0: has a saturated link to raft\/n2, but sends do not wait for that replica: (?:18|19|20)\d\.\d KiB\/s, .* behind$/,
  )
  deepEqual(metric(leader, 'replication_link_saturated'), [0, 1])
  deepEqual(metric(leader, 'replication_link_slows_sends'), [0, 0])
  ok(metric(leader, 'replication_link_delay_seconds')[1]! > 0.05)
  ok(metric(leader, 'replication_slave_bytes_per_second')[1]! > NARROW.bytesPerSecond / 2)

  network.limit('10.0.0.1', { ...NARROW, bytesPerSecond: 100_000 })
  await world.pass(12_000)
  const slow = await findings(world)
  equal(slow.filter((line) => /^warning .* which delays sends/.test(line)).length, 2, slow.join())
  deepEqual(metric(leader, 'replication_link_slows_sends'), [1, 1])
  deepEqual(metric(leader, 'raft_members_cut'), [0, 0, 0])
  stop()
  await world.pass(30_000)
  deepEqual(await findings(world), [])
})

test('a saturated link to a slave is a warning only for a synchronous master', async () => {
  const kinds = { SYNC_MASTER: 'warning', ASYNC_MASTER: 'info' }
  for (const [role, kind] of Object.entries(kinds)) {
    const world = await AdminWorld.start(1, 0)
    const brokerRole = role as BrokerConfigValues['brokerRole']
    const master = await world.startBroker(1, { brokerRole, haAllowedPeers: '10.0.0.2' })
    await world.startBroker(2, { brokerName: 'broker-1', brokerRole: 'SLAVE', brokerId: 1 })
    await world.until(() => master.services!.ha.master!.inSyncReplicas === 2, 60_000)
    await world.topic('orders')
    world.world.network.limit('10.0.0.1', NARROW, '10.0.0.2')
    const stop = sendSteadily(world, BODY.subarray(0, 10_000), 4)
    await world.pass(12_000)
    const expected = `^${kind} broker-1: has a saturated link to broker-1/1,`
    match((await findings(world)).join(), new RegExp(expected))
    stop()
  }
})

test('slow syncs beside background reads name the readers and their limit', () => {
  const disk = {
    isSaturated: true,
    slowsSends: true,
    syncMs: 80.4,
    usualSyncMs: 1.5,
    waitMs: 200,
    limitBytesPerSecond: 2 << 20,
    purposes: [{ name: 'backup', bytesPerSecond: 1 << 20 }],
  }
  const [check] = checkLoad('a', new Map([[LOAD_SUMMARY_KEY, JSON.stringify({ disk })]]))
  equal(
    check!.message,
    'disk is saturated and delays sends: a sync takes 80 ms instead of 1.5 ms; it reads 1.0 MiB/s for backups; background reads are limited to 2.0 MiB/s; a background read waits 200 ms',
  )
})

test('a broker without a load summary gets no check, and a malformed one is not ignored', () => {
  deepEqual(checkLoad('a', new Map()), [])
  equal(checkLoad('a', new Map([[LOAD_SUMMARY_KEY, '{"links":7}']]))[0]!.status, 'skipped')
})

test('doctor and a metric report a main thread that is busy for a minute, until the load drops', async () => {
  const world = new AdminWorld(1)
  await world.startNameServer()
  const node = world.node('10.0.0.1', { brokerName: 'broker-1' })
  const broker = await node.start()
  const clock: Clock = node.env!.clock
  const idle = { ms: 0, atMs: clock.monotonicMs(), share: 0.05 }
  clock.idleMs = () => {
    idle.ms += (clock.monotonicMs() - idle.atMs) * idle.share
    idle.atMs = clock.monotonicMs()
    return idle.ms
  }
  await world.pass(50_000)
  deepEqual(await findings(world), [])
  await world.pass(25_000)
  match(
    (await findings(world)).join(),
    /^warning .*main thread was busy for 95 % of the last minute/,
  )
  deepEqual(metric(broker, 'broker_main_thread_utilization'), [0.95])
  idle.share = 0.5
  await world.pass(75_000)
  deepEqual([await findings(world), metric(broker, 'broker_main_thread_utilization')], [[], [0.5]])
})
