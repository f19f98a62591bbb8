// Cuts the power of a master with Apache's default settings for flushing. The messages that its slave has come back,
// and no committed offset is ahead of its queue.

import { deepEqual, equal, ok } from 'node:assert/strict'
import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, type TestContext, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Prng } from '@apogee/base'
import { randomSeed, runCount } from '@apogee/base/testing'
import { sendWhole } from '../cluster/one-send.ts'
import { commitOffset, committedOffset } from '../harness/broker-facts.ts'
import { Cluster, SMALL_FILES } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { codes, createGroup, RawClient } from '../harness/raw-client.ts'
import { History } from '../kill/history.ts'
import { Load, queues, readAll, topic } from '../kill/load.ts'
import { requireTools } from './tools.ts'
import { LoopVolume, nameAnotherBoot } from './volume.ts'

const SEED = randomSeed()
const CUTS = runCount({ quick: 3 })
const GROUP = 'cut_group'
const OK = 0
/** The broker saves the offsets at this interval (flushConsumerOffsetInterval), plus a reserve. */
const SAVED_MS = 5500

let volume: LoopVolume
let cluster: Cluster

/** Starts a master whose store is on a volume that can lose its power, and its slaves. */
async function start(topology: 'masters' | 'sync-replica'): Promise<void> {
  volume = await LoopVolume.create('ext4', 1024)
  const dir = temporaryFolder('master-power-cut')
  cluster = await Cluster.prepare({ dir, topology, conf: SMALL_FILES })
  const { master } = cluster
  mkdirSync(join(volume.path, 'store'))
  symlinkSync(join(volume.path, 'store'), master.storeDir)
  await cluster.startNodes()
  await cluster.waitUntilInSync()
  await cluster.createTopic(topic, queues)
}

async function cutPower(): Promise<void> {
  const power = await volume.armPowerCut()
  await power.cut()
}

async function powerIsBack(): Promise<void> {
  await cluster.master.kill()
  await volume.remount()
  nameAnotherBoot(cluster.master.storeDir)
  await cluster.master.start()
}

async function stop(): Promise<void> {
  await cluster?.kill()
  await volume?.dispose()
}

/** Cuts the power several times under load. The master must have every message with SEND_OK at its offset. */
async function pairKeepsPromises(t: TestContext): Promise<void> {
  await start('sync-replica')
  const history = new History()
  const random = new Prng(SEED)
  let nextId = 0
  for (let cut = 0; cut < CUTS; cut++) {
    const load = new Load(history, random, nextId, new Map())
    await load.start(cluster.master.address)
    await load.waitForAcknowledged(51, 30_000)
    await sleep(random.below(900))
    await cutPower()
    await load.stop()
    nextId = load.nextId
    await powerIsBack()
    await cluster.waitUntilInSync()
    const problems = history.judge(await readAll(cluster.master.address))
    deepEqual(problems.slice(0, 5), [], `cut ${cut}, seed ${SEED}`)
  }
  ok(history.acknowledged.size > 50 * CUTS, 'the master was under load')
  t.diagnostic(`${history.acknowledged.size} messages were SEND_OK in ${CUTS} power cuts`)
}

/** Cuts the power while a consumer has read all messages. The consumer must get every message that is sent afterwards. */
async function offsetsStayBehind(t: TestContext): Promise<void> {
  await start('masters')
  const { address } = cluster.master
  await createGroup(address, GROUP)
  const endMs = Date.now() + SAVED_MS
  let sent = 0
  while (Date.now() < endMs) {
    const { code, queueOffset } = await sendWhole(address, topic, `old ${sent}`)
    equal(code, OK)
    sent++
    await commitOffset(address, GROUP, topic, 0, queueOffset + 1)
  }
  await cutPower()
  await powerIsBack()
  const found = await committedOffset(address, GROUP, topic, 0)
  const client = await RawClient.connect(address)
  const { fields } = await client.request(codes.maxOffset, { topic, queueId: 0 })
  client.close()
  const end = Number(fields['offset'])
  t.diagnostic(`${sent} sent and consumed, ${end} on disk, the group is at ${found}`)
  ok(found <= end, `offset ${found} of a queue that ends at ${end}`)
  const { queueOffset } = await sendWhole(address, topic, 'new')
  ok(queueOffset >= found, 'the next message would be passed over')
}

describe(`a master that loses power, seed ${SEED}`, () => {
  before(requireTools)

  describe('with a slave', () => {
    after(stop)
    test('has what was SEND_OK, from its slave', pairKeepsPromises)
  })

  describe('alone', () => {
    after(stop)
    test('has no group ahead of its queue', offsetsStayBehind)
  })
})
