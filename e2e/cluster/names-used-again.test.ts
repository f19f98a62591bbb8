// Tests names that are used a second time: the name of a broker, when an old master returns after its slave was
// promoted, and the name of a topic, when it is deleted and created again while messages arrive.

import { deepEqual, equal, ok } from 'node:assert/strict'
import { afterEach, describe, test } from 'node:test'
import { Cluster, SMALL_FILES } from '../harness/cluster.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { codes, RawClient } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { readAll, topic } from '../kill/load.ts'
import { sendOnce, sendWhole } from './one-send.ts'

const OK = 0
const SERVICE_NOT_AVAILABLE = 14
const DELETE_TOPIC = 215
const WAIT_MS = 60_000
const ROUNDS = 4
const IN_FLIGHT = 16

let cluster: Cluster

async function start(topology: 'masters' | 'async-replica'): Promise<void> {
  const dir = temporaryFolder('names-used-again')
  cluster = await Cluster.start({ dir, topology, conf: SMALL_FILES })
  await cluster.createTopic(topic, 8)
}

async function oldMasterReturns(): Promise<void> {
  await start('async-replica')
  const { master, slave } = cluster
  equal(await sendOnce(master.address, topic), OK)
  await cluster.waitUntilInSync()
  await master.kill()
  await slave.stop()
  slave.set({ brokerRole: 'ASYNC_MASTER', brokerId: 0 })
  await slave.start()
  equal(await sendOnce(slave.address, topic), OK)
  // The old master is started with its old configuration, as its service would do it.
  await master.start()
  await until('the old master refuses sends', WAIT_MS, async () => {
    const { code, remark } = await sendWhole(master.address, topic, 'no')
    return code === SERVICE_NOT_AVAILABLE && remark.includes(slave.address)
  })
  equal(await sendOnce(slave.address, topic), OK)
}

/** Checks that every message that was sent after the answer to the deletion is in the new topic. */
async function topicMadeAgain(): Promise<void> {
  await start('masters')
  const { address } = cluster.master
  for (let round = 0; round < ROUNDS; round++) {
    let isDeleted = false
    let isOver = false
    const wanted = new Set<string>()
    const senders = Array.from({ length: IN_FLIGHT }, async (_, lane) => {
      for (let n = 0; !isOver; n++) {
        const isNew = isDeleted
        const id = round * 1_000_000 + lane * 10_000 + n
        const { code } = await sendWhole(address, topic, `${id}:x`)
        if (isNew && code === OK) wanted.add(String(id))
      }
    })
    await until('some messages', WAIT_MS, async () => (await readAll(address)).length > 200)
    const client = await RawClient.connect(address)
    const { code } = await client.request(DELETE_TOPIC, { topic })
    equal(code, OK)
    isDeleted = true
    await until('some new messages', WAIT_MS, () => wanted.size > 200)
    isOver = true
    await Promise.all(senders)
    const { fields } = await client.request(codes.maxOffset, { topic, queueId: 0 })
    client.close()
    ok(Number(fields['offset']) > 0)
    const found = new Set((await readAll(address)).map(({ id }) => String(id)))
    const missing = [...wanted].filter((id) => !found.has(id))
    deepEqual(missing.slice(0, 5), [], `round ${round}: ${missing.length} of ${wanted.size}`)
  }
}

describe('names that are used again', () => {
  afterEach(() => cluster?.kill())

  test('an old master that comes back after a promotion takes no messages', oldMasterReturns)
  test('a topic that is deleted and made again under traffic hides no new message', topicMadeAgain)
})
