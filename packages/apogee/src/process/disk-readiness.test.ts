// Readiness of simulated replicas whose disks hang, fill up or are only busy.
import { deepEqual, equal, match, notEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import {
  type BrokerNode,
  ClusterWorld,
  isLeader,
  Stores,
  WitnessGroup,
  writeSteadily,
} from '@apogee/broker/testing'
import { brokerNotReady } from './broker-readiness.ts'

const HANG_MS = 12_000
const NOTICED_MS = 8000

const notReady = ({ broker }: BrokerNode): string | null => brokerNotReady(broker!)

/** Each fault returns the function that ends it. A write that is under way still takes HANG_MS. */
const FAULTS = {
  hangs({ simHost: { disk } }: BrokerNode): () => void {
    disk.faults.failWhen(({ kind }) => kind !== 'read', { stallMs: HANG_MS })
    return () => disk.faults.clear()
  },
  'is full'({ simHost: { disk } }: BrokerNode): () => void {
    disk.setCapacity(disk.used)
    return () => disk.setCapacity(2 ** 40)
  },
}
const REASONS: Readonly<Record<string, RegExp>> = {
  hangs: /disk has stopped completing writes/,
  'is full': /disk is full/,
}

async function start<T extends Stores>(group: T) {
  const warnings: { event?: string; reason?: string }[] = []
  group.cluster.log = { ...silentLogger, warn: (fields) => void warnings.push(fields) }
  group.cluster.watchesDisk = true
  if (group instanceof WitnessGroup) await group.startWitness()
  await group.start()
  const leader = await group.leader()
  await group.cluster.createTopic(leader, 'orders')
  await group.pass(2500)
  for (const node of group.nodes) equal(notReady(node), null)
  const [follower, other] = group.nodes.filter((node) => node !== leader)
  return { cluster: group.cluster, follower: follower!, group, leader, other: other!, warnings }
}

async function startPair(seed: number) {
  const cluster = new ClusterWorld(seed)
  cluster.watchesDisk = true
  await cluster.startNameServers()
  const [master, slave] = [cluster.node('10.0.0.1'), cluster.slave('10.0.0.2')]
  for (const node of [master, slave]) await node.start()
  await cluster.createTopic(master, 'orders')
  await cluster.until(() => notReady(slave) === null)
  return { cluster, master, slave }
}

for (const [name, begin] of Object.entries(FAULTS)) {
  /** Checks that the fault makes a member unready, and that it recovers. */
  const check = async (cluster: ClusterWorld, node: BrokerNode, reason = () => notReady(node)) => {
    const end = begin(node)
    await cluster.pass(NOTICED_MS)
    match(String(reason()), REASONS[name]!)
    end()
    await cluster.until(() => reason() === null, 2 * HANG_MS)
  }

  for (const traffic of ['with', 'without']) {
    test(`a follower is not ready while its disk ${name}, ${traffic} traffic`, async () => {
      for (const members of [new WitnessGroup(1), new Stores(1)]) {
        const { cluster, follower, group } = await start(members)
        if (traffic === 'with') writeSteadily(group, 200)
        await check(cluster, follower)
      }
    })
  }

  test(`a witness is not ready while its disk ${name}`, async () => {
    const { cluster, group } = await start(new WitnessGroup(2))
    await check(cluster, group.third, () => group.witness.notReady)
  })

  test(`a slave is not ready while its disk ${name}`, async () => {
    const { cluster, slave } = await startPair(3)
    await check(cluster, slave)
  })

  test(`an idle leader does not hand over to a member whose disk ${name}`, async () => {
    const { cluster, follower, leader, other } = await start(new Stores(4))
    const { node } = leader.services.ha.raft!
    const { term } = node
    begin(follower)
    await cluster.pass(NOTICED_MS)
    node.prefer([follower.values.dLegerSelfId!])
    await cluster.pass(1000)
    deepEqual([isLeader(leader), node.term], [true, term])
    await cluster.settle(leader.broker!.leave())
    await cluster.until(() => isLeader(other), 300)
  })
}

test('beside a witness, a follower is not ready as soon as a commit passes its hung disk', async () => {
  const { cluster, follower, group } = await start(new WitnessGroup(5))
  writeSteadily(group, 50)
  FAULTS.hangs(follower)
  await cluster.until(() => notReady(follower) !== null, 1500)
})

test('a leader without a successor says so, and stops', async () => {
  const { cluster, follower, leader, warnings } = await start(new WitnessGroup(6))
  FAULTS.hangs(follower)
  await cluster.pass(NOTICED_MS)
  await leader.stop()
  const logged = warnings.find(({ event }) => event === 'raft_stop_without_successor')
  equal(logged?.reason, `${follower.values.dLegerSelfId} is not ready`)
})

test('an idle leader whose disk hangs is replaced', async () => {
  const { cluster, follower, leader } = await start(new WitnessGroup(7))
  FAULTS.hangs(leader)
  await cluster.until(() => isLeader(follower), NOTICED_MS + 2000)
  notEqual(notReady(leader), null)
})

test('members with busy disks stay ready under load', async () => {
  const { cluster, group } = await start(new WitnessGroup(8))
  for (const { simHost } of [...group.nodes, group.third])
    simHost.disk.faults.failWhen(({ kind }) => kind === 'sync', { stallMs: 200 })
  writeSteadily(group, 10)
  for (let probe = 0; probe < 200; probe++) {
    await cluster.pass(37)
    deepEqual([...group.nodes.map(notReady), group.witness.notReady], [null, null, null])
  }
})

test('an asynchronous slave stays ready during slow syncs, but not when they never end', async () => {
  const { cluster, master, slave } = await startPair(9)
  const { faults } = slave.simHost.disk
  const sendFor = async (seconds: number): Promise<Set<string | null>> => {
    const reasons = new Set<string | null>()
    for (let i = 0; i < 2 * seconds; i++) {
      await cluster.send(master, 'orders', 'x'.repeat(5000))
      await cluster.pass(500)
      reasons.add(notReady(slave))
    }
    return reasons
  }
  const stallSyncs = (stallMs: number): void => {
    faults.clear()
    faults.failWhen(({ kind }) => kind === 'sync' || kind === 'apply', { stallMs })
  }
  // The first write creates a file, and so waits for a sync.
  await sendFor(1)
  stallSyncs(7000)
  deepEqual([...(await sendFor(10))], [null])
  stallSyncs(600_000)
  await sendFor(30)
  match(String(notReady(slave)), REASONS['hangs']!)
})
