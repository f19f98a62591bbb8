// Tests the replication port of a master during attacks, while its slave replicates and a client sends. No other peer
// may read the log or acknowledge anything.

import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { afterEach, describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { assertBound, randomSeed, runCount } from '@apogee/base/testing'
import { ATTACK_NAMES, attackBytes } from '@apogee/ha/testing'
import { sendOnce } from '../cluster/one-send.ts'
import { SteadySender } from '../faults/steady-sender.ts'
import { Cluster, SMALL_FILES } from '../harness/cluster.ts'
import { haStatus } from '../harness/ha-status.ts'
import { freePorts, temporaryFolder } from '../harness/processes.ts'
import type { BrokerConf } from '../harness/target.ts'
import { until } from '../harness/until.ts'
import { History } from '../kill/history.ts'
import { queues, readAll, topic } from '../kill/load.ts'
import { HaPeer, type HaTarget, report, SessionRecorder } from './ha-peers.ts'

const seed = randomSeed()
/** The duration of each part. */
const attackMs = runCount({ quick: 2500 })

/** Only the slave's address is allowed. The other addresses of this machine are not. */
const ALLOWED = '127.0.0.1'
const STRANGERS = ['127.0.7.1', '127.0.7.2', '127.0.7.3']
const SECRET: BrokerConf = { haSharedSecret: 'only we two know', haAllowedPeers: ALLOWED }
/** The answer to an unknown peer must be shorter than this. */
const HEARD_MAX = 600
/** How much the memory of the broker may grow. Its normal load goes on meanwhile. */
const RSS_MIB_MAX = 150
const SLAVE_NOT_AVAILABLE = 11
const CALM_MS = 6000

let cluster: Cluster
let recorder: SessionRecorder | null = null

async function startPair(): Promise<void> {
  const dir = temporaryFolder('ha-port')
  cluster = await Cluster.prepare({ dir, topology: 'sync-replica', conf: SECRET })
  const { slave } = cluster
  const port = await freePorts(1)
  recorder = await SessionRecorder.start(port, cluster.master.haAddress)
  slave.set({ haMasterAddress: `127.0.0.1:${port}` })
  await cluster.startNodes()
  await cluster.waitUntilInSync()
  await cluster.createTopic(topic, queues)
}

async function target(): Promise<HaTarget> {
  const { masterCommitLogMaxOffset } = await haStatus(cluster.master.address)
  return {
    address: cluster.master.haAddress,
    brokerName: cluster.master.brokerName,
    clusterName: 'InteropCluster',
    fileSize: 16 << 20,
    end: masterCommitLogMaxOffset,
    recorded: recorder?.recorded ?? Buffer.alloc(0),
  }
}

/**
 * Returns the memory of the broker, and the number of its open files and sockets. Pipes and event queues do not count: the
 * first large flush starts a thread, which has some of its own.
 */
function footprint(): { rssMiB: number; handles: number } {
  const { pid } = cluster.master
  const status = readFileSync(`/proc/${pid}/status`, 'latin1')
  const rssMiB = Math.round(Number(/VmRSS:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024)
  const handles = readdirSync(`/proc/${pid}/fd`).filter((fd) => isFileOrSocket(pid, fd)).length
  return { rssMiB, handles }
}

function isFileOrSocket(pid: number, fd: string): boolean {
  try {
    return !/^(?:pipe|anon_inode):/.test(readlinkSync(`/proc/${pid}/fd/${fd}`))
  } catch {
    // The broker has closed the file since the folder was read.
    return false
  }
}

/** Runs `task` while a client sends messages. Each one must be stored on both brokers. */
async function whileServing(task: () => Promise<void>): Promise<{ acknowledged: number }> {
  const history = new History()
  const pauses = { pauseMs: 5, refusedPauseMs: 5 }
  const shape = { connections: 2, inFlightPerConnection: 2, bodySize: 500 }
  const sender = new SteadySender({ history, firstId: 0, ...shape, ...pauses })
  await sender.start(cluster.master.address)
  try {
    await sender.waitForAcknowledged(20, 10_000)
    await task()
    await sender.waitForAcknowledged(20, 10_000)
  } finally {
    await sender.stop()
  }
  deepEqual([...sender.refusals()], [], 'sends that were not stored on both')
  await cluster.waitUntilInSync()
  const { slave, master } = cluster
  deepEqual(history.judge(await readAll(slave.address)), [])
  const status = await haStatus(master.address)
  equal(status.haConnectionInfo.length, 1, 'only the slave is listed')
  return { acknowledged: sender.traffic.acknowledged.length }
}

function assertHeardNothing(peers: readonly HaPeer[], what: string, max = HEARD_MAX): void {
  for (const peer of peers) {
    ok(!peer.heardTheLog, `${what}: the log was heard`)
    ok(peer.heard.length <= max, `${what}: ${peer.heard.length} bytes were heard`)
  }
}

/** Waits until the broker has closed all connections except that of its slave. */
async function assertLetGo(before: { handles: number; rssMiB: number }): Promise<void> {
  const handlesMax = before.handles + 4
  await until(`at most ${handlesMax} handles`, CALM_MS, () => footprint().handles <= handlesMax)
  const { rssMiB } = footprint()
  assertBound(rssMiB <= before.rssMiB + RSS_MIB_MAX, `${rssMiB} MiB after ${before.rssMiB}`)
}

/** Each kind of attack, whole and byte by byte, from `from`. */
async function everyAttack(from: string, heardMax: number): Promise<void> {
  const random = new Prng(seed)
  for (const name of ATTACK_NAMES) {
    const aim = await target()
    const peers: HaPeer[] = []
    for (let i = 0; i < 6; i++) {
      const peer = await HaPeer.open(aim.address, from)
      peers.push(peer)
      const bytes = attackBytes(name, random, aim)
      if (i > 0) peer.send(bytes)
      else await peer.sendSlowly(bytes.subarray(0, 40), 2, () => true)
    }
    await sleep(150)
    assertHeardNothing(peers, name, heardMax)
    for (const peer of peers) peer.close()
  }
}

async function probes(t: TestContext): Promise<void> {
  await startPair()
  let count = 0
  // The first rounds warm the process up.
  const round = async (connections: number): Promise<void> => {
    const aim = await target()
    for (let i = 0; i < connections; i += 50) {
      const from = i % 100 === 0 ? ALLOWED : STRANGERS[i % STRANGERS.length]!
      const open = Array.from({ length: 50 }, async () => await HaPeer.open(aim.address, from))
      const peers = await Promise.all(open)
      for (const peer of peers) peer.send(attackBytes('an HTTP probe', new Prng(seed), aim))
      await sleep(10)
      assertHeardNothing(peers, 'a probe', from === ALLOWED ? HEARD_MAX : 0)
      for (const peer of peers) peer.close()
      count += peers.length
    }
  }
  await whileServing(async () => {
    await round(1500)
    const before = footprint()
    await round(6000)
    await assertLetGo(before)
    t.diagnostic(`${count} probes, from ${before.rssMiB} to ${footprint().rssMiB} MiB`)
  })
}

async function floods(t: TestContext): Promise<void> {
  await startPair()
  const before = footprint()
  let opened = 0
  let most = 0
  const { acknowledged } = await whileServing(async () => {
    const end = performance.now() + attackMs
    const random = new Prng(seed)
    const idle: HaPeer[] = []
    const all: HaPeer[] = []
    while (performance.now() < end) {
      const aim = await target()
      const open = Array.from({ length: 40 }, async (_, i) => {
        const from = i % 2 === 0 ? ALLOWED : STRANGERS[i % STRANGERS.length]!
        return await HaPeer.open(aim.address, from)
      })
      const peers = await Promise.all(open)
      opened += peers.length
      for (const peer of peers) {
        const name = ATTACK_NAMES[random.below(ATTACK_NAMES.length)]!
        // Half of them stay, and say nothing more or go on byte by byte.
        if (random.below(2) === 0) idle.push(peer)
        void peer.sendSlowly(attackBytes(name, random, aim).subarray(0, 200), 5, () => true)
      }
      most = Math.max(most, footprint().handles)
      all.push(...peers)
      await sleep(20)
      for (const peer of peers) if (!idle.includes(peer)) peer.close()
    }
    assertHeardNothing(all, 'a flood')
    for (const peer of idle) peer.close()
  })
  await assertLetGo(before)
  ok(most < before.handles + 200, `${most} handles under the flood`)
  t.diagnostic(`${opened} connections, ${acknowledged} messages, ${most} handles at most`)
}

async function everyKind(): Promise<void> {
  await startPair()
  const before = footprint()
  // A session that was recorded while the slave came, with its proof.
  recorder!.cut()
  await cluster.waitUntilInSync()
  ok(recorder!.recorded.length > 100, 'a whole session is recorded')
  await whileServing(async () => {
    await everyAttack(ALLOWED, HEARD_MAX)
    await everyAttack(STRANGERS[0]!, 0)
  })
  await assertLetGo(before)
  // One warning a second of each event: which of the refusals are told is chance.
  await assertToldOf(/HA_PEER_NOT_ALLOWED/, /ha_peer_refused/)
}

async function assertToldOf(...patterns: RegExp[]): Promise<void> {
  const log = readFileSync(cluster.master.outputFile, 'utf8')
  for (const pattern of patterns) match(log, pattern, 'the operator is told')
  ok(!log.includes('only we two know'), 'the secret is in no log')
}

/** No secret, no slave: an acknowledgement that is made up must release nothing (rocketmq#3015). */
async function forgedAcknowledgements(): Promise<void> {
  const dir = temporaryFolder('ha-forged')
  const conf = { ...SMALL_FILES, brokerRole: 'SYNC_MASTER' }
  cluster = await Cluster.start({ dir, topology: 'masters', conf })
  await cluster.createTopic(topic, queues)
  const address = cluster.master.address
  equal(await sendOnce(address, topic), SLAVE_NOT_AVAILABLE)
  const { end } = await target()
  for (const offset of [end + 1, 2 ** 40, -1, -(2 ** 62)]) {
    const peer = await HaPeer.open(cluster.master.haAddress, ALLOWED)
    peer.send(report(offset))
    await until(`who reports ${offset} is closed`, CALM_MS, () => peer.isClosed)
    equal(await sendOnce(address, topic), SLAVE_NOT_AVAILABLE)
    ok(!peer.heardTheLog)
  }
  // It follows as a slave does, and then claims more than it was sent.
  const peer = await HaPeer.open(cluster.master.haAddress, ALLOWED)
  peer.send(report(0))
  await until('who may follow gets the log', CALM_MS, () => peer.heardTheLog)
  const { end: later } = await target()
  peer.send(report(later + 100_000))
  await until('a forged acknowledgement ends the connection', CALM_MS, () => peer.isClosed)
  equal(await sendOnce(address, topic), SLAVE_NOT_AVAILABLE)
  equal((await haStatus(address)).inSyncSlaveNums, 0)
  await assertToldOf(/HA_ACK_FORGED/)
}

describe(`the replication port under attack (seed ${seed})`, () => {
  afterEach(async () => {
    recorder?.close()
    recorder = null
    await cluster.kill()
  })

  test('no stranger reads the log or acknowledges, whatever it sends', everyKind)
  test('floods and slow peers: the slave follows on, and every send is stored on both', floods)
  test('health checks by the thousand leave nothing behind', probes)
  test('an acknowledgement that is made up releases nothing', forgedAcknowledgements)
})
