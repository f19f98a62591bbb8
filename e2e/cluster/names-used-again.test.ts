// Tests names that are used a second time: the name of a broker, when an old master returns after its slave was
// promoted, and the name of a topic, when it is deleted and created again while messages arrive.
import { deepEqual, equal, ok } from 'node:assert/strict'
import { afterEach, describe, test } from 'node:test'
import { temporaryFolder } from '../harness/processes.ts'
import { codes, RawClient } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { readAll, topic } from '../kill/load.ts'
import { sendOnce, sendWhole } from './one-send.ts'
import { ReplicaCluster } from './replica-cluster.ts'

const OK = 0
const SERVICE_NOT_AVAILABLE = 14
const DELETE_TOPIC = 215
const ROUNDS = 4
const IN_FLIGHT = 16

let cluster: ReplicaCluster

async function start(slaves: number): Promise<void> {
  const dir = temporaryFolder('names-used-again')
  cluster = await ReplicaCluster.start({ dir, masters: 1, slaves, role: 'ASYNC_MASTER' })
  await cluster.createTopic(topic, 8)
}

async function oldMasterReturns(): Promise<void> {
  await start(1)
  const { master, slave } = cluster
  equal(await sendOnce(master.server.address, topic), OK)
  await cluster.waitUntilInSync()
  await master.server.kill()
  await slave.server.stop()
  slave.conf = { brokerRole: 'ASYNC_MASTER', brokerId: 0 }
  await slave.server.start()
  equal(await sendOnce(slave.server.address, topic), OK)
  // The old master is started with its old configuration, as its service would do it.
  await master.server.start()
  await until('the old master refuses sends', 5000, async () => {
    const { code, remark } = await sendWhole(master.server.address, topic, 'no')
    return code === SERVICE_NOT_AVAILABLE && remark.includes(slave.server.address)
  })
  equal(await sendOnce(slave.server.address, topic), OK)
}

/** Checks that every message that was sent after the answer to the deletion is in the new topic. */
async function topicMadeAgain(): Promise<void> {
  await start(0)
  const { address } = cluster.master.server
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
    await until('some messages', 5000, async () => (await readAll(address)).length > 200)
    const client = await RawClient.connect(address)
    const { code } = await client.request(DELETE_TOPIC, { topic })
    equal(code, OK)
    isDeleted = true
    await until('some new messages', 5000, () => wanted.size > 200)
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
