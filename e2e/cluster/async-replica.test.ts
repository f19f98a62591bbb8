// Tests a master of the role ASYNC_MASTER with its slave: the copy, reads while the master is dead, offsets that return
// to the master, and a master that comes back with a shorter or an empty log.

import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, describe, type TestContext, test } from 'node:test'
import { Prng } from '@apogee/base'
import { assertBound, randomSeed } from '@apogee/base/testing'
import { committedOffset } from '../harness/broker-facts.ts'
import type { ClientProgram } from '../harness/client-program.ts'
import { Cluster } from '../harness/cluster.ts'
import { haStatus } from '../harness/ha-status.ts'
import { startApogeeClient } from '../harness/other-clients.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { History } from '../kill/history.ts'
import { Load, queues, readAll, topic } from '../kill/load.ts'
import { assertSameLogs } from './compare-logs.ts'
import { loseTheTail } from './lost-tail.ts'
import { sendOnce, sendWhole } from './one-send.ts'

const SEED = randomSeed()
const OK = 0
const SERVICE_NOT_AVAILABLE = 14
/** The longest time until a consumer reads from the slave after its master has died. */
const TAKE_OVER_MS = 5000
const SETTLE_MS = 60_000
const BROKEN: ReadonlySet<string> = new Set(['lost', 'moved', 'altered'])

let cluster: Cluster
let dir: string
const clients: ClientProgram[] = []

async function prepare(): Promise<void> {
  dir = temporaryFolder('async-replica')
  cluster = await Cluster.prepare({ dir, topology: 'async-replica' })
}

async function start(): Promise<void> {
  await prepare()
  await cluster.startNodes()
  await cluster.waitUntilInSync()
  await cluster.createTopic(topic, queues)
}

async function sendMessages(count: number, history: History, nextId = 0): Promise<number> {
  const load = new Load(history, new Prng(SEED), nextId, new Map())
  await load.start(cluster.master.address)
  await load.waitForMore(count)
  await load.stop()
  return load.nextId
}

async function client(name: string): Promise<ClientProgram> {
  const made = await startApogeeClient(cluster.namesrv.address, dir, name)
  clients.push(made)
  return made
}

async function copiesFromTheFirstMessage(t: TestContext): Promise<void> {
  await prepare()
  const { master, slave } = cluster
  await master.start()
  await cluster.createTopic(topic, queues)
  const history = new History()
  // These messages fill more than two files of the log.
  const nextId = await sendMessages(20_000, history)
  await slave.start()
  await sendMessages(5000, history, nextId)
  await cluster.waitUntilInSync()
  deepEqual(history.judge(await readAll(slave.address)), [], `seed ${SEED}`)
  const equalBytes = assertSameLogs(master.storeDir, slave.storeDir)
  ok(equalBytes >= (await haStatus(master.address)).masterCommitLogMaxOffset - (64 << 20))
  t.diagnostic(`${history.acknowledged.size} messages, ${equalBytes} equal bytes`)
}

async function refusesSends(): Promise<void> {
  await start()
  const { code, remark } = await sendWhole(cluster.slave.address, topic, 'no')
  equal(code, SERVICE_NOT_AVAILABLE)
  match(remark, /slave/i)
  match(remark, /broker-a/)
}

async function servesReads(t: TestContext): Promise<void> {
  await start()
  const { master, slave } = cluster
  const ours = await client('ours')
  const seen = new Map<string, number>()
  ours.onLine((line) => {
    if (!line.startsWith('{"got"')) return
    const { body, at } = JSON.parse(line) as { body: string; at: number }
    if (!seen.has(body)) seen.set(body, at)
  })
  const consumer = { name: 'c', topic, group: 'failover', stream: true, from: 'FIRST', workMs: 5 }
  await ours.run('start-consumer', consumer)
  // These are more messages than the consumer can handle before the master dies, so it must read the others from the
  // slave.
  const { sent } = await ours.run('send', { topic, count: 3000, prefix: 'one', mode: 'async' })
  await until('the slave has all messages', SETTLE_MS, async () => {
    return (await haStatus(master.address)).haConnectionInfo[0]?.diff === 0
  })
  const killedAt = Date.now()
  await master.kill()
  await until('all messages are read from the slave', SETTLE_MS, () => {
    return sent.every(({ body }) => seen.has(body))
  })
  const after = [...seen.values()].filter((at) => at > killedAt + 50).sort((a, b) => a - b)
  t.diagnostic(`${after.length} delivered after the kill`)
  const late = await client('late')
  await late.run('start-consumer', {
    ...consumer,
    name: 'late',
    group: 'late_group',
    workMs: 0,
    stream: false,
  })
  const startedAt = Date.now()
  const { received } = await late.run('await-consumer', {
    name: 'late',
    expected: 3000,
    timeoutMs: SETTLE_MS,
  })
  const tookMs = Math.max(...received.map(({ receivedAt }) => receivedAt)) - startedAt
  assertBound(tookMs <= TAKE_OVER_MS, `a new group read from the slave for ${tookMs} ms`)
  equal(
    new Set(received.map(({ body }) => body)).size,
    3000,
    'a new group reads all from the slave',
  )
  await ours.run('stop-consumer', { name: 'c' })
  await late.run('stop-consumer', { name: 'late' })
  // The master must know the offsets that the consumers have committed to the slave.
  await master.start()
  await cluster.waitUntilInSync()
  equal(await sendOnce(master.address, topic), OK)
  const again = await client('again')
  for (const group of ['failover', 'late_group']) {
    await until(`the master has the offsets of ${group}`, SETTLE_MS, async () => {
      let sum = 0
      for (let queueId = 0; queueId < queues; queueId++) {
        sum += await committedOffset(master.address, group, topic, queueId)
      }
      return sum === sent.length
    })
    await again.run('start-consumer', { ...consumer, name: group, group, workMs: 0, stream: false })
    const got = await again.run('await-consumer', { name: group, expected: 1, settleMs: 2000 })
    const old = got.received.filter(({ body }) => body.startsWith('one'))
    equal(old.length, 0, `${group} was given ${old.length} old messages again`)
    equal(got.received.length, 1)
  }
  equal(slave.isRunning, true)
}

async function lostTail(t: TestContext): Promise<void> {
  await start()
  const { master } = cluster
  const history = new History()
  await sendMessages(10_000, history)
  await cluster.waitUntilInSync()
  await master.kill()
  const lost = loseTheTail(master.storeDir, 0.2)
  t.diagnostic(`the master lost ${lost} bytes of its log, as in a power cut`)
  await master.start()
  await assertNothingIsLost(history)
}

async function emptiedMaster(): Promise<void> {
  await start()
  const { master } = cluster
  const history = new History()
  await sendMessages(2000, history)
  await cluster.waitUntilInSync()
  await master.kill()
  rmSync(master.storeDir, { recursive: true })
  await master.start()
  await assertNothingIsLost(history)
}

/** Checks that the master has taken back all that its slave had, and that the slave follows it with further messages. */
async function assertNothingIsLost(history: History): Promise<void> {
  const { master, slave } = cluster
  deepEqual(history.judge(await readAll(master.address)), [])
  const later = new History()
  await sendMessages(2000, later, 1_000_000)
  await cluster.waitUntilInSync()
  assertSameLogs(master.storeDir, slave.storeDir)
  const shown = await readAll(master.address)
  deepEqual(await readAll(slave.address), shown)
  // This history does not know the earlier messages, so only these kinds of problems count.
  const broken = later.judge(shown).filter(({ kind }) => BROKEN.has(kind))
  deepEqual(broken, [])
  equal(existsSync(join(slave.storeDir, 'diverged')), false)
}

describe(`asynchronous replication, seed ${SEED}`, () => {
  afterEach(async () => {
    for (const one of clients.splice(0)) await one.kill()
    await cluster.kill()
  })

  test(
    'a slave copies the log byte for byte from the first message, also one that comes late',
    copiesFromTheFirstMessage,
  )
  test('a slave takes no message and says what it is', refusesSends)
  test(
    'the master is killed: its slave is read, and what is committed there counts when it is back',
    servesReads,
  )
  test('a master that lost its unflushed tail takes it back from the slave', lostTail)
  test('a master that comes back empty takes everything back from the slave', emptiedMaster)
})
