// Events of daily operation in which a broker without the data could win against the one that has it. A producer and a
// consumer run through each of them, and no acknowledged message may be lost. This test needs root.

import { equal, match, notEqual } from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { afterEach, beforeEach, test } from 'node:test'
import { knowsTopic, logRange } from '../../harness/broker-facts.ts'
import type { BrokerNode } from '../../harness/broker-node.ts'
import { haStatus } from '../../harness/ha-status.ts'
import { createTopic, waitForRoute } from '../../harness/raw-client.ts'
import { until } from '../../harness/until.ts'
import { sendOnce } from '../one-send.ts'
import { MainJob } from './main-job.ts'
import { Site } from './site.ts'

const SUBNET = 80
const TOPIC = 'orders'
/** A topic that only broker-a has, and whose messages nobody reads before the end of a test. */
const WAITING = 'waiting'
const WAITING_COUNT = 20
const WAIT_MS = 60_000
const OK = 0
const MASTER = { brokerName: 'broker-a', brokerRole: 'SYNC_MASTER' }
const SLAVE = { brokerName: 'broker-a', brokerRole: 'SLAVE', brokerId: 1 }

let site: Site
let job: MainJob

beforeEach(async () => {
  site = await Site.start('operations', SUBNET)
})

afterEach(async () => {
  await job?.end()
  await site.end()
})

async function startJob(...masters: readonly BrokerNode[]): Promise<void> {
  const { address } = masters[0]!
  await createTopic(address, WAITING, 1)
  for (let i = 0; i < WAITING_COUNT; i++) equal(await sendOnce(address, WAITING), OK)
  for (const master of masters) await createTopic(master.address, TOPIC, 4)
  await waitForRoute(site.namesrvAddr, TOPIC)
  job = new MainJob(site.namesrvAddr, TOPIC)
  await job.acknowledges(100)
}

async function startPair(): Promise<[master: BrokerNode, slave: BrokerNode]> {
  const master = await site.startPod(0, MASTER)
  const slave = await site.startPod(1, SLAVE)
  await untilInSync(master, 1)
  return [master, slave]
}

function untilInSync({ address }: BrokerNode, count: number): Promise<unknown> {
  return until(`${count} replicas are in sync`, WAIT_MS, async () => {
    const status = await haStatus(address).catch(() => null)
    return status?.haConnectionInfo.filter(({ inSync }) => inSync).length === count
  })
}

async function readWaiting(group: string): Promise<void> {
  const bodies = await job.consume(group, WAITING)
  await until('the waiting messages are read', WAIT_MS, async () => bodies.size === WAITING_COUNT)
}

/** Waits until `doctor` reports a problem whose text matches, and returns its output. */
async function doctorSays(text: RegExp): Promise<string> {
  let said = ''
  await until(`doctor says ${text}`, WAIT_MS, async () => {
    said = await site.doctor()
    return text.test(said)
  })
  return said
}

test('a slave ignores the master of another name that has got the address of its own', async (t) => {
  const [master, slave] = await startPair()
  const other = await site.startPod(2, { brokerName: 'broker-b' })
  await startJob(master, other)
  await until('the slave has the topic', WAIT_MS, () => knowsTopic(slave.address, WAITING))

  await master.kill()
  await other.stop()
  ;[master.host, other.host] = [other.host, master.host]
  await other.start()
  await job.acknowledges(500)
  await readWaiting('at-the-slave')

  await master.start()
  await untilInSync(master, 1)
  await job.acknowledges(100)
  await job.judge(t)
})

test('an empty master that has served alone deletes nothing, and the operator chooses the slave', async (t) => {
  const [master, slave] = await startPair()
  await startJob(master)
  await master.kill()
  const { max } = await logRange(slave.address)
  await slave.stop()
  rmSync(master.storeDir, { recursive: true })
  await master.start()
  await createTopic(master.address, 'other', 1)
  await sendOnce(master.address, 'other')

  await slave.start()
  match(await doctorSays(/resolve-divergence/), /broker-a/)
  equal((await logRange(slave.address)).max, max)
  equal(await knowsTopic(slave.address, WAITING), true)
  await site.command('broker', 'resolve-divergence', '-b', 'broker-a', '--keep', 'slave', '--yes')

  await job.acknowledges(100)
  await readWaiting('afterwards')
  await job.judge(t)
})

test('a copy of a configuration with an empty store gets no message', async (t) => {
  const master = await site.startPod(0, { brokerName: 'broker-a' })
  await startJob(master)

  const copy = await site.startPod(1, master.conf)

  notEqual(await sendOnce(copy.address, TOPIC), OK)
  await doctorSays(new RegExp(copy.address))
  await readWaiting('beside-the-copy')
  await job.acknowledges(100)
  await job.judge(t)
})

test('two new brokers found no Raft group beside the one that has the messages', async (t) => {
  const peers = site.network.places.map(({ address }, i) => `n${i}-${address}:40911`)
  const member = (i: number, size: number): BrokerNode['conf'] => ({
    brokerName: 'broker-a',
    enableDLegerCommitLog: true,
    dLegerSelfId: `n${i}`,
    dLegerPeers: peers.slice(0, size).join(';'),
  })
  const first = await site.startPod(0, member(0, 1))
  await until('n0 leads', WAIT_MS, async () => (await haStatus(first.address)).master)
  await startJob(first)

  const added = [await site.startPod(1, member(1, 3)), await site.startPod(2, member(2, 3))]
  await doctorSays(/add-member/)
  await job.acknowledges(500)
  for (const { address } of added) equal((await haStatus(address)).master, false)

  for (const i of [1, 2]) {
    const peer = peers[i]!.slice('n0-'.length)
    await site.command('broker', 'add-member', '-b', 'broker-a', '-m', `n${i}`, '-p', peer)
  }
  await until('all three are voters', WAIT_MS, async () => {
    const members = await site.command('broker', 'members', '-b', 'broker-a')
    return members.match(/follower/g)?.length === 2
  })
  await first.kill()
  await job.acknowledges(100)
  await readWaiting('afterwards')
  await job.judge(t)
})

test('a Raft group replicates over its own network, and clients reach it over another one', async (t) => {
  const { network } = site
  const peers: string[] = []
  for (const [i, place] of network.places.entries()) {
    peers.push(`n${i}-${await network.addSecondAddress(place)}:40911`)
    for (const other of network.places) if (other !== place) await network.cut(other, place)
  }
  const conf = { brokerName: 'broker-a', enableDLegerCommitLog: true, dLegerPeers: peers.join(';') }
  const pods: BrokerNode[] = []
  for (const i of peers.keys())
    pods.push(await site.startPod(i, { ...conf, dLegerSelfId: `n${i}` }))
  let leader: BrokerNode | undefined
  await until('a broker leads', WAIT_MS, async () => {
    for (const pod of pods) if ((await haStatus(pod.address)).master) leader = pod
    return leader !== undefined
  })
  await startJob(leader!)

  const follower = pods.find((pod) => pod !== leader)!
  equal(await sendOnce(follower.address, TOPIC), OK)
  await leader!.kill()
  await job.acknowledges(100)
  await job.judge(t)
})
